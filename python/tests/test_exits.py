"""The way in which a program leaves its loop or block decides the cause in the history."""

import json
import textwrap
from collections.abc import Callable
from typing import Any

import pytest
import quorate
import quorate.testing
from conftest import Cli, Program, Servers, eventually

PRELUDE = """
import asyncio, contextlib, functools, json, os, signal, sys, threading, time
import quorate
voters = quorate.Voters(json.loads(sys.argv[1]))
election = voters.election("work", key_prefix=sys.argv[2])
def new_set():
    return voters.elections(["work"], key_prefix=sys.argv[2])
def wait_for_leadership():
    while not election.leadership:
        time.sleep(0.01)
def handle(number, handler):
    signal.signal(number, handler)
    signal.raise_signal(number)
"""

#: Each way to lead. `{body}` runs while the program leads, and `candidate` is what it may finish.
FORMS = {
    "for": "candidate = election\nfor leadership in election:\n    {body}\n    break",
    "with lease": "candidate = election\nwith election.campaign():\n    {body}",
    "with election": "with election as candidate:\n    wait_for_leadership()\n    {body}",
    "with set": "with new_set() as candidate:\n    release_at_stop(next(candidate))\n    {body}",
    "with lease of set": "with next(candidate := new_set()):\n    {body}",
    "async for": "candidate = election\nasync for leadership in election:\n    {body}\n    break",
    "async with lease": "async with await anext(candidate := new_set()):\n    {body}",
    "async with set": "async with new_set() as candidate:\n    release_at_stop(next(candidate))\n    {body}",
}

EXITS = {
    "raise ValueError": "error",
    "pass": "resigned",
    "sys.exit(1)": "resigned",
    "candidate.finish(); raise ValueError": "shutdown",
    "signal.raise_signal(signal.SIGINT); time.sleep(0.1){interruptible}": "shutdown",
    "handle(signal.SIGTERM, lambda *_: sys.exit())": "shutdown",
}

#: Programs, and the cause of their first leadership's end.
PROGRAMS = {
    "wrapped iterator": ("for _ in enumerate(election): raise ValueError", "error"),
    "comprehension": ("[1 / 0 for _ in election]", "error"),
    "thread": ("threading.Thread(target=lambda: [1 / 0 for _ in election]).start()", "error"),
    "greenlet": (
        "import gevent.monkey; gevent.monkey.patch_all(); gevent.spawn(lambda: [1 / 0 for _ in election]).join()",
        "error",
    ),
    "handled in the loop": (
        """
        for _ in election:
            try:
                raise ValueError
            except ValueError:
                break
        """,
        "resigned",
    ),
    "loop in an except clause": (
        """
        try:
            raise ValueError
        except ValueError:
            for _ in election:
                break
        """,
        "resigned",
    ),
    "own generator hides the exception": (
        """
        def leaderships():
            yield from election
        for _ in leaderships():
            raise ValueError
        """,
        "resigned",
    ),
    "error of another loop": (
        """
        for _ in election:
            with contextlib.suppress(quorate.StillHeldError):
                for _ in election:
                    pass
            break
        """,
        "resigned",
    ),
    "error of an inner block": (
        """
        with election:
            wait_for_leadership()
            with contextlib.suppress(ValueError), election:
                raise ValueError
        """,
        "resigned",
    ),
    "error in a forked child": (
        """
        for _ in election:
            if os.fork() == 0:
                raise ValueError
            os.wait()
            break
        """,
        "resigned",
    ),
    "uncaught after start": ("election.start(); wait_for_leadership(); raise ValueError", "error"),
    "stop": ("election.start(); wait_for_leadership(); election.stop()", "resigned"),
    "handler that replaces itself": (
        """
        def stop(reason, number, frame):
            signal.signal(number, signal.SIG_IGN)
            raise RuntimeError(reason)
        for _ in election:
            handle(signal.SIGTERM, functools.partial(stop, "terminated"))
        """,
        "shutdown",
    ),
    "handler of another signal": ("for _ in election: handle(signal.SIGALRM, lambda *_: 1 / 0)", "error"),
    "error in the cleanup after Ctrl-C": (
        """
        for _ in election:
            try:
                signal.raise_signal(signal.SIGINT)
            finally:
                raise ValueError
        """,
        "shutdown",
    ),
    "cancellation": (
        """
        async def main():
            async for _ in election:
                asyncio.current_task().cancel()
                await asyncio.sleep(30)
        asyncio.run(main())
        """,
        "resigned",
    ),
    "finish after an error, while a thread delays the release": (
        """
        async def main():
            started, go = threading.Event(), threading.Event()
            try:
                async for leadership in election:
                    call = asyncio.create_task(leadership.to_thread(lambda: (started.set(), go.wait())))
                    await asyncio.to_thread(started.wait)
                    raise ValueError
            except ValueError:
                if not leadership:
                    os._exit(1)
                election.finish()
            go.set()
            await call
        asyncio.run(main())
        """,
        "error",
    ),
    "no exit handler, as under uvicorn": (
        """
        async def main():
            async for _ in election:
                election.finish()
            signal.raise_signal(signal.SIGTERM)
        asyncio.run(main())
        """,
        "shutdown",
    ),
}


@pytest.fixture
def start(run_python: Callable[..., Program], three_servers: Servers, prefix: str) -> Callable[[str], Program]:
    def start(code: str) -> Program:
        # A shell's background job ignores SIGINT, and its children inherit that.
        default = "signal.signal(signal.SIGINT, signal.default_int_handler)\n"
        return run_python(PRELUDE + default + textwrap.dedent(code), json.dumps(three_servers.urls()), prefix)

    return start


def history(cli: Cli) -> list[dict[str, Any]]:
    entries: list[dict[str, Any]] = json.loads(cli("history", "work", "-o", "json"))
    return sorted(entries, key=lambda entry: entry["term"])


def first_cause(cli: Cli) -> str:
    kind: str = eventually("a leadership has ended", lambda: [*history(cli), {}][0].get("cause"))["kind"]
    return kind


@pytest.mark.parametrize("body", EXITS)
@pytest.mark.parametrize("form", FORMS)
def test_exit_is_recorded(form: str, body: str, start: Callable[[str], Program], cli: Cli) -> None:
    is_async = form.startswith("async")
    code = FORMS[form].format(body=body.format(interruptible="; await asyncio.sleep(30)" if is_async else ""))
    # Catch the exception, so that the exit handler cannot record it.
    start(f"""
def release_at_stop(leadership):
    threading.Thread(target=lambda: (leadership.wait(), leadership.release())).start()
{"async " if is_async else ""}def main():
{textwrap.indent(code, "    ")}
with contextlib.suppress(BaseException):
    {"asyncio.run(main())" if is_async else "main()"}
""").wait_for_exit()
    assert first_cause(cli) == EXITS[body]


@pytest.mark.parametrize("which", PROGRAMS)
def test_cause_of_program(which: str, start: Callable[[str], Program], cli: Cli) -> None:
    code, cause = PROGRAMS[which]
    _, output = start(code).wait_for_exit()
    assert first_cause(cli) == cause, output


def test_workers_of_a_fork_have_their_own_start(start: Callable[[str], Program], cli: Cli) -> None:
    program = start("""
        election.campaign().release()
        if os.fork() == 0:
            election.campaign().release()
            sys.exit()
        os.wait()
        election.campaign().release()
    """)
    assert program.wait_for_exit() == (0, "")
    parent, child, parent_again = (entry["started"] for entry in history(cli))
    assert parent == parent_again != child


@pytest.mark.parametrize("is_in_memory", [False, True])
def test_exception_leaves_loop_unchanged(is_in_memory: bool, one_server: Servers, prefix: str) -> None:
    voters = quorate.testing.Voters() if is_in_memory else one_server.voters()
    election, raised = voters.election("work", key_prefix=prefix), KeyError()
    with pytest.raises(KeyError) as caught:
        for _leadership in election:
            raise raised
    assert caught.value is raised and not _leadership
    with pytest.raises(KeyError), voters.elections(["shard"], key_prefix=prefix):
        raise raised
    election.campaign(30).release()
