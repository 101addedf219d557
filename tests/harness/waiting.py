"""Waits for a condition. Tests import this from harness.penstock."""
import time


def wait_for(condition, what, seconds=20):
    """Polls until condition() is true; the deadline is generous because the machine may be busy."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        value = condition()
        if value:
            return value
        time.sleep(0.005)
    raise AssertionError("waited %d s for: %s" % (seconds, what))
