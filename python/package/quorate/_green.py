"""Lets gevent and eventlet greenlets wait for the native module without blocking their thread.

Neither package is imported here unless the program has imported it.
"""

from __future__ import annotations

import contextlib
import logging
import os
import sys
import threading
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from ._inbox import Inbox

if TYPE_CHECKING:
    from ._native import Pending

#: The queue fills up only if the hub does not run. The oldest lines are then dropped.
_LOG_QUEUE_CAPACITY = 1000
#: The event of gevent's watchers for a readable descriptor.
_GEVENT_READ = 1


def cooperative_waiter() -> Callable[[Pending[Any]], None] | None:
    """Return a cooperative wait function, or `None` if this thread has no hub or the caller is the hub itself."""
    if "greenlet" not in sys.modules:
        return None
    if (hub := _hub_of_gevent()) is not None:
        if _logs.needs_hub():
            _logs.call_in_hub = partial(hub.loop.run_callback_threadsafe, sys.modules["gevent"].spawn)
        return None if _is_running(hub) else _GeventInbox.for_hub(hub).wait
    if (hub := _hub_of_eventlet()) is not None:
        inbox = _EventletInbox.for_hub(hub)
        if _logs.needs_hub():
            _logs.call_in_hub = inbox.call
        return None if _is_running(hub.greenlet) else inbox.wait
    return None


def _is_running(greenlet: object) -> bool:
    return sys.modules["greenlet"].getcurrent() is greenlet


def _has_green_threads(patcher: str, is_patched: str) -> bool:
    check = getattr(sys.modules.get(patcher), is_patched, None)
    return check is not None and bool(check("threading") or check("thread"))


_has_threads_of_gevent = partial(_has_green_threads, "gevent.monkey", "is_module_patched")
_has_threads_of_eventlet = partial(_has_green_threads, "eventlet.patcher", "is_monkey_patched")


def _hub_of_gevent() -> Any:
    """Return this thread's gevent hub, if any. If threads are patched, create one, because logging needs it."""
    if _has_threads_of_gevent():
        return sys.modules["gevent"].get_hub()
    existing = getattr(sys.modules.get("gevent._hub_local"), "get_hub_if_exists", None)
    return None if existing is None else existing()


def _hub_of_eventlet() -> Any:
    """Return this thread's eventlet hub, if any. If threads are patched, create one, because logging needs it."""
    if _has_threads_of_eventlet():
        return sys.modules["eventlet.hubs"].get_hub()
    return _existing_hub_of_eventlet()


def _existing_hub_of_eventlet() -> Any:
    return getattr(getattr(sys.modules.get("eventlet.hubs"), "_threadlocal", None), "hub", None)


def _wait_until_deadline(package: str, wait: Callable[[], object], pending: Pending[Any]) -> None:
    """Call `wait`, checking the operation's deadline with a hub timer, because the native threads may lag."""
    left = pending.check_deadline()
    while True:
        # Wait even if the operation has ended, so that other greenlets get to run.
        with sys.modules[package].Timeout(left, False):
            wait()
            return
        if (left := pending.check_deadline()) == 0:
            return


def _unpatched_thread_local() -> Any:
    original = getattr(sys.modules.get("gevent.monkey"), "get_original", None)
    return (threading.local if original is None else original("_thread", "_local"))()


class _GeventInbox(Inbox):
    """The inbox of a gevent hub. One pipe serves all greenlets."""

    # The thread owns the inbox, because gevent never frees the hub of a thread that has ended.
    _current = _unpatched_thread_local()

    def __init__(self, hub: Any) -> None:
        super().__init__()
        self._hub, self._watcher = hub, hub.loop.io(self.fileno(), _GEVENT_READ)

    @classmethod
    def for_hub(cls, hub: Any) -> _GeventInbox:
        inbox: _GeventInbox | None = getattr(cls._current, "inbox", None)
        if inbox is None or inbox._hub is not hub or not inbox.is_usable():
            cls._current.inbox = inbox = cls(hub)
        return inbox

    def wait(self, pending: Pending[Any]) -> None:
        waiter = sys.modules["gevent.hub"].Waiter()
        key = self.watch(pending, partial(waiter.switch, None))
        try:
            if not self._watcher.active:
                self._watcher.start(self._on_readable)
            _wait_until_deadline("gevent", waiter.get, pending)
        finally:
            self.forget(key)
            # An active watcher keeps the hub running, so `gevent.wait()` would never return.
            if not self._watched:
                self._watcher.stop()

    def _on_readable(self) -> None:
        try:
            if not self.dispatch():
                self._watcher.stop()
        except BaseException:
            # gevent would stop the watcher for an error of its callback, although other greenlets still wait.
            self._hub.handle_error(self, *sys.exc_info())


class _EventletInbox(Inbox):
    """The inbox of an eventlet hub. Also takes callbacks from other threads, which the hub cannot."""

    def __init__(self, hub: Any) -> None:
        super().__init__()
        self._calls: deque[Callable[[], object]] = deque()
        hub.mark_as_reopened(self.fileno())
        sys.modules["eventlet"].spawn_n(self._serve, self.fileno())

    @classmethod
    def for_hub(cls, hub: Any) -> _EventletInbox:
        inbox: _EventletInbox | None = getattr(hub, "quorate_inbox", None)
        if inbox is None or not inbox.is_usable():
            hub.quorate_inbox = inbox = cls(hub)
        return inbox

    def call(self, callback: Callable[[], object]) -> None:
        """Schedule `callback` in the hub. Any thread may call this."""
        self._calls.append(callback)
        # No operation has this key.
        self.wake(0)

    def wait(self, pending: Pending[Any]) -> None:
        ended = sys.modules["eventlet.event"].Event()
        key = self.watch(pending, lambda: ended.ready() or ended.send())
        try:
            _wait_until_deadline("eventlet", ended.wait, pending)
        finally:
            self.forget(key)

    def _serve(self, descriptor: int) -> None:
        eventlet = sys.modules["eventlet"]
        try:
            while self.dispatch():
                while self._calls:
                    # Each callback gets its own greenlet, because a log handler may block.
                    eventlet.spawn_n(self._calls.popleft())
                eventlet.hubs.trampoline(descriptor, read=True)
        except KeyboardInterrupt, SystemExit:
            # The error ends this greenlet, but the program may go on.
            eventlet.spawn_n(self._serve, descriptor)
            raise


def _is_main_thread() -> bool:
    """Ask the operating system whether this is the main thread. A patched `threading` only knows greenlets."""
    if sys.platform == "darwin":
        import ctypes

        return bool(ctypes.CDLL(None).pthread_main_np())
    return threading.get_native_id() == os.getpid()


class _LogForwarder:
    """Forwards logs to the main thread's hub, because the patched locks of log handlers work in one thread only."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.call_in_hub: Callable[[Callable[[], None]], object] | None = None
        self._lines: deque[tuple[int, str]] = deque(maxlen=_LOG_QUEUE_CAPACITY)

    def needs_hub(self) -> bool:
        """Return whether the caller's hub should be registered to write the logs."""
        if self.pid != os.getpid():
            # Servers such as uWSGI fork without running Python's fork hooks.
            self.__init__()  # type: ignore[misc]
        if self.call_in_hub is not None:
            return False
        return (_has_threads_of_gevent() or _has_threads_of_eventlet()) and _is_main_thread()

    def add(self, level: int, message: str) -> None:
        if self.call_in_hub is None or self.pid != os.getpid():
            logging.getLogger("quorate").log(level, "%s", message)
            return
        self._lines.append((level, message))
        if len(self._lines) == 1:
            self.call_in_hub(self.write)

    def write(self) -> None:
        while self._lines and self.pid == os.getpid():
            level, message = self._lines.popleft()
            logging.getLogger("quorate").log(level, "%s", message)


_logs = _LogForwarder()
#: Called by a thread of the native module.
log = _logs.add
#: Flushes the queue at exit, when the hub no longer runs.
flush_logs = _logs.write


def register_log_hub() -> None:
    """Register the hub that writes logs. Call this if the native module may log before the first wait."""
    cooperative_waiter()


def _forked() -> None:
    """Give a forked child its own epoll. eventlet shares the parent's, so the child would unregister its pipe."""
    hub = _existing_hub_of_eventlet()
    if hasattr(hub, "quorate_inbox") and type(getattr(hub, "poll", None)).__name__ == "epoll":
        hub.poll = type(hub.poll)()
        for descriptor in {descriptor for listeners in hub.listeners.values() for descriptor in listeners}:
            with contextlib.suppress(OSError):
                hub.register(descriptor, new=True)


os.register_at_fork(after_in_child=_forked)
