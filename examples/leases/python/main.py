import time
from lease import lead

def step(term):
    print("working in term", term, flush=True)
    time.sleep(0.1)

lead("orders", step)
