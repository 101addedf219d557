"""Runs Kafka Streams' own integration tests against the daemon. See README.md."""
import concurrent.futures, os, re, shutil, sys, zipfile
from pathlib import Path

from tests import ROOT
from tests.clients.install import CACHE, HERE, INSTALL, QUICK_JVM, Failure, command, java
from tests.cluster.combined import controller_settings
from tests.harness import penstock
from tests.harness.shards import shard

FOLDER = Path(CACHE, "streams")
TEST_CLASS = re.compile(r"/integration/\w+Test\w*(\$With\w+Test)?\.class$")  # a nested class repeats the cases with other settings
STARTS_BROKER = re.compile(rb"EmbeddedKafkaCluster|ScalaIntegrationTestBase")
SETS_PROTOCOL = re.compile(rb"group\.protocol")
CLASS_SECONDS = 3600
TOGETHER = 3  # the tests wait for most of their time
# README.md gives the reasons.
CANNOT_RUN = {"KafkaStreamsTelemetryIntegrationTest"}
# JUnit's report of the one case that fails in the same way on Apache Kafka 4.4.0. README.md gives the reason.
FAILS_ON_KAFKA_TOO = re.compile(r"^Failures \(1\):\n.*:RestoreIntegrationTest:shouldRecycleStateFromStandby\w+\(boolean\):\[1\] useNewProtocol = true\n"
                                r".*\n.*AssertionError: \nExpected: <3>\n +but: was <2>$", re.M)
# The cases of this class use both protocols, and have no parameter for that.
CHANGES_PROTOCOL = "RebalanceProtocolMigrationIntegrationTest"
# These classes create topics with several replicas. For the others, one node stands in for as many as they ask for.
NEED_THREE_NODES = {"HighAvailabilityTaskAssignorIntegrationTest", "RocksDBMetricsIntegrationTest", "StandbyTaskEOSIntegrationTest",
                    "StandbyTaskEOSMultiRebalanceIntegrationTest"}


def classes_matching(pattern):
    """Returns the full name of each test class whose file has the pattern, by its simple name."""
    with zipfile.ZipFile(next(FOLDER.glob("libs/kafka-streams-integration-tests-*.jar"))) as jar:
        paths = [path for path in sorted(jar.namelist()) if TEST_CLASS.search(path) and pattern.search(jar.read(re.sub(r"\$\w+", "", path)))]
    return {Path(path).stem.replace("$", "-"): path.removesuffix(".class").replace("/", ".") for path in paths}


def run_class(suite, name, full_name, passed, only_new):
    scratch = Path(suite.scratch, name)
    scratch.mkdir()
    log = Path(suite.logs, "%s-%s.log" % (suite.name, name))
    log.write_bytes(b"")
    junit = java("org.junit.platform.console.ConsoleLauncher", "execute", "--disable-ansi-colors", "--select-class", full_name,
                 "--config", "junit.jupiter.extensions.autodetection.enabled=%s" % (only_new and not name.startswith(CHANGES_PROTOCOL)),
                 options=(*QUICK_JVM, "-Xmx1g", "-Djava.io.tmpdir=%s" % scratch, "-Dlog.level=info"),  # some tests read their own log
                 before="%s:%s/streams:%s/libs/*:" % (FOLDER, HERE, FOLDER))
    environment = {"STREAMS_PYTHON": sys.executable, "STREAMS_NODES": "3" if name in NEED_THREE_NODES else "1",
                   "PENSTOCK_BUILD": penstock.BUILD, "PENSTOCK_TMP": str(scratch)}
    code = command([os.path.join(ROOT, "tests/isolated"), *junit], log, CLASS_SECONDS, scratch, environment)
    report = log.read_text(errors="replace")
    counts = {outcome: int(count) for count, outcome in re.findall(r"^\[ *(\d+) tests (\w+) *\]", report, re.M)}
    passed.append(counts.get("successful", 0))
    if (code != 0 and not FAILS_ON_KAFKA_TOO.search(report)) or not counts.get("successful"):
        for broker_log in scratch.glob("*.log"):
            shutil.copy(broker_log, log.with_suffix("." + broker_log.name))
        raise Failure("JUnit exited with %d and counted %s; see %s" % (code, counts, log))
    log.unlink()
    shutil.rmtree(scratch)


def streams_tests(suite):
    only_new = os.environ.get("PROTOCOL") == "streams"
    INSTALL["streams-tests"]()
    controller_settings()  # downloads the jars while there is a network
    classes = classes_matching(SETS_PROTOCOL if only_new else STARTS_BROKER)
    names = os.environ.get("TESTS", "").split() or [name for name in classes if name not in CANNOT_RUN][shard(os.environ.get("SHARD", "1/1"))]
    passed = []
    with concurrent.futures.ThreadPoolExecutor(TOGETHER) as pool:
        list(pool.map(lambda name: suite.test(name, run_class, suite, name, classes[name], passed, only_new), names))
    print("%s: %d cases of %d classes passed" % (suite.name, sum(passed), len(names)))
