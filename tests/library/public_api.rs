//! The public API of the library, pinned: what programs rely on changes only on purpose.
//!
//! `tests/library/public_api.txt` is the API as Rust without bodies. After an intended change, renew it with
//! `QUORATE_RENEW=1 cargo test --test library public_api`, so that the difference is reviewed with the
//! change. `syn` reads it from the source, because `cargo public-api` needs a nightly toolchain. It follows
//! the `pub use` at the crate's root, not macros, of which there are none.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use proc_macro2::{TokenStream, TokenTree};
use syn::{
    Attribute, Fields, FieldsNamed, File, ImplItem, Item, ItemEnum, ItemImpl, ItemStruct, ItemUse, Type,
    UseTree, Visibility, parse_quote,
};

const SNAPSHOT_PATH: &str = "tests/library/public_api.txt";

#[test]
fn public_api_matches_snapshot() {
    let seen = render_public_api();
    let file = package().join(SNAPSHOT_PATH);
    if std::env::var_os("QUORATE_RENEW").is_some() {
        fs::write(&file, &seen).unwrap();
    }
    let pinned = read(&file);
    let differs = seen.lines().zip(pinned.lines()).position(|(seen, pinned)| seen != pinned);
    let line = differs.unwrap_or_else(|| seen.lines().count().min(pinned.lines().count()));
    let shown = |text: &str| text.lines().nth(line).unwrap_or("(the end)").to_owned();
    assert!(
        seen == pinned,
        "the public surface changed at line {} of {SNAPSHOT_PATH}: {:?} instead of {:?}. If that is meant, say so in \
         CHANGELOG.md and renew it: QUORATE_RENEW=1 cargo test --test library public_api",
        line + 1,
        shown(&seen),
        shown(&pinned),
    );
}

#[test]
#[ignore = "tier 2"]
fn all_types_in_public_api_are_exported() {
    let exported = exported();
    let own: BTreeSet<_> = exported.values().flatten().cloned().collect();
    let named = identifiers(render_public_api().parse().unwrap());
    for module in exported.keys() {
        for item in sources(module).iter().flat_map(|file| parse_file(file).items) {
            let (Item::Struct(ItemStruct { ident, vis: Visibility::Public(_), .. })
            | Item::Enum(ItemEnum { ident, vis: Visibility::Public(_), .. })) = item
            else {
                continue;
            };
            let name = ident.to_string();
            assert!(own.contains(&name) || !named.contains(&name), "{name} is not handed out at the root");
        }
    }
}

fn identifiers(tokens: TokenStream) -> BTreeSet<String> {
    let of_one = |token| match token {
        TokenTree::Ident(ident) => BTreeSet::from([ident.to_string()]),
        TokenTree::Group(group) => identifiers(group.stream()),
        TokenTree::Punct(_) | TokenTree::Literal(_) => BTreeSet::new(),
    };
    tokens.into_iter().flat_map(of_one).collect()
}

#[test]
fn the_library_has_no_public_module() {
    for item in parse("src/lib.rs").items {
        if let Item::Mod(module) = item {
            assert!(!is_public(&module.vis), "mod {} is public", module.ident);
        }
    }
}

/// The packages that a build with these arguments of cargo has, each with its features.
fn dependency_tree(arguments: &[&str]) -> String {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--edges", "normal", "--prefix", "none", "--format", "{p} {f}"])
        .args(arguments)
        .current_dir(package())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// cargo unifies features, so one dependency that asks for planted bugs would bring them into the product.
#[test]
fn shipped_builds_exclude_planted_bugs_and_test_code() {
    for arguments in [&[][..], &["--package=quorate-python"], &["--package=bench-quorate"]] {
        let tree = dependency_tree(arguments);
        assert!(tree.contains("quorate-proto"), "{tree}");
        for unwanted in ["planted-bugs", "quorate-fakes", "quorate-testkit", "test-support", "test-util"] {
            assert!(!tree.contains(unwanted), "{unwanted} with {arguments:?}");
        }
    }
}

#[test]
fn no_default_features_excludes_cli_dependencies() {
    let tree = dependency_tree(&["--package=quorate", "--no-default-features"]);
    let crates: BTreeSet<_> = tree.lines().filter_map(|line| line.split(' ').next()).collect();
    assert!(crates.contains("redis") && crates.contains("tokio"), "{tree}");
    for foreign in
        ["anyhow", "axum", "clap", "hyper", "k8s-openapi", "kube", "prometheus", "ratatui", "serde-saphyr"]
    {
        assert!(!crates.contains(foreign), "{foreign} is built for a program that only wants the library");
    }
}

/// The toolchain that builds and tests is the oldest one that is promised, so building is checking.
#[test]
fn msrv_matches_toolchain_and_docs() {
    let value = |file: &str, key: &str| {
        let text = read(&package().join(file));
        let line = text.lines().find_map(|line| line.strip_prefix(key)?.trim().strip_prefix('='));
        line.unwrap_or_else(|| panic!("no {key} in {file}")).trim().trim_matches('"').to_owned()
    };
    let oldest = value("Cargo.toml", "rust-version");
    assert_eq!(value("rust-toolchain.toml", "channel").rsplit_once('.').unwrap().0, oldest);
    for file in ["README.md", "src/lib.rs"] {
        assert!(read(&package().join(file)).contains(&format!("Rust {oldest}")), "{file}: not Rust {oldest}");
    }
}

/// The items that the crate's root hands out, by the top-level module that they come from.
fn exported() -> BTreeMap<String, BTreeSet<String>> {
    let mut found: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for item in parse("src/lib.rs").items {
        let Item::Use(ItemUse { vis: Visibility::Public(_), tree, .. }) = item else { continue };
        collect_exports(&tree, &mut Vec::new(), &mut found);
    }
    found
}

fn collect_exports(tree: &UseTree, path: &mut Vec<String>, found: &mut BTreeMap<String, BTreeSet<String>>) {
    match tree {
        UseTree::Path(part) => {
            if part.ident != "crate" {
                path.push(part.ident.to_string());
            }
            collect_exports(&part.tree, path, found);
        }
        UseTree::Name(name) => {
            found.entry(path[0].clone()).or_default().insert(name.ident.to_string());
        }
        UseTree::Group(group) => {
            group.items.iter().for_each(|tree| collect_exports(tree, &mut path.clone(), found));
        }
        // A second name of an item that is exported anyway; `render_public_api` pins it.
        UseTree::Rename(_) if *path == ["self"] => {}
        _ => panic!("a kind of `pub use` at the crate's root that this test does not follow"),
    }
}

fn render_public_api() -> String {
    let mut items = Vec::new();
    let mut exported = Vec::from_iter(exported());
    // From the lowest layer up.
    exported.sort_by_key(|(module, _)| module == "quorate_api");
    for (module, names) in exported {
        let files: Vec<_> = sources(&module);
        let all: Vec<Item> = files.iter().flat_map(|file| parse_file(file).items).collect();
        for name in names {
            let defined = all.iter().find_map(|item| definition(item, &name));
            items.push(defined.unwrap_or_else(|| panic!("{name} is not defined in {module}")));
            items.extend(all.iter().filter_map(|item| implementation(item, &name)));
        }
    }
    items.extend(parse("src/lib.rs").items.into_iter().filter(is_defined_at_root));
    prettyplease::unparse(&File { items, ..parse_quote!() })
}

/// True for aliases, and all else that the root does not merely export from another crate.
fn is_defined_at_root(item: &Item) -> bool {
    !matches!(item, Item::Use(ItemUse { tree: UseTree::Path(path), .. }) if path.ident != "self")
}

/// The public part of a type's definition.
fn definition(item: &Item, name: &str) -> Option<Item> {
    match item {
        Item::Struct(item) if item.ident == name => {
            let mut item = item.clone();
            item.attrs = api_attributes(item.attrs);
            if let Fields::Named(fields) = &mut item.fields {
                let all = fields.named.len();
                *fields = public(fields);
                if fields.named.len() < all {
                    fields.named.push(parse_quote!(_private: ()));
                }
            }
            Some(Item::Struct(item))
        }
        Item::Enum(item) if item.ident == name => {
            let mut item = item.clone();
            item.attrs = api_attributes(item.attrs);
            for variant in &mut item.variants {
                variant.attrs = api_attributes(std::mem::take(&mut variant.attrs));
                variant.fields.iter_mut().for_each(|field| field.attrs.clear());
            }
            Some(Item::Enum(item))
        }
        Item::Type(item) if item.ident == name => {
            let mut item = item.clone();
            item.attrs = api_attributes(item.attrs);
            Some(Item::Type(item))
        }
        _ => None,
    }
}

fn public(fields: &FieldsNamed) -> FieldsNamed {
    let mut fields = fields.clone();
    fields.named = fields
        .named
        .into_iter()
        .filter(|field| is_public(&field.vis) && !field.attrs.iter().any(is_hidden))
        .collect();
    fields.named.iter_mut().for_each(|field| field.attrs.clear());
    fields
}

/// The signatures of a type's public methods. For a trait implementation, only its header.
fn implementation(item: &Item, name: &str) -> Option<Item> {
    let Item::Impl(item) = item else { return None };
    let Type::Path(path) = &*item.self_ty else { return None };
    if path.path.segments.last().is_none_or(|last| last.ident != name) {
        return None;
    }
    let is_trait = item.trait_.is_some();
    let items: Vec<_> = if is_trait { Vec::new() } else { item.items.iter().filter_map(signature).collect() };
    let shown = ItemImpl { attrs: Vec::new(), items, ..item.clone() };
    (is_trait || !shown.items.is_empty()).then_some(Item::Impl(shown))
}

fn signature(item: &ImplItem) -> Option<ImplItem> {
    match item {
        ImplItem::Fn(function) if is_public(&function.vis) && !function.attrs.iter().any(is_hidden) => {
            let mut function = function.clone();
            function.attrs = api_attributes(function.attrs);
            function.block = parse_quote!({});
            Some(ImplItem::Fn(function))
        }
        ImplItem::Const(constant) if is_public(&constant.vis) => {
            Some(ImplItem::Const(syn::ImplItemConst { attrs: Vec::new(), ..constant.clone() }))
        }
        _ => None,
    }
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

/// The attributes that affect users of the item.
fn api_attributes(attributes: Vec<Attribute>) -> Vec<Attribute> {
    let affects_api = |attribute: &Attribute| {
        ["derive", "non_exhaustive", "must_use"].iter().any(|felt| attribute.path().is_ident(felt))
    };
    attributes.into_iter().filter(affects_api).collect()
}

fn is_hidden(attribute: &Attribute) -> bool {
    attribute.path().is_ident("doc")
        && attribute.parse_args::<syn::Ident>().is_ok_and(|argument| argument == "hidden")
}

/// The files of a top-level module or of one of the workspace's crates, in order.
fn sources(module: &str) -> Vec<PathBuf> {
    let (mut found, folder) = match module.strip_prefix("quorate_") {
        Some(name) => (Vec::new(), format!("crates/library/{}/src", name.replace('_', "-"))),
        None => (vec![package().join(format!("src/{module}.rs"))], format!("src/{module}")),
    };
    let mut folders = vec![package().join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else {
                found.push(path);
            }
        }
    }
    found.retain(|file| file.extension().is_some_and(|extension| extension == "rs"));
    found.sort();
    found
}

fn parse(file: &str) -> File {
    parse_file(&package().join(file))
}

fn parse_file(file: &Path) -> File {
    syn::parse_file(&read(file)).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

fn package() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn read(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}
