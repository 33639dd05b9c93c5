//! The program of commit 8712a15 knows no `formerVoters`, and stays out after a change of the voters.

use quorate_testkit::candidate::{Launch, Voters, count, eventually, field, throughout};
use quorate_testkit::onlookers::Onlookers;
use quorate_testkit::process::{quorate, said};

use crate::upgrade::harness::{Program, TTL};

#[test]
#[ignore = "needs a released program"]
fn the_released_program_stays_out_after_a_change_until_a_reset() {
    if !Program::are_there() {
        return;
    }
    let ttl = TTL * 3 / 4;
    let (mut voters, more) = (Voters::experienced(3, ttl), Voters::new(2));
    let old = voters.urls();
    voters.servers.extend(more.servers);
    let former: Vec<_> = old.iter().map(|(name, url)| format!("{name}={url}")).collect();
    let released = |identity, urls| Launch::new(identity, urls, ttl).by(Program::Previous.path()).start();
    let command = |name| {
        let mut command = quorate(&[name, "--yes", "--ttl=3s"], voters.urls());
        command.env("QUORATE_TIMING_VOTER_TIMEOUT", "600ms");
        command
    };

    let launch = Launch::new("leader", voters.urls(), ttl);
    let leader = former.iter().fold(launch, |launch, voter| launch.flag("--former-voter", voter)).start();
    eventually("it leads", || leader.leads());
    let (term, left) = (leader.term(), released("left", old));
    eventually("it stands by", || left.sees("leader"));
    let onlookers = Onlookers::watch(&[&leader, &left]);
    said(command("change-voters").args(former.iter().map(|voter| format!("--former-voter={voter}"))));
    assert_eq!(leader.term(), term);

    let with_new_list = released("new", voters.urls());
    eventually("both are inert", || [&left, &with_new_list].iter().all(|it| count(&it.log(), "inert") > 0));
    assert_eq!(leader.end().0, Some(0));
    throughout(ttl / 2, || assert!(!left.leads() && !with_new_list.leads()));
    assert!(onlookers.finish().iter().all(|yes| yes.identity == "leader"));
    assert!(voters.servers.iter().all(|server| field(server, ":voters") == "3 a,b,c,d,e"));

    drop((left.end(), with_new_list.end()));
    said(&mut command("reset"));
    let back = released("back", voters.urls());
    eventually("it leads again", || back.term() > term);
}
