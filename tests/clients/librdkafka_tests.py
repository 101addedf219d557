"""Runs librdkafka's own group and offset tests against the daemon. See README.md."""
import concurrent.futures, os, re

from tests.clients.install import CACHE, INSTALL, Failure, command, java, tail
from tests.harness.shards import shard

TESTS = """0018 0019 0026 0029 0030 0031 0033 0034 0040 0045 0050 0051 0056 0061 0069 0089 0091 0099 0102 0103 0112 0113 0118
           0122 0130 0132 0140""".split()
# These tests cannot pass with the consumer protocol. See README.md.
CLASSIC_ONLY = ["0045", "0132"]
TEST_SECONDS = 1800  # 0113 alone takes over ten minutes
TOGETHER = 4  # the tests mostly wait
# The settings in which librdkafka's test cluster differs from Kafka's defaults.
SETTINGS = ["num.partitions=4"]
SOURCE = os.path.join(CACHE, "node-rdkafka", "node_modules", "node-rdkafka", "deps", "librdkafka")
LINE = re.compile(r"^\|\S* *(\d{4}_\S+) +\| +(\S+) +\| +([\d.]+)s", re.M)


def kafka_topics(folder):
    """Writes KAFKA_PATH/bin/kafka-topics.sh, which some tests call. It runs Kafka's own tool from the Java suites."""
    path = os.path.join(folder, "bin", "kafka-topics.sh")
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w") as f:
        f.write("#!/bin/sh\nexec %s \"$@\"\n" % " ".join("'%s'" % part for part in java("org.apache.kafka.tools.TopicCommand")))
    os.chmod(path, 0o755)


def outcomes(log):
    """Returns (name, state, seconds) for each test in the log's last summary, except skipped tests."""
    with open(log, errors="replace") as f:
        text = f.read()
    summary = text[text.rfind("SUMMARY"):]
    return [(name, state, float(seconds)) for name, state, seconds in LINE.findall(summary) if state != "SKIPPED"]


def run_test(suite, number, protocol):
    broker = suite.broker(number, SETTINGS).start()
    folder = os.path.join(suite.scratch, number + "-run")
    kafka_topics(folder)
    address = "127.0.0.1:%d" % broker.port
    with open(os.path.join(folder, "test.conf"), "w") as f:
        f.write("metadata.broker.list=%s\ntest.topic.random=true\n" % address)
    log = os.path.join(suite.logs, "%s-%s-test.log" % (suite.name, number))
    open(log, "wb").close()
    environment = {"TESTS": number, "TEST_KAFKA_VERSION": "4.0.0", "BROKERS": address, "KAFKA_PATH": folder,
                   "TEST_CONSUMER_GROUP_PROTOCOL": protocol,
                   "LD_PRELOAD": os.path.join(CACHE, "node-rdkafka", "one_replica.so"),
                   "LD_LIBRARY_PATH": os.path.join(SOURCE, "src") + ":" + os.path.join(SOURCE, "src-cpp")}
    code = command([os.path.join(SOURCE, "tests", "test-runner"), "-p1"], log, TEST_SECONDS, folder, environment)
    found = outcomes(log)
    bad = [entry for entry in found if entry[1] != "PASSED" or entry[2] == 0]
    if code != 0 or bad or not found:
        raise Failure("exited with %d, %s: %s" % (code, bad or "no test ran", tail(log, 1)))
    os.remove(log)
    broker.stop()


def librdkafka_tests(protocol):
    def run_suite(suite):
        INSTALL["librdkafka-tests"]()
        INSTALL["java"]()
        wanted = os.environ.get("TESTS", "").split() or TESTS[shard(os.environ.get("SHARD", "1/1"))]
        numbers = [number for number in wanted if protocol == "classic" or number not in CLASSIC_ONLY]
        with concurrent.futures.ThreadPoolExecutor(TOGETHER) as pool:
            list(pool.map(lambda number: suite.test(number, run_test, suite, number, protocol), numbers))
    return run_suite
