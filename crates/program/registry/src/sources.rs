//! Chooses the hosts to try for an image. As in containerd, the mirrors come first, in their order, and then
//! the registry.

use std::str::FromStr;

use crate::Error;
use crate::credentials::matches_host;
use crate::reference::{DOCKER_HUB, Reference};

/// The wildcard that matches every registry without a mirror of its own.
const ANY_REGISTRY: &str = "*";

/// A host that mirrors a registry. Parsed from `REGISTRY=HOST[:PORT][/PATH]`.
#[derive(Clone, Debug)]
pub struct Mirror {
    registry: String,
    host: String,
    /// The prefix of repository names at the mirror. Either empty, or ends with a slash.
    path: String,
}

impl FromStr for Mirror {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str =
            "write it as docker.io=mirror.example.internal[:PORT][/PATH], or with * for any registry";

        let text = text.to_lowercase();
        let (registry, mirror_address) = text.split_once('=').ok_or(FORM)?;
        if mirror_address.trim().starts_with("http://") {
            return Err("leave http:// out, and give the mirror as --insecure-registry, too");
        }
        let [registry, mirror_address] = [registry, mirror_address]
            .map(|part| part.trim().trim_start_matches("https://").trim_end_matches('/'));

        let registry = match registry {
            "index.docker.io" | "registry-1.docker.io" => DOCKER_HUB,
            "_default" => ANY_REGISTRY,
            other => other,
        };
        let (host, path) = mirror_address
            .split_once('/')
            .map_or((mirror_address, String::new()), |(host, path)| (host, format!("{path}/")));
        // Strip the API version, with which paths copied from containerd's `override_path` configuration
        // begin.
        let path = path.trim_prefix("v2/").to_owned();

        let is_at = |host: &str, path: &str| {
            let image = format!("{host}/{path}a/b").parse::<Reference>();
            image.is_ok_and(|image| image.registry() == host && image.digest().is_none())
        };
        if !is_at(host, &path) || registry != ANY_REGISTRY && !is_at(registry, "") {
            return Err(FORM);
        }

        Ok(Self { registry: registry.to_owned(), host: host.to_owned(), path })
    }
}

#[derive(Debug)]
pub(crate) struct Sources {
    pub(crate) mirrors: Vec<Mirror>,
    /// The allowlist of registries. An empty list allows all registries.
    pub(crate) allowed: Vec<String>,
}

impl Sources {
    /// The references to try for an image, in order. Fails if the registry is not allowed and has no mirror.
    pub(crate) fn for_image(&self, image: &Reference) -> Result<Vec<Reference>, Error> {
        let registry = image.registry().to_lowercase();
        let has_own = self.mirrors.iter().any(|mirror| mirror.registry == registry);
        let wanted = if has_own { &registry } else { ANY_REGISTRY };
        let mirrors =
            self.mirrors.iter().filter(|mirror| mirror.registry == wanted && mirror.host != registry);
        let is_allowed =
            self.allowed.is_empty() || self.allowed.iter().any(|allowed| matches_host(allowed, &registry));
        let sources: Vec<Reference> = mirrors
            .map(|mirror| image.at_mirror(&mirror.host, &mirror.path))
            .chain(is_allowed.then(|| image.clone()))
            .collect();
        if sources.is_empty() { Err(Error::NotAllowed(registry)) } else { Ok(sources) }
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test that fails may panic")]
mod tests {
    use std::assert_matches;

    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use url::Url;

    use super::*;

    fn tried_sources(image: &str, mirrors: &[&str], allowed: &[&str]) -> Result<String, Error> {
        let mirrors = mirrors.iter().map(|mirror| mirror.parse().unwrap()).collect();
        let sources = Sources { mirrors, allowed: allowed.iter().map(ToString::to_string).collect() };
        let names = sources.for_image(&image.parse().unwrap())?;
        Ok(names
            .iter()
            .map(|name| format!("{}/{}", name.registry(), name.repository()))
            .collect::<Vec<_>>()
            .join(" "))
    }

    #[test]
    fn mirrors_keep_order_and_wildcard_covers_other_registries() {
        let mirrors = ["*=any.test", " Index.Docker.io = https://a.test/v2/hub/ ", "docker.io=b.test:5000"];
        assert_eq!(
            tried_sources("nginx", &mirrors, &[]).unwrap(),
            "a.test/hub/library/nginx b.test:5000/library/nginx docker.io/library/nginx"
        );
        assert_eq!(tried_sources("r.test/a", &mirrors, &[]).unwrap(), "any.test/a r.test/a");
        assert_eq!(tried_sources("any.test/a", &mirrors, &[]).unwrap(), "any.test/a");
    }

    #[test]
    fn disallowed_registry_is_read_only_through_mirrors() {
        let allowed = ["*.own.test", "r.test:5000"];
        for image in ["eu.own.test/a", "r.test:5000/a"] {
            assert_eq!(tried_sources(image, &[], &allowed).unwrap(), image);
        }
        for image in ["nginx", "r.test/a", "own.test/a", "eu.own.test.other.test/a"] {
            assert_matches!(tried_sources(image, &[], &allowed), Err(Error::NotAllowed(_)), "{image}");
        }
        assert_eq!(tried_sources("nginx", &["docker.io=m.test"], &allowed).unwrap(), "m.test/library/nginx");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(67), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn accepted_mirror_cannot_alter_url_structure(at in 0..=18_usize, inserted in r"[a./:@?#%=\\ ä_*-]{1,2}") {
            let mut text = "r.test=m.test:50/p".to_owned();
            text.insert_str(at, &inserted);
            if let Ok(Mirror { host, path, .. }) = text.parse() {
                let url = Url::parse(&format!("https://{host}/v2/{path}a")).unwrap();
                prop_assert_eq!((url.authority(), url.path()), (host.as_str(), &*format!("/v2/{path}a")));
            }
        }
    }
}
