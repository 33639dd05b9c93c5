"""How greenlets of gevent and eventlet wait for the native module, so that the others of their thread go on.

The native module calls back from a thread of its own, which must not switch greenlets: it only wakes their hub.
Neither package is imported here unless the program has imported it.
"""

from __future__ import annotations

import contextlib
import logging
import os
import posix
import sys
import threading
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from ._native import Pending

#: More lines wait only if the hub does not run. Then the oldest are dropped.
_LOG_QUEUE_CAPACITY = 1000


def way_to_wait() -> Callable[[Pending[Any]], None] | None:
    """`None` if this thread has no hub, or if the hub itself is running, which cannot wait for anything."""
    if "greenlet" not in sys.modules:
        return None
    if (hub := _hub_of_gevent()) is not None:
        if _logs.needs_hub():
            _logs.call_in_hub = partial(hub.loop.run_callback_threadsafe, sys.modules["gevent"].spawn)
        return None if _is_running(hub) else partial(_wait_in_gevent, hub)
    if (hub := _hub_of_eventlet()) is not None:
        inbox = _Inbox.of(hub)
        if _logs.needs_hub():
            _logs.call_in_hub = inbox.call
        return None if _is_running(hub.greenlet) else inbox.wait
    return None


def _is_running(greenlet: object) -> bool:
    return sys.modules["greenlet"].getcurrent() is greenlet


def _has_green_threads(patcher: str, is_patched: str) -> bool:
    ask = getattr(sys.modules.get(patcher), is_patched, None)
    return ask is not None and bool(ask("threading") or ask("thread"))


_has_threads_of_gevent = partial(_has_green_threads, "gevent.monkey", "is_module_patched")
_has_threads_of_eventlet = partial(_has_green_threads, "eventlet.patcher", "is_monkey_patched")


def _hub_of_gevent() -> Any:
    """A thread without a hub has no other greenlets, so one is made only for the logs. `get_hub` makes one."""
    if _has_threads_of_gevent():
        return sys.modules["gevent"].get_hub()
    existing = getattr(sys.modules.get("gevent._hub_local"), "get_hub_if_exists", None)
    return None if existing is None else existing()


def _hub_of_eventlet() -> Any:
    """The same for eventlet."""
    if _has_threads_of_eventlet():
        return sys.modules["eventlet.hubs"].get_hub()
    return _existing_hub_of_eventlet()


def _existing_hub_of_eventlet() -> Any:
    return getattr(getattr(sys.modules.get("eventlet.hubs"), "_threadlocal", None), "hub", None)


def _wait_until_deadline(package: str, wait: Callable[[], object], pending: Pending[Any]) -> None:
    """A timer of the hub checks the operation's deadline, because the threads of the native module may be behind."""
    left = pending.check_deadline()
    while True:
        # Also if the operation has ended, so that the other greenlets get a turn.
        with sys.modules[package].Timeout(left, False):
            wait()
            return
        if (left := pending.check_deadline()) == 0:
            return


def _wait_in_gevent(hub: Any, pending: Pending[Any]) -> None:
    waiter, watcher = sys.modules["gevent.hub"].Waiter(hub), hub.loop.async_()
    watcher.start(waiter.switch, None)

    def wake() -> None:
        # The greenlet may have been killed just now. Only the loop of libuv minds that, with a plain Exception.
        with contextlib.suppress(Exception):
            watcher.send()

    try:
        pending.then(wake)
        _wait_until_deadline("gevent", waiter.get, pending)
    finally:
        watcher.stop()
        watcher.close()


class _Inbox:
    """Calls from other threads for a hub of eventlet, which has no such thing. One pipe serves all its greenlets.

    It uses `posix`, because eventlet replaces the functions of `os`.
    """

    def __init__(self, hub: Any) -> None:
        self._process = os.getpid()
        self._calls: deque[Callable[[], object]] = deque()
        self._reader, self._writer = posix.pipe()
        for end in self._reader, self._writer:
            posix.set_blocking(end, False)
        hub.mark_as_reopened(self._reader)
        sys.modules["eventlet"].spawn_n(self._serve)

    @staticmethod
    def of(hub: Any) -> _Inbox:
        inbox: _Inbox | None = getattr(hub, "quorate_inbox", None)
        if inbox is None or inbox._process != os.getpid():
            hub.quorate_inbox = inbox = _Inbox(hub)
        return inbox

    def call(self, callback: Callable[[], object]) -> None:
        """From any thread."""
        self._calls.append(callback)
        # A full pipe wakes the hub as well.
        with contextlib.suppress(BlockingIOError):
            posix.write(self._writer, b"!")

    def wait(self, pending: Pending[Any]) -> None:
        ended = sys.modules["eventlet.event"].Event()
        pending.then(partial(self.call, ended.send))
        _wait_until_deadline("eventlet", ended.wait, pending)

    def _serve(self) -> None:
        eventlet = sys.modules["eventlet"]
        while True:
            eventlet.hubs.trampoline(self._reader, read=True)
            # A child of a fork has this greenlet, too, and must not read what is meant for its parent.
            if self._process != os.getpid():
                return
            with contextlib.suppress(BlockingIOError):
                posix.read(self._reader, 4096)
            while self._calls:
                # Each in a greenlet of its own: a log handler may wait.
                eventlet.spawn_n(self._calls.popleft())


def _is_main_thread() -> bool:
    """Asks the system, because a patched `threading` knows only greenlets."""
    if sys.platform == "darwin":
        import ctypes

        return bool(ctypes.CDLL(None).pthread_main_np())
    return threading.get_native_id() == os.getpid()


class _Logs:
    """Patched locks, such as those of log handlers, work in one thread only. So the main thread's hub writes logs."""

    def __init__(self) -> None:
        self.process = os.getpid()
        self.call_in_hub: Callable[[Callable[[], None]], object] | None = None
        self._lines: deque[tuple[int, str]] = deque(maxlen=_LOG_QUEUE_CAPACITY)

    def needs_hub(self) -> bool:
        """Whether the caller's hub is the one."""
        if self.process != os.getpid():
            # Servers such as uWSGI fork without telling Python.
            self.__init__()  # type: ignore[misc]
        if self.call_in_hub is not None:
            return False
        return (_has_threads_of_gevent() or _has_threads_of_eventlet()) and _is_main_thread()

    def add(self, level: int, message: str) -> None:
        if self.call_in_hub is None or self.process != os.getpid():
            logging.getLogger("quorate").log(level, "%s", message)
            return
        self._lines.append((level, message))
        if len(self._lines) == 1:
            self.call_in_hub(self.write)

    def write(self) -> None:
        while self._lines and self.process == os.getpid():
            level, message = self._lines.popleft()
            logging.getLogger("quorate").log(level, "%s", message)


_logs = _Logs()
#: Called by a thread of the native module.
log = _logs.add
#: The hub does not run again at the end of the program.
write_last_logs = _logs.write


def expect_logs() -> None:
    """For what logs before it has waited for anything."""
    way_to_wait()


def _forked() -> None:
    """eventlet leaves a child the epoll of its parent, from which the child would remove the parent's pipe."""
    hub = _existing_hub_of_eventlet()
    if hasattr(hub, "quorate_inbox") and type(getattr(hub, "poll", None)).__name__ == "epoll":
        hub.poll = type(hub.poll)()
        for descriptor in {descriptor for listeners in hub.listeners.values() for descriptor in listeners}:
            with contextlib.suppress(OSError):
                hub.register(descriptor, new=True)


os.register_at_fork(after_in_child=_forked)
