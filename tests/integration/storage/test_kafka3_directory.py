"""A directory of Kafka 3 stays readable for that release, or is refused untouched. cluster/scenarios/test_kafka3_and_back.py runs Kafka itself."""
import shutil
import subprocess
from pathlib import Path

from tests.harness import kafka_data
from tests.harness.admin import create
from tests.harness.batches import CONTROL, batch, split_batches
from tests.harness.old_situations import NOTHING_EXPIRES, left_by
from tests.harness.penstock import BUILD, TMP, Broker, run

# The highest version of each type of record in Kafka 3.6, if it is not 0.
VERSIONS_OF_3_6 = {0: 2, 17: 1}
LAST_TYPE_OF_3_6, FEATURE_LEVEL = 26, 12
kafka_data.unpack("kafka3", TMP)


def too_new_records(broker: Broker) -> list[bytes]:
    folder = Path(broker.dir, "__cluster_metadata-0")
    values = [record.value for path in (*folder.glob("*.log"), *folder.glob("*.checkpoint"))
              for one in split_batches(path.read_bytes()) if not one.attributes & CONTROL for record in one.records]
    assert values
    return [value for value in values if value[1] > LAST_TYPE_OF_3_6 or value[2] > VERSIONS_OF_3_6.get(value[1], 0)
            or value[1] == FEATURE_LEVEL and b"metadata.version" not in value]


def the_log_and_the_snapshots_keep_their_versions() -> None:
    for name, settings in ("logged", []), ("saved", ["metadata.log.max.record.bytes.between.snapshots=1"]):
        broker = Broker("3.6", [*settings, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"]).start()
        broker.cli("queues", "create", name)
        assert broker.client().produce(name, batch([b"job"])) == (0, 0)
        broker.cli("consume", "--share", name, name, "-c", "1")
        assert broker.restart().client().read_all("events") == [b"from Kafka"]
        broker.stop()
        assert not too_new_records(broker)


def kafka_3_6_directory_after_0_6(broker: Broker) -> None:
    shutil.copytree(Path(kafka_data.unpack("kafka3", TMP + "/unused")).with_name("3.6"), broker.dir)
    create(broker.start().client(), "later")
    broker.kill()


def a_start_repairs_the_records_that_release_0_6_wrote() -> None:
    broker = left_by(kafka_3_6_directory_after_0_6, Broker("repaired", NOTHING_EXPIRES))
    assert too_new_records(broker)
    assert [broker.start().client().read_all("events"), broker.client().read_all("later")] == [[b"from Kafka"], []]
    broker.stop()
    assert not too_new_records(broker)


def another_spelling_of_the_cluster_id_causes_no_warning() -> None:
    for end, is_warned in ("k", False), ("w", True):
        broker = Broker("3.6", ["penstock.cluster.id=MkU3OEVBNTcwNTJENDM2Q" + end]).start()
        broker.stop()
        assert (" cluster.id " in broker.text()) == is_warned


def an_upgrade_of_the_features_allows_newer_records() -> None:
    broker = Broker("3.6").start()
    broker.cli("cluster", "upgrade", "--execute")
    create(broker.client(), "later")
    assert broker.client().produce("later", batch([b"one"])) == (0, 0)
    assert broker.restart().client().read_all("later") == [b"one"]
    broker.stop()
    assert too_new_records(broker)


def assert_refused_untouched(broker: Broker, reason: str) -> None:
    def contents() -> dict:
        return {path: path.is_file() and path.read_bytes() for path in Path(broker.dir).rglob("*")}

    before = contents()
    assert broker.launch().process.wait(60) == 1
    assert contents() == before
    assert reason in broker.text()


def a_directory_of_zookeeper_mode_is_refused() -> None:
    broker = Broker("zookeeper")
    Path(broker.dir, "events-0").mkdir(parents=True)
    Path(broker.dir, "meta.properties").write_text("version=0\nbroker.id=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n")
    assert_refused_untouched(broker, "ZooKeeper")


def an_older_kafka_is_refused() -> None:
    for release in "3.2", "3.4":
        assert_refused_untouched(Broker(release), "a Kafka before 3.5")


def an_old_level_under_a_newer_kafka_is_served() -> None:
    broker = Broker("3.4-under-3.9")
    for _ in range(2):
        assert broker.start().client().read_all("events") == [b"from Kafka"]
        broker.stop()
        Path(broker.dir, "metadata.copy").unlink()


def a_missing_folder_is_reported_although_the_metadata_names_no_directory() -> None:
    first, second = TMP + "/3.6", TMP + "/second"
    broker = Broker("3.6", ["log.dirs=%s,%s" % (first, second)]).start()
    create(broker.client(), "far")
    assert broker.client().produce("far", batch([b"one"])) == (0, 0)
    broker.stop()
    shutil.rmtree(second + "/far-0")
    forecast = subprocess.run([BUILD + "/penstock", "recover", "--dry-run", first, second], capture_output=True, text=True)
    assert forecast.returncode == 1 and "far-0: start empty" in forecast.stdout, forecast
    broker = Broker("3.6").start()
    broker.stop()
    assert " partition.lost topic=far " in broker.text()


def a_directory_that_an_earlier_release_has_used_is_served_and_repaired() -> None:
    broker = Broker("3.4-used")
    Path(broker.dir, "metadata.copy").unlink()  # the first releases wrote none
    assert too_new_records(broker)
    for _ in range(2):
        assert broker.start().client().read_all("events") == [b"from Kafka"]
        broker.stop()
        assert not too_new_records(broker)


run(the_log_and_the_snapshots_keep_their_versions, another_spelling_of_the_cluster_id_causes_no_warning,
    a_missing_folder_is_reported_although_the_metadata_names_no_directory, an_upgrade_of_the_features_allows_newer_records,
    a_directory_of_zookeeper_mode_is_refused, an_older_kafka_is_refused, an_old_level_under_a_newer_kafka_is_served,
    a_directory_that_an_earlier_release_has_used_is_served_and_repaired, a_start_repairs_the_records_that_release_0_6_wrote)
