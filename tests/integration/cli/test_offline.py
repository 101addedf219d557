"""The commands that read a data directory without a broker: dump --verify, recover --dry-run, du.

They accept Apache Kafka's files, find each kind of damage, and predict what a start of the daemon does."""
import hashlib, json, os, subprocess, tarfile

from tests import ROOT
from tests.harness.penstock import BUILD, TMP, Broker, run

PROGRAM = os.path.join(BUILD, "penstock")
SEGMENT = "00000000000000000000.log"


def penstock(*arguments, status=0):
    """Returns both output streams of a run that must exit with this status."""
    result = subprocess.run([PROGRAM, *arguments], capture_output=True, text=True, timeout=300)
    assert result.returncode == status, "%s: status %d: %s%s" % (arguments, result.returncode, result.stdout[-2000:],
                                                                 result.stderr[-2000:])
    return result.stdout, result.stderr


def objects(*arguments, **options):
    return [json.loads(line) for line in penstock(*arguments, "-J", **options)[0].splitlines()]


def unpack(name):
    folder = os.path.join(TMP, "%s-%d" % (name, len(os.listdir(TMP))))
    with tarfile.open(os.path.join(ROOT, "tests/vectors/kafka-data", name + ".tar.xz")) as archive:
        archive.extractall(folder)
    return os.path.join(folder, "data")


def digest(directory):
    total = hashlib.sha256()
    for folder, folders, names in os.walk(directory):
        folders.sort()
        for name in sorted(names):
            path = os.path.join(folder, name)
            info = os.stat(path)
            with open(path, "rb") as f:  # the beginning is enough: each index ends in 10 MB of zeros
                total.update(("%s %d %d " % (path, info.st_size, info.st_mtime_ns)).encode() + f.read(1 << 16))
    return total.digest()


def change(path, position, data):
    with open(path, "r+b") as f:
        f.seek(position, os.SEEK_END if position < 0 else os.SEEK_SET)
        f.write(data)


def kafkas_files_have_no_problems():
    for name in ("clean", "killed"):
        data = unpack(name)
        before = digest(data)
        out, _ = penstock("dump", "--verify", data)
        assert "all is well" in out, out
        found = objects("recover", "--dry-run", data)
        assert len(found) == 120 and all(p["outcome"] != "refused" and p["cutBytes"] == 0 for p in found), found
        assert digest(data) == before, "looking at %s has changed it" % name


def each_damage_is_found_and_named():
    damages = [
        ("codec-none-0/" + SEGMENT, lambda p: change(p, 100, b"\xff\xff"), "the CRC does not match"),
        ("codec-gzip-1/" + SEGMENT, lambda p: os.truncate(p, os.path.getsize(p) - 7), "are not a batch"),
        ("codec-lz4-0/00000000000000000000.index", lambda p: change(p, 4, b"\0\0\0\x09"), "no batch at byte 9"),
        ("codec-zstd-0/partition.metadata", lambda p: change(p, 0, b"visions"), "partition.metadata"),
        ("txn-0/leader-epoch-checkpoint", lambda p: change(p, 0, b"7"), "leader-epoch-checkpoint"),
        ("recovery-point-offset-checkpoint", lambda p: change(p, 2, b"9"), "recovery-point-offset-checkpoint"),
        ("txn-0/00000000000000000066.snapshot", lambda p: change(p, 8, b"\x55"), "the CRC does not match"),
    ]
    data = unpack("clean")
    for name, damage, _ in damages:
        damage(os.path.join(data, name))
    _, errors = penstock("dump", "--verify", data, status=1)
    lines = errors.splitlines()
    for name, _, words in damages:
        assert any(name in line and words in line for line in lines), (name, words, errors)
    assert {line.split(": ")[1][len(data) + 1:] for line in lines[:-1]} == {name for name, _, _ in damages}, errors


def a_start_does_what_recover_predicted():
    data = unpack("killed")
    torn = os.path.join(data, "codec-none-0", SEGMENT)
    whole = os.path.getsize(torn)
    change(torn, -3, b"xyz")  # breaks the last batch's CRC
    found = {p["partition"]: p for p in objects("recover", "-n", data, status=1)}
    (action,) = [a for a in found["codec-none-0"]["actions"] if a.startswith("cut")]
    assert action.startswith("cut %s from %d to " % (SEGMENT, whole)), action
    foretold = int(action.split()[-2])
    assert found["codec-none-0"]["cutBytes"] == whole - foretold > 0
    assert sum(p["cutBytes"] for p in found.values()) == whole - foretold, found
    assert os.path.getsize(torn) == whole
    broker = Broker("foretold")
    broker.dir = data
    broker.start()
    try:
        assert os.path.getsize(torn) == foretold
        out, errors = penstock("recover", "-n", data, status=1)
        assert out == "" and "in use by a running broker" in errors, errors
        broker.stop()
    finally:
        broker.kill()
    assert "0 bytes to truncate" in penstock("recover", "-n", data)[0]


def what_a_start_would_refuse_is_named():
    data = unpack("killed")
    change(os.path.join(data, "codec-none-1/partition.metadata"), 0, b"visions")
    out, _ = penstock("recover", "-n", "-q", data, status=1)
    assert out.startswith("codec-none-1: refuse: ") and "partition.metadata" in out, out
    data = unpack("clean")
    os.rename(os.path.join(data, "empty-0"), os.path.join(data, "forgotten-0"))
    out, _ = penstock("recover", "-n", "-q", data, status=1)
    assert out.startswith("forgotten-0: refuse: not in the metadata"), out
    change(os.path.join(data, "__cluster_metadata-0", SEGMENT), 200, b"\xff\xff")
    out, _ = penstock("recover", "-n", "-q", data, status=1)
    assert "__cluster_metadata-0: refuse: " in out and "damaged at byte" in out, out


def du_counts_files_and_asks_brokers():
    data = unpack("clean")
    topics = {row["topic"]: row for row in objects("du", "-d", data)}
    assert topics["empty"]["partitions"] == 3 and topics["__consumer_offsets"]["partitions"] == 50
    blocks = sum(os.stat(os.path.join(data, "rolled-0", name)).st_blocks for name in os.listdir(os.path.join(data, "rolled-0")))
    assert topics["rolled"]["bytes"] == blocks * 512
    parts = objects("du", "-p", "-d", data, "txn")
    assert sorted(row["partition"] for row in parts) == ["txn-0", "txn-1"]
    out, _ = penstock("du", "-d", data)
    assert out.splitlines()[-1].split()[::3] == ["total", "120"], out
    assert "no such topic" in penstock("du", "-d", data, "nonsense", status=1)[1]
    broker = Broker("du")
    broker.dir = data
    broker.start()
    try:
        asked = {row["topic"]: row for row in objects("du", "-b", "127.0.0.1:%d" % broker.port)}
        assert asked["rolled"]["bytes"] == sum(os.path.getsize(os.path.join(data, "rolled-0", name))
                                               for name in os.listdir(os.path.join(data, "rolled-0")) if name.endswith(".log"))
        broker.stop()
    finally:
        broker.kill()


def wrong_arguments_are_explained():
    assert "expected a data directory" in penstock("recover", TMP, status=1)[1]
    assert "expected a data directory" in penstock("recover", "-n", os.path.join(ROOT, "common"), status=1)[1]
    assert "expected a data directory" in penstock("du", "-d", os.path.join(ROOT, "common"), status=1)[1]
    assert "/nowhere" in penstock("du", "-d", "/nowhere", status=1)[1]


run(kafkas_files_have_no_problems, each_damage_is_found_and_named, a_start_does_what_recover_predicted,
    what_a_start_would_refuse_is_named, du_counts_files_and_asks_brokers, wrong_arguments_are_explained)
