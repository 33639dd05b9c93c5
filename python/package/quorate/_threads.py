"""The threads that work under a lease of asyncio. Python cannot stop a thread, so the lease has to outlast them."""

from __future__ import annotations

import asyncio
import contextvars
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from ._waiting import T


class Threads:
    """Only the event loop's thread calls the methods."""

    def __init__(self) -> None:
        # Each is done when its function has returned or will never begin, even if the event loop is closed by then.
        self._calls: list[Future[None]] = []

    def running(self) -> list[Future[None]]:
        return [call for call in self._calls if not call.done()]

    async def run(self, function: Callable[[], T]) -> T:
        """Calls the function in the default executor. The first cancellation waits for it, if it has begun."""
        call: Future[None] = Future()
        context = contextvars.copy_context()

        def work() -> Any:
            if not call.set_running_or_notify_cancel():
                return None
            try:
                return context.run(function)
            finally:
                call.set_result(None)

        outcome: asyncio.Future[T] = asyncio.get_running_loop().run_in_executor(None, work)
        self._calls = [*self.running(), call]
        try:
            # Unlike `await outcome`, this does not cancel it.
            await asyncio.wait([outcome])
        except asyncio.CancelledError:
            # Other blocks around the caller, such as a transaction, must last as well. Frameworks that cancel again
            # and again would make a loop spin here.
            if not call.cancel():
                await asyncio.wait([outcome])
            raise
        finally:
            # Does nothing once it has begun.
            call.cancel()
        return outcome.result()

    async def wait(self) -> None:
        """Until all functions have returned."""
        if running := self.running():
            await asyncio.wait([asyncio.wrap_future(call) for call in running])

    def then(self, callback: Callable[[], object]) -> None:
        """Calls back once all functions have returned: now, or in their threads, of which two may both be the last."""
        if not (running := self.running()):
            callback()

        def call_if_last(_: object) -> None:
            if all(call.done() for call in running):
                callback()

        for call in running:
            call.add_done_callback(call_if_last)
