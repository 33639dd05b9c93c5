"""Releases locks and stops elections when the program exits."""

from __future__ import annotations

import atexit
import os
import sys
import threading
import weakref
from typing import TYPE_CHECKING

from . import _green, _native
from ._causes import cause_of
from ._waiting import LOGGER

if TYPE_CHECKING:
    from ._election import Election

#: The elections that have campaigned in the background, by `id`.
_started: weakref.WeakValueDictionary[int, Election] = weakref.WeakValueDictionary()

#: The process that has last called `register_hold_finalizer`.
_finalizer_pid: int | None = None


def register_exit_handler() -> None:
    """Release at exit. The package calls this, because under lazy imports nothing else need load this module."""
    # Exit handlers run in reverse order. Reading `LOGGER` loads `logging`, whose handler must run after this one.
    _ = LOGGER
    atexit.register(_at_exit)


def _at_exit() -> None:
    # A dummy thread was not started by Python. The native module's thread for logs is one.
    threads = [thread for thread in threading.enumerate() if type(thread).__name__ != "_DummyThread"]
    try:
        # The work has stopped by now, unless a daemon thread is still running.
        daemons = [thread.name for thread in threads if thread is not threading.main_thread()]
        if daemons:
            _warn_of_leaderships(daemons)
        _native.end_work(threads == [threading.main_thread()], cause_of(_fatal_exception()))
        _wait_for_holds()
    finally:
        _native.close()
        _green.flush_logs()


def register_election(election: Election) -> None:
    """Register a started election for the warning at exit. In-memory elections block no other process."""
    if isinstance(election._native, _native.Election):
        _started[id(election)] = election


def _warn_of_leaderships(daemons: list[str]) -> None:
    # `valuerefs` returns a copy, so daemon threads can safely start elections meanwhile.
    for reference in _started.valuerefs():
        if (election := reference()) is not None and election._native.leadership() is not None:
            LOGGER.warning(
                "the program ends without releasing %r, because daemon threads may still do its work (%s), so the next "
                "leader waits for up to a ttl: stop the work and then call the election's stop(), such as in "
                "gunicorn's worker_exit or with atexit",
                election._request.names[0],
                ", ".join(daemons),
            )


def _fatal_exception() -> BaseException | None:
    # The fatal exception is in `last_exc` once Python has printed it, and in `exception()` under `multiprocessing`.
    return sys.exception() or getattr(sys, "last_exc", None)


def _wait_for_holds() -> None:
    is_interrupted = isinstance(_fatal_exception(), KeyboardInterrupt)
    if is_interrupted or (holds := _native.wait_for_holds()) is None:
        return
    try:
        LOGGER.info("the program ends once hold_at_least of its locks has passed")
        holds.wait(True)
    except KeyboardInterrupt, SystemExit:
        LOGGER.warning("the program ends before hold_at_least has passed: its locks expire within their ttl")


def register_hold_finalizer() -> None:
    """Make a `multiprocessing` child wait for `hold_at_least` at exit. It may skip `atexit`, but runs finalizers."""
    global _finalizer_pid
    if _finalizer_pid == os.getpid():
        return
    _finalizer_pid = os.getpid()
    parent_process = getattr(sys.modules.get("multiprocessing"), "parent_process", None)
    if parent_process is not None and parent_process() is not None:
        sys.modules["multiprocessing.util"].Finalize(None, _wait_for_holds, exitpriority=0)
