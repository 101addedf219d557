"""Compares Apache Kafka and Penstock: their responses to the same requests, and the output of Kafka's own tools."""
import concurrent.futures, gzip, json, os, re, subprocess, sys, tempfile

from tests.clients.install import INSTALL, Failure, java
from tests.clients.kafka import Kafka
from tests.harness import kafka_release, penstock, permissions, recorded_requests

VECTORS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../vectors")
RECORD = os.path.join(VECTORS, "answers.json.gz")
# Penstock always keeps the topology descriptions of streams groups. Kafka needs a plug-in for that.
STORED_TOPOLOGIES = "group.streams.topology.description.plugin.class=org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin"


def differ(what, lines):
    if lines:
        raise Failure("%d %s: %s" % (len(lines), what, " | ".join(lines[:20])))


def facts_of(kafka):
    """Returns the facts of kafka_release.py for a running Kafka. Its classes give those that no request lists."""
    program = os.path.join(os.path.dirname(os.path.abspath(__file__)), "java/Settings.java")
    lines = subprocess.run(java(program), stdout=subprocess.PIPE, text=True, timeout=120, check=True).stdout.splitlines()
    return kafka_release.served_facts(kafka.port) | dict(line.split("\t") for line in lines)


def responses(suite):
    """Checks that the recording which test_responses.py uses still matches Kafka, and that Penstock responds the same way."""
    INSTALL["java"]()
    kafka, broker = Kafka(os.path.join(suite.scratch, "kafka")), suite.broker()
    found = {}

    def collect(name, server):
        found[name] = recorded_requests.responses(server.start().port)

    def recorded():
        with gzip.open(RECORD) as f:
            record = json.load(f)
        differ("responses differ from the recording", recorded_requests.changes(record, found["Kafka"]))

    def recorded_release():
        differ("facts differ from the recording", list(kafka_release.differences(kafka_release.recorded(), facts_of(kafka))))

    try:
        if suite.test("Apache Kafka responds", collect, "Kafka", kafka):
            suite.test("the recording is up to date", recorded)
            suite.test("the recorded release is up to date", recorded_release)
            if suite.test("Penstock responds", collect, "Penstock", broker):
                suite.test("the responses match Apache Kafka's",
                           lambda: differ("differences", recorded_requests.compare(found["Kafka"], found["Penstock"])))
                suite.test("the daemon stops cleanly", broker.stop)
    finally:
        kafka.stop()


# ---- Kafka's own tools ----

TOOLS = {"topics": "org.apache.kafka.tools.TopicCommand", "configs": "org.apache.kafka.tools.ConfigCommand",
         "log-dirs": "org.apache.kafka.tools.LogDirsCommand", "elections": "org.apache.kafka.tools.LeaderElectionCommand",
         "quorum": "org.apache.kafka.tools.MetadataQuorumCommand", "features": "org.apache.kafka.tools.FeatureCommand",
         "reassign": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
         "cluster": "org.apache.kafka.tools.ClusterTool", "offsets": "org.apache.kafka.tools.GetOffsetShell",
         "delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
         "groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand", "all-groups": "org.apache.kafka.tools.GroupsCommand",
         "share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
         "streams-groups": "org.apache.kafka.tools.streams.StreamsGroupCommand",
         "client-metrics": "org.apache.kafka.tools.ClientMetricsCommand", "acls": "org.apache.kafka.tools.AclCommand",
         "transactions": "org.apache.kafka.tools.TransactionsCommand",
         "api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
         "producer-perf": "org.apache.kafka.tools.ProducerPerformance", "consumer-perf": "org.apache.kafka.tools.ConsumerPerformance",
         "producer-console": "org.apache.kafka.tools.ConsoleProducer",
         "consumer-console": "org.apache.kafka.tools.consumer.ConsoleConsumer",
         "verifiable-producer": "org.apache.kafka.tools.VerifiableProducer",
         "verifiable-consumer": "org.apache.kafka.tools.VerifiableConsumer",
         "members": "Members", "console": "Console"}
CALLS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "tool_calls.txt")


def calls(address, dirs, path=CALLS):
    """Returns each call as [line of tool_calls.txt, class, arguments...]."""
    partitions = lambda *items: {"version": 1, "partitions": [dict(zip(("topic", "partition", "replicas", "log_dirs"), item))
                                                              for item in items]}
    files = {
        "elections": {"partitions": [{"topic": "one", "partition": 1}, {"topic": "one", "partition": 9}]},
        "topics": {"version": 1, "topics": [{"topic": "one"}]},
        "same": partitions(("one", 0, [1]), ("one", 1, [1])), "elsewhere": partitions(("one", 0, [7])),
        "nowhere": partitions(("one", 0, [1], ["/no/such"])), "unknown": partitions(("none", 0, [1])),
        "reset": "two,0,2\ntwo,1,3\n", "resets": "classic,two,0,2\nnew,two,1,3\n", "properties": "retention.ms=123\nsegment.ms=456\n",
        "unknown-records": {"version": 1, "partitions": [{"topic": "none", "partition": 0, "offset": 3}]},
        "dirs": partitions(("one", 0, [1], [dirs[-1]]), ("one", 1, [1], [dirs[0]])),
        "records": {"version": 1, "partitions": [{"topic": "one", "partition": 0, "offset": 3},
                                                 {"topic": "one", "partition": 1, "offset": 999}]}}
    folder = tempfile.mkdtemp(prefix="penstock-tools-")
    for name, content in files.items():
        with open(os.path.join(folder, name), "w") as f:
            f.write(content if isinstance(content, str) else json.dumps(content))
    with open(path) as f:
        lines = f.read().splitlines()
    found = []
    for line in lines:
        words = re.sub(r"\{([\w-]+)\}", lambda m: os.path.join(folder, m.group(1)), line).split()
        if words:
            server = ["--bootstrap-server", address]
            found.append([line, TOOLS[words[0]]] + (words[1:] + server if words[0] == "cluster" else server + words[1:]))
    return found


def run_tools(address, dirs, log, path=CALLS):
    """Returns [line, exit status, normalized output] for each call."""
    return [[line, status, normalize_output(line, text, dirs)] for line, status, text in run_calls(address, calls(address, dirs, path), log)]


def run_calls(address, wanted, log, **variables):
    """Returns [line, exit status, output] for each call."""
    with open(log, "ab") as errors:
        process = subprocess.run(java("Tools", address), stdout=subprocess.PIPE, stderr=errors, timeout=900, env=os.environ | variables,
                                 input="".join("\t".join(call[1:]) + "\n" for call in wanted).encode())
    at, found = 0, []
    for call in wanted:
        end = process.stdout.index(b"\n", at)
        status, length = map(int, process.stdout[at:end].split())
        at = end + 1 + length
        found.append([call[0], status, process.stdout[end + 1:at].decode()])
    return found


# Output that differs from run to run: addresses, IDs, times, speeds and the order of sets.
VARYING = [(r"127\.0\.0\.1[: ]\d+", "<address>"), (r"(TopicId: |Cluster ID: |ClusterId: +)\S+", r"\1<id>"),
           (r"\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b", "<uuid>"), (r"(?<!\S)(?!A{22})[\w-]{22}(?!\S)", "<id>"),
           (r"console-consumer-\d+ *", "<console> "), (r"\b1\d{12}\b", "<time>"), (r"(Valid \w+ are: |Option combination ).*", r"\1<set>"),
           (r"(Configs: )(.*)", lambda match: match[1] + ",".join(sorted(match[2].split(","))))]
VARYING_BY_TOOL = {"quorum": (r'"endpoints": \[.*?\]|\b\d+\b *', "<own>"), "transactions": (r"^\d+ *\t", "<id>"),
                   "features": (r"(FinalizedVersionLevel:|Epoch:|from|metadata\.version.*SupportedMaxVersion:) +(UNKNOWN )?\S+ *", r"\1 <own> "),
                   "producer-perf": (r"\d[-\d.: ]*", "<number>"), "consumer-perf": (r"\d[-\d.: ]*", "<number>")}
# Ignored lines: stack traces, callbacks that race with the tool's exit, and features that Penstock does not support.
IGNORED_LINES = (r"\s+(at |\.\.\. \d+ more)|.*producer_send_success|.*partitions_assigned.*\[\]|  (share|streams)\.|"
                 r"Feature: (?!metadata.version|group.version)")


def normalize_output(line, text, dirs):
    """Returns the output as sorted lines, with placeholders for the parts that differ from run to run."""
    for folder in dirs:
        text = text.replace(folder, "<dir>")
    for pattern, name in VARYING + [VARYING_BY_TOOL[word] for word in line.split()[:1] if word in VARYING_BY_TOOL]:
        text = re.sub(pattern, name, text, flags=re.M)
    lines = [part for part in text.splitlines() if not re.match(IGNORED_LINES, part)]
    if line.startswith("log-dirs"):
        lines = [part for found in lines for part in re.findall(r'"partition":.*?}', found) or [found[:40]]]
    if line.startswith("console"):
        lines = [" ".join(sorted(re.findall(r"[\w.<>/-]+", re.sub(r"(memberId)=[\w-]+", r"\1", part)))) for part in lines]
    return sorted(lines)


def tools(suite, path=CALLS, settings=(), prepare=lambda port: None):
    """Kafka's own tools must print the same output for both brokers. `prepare` gets each broker before the first call."""
    INSTALL["java"]()
    kafka, broker = Kafka(os.path.join(suite.scratch, "kafka"), settings, dirs=2), suite.broker()
    dirs = [broker.dir + "0", broker.dir + "1"]
    broker.settings = ["log.dirs=" + ",".join(dirs), *settings]
    found = {}

    def run(name, server, folders):
        prepare(server.start().port)
        found[name] = run_tools("127.0.0.1:%d" % server.port, folders, suite.log, path)

    def same(expected, got):
        if expected[1:] != got[1:]:
            raise Failure("Kafka:\n%s\nPenstock:\n%s" % tuple("\n".join([str(call[1])] + call[2][:40])
                                                             for call in (expected, got)))

    try:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            against = {"Apache Kafka": pool.submit(run, "Kafka", kafka, kafka.dirs),
                       "Penstock": pool.submit(run, "Penstock", broker, dirs)}
        if all([suite.test("against " + name, running.result) for name, running in against.items()]):
            for expected, got in zip(found["Kafka"], found["Penstock"]):
                suite.test(expected[0], same, expected, got)
            suite.test("the daemon stops cleanly", broker.stop)
    finally:
        kafka.stop()


# ---- Penstock's versions of Kafka's tools ----

OWN_TOOLS = {"groups": "kafka-consumer-groups", "acls": "kafka-acls", "offsets": "kafka-get-offsets", "cluster": "kafka-cluster",
             "quorum": "kafka-metadata-quorum"}
SETUP_TOOLS = {"topics": "kafka-topics", "producer-console": "kafka-console-producer"}
REFUSED_CHANGE = r"groups --(delete|reset)\S* --group static"  # Kafka's tool prints an error, but exits with 0


def comparable(line, text):
    """Returns sorted lines. An ACL's line gets the heading of its resource."""
    text = re.sub(r"org\.apache\.\S+Exception: |(?<=could not be deleted due to:).*", "", text)
    if "--reset-offsets --all-groups" in line:
        text = re.sub(" +", " ", text)
    if line.startswith("acls"):
        blocks = [block.split("\n") for block in text.split("\n\n")]
        return sorted("".join(row for row in block if "for resource" in row) * ("\t" in entry) + entry.lstrip(" ") for block in blocks for entry in block)
    return normalize_output(line, text.rstrip("\n"), [])


def own_tools(suite):
    """Each set of tools gets its own Penstock. The exit status must be the same, and so must the standard output of a success."""
    INSTALL["java"]()
    program = os.path.abspath(os.path.join(penstock.BUILD, "penstock"))

    def run(name, replaced):
        broker = suite.broker(name, ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                     "super.users=User:ANONYMOUS", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"])
        address = "127.0.0.1:%d" % broker.start().port
        wanted = calls(address, [broker.dir], os.path.join(os.path.dirname(CALLS), "own_tool_calls.txt"))
        for call in wanted:
            if tool := replaced.get(call[0].split()[0]):
                call[1:2] = [program, tool]
        return run_calls(address, wanted, suite.log, ONLY_STDOUT="1")

    def same(line, expected, got):
        if re.match(REFUSED_CHANGE, line):
            assert "Error: " in expected[1] and got[0] == 1, (expected, got)
        else:
            assert expected[0] == got[0] and (got[0] != 0 or comparable(line, expected[1]) == comparable(line, got[1])), (expected, got)

    for expected, got in zip(run("originals", SETUP_TOOLS), run("own", SETUP_TOOLS | OWN_TOOLS)):
        suite.test(expected[0], same, expected[0], expected[1:], got[1:])


def write_record(name, found):
    with gzip.GzipFile(os.path.join(VECTORS, name), "wb", mtime=0) as f:
        f.write(json.dumps(found, separators=(",", ":")).encode())


def record():
    """Records Kafka's responses, and the facts of its release, in tests/vectors again: python3 -m tests.clients.comparisons FOLDER"""
    INSTALL["java"]()
    kafka = Kafka(os.path.join(sys.argv[1], "answers")).start()
    try:
        write_record("answers.json.gz", recorded_requests.responses(kafka.port))
        kafka_release.record(facts_of(kafka))
    finally:
        kafka.stop()
    guarded = Kafka(os.path.join(sys.argv[1], "permissions"), [*permissions.SETTINGS, STORED_TOPOLOGIES]).start()
    try:
        write_record("permissions.json.gz", permissions.responses([guarded.port, guarded.controller]))
    finally:
        guarded.stop()


if __name__ == "__main__":
    record()
