"""Calls the broker's object store without a broker, and checks what every kind of store must do."""
import os
import random
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests.harness.batches import crc32c
from tests.harness.penstock import BUILD, TMP
from tests.harness.stores import SECRET, clean_environment

LARGE = random.Random(1).randbytes(300_000)  # enough for the store to prefer a CRC to MD5


class StoreError(Exception):
    pass


def fails(call: Callable[[], object], *parts: str) -> str:
    """Returns the error: its status, text and advice."""
    try:
        call()
    except StoreError as error:
        text = str(error)
    else:
        raise AssertionError("no error with %s" % (parts,))
    assert all(part in text for part in parts) and SECRET not in text, text
    return text


class Store:
    def __init__(self, url: str, environment: dict[str, str] | None = None, timeout_ms: int = 60000, key: tuple[str, str] = ("", ""),
                 asks_instance: bool = False):
        assert url.startswith("file:") or "127.0.0.1:" in environment["AWS_ENDPOINT_URL"]
        self.process = subprocess.Popen([os.path.join(BUILD, "store-driver"), url, str(timeout_ms), *key, str(int(asks_instance))],
                                        env=environment or clean_environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.file = Path(TMP, "transfer-%d" % self.process.pid)
        self.receive()

    def __enter__(self) -> "Store":
        return self

    def __exit__(self, *_) -> None:
        self.process.stdin.close()
        assert self.process.wait() == 0

    def send(self, *fields: object) -> None:
        print(*fields, sep="\t", file=self.process.stdin, flush=True)

    def receive(self) -> list[str]:
        lines: list[str] = []
        for line in self.process.stdout:
            if line == "=\n":
                return lines
            if line.startswith("="):
                raise StoreError(line[1:-1])
            lines.append(line[:-1])
        raise AssertionError("the driver ended with %d" % self.process.wait())

    def call(self, *fields: object) -> list[str]:
        self.send(*fields)
        return self.receive()

    def put(self, key: str, content: bytes = b"", tail: str = "", crc: int | str = "") -> None:
        self.file.write_bytes(b"before" + content + b"after")
        self.call("put", key, self.file, len("before"), len(content), tail, crc)

    def get(self, key: str, position: int = 0, length: int = -1) -> bytes:
        self.crc = int(self.call("get", key, self.file, position, length)[0])
        return self.file.read_bytes()

    def keys(self, prefix: str = "", after: str = "", is_shallow: bool = False) -> list[str]:
        return [line.split("\t")[0] for line in self.call("list", prefix, after, int(is_shallow))]

    def delete(self, key: str) -> None:
        self.call("delete", key)


def check_objects(store: Store) -> None:
    whole = LARGE + b"tail"
    crc = crc32c(whole)
    for known in (crc, ""):
        store.put("o/large", LARGE, "tail", known)
        assert store.get("o/large") == whole and store.crc == crc
    assert store.get("o/large", 7, 100) == whole[7:107]
    assert store.get("o/large", len(LARGE)) == b"tail"
    for position, length in ((len(LARGE), 5), (len(whole), -1), (len(whole) + 1, 1), (-1, 1), (2**63 - 1, 2)):
        fails(lambda position=position, length=length: store.get("o/large", position, length), "PST_OUT_OF_RANGE")
    _, size, modified_ms = store.call("list", "o/", "", 0)[0].split("\t")
    assert int(size) == len(whole) and abs(int(modified_ms) / 1000 - time.time()) < 600

    fails(lambda: store.put("o/bad", LARGE, "tail", crc ^ 1), "PST_CORRUPT", "local disk")
    fails(lambda: store.put("o/bad", b"small", "", 1), "PST_CORRUPT")
    fails(lambda: store.call("put", "o/bad", store.file, 0, len(LARGE), "", ""), "PST_CORRUPT", "too short")
    fails(lambda: store.get("o/bad"), "PST_NOT_FOUND", "/o/bad")
    store.put("o/large")
    assert store.get("o/large") == b""
    for _ in range(2):
        store.delete("o/large")


def check_listings(store: Store) -> None:
    keys = ["t/a-b/1", "t/a.b/1", "t/a/1", "t/a/2/x", "t/a/3", "t/a0", "t/b &<'\"+=%41é", "u"]
    for key in reversed(keys):
        store.put(key, key.encode())
    assert store.keys() == keys, store.keys()
    assert store.keys("t/a") == keys[:6]
    assert store.keys("t/a/", "a") == keys[2:5]
    assert store.keys("none/") == []
    assert store.keys("t/", is_shallow=True) == ["t/a-b/", "t/a.b/", "t/a/", *keys[5:7]]
    assert store.keys("t/", "t/a.b/", is_shallow=True) == ["t/a/", *keys[5:7]]
    for index, key in enumerate(keys):
        assert store.keys("", key) == keys[index + 1:], (key, store.keys("", key))
    for key in keys:
        assert store.get(key) == key.encode()
        store.delete(key)
    assert store.keys() == []


def check_store(store: Store) -> None:
    """The store must be empty, and is empty again afterwards."""
    check_objects(store)
    check_listings(store)
    for key in ("", "/a", "a/", "a//b", "../a", "a/./b", "a/..", ".uploads/a", "a" * 1025):
        for call in (store.put, store.get, store.delete):
            fails(lambda call=call, key=key: call(key), "PST_INVALID")
    fails(lambda: store.keys("../"), "PST_INVALID")
