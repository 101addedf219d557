"""`penstock apply` with many changes of one kind, which share their requests."""
import json
import os
import subprocess

from tests.harness.batches import batch
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, Broker, run

NAMES = ["t%02d" % number for number in range(40)]  # a broker commits the first 16 topics of a request by themselves


def apply(broker, topics, *flags):
    return subprocess.run([os.path.join(BUILD, "penstock"), "apply", "-", "-J", *flags, "-b", "127.0.0.1:%d" % broker.port],
                          input=json.dumps({"topics": topics}), text=True, capture_output=True, timeout=120)


def texts_of(done):
    return [json.loads(line)["text"] for line in done.stdout.splitlines()]


def the_report_tells_which_changes_of_a_request_were_made():
    broker = Broker("partly", faults=True).start()
    topics = [{"name": name, "partitions": 1} for name in NAMES]
    planned = texts_of(apply(broker, topics))
    broker.fail("pwritev", "__cluster_metadata-0/*.log", "ENOSPC", after=1)
    done = apply(broker, topics, "--execute")
    broker.work()
    left = texts_of(apply(broker.restart(), topics))
    assert done.returncode == 1 and texts_of(done) and left and texts_of(done) + left == planned, done
    assert all("cannot create %s:" % text in done.stderr for text in left), done
    broker.stop()


def linked_topics_are_created_grown_and_deleted_in_a_safe_order():
    def topics(partitions):
        links = {"a": {"penstock.deliver.to": "m"}, "b": {"penstock.copy.of": "m"}, "m": {},
                 "y": {"penstock.copy.of": "m"}, "z": {"penstock.deliver.to": "m"}}
        return [{"name": name + suffix, "partitions": partitions, "config": {key: other + suffix for key, other in config.items()}}
                for name, config in links.items() for suffix in "12"]

    broker = Broker("linked").start()
    for wanted, flags in (topics(1), ()), (topics(2), ()), ([], ("--delete", "topics")):
        done = apply(broker, wanted, "--execute", *flags)
        assert done.returncode == 0 and texts_of(done) and not texts_of(apply(broker, wanted, *flags)), done
    broker.stop()


def topics_with_too_many_default_partitions_for_one_request_are_split_in_halves():
    broker = Broker("halves", ["num.partitions=300"], http=True, faults=True).start()
    broker.fail("pwritev", "__cluster_metadata-0/*.log", "ENOSPC")  # so that no folders are made
    done = apply(broker, [{"name": name} for name in NAMES], "--execute")
    assert done.stderr.count("no space left") == len(NAMES), done
    assert scrape(broker)['penstock_request_seconds_count{api="CreateTopics"}'] == len(NAMES) + 3  # each is validated alone
    broker.work()
    broker.stop()


def only_a_limit_on_the_size_makes_the_broker_describe_its_disks():
    """It visits all partitions for that, so one such request for each topic would take quadratic time."""
    def descriptions_after(config):
        assert apply(broker, [{"name": name, "partitions": 1, "config": config} for name in NAMES[:3]], "--execute").returncode == 0
        return scrape(broker).get('penstock_request_seconds_count{api="DescribeLogDirs"}', 0)

    broker = Broker("retention", http=True).start()
    assert descriptions_after({}) == descriptions_after({"retention.ms": "1d"}) == descriptions_after({"retention.bytes": "1000000000"}) - 1
    broker.stop()


def topics_that_share_a_description_of_the_disks_get_their_own_warnings():
    broker = Broker("sizes").start()
    assert apply(broker, [{"name": name, "partitions": 1} for name in NAMES[:3]], "--execute").returncode == 0
    for name, size in zip(NAMES, (10, 10, 100000), strict=False):
        assert broker.client().produce(name, batch([b"x" * size] * 4))[0] == 0
    done = apply(broker, [{"name": name, "partitions": 1, "config": {"retention.bytes": "250000"}} for name in NAMES[:3]])
    assert [line.split("delete ")[1] for line in done.stderr.splitlines() if "warning" in line] == ["about 2 records of t02"], done
    broker.stop()


def topics_that_grow_share_one_list_of_the_groups():
    def lists_after(partitions, *flags):
        assert apply(broker, [{"name": name, "partitions": partitions} for name in NAMES[:5]], *flags).returncode == 0
        return scrape(broker).get('penstock_request_seconds_count{api="ListGroups"}', 0)

    broker = Broker("groups", http=True).start()
    before = lists_after(1, "--execute")
    assert lists_after(2) == before + 1
    assert lists_after(2, "--execute") == before + 3  # the change does not rely on what the validation has read
    broker.stop()


run(the_report_tells_which_changes_of_a_request_were_made, linked_topics_are_created_grown_and_deleted_in_a_safe_order,
    only_a_limit_on_the_size_makes_the_broker_describe_its_disks, topics_that_share_a_description_of_the_disks_get_their_own_warnings,
    topics_that_grow_share_one_list_of_the_groups, topics_with_too_many_default_partitions_for_one_request_are_split_in_halves)
