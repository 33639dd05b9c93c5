# Like the page's program, but once there is a file `hang`, its step goes on working for ever.
# As process 1 of a container does, it ignores the signal of a timer.
import os, signal, time
from lease import lead

signal.signal(signal.SIGALRM, signal.SIG_IGN)

def step(term):
    while True:
        os.write(1, f"{'hanging' if os.path.exists('hang') else 'working'} in term {term}\n".encode())
        time.sleep(0.02)
        if not os.path.exists("hang"):
            return

lead("orders", step)
