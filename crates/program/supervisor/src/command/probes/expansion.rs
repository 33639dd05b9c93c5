//! References to variables, as Kubernetes expands them in the command of a probe.

/// Replaces `$(NAME)` by the value of the variable, and `$$` by `$`. A reference to an unknown variable
/// stays.
pub(super) fn expand(text: &str, variable: impl Fn(&str) -> Option<String>) -> String {
    let mut expanded = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        if let Some((name, after)) = after.strip_prefix('(').and_then(|after| after.split_once(')')) {
            expanded.push_str(&variable(name).unwrap_or_else(|| format!("$({name})")));
            rest = after;
        } else {
            expanded.push('$');
            rest = after.trim_prefix('$');
        }
    }
    expanded + rest
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    fn port(name: &str) -> Option<String> {
        (name == "PORT").then(|| "80".to_owned())
    }

    #[test]
    fn only_known_variables_are_expanded() {
        for (text, expanded) in [
            ("-p$(PORT)/$(PORT)", "-p80/80"),
            ("$$(PORT)", "$(PORT)"),
            ("$$$(PORT)", "$80"),
            ("kill $(cat pid)", "kill $(cat pid)"),
            ("$PORT ${PORT} $(PORT", "$PORT ${PORT} $(PORT"),
            ("$", "$"),
        ] {
            assert_eq!(expand(text, port), expanded);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn doubled_dollar_escapes_expansion(text in r"(\$|\(|\)|PORT|é| ){0,12}") {
            prop_assert_eq!(expand(&text.replace('$', "$$"), port), text);
        }
    }
}
