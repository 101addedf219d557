"""A directory as an object store. tests/unit/common/store has its I/O errors."""
import concurrent.futures
import contextlib
import os
import tempfile
from pathlib import Path

from tests.harness.batches import crc32c
from tests.harness.penstock import TMP, run, wait_for
from tests.harness.store_driver import LARGE, Store, check_store, fails


def new_root() -> Path:
    return Path(tempfile.mkdtemp(dir=TMP)).resolve()


def a_directory_is_a_store():
    root = new_root()
    with Store("file://%s/" % root) as store:
        check_store(store)
    assert list(root.rglob("*")) == [root / ".uploads"]
    for url in ("file://relative", "file:///", "file:/path"):
        fails(lambda url=url: Store(url), "PST_INVALID", "file:///")


def a_large_object_is_written_in_blocks():
    content, root = (LARGE * 7)[:(2 << 20) - 2], new_root()
    with Store("file://%s" % root) as store:
        store.put("large", content, "tail", crc32c(content + b"tail"))
    assert (root / "large").read_bytes() == content + b"tail"


def only_the_owner_of_the_root_can_read():
    root = new_root()
    if os.geteuid() == 0:
        os.chown(root, 1234, 1234)
    with Store("file://%s" % root) as store:
        store.put("a/b/c")
    assert {(path.stat().st_mode & 0o077, path.stat().st_uid) for path in root.rglob("*")} == {(0, root.stat().st_uid)}


def a_missing_or_unmounted_root_is_not_an_empty_store():
    def every_call_fails(text):
        for call in (store.put, store.get, store.keys, store.delete):
            fails(lambda call=call: call("a/b"), "PST_IO", text, "mount")

    root = new_root() / "store"
    with Store("file://%s" % root) as store:
        every_call_fails("does not exist")
        root.mkdir()
        store.put("a/b")
        away = root.rename(root.with_name("away"))
        root.mkdir()
        every_call_fails("lost its content")
        fails(lambda: store.keys(""), "PST_IO", "lost its content")
        away.rename(root)
        assert store.keys() == ["a/b"]


def a_killed_upload_leaves_no_object_and_is_removed_later():
    root = new_root()
    store = Store("file://%s" % root)
    store.call("rates", 1000, 1000)
    store.file.write_bytes(LARGE)
    store.send("put", "a", store.file, 0, len(LARGE), "", "")
    wait_for(lambda: any(path.stat().st_size for path in root.glob(".uploads/*")), "the upload begins")
    store.process.kill()
    store.process.wait()
    [abandoned] = root.glob(".uploads/*")
    for is_old in (False, True):
        os.utime(abandoned, (0, 0) if is_old else None)
        with Store("file://%s" % root) as store:
            store.put("b")
            assert store.keys() == ["b"] and abandoned.exists() != is_old


def an_upload_begins_again_if_an_erasure_removes_its_file():
    """If the upload ends before the test has removed its file, the test begins another one."""
    def has_removed_a_file() -> bool:
        removed = []
        (root / "a").unlink(missing_ok=True)
        upload = pool.submit(store.put, "a", LARGE)
        wait_for(lambda: upload.done() or any(root.glob(".uploads/*")), "the upload begins")
        for path in list(root.glob(".uploads/*")):
            with contextlib.suppress(FileNotFoundError):
                path.unlink()
                removed.append(path)
        upload.result()
        return bool(removed)

    root = new_root()
    with Store("file://%s" % root) as store, concurrent.futures.ThreadPoolExecutor() as pool:
        store.call("rates", 2 * len(LARGE), 2 * len(LARGE))
        wait_for(has_removed_a_file, "a removal during an upload", 120)
    assert (root / "a").read_bytes() == LARGE


run(a_directory_is_a_store, only_the_owner_of_the_root_can_read, a_missing_or_unmounted_root_is_not_an_empty_store,
    a_large_object_is_written_in_blocks, a_killed_upload_leaves_no_object_and_is_removed_later,
    an_upload_begins_again_if_an_erasure_removes_its_file)
