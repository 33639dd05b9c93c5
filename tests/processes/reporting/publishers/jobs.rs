//! A job in the pod of a service must not label that pod as the leader.

use std::net::TcpListener;

use quorate_testkit::TTL;
use quorate_testkit::candidate::{Launch, Voters, eventually};

use crate::reporting::publishers::mock_api_server::{MockApiServer, pod_handler};

const POD: [(&str, &str); 2] = [("QUORATE_ELECTION", "orders"), ("QUORATE_GATES_POD_LABEL_ENABLED", "true")];

#[test]
fn job_labels_pod_only_with_own_election_and_port() {
    let voters = Voters::warmed_up(3, TTL);
    let api_server = MockApiServer::new(pod_handler());
    let job = |seconds| {
        let options = ["--acquire-timeout=1m", "--on-exit=exit"];
        api_server.launch(Launch::exec("a", voters.urls(), TTL, &options, &["sleep", seconds]), &POD)
    };
    let service = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = service.local_addr().unwrap().to_string();
    let on_its_port =
        job("1").without("--listen").without("127.0.0.1:0").environment("QUORATE_HTTP_LISTEN", &address);
    for nested in [job("1").election("migrate"), on_its_port] {
        assert_eq!(nested.start().wait_for_exit().0, Some(0));
        assert!(api_server.requests().is_empty());
    }
    let _own = job("600").start();
    eventually("the pod is labelled", || !api_server.writes().is_empty());
}
