//! Scalars as Kubernetes reads them. That is YAML 1.1, in which `on` is true and `0644` is 420.

use std::fmt::Write as _;

use serde_json::{Number, Value};

/// Parses an unquoted scalar as null, a boolean, a number or a string.
pub(super) fn read(plain: &str) -> Value {
    match plain {
        "" | "~" | "null" | "Null" | "NULL" => Value::Null,
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" | "true" | "True" | "TRUE" => true.into(),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" | "false" | "False" | "FALSE" => false.into(),
        _ => number(plain).map_or_else(|| plain.into(), Value::Number),
    }
}

fn number(plain: &str) -> Option<Number> {
    if !plain.starts_with(|first: char| first.is_ascii_digit() || "+-.".contains(first)) {
        return None;
    }
    let plain = plain.replace('_', "");
    let unsigned = plain.trim_prefix(['+', '-']).to_ascii_lowercase();
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let (digits, radix) =
        prefixes.into_iter().find_map(|(prefix, radix)| Some((unsigned.strip_prefix(prefix)?, radix)))?;
    let digits = if unsigned == "0" { "0" } else { digits };
    let whole = if digits.starts_with('+') { None } else { u64::from_str_radix(digits, radix).ok() };
    let sign = if plain.starts_with('-') { -1 } else { 1 };
    let whole = whole.and_then(|whole| Number::from_i128(sign * i128::from(whole)));
    whole.or_else(|| Number::from_f64(plain.parse().ok()?))
}

/// Quotes a string as needed, so that every version of YAML reads it back unchanged, in block style and in
/// flow style.
pub(super) fn write(text: &str) -> String {
    let word = text.trim_prefix("--");
    let is_plain = word.starts_with(|first: char| first.is_ascii_alphabetic() || first == '/')
        && word.chars().all(|one| one.is_ascii_alphanumeric() || "-_./=:@".contains(one))
        && !word.ends_with(':')
        && read(text).is_string();
    if is_plain {
        return text.to_owned();
    }

    // YAML 1.1 treats U+2028 and U+2029 as line breaks.
    let is_special = |one: char| one.is_control() || "\u{feff}\u{fffe}\u{ffff}\u{2028}\u{2029}".contains(one);
    if text.contains('"') && !text.contains(is_special) {
        return format!("'{}'", text.replace('\'', "''"));
    }

    let mut quoted = String::from('"');
    for one in text.chars() {
        match one {
            '"' | '\\' => quoted.extend(['\\', one]),
            '\n' => quoted.push_str("\\n"),
            _ if is_special(one) => _ = write!(quoted, "\\u{:04x}", u32::from(one)),
            _ => quoted.push(one),
        }
    }
    quoted + "\""
}
