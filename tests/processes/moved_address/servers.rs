//! The rule on servers that are distant, full, sharded or old, and with a changing password.

use quorate_testkit::Version;
use quorate_testkit::candidate::eventually;
use quorate_testkit::forwarder::Forwarder;
use quorate_testkit::sharded::{Hashing, ShardedEndpoint};

use super::elections::assert_newcomer_waits;
use super::fixture::{Fixture, PASSWORD, Target, is_reserved};
use super::{TIME_TO_WIN, TTL, side_by_side};

fn assert_move_is_safe(mut fixture: Fixture) {
    fixture.move_address();
    let newcomer = fixture.launch("newcomer");
    assert_newcomer_waits(&mut fixture, newcomer);
    fixture.assert_acl_sufficed();
}

fn assert_move_is_safe_on(version: Version) {
    let mut fixture = Fixture::unused(Target::Replica, version).warmed_up(TTL);
    fixture.elect();
    assert_move_is_safe(fixture);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn redis_6_2() {
    assert_move_is_safe_on(Version::Redis62);
}

#[test]
#[ignore = "tier 3: needs other versions of the server"]
fn valkey_8_1() {
    assert_move_is_safe_on(Version::Valkey81);
}

/// A check gets a quarter of the TTL at first, and the name service alone may take longer.
#[test]
#[ignore = "tier 2"]
fn name_is_reserved_although_connecting_is_slow() {
    let mut fixture = Fixture::new(Target::Empty);
    fixture.elect();
    // A check that finds a move needs about nine round trips.
    let distant = Forwarder::slow(fixture.new.port(), TTL / 40);
    fixture.address.redirect_new_connections(distant.port());
    fixture.await_reservation();
    fixture.assert_never_stopped("leader");
}

#[test]
#[ignore = "tier 2"]
fn name_is_reserved_on_full_servers() {
    let mut fixture = Fixture::new(Target::Replica);
    fixture.elect();
    for server in [&fixture.old, &fixture.new] {
        server.command(&["CONFIG", "SET", "maxmemory", "1"]).unwrap();
    }
    assert!(fixture.old.command(&["SET", "any", "1"]).unwrap_err().to_string().contains("OOM"));
    assert_move_is_safe(fixture);
}

#[test]
#[ignore = "tier 2"]
fn name_is_reserved_on_sharded_database() {
    side_by_side([Target::Replica, Target::Empty], |target| {
        let mut fixture = Fixture::unused(target, Version::Redis70);
        fixture.environment.push(("QUORATE_TRUST_SERVERS", "data"));
        for server in [&fixture.old, &fixture.new] {
            server.command(&["ACL", "SETUSER", "quorate", "+eval"]).unwrap();
        }
        let url = ShardedEndpoint::to(fixture.address.port(), Hashing::LastTag).url();
        fixture.elect_with(|fixture, identity| fixture.launch_at(identity, &url));
        fixture.move_address();
        let newcomer = fixture.launch_at("newcomer", &url);
        assert_newcomer_waits(&mut fixture, newcomer);
    });
}

/// A managed service closes a connection when the token of its latest login expires.
#[test]
#[ignore = "tier 2"]
fn kept_connection_logs_in_with_each_new_password() {
    let mut fixture = Fixture::new(Target::Empty);
    fixture.elect();
    fixture.move_address();
    fixture.await_reservation();
    let set_user = |fixture: &Fixture, rule: &str| {
        for server in [&fixture.old, &fixture.new] {
            server.command(&["ACL", "SETUSER", "quorate", rule]).unwrap();
        }
    };

    // No later check reaches the new server, so only the kept connection can log in there.
    fixture.address.redirect_new_connections(fixture.old.port());
    fixture.watch(TTL / 2);
    set_user(&fixture, ">fresh");
    fixture.write_password("fresh");
    eventually("the kept connection has logged in again", || {
        fixture.new.command(&["INFO", "commandstats"]).unwrap().contains("cmdstat_auth:calls=1,")
    });
    set_user(&fixture, &format!("<{PASSWORD}"));
    fixture.watch(TIME_TO_WIN);
    assert!(is_reserved(&fixture.new, "orders"));
    assert_move_is_safe(fixture);
}

#[test]
#[ignore = "tier 2"]
fn check_logs_in_with_the_last_readable_password() {
    let mut fixture = Fixture::new(Target::Empty);
    fixture.start("leader");
    eventually("it has logged in", || {
        fixture.old.command(&["CLIENT", "LIST"]).unwrap().contains("user=quorate")
    });
    std::fs::remove_file(fixture.password_file()).unwrap();
    fixture.await_leader();
    fixture.move_address();
    fixture.await_reservation();
}

/// Thousands of holders want more turns than there are, and each must reserve its name within a TTL.
#[test]
#[ignore = "tier 2"]
fn holder_needs_no_turn_once_another_has_found_the_move() {
    let mut fixture = Fixture::new(Target::Empty);
    fixture.elect();
    fixture.move_address();
    fixture.await_reservation();
    let found = fixture.old.command(&["GET", "quorate:checked"]).unwrap();

    let mut other = Fixture::new(Target::Empty);
    other.elect();
    other.old.command(&["SET", "quorate:checked", &found]).unwrap();
    other.move_address();
    other.watch(TIME_TO_WIN);
    assert!(is_reserved(&other.new, "orders"));
}
