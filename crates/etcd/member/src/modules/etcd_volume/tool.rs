//! etcd's own tool for a restore, from the host or from the member's image.

use crate::modules::etcd_service::pod::with_mounted;
use quorate_host::Runtime;
use quorate_module::{Ctx, Failure};
use quorate_system::process::Output;
use std::collections::BTreeSet;
use std::path::Path;

#[derive(Clone, Copy)]
enum Source<'a> {
    Host,
    /// An image whose files are in this folder.
    Mounted(&'a str),
    Engine {
        engine: &'a str,
        image: &'a str,
    },
}

pub(super) struct Tool<'a> {
    ctx: &'a Ctx,
    source: Source<'a>,
    pub(super) name: &'static str,
    help: String,
}

impl<'a> Tool<'a> {
    /// Does work with the tool of an image, or with that of the host if `image` is empty.
    pub(super) fn with<T>(
        ctx: &Ctx,
        runtime: &str,
        image: &str,
        work: impl Fn(&Tool<'_>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let from = |source: Source<'_>| work(&Tool::find(ctx, source, image)?);
        if image.is_empty() {
            return from(Source::Host);
        }
        if runtime != Runtime::StaticPod.name() {
            return from(Source::Engine { engine: runtime, image });
        }
        if let Some(result) = with_mounted(ctx, image, |root| Some(from(Source::Mounted(root)))) {
            return result;
        }

        // podman has the images of CRI-O
        let has_it = |engine: &&str| {
            ctx.run(&ctx.command([*engine, "image", "inspect", "--", image])).is_ok_and(|output| output.ok())
        };
        if let Some(engine) = ["podman", "docker"].into_iter().find(has_it) {
            return from(Source::Engine { engine, image });
        }

        // The tool of an older release leaves the former members in the store.
        let tag = image
            .split('@')
            .next()
            .and_then(|name| name.rsplit(':').next())
            .unwrap_or_default()
            .trim_start_matches('v');
        let release: String = tag.split_inclusive('.').take(2).filter(|_| tag.starts_with("3.")).collect();
        let is_of_release = |tool: &Tool<'_>| {
            tool.run(&[], &["version"]).is_ok_and(|output| {
                output.stdout_text().contains(&format!("{} version: {release}", tool.name))
            })
        };
        work(&Tool::find(ctx, Source::Host, "").ok().filter(is_of_release).ok_or_else(|| {
            Failure::new(format!("neither ctr nor podman nor docker has the image {image}: pull it, or install etcdutl of its version"))
        })?)
    }

    /// Releases before 3.5 have no etcdutl, and from 3.6 on, etcdctl restores nothing.
    fn find(ctx: &'a Ctx, source: Source<'a>, image: &str) -> Result<Self, Failure> {
        let able = |name| {
            let tool = Self { ctx, source, name, help: String::new() };
            let printed = tool.run(&[], &["snapshot", "restore", "--help"]).ok()?;
            Some(Self { help: printed.stdout_text() + &printed.stderr_text(), ..tool })
                .filter(|tool| tool.has_option("--data-dir"))
        };
        ["etcdutl", "etcdctl"].into_iter().find_map(able).ok_or_else(|| {
            let place = if image.is_empty() { "the member".to_owned() } else { format!("the image {image}") };
            Failure::new(format!("{place} has no etcdutl that runs, and no etcdctl that can restore: add the etcdutl of etcd's version"))
        })
    }

    pub(super) fn has_option(&self, option: &str) -> bool {
        self.help.contains(option)
    }

    pub(super) fn restore(&self, snapshot: &str, data: &Path, options: &[String]) -> Result<(), Failure> {
        let target = format!("--data-dir={}", data.display());
        let words: Vec<&str> = ["snapshot", "restore", snapshot, &target]
            .into_iter()
            .chain(options.iter().map(String::as_str))
            .collect();
        let output = self.run(&[Path::new(snapshot), data], &words)?;
        if output.ok() {
            return Ok(());
        }

        std::fs::remove_dir_all(data).ok();
        let printed = output.stderr_text();
        let is_cause = |line: &&str| line.starts_with("Error") || line.starts_with("panic");
        let cause = printed.lines().find(is_cause).or(printed.lines().last()).unwrap_or("no message");
        Err(Failure::of_command(format!("{} has failed: {cause}", self.name), &output))
    }

    /// A container gets the folders of these files, under the paths that they have here.
    fn run(&self, files: &[&Path], arguments: &[&str]) -> Result<Output, Failure> {
        let name = self.name;
        let command = match self.source {
            // sudo of Red Hat's family leaves out the folder of official releases
            Source::Host => {
                self.ctx.command([self.ctx.which(name).unwrap_or(format!("/usr/local/bin/{name}"))])
            }
            Source::Mounted(root) => {
                let usual = format!("{root}/usr/local/bin/{name}");
                self.ctx.command([if Path::new(&usual).exists() {
                    usual
                } else {
                    format!("{root}/usr/bin/{name}")
                }])
            }
            Source::Engine { engine, image } => {
                let folders: BTreeSet<&Path> = files.iter().filter_map(|file| file.parent()).collect();
                self.ctx
                    .command([
                        engine,
                        "run",
                        "--rm",
                        "--network=host",
                        "--user=0:0",
                        "--security-opt=label=disable",
                        "--env=ETCDCTL_API=3",
                    ])
                    .args(folders.iter().map(|folder| format!("--volume={0}:{0}", folder.display())))
                    .args([&format!("--entrypoint={name}"), image])
            }
        };
        self.ctx.run(&command.args(arguments.iter().copied()).env("ETCDCTL_API", "3"))
    }
}
