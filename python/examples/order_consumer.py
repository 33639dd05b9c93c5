"""An asyncio consumer: of several processes one takes orders from a queue.

REDIS_URL=redis://localhost:6379 python order_consumer.py

An order stays in a second list until it is handled. At SIGTERM or a handover, a consumer finishes its order. If it
crashes or loses its lease, no order is lost, but one may be handled twice.
"""

import asyncio
import os
import signal

import quorate
from redis.asyncio import Redis


async def handle(order, term):
    print(f"{order} in term {term}", flush=True)


async def main():
    queue = Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
    election = quorate.Voters(os.environ["REDIS_URL"]).election("order-consumer")
    for number in signal.SIGINT, signal.SIGTERM:
        asyncio.get_running_loop().add_signal_handler(number, election.finish)

    async for leadership in election:
        while leadership:
            # Wait for at most a second, so that an idle consumer notices when it must stop.
            order = await queue.lindex("orders:taken", 0) or await queue.blmove("orders", "orders:taken", 1)
            if order and leadership:
                await handle(order, leadership.term)
                await queue.lrem("orders:taken", 1, order)


asyncio.run(main())
