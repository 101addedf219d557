"""The topic _schemas loses records, and their ids still go to no other schema."""
import os
import shutil
import subprocess
from pathlib import Path

from tests.harness.penstock import BUILD, Broker, run
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker
from tests.harness.schemas import Schemas


def start_with_two_schemas(name):
    broker = Broker(name, http=True).start()
    api = Schemas(broker)
    assert (api.register("first", '"int"'), api.register("second", '"long"')) == (1, 2)
    return broker, api, Path(broker.dir, "_schemas-0", "%020d.log" % 0)


def change_last_batch(segment):
    segment.write_bytes(segment.read_bytes().replace(b"long", b"lung"))


def lost_ids_are_reported_and_skipped():
    harms = [change_last_batch, lambda segment: os.truncate(segment, 0), lambda segment: shutil.rmtree(segment.parent)]
    for number, harm in enumerate(harms):
        broker, api, segment = start_with_two_schemas("lost%d" % number)
        broker.kill()
        broker.lose_journal()
        harm(segment)
        broker.start()
        assert api.register("third", '"float"') == 3 and broker.has_logged("registry.lost")
        api.do("PUT", "/mode/second", {"mode": "IMPORT"})
        assert api.register("second", '"long"', id=2, version=1) == 2
        broker.stop()


def without_a_loss_the_log_is_read_only_once():
    broker, api, _ = start_with_two_schemas("once")
    broker.restart()
    assert api.register("third", '"float"') == 3 and len(api.get("/subjects")) == 3
    assert len(broker.logged_lines(" registry.loaded ")) == 1
    broker.stop()


def a_damaged_file_is_written_again():
    broker, api, _ = start_with_two_schemas("file")
    broker.stop()
    file = Path(broker.dir, "penstock-last-schema-id")
    for text in ("", "7x\n", "4294967303\n"):
        file.write_text(text)
        broker.start()
        assert api.get("/next-id") == {"nextId": 3} and broker.has_logged("registry.last_id") and not broker.has_logged("registry.lost")
        broker.stop()
        assert file.read_text() == "2\n"


def a_failed_write_of_the_file_is_reported_and_keeps_the_old_id() -> None:
    broker = Broker("unwritten", http=True, faults=True).start()
    api, file = Schemas(broker), Path(broker.dir, "penstock-last-schema-id")
    assert api.register("first", '"int"') == 1
    for schema_id, (schema, error) in enumerate([('"long"', "ENOSPC"), ('"float"', "EIO")], 2):
        broker.fail("*", file.name, error)
        assert api.register(error, schema) == schema_id
        assert file.read_text() == "1\n"
    assert broker.has_logged("registry.last_id")
    broker.work()
    assert api.register("last", '"double"') == 4
    assert file.read_text() == "4\n"
    broker.stop()


def the_registry_works_after_its_last_batch_was_given_up():
    broker, api, segment = start_with_two_schemas("accepted")
    broker.stop()
    change_last_batch(segment)
    broker.start()
    assert api.offer("third", '"float"')[0] == 50001
    broker.stop()
    subprocess.run([os.path.join(BUILD, "penstock"), "recover", "--accept-loss", segment.parent], check=True, capture_output=True)
    broker.start()
    assert api.get("/subjects") == ["first"] and api.register("third", '"float"') == 3
    broker.stop()


def a_bucket_that_is_older_than_the_topic_skips_ids_too():
    broker = BackedUpBroker("bucket", KEEP_ROUNDS, http=True).start()
    api = Schemas(broker)
    broker.remember_bucket()
    assert api.register("first", '"int"') == 1
    broker.stop()
    broker.come_back("--head", broker.remembered_round)
    api.do("PUT", "/config", {"compatibility": "FULL"})
    broker.stop()
    broker.start()
    assert api.register("second", '"long"') == 100001 and not broker.has_logged("registry.lost")
    broker.kill()


run(lost_ids_are_reported_and_skipped, a_damaged_file_is_written_again, the_registry_works_after_its_last_batch_was_given_up,
    a_failed_write_of_the_file_is_reported_and_keeps_the_old_id, a_bucket_that_is_older_than_the_topic_skips_ids_too,
    without_a_loss_the_log_is_read_only_once)
