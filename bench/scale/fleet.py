"""Singletons on one installation, each a process of `quorate exec`: all start, and then half of them roll out together."""

import argparse
import time
from collections.abc import Callable
from contextlib import ExitStack

from processes import Candidate, Installation, shares, wait_until


class Fleet:
    def __init__(self, installation: Installation, ttl: int) -> None:
        self.installation = installation
        self.ttl = ttl
        self.pods: list[Candidate] = []

    def roll_out(self, revision: str, count: int) -> None:
        """Returns when the new pods of the first so many workloads are Ready."""
        waiting = [self.start_pod(number, revision) for number in range(count)]

        def are_ready() -> bool:
            while waiting and waiting[-1].get("/readyz"):
                waiting.pop()
            return not waiting

        wait_until(f"the pods of revision {revision} are Ready", are_ready, limit=300)
        # They write their history.
        time.sleep(5)

    def start_pod(self, number: int, revision: str) -> Candidate:
        name = f"team/deployment/worker-{number}"
        options = [f"--election={name}", f"--workload={name}", f"--revision={revision}", f"--ttl={self.ttl}s"]
        self.pods.append(self.installation.start("exec", *options, "--min-ready=1s", "--", "sleep", "3600"))
        # As fast as Kubernetes' controllers create pods by default.
        time.sleep(0.05)
        return self.pods[-1]

    def measure(self, what: str, count: int, event: Callable[[], None]) -> None:
        """Prints a voter's work for each of `count` singletons, beyond what the running pods need anyway."""
        voter = self.installation.voters[0]
        pods_before = len(self.pods)
        began = time.monotonic()
        before = voter.seconds()
        event()
        used = voter.seconds() - before
        took = time.monotonic() - began
        [after] = shares([voter], 10)
        usual = after * (pods_before / len(self.pods) + 1) / 2
        print(f"{what} in {took:.0f} s: {used / count * 1e3:.1f} ms for each, {(used - usual * took) / count * 1e3:.1f} beyond idling")
        print(f"  then {len(self.pods)} pods take {after * 1e3:.0f}m of a voter, whose peak is {voter.peak_mb():.0f} MB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("singletons", type=int)
    parser.add_argument("program")
    parser.add_argument("--ttl", type=int, default=10, help="in seconds")
    parser.add_argument("--millicores", type=int, default=1000, help="to which each voter is held")
    arguments = parser.parse_args()
    count: int = arguments.singletons
    half = count // 2
    with ExitStack() as stack:
        fleet = Fleet(Installation(stack, arguments.program), arguments.ttl)
        for voter in fleet.installation.voters:
            stack.enter_context(voter.held_to(arguments.millicores / 1000))
        fleet.measure(f"{count} start", count, lambda: fleet.roll_out("old", count))
        fleet.measure(f"{half} roll out", half, lambda: fleet.roll_out("new", half))
        stopped = sum(pod.total("worker_stops_total") > 0 or not pod.get("/leaderz?forMs=0") for pod in fleet.pods[half:count])
        print(f"{stopped} of {count - half} bystanders were stopped")


if __name__ == "__main__":
    main()
