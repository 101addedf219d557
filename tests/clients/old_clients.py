"""Clients that use request versions which Apache Kafka 4 has dropped.  The programs are in old/."""
import os

from tests.clients import own_settings
from tests.clients.install import CACHE, HERE, INSTALL, Failure


def sarama(bootstrap):
    return [os.path.join(CACHE, "old-sarama", "sarama"), bootstrap]


def ruby_kafka(bootstrap):
    return ["env", "GEM_HOME=" + os.path.join(CACHE, "ruby-kafka"), "ruby", os.path.join(HERE, "old", "ruby_kafka.rb"), bootstrap]


def suite_of(name, program):
    def run(suite):
        INSTALL[name]()
        broker = suite.broker("broker", ["group.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false"]).start()
        queue = own_settings.Queue(broker, name)

        def read_queue() -> None:
            queue.complete()
            printed = suite.output([*program("127.0.0.1:%d" % broker.port), queue.topic])
            assert printed.split() == own_settings.VALUES, printed

        def no_version_is_refused():
            if "api.version.unsupported" in broker.text():
                raise Failure("the daemon has refused a request version")

        suite.test("manages a topic, produces, and resumes from its commits", suite.run, program("127.0.0.1:%d" % broker.port))
        suite.test("reads a delay topic from behind its TTL", read_queue)
        suite.test("no version is refused", no_version_is_refused)
        suite.test("the daemon stops cleanly", broker.stop)
    return run


SUITES = {"old-sarama": suite_of("old-sarama", sarama)}
# This suite needs Ruby and RubyGems, which nothing else does, so it runs only when it is named.
NAMED_SUITES = {"ruby-kafka": suite_of("ruby-kafka", ruby_kafka)}
