//! Saves a member's data that is deleted while a job runs, whatever the job is.
//!
//! In: what the controller knows about the host's member. Out: an archive on the host, and a warning or a failure in the
//! job's result.
//!
//! **Invariant:** only the files decide, before and after the job. A job that leaves them alone writes nothing, and causes
//! no message to the controller.
//!
//! Not here: deletions that the guard recognises before they run (`crates/etcd/guard/src/last_copy.rs`).

mod archive;
mod held;
mod places;
#[cfg(test)]
mod tests;

use held::{Held, Loss};
use places::Place;
use quorate_module::catalogue::AfterJob;
use quorate_value::{Dict, Value};
use std::path::Path;

/// Holds the files of the host's members until the returned function has completed the job's result.
///
/// `request` has the directories that may have a member's `data`, those that the guard has `judged`, the directory of a
/// separate `log`, the `folder` for archives, and whether a deletion `fails` the job.
pub fn watch(request: &Dict, may_overwrite: bool) -> AfterJob {
    let text = |name: &str| request.get(name).and_then(Value::as_str);
    let paths = |name: &str| -> Vec<&Path> {
        let all = request.get(name).and_then(Value::as_list).unwrap_or_default();
        all.iter().filter_map(Value::as_str).map(Path::new).collect()
    };
    let (mut held, mut warnings) = (Vec::new(), Vec::new());
    for place in places::all(&paths("data"), text("log").map(Path::new), &paths("judged")) {
        match Held::open(&place, may_overwrite) {
            Ok(files) => held.push((place, files)),
            Err(error) => warnings.push(format!(
                "the data of etcd in {} was not protected during this task: {error}",
                place.data().display()
            )),
        }
    }

    let folder = text("folder").unwrap_or_default().to_owned();
    let fails = request.get("fails").is_some_and(Value::is_truthy);
    Box::new(move |result| {
        for (place, files) in held {
            let (is_whole, outcome) = match files.loss(&place) {
                Ok(None) => continue,
                Ok(Some(loss)) => save(&place, &loss, Path::new(&folder)),
                Err(error) => (false, format!("Its files cannot be examined: {error}")),
            };
            let what = format!("the data of etcd in {} was deleted during this task", place.data().display());
            warnings.push(format!("{what}. {outcome}"));
            if !is_whole {
                fail(result, format!("{what}, and is not saved whole"));
            } else if fails && !place.is_former {
                fail(result, format!("{what}, although etcd_safeguard is on. {outcome}"));
            }
        }
        quorate_module::add_all(result, "warnings", warnings.into_iter().map(Value::from));
    })
}

/// Returns whether the archive has the database, and what the user has to know.
fn save(place: &Place, loss: &Loss, folder: &Path) -> (bool, String) {
    let folders = [folder].into_iter().chain(place.data().parent().filter(|it| it.is_dir()));
    let mut errors = Vec::new();
    for folder in folders {
        let path = match archive::write(loss, folder) {
            Ok(path) => path.display().to_string(),
            Err(error) => {
                errors.push(format!("{}: {error}", folder.display()));
                continue;
            }
        };
        if !loss.has_store() {
            return (
                false,
                format!("Its database was overwritten. What is left is saved on the host, in {path}"),
            );
        }
        let later = if loss.is_in_use {
            ", without the writes that the running member confirms from now on"
        } else {
            ""
        };
        let cure = "If it was the last copy, stop the member, unpack that file in its empty data directory, and run `quorate recover`";
        return (true, format!("It is saved on the host, in {path}{later}. {cure}"));
    }
    (false, format!("It cannot be saved in {}", errors.join(", nor in ")))
}

fn fail(result: &mut Dict, message: String) {
    if !result.get("failed").is_some_and(Value::is_truthy) {
        result.insert("failed", true);
        result.insert("msg", message);
    }
}
