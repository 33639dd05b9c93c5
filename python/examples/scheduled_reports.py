"""APScheduler on several hosts, of which one runs the jobs.

REDIS_URL=redis://localhost:6379 python scheduled_reports.py
"""

import os
import signal

import quorate
from apscheduler.schedulers.background import BackgroundScheduler


def report(leadership):
    if leadership:
        print(f"reported in term {leadership.term}", flush=True)


election = quorate.Voters(os.environ["REDIS_URL"]).election("reports")
for number in signal.SIGINT, signal.SIGTERM:
    signal.signal(number, lambda *_: election.finish())

for leadership in election:
    scheduler = BackgroundScheduler()
    scheduler.add_job(report, "interval", seconds=1, args=[leadership])
    scheduler.start()
    try:
        leadership.wait()  # until the work must stop
    finally:
        scheduler.shutdown()  # waits for running jobs
