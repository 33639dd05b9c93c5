"""The workers of test_causes.py that are written in Python. The first argument names the way to lead.

Each way imports only what it needs, because many workers start at once.
"""

import os
import signal
import sys
import time
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import quorate

WAY, ENDING, NAME, IDENTITY, TTL = sys.argv[1:]
STEP = 0.2
received: set[int] = set()


def is_triggered() -> bool:
    """Whether the work ends by itself now. Raises if it fails."""
    if signal.SIGUSR1 in received and ENDING == "error":
        raise ValueError("a bad row")
    return signal.SIGUSR1 in received


def clean_up() -> None:
    if ENDING == "late-error":
        raise ValueError("the database is closed")


def start_election() -> quorate.Election:
    import quorate

    election = quorate.Voters(os.environ["QUORATE_VOTERS"]).election(NAME, identity=IDENTITY, ttl=int(TTL))
    signal.signal(signal.SIGTERM, lambda *_: election.finish())
    print("started")
    return election


def lead_in_thread() -> None:
    election = start_election()
    for leadership in election:
        print("leads")
        while leadership:
            if is_triggered():
                return
            time.sleep(STEP)
        clean_up()


async def lead_in_task() -> None:
    import asyncio

    election = start_election()
    async for leadership in election:
        print("leads")
        while leadership:
            if is_triggered():
                return
            await asyncio.sleep(STEP)
        clean_up()


def run_as_command() -> None:
    print("leads")
    while signal.SIGTERM not in received and not is_triggered():
        time.sleep(STEP)
    print("stopping")
    if ENDING == "hang":
        signal.pause()
    clean_up()


def ask(method: str, path: str, body: object = None) -> Any:
    import http.client
    import json
    import socket

    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(os.environ["QUORATE_SOCKET"])
        agent = http.client.HTTPConnection("localhost")
        agent.sock = connection
        agent.request(method, path, json.dumps(body) if body else None, {"Content-Type": "application/json"})
        return json.loads(agent.getresponse().read() or "{}")


def lead_through_agent() -> None:
    print("started")
    while True:
        path = "/leases/" + ask("POST", "/leases", {"name": NAME})["id"]
        print("leads")
        while not received and ask("POST", f"{path}/keep").get("stopInMs"):
            time.sleep(STEP)
        if ENDING in ("error", "late-error"):
            ask("DELETE", f"{path}?cause=error")
        else:
            ask("DELETE", f"{path}?cause=shutdown" if signal.SIGTERM in received else path)
        if received or ENDING != "none":
            return


for number in signal.SIGTERM, signal.SIGUSR1:
    signal.signal(number, lambda number, _: received.add(number))
match WAY:
    case "threads":
        lead_in_thread()
    case "asyncio":
        import asyncio

        asyncio.run(lead_in_task())
    case "exec":
        run_as_command()
    case "http":
        lead_through_agent()
