"""Celery beat on several hosts, of which one sends the tasks. Copy this file next to your tasks.py.

    REDIS_URL=redis://localhost:6379 python -m celery --app tasks beat --scheduler celery_beat.ElectedScheduler

`python -m` lets Celery find this file in the current directory.

Beat's schedule file would go stale (docs/start/concepts.md#local-state-stays-behind), so Redis has the time at which
each task was last sent. The next leader repeats nothing, and sends what became due while nobody led. A run is left out
if the leader fails between saving and sending it. If Redis loses the times, the next leader counts from its election.
"""

import logging
import os
import signal
from contextlib import contextmanager
from datetime import datetime

import quorate
from celery.beat import Scheduler
from redis import Redis, RedisError

LAST_SENT = "celery-beat:last-sent"
RETRY_SECONDS = 0.5


@contextmanager
def sigterm_deferred():
    """Run Celery's handler for SIGTERM only after the block, because that handler exits at once."""
    received = []
    handler = signal.signal(signal.SIGTERM, lambda *_: received.append(True))
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, handler)
        if received:
            signal.raise_signal(signal.SIGTERM)


class ElectedScheduler(Scheduler):
    loaded_term = None
    is_closed = False

    def setup_schedule(self):
        self.merge_inplace(self.app.conf.beat_schedule)
        self.install_default_entries(self.schedule)
        self.redis = Redis.from_url(os.environ["REDIS_URL"], socket_timeout=5)
        self.election = quorate.Voters(os.environ["REDIS_URL"]).election("celery-beat").start()

    def tick(self):
        if self.is_closed:  # Celery can lose its own SystemExit if a signal comes during a request
            raise SystemExit
        try:
            if leadership := self.election.leadership:
                if leadership.term != self.loaded_term:
                    self.load_times()
                    self.loaded_term = leadership.term
                return super().tick()
        except RedisError as error:
            logging.warning("no task is sent until Redis works again: %s", error)
        self.loaded_term = None
        return RETRY_SECONDS

    def load_times(self):
        for name, entry in self.schedule.items():
            now = entry.default_now()
            self.redis.zadd(LAST_SENT, {name: now.timestamp()}, nx=True)  # a new task counts from now
            sent = self.redis.zscore(LAST_SENT, name) or now.timestamp()
            entry.last_run_at = datetime.fromtimestamp(sent, now.tzinfo)
        self.populate_heap()

    def still_leads(self):
        leadership = self.election.leadership
        return leadership and leadership.term == self.loaded_term

    @sigterm_deferred()
    def apply_entry(self, entry, producer=None):
        if not self.still_leads():  # beat may have waited for its broker
            return
        # With `gt`, a former leader's delayed write cannot turn the time back.
        self.redis.zadd(LAST_SENT, {entry.name: entry.default_now().timestamp()}, gt=True)
        if self.still_leads():  # so the next leader will read that time
            super().apply_entry(entry, producer)

    def close(self):
        self.is_closed = True
        super().close()
        self.election.stop()
