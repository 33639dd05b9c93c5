//! Finds the Kubernetes API server and the credentials for it, for candidates and for the injector alike.

mod proxy;

use std::error::Error;
use std::fmt::Write;
use std::iter::successors;
use std::time::Duration;

use kube::Config;
use kube::client::AuthError;
use kube::config::{KubeConfigOptions, KubeconfigError};

/// How long one request may take, connecting included: twice what Kubernetes promises for a healthy API
/// server.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// The variable that names a file with the address and the credentials, for a process outside of a pod.
const KUBECONFIG: &str = "KUBECONFIG";
/// The length at which the text of an underlying error is truncated. That text may quote a file, and a
/// message should fit in three lines of a terminal.
const MAX_CAUSE_CHARS: usize = 253;

/// No request can be sent to the API server.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The address or the credentials cannot be read.
    #[error("{}: {remedy}", one_line(.cause))]
    Unreadable {
        /// The error text from kube, which may have any length and any characters.
        cause: String,
        /// What the operator should check.
        remedy: &'static str,
    },
    /// Requests would have to go through a proxy. The text has the remedy.
    #[error("this program cannot ask an API server through a proxy, and {0}")]
    Proxy(String),
}

/// Loads the API server's address and credentials from `KUBECONFIG`, or else from the pod's service account.
///
/// # Errors
///
/// The address or the credentials cannot be read, or requests would have to go through a proxy.
pub async fn config() -> Result<Config, ConfigError> {
    let mut config = if has_kubeconfig() {
        Config::from_kubeconfig(&KubeConfigOptions::default())
            .await
            .map_err(|error| unreadable_config_error(&error))?
    } else {
        Config::incluster().map_err(|error| unreadable_config_error(&error))?
    };
    check_proxy(&mut config, |name| std::env::var(name).ok())?;
    config.connect_timeout = Some(REQUEST_TIMEOUT);
    config.write_timeout = Some(REQUEST_TIMEOUT);
    // Turn off kube's own retries, which would go on for minutes even if they are pointless.
    config.default_retry = false;
    Ok(config)
}

/// Adds the remedy to an error that kube reports about the address or the credentials.
pub fn unreadable_config_error(error: &(dyn Error + 'static)) -> ConfigError {
    let remedy = if has_kubeconfig() {
        "check the file that KUBECONFIG names, and HTTPS_PROXY"
    } else {
        "is the ServiceAccount's token mounted?"
    };
    ConfigError::Unreadable { cause: error_chain(error), remedy }
}

fn has_kubeconfig() -> bool {
    std::env::var_os(KUBECONFIG).is_some_and(|path| !path.is_empty())
}

/// Ignores a proxy of the environment if `NO_PROXY` covers the API server.
///
/// # Errors
///
/// Requests would have to go through a proxy. Its URL is not repeated, because it may have a password.
fn check_proxy(config: &mut Config, read: impl Fn(&str) -> Option<String>) -> Result<(), ConfigError> {
    let Some(proxy) = &config.proxy_url else { return Ok(()) };
    let variable =
        |names: [&str; 2]| names.iter().find_map(|name| read(name).filter(|value| !value.is_empty()));
    let is_from_environment = variable(["HTTPS_PROXY", "https_proxy"])
        .is_some_and(|url| url.parse().is_ok_and(|url: hyper::Uri| url == *proxy));
    let host = config.cluster_url.host().unwrap_or_default();
    let port = config.cluster_url.port_u16().unwrap_or(443);
    let no_proxy = variable(["NO_PROXY", "no_proxy"]).unwrap_or_default();
    if is_from_environment && proxy::bypasses_proxy(host, port, &no_proxy) {
        config.proxy_url = None;
        return Ok(());
    }
    let remedy = if is_from_environment {
        format!("HTTPS_PROXY is set: add {host} to NO_PROXY")
    } else {
        "the kubeconfig has a proxy-url: remove it".to_owned()
    };
    Err(ConfigError::Proxy(remedy))
}

fn one_line(cause: &str) -> String {
    cause.replace(char::is_control, " ").chars().take(MAX_CAUSE_CHARS).collect()
}

/// Formats an error and its causes, separated by colons.
pub fn error_chain(error: &(dyn Error + 'static)) -> String {
    let without_secrets =
        |cause| describe_plugin_failure(cause).or_else(|| describe_invalid_kubeconfig(cause));
    if let Some(text) = successors(Some(error), |&cause| cause.source()).find_map(without_secrets) {
        return text;
    }
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            // Writing to a string does not fail.
            let _ = write!(text, ": {cause_text}");
        }
        next = cause.source();
    }
    text
}

/// Describes the failure of a kubeconfig's credential plugin. kube's own text quotes the plugin's standard
/// output, which may hold a token.
fn describe_plugin_failure(error: &(dyn Error + 'static)) -> Option<String> {
    match error.downcast_ref()? {
        AuthError::AuthExecRun { cmd, out } => {
            let stderr = String::from_utf8_lossy(&out.stderr);
            // kube captures standard error only with `interactiveMode: Never`. Otherwise it is ours.
            let reason = stderr.trim().lines().last().unwrap_or("run it by hand to see why");
            Some(format!("the credential plugin {cmd} failed ({}): {reason}", out.status))
        }
        AuthError::AuthExecParse(_) => Some("the credential plugin printed no ExecCredential".to_owned()),
        _ => None,
    }
}

/// Says where a kubeconfig cannot be parsed. kube's own text quotes the lines around that place, which may
/// hold a token.
fn describe_invalid_kubeconfig(error: &(dyn Error + 'static)) -> Option<String> {
    let KubeconfigError::Parse(cause) = error.downcast_ref()? else { return None };
    let place = cause.location().map(|place| format!(" at line {}, column {}", place.line(), place.column()));
    Some(format!("the kubeconfig is invalid{}", place.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn https_proxy_is_rejected_unless_no_proxy_matches() {
        let refusal = |variable: &str, no_proxy: &str| {
            let mut config = Config::new(hyper::Uri::from_static("https://api.example.com:6443"));
            config.proxy_url = Some(hyper::Uri::from_static("http://proxy.example.com:3128"));
            let variables = [("HTTPS_PROXY", "http://proxy.example.com:3128"), (variable, no_proxy)];
            let read = |name: &str| {
                variables.iter().find(|(it, _)| *it == name).map(|(_, value)| (*value).to_owned())
            };
            let text = check_proxy(&mut config, read).err().map(|error| error.to_string());
            assert_eq!(config.proxy_url.is_none(), text.is_none());
            text.unwrap_or_default()
        };
        for variable in ["NO_PROXY", "no_proxy"] {
            assert_eq!(refusal(variable, "localhost,.example.com"), "");
            assert!(refusal(variable, "example.org").contains("add api.example.com to NO_PROXY"));
        }
    }
}
