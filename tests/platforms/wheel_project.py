"""A user's tests. The script `wheel` copies them out of the checkout, and runs them with the installed wheel."""
import os, select, socket, subprocess, sys, threading, urllib.request

import pytest
from confluent_kafka import Consumer, Producer
from penstock import Broker, PenstockError

pytestmark = pytest.mark.penstock(settings={"num.partitions": 2, "auto.create.topics.enable": True})


def connect(port):
    return socket.create_connection(("127.0.0.1", port), timeout=60)


@pytest.mark.parametrize("value", ["first\n", "second\n"])
def test_each_test_has_an_empty_broker(penstock_broker, value):
    penstock_broker.run("produce", "-t", "orders", input=value)
    assert penstock_broker.run("consume", "orders", "-o", "beginning", "-e") == value


@pytest.mark.penstock(settings={"num.partitions": 5}, topics={"orders": 3})
def test_a_transaction_reaches_a_group(penstock_broker):
    address = {"bootstrap.servers": penstock_broker.bootstrap_servers}
    producer = Producer({**address, "transactional.id": "shop"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("orders", "apples")
    producer.produce("audit", "sold")
    producer.commit_transaction(60)
    topics = producer.list_topics(timeout=60).topics
    assert [len(topics[name].partitions) for name in ("orders", "audit")] == [3, 5]
    consumer = Consumer({**address, "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    assert consumer.poll(60).value() == b"apples"
    consumer.close()


@pytest.mark.parametrize("end", [Broker.stop, Broker.kill])
@pytest.mark.penstock(topics={"orders": 1})
def test_a_restart_keeps_the_port_and_the_data(penstock_broker, end):
    penstock_broker.run("produce", "-t", "orders", input="kept\n")
    end(penstock_broker)
    with pytest.raises(ConnectionRefusedError):
        connect(penstock_broker.port)
    penstock_broker.start()
    assert penstock_broker.run("consume", "orders", "-o", "beginning", "-e") == "kept\n"


def test_the_users_profile_is_not_used(penstock_broker, monkeypatch):
    monkeypatch.setenv("PENSTOCK_PROFILE", "production")
    penstock_broker.create_topic("prices", settings={"cleanup.policy": "compact"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(penstock_broker.http_url + "/api/v1/topics") as response:
        assert b"prices" in response.read()


@pytest.mark.parametrize("users", [{}, {"alice": "secret"}])
def test_commands_find_the_brokers_registry(users):
    with Broker(users=users) as broker:
        broker.run("schemas", "register", "counts-value", "-", "--type", "avro", input='"int"')
        assert "counts-value" in broker.run("schemas", "list")


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
@pytest.mark.penstock(users={"alice.b-c": 'a "b\\'}, settings={"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
def test_users_log_in_and_need_their_acls(penstock_broker, mechanism):
    def create_topic(password):
        login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=" + mechanism, "sasl.username=alice.b-c", "sasl.password=" + password]
        penstock_broker.run("topics", "create", "orders", "-b", penstock_broker.bootstrap_servers, *(word for each in login for word in ("-X", each)))

    with pytest.raises(PenstockError, match="(?i)authoriz"):
        create_topic('a "b\\')
    penstock_broker.run("acls", "allow", "alice.b-c", "all", "topic", "orders")
    with pytest.raises(PenstockError, match="(?i)authentic"):
        create_topic("wrong")
    create_topic('a "b\\')


def test_mistakes_are_explained(penstock_broker):
    with pytest.raises(PenstockError, match="did you mean 'num.partitions'"), Broker({"num.partition": 3}):
        pass
    with pytest.raises(PenstockError, match="num.partitions"), Broker({"num.partitions": "many"}):
        pass
    with pytest.raises(PenstockError, match="topics failed"), Broker(topics={"no spaces": 1}):
        pass
    with pytest.raises(ValueError, match="Remove listeners"):
        Broker({"listeners": "PLAINTEXT://127.0.0.1:0"})
    with pytest.raises(PenstockError, match="already started"):
        penstock_broker.start()
    penstock_broker.close()
    with pytest.raises(PenstockError, match="is closed"):
        penstock_broker.start()


def test_the_broker_outlives_the_thread_that_started_it(penstock_broker):
    penstock_broker.stop()
    thread = threading.Thread(target=penstock_broker.start)
    thread.start()
    thread.join()
    penstock_broker.create_topic("orders")


def test_the_broker_ends_when_python_is_killed():
    script = "import penstock\nwith penstock.Broker() as broker:\n    print(broker.port, flush=True)\n    input()"
    with subprocess.Popen([sys.executable, "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as python:
        with connect(int(python.stdout.readline())) as connection:
            python.kill()
            assert select.select([connection], [], [], 60)[0]


def test_the_commands_are_installed():
    for name in ("penstock", "penstockd"):
        assert subprocess.check_output([os.path.join(sys.prefix, "bin", name), "--version"], text=True).startswith(name)


def test_that_fails_on_purpose(penstock_broker):
    pytest.fail("the report must show the broker's log")
