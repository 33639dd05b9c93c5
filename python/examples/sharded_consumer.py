"""One consumer for each of eight queues, spread evenly over all processes that run this program.

REDIS_URL=redis://localhost:6379 python sharded_consumer.py

An order stays in a second list until it is handled. If a consumer is cancelled, no order is lost, but one may be
handled twice.
"""

import asyncio
import os

import quorate
from redis.asyncio import Redis

SHARDS = [f"orders-{number}" for number in range(8)]


async def consume(leadership, queues):
    shard, taken = leadership.name, f"{leadership.name}:taken"
    async with leadership:  # cancels the block when the shard is handed over, paused or lost
        while True:
            order = await queues.lindex(taken, 0) or await queues.blmove(shard, taken, 0)
            print(f"{order} of {shard} in term {leadership.term}", flush=True)
            await queues.lrem(taken, 1, order)


async def main():
    # Disable redis-py's socket timeout, because there may be no order for hours.
    queues = Redis.from_url(os.environ["REDIS_URL"], decode_responses=True, socket_timeout=None)
    consumers = {}  # asyncio keeps only weak references to tasks
    async with quorate.Voters(os.environ["REDIS_URL"]).elections(SHARDS) as shards:
        async for leadership in shards:
            consumers[leadership.name] = asyncio.create_task(consume(leadership, queues))


asyncio.run(main())
