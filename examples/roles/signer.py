"""A service that signs, and refuses to without a term. Quorate runs it on every host and gives a term to one of them:

quorate exec --config quorate.yaml \
    --promote "python3 signer.py promote 7000" --demote "python3 signer.py demote 7000" -- python3 signer.py serve 7000

curl --data "block 1" localhost:7000/sign
"""

import hashlib
import hmac
import os
import sys
import threading
import time
import urllib.error
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

KEY = os.environ.get("SIGNER_KEY", "change me").encode()


class Signer(BaseHTTPRequestHandler):
    lock = threading.Lock()
    term = 0  # 0: refuse
    over = 0  # the last term that it was demoted from

    def do_POST(self):
        text = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        # Once this has answered, nothing is being signed for that term.
        with self.lock:
            if self.path == "/demote":
                Signer.term, Signer.over = 0, max(self.over, int(text))
                self.answer(200, f"term {self.over} is over")
            elif self.path == "/promote" and int(text) <= self.over:
                # Quorate has given up waiting for this request, and it arrives all the same.
                self.answer(409, f"term {int(text)} is over")
            elif self.path == "/promote":
                Signer.term = int(text)
                self.answer(200, f"term {self.term}")
            elif self.term == 0:
                self.answer(503, "no term: another host signs")
            else:
                signed = b"%d %s" % (self.term, text)
                self.answer(200, f"{self.term} {hmac.new(KEY, signed, hashlib.sha256).hexdigest()}")

    def answer(self, code, line):
        self.send_response(code)
        self.end_headers()
        self.wfile.write(line.encode() + b"\n")

    def log_message(self, *_):
        pass


def main():
    role, port = sys.argv[1], int(sys.argv[2])
    if role == "serve":
        ThreadingHTTPServer(("127.0.0.1", port), Signer).serve_forever()
    while True:
        try:
            urllib.request.urlopen(f"http://127.0.0.1:{port}/{role}", os.environ["QUORATE_TERM"].encode(), timeout=5)
            return
        except urllib.error.HTTPError as refusal:
            sys.exit(refusal.read().decode())
        except OSError as problem:
            if role == "demote" and isinstance(getattr(problem, "reason", None), ConnectionRefusedError):
                return  # The server has crashed, or has not been started yet: nothing signs.
            if role == "demote":  # Quorate kills the server now.
                sys.exit(f"the server does not answer: {problem}")
            time.sleep(0.1)  # The server has only just been started. Quorate ends this if it takes too long.


main()
