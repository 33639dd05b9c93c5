"""A worker that ends at SIGTERM, or when the file `exit` appears. It leaves a file for each step that it finishes."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path

task = None
if "pool" in sys.argv:
    task = subprocess.Popen(["sh", "-c", "read line; echo >task-finished"], stdin=subprocess.PIPE)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
Path("pid").write_text(str(os.getpid()))
while not Path("exit").exists():
    if signal.sigtimedwait([signal.SIGTERM], 0.05):
        time.sleep(float(os.environ["SECONDS_TO_STOP"]))
        break
if task:
    task.communicate()
Path("worker-finished").touch()
print("result")
sys.exit(7)
