"""An erasure reads every round and rewrites most packs, so it sends its requests in parallel and repeats few downloads."""
import os
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.copying import WEEK, CopyingBroker
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.stores import HELD, S3Mock

ROUNDS = 24
store = S3Mock()
broker = CopyingBroker("rounds", [*store.settings(), WEEK], environment=store.environment())
broker.url = store.url


def fill_bucket() -> None:
    """The topics share the packs. The store holds each manifest until the next round's records are written. The last pack is large."""
    client = broker.start().client()
    for topic in "public", "cards", "notes":
        create(client, topic)
    for sizes in [[10]] * ROUNDS + [[900000] * 3]:
        store.requests.clear()
        store.fail(HELD, "PUT", "/manifests/")
        wait_for(lambda: any(request.fault == HELD for request in store.requests), "a round")
        assert client.produce("cards", batch([b"private"]))[0] == 0
        assert client.produce("notes", batch([b"intimate"]))[0] == 0
        assert all(client.produce("public", batch([bytes(size)]))[0] == 0 for size in sizes)
        store.release()
    wait_for(lambda: any(len(content) > 2 << 20 and b"private" in content for content in list(store.objects.values())), "the large pack")
    broker.cli("topics", "delete", "cards")
    broker.cli("topics", "delete", "notes")
    broker.stop_completely()


fill_bucket()
OBJECTS, MODIFIED = dict(store.objects), dict(store.modified)


def reset_bucket() -> None:
    store.objects, store.modified, store.requests = dict(OBJECTS), dict(MODIFIED), []


def is_small_pack(key: str) -> bool:
    return "/packs/" in key and len(OBJECTS.get(key, b"")) < 1 << 20


def check_erased() -> None:
    assert not any(b"private" in content for content in store.objects.values())
    assert broker.look("verify").partition("public")["endOffset"] == ROUNDS + 3
    rounds = broker.look("describe", "--rounds").of("round")
    for line in rounds[::len(rounds) // 4]:
        broker.look("verify", "--head", line["id"])


def packs_are_rewritten_in_parallel() -> None:
    reset_bucket()
    store.choose_fault = lambda method, key: HELD if method == "PUT" and is_small_pack(key) else None
    with ThreadPoolExecutor() as pool:
        erasure = pool.submit(broker.look, "erase", "cards", "--execute")
        try:
            wait_for(lambda: len({request.key for request in store.requests if request.fault == HELD}) == 16, "16 uploads at a time")
        finally:
            store.release()
        erasure.result()
    check_erased()


def a_base_is_not_downloaded_for_each_round() -> None:
    reset_bucket()
    broker.look("erase", "cards", "--execute", "--parallel", "2")
    assert max(store.count("GET", key) for key in OBJECTS if "/manifests/" in key) < ROUNDS // 2
    check_erased()


def a_refused_upload_fails_the_erasure_and_the_next_one_completes_it() -> None:
    reset_bucket()
    refused = next(key for key, content in OBJECTS.items() if is_small_pack(key) and b"private" in content)
    store.choose_fault = lambda method, key: (403, "AccessDenied") if (method, key) == ("PUT", refused) else None
    outcome = broker.look("erase", "cards", "--execute", code=1)
    assert "AccessDenied" in outcome.errors and not outcome.lines
    store.release()
    broker.look("erase", "cards", "--execute")
    check_erased()


def room_for_one_upload_is_enough() -> None:
    def take_room(method: str, key: str) -> tuple[int, str] | None:
        if method != "PUT" or "/packs/" not in key:
            return None
        if not room.acquire(blocking=False):
            return 507, "QuotaExceeded"
        time.sleep(0.05)
        room.release()
        return None

    reset_bucket()
    room, store.choose_fault = threading.Lock(), take_room
    broker.look("erase", "cards", "--execute")
    check_erased()
    reset_bucket()
    store.choose_fault = lambda method, key: (507, "QuotaExceeded") if method == "PUT" and is_small_pack(key) else None
    assert "QuotaExceeded" in broker.look("erase", "cards", "--execute", code=1).errors
    store.release()


def start_held_erasure() -> subprocess.Popen:
    """Returns once the store holds all its uploads, which still have the records of the topic notes."""
    reset_bucket()
    shared = {key for key, content in OBJECTS.items() if is_small_pack(key) and b"intimate" in content}
    store.choose_fault = lambda method, key: HELD if method == "PUT" and is_small_pack(key) else None
    erasure = subprocess.Popen([os.path.join(BUILD, "penstock"), "bucket", "erase", "-q", store.url, "cards", "--execute", "--parallel", "64"],
                               env=broker.environment, stderr=subprocess.PIPE, text=True)
    wait_for(lambda: shared <= {request.key for request in store.requests if request.fault == HELD}, "all uploads")
    store.choose_fault = None
    return erasure


def an_unfinished_erasure_excludes_others_until_it_is_repeated() -> None:
    erasure = start_held_erasure()
    try:
        before = dict(store.objects)
        assert "erasure of cards" in broker.look("erase", "notes", "--execute", code=1).errors
        assert store.objects == before
    finally:
        erasure.kill()
        erasure.communicate()
        store.release()
    wait_for(lambda: not any(b"private" in store.objects[key] for key in OBJECTS if is_small_pack(key) and key in store.objects), "the held uploads")
    assert "erasure of cards" in broker.look("erase", "notes", "--execute", code=1).errors
    broker.look("erase", "cards", "--execute")
    broker.look("erase", "notes", "--execute")
    assert not any(b"intimate" in content for content in store.objects.values())
    check_erased()


def the_refusal_names_a_flag_that_has_outlasted_its_topic() -> None:
    """An erasure was killed, its topic's rounds have expired since, and no sweep has deleted the flag."""
    reset_bucket()
    flag = next(iter(OBJECTS)).split("/")[0] + "/erased/" + "B" * 21 + "A"
    store.objects[flag], store.modified[flag] = b"expired", time.time()
    assert "no deleted topic" in broker.look("erase", "expired", "--execute", code=1).errors
    assert flag in broker.look("erase", "cards", "--execute", code=1).errors
    del store.objects[flag]
    broker.look("erase", "cards", "--execute")
    check_erased()


def erasures_that_begin_together_do_not_block_each_other_for_good() -> None:
    """Each has looked for the other's flag before that was stored."""
    reset_bucket()
    store.choose_fault = lambda method, key: HELD if method == "PUT" and "/erased/" in key else None
    with ThreadPoolExecutor() as pool:
        commands = [[os.path.join(BUILD, "penstock"), "bucket", "erase", store.url, topic, "--execute"] for topic in ("cards", "notes")]
        erasures = [pool.submit(subprocess.run, command, env=broker.environment, capture_output=True) for command in commands]
        try:
            wait_for(lambda: len({request.key for request in store.requests if request.fault == HELD}) == 2, "both flags")
        finally:
            store.release()
    for erasure, text in zip(erasures, (b"private", b"intimate")):
        assert erasure.result().returncode == 1 or not any(text in content for content in store.objects.values())
    broker.look("erase", "notes", "--execute")
    broker.look("erase", "cards", "--execute")
    check_erased()


def an_erasure_that_may_have_undone_another_fails() -> None:
    """Its repetition has taken it for interrupted, and so has admitted the other one."""
    erasure = start_held_erasure()
    try:
        broker.look("erase", "cards", "--execute")
        broker.look("erase", "notes", "--execute")
    finally:
        store.release()
    assert "another erasure" in erasure.communicate()[1] and erasure.returncode == 1
    broker.look("erase", "cards", "--execute")
    assert not any(b"intimate" in content for content in store.objects.values())
    check_erased()


run(packs_are_rewritten_in_parallel, a_base_is_not_downloaded_for_each_round, a_refused_upload_fails_the_erasure_and_the_next_one_completes_it,
    room_for_one_upload_is_enough, an_unfinished_erasure_excludes_others_until_it_is_repeated, the_refusal_names_a_flag_that_has_outlasted_its_topic,
    erasures_that_begin_together_do_not_block_each_other_for_good, an_erasure_that_may_have_undone_another_fails)
