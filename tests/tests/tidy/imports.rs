//! Reads which modules of a crate use which others.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use crate::{root, sources};

/// The names from a crate's root to a module or an item.
pub(crate) type ModulePath = Vec<String>;

/// The code of a file, without its comments and its unit tests.
pub(crate) fn code_of(text: &str) -> String {
    let before_tests = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
    before_tests.lines().filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n")
}

/// The code of each module in the folder `src`. Modules that only tests compile are left out, because tests look everywhere.
pub(crate) fn modules(src: &str) -> BTreeMap<ModulePath, String> {
    let mut all = BTreeMap::new();
    for path in sources(src) {
        let inner = path.strip_prefix(root().join(src)).unwrap().with_extension("");
        let module: ModulePath = inner.iter().map(|name| name.display().to_string()).collect();
        all.insert(module, code_of(&fs::read_to_string(&path).unwrap()));
    }
    let is_for_tests = |module: &ModulePath| {
        let is_declared_for_tests = |depth: usize| {
            let declaration = format!("#[cfg(test)]\nmod {};", module[depth]);
            all.get(&module[..depth]).is_some_and(|parent| parent.contains(&declaration))
        };
        (0..module.len()).any(is_declared_for_tests)
    };
    all.iter().filter(|(module, _)| !is_for_tests(module)).map(|(module, code)| (module.clone(), code.clone())).collect()
}

/// The paths from the crate's root that the code of `module` names with `crate::` or `super::`.
pub(crate) fn paths_used(module: &[String], code: &str) -> Vec<ModulePath> {
    let ends_path = |c: char| !c.is_alphanumeric() && c != '_' && c != ':';
    let mut paths = Vec::new();
    for (at, _) in code.match_indices("crate::").chain(code.match_indices("super::")).filter(|(at, _)| code[..*at].ends_with(ends_path)) {
        let (head, rest) = code[at..].split_at(code[at..].find(ends_path).unwrap());
        let group = rest.strip_prefix('{').map_or("", |rest| rest.split("};").next().unwrap());
        assert!(!group.contains('{'), "{module:?}: write nested imports in lines of their own");
        for tail in group.trim_end().trim_end_matches(',').split(',') {
            let mut path = module.to_vec();
            for name in format!("{head}{}", tail.split_whitespace().next().unwrap_or_default()).split("::") {
                match name {
                    "crate" => path.clear(),
                    "super" => drop(path.pop()),
                    name => path.push(name.to_owned()),
                }
            }
            paths.push(path);
        }
    }
    paths
}

/// The module that defines the item at `path`. If a module re-exports the item from a submodule, that is the submodule.
fn home_of(path: &[String], modules: &BTreeMap<ModulePath, String>) -> ModulePath {
    let depth = (1..=path.len()).take_while(|depth| modules.contains_key(&path[..*depth])).count();
    let module = &path[..depth];
    let Some(item) = path.get(depth) else { return module.to_vec() };
    for import in modules[module].split("use ").skip(1).filter_map(|rest| rest.split(';').next()) {
        let Some((first, names)) = import.split_once("::") else { continue };
        let submodule = [module, &[first.to_owned()]].concat();
        if modules.contains_key(&submodule) && names.split(|c: char| !c.is_alphanumeric() && c != '_').any(|name| name == item) {
            return submodule;
        }
    }
    module.to_vec()
}

/// The imports between sibling modules that lie on a circle, in each folder at any depth. A module includes its submodules, which may
/// use its items.
pub(crate) fn circles(modules: &BTreeMap<ModulePath, String>) -> BTreeSet<(String, String)> {
    let mut edges = BTreeSet::new();
    for (module, code) in modules.iter().filter(|(module, _)| module[0] != "main" && module[0] != "lib") {
        for used in paths_used(module, code) {
            assert!(
                modules.contains_key(&used[..1]) && (used[0] != "cli" || module[0] == "cli"),
                "{module:?} imports {used:?} from the root or cli.rs"
            );
            let home = home_of(&used, modules);
            let fork = module.iter().zip(&home).position(|(own, other)| own != other);
            edges.extend(fork.map(|fork| (module[..=fork].join("::"), home[..=fork].join("::"))));
        }
    }
    assert!(!edges.is_empty(), "no imports were found");
    // An edge of a circle has an edge before it and one after it.
    let mut before = BTreeSet::new();
    while before != edges {
        before.clone_from(&edges);
        edges.retain(|(from, to)| before.iter().any(|edge| edge.1 == *from) && before.iter().any(|edge| edge.0 == *to));
    }
    edges
}

#[test]
fn a_circle_is_found_in_a_folder_and_behind_a_re_export() {
    let with_reader = |reader: &str| {
        let files = [("store", "pub use writer::Writer;"), ("store/writer", "use super::reader::Reader;"), ("store/reader", reader)];
        let modules = files.map(|(name, code)| (name.split('/').map(str::to_owned).collect(), code.to_owned()));
        circles(&BTreeMap::from(modules)).len()
    };
    assert_eq!(with_reader("use super::StoreError;"), 0);
    assert_eq!(with_reader("use crate::store::writer::Writer;"), 2);
    assert_eq!(with_reader("use super::{StoreError, Writer};"), 2);
}
