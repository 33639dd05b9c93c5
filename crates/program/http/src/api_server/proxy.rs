//! Whether requests go directly to the API server although the environment names a proxy.
//!
//! kube uses `HTTPS_PROXY` for every API server of a kubeconfig, and this build does not support proxies. The
//! rules are those of `kubectl` (golang.org/x/net/http/httpproxy): a name covers its subdomains, a name with
//! a leading dot covers only its subdomains, and requests to this host never go through a proxy.
//!
//! kube's feature `http-proxy` reads `NO_PROXY` by other rules. It sends loopback through the proxy, lets a
//! name cover only itself, matches no IPv6 address, and fails on a trailing comma.

use std::net::IpAddr;

/// Whether `NO_PROXY` covers a server, or the server is on this host.
pub(super) fn bypasses_proxy(host: &str, port: u16, no_proxy: &str) -> bool {
    let host = host.trim_start_matches('[').trim_end_matches(']').trim_end_matches('.').to_ascii_lowercase();
    let ip = host.parse::<IpAddr>().ok();
    if host == "localhost" || ip.is_some_and(|ip| ip.to_canonical().is_loopback()) {
        return true;
    }
    no_proxy.split(',').map(|rule| rule.trim().to_ascii_lowercase()).any(|rule| match (rule.as_str(), ip) {
        ("", _) => false,
        ("*", _) => true,
        (rule, Some(ip)) => rule_matches_ip(rule, ip, port),
        (rule, None) => rule_matches_host(rule, &host, port),
    })
}

fn rule_matches_host(rule: &str, host: &str, port: u16) -> bool {
    let (name, rule_port) = match rule.rsplit_once(':') {
        Some((name, digits)) => (name, digits.parse().ok()),
        None => (rule, Some(port)),
    };
    let name = name.strip_prefix('*').filter(|name| name.starts_with('.')).unwrap_or(name);
    let is_below = |name: &str| host.strip_suffix(name).is_some_and(|rest| rest.ends_with('.'));
    let is_covered = match name.strip_prefix('.') {
        Some(name) => is_below(name),
        None => host == name || is_below(name),
    };
    is_covered && rule_port == Some(port)
}

/// Whether a `NO_PROXY` rule matches `ip`. The rule is an address with an optional port, or a range such as
/// `10.0.0.0/8`.
fn rule_matches_ip(rule: &str, ip: IpAddr, port: u16) -> bool {
    if let Some((network, length)) = rule.split_once('/') {
        let (Ok(network), Ok(length)) = (network.parse::<IpAddr>(), length.parse::<u32>()) else {
            return false;
        };
        let bits = |ip: IpAddr| match ip {
            IpAddr::V4(ip) => (u128::from(ip.to_bits()), 32),
            IpAddr::V6(ip) => (ip.to_bits(), 128),
        };
        let (network, width) = bits(network);
        let (ip, own_width) = bits(ip);
        return width == own_width
            && length <= width
            && (network ^ ip).checked_shr(width - length).unwrap_or(0) == 0;
    }
    let matches_ip = |text: &str| text.trim_matches(['[', ']']).parse() == Ok(ip);
    let with_port =
        || rule.rsplit_once(':').is_some_and(|(text, digits)| matches_ip(text) && digits.parse() == Ok(port));
    matches_ip(rule) || with_port()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_and_no_proxy_hosts_bypass_proxy() {
        for (host, no_proxy) in [
            ("api.example.com", "example.com"),
            ("api.example.com", "other, .Example.com"),
            ("api.example.com", "*.example.com"),
            ("api.example.com", "example.com,"),
            ("example.com", "example.com:6443"),
            ("api.example.com.", "*"),
            ("10.1.2.3", "10.0.0.0/8"),
            ("10.1.2.3", "10.1.2.3"),
            ("10.1.2.3", "10.1.2.3:6443"),
            ("[fd00::1]", "fd00::/8"),
            ("[fd00::1]", "fd00::1"),
            ("10.1.2.3", "0.0.0.0/0"),
            ("127.0.0.1", ""),
            ("localhost", ""),
            ("[::1]", ""),
        ] {
            assert!(bypasses_proxy(host, 6443, no_proxy), "{host} by {no_proxy}");
        }
    }

    #[test]
    fn unmatched_hosts_do_not_bypass_proxy() {
        for (host, no_proxy) in [
            ("api.example.com", ""),
            ("example.com", ".example.com"),
            ("badexample.com", "example.com"),
            ("example.com", "example.com:443"),
            ("11.1.2.3", "10.0.0.0/8"),
            ("10.1.2.3", "fd00::/8"),
            ("10.1.2.3", "10.1.2.0/33"),
            ("10.1.2.3", "10.1.2"),
        ] {
            assert!(!bypasses_proxy(host, 6443, no_proxy), "{host} by {no_proxy}");
        }
    }
}
