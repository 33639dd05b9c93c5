#!/usr/bin/env python3
"""Runs the Rust test programs side by side; cargo would run one after the other.

Programs that mostly wait, for a lease to expire or for a process, run several at a time. Programs that only compute run next
to them, two at a time and with a lower priority. The output of a program is printed when it ends. The last lines have the
times, and why tests have failed.
"""

import argparse
import dataclasses
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import IO

ROOT = Path(__file__).resolve().parents[1]
PRODUCT = ["cargo", "test", "--locked", "--features", "planted-bugs"]
# With the crates below it, in one build, so that all have the same features of their dependencies. The core has none, and plants
# bugs in its own tests alone.
APART = ["quorate-proto", "quorate-proof", "quorate-python", "bench-quorate"]
WORKSPACE = ["--workspace", *(f"--exclude={package}" for package in APART)]
CORE = ["cargo", "test", "--locked", "--package", "quorate-proto"]
PROOF = ["cargo", "test", "--locked", "--profile", "proof", "--package", "quorate-proof"]

# The tests that do not depend on time, by program, as a pattern for the start of their names. The same holds for the proof and
# for the examples in the documentation. All other tests count as waiting.
COMPUTING = {
    "chart": "(?!examples::|monitored::|python_worker::|voters::|wrapped::)",
    "agent": "hostile::configuration::",
    "cli": "usage::|config::",
    "documents": "",
    "library": "public_api::",
    "quorate_proto": "",
    "rules": "",
    "voter": "admin::a_hundred_thousand_names|model::",
}
# The demo measures times against limits of its own. They leave room for a busy machine, but not for the other tests as well.
ALONE = {"cli": "demo::script::every_step"}
# Each module of these runs as a process of its own: the places are used more evenly, and limits of a process are not shared.
BY_MODULE = {"agent", "cli", "voter"}
# These take longest, so they begin first.
LONGEST = ["cli (alone)", "exec", "cli demo", "agent http", "agent operations", "agent redlock_failures", "library", "chart"]
LONGEST += ["agent several", "agent fencing", "agent chaos", "proof quorate_proof", "chart (computing)"]
# A third of the normal share: tests that wait get the processor first, and a busy machine does not starve the others.
NICENESS = 5
# Where a test has panicked, and the first lines of its message.
PANIC = re.compile(r"^thread .* panicked at .*(?:\n(?!stack backtrace|note: ).+){0,4}", re.MULTILINE)


@dataclasses.dataclass(eq=False)
class Program:
    """One run of a test program."""

    name: str
    command: list[str]
    package: Path
    is_waiting: bool
    # How many of the places for its kind it takes.
    places: int = 1
    process: subprocess.Popen[bytes] = dataclasses.field(init=False)
    output: IO[bytes] = dataclasses.field(default_factory=tempfile.TemporaryFile)
    began: float = 0
    wall_seconds: float = 0
    cpu_seconds: float = 0

    def start(self, threads: int) -> None:
        environment = {"RUST_TEST_THREADS": str(threads)}
        # What tests read of the variables that cargo sets. Cargo itself would compile again if it got them.
        if self.command[0] != "cargo":
            environment |= {"CARGO_MANIFEST_DIR": str(self.package), "CARGO_PKG_NAME": "quorate"}
        self.began = time.monotonic()
        self.process = subprocess.Popen(
            self.command if self.is_waiting else ["nice", "-n", str(NICENESS), *self.command],
            cwd=self.package,
            env=os.environ | environment,
            stdin=subprocess.DEVNULL,
            stdout=self.output,
            stderr=subprocess.STDOUT,
        )

    def said(self) -> str:
        self.output.seek(0)
        return self.output.read().decode(errors="replace").strip()

    def print_output(self, remark: str = "") -> None:
        print(f"--- {self.name}{remark}\n{self.said()}\n", flush=True)


def compiled(cargo: list[str]) -> Iterator[tuple[str, str, Path]]:
    """Name, file and package of each test program that this command line compiles."""
    run = subprocess.run(
        [*cargo, "--no-run", "--quiet", "--message-format=json-render-diagnostics"], cwd=ROOT, stdout=subprocess.PIPE, check=False
    )
    if run.returncode:
        sys.exit(run.returncode)
    for message in map(json.loads, run.stdout.splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            target = message["target"]
            name = "main" if target["kind"] == ["bin"] else target["name"]
            yield name, message["executable"], Path(message["manifest_path"]).parent


def split(name: str, file: str, package: Path, asked: argparse.Namespace) -> Iterator[Program]:
    """The tests of one program that only compute, those that wait alone, and the others."""
    listed = subprocess.run([file, "--list", "--format=terse"], stdout=subprocess.PIPE, text=True, check=True).stdout
    tests = {line.removesuffix(": test") for line in listed.splitlines()}
    computing, alone = ({test for test in tests if name in kind and re.match(kind[name], test)} for kind in [COMPUTING, ALONE])
    waiting: dict[str, set[str]] = {}
    for test in sorted(tests - computing - alone):
        waiting.setdefault(f"{name} {test.partition('::')[0]}" if name in BY_MODULE else name, set()).add(test)
    for title, own, is_waiting, places in [
        (f"{name} (computing)", computing, False, 1),
        (f"{name} (alone)", alone, True, asked.programs),
        *((title, own, True, 1) for title, own in waiting.items()),
    ]:
        if own:
            # A test is skipped if its name contains the word, so it would run in no part.
            if lost := [test for test in own if any(other in test for other in tests - own)]:
                sys.exit(f"{lost[0]} contains the name of another test of {name}: rename one of them")
            others = [f"--skip={test}" for test in tests - own]
            yield Program(title, [file, *others, *asked.arguments], package, is_waiting, places)


def programs(asked: argparse.Namespace) -> Iterator[Program]:
    """All that were asked for."""
    arguments = asked.arguments
    for name, file, package in compiled(PRODUCT + WORKSPACE + [f"--test={name}" for name in asked.test]):
        yield from split(name, file, package, asked)
    if not asked.test and not asked.waiting:
        for name, file, package in compiled(CORE):
            yield from split(name, file, package, asked)
        yield Program("doc", [*PRODUCT, *WORKSPACE, "--doc", "--", *arguments], ROOT, False)
        for name, file, package in compiled(PROOF):
            yield Program(f"proof {name}", [file, *arguments], package, False)
        yield Program("proof doc", [*PROOF, "--doc", "--", *arguments], ROOT, False)


def run_all(queue: list[Program], asked: argparse.Namespace) -> None:
    """Returns when all have ended. If a signal ends it before, it shows how far the running ones have come."""
    places = {True: asked.programs, False: 2}
    threads = {True: asked.threads, False: len(os.sched_getaffinity(0))}
    running: dict[int, Program] = {}
    try:
        while queue or running:
            for program in list(queue):
                if places[program.is_waiting] >= program.places:
                    places[program.is_waiting] -= program.places
                    queue.remove(program)
                    program.start(threads[program.is_waiting])
                    running[program.process.pid] = program
            pid, status, usage = os.wait4(-1, 0)
            program = running.pop(pid)
            places[program.is_waiting] += program.places
            program.process.returncode = os.waitstatus_to_exitcode(status)
            program.wall_seconds = time.monotonic() - program.began
            program.cpu_seconds = usage.ru_utime + usage.ru_stime
            program.print_output()
    finally:
        for program in running.values():
            program.process.terminate()
            program.print_output(": NOT FINISHED")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=int, required=True, help="so many programs that wait run at a time")
    parser.add_argument("--threads", type=int, required=True, help="so many tests of each of them run at a time")
    parser.add_argument("--test", action="append", default=[], help="only this program of tests/; may be repeated")
    parser.add_argument("--waiting", action="store_true", help="only the programs that wait")
    parser.add_argument("arguments", nargs="*", help="after --: for each program, such as a part of a test's name")
    asked = parser.parse_args()
    if min(asked.programs, asked.threads) < 1:
        parser.error("--programs and --threads must be at least 1")
    # A shell's background job ignores some of these, and so would all processes of the tests. A handler is not inherited.
    for ending in [signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM]:
        signal.signal(ending, lambda number, _: sys.exit(128 + number))

    chosen = [program for program in programs(asked) if program.is_waiting or not asked.waiting]
    chosen.sort(key=lambda program: LONGEST.index(program.name) if program.name in LONGEST else len(LONGEST))
    began = time.monotonic()
    run_all(list(chosen), asked)

    print("  wall    cpu")
    for program in sorted(chosen, key=lambda program: program.wall_seconds):
        verdict = "FAILED" if program.process.returncode else "passed"
        print(f"{program.wall_seconds:4.0f} s {program.cpu_seconds:4.0f} s  {verdict}  {program.name}")
    failures = [program for program in chosen if program.process.returncode]
    for program in failures:
        for panic in PANIC.findall(program.said()):
            print(re.sub(r"(.{300}).+", r"\1…", panic))
    failed = ", ".join(program.name for program in failures)
    cpu_seconds = sum(program.cpu_seconds for program in chosen)
    print(f"{time.monotonic() - began:4.0f} s {cpu_seconds:4.0f} s  {'FAILED  ' + failed if failed else 'passed  all'}")
    sys.exit(1 if failed else 0)


main()
