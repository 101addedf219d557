"""Counts the system calls for a job that is sent alone, received and accepted, while nothing else happens. It times nothing.

A change that needs a higher limit here changes the design."""
import collections
import errno
import http.client
import json
import os
import re
import shutil
import sys
from pathlib import Path

from tests.harness.penstock import TMP, Broker, is_sanitized, run, wait_for
from tests.harness.queue_client import create_queue

SMALL = [topic + ".num.partitions=1" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
JOBS, TRACE = 200, Path(TMP, "trace")
# For each job, with its two requests. On a slow machine, timers add calls that wait, and heartbeats add a few of the others.
LIMITS = {"epoll_ctl": 10.5, "writev": 2.1, "socketpair": 0.2, "getpeername": 0.2, "getrandom": 0.2}
READS_MAX = 4.5  # one by the share thread, one for the response, and the journal's copies of the job and of its state


def post(action: str, **body: object) -> dict:
    connection.request("POST", "/api/v1/queues/mail/" + action, json.dumps(body).encode(), {"Content-Type": "application/json"})
    response = connection.getresponse()
    assert response.status == 200 and len(response.getheaders()) <= 5
    assert (response.getheader("X-Content-Type-Options"), response.getheader("Cache-Control")) == ("nosniff", "no-store")
    return json.load(response)


def can_read_without_waiting() -> bool:
    """Where the file system cannot tell whether a page is cached, as on tmpfs, the broker needs further calls."""
    if not hasattr(os, "RWF_NOWAIT"):  # conda-forge's Python cannot find out
        return False
    with TRACE.open("rb") as file:
        try:
            os.preadv(file.fileno(), [bytearray(1)], 0, os.RWF_NOWAIT)
        except OSError as error:
            return error.errno == errno.EAGAIN
    return True


def a_job_needs_two_requests_and_no_other_socket() -> None:
    receipts: list[str] = []
    for number in range(-20, JOBS):
        if number == 0:
            began = TRACE.stat().st_size
        post("jobs", jobs=[{"body": "v" * 100}])
        receipts = [job["receipt"] for job in post("receive", accept=receipts, wait_ms=60000)["jobs"]]
    calls, names = collections.Counter(), broker.thread_names()
    for thread, call in re.findall(r"^(\d+) +(\w+)\(", TRACE.read_text()[began:], re.M):
        calls[call] += 1 / JOBS
        calls["by the pool"] += names.get(int(thread), "").startswith("http-queue") / JOBS
    print({call: round(count, 1) for call, count in calls.most_common(16)})
    assert calls["writev"] >= 1.9, "the trace lacks the HTTP server"
    for call, limit in LIMITS.items():
        assert calls[call] <= limit, "%s: %.1f for each job, and the limit is %.1f" % (call, calls[call], limit)
    if can_read_without_waiting():
        assert calls["pread64"] + calls["preadv2"] <= READS_MAX and calls["by the pool"] <= 0.5, calls


def threads_sleep_after_their_mail() -> None:
    """A mailbox's descriptor stays readable, so a thread that watched it level-triggered would never sleep again."""
    threads = {name: thread for thread, name in broker.thread_names().items()}
    for name in "http", "acceptor":
        status = Path("/proc/%d/task/%d/status" % (broker.process.pid, threads[name]))
        wait_for(lambda status=status: "(sleeping)" in status.read_text(), "the thread %s to sleep" % name)


def other_responses_keep_the_headers_for_browsers() -> None:
    for method, path in (("GET", "/"), ("GET", "/api/v1/queues/mail"), ("POST", "/api/v1/queues/mail/jobs")):
        connection.request(method, path)
        response = connection.getresponse()
        assert response.read() and "frame-ancestors 'none'" in response.getheader("Content-Security-Policy"), path


def no_page_of_another_site_gets_a_response_without_them() -> None:
    for headers in ({"Origin": "http://other.example"}, {"Sec-Fetch-Site": "cross-site"}):
        connection.request("POST", "/api/v1/queues/mail/receive", headers=headers)  # without a body, as any page can send it
        response = connection.getresponse()
        assert response.read() and (response.status, response.getheader("Cross-Origin-Resource-Policy")) == (403, "same-origin"), headers


if __name__ == "__main__":
    if is_sanitized():
        print("a sanitizer makes system calls of its own")
        sys.exit(77)
    if not shutil.which("strace"):
        print("no strace on this machine")
        sys.exit(77)
    broker = Broker(settings=SMALL, http=True, wrapper=["strace", "--daemonize", "--follow-forks", "--string-limit=0", "--output", str(TRACE)]).start()
    create_queue(broker, "mail", partitions=1).join()
    connection = http.client.HTTPConnection("127.0.0.1", broker.http_port, timeout=120)
    run(a_job_needs_two_requests_and_no_other_socket, threads_sleep_after_their_mail, other_responses_keep_the_headers_for_browsers,
        no_page_of_another_site_gets_a_response_without_them)
    broker.stop()
