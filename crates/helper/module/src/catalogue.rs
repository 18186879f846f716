//! The modules of the program, by their names.
//!
//! The crate `quorate-helper` knows them all, and submits its list to the linker. So the engine depends on no module.

use super::Module;
use quorate_protocol::ContainerName;
use quorate_value::Dict;
use std::io;
use std::net::TcpStream;
use std::sync::LazyLock;

/// All that a helper can do.
pub struct Catalogue {
    /// The modules for playbooks.
    pub modules: &'static [&'static [&'static dyn Module]],
    /// Those that only the controller calls, with their names.
    pub internal: &'static [(&'static str, &'static dyn Module)],
    /// Connects to a host and a port from inside the network of a container.
    pub connect_in: fn(&ContainerName, &str, u16) -> io::Result<TcpStream>,
    /// Begins to watch what a job must not lose. It is told whether the job runs programs, which may overwrite any file.
    pub watch: fn(&Dict, bool) -> AfterJob,
}

/// Completes the result of a job that was watched.
pub type AfterJob = Box<dyn FnOnce(&mut Dict)>;

linked::collect!(Catalogue);

fn catalogue() -> &'static Catalogue {
    linked::iter::<Catalogue>().next().expect("the program links quorate-helper")
}

/// The modules for playbooks, sorted by their names.
pub fn all() -> impl Iterator<Item = &'static dyn Module> {
    static SORTED: LazyLock<Vec<&dyn Module>> = LazyLock::new(|| {
        let mut all = catalogue().modules.concat();
        all.sort_by_key(|module| module.spec().name);
        all
    });
    SORTED.iter().copied()
}

pub(crate) fn internal(name: &str) -> Option<&'static dyn Module> {
    catalogue().internal.iter().find(|(known, _)| *known == name).map(|(_, module)| *module)
}

pub(crate) fn watch(request: &Dict, may_overwrite: bool) -> AfterJob {
    (catalogue().watch)(request, may_overwrite)
}

/// See [`Catalogue::connect_in`].
pub fn connect_in(container: &ContainerName, host: &str, port: u16) -> io::Result<TcpStream> {
    (catalogue().connect_in)(container, host, port)
}

/// Finds a module by its short name, `ansible.builtin.NAME`, `ansible.legacy.NAME`, or its full name in its collection.
pub fn find(name: &str) -> Option<&'static dyn Module> {
    let (collection, short) = match name.rsplit_once('.') {
        Some((collection, short)) => (Some(collection), short),
        None => (None, name),
    };
    all().find(|module| {
        let spec = module.spec();
        let named = spec.name == short || spec.aliases.contains(&short);
        named
            && collection
                .is_none_or(|c| c == spec.collection || matches!(c, "ansible.builtin" | "ansible.legacy"))
    })
}

/// All short names that [`find`] accepts, aliases included.
pub fn names() -> impl Iterator<Item = &'static str> {
    all().flat_map(|m| std::iter::once(m.spec().name).chain(m.spec().aliases.iter().copied()))
}

/// The module name that is most similar to `name`, if one is similar enough.
pub fn nearest(name: &str) -> Option<&'static str> {
    let short = name.rsplit('.').next().unwrap_or(name);
    crate::args::nearest(short, names())
}
