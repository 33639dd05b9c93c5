"""Thousands of elections in one process, next to an earlier program: idle, short of time, and when a second one joins."""

import argparse
import time
from contextlib import ExitStack

from processes import Candidate, Installation, shares, wait_until


def member(installation: Installation, count: int, priority: int = 1) -> Candidate:
    return installation.start("run", f"--election=shard-{{1..{count}}}", f"--priority={priority}")


def leader(installation: Installation, count: int) -> Candidate:
    candidate = member(installation, count)
    wait_until("it leads all elections", lambda: candidate.total("set_led{") == count)
    return candidate


def idle(stack: ExitStack, programs: list[str], count: int) -> None:
    installations = [Installation(stack, program) for program in programs]
    leaders = [leader(installation, count) for installation in installations]
    standbys = [member(installation, count, priority=0) for installation in installations]
    time.sleep(10)
    used = shares([*leaders, *standbys], 20)
    for role, (ours, earlier) in {"leader": used[:2], "standby": used[2:]}.items():
        print(f"idle {role}: {ours:.1%} of a core, earlier {earlier:.1%}: ratio {ours / earlier:.2f}")


def short(stack: ExitStack, programs: list[str], count: int) -> None:
    ours, earlier = (leader(Installation(stack, program), count) for program in programs)
    time.sleep(5)
    [usual] = shares([earlier], 6)
    for part in (0.5, 0.25, 0.125):
        with ours.held_to(usual * part), earlier.held_to(usual * part):
            time.sleep(20)
        time.sleep(2)
        print(f"with {part:.0%} of the earlier one's usual time: {ours.losses()} lost so far, earlier {earlier.losses()}")


def join(_: ExitStack, programs: list[str], count: int) -> None:
    for program in programs:
        with ExitStack() as stack:
            installation = Installation(stack, program)
            both = [leader(installation, count), member(installation, count)]
            time.sleep(45)
            led = [one.total("set_led{") for one in both]
            print(f"{program}: {sum(one.losses() for one in both)} lost; the two lead {led}")


def main() -> None:
    parts = {"idle": idle, "short": short, "join": join}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("part", choices=parts)
    parser.add_argument("elections", type=int)
    parser.add_argument("program")
    parser.add_argument("earlier_program")
    arguments = parser.parse_args()
    with ExitStack() as stack:
        parts[arguments.part](stack, [arguments.program, arguments.earlier_program], arguments.elections)


if __name__ == "__main__":
    main()
