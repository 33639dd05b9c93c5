"""A client of `quorate agent` that follows the four rules of docs/appendix/http-client.md."""

import contextlib, faulthandler, http.client, itertools, json, os, secrets, socket, sys, time
from collections.abc import Callable
from typing import Any

def now() -> float:
    return time.clock_gettime(time.CLOCK_BOOTTIME)

def ask(method: str, path: str, body: object = None, timeout: float | None = 10, headers: dict[str, str] = {}) -> Any:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout)
        connection.connect(os.environ["QUORATE_SOCKET"])
        agent = http.client.HTTPConnection("localhost")
        agent.sock = connection
        agent.request(method, path, json.dumps(body) if body else None, {"Content-Type": "application/json", **headers})
        response = agent.getresponse()
        if response.status >= 300:
            raise (ConnectionError if response.status >= 500 else OSError)(response.read().decode())
        return json.loads(response.read() or "{}")

def campaign(name: str) -> Any:
    """Waits for the lease, also while the agent restarts."""
    for tries in itertools.count():
        lease_id = secrets.token_hex(16)
        try:
            return ask("POST", "/leases", {"name": name}, None, {"Quorate-Lease-Id": lease_id})
        except BaseException as error:
            with contextlib.suppress(OSError):  # The lease may have been granted at that moment.
                ask("DELETE", f"/leases/{lease_id}")
            if not isinstance(error, (ConnectionError, FileNotFoundError)):
                raise
            if tries == 0:
                print(f"quorate: retrying {os.environ['QUORATE_SOCKET']}: {error}", file=sys.stderr)
        time.sleep(0.25)

def lead(name: str, step: Callable[[int], object]) -> None:
    """Waits for the lease, then calls step(term) again and again until the work must stop."""
    lease = campaign(name)
    try:
        while True:
            sent = now()
            promise = ask("POST", f"/leases/{lease['id']}/keep")
            stop, end = (sent + 0.99 * promise[key] / 1000 for key in ("stopInMs", "endsInMs"))
            if now() >= stop:
                return
            faulthandler.dump_traceback_later(end - now(), exit=True)  # ends a step that hangs
            step(lease["term"])
            faulthandler.cancel_dump_traceback_later()
    finally:
        faulthandler.cancel_dump_traceback_later()
        ask("DELETE", f"/leases/{lease['id']}")
