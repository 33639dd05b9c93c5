"""An asyncio consumer: of several processes one takes orders from a queue.

REDIS_URL=redis://localhost:6379 python order_consumer.py

An order stays in a second list until it is handled. If a consumer is cancelled, no order is lost, but one may be
handled twice.
"""

import asyncio
import os

import quorate
from redis.asyncio import Redis


async def handle(order, term):
    print(f"{order} in term {term}", flush=True)


async def main():
    # Disable redis-py's socket timeout, because there may be no order for hours.
    queue = Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=None)
    async for leadership in quorate.Voters(os.environ["REDIS_URL"]).election("order-consumer"):
        async with leadership:  # cancels the block when the work must stop
            while True:
                order = await queue.lindex("orders:taken", 0) or await queue.blmove("orders", "orders:taken", 0)
                await handle(order, leadership.term)
                await queue.lrem("orders:taken", 1, order)


asyncio.run(main())
