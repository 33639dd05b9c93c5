"""Runs the calls of `AsyncLease.to_thread`. Python cannot stop a thread, so the lease must outlast them."""

import asyncio
import contextvars
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any


class ThreadCalls:
    """The `to_thread` calls of one lease. Use it only from the event loop's thread."""

    def __init__(self) -> None:
        # A future completes when its function has returned or will never start, even if the event loop is closed.
        self._calls: list[Future[None]] = []

    def running(self) -> list[Future[None]]:
        return [call for call in self._calls if not call.done()]

    async def run[T](self, function: Callable[[], T]) -> T:
        """Call `function` in the default executor. Once it has started, the first cancellation waits for it."""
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
            # Unlike `await outcome`, this does not pass a cancellation on to the future.
            await asyncio.wait([outcome])
        except asyncio.CancelledError:
            # Wait, so that the caller's enclosing blocks, such as a transaction, stay open too. Wait only once, because
            # a loop would spin under frameworks that cancel repeatedly.
            if not call.cancel():
                await asyncio.wait([outcome])
            raise
        finally:
            # Has no effect once the function has started.
            call.cancel()
        return outcome.result()

    async def wait(self) -> None:
        """Wait until all functions have returned."""
        if running := self.running():
            await asyncio.wait([asyncio.wrap_future(call) for call in running])

    def then(self, callback: Callable[[], object]) -> None:
        """Call `callback` once all functions have returned: now, or from their threads, possibly more than once."""
        if not (running := self.running()):
            callback()

        def call_if_last(_: object) -> None:
            if all(call.done() for call in running):
                callback()

        for call in running:
            call.add_done_callback(call_if_last)
