"""Transactions and commits of one client, which waits for each."""
import contextlib
import functools

from confluent_kafka import Consumer, Producer, TopicPartition

from tests.bench.features.trial import API, COMMAND, EVERY_INTERFACE, KAFKA, LIBRARY, PATIENCE_S, VALUE, scenario

STEP_RECORDS = 100  # as in library_load.c


def prepare(trial, records):
    """Also creates the coordinators' topics, which happens only once in a broker's life."""
    trial.start()
    trial.command("topics", "create", "in", "out")
    trial.command("produce", "in", "-X", "transactional.id=loop", stdin=VALUE + "\n")
    trial.command("groups", "reset-offsets", "loop", "-t", "in", "--to-earliest", "--execute")
    trial.fill("in", records)


def transactional_producer(trial):
    producer = Producer(trial.kafka_settings(transactional_id="loop"))
    producer.list_topics("out", PATIENCE_S)
    producer.init_transactions(PATIENCE_S)
    return producer


def group_consumer(trial):
    consumer = trial.enter_context(contextlib.closing(Consumer(trial.kafka_settings(group_id="loop", enable_auto_commit=False))))
    consumer.committed([TopicPartition("in", 0)], PATIENCE_S)
    return consumer


def check_committed(trial, offset):
    assert group_consumer(trial).committed([TopicPartition("in", 0)], PATIENCE_S)[0].offset == offset, "the group has another offset"


@scenario(200, KAFKA, COMMAND, LIBRARY)
def transactions(trial, count):
    """The bound has two syncs for each: one for its records, and one for the decision."""
    prepare(trial, 0)
    producer = transactional_producer(trial) if trial.interface == KAFKA else None
    with trial.row("transactions of one record", count, syncs=2 * count, trips=2 * count, starts=count * (trial.interface == COMMAND)):
        if trial.interface == LIBRARY:
            trial.library("transact", count, "out", VALUE)
        for _ in range(count * (trial.interface == COMMAND)):
            trial.command("produce", "out", "-X", "transactional.id=loop", stdin=VALUE + "\n")
        for _ in range(count * (trial.interface == KAFKA)):
            producer.begin_transaction()
            producer.produce("out", VALUE)
            producer.commit_transaction(PATIENCE_S)
    trial.check_records("out", count)


def reset_by_api(trial, offset):
    request = {"to": "offset", "value": offset}
    trial.api("POST", "/groups/loop/offsets", {**request, "execute": True, "digest": trial.api("POST", "/groups/loop/offsets", request)["digest"]})


@scenario(200, *EVERY_INTERFACE)
def commits(trial, count):
    prepare(trial, count)
    consumer = group_consumer(trial)
    commit = {KAFKA: lambda offset: consumer.commit(offsets=[TopicPartition("in", 0, offset)], asynchronous=False),
              COMMAND: lambda offset: trial.command("groups", "reset-offsets", "loop", "-t", "in", "--to-offset", offset, "--execute"),
              API: functools.partial(reset_by_api, trial)}
    with trial.row("commits of one offset", count, syncs=count, trips=count, starts=count * (trial.interface == COMMAND)):
        if trial.interface == LIBRARY:
            trial.library("commit", count)
        else:
            for offset in range(1, count + 1):
                commit[trial.interface](offset)
    check_committed(trial, count)


@scenario(200, KAFKA, LIBRARY)
def transform_loop(trial, count):
    """The offsets can share the records' sync, so the bound has two syncs here too."""
    records = count * STEP_RECORDS
    prepare(trial, records - 1)
    if trial.interface == KAFKA:
        producer, consumer = transactional_producer(trial), group_consumer(trial)
        consumer.assign([TopicPartition("in", 0, 0)])
    with trial.row("consume, transform and produce, in transactions of 100", count, syncs=2 * count, trips=3 * count):
        if trial.interface == LIBRARY:
            trial.library("transform", count, "out", VALUE)
        for _ in range(count * (trial.interface == KAFKA)):
            producer.begin_transaction()
            for message in consumer.consume(STEP_RECORDS, PATIENCE_S):
                producer.produce("out", message.value())
            producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), PATIENCE_S)
            producer.commit_transaction(PATIENCE_S)
    trial.check_records("out", records)
    check_committed(trial, records + 1)  # the first record's marker has an offset
