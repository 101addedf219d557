"""Data directories written by Apache Kafka, and the records that a consumer must find in them."""
import gzip, json, os, subprocess, tarfile

from tests import ROOT

VECTORS = os.path.join(ROOT, "tests/vectors/kafka-data")
GROUP = "readers"  # has committed offsets in codec-gzip and txn


def unpack(name, folder):
    """Unpacks the directory NAME (clean or killed) into `folder`; its index files are sparse."""
    with tarfile.open(os.path.join(VECTORS, name + ".tar.xz")) as archive:
        archive.extractall(folder)
    return os.path.join(folder, "data")


def expected():
    """Maps (topic, partition) to the start offset, the last stable offset, the high watermark, and the lines that a
    read_committed consumer gets."""
    found = {}
    unhex = lambda text: None if text is None else bytes.fromhex(text).decode()
    with gzip.open(os.path.join(VECTORS, "expected.jsonl.gz"), "rt") as f:
        for line in f:
            part = json.loads(line)
            records = [line_of(offset, timestamp, kind, unhex(key), unhex(value), [(k, unhex(v)) for k, v in headers])
                       for offset, timestamp, kind, key, value, headers in part["records"]]
            found[part["topic"], part["partition"]] = \
                part["begin"], part["lastStableOffset"], part["highWatermark"], records
    return found


def line_of(offset, timestamp, kind, key, value, headers):
    return json.dumps([offset, timestamp, kind, key, value, headers])


def consumed(build, port, topic, uncommitted=False):
    """Maps each partition to the output of `penstock consume`, in the same line format."""
    command = [os.path.join(build, "penstock"), "consume", "-b", "127.0.0.1:%d" % port, "-t", topic, "-o", "beginning",
               "-e", "-J", "-q"] + (["--uncommitted"] if uncommitted else [])
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, "%s: %s" % (topic, done.stderr)
    found = {}
    for line in done.stdout.splitlines():
        r = json.loads(line)
        names = {"create": "CreateTime", "logappend": "LogAppendTime"}
        found.setdefault(r["partition"], []).append(
            line_of(r["offset"], r["ts"], names[r["tstype"]], r["key"], r["payload"],
                    list(zip(r["headers"][::2], r["headers"][1::2]))))
    return found
