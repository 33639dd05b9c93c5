"""Short-lived processes: their first lock, crashed holders, and the errors and logs that they get."""

import json
import logging
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import quorate
import quorate.compat
from conftest import Program, Servers, eventually

#: The job ends with `os._exit`, so no cleanup runs after the error. Logging is not configured.
JOB = """
import json, os, sys, time, quorate
voters = quorate.Voters(json.loads(sys.argv[1]))
name, settings, work = sys.argv[2], json.loads(sys.argv[3]), sys.argv[4]
try:
    with voters.lock(name, identity="job", **settings):
        print(json.dumps({"error": None}))
        time.sleep(float(work))
except quorate.NotAcquiredError as error:
    print(json.dumps({"error": type(error).__name__, "text": str(error), **vars(error)}))
    os._exit(0)
"""
#: Another host: a time namespace with other offsets. It has to be entered before the package starts threads.
JOB_ON_OTHER_HOST = f"""
import os, sys
namespaces = ["--time", "--boottime=1000", "--monotonic=1000", "--fork", "--kill-child"]
if os.system("unshare --uts true 2>/dev/null") != 0:
    namespaces.append("--map-root-user")
os.execvp("unshare", ["unshare", *namespaces, sys.executable, "-u", "-c", {JOB!r}, *sys.argv[1:]])
"""
#: The simulation has the cases with several unused servers, because those must all respond within 0.1 s.
SCENARIOS: dict[str, dict[str, float]] = {
    "no limit": {},
    "a short wait": {"wait": 5},
    "a wait as long as the ttl": {"wait": 10, "ttl": 10},
    "many processes at once": {"wait": 0},
}
#: In seconds. A single try gives the servers a fifth of its TTL to respond, which must suffice on a busy machine.
TTL = 20

Run = Callable[..., Program]


def start(run_python: Run, servers: Servers, name: str, work: float = 0, code: str = JOB, **settings: float) -> Program:
    return run_python(code, json.dumps(servers.urls()), name, json.dumps(settings), str(work))


def outcome(program: Program) -> dict[str, Any]:
    """What the job has printed, and its log."""
    code, output = program.wait_for_exit()
    assert code == 0, output
    line, _, log = output.partition("\n")
    return {**json.loads(line), "log": log}


def try_once(run_python: Run, servers: Servers, name: str) -> dict[str, Any]:
    return outcome(start(run_python, servers, name, wait=0, ttl=TTL))


def crash(holder: Program) -> None:
    assert json.loads(holder.read_line()) == {"error": None}
    holder.kill()
    holder.wait()


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_first_lock_on_unused_server_is_immediate(
    scenario: str, new_servers: Callable[..., Servers], run_python: Run
) -> None:
    servers = new_servers(1, is_new=True)
    # The default TTL plus 3 s.
    time.sleep(13)
    names = [f"invoice-{number}" for number in range(8 if "many" in scenario else 1)]
    # The jobs request their locks together, once all interpreters have started.
    code = JOB.replace("try:", f"time.sleep(max(0, {time.time() + len(names) / 4} - time.time()))\ntry:")
    jobs = [start(run_python, servers, name, 0, code, **SCENARIOS[scenario]) for name in names]
    assert [outcome(job) for job in jobs] == [{"error": None, "log": ""}] * len(names)


def test_crashed_local_holder_is_replaced_after_ttl(three_servers: Servers, run_python: Run) -> None:
    crash(start(run_python, three_servers, "crashed here", 60, ttl=TTL))
    time.sleep(TTL)
    assert try_once(run_python, three_servers, "crashed here") == {"error": None, "log": ""}


def test_crashed_remote_holder_gives_accurate_retry_in(three_servers: Servers, run_python: Run) -> None:
    crash(start(run_python, three_servers, "crashed elsewhere", 60, JOB_ON_OTHER_HOST, ttl=TTL))
    time.sleep(TTL + 0.3)
    first = try_once(run_python, three_servers, "crashed elsewhere")
    assert (first["error"], first["holder"], first["log"]) == ("UndecidedError", "job", "")
    assert first["renewed_ago"] >= TTL and TTL / 2 < first["retry_in"] < TTL + 0.3
    assert "may have crashed" in first["text"] and "try again on this host in" in first["text"]
    time.sleep(first["retry_in"] + 0.3)
    assert try_once(run_python, three_servers, "crashed elsewhere")["error"] is None


def test_compat_returns_false_while_expired_holder_blocks_name(one_server: Servers, run_python: Run) -> None:
    crash(start(run_python, one_server, "compat crashed", 60, JOB_ON_OTHER_HOST, ttl=8))
    one_server[0].client.pexpire("quorate:{compat crashed}:lease", 0)
    # The call gives up after 1.5 of its own TTLs, which is before it has watched the holder's record for 8 s.
    assert quorate.compat.Redlock(one_server.voters(), retry_count=1).lock("compat crashed", 4000) is False


def test_campaign_behind_another_thread_names_expired_holder(one_server: Servers, run_python: Run) -> None:
    crash(start(run_python, one_server, "leader crashed", 60, JOB_ON_OTHER_HOST, ttl=TTL))
    one_server[0].client.pexpire("quorate:{leader crashed}:lease", 0)
    election = one_server.voters().election("leader crashed", ttl=TTL)
    with ThreadPoolExecutor() as threads:
        first = threads.submit(election.campaign, wait=5)
        time.sleep(1)
        errors = [threads.submit(election.campaign, wait=1).exception(), first.exception()]
    assert [(type(error), getattr(error, "holder", None)) for error in errors] == [(quorate.UndecidedError, "job")] * 2


def test_campaign_behind_another_thread_blames_no_holder_for_outage(new_servers: Callable[..., Servers]) -> None:
    servers = new_servers(1)
    election = servers.voters().election("silent", ttl=TTL)
    with servers.voters().election("silent", ttl=TTL).campaign(), ThreadPoolExecutor() as threads:
        eventually("the leader is seen", election.leader)
        first = threads.submit(election.campaign, wait=6)
        time.sleep(1)
        servers[0].stop()
        errors = [threads.submit(election.campaign, wait=4).exception(), first.exception()]
    assert [type(error) for error in errors] == [quorate.VotersMissingError] * 2


def test_retry_in_is_that_of_the_first_slot_to_be_free(one_server: Servers, run_python: Run) -> None:
    holders = []
    for ttl in 600, TTL:
        holders.append(start(run_python, one_server, "slots", 60, JOB_ON_OTHER_HOST, ttl=ttl, limit=2))
        eventually("it holds", lambda: len(one_server[0].client.keys("quorate:{slots*}:lease")) == len(holders))
    for holder in holders:
        crash(holder)
    one_server[0].client.delete(*one_server[0].client.keys("quorate:{slots*}:lease"))
    refused = outcome(start(run_python, one_server, "slots", wait=0, ttl=TTL, limit=2))
    assert refused["error"] == "UndecidedError" and refused["retry_in"] < TTL + 1, refused


def test_forced_wait_is_logged_once_by_default(new_servers: Callable[..., Servers], run_python: Run) -> None:
    servers = new_servers(1)
    servers[0].client.flushall()
    (line,) = outcome(start(run_python, servers, "waits", ttl=3))["log"].splitlines()
    assert line.startswith("waiting ") and " s at the earliest: the voters have just been started" in line

    crash(start(run_python, servers, "waits", 60, JOB_ON_OTHER_HOST, ttl=3))
    (line,) = outcome(start(run_python, servers, "waits", ttl=3))["log"].splitlines()
    assert line.startswith("waiting ") and "may have crashed" in line and 'holder="job"' in line


def test_ordinary_contention_is_not_logged(voters: quorate.Voters, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, logger="quorate")
    lease = voters.lock("contended", ttl=6).acquire()
    with pytest.raises(quorate.TakenError) as taken:
        voters.lock("contended", ttl=6, wait=4).acquire()
    lease.release()
    assert taken.value.renewed_ago is not None and taken.value.renewed_ago < 3
    assert "contended" not in caplog.text


def test_ttl_mismatch_is_logged(new_servers: Callable[..., Servers], run_python: Run) -> None:
    servers = new_servers(1)
    holder = start(run_python, servers, "apart", 60, ttl=2)
    assert json.loads(holder.read_line()) == {"error": None}
    waiting = start(run_python, servers, "apart", ttl=TTL)
    assert waiting.stderr is not None
    assert "more than a factor of two" in waiting.stderr.readline()
    waiting.kill()
    holder.kill()
    time.sleep(2.2)
    tried = try_once(run_python, servers, "apart")
    assert tried["error"] is None and "use one ttl for this name" in tried["log"]


def test_mismatched_voter_neither_floods_log_nor_blocks_locks(
    new_servers: Callable[..., Servers], caplog: pytest.LogCaptureFixture
) -> None:
    servers = new_servers(3)
    servers[0].client.hset("quorate:memory", ":voters", "1 a")
    voters = servers.voters()
    for number in range(20):
        voters.lock(f"odd-{number}", wait=5).acquire().release()
    eventually("it is logged", lambda: "another configuration" in caplog.text)
    assert caplog.text.count("another configuration") < 5


def test_background_campaign_resumes_after_voter_repair(
    new_servers: Callable[..., Servers], caplog: pytest.LogCaptureFixture
) -> None:
    servers = new_servers(1)
    servers[0].client.hset("quorate:memory", ":voters", "1 x")
    with servers.voters().election("repaired", ttl=4) as election:
        eventually("it is inert", lambda: "inert: this voter's record belongs to another list" in caplog.text)
        servers[0].client.hset("quorate:memory", ":voters", "1 a")
        eventually("it leads", lambda: election.leadership)
