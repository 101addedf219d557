"""Sends and receives a job below /queues, and one below /topics and /groups: jobs.py URL"""
import sys

from penstock_api import Client, models
from penstock_api.api.default import accept_in_group, accept_jobs, get_queue, put_queue, receive_from_group, receive_jobs, send_jobs, send_record


def call(operation, **more):
    response = operation.sync("mail", client=client, **more)
    assert response is not None and not isinstance(response, models.Problem), response
    return response


client = Client(sys.argv[1])
call(put_queue, body=models.QueueRules(max_attempts=3))
call(send_jobs, body=models.NewJobs([models.NewJob("Grüße", id="first")]))
assert call(get_queue).status.ready == 1
job, = call(receive_jobs, body=models.QueueReceive(wait_ms=60000)).jobs
assert (job.body, job.id, job.attempt) == ("Grüße", "first", 1), job
assert call(accept_jobs, body=models.GroupAccept([job.receipt])).succeeded == 1

call(send_record, body=models.NewRecord(key=None, value=models.NewPart(text="second")))
record, = call(receive_from_group, body=models.GroupReceive("mail", wait_ms=60000)).jobs
assert record.key is None and record.value.text == "second", record
assert call(accept_in_group, body=models.GroupAccept([record.receipt])).succeeded == 1
