"""What happens to locks and elections at the end of the program."""

from __future__ import annotations

import atexit
import os
import sys
import threading

from . import _green, _native
from ._waiting import LOGGER

#: The process that has last called `expect_holds`.
_expecting: int | None = None


@atexit.register
def _end() -> None:
    # What Python calls a dummy is a thread of somebody else's, such as the one that calls back from the native module.
    threads = [thread for thread in threading.enumerate() if type(thread).__name__ != "_DummyThread"]
    try:
        # The work is over, too, unless a thread goes on that nobody waits for.
        _native.end_work(threads == [threading.main_thread()])
        _wait_for_holds()
    finally:
        _native.close()
        _green.write_last_logs()


def _wait_for_holds() -> None:
    # What ends the program: Python has printed it, or `multiprocessing` has yet to.
    is_interrupted = isinstance(sys.exc_info()[1] or getattr(sys, "last_value", None), KeyboardInterrupt)
    if is_interrupted or (holds := _native.wait_for_holds()) is None:
        return
    try:
        LOGGER.info("the program ends once hold_at_least of its locks has passed")
        holds.wait(True)
    except (KeyboardInterrupt, SystemExit):
        LOGGER.warning("the program ends before hold_at_least has passed: its locks expire within their ttl")


def expect_holds() -> None:
    """A child of `multiprocessing` may end without `atexit`, but it calls the finalizers of that package."""
    global _expecting
    if _expecting == os.getpid():
        return
    _expecting = os.getpid()
    parent_process = getattr(sys.modules.get("multiprocessing"), "parent_process", None)
    if parent_process is not None and parent_process() is not None:
        sys.modules["multiprocessing.util"].Finalize(None, _wait_for_holds, exitpriority=0)
