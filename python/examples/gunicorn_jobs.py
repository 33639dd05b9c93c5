"""APScheduler in each worker of gunicorn, on any number of hosts. One worker runs the jobs.

    REDIS_URL=redis://localhost:6379 gunicorn --config gunicorn_jobs.py --workers 2 web:app

Each worker has its own schedule (docs/start/concepts.md#local-state-stays-behind). So use "cron" triggers: an
"interval" counts from the start of each worker. A job that is due just as the leader changes may be left out, or run by
both in turn.
"""

import os

import quorate
from apscheduler.schedulers.background import BackgroundScheduler


def report(election):
    if leadership := election.leadership:
        print(f"worker {os.getpid()} reported in term {leadership.term}", flush=True)


def post_worker_init(worker):
    worker.election = quorate.Voters(os.environ["REDIS_URL"]).election("web-jobs").start()
    scheduler = BackgroundScheduler()
    scheduler.add_job(report, "cron", second="*", args=[worker.election])
    scheduler.start()
    worker.scheduler = scheduler


def worker_exit(server, worker):
    if hasattr(worker, "scheduler"):  # not if the worker has failed to start
        worker.scheduler.shutdown()  # waits for running jobs
        worker.election.stop()  # another worker takes over at once
