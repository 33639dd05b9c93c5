//! Parses the values of the flags of `quorate inject`.

#[derive(Clone, Debug)]
pub(super) struct ShellWords(pub(super) Vec<String>);

pub(super) fn name(text: &str) -> Result<String, String> {
    let is_inner = |one: char| one.is_ascii_lowercase() || one.is_ascii_digit();
    let is_name = text.starts_with(is_inner)
        && text.ends_with(is_inner)
        && text.chars().all(|one| is_inner(one) || "-.".contains(one));
    is_name
        .then(|| text.to_owned())
        .ok_or_else(|| "names in Kubernetes have lower-case letters, digits, - and .".into())
}

pub(super) fn image(text: &str) -> Result<String, String> {
    let is_image = !text.is_empty() && !text.contains(char::is_whitespace) && !text.contains("://");
    is_image.then(|| text.to_owned()).ok_or_else(|| "write it as registry.example.com/quorate:TAG".into())
}

pub(super) fn secret(text: &str) -> Result<(String, String), String> {
    let (purpose, secret) = text.split_once('=').unwrap_or(("auth", text));
    let (kind, voter) = purpose.split_once('-').unwrap_or((purpose, "0"));
    // The suffix is a voter's index, below 18: the maximum number of current and former voters together.
    let is_number = (0..18).any(|number: u8| number.to_string() == voter);
    if !["auth", "sentinel", "tls"].contains(&kind) || !is_number {
        return Err("the part before = must be auth, sentinel or tls, or one of them with -N".into());
    }
    Ok((purpose.to_owned(), name(secret)?))
}

/// Parses words with shell quoting, or JSON lists as `docker inspect` prints them.
pub(super) fn words(line: &str) -> Result<ShellWords, String> {
    let words = if line.trim_start().starts_with('[') || line.starts_with("null [") {
        let lists = serde_json::Deserializer::from_str(line).into_iter::<Option<Vec<String>>>();
        let lists: Result<Vec<_>, _> = lists.collect();
        lists
            .map_err(|_| r#"in JSON it must be a list of strings: ["/app", "--flag"]"#)?
            .into_iter()
            .flatten()
            .flatten()
            .collect()
    } else {
        shell_words::split(line).map_err(|_| "a quote is not closed")?
    };
    if words.is_empty() { Err("it is empty".into()) } else { Ok(ShellWords(words)) }
}

/// Adds the default name to a single unnamed voter. Injections compare their voters as text, so the two
/// spellings would otherwise look like two elections.
pub(super) fn with_default_voter_name(voters: &[String]) -> Vec<String> {
    match voters {
        [url] if url.split('=').next().is_some_and(|start| start.contains("://")) => {
            vec![format!("{}={url}", quorate_config::SINGLE_VOTER_NAME)]
        }
        _ => voters.to_vec(),
    }
}
