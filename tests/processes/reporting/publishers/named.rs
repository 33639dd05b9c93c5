//! Elections with names that are not valid names of Kubernetes objects.

use std::time::Duration;

use quorate_testkit::candidate::{Launch, Voters, eventually};
use serde_json::{Value, json};

use crate::reporting::publishers::mock_api_server::{MockApiServer, Request, pod_handler, refusal};

const TTL: Duration = Duration::from_secs(10);
const PUBLISHER_ENV: [(&str, &str); 2] =
    [("QUORATE_GATES_LEASE_MIRROR_ENABLED", "true"), ("QUORATE_GATES_POD_LABEL_ENABLED", "true")];

#[test]
fn lease_name_is_sanitized_and_annotations_keep_election_name() {
    let voters = Voters::warmed_up(3, TTL);
    for (name, lease) in [("Заказ 7", "7-1fa358e5cb"), ("my_resource_lock", "my-resource-lock-56059b8cfd")]
    {
        let mut pod = pod_handler();
        let mut kept = Value::Null;
        let api_server = MockApiServer::new(move |request| {
            if !request.path.contains("/leases/") {
                return pod(request);
            }
            if request.method == "PATCH" {
                kept = request.body.clone();
                kept["metadata"]["resourceVersion"] = json!("1");
            }
            if kept.is_null() { refusal(404, &kept) } else { Some((200, kept.to_string())) }
        });

        let launch = Launch::new("a", voters.urls(), TTL).election(name);
        let candidate = api_server.launch(launch, &PUBLISHER_ENV).start();

        let annotated = |write: &Request, key: &str| write.body["metadata"]["annotations"][key] == name;
        let path = format!("/namespaces/space/leases/{lease}?");
        let wrote = |key: &str, path: &str| {
            api_server.writes().iter().any(|write| write.path.contains(path) && annotated(write, key))
        };
        eventually("the Lease names the election", || wrote("quorate.dev/election", &path));
        eventually("the pod names the election", || wrote("quorate.dev/role-election", "/pods/a/status"));
        assert!(candidate.leads());
    }
}
