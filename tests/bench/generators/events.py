"""Varied JSON records of about 380 bytes, in batches that are compressed as Kafka's Java producer does it."""
import ctypes
import functools
import gzip
import json
import random
import struct
import time
import uuid
from collections.abc import Callable
from ctypes import byref, c_size_t, c_void_p
from typing import NamedTuple

from tests.harness.batches import batch, record
from tests.harness.decompression import CODECS

POOL_BYTES = 2 << 20  # of different batches, so that the CPU cannot learn a codec's branches
SNAPPY_HEAD, SNAPPY_BLOCK_BYTES = b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1), 32768
ZSTD_CONTINUE, ZSTD_END = 0, 2
LIBRARIES = {"gzip": "libdeflate.so.0", "snappy": "libsnappy.so.1", "zstd": "libzstd.so.1"}


class Pool(NamedTuple):
    batches: list[bytes]
    records: int  # in each batch
    pieces: list[bytes]  # the inputs of the codec, of all batches


class ZstdBuffer(ctypes.Structure):
    _fields_ = [("at", ctypes.c_char_p), ("size", c_size_t), ("position", c_size_t)]


@functools.cache
def events() -> list[bytes]:
    dice = random.Random(1)
    words = ["".join(dice.choices("etaoinshrdlucmfwyp", k=dice.randint(3, 9))) for _ in range(500)]
    return [json.dumps({
        "id": str(uuid.UUID(int=dice.getrandbits(128))), "time": 1700000000000 + index * 37 + dice.randrange(30),
        "type": dice.choice(["view", "click", "cart", "order", "refund"]),
        "user": {"id": dice.randrange(10 ** 7), "name": " ".join(dice.choices(words, k=2)), "country": dice.choice(["DE", "US", "IN", "BR"])},
        "url": "https://shop.example.com/" + "/".join(dice.choices(words, k=3)),
        "items": [{"sku": "%06X" % dice.getrandbits(24), "count": dice.randint(1, 5), "price": dice.randrange(20000) / 100}
                  for _ in range(dice.randint(1, 4))],
        "note": " ".join(dice.choices(words, k=dice.randint(4, 14)))}, separators=(",", ":")).encode() for index in range(POOL_BYTES // 400)]


@functools.cache
def library(codec: str) -> ctypes.CDLL:
    return ctypes.CDLL(LIBRARIES[codec])


@functools.cache
def context(codec: str, constructor: str) -> c_void_p:
    create = getattr(library(codec), constructor)
    create.restype = c_void_p
    return c_void_p(create())


def zstd_stream(plain: bytes) -> bytes:
    """A stream does not declare its size."""
    out = ctypes.create_string_buffer(2 * len(plain))
    source, target = ZstdBuffer(plain, len(plain)), ZstdBuffer(ctypes.addressof(out), len(out))
    for step in (ZSTD_CONTINUE, ZSTD_END):
        library("zstd").ZSTD_compressStream2(context("zstd", "ZSTD_createCCtx"), byref(target), byref(source), step)
    return out.raw[:target.position]


def snappy_block(plain: bytes) -> bytes:
    out, size = ctypes.create_string_buffer(2 * SNAPPY_BLOCK_BYTES), c_size_t(2 * SNAPPY_BLOCK_BYTES)
    library("snappy").snappy_compress(plain, c_size_t(len(plain)), out, byref(size))
    return out.raw[:size.value]


def compress(codec: str, plain: bytes) -> tuple[bytes, list[bytes]]:
    """Returns the body of a batch, and the codec's inputs in it."""
    if codec == "snappy":
        blocks = [snappy_block(plain[at:at + SNAPPY_BLOCK_BYTES]) for at in range(0, len(plain), SNAPPY_BLOCK_BYTES)]
        return SNAPPY_HEAD + b"".join(struct.pack(">i", len(block)) + block for block in blocks), blocks
    body = gzip.compress(plain, 6) if codec == "gzip" else zstd_stream(plain) if codec == "zstd" else plain
    return body, [body]


@functools.cache
def pool(codec: str, records: int) -> Pool:
    made = Pool([], records, [])
    for first in range(0, len(events()) - records + 1, records)[:100]:
        values = events()[first:first + records]
        body, pieces = compress(codec, b"".join(record(index, None, value) for index, value in enumerate(values)))
        made.batches.append(batch(values, records=body, attributes=CODECS.index(codec)))
        made.pieces.extend(pieces)
    return made


def decoder(codec: str) -> Callable[[bytes], bool]:
    """Returns a function that decompresses one piece, and tells whether that has succeeded."""
    out, room, used = ctypes.create_string_buffer(POOL_BYTES), c_size_t(POOL_BYTES), library(codec)
    if codec == "gzip":
        state = context(codec, "libdeflate_alloc_decompressor")
        return lambda piece: used.libdeflate_gzip_decompress(state, piece, c_size_t(len(piece)), out, room, byref(c_size_t())) == 0
    if codec == "zstd":
        state = context(codec, "ZSTD_createDCtx")
        return lambda piece: used.ZSTD_decompressDCtx(state, out, room, piece, c_size_t(len(piece))) > 0
    return lambda piece: used.snappy_uncompress(piece, c_size_t(len(piece)), out, byref(c_size_t(POOL_BYTES))) == 0


def codec_us(codec: str, records: int, rounds: int = 50) -> float:
    """Returns the CPU time per record of decompression alone."""
    batches, decode = pool(codec, records), decoder(codec)
    began = time.thread_time()
    assert all(decode(piece) for piece in batches.pieces * rounds)
    return (time.thread_time() - began) * 1e6 / (rounds * records * len(batches.batches))
