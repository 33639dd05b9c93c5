//! URLs of voters: the chart refuses those that candidates refuse. Once installed, a wrong one could only be
//! corrected after everything was stopped, because the guard of an upgrade would take the correction for
//! another voter.

use quorate_redis::Endpoint;
use serde_json::json;

use crate::harness::{HELMS, chart, template};

const URLS: [&str; 44] = [
    "redis://a",
    "redis://a:6379/",
    "redis://a:08/3",
    "redis://a:65535",
    "redis://a:65536",
    "redis://a:99999",
    "redis://a:0",
    "redis://a:6379x",
    "redis://a/x",
    "redis://a?x=1",
    "redis://a#x",
    "redis://a b",
    "redis://a,b",
    "redis://ä",
    "redis:///3",
    "redis://[::1]",
    "rediss://A_b-c.example.:6380/0",
    "rediss://10.0.0.1:6380",
    "valkey://a:6379?db=2",
    "valkeys://a/1",
    "redis://a/1?db=2",
    "redis://a:0?db=2",
    "unix:///run/a.sock",
    "unix:///run/a.sock?db=2",
    "unix:///run/a.sock?x=2",
    "unix://run/a.sock",
    "redis+sentinel://a/shop",
    "rediss+sentinel://a:26379,b,[::1]:1/my-shop_1.a/2",
    "redis+sentinel://a,b,c/shop?db=1&sentinel_tls=true",
    "valkeys+sentinel://a,b,c/shop/1?sentinel_tls=false",
    "redis+sentinel://a,b,c",
    "redis+sentinel://a,b,c/shop/x",
    "redis+sentinel://a,b:0,c/shop",
    "redis+sentinel://a,,c/shop",
    "redis+sentinel://a,b,a:26379/shop",
    "redis+sentinel://a,b,c/my%20shop",
    "redis+cluster://a",
    "rediss+cluster://a:1,b:2,[::1]:3/0",
    "redis+cluster://a,b",
    "redis+cluster://a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p",
    "redis+cluster://a,b,c:65536",
    "redis+cluster://a,b,a",
    "redis+cluster://a,b,c?sentinel_tls=true",
    "redis://a?sentinel_tls=true",
];

#[test]
fn chart_and_binary_accept_same_voter_urls() {
    let mut taken = 0;
    for (number, url) in URLS.into_iter().enumerate() {
        let one = |name: &str, url: &str| json!({"name": name, "url": url});
        let voters = json!([one("a", url), one("b", "redis://other-b"), one("c", "redis://other-c")]);
        let set = format!("voters={voters}");
        let error = template(HELMS[number % 2], &chart(), &["--set-json", &set]).err();
        let reported = Endpoint::parse(url).err();
        assert_eq!(error.is_some(), reported.is_some(), "{url}: {reported:?}, {error:?}");
        assert!(
            error.is_none_or(|error| error.contains("the URL of voter a: write redis://HOST:PORT")),
            "{url}"
        );
        taken += usize::from(reported.is_none());
    }
    assert!((8..URLS.len() - 8).contains(&taken), "{taken}: the list has both kinds");
}
