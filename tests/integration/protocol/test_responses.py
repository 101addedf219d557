"""Every question of questions.py is answered as Apache Kafka answers it: tests/vectors/answers.json.gz is the record."""
import gzip, json, os
from penstock import *
import questions

RECORD = os.path.join(ROOT, "tests/vectors/answers.json.gz")


def answers_are_those_of_apache_kafka():
    with gzip.open(RECORD) as f:
        kafka = json.load(f)
    lines = questions.compare(kafka, questions.answers(broker.port))
    assert not lines, "%d differences:\n%s" % (len(lines), "\n".join(lines[:60]))


broker = Broker().start()
run(answers_are_those_of_apache_kafka)
broker.stop()
