"""A client of `quorate agent` that follows the four rules of docs/libraries/http.md."""

import faulthandler, http.client, json, os, secrets, socket, time

def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)

def ask(method, path, body=None, timeout=10, headers={}):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout)
        connection.connect(os.environ["QUORATE_SOCKET"])
        agent = http.client.HTTPConnection("localhost")
        agent.sock = connection
        agent.request(method, path, body and json.dumps(body), {"Content-Type": "application/json", **headers})
        response = agent.getresponse()
        if response.status >= 300:
            raise OSError(response.read().decode())
        return json.loads(response.read() or "{}")

def lead(name, step):
    """Waits for the lease, then calls step(term) again and again until the work must stop."""
    lease = {"id": secrets.token_hex(16)}
    try:
        lease = ask("POST", "/leases", {"name": name}, None, {"Quorate-Lease-Id": lease["id"]})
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
