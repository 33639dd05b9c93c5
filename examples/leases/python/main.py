import signal, sys, time
from lease import lead

def step(term):
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])  # SIGTERM waits for the end of the step
    print("working in term", term, flush=True)
    time.sleep(0.1)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])

signal.signal(signal.SIGTERM, lambda *_: sys.exit())
lead("orders", step)
