#!/usr/bin/env -S PYTHONPATH=. python3
"""`penstock` under the names of Kafka's tools."""
import os, re, shlex, subprocess

from tests.harness.penstock import BUILD, Broker, reserve_port, run, wait_for

PROGRAM = os.path.join(BUILD, "penstock")
broker = Broker(settings=["group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "super.users=User:ANONYMOUS",
                          "share.coordinator.state.topic.num.partitions=1",
                          "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]).start()


def tool(line, stdin="", status=0, error=""):
    """Runs kafka-LINE, and returns its standard output."""
    done = subprocess.run([*shlex.split("/opt/kafka/bin/kafka-" + line), "--bootstrap-server", "127.0.0.1:%d" % broker.port],
                          executable=PROGRAM, input=stdin, text=True, capture_output=True, timeout=60)
    assert done.returncode == status and error in done.stderr, done
    return done.stdout


def topics():
    assert tool("topics --list") == "\n"
    assert tool("topics.sh --create --topic a --partitions 2 --replication-factor 1 --config retention.ms=5000") == "Created topic a.\n"
    assert tool("topics --create --topic a", status=1) == "Error while executing topic command : Topic 'a' already exists.\n"
    assert tool("topics --create --topic=a --if-not-exists") == ""
    tool("topics --create --topic ab")
    assert tool("topics --alter --topic a --partitions 3") == ""
    lines = tool("topics --describe --topic a").splitlines()
    assert re.fullmatch(r"Topic: a\tTopicId: \S{22}\tPartitionCount: 3\tReplicationFactor: 1\tConfigs: .*retention.ms=5000.*", lines[0]), lines
    assert lines[3].startswith("\tTopic: a\tPartition: 2\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: ") and len(lines) == 4, lines
    assert tool("topics --describe --under-replicated-partitions") == ""
    assert tool("topics --describe --at-min-isr-partitions").count("\n") == 4
    assert tool("topics --delete --topic a,b") == ""
    assert tool("topics -list") == "ab\n"
    assert tool("topics --describe --topic a", status=1) == "Error while executing topic command : Topic 'a' does not exist as expected\n"
    assert tool("topics --delete --topic a --if-exists") == ""


def configs():
    broker.cli("topics", "create", "c")
    assert tool("configs --alter --entity-type topics --entity-name c --add-config cleanup.policy=[compact,delete],retention.ms=1") == \
        "Completed updating config for topic c.\n"
    tool("configs --alter --topic c --delete-config retention.ms")
    described = ("Dynamic configs for topic c are:\n  cleanup.policy=compact,delete sensitive=false "
                 "synonyms={DYNAMIC_TOPIC_CONFIG:cleanup.policy=compact,delete, DEFAULT_CONFIG:log.cleanup.policy=delete}\n")
    assert tool("configs --describe --topic c") == described
    assert described in tool("configs --describe --entity-type topics")
    tool("configs --alter --topic c --add-config no.such=1", status=1, error="no.such")
    assert tool("configs --alter --entity-type brokers --entity-default --add-config message.max.bytes=99999") == \
        "Completed updating default config for brokers in the cluster.\n"
    assert "Default configs for brokers in the cluster are:\n  message.max.bytes=99999 " in tool("configs --describe --entity-type brokers")
    tool("configs --alter --user u --add-config SCRAM-SHA-256=[iterations=8192,password=a=b]")
    tool("configs --alter --user u --add-config producer_byte_rate=1024")
    tool("configs --alter --user u --client-defaults --add-config consumer_byte_rate=20000000")
    assert tool("configs --describe --entity-type users") == ("Quota configs for user-principal 'u' are producer_byte_rate=1024.0\n"
                                                              "SCRAM credential configs for user-principal 'u' are SCRAM-SHA-256=iterations=8192\n")
    assert tool("configs --describe --entity-type users --entity-type clients") == \
        "Quota configs for user-principal 'u', the default client-id are consumer_byte_rate=2.0E7\n"


def api_versions():
    text = tool("broker-api-versions")
    assert text.startswith("127.0.0.1:%d (id: 1 rack: null isFenced: false) -> (\n\tProduce(0): " % broker.port) and text.endswith("\n)\n"), text
    assert "\tApiVersions(18): 0 to 5 [usable: 5],\n" in text


def records():
    tool("console-producer --topic r --producer-property acks=1", "one\n")
    tool("console-producer --topic r --reader-property parse.key=true --reader-property key.separator=: --reader-property parse.headers=true "
         "--reader-property null.marker=-", "h:1,i:-\tk:a:b\n-\tk:-\n")
    tool("console-producer --topic r --property parse.key=true", "bare\n", status=1, error="No key separator found on line number 1")
    columns = "".join(" --formatter-property print.%s=true" % name for name in ("key", "headers", "offset"))
    assert tool("console-consumer --include r.* --from-beginning --max-messages 3" + columns, error="Processed a total of 3 messages") == \
        "Offset:0\tNO_HEADERS\tnull\tone\nOffset:1\th:1,i:null\tk\ta:b\nOffset:2\tNO_HEADERS\tk\tnull\n"
    assert tool("console-consumer --topic r --group g --from-beginning --max-messages 1") == "one\n"
    assert tool("console-consumer --topic r --command-property group.id=g --max-messages 1") == "a:b\n"
    assert tool("console-consumer --topic r --partition 0 --offset 2 --max-messages 1") == "null\n"
    assert tool("console-consumer --topic r --group late --timeout-ms 2000") == "", "a new group starts at the end, as in Kafka"
    tool("consumer-groups --delete --group late")
    assert tool("console-consumer --topic r --timeout-ms 1", error="Processed a total of 0 messages") == ""


def only_lf_ends_a_line():
    for name, text, count, error in ("cr", "a\rb\rc\r", 1, "pass it through tr"), ("mixed", "a\rb\nc\rd", 2, ""), ("binary", "\0a\rb", 1, ""):
        tool("console-producer --topic " + name, text, error=error)
        assert tool("get-offsets --topic " + name) == "%s:0:%d\n" % (name, count)


def groups_and_offsets():
    tool("console-producer --topic jobs", "1\n2\n3\n")
    assert tool("get-offsets --topic-partitions jo.*:0-1 --time -2") == "jobs:0:0\n"
    tool("consumer-groups --group w --topic jobs --reset-offsets --to-offset 1 --execute")
    assert tool("consumer-groups --group w --all-topics --reset-offsets --to-latest", error="--execute").split()[4:] == ["w", "jobs", "0", "3"]
    assert tool("consumer-groups --describe --group w").split()[9:15] == ["w", "jobs", "0", "1", "3", "2"]
    assert tool("consumer-groups --describe --group w --verbose").split()[10:17] == ["w", "jobs", "0", "-", "1", "3", "2"]
    tool("consumer-groups --group w --topic jobs: --reset-offsets --to-latest --execute", status=1, error="partition numbers")
    assert re.search(r"^w +Empty", tool("consumer-groups --list --state"), re.M)
    tool("consumer-groups --delete", status=1, error="--all-groups")
    assert "('w') was successful" in tool("consumer-groups --delete --group w")
    assert "w" not in tool("consumer-groups --list").split()


def all_topics_leaves_out_the_partitions_without_a_commit():
    tool("topics --create --topic thirds --partitions 3")
    tool("consumer-groups --group partial --topic thirds:1 --reset-offsets --to-earliest --execute")
    assert tool("consumer-groups --group partial --all-topics --reset-offsets --to-latest --execute").split()[4:] == ["partial", "thirds", "1", "0"]
    assert tool("consumer-groups --group partial --topic thirds --delete-offsets").count("Successful") == 3


def a_share_group_keeps_its_jobs():
    tool("console-producer --topic mail", "1\n")
    broker.cli("groups", "reset-offsets", "senders", "--share", "-t", "mail", "--to-earliest", "--execute")
    for change in "--reset-offsets --to-latest --execute", "--delete-offsets":
        tool("consumer-groups --group senders --topic mail " + change, status=1, error="is a share group")


def acls():
    tool("acls --add --allow-principal User:a --consumer --topic t --group g")
    tool("acls --add --deny-principal User:b --operation Write --topic t")
    before = tool("acls --list")
    assert before.count("User:a") == 3 and "\t(principal=User:b, host=*, operation=WRITE, permissionType=DENY)\n" in before, before
    for line in ("--add --deny-principal User:b --topic ok --topic a,b", "--add --deny-principal User:b --deny-host example --topic t",
                 "--add --allow-principal User:b --deny-host 10.0.0.1 --topic t", "--remove --topic t", "--remove --force",
                 "--add --allow-principal User:b --topic t --resource-pattern-type literal --group g --resource-pattern-type prefixed",
                 "--remove --force --operation Read --topic t"):
        tool("acls " + line, status=1)
    assert tool("acls --list") == before
    tool("acls --remove --force --allow-principal User:a --consumer --topic t --group g")
    assert re.findall("User:.", tool("acls --list")) == ["User:b"]
    tool("acls --add --deny-principal User:c --deny-host 10.0.0.1 --topic pay --resource-pattern-type prefixed")
    assert "User:c, host=10.0.0.1, operation=ALL, permissionType=DENY" in tool("acls --list --topic payroll --resource-pattern-type match")


def the_cluster_is_ready():
    assert tool("cluster cluster-id").split()[2] == tool("metadata-quorum describe --status").split()[1]
    for words, status in ("1 60", 0), ("2 0", 1), ("1 60 -z zookeeper", 1):
        assert subprocess.run(["cub", "kafka-ready", "-b", ":%d" % broker.port, *words.split()], executable=PROGRAM).returncode == status


def an_advertised_address_refuses_connections():
    with reserve_port() as closed:
        lost = Broker("lost", ["advertised.listeners=PLAINTEXT://127.0.0.1:%d" % closed.getsockname()[1]]).start()
        server = ["--bootstrap-server", "127.0.0.1:%d" % lost.port]
        check = ["timeout", "4.9", PROGRAM, "kafka-broker-api-versions", *server]  # a retry would take 5 seconds
        assert any(subprocess.run(check).returncode == 0 for _ in range(5))
        with subprocess.Popen([PROGRAM, "kafka-console-producer", "--topic", "t", *server], stdin=subprocess.PIPE, stderr=subprocess.PIPE) as producer:
            producer.stdin.write(b"one\n")
            producer.stdin.close()
            wait_for(lambda: os.path.exists(lost.dir + "/t-0"), "the producer's topic")
            producer.terminate()
            assert producer.wait(50) == 143 and b"1 of 1 records were not delivered" in producer.stderr.read()
        lost.stop()


def refusals():
    for line, error in (("topics --list --zookeeper z:2181", "use --bootstrap-server"), ("topics --delete", "needs --topic"),
                        ("topics --list --delete", "exactly one"), ("topics --alter --topic c --config a=b", "only to create"),
                        ("configs --alter --user '' --add-config producer_byte_rate=1", "not empty"), ("log-dirs", "penstock du"),
                        ("console-consumer --topic r --formatter x", "not support --formatter"),
                        ("console-producer --topic r --property x=y", "the property x")):
        assert tool(line, status=1, error=error) == ""
    assert "--if-not-exists" in tool("topics --help")


def a_tool_waits_for_the_broker():
    with reserve_port() as holder:
        port = holder.getsockname()[1]
        waiting = subprocess.Popen([PROGRAM, "kafka-topics", "--list", "--bootstrap-server", "127.0.0.1:%d" % port], stderr=subprocess.PIPE)
        assert b"retrying" in waiting.stderr.readline()
        late = Broker("late").start(port)
        assert waiting.wait(60) == 0
        late.stop()


try:
    run(topics, configs, api_versions, records, only_lf_ends_a_line, groups_and_offsets, acls, the_cluster_is_ready, refusals,
        all_topics_leaves_out_the_partitions_without_a_commit, a_share_group_keeps_its_jobs, a_tool_waits_for_the_broker,
        an_advertised_address_refuses_connections)
finally:
    broker.stop()
