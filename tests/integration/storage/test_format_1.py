"""Directories that the first release has written open whole, stopped and killed, and everything asked has the same answer."""
from format_1 import *


def same_answers(state, broker, more):
    """`more` records were added to the topics with the codecs since."""
    client = ConsumerClient(broker.port)
    end = 5 + 20 + 1  # the open transaction's time is long up: it is aborted, which adds a marker
    wait_for(lambda: client.list_offset(OPEN, -1)[2] == end, "the end of the open transaction", 60)
    told, before = answers(broker.port), expected(state)
    before["offsets " + OPEN] = [[0, end]]
    assert told.keys() == before.keys(), told.keys() ^ before.keys()
    for question, answer in before.items():
        now = told[question]
        if more and "codec-" in question and "settings" not in question:
            for part in range(2):
                of = lambda found: [r for r in found if r[0] == part]
                if "offsets" in question:
                    assert now[part] == [answer[part][0], answer[part][1] + more], question
                else:
                    assert of(now)[:len(of(answer))] == of(answer) and len(of(now)) == len(of(answer)) + more, question
        else:
            assert now == answer, "%s, %s: %s, once %s" % (state, question, str(now)[:500], str(answer)[:500])


for state in STATES:
    broker = data_broker(state, unpack(state, os.path.join(TMP, state)))
    broker.start()
    assert "log.damaged" not in broker.text() and "distrust" not in broker.text(), broker.text()
    same_answers(state, broker, 0)
    for turn, end in enumerate((broker.stop, broker.kill), 1):
        for codec in CODECS:
            for part in range(2):
                assert broker.client().produce("codec-" + codec, batch([b"turn %d" % turn]), part)[0] == 0
        end()
        broker.start()
        same_answers(state, broker, turn)
    broker.stop()
    print("ok", state)
