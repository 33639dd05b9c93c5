//! What a failed test leaves behind.

use std::time::Duration;
use std::{fs, thread};

use quorate_local_redis::RestartData;
use quorate_testkit::candidate::{Launch, Voters};
use quorate_testkit::logs;

#[test]
fn failed_test_keeps_logs_of_all_processes() {
    let failing = || {
        let mut voters = Voters::new(3);
        let start = |identity| Launch::new(identity, voters.urls(), Duration::from_secs(4)).start();
        start("ended").terminate();
        let _running = start("running");
        voters.servers[0].restart(RestartData::Empty).unwrap();
        assert!(voters.servers.is_empty(), "this failure is intended");
    };
    let test = || thread::Builder::new().name("intended".to_owned());
    assert!(test().spawn(failing).unwrap().join().is_err());

    let folder = test().spawn(logs::folder).unwrap().join().unwrap();
    let files = fs::read_dir(&folder).unwrap();
    let kept: String = files.map(|file| fs::read_to_string(file.unwrap().path()).unwrap()).collect();
    fs::remove_dir_all(folder).unwrap();
    assert_eq!(kept.matches(r#""message":"listening""#).count(), 2, "{kept}");
    assert_eq!(kept.matches("Server initialized").count(), 4, "{kept}");
}
