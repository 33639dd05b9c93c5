"""One consumer for each of eight queues, spread evenly over all processes that run this program.

REDIS_URL=redis://localhost:6379 python sharded_consumer.py

An order stays in a second list until it is handled. At SIGTERM or a handover, a consumer finishes its order. If it
crashes or loses its lease, no order is lost, but one may be handled twice.
"""

import asyncio
import os
import signal

import quorate
from redis.asyncio import Redis

SHARDS = [f"orders-{number}" for number in range(8)]


async def handle(order, shard, term):
    print(f"{order} of {shard} in term {term}", flush=True)


async def consume(leadership, queues):
    shard, taken = leadership.name, f"{leadership.name}:taken"
    try:
        while leadership:  # false when the shard is handed over, paused or lost
            # Wait for at most a second, so that an idle consumer notices when it must stop.
            order = await queues.lindex(taken, 0) or await queues.blmove(shard, taken, 1)
            if order and leadership:
                await handle(order, shard, leadership.term)
                await queues.lrem(taken, 1, order)
    finally:
        await leadership.release()


async def main():
    queues = Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
    voters = quorate.Voters(os.environ["REDIS_URL"])
    async with voters.elections(SHARDS) as shards, asyncio.TaskGroup() as consumers:
        for number in signal.SIGINT, signal.SIGTERM:
            asyncio.get_running_loop().add_signal_handler(number, shards.finish)
        async for leadership in shards:
            consumers.create_task(consume(leadership, queues))


asyncio.run(main())
