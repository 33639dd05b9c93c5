//! No struct of the core or the runtime grows into one that holds everything.

use std::fs;
use std::path::{Path, PathBuf};

use syn::Item;

/// A struct with more fields has parts that should own their state and their methods.
const MAX_FIELDS: usize = 20;

/// A table with one field for each metric. It has no logic that parts could own.
const EXEMPT: [&str; 1] = ["crates/library/runtime/src/metrics/series.rs: Series"];

fn sources(path: PathBuf) -> Vec<PathBuf> {
    if path.is_dir() {
        fs::read_dir(path).unwrap().flat_map(|entry| sources(entry.unwrap().path())).collect()
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        vec![path]
    } else {
        Vec::new()
    }
}

/// The names of the structs with too many fields, also in inline modules.
fn large_structs(items: &[Item]) -> Vec<String> {
    let of_item = |item: &Item| match item {
        Item::Struct(item) if item.fields.len() > MAX_FIELDS => vec![item.ident.to_string()],
        Item::Mod(module) => module.content.iter().flat_map(|(_, items)| large_structs(items)).collect(),
        _ => Vec::new(),
    };
    items.iter().flat_map(of_item).collect()
}

#[test]
#[ignore = "tier 2: slow"]
fn no_struct_of_the_core_or_the_runtime_has_more_than_twenty_fields() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut large = Vec::new();
    for path in ["crates/library/proto/src", "crates/library/runtime/src", "crates/library/steering/src"]
        .into_iter()
        .flat_map(|folder| sources(root.join(folder)))
    {
        let file = syn::parse_file(&fs::read_to_string(&path).unwrap()).unwrap();
        let shown = path.strip_prefix(root).unwrap().display();
        large.extend(large_structs(&file.items).iter().map(|name| format!("{shown}: {name}")));
    }
    assert_eq!(large, EXEMPT, "split these structs into parts of at most {MAX_FIELDS} fields");
}
