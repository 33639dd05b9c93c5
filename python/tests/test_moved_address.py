"""The address of the only voter moves to another server, while open connections stay with the old one."""

import socket
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress

import pytest
import quorate
from conftest import Program, Server, Servers, eventually

TTL = 5
HOLDER = f"""
import os, sys
import quorate
voters = quorate.Voters(sys.argv[1])
if sys.argv[2] == "child":
    # The child inherits the connection and what is known about its address, but none of the threads.
    voters.lock("before-fork", ttl={TTL}, wait=20).acquire().release()
    if os.fork():
        sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
with voters.lock("orders", ttl={TTL}, wait=20) as lease:
    print(lease.term)
    sys.stdin.readline()
    print(bool(lease))
"""


class Address:
    """Forwards each new connection to the server that is the `target` at that time, as a name or a Service does."""

    def __init__(self, target: Server) -> None:
        self.target = target
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"redis://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        with self.listener, suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                threading.Thread(target=self.serve, args=(client,), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with client, suppress(OSError), socket.create_connection(("127.0.0.1", self.target.port)) as server:
            responses = threading.Thread(target=copy, args=(server, client), daemon=True)
            responses.start()
            copy(client, server)
            responses.join()


def copy(source: socket.socket, destination: socket.socket) -> None:
    with suppress(OSError):
        while data := source.recv(65536):
            destination.sendall(data)
    with suppress(OSError):
        destination.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def address(new_servers: Callable[..., Servers]) -> Iterator[Address]:
    address = Address(new_servers(1)[0])
    yield address
    address.listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.parametrize("process", ["parent", "child"])
def test_held_lock_is_reserved_on_new_server(
    process: str, address: Address, new_servers: Callable[..., Servers], run_python: Callable[..., Program]
) -> None:
    [new] = new_servers(1, is_new=True)
    holder = run_python(HOLDER, address.url, process, stdin=subprocess.PIPE)
    term = int(holder.read_line())

    address.target = new
    eventually("the name is reserved", lambda: b"held at " in (new.client.get("quorate:{orders}:lease") or b""))
    newcomer = quorate.Voters(address.url)
    with pytest.raises(quorate.TakenError):
        newcomer.lock("orders", ttl=TTL, wait=2 * TTL).acquire()

    # Closing the holder's input ends its work.
    code, output = holder.wait_for_exit()
    assert code == 0 and output.startswith("True\n"), output
    with newcomer.lock("orders", ttl=TTL, wait=20) as lease:
        assert lease.term > term
