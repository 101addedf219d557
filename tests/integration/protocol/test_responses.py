"""Every request in questions.py gets the same response as from Apache Kafka, as recorded in tests/vectors/answers.json.gz."""
import gzip, json, os
from penstock import *
import questions

RECORD = os.path.join(ROOT, "tests/vectors/answers.json.gz")


def responses_match_apache_kafka():
    with gzip.open(RECORD) as f:
        kafka = json.load(f)
    lines = questions.compare(kafka, questions.answers(broker.port))
    assert not lines, "%d differences:\n%s" % (len(lines), "\n".join(lines[:60]))


broker = Broker().start()
run(responses_match_apache_kafka)
broker.stop()
