"""Data directories that earlier releases left after a shutdown or a kill open completely, and give the same responses."""
import itertools
import os

from tests.harness.batches import batch
from tests.harness.consumer_protocol import ConsumerClient
from tests.harness.old_directories import CODECS, FORMATS, OPEN, STATES, answers, data_broker, expected, unpack
from tests.harness.penstock import TMP, wait_for


def same_responses(number, state, broker, more):
    """`more` records have since been added to the per-codec topics."""
    client = ConsumerClient(broker.port)
    end = 5 + 20 + 1  # the open transaction timed out long ago, so it is aborted, which adds a marker
    wait_for(lambda: client.list_offset(OPEN, -1)[2] == end, "the end of the open transaction", 60)
    actual, before = answers(broker.port), expected(number, state)
    before["offsets " + OPEN] = [[0, end]]
    assert actual.keys() == before.keys(), actual.keys() ^ before.keys()
    for request_name, response in before.items():
        now = actual[request_name]
        if more and "codec-" in request_name and "settings" not in request_name:
            for part in range(2):
                of = lambda found: [r for r in found if r[0] == part]
                if "offsets" in request_name:
                    assert now[part] == [response[part][0], response[part][1] + more], request_name
                else:
                    assert of(now)[:len(of(response))] == of(response) and len(of(now)) == len(of(response)) + more, request_name
        else:
            assert now == response, "%s, %s: %s, once %s" % (state, request_name, str(now)[:500], str(response)[:500])
        if request_name.startswith("committed "):
            for topic, partition, offset, _ in response:
                assert client.committed_by_id(request_name.removeprefix("committed "), topic, partition) == offset, request_name


for number, state in itertools.product(FORMATS, STATES):
    name = "%d-%s" % (number, state)
    broker = data_broker(name, unpack(number, state, os.path.join(TMP, name)))
    broker.start()
    assert "log.damaged" not in broker.text() and "distrust" not in broker.text(), broker.text()
    same_responses(number, state, broker, 0)
    for turn, end in enumerate((broker.stop, broker.kill), 1):
        for codec in CODECS:
            for part in range(2):
                assert broker.client().produce("codec-" + codec, batch([b"turn %d" % turn]), part)[0] == 0
        end()
        broker.start()
        same_responses(number, state, broker, turn)
    broker.stop()
    print("ok", name)
