//! Reads and changes fields of a manifest. A field that is null counts as missing, as it does for Kubernetes.

use serde_json::{Map, Value};

pub(crate) type Object = Map<String, Value>;

/// The items of a list, or an empty slice if the value is not a list.
pub(crate) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn name(item: &Value) -> &str {
    item["name"].as_str().unwrap_or_default()
}

/// The mapping at `path`. Missing mappings along the path are created.
pub(crate) fn ensure_mapping_at<'a>(value: &'a mut Value, path: &[&str]) -> Result<&'a mut Object, String> {
    let wrong = || format!("{} must be a mapping", path.join("."));
    let mut at = value.as_object_mut().ok_or_else(wrong)?;
    for key in path {
        let inner = at.entry(*key).or_insert(Value::Null);
        if inner.is_null() {
            *inner = Object::new().into();
        }
        at = inner.as_object_mut().ok_or_else(wrong)?;
    }
    Ok(at)
}

pub(crate) fn append(parent: &mut Object, key: &str, more: Vec<Value>) -> Result<(), String> {
    match parent.get_mut(key) {
        Some(Value::Array(list)) => list.extend(more),
        None | Some(Value::Null) if more.is_empty() => {}
        None | Some(Value::Null) => _ = parent.insert(key.into(), more.into()),
        Some(_) => return Err(format!("{key} must be a list")),
    }
    Ok(())
}

/// Removes the named items or keys from `parent[key]`. Also removes `key` if this empties its list or
/// mapping.
pub(crate) fn remove_named(parent: &mut Object, key: &str, names: &[impl AsRef<str>]) {
    let stays = |name: &str| !names.iter().any(|removed| removed.as_ref() == name);
    let is_emptied = match parent.get_mut(key) {
        Some(Value::Array(list)) if !list.is_empty() => {
            list.retain(|item| stays(name(item)));
            list.is_empty()
        }
        Some(Value::Object(map)) if !map.is_empty() => {
            map.retain(|name, _| stays(name));
            map.is_empty()
        }
        _ => false,
    };
    if is_emptied {
        parent.remove(key);
    }
}

/// Sets a field, or removes it if the value is null. Returns its former value.
pub(crate) fn replace(parent: &mut Object, key: &str, value: Value) -> Value {
    if value.is_null() { parent.remove(key) } else { parent.insert(key.into(), value) }.unwrap_or_default()
}

pub(crate) fn without_nulls(value: &Value) -> Value {
    match value {
        Value::Object(map) => {
            let set = map.iter().filter(|(_, value)| !value.is_null());
            set.map(|(key, value)| (key.clone(), without_nulls(value))).collect()
        }
        Value::Array(list) => list.iter().map(without_nulls).collect(),
        _ => value.clone(),
    }
}
