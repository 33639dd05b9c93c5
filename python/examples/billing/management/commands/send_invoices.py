"""A Django command that cron starts on every host, and that runs on one.

0 3 * * *  cd /srv/shop && python manage.py send_invoices

It needs two settings, such as REDIS_URL = "redis://localhost:6379" and HOLD_AT_LEAST = 30.
"""

import signal

import quorate
from django.conf import settings
from django.core.management.base import BaseCommand


class Command(BaseCommand):
    help = "Sends the invoices of the night, on one host."
    owns_process = False

    def run_from_argv(self, argv):
        # `call_command` skips this method, so its caller keeps its own handler for SIGTERM.
        self.owns_process = True
        super().run_from_argv(argv)

    def handle(self, *args, **options):
        # `wait` covers the 10 s TTL of a host that crashed with the lock. `hold_at_least` keeps the lock until cron has
        # also fired on the host with the slowest clock.
        hold = settings.HOLD_AT_LEAST
        lock = quorate.Voters(settings.REDIS_URL).lock("send-invoices", wait=15, only_if_free=True, hold_at_least=hold)
        try:
            with lock as lease:
                if self.owns_process:
                    signal.signal(signal.SIGTERM, lambda *_: None)  # from here on, SIGTERM lets the job finish
                self.stdout.write(f"sending in term {lease.term}")
        except quorate.TakenError as error:
            self.stdout.write(f"left to another host: {error.holder}")
