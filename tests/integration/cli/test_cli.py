"""End-to-end tests of the penstock command: its data, output streams and exit statuses.

Runs against its own daemon, or against the broker at $PENSTOCK_TEST_BOOTSTRAP (Apache Kafka, say)."""
import fcntl, json, os, pty, random, re, select, signal, socket, struct, subprocess, termios, threading, time

from tests import ROOT
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

FOREIGN = os.environ.get("PENSTOCK_TEST_BOOTSTRAP")
broker = None if FOREIGN else Broker("cli", ["group.initial.rebalance.delay.ms=0"]).start()
BOOTSTRAP = FOREIGN or "127.0.0.1:%d" % broker.port
PROGRAM = os.path.abspath(os.path.join(BUILD, "penstock"))
PREFIX = "cli%d-" % os.getpid()  # an external broker keeps the topics of earlier runs
SECONDS = 120
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]


def environment():
    return dict(os.environ, PENSTOCK_BROKER=BOOTSTRAP)


def penstock(*arguments, data=b"", status=0):
    """Runs the command, which must exit with `status` (None: any). Returns standard output, or standard error on failure."""
    result = subprocess.run([PROGRAM, *arguments], input=data, capture_output=True, env=environment(), timeout=SECONDS, cwd=TMP)
    assert status in (result.returncode, None), "%s: status %s, not %s: %s" % (
        " ".join(arguments), result.returncode, status, result.stderr.decode(errors="replace")[-2000:])
    if status is None:
        return result.stderr
    if status == 0:
        assert result.stderr == b"", result.stderr
        return result.stdout
    assert result.stderr != b"", "a failure must say why"
    return result.stderr


def objects(*arguments, **options):
    return [json.loads(line) for line in penstock(*arguments, "-J", **options).splitlines()]


def topic(name, partitions=1, *more):
    penstock("topics", "create", PREFIX + name, "-q", "-p", str(partitions), *more)
    return PREFIX + name


def end(process):
    process.kill()
    process.wait()
    process.stdout.close()
    process.stderr.close()


# ---- produce and consume ----

def lines_come_out_as_they_went_in():
    name = topic("lines")
    data = b"".join(b"line %d\n" % i for i in range(5000)) + b"\n" + b"x" * 300000 + b"\n"
    penstock("produce", "-t", name, data=data)
    assert penstock("consume", "-t", name, "-o", "beginning", "-e") == data
    assert penstock("consume", "-t", name, "-o", "beginning", "-c", "3") == b"line 0\nline 1\nline 2\n"
    assert penstock("consume", "-t", name, "-o", "-3", "-e") == b"line 4999\n\n" + b"x" * 300000 + b"\n"
    assert penstock("consume", "-t", name, "-o", "4998", "-c2") == b"line 4998\nline 4999\n"
    assert penstock("consume", "-t", name, "-e") == b""


def every_byte_passes_in_every_codec():
    every = bytes(range(256)) * 3
    path = os.path.join(TMP, "every-byte")
    with open(path, "wb") as f:
        f.write(every)
    for codec in CODECS:
        name = topic("bytes-" + codec)
        penstock("produce", "-t", name, "-z", codec, path)
        assert penstock("consume", "-t", name, "-o", "beginning", "-e", "-D", "") == every
        assert penstock("consume", "-t", name, "-o", "beginning", "-e", "-f", "%s") == every
    name = topic("zeros")
    data = b"one\0two\nlines\0\0last without end"
    penstock("produce", "-t", name, "-D", "\\0", data=data)
    assert penstock("consume", "-t", name, "-o", "beginning", "-e", "-D", "\\0") == data + b"\0"


def keys_nulls_and_headers_are_kept_apart():
    name = topic("keys")
    result = subprocess.run([PROGRAM, "produce", "-t", name, "-K", "::", "-Z", "-H", "trace=7", "-H", "empty="],
                            input=b"a::1\n::2\nb::\nno key\n", capture_output=True, env=environment(), timeout=SECONDS)
    assert result.returncode == 0 and b"line 4: no key delimiter" in result.stderr, result
    assert penstock("consume", "-t", name, "-o", "beginning", "-e", "-K", "=", "-Z") == b"a=1\nNULL=2\nb=NULL\nNULL=no key\n"
    out = penstock("consume", "-t", name, "-o", "beginning", "-e", "-f", "%t %p %o %K %k %S %s [%h] 100%%\\n\\x41\\t")
    assert out.startswith(b"%s 0 0 1 a 1 1 [trace=7,empty=] 100%%\nA\t" % name.encode()), out
    assert b" 2 1 b -1  [" in out, out
    found = objects("consume", "-t", name, "-o", "beginning", "-e")
    assert [(r["key"], r["payload"], r["offset"]) for r in found] == [("a", "1", 0), (None, "2", 1), ("b", None, 2),
                                                                      (None, "no key", 3)], found
    assert found[0]["headers"] == ["trace", "7", "empty", ""] and found[0]["topic"] == name, found[0]
    penstock("produce", "-t", name, "-k", "fixed", data=b"x\n")
    assert objects("consume", "-t", name, "-o", "-1", "-e")[0]["key"] == "fixed"


def what_consume_prints_produce_reads():
    """Both commands take the same -K and -D, including escapes."""
    name, copy = topic("escapes"), topic("escapes-copy")
    penstock("produce", "-t", name, "-K", "\\t", data=b"a\t1\nb\t\n")
    for key, end in (("\\t", "\\n"), ("\\x01", "\\0"), ("=>", "--\\r\\n"), ("\\\\", ";")):
        text = penstock("consume", name, "-o", "beginning", "-e", "-K", key, "-D", end)
        penstock("produce", "-t", copy, "-K", key, "-D", end, data=text)
        assert [(r["key"], r["payload"]) for r in objects("consume", copy, "-o", "-2", "-e")] == [("a", "1"), ("b", "")], text


def text_from_windows_is_text():
    name = topic("windows")
    penstock("produce", "-t", name, "-K", ":", "-Z", data=b"\xef\xbb\xbfa:1\r\nb:\r\nc:3")
    assert [(r["key"], r["payload"]) for r in objects("consume", name, "-o", "beginning", "-e")] == [
        ("a", "1"), ("b", None), ("c", "3")]
    for encoding in "utf-16", "utf-16-be":
        data = "\ufeff".encode(encoding) + "a:1\r\n".encode(encoding) if encoding[-1] == "e" else "a:1\r\n".encode(encoding)
        assert b"UTF-16" in penstock("produce", "-t", name, data=data, status=1)
    penstock("produce", "-t", name, "-D", "\\n", data=b"\xef\xbb\xbfa\r\n")  # -D keeps all bytes
    assert penstock("consume", name, "-o", "3", "-e") == b"\xef\xbb\xbfa\r\n"


def a_backup_in_json_is_put_back_byte_for_byte():
    name, copy = topic("backup", 2), topic("backup-copy", 2)
    rest = bytes(range(256))
    for i, value in enumerate([rest, b"\xff\xfe", "\u00e4\u20ac\U0001f600\"\\\n\0".encode(), b"", b"\xed\xa0\x80", b"\xef\xbf\xbd"]):
        path = os.path.join(TMP, "value")
        with open(path, "wb") as f:
            f.write(value)
        header = value.replace(b"\0", b"")
        penstock("produce", "-t", name, "-p", str(i % 2), "-k", header, "-H", b"h=" + header, "-H", "h=again", path)
    penstock("produce", "-t", name, "-p", "1", "-K", ":", "-Z", data=b"deleted:\n:no key\n")
    backup = penstock("consume", name, "-o", "beginning", "-e", "-J")
    everything = "%p %o %T %K %k %S %s %h|"
    original = [penstock("consume", name, "-p", p, "-o", "beginning", "-e", "-f", everything) for p in "01"]
    penstock("produce", "-J", "-t", copy, data=backup)
    assert [penstock("consume", copy, "-p", p, "-o", "beginning", "-e", "-f", everything) for p in "01"] == original
    penstock("produce", "-J", "-p", "0", data=backup)  # back to the topic it names
    assert objects("offsets", name)[0]["end"] == 3 + 8
    shuffled = json.dumps(dict(reversed(json.loads(backup.splitlines()[0]).items())))
    penstock("produce", "-J", "-t", copy, "-p", "any", data=shuffled.encode())
    penstock("produce", "-J", "-t", copy, data=b' { "key" : "\\u00e4\\ud83d\\ude00\\/" , "payload" : null }\r\n')
    assert ("\u00e4\U0001f600/", None) in [(r["key"], r["payload"]) for r in objects("consume", copy, "-o", "beginning", "-e")]


def an_invalid_json_line_is_rejected():
    name = topic("no-json")
    for line, why in ((b"text", b"an object"), (b'{"key":"k"}', b"payload"), (b'{"key":"k","vlaue":"v"}', b"unknown field"),
                      (b'{"payload":"v"', b"comma"), (b'{"payload":"v"} x', b"follows"), (b'{"payload":"\\ud800"}', b"surrogate"),
                      (b'{"payload":one}', b"JSON value"), (b'{"payload":"v","headers":["a"]}', b"headers"),
                      (b'{"payload":"","payload_base64":"a"}', b"base64"), (b'{"payload":"v","ts":"now"}', b"milliseconds"),
                      (b'{"payload":"\\x"}', b"escape"), (b'{"payload":"', b"end"), (b"[", b"an object")):
        text = penstock("produce", "-J", "-t", name, data=b'{"payload":"good"}\n' + line + b"\n", status=1)
        assert b"line 2: " in text and why in text, (line, text)
    assert set(penstock("consume", name, "-o", "beginning", "-e").splitlines()) == {b"good"}
    assert b"no topic" in penstock("produce", "-J", data=b'{"payload":"v"}\n', status=1)
    assert b"-p any" in penstock("produce", "-J", "-t", name, data=b'{"payload":"v","partition":7}\n', status=1)
    penstock("produce", "-J", "-t", name, "-K", ":", status=2)


def a_length_before_each_record_makes_binary_output_readable():
    name = topic("framed")
    penstock("produce", "-t", name, "-D", "\\0", data=b"a\nb\0ccc\0")
    assert penstock("consume", "-t", name, "-o", "beginning", "-e", "-f", "%R%s") == b"\0\0\0\3a\nb\0\0\0\3ccc"


def files_are_records_and_a_dash_is_standard_input():
    name = topic("files")
    paths = []
    for i in range(2):
        paths.append(os.path.join(TMP, "file%d" % i))
        with open(paths[-1], "wb") as f:
            f.write(b"first\nsecond %d\n" % i)
    penstock("produce", "-t", name, *paths)
    assert penstock("consume", "-t", name, "-o", "beginning", "-e", "-D", "|") == b"first\nsecond 0\n|first\nsecond 1\n|"
    penstock("produce", "-t", name, "-l", paths[0], "--", "-", data=b"from here\n")
    assert penstock("consume", "-t", name, "-o", "2", "-e") == b"first\nsecond 0\nfrom here\n"
    assert b"no-such-file" in penstock("produce", "-t", name, "no-such-file", status=1)


def times_choose_where_to_begin_and_to_end():
    name = topic("times")
    penstock("produce", "-t", name, data=b"early\n")
    early_ms = objects("consume", "-t", name, "-o", "beginning", "-e")[0]["ts"]
    wait_for(lambda: time.time() * 1000 > early_ms + 2, "the clock")
    penstock("produce", "-t", name, data=b"late\nlater\n")
    late_ms = objects("consume", "-t", name, "-o", "1", "-c1")[0]["ts"]
    assert penstock("consume", "-t", name, "-o", "@%d" % late_ms, "-e") == b"late\nlater\n"
    assert penstock("consume", "-t", name, "-o", "s@%d" % early_ms, "-e") == b"early\nlate\nlater\n"
    assert penstock("consume", "-t", name, "-o", "s@%d" % early_ms, "-o", "e@%d" % late_ms) == b"early\n"
    assert penstock("consume", "-t", name, "-o", "e@%d" % early_ms) == b""


def a_time_in_seconds_is_rejected():
    for words in (["consume", "x", "-o", "s@1766400000"], ["consume", "x", "-o", "e@20261222"], ["consume", "x", "-o", "s@15:30"],
                  ["offsets", "x", "--time", "1766400000"],
                  ["groups", "reset-offsets", "g", "-t", "x", "--to-datetime", "1766400000"]):
        text = penstock(*words, status=2)
        assert words[-1].encode() in text and b"2024-05-01T13:00" in text, text


def a_consumer_continues_at_the_log_start_after_deletion():
    name = topic("overtaken")
    lines = [b"%0999d\n" % i for i in range(400)]  # far more than a pipe holds
    penstock("produce", "-t", name, "-X", "batch.size=16384", data=b"".join(lines))  # the consumer would fetch two large batches at once
    process = subprocess.Popen([PROGRAM, "consume", name, "-o", "beginning", "-e", "-X", "fetch.max.bytes=1000",
                                "-X", "max.partition.fetch.bytes=1000"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                               env=environment())
    try:
        assert process.stdout.readline() == lines[0]
        penstock("records", "delete", name, "-p", "0", "-o", "390", "-q")
        out, errors = process.stdout.read(), process.stderr.read()
        assert process.wait(SECONDS) == 0, errors
    finally:
        end(process)
    out = out.splitlines(True)
    assert out[-10:] == lines[390:] and out[:-10] == lines[1:len(out) - 9], len(out)
    assert b"the log now starts at 390" in errors, errors
    quiet = subprocess.run([PROGRAM, "consume", name, "-o", "0", "-e", "-q"], capture_output=True, env=environment(), timeout=SECONDS, check=True)
    assert quiet.stdout == b"".join(lines[390:]) and quiet.stderr.count(b"offsets 0 to 389 were skipped") == 1
    assert penstock("consume", name, "-o", "1000", "-e") == b"", "an offset beyond the end must not restart at the beginning"


def partitions_are_chosen_by_number():
    name = topic("partitions", 3)
    for p in "012":
        penstock("produce", "-t", name, "-p", p, data=b"in %s\n" % p.encode())
    assert penstock("consume", "-t", name, "-p", "1", "-o", "beginning", "-e") == b"in 1\n"
    assert sorted(penstock("consume", "-t", name, "-o", "beginning", "-e").splitlines()) == [b"in 0", b"in 1", b"in 2"]
    assert b"has 3 partitions" in penstock("consume", "-t", name, "-p", "3", "-e", status=1)
    assert b"has 3 partitions" in penstock("produce", "-t", name, "-p", "3", data=b"x\n", status=1)


def a_consumer_prints_what_arrives_until_it_is_interrupted():
    name = topic("following")
    process = subprocess.Popen([PROGRAM, "consume", "-t", name, "-o", "beginning"], stdout=subprocess.PIPE,
                               env=environment())
    try:
        for i in range(3):
            penstock("produce", "-t", name, data=b"%d\n" % i)
            assert process.stdout.readline() == b"%d\n" % i
        process.send_signal(signal.SIGINT)
        assert process.wait(SECONDS) == 0
    finally:
        process.kill()
        process.wait()
        process.stdout.close()


def progress_is_shown_on_a_terminal_only():
    name = topic("progress")
    terminal, other = pty.openpty()
    process = subprocess.Popen([PROGRAM, "produce", "-t", name], stdin=subprocess.PIPE, stderr=other, env=environment())
    os.close(other)
    seen = b""
    try:
        end = time.monotonic() + SECONDS
        while b"records" not in seen and time.monotonic() < end:
            process.stdin.write(b"line\n" * 100)
            process.stdin.flush()
            if select.select([terminal], [], [], 0.01)[0]:
                seen += os.read(terminal, 4096)
        process.stdin.close()
        assert re.search(rb"\d+ records  \d+/s", seen), seen
        assert process.wait(SECONDS) == 0
    finally:
        process.kill()
        process.wait()
        os.close(terminal)


def a_group_resumes_at_its_committed_offsets():
    name, group = topic("group", 2), PREFIX + "group"
    for p in "01":
        penstock("produce", "-t", name, "-p", p, data=b"first\nsecond\n")
    assert penstock("consume", "-G", group, "-o", "beginning", "-c", "3", name).count(b"\n") == 3
    assert penstock("consume", "--commit-unread", "-G", group, "-e", name) in (b"first\n", b"second\n")
    assert penstock("consume", "--commit-unread", "-G", group, "-e", "-t", name) == b""
    found = {row["partition"]: row for row in objects("groups", "describe", group)}
    assert [(found[p]["committed"], found[p]["end"], found[p]["lag"]) for p in (0, 1)] == [(2, 2, 0)] * 2, found
    assert group in [row["group"] for row in objects("groups", "list")]
    process = subprocess.Popen([PROGRAM, "consume", "--commit-unread", "-G", group, "^" + name + "$"], stdout=subprocess.PIPE,
                               env=environment())
    try:
        members = wait_for(lambda: [m for m in objects("groups", "members", group) if len(m["partitions"]) == 2],
                           "the member", SECONDS)
        assert members[0]["partitions"][1] == {"topic": name, "partition": 1}, members
        assert b"has 1 member (" in penstock("groups", "reset-offsets", group, "--all-topics", "--to-earliest", status=1)
        process.send_signal(signal.SIGTERM)
        assert process.wait(SECONDS) == 0
    finally:
        process.kill()
        process.wait()
        process.stdout.close()


def a_group_does_not_commit_unwritten_records():
    name, group = topic("pipe"), PREFIX + "pipe"
    penstock("produce", "-t", name, data=b"read\n")
    process = subprocess.Popen([PROGRAM, "consume", "--commit-unread", "-G", group, "-o", "beginning", name], stdout=subprocess.PIPE,
                               env=environment())
    try:
        assert process.stdout.readline() == b"read\n"
        process.stdout.close()
        penstock("produce", "-t", name, data=b"not read\n")
        assert process.wait(SECONDS) == 1
    finally:
        process.kill()
        process.wait()
    assert objects("groups", "members", group) == []
    assert penstock("consume", "--commit-unread", "-G", group, "-e", name) == b"not read\n"


def a_missing_topic_is_reported():
    other = Broker("names", ["auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0"]).start()
    at = ["-b", "127.0.0.1:%d" % other.port]
    try:
        penstock("topics", "create", "orders", *at)
        assert b"ordres" in penstock("consume", "--commit-unread", "-G", "g", "ordres", "-e", *at, status=1)
        assert b"^ordres" in penstock("consume", "--commit-unread", "-G", "g", "^ordres.*", "-e", *at, status=1)
        assert b"ordres" in penstock("produce", "-t", "ordres", *at, data=b"x\n", status=1)
        follow = [PROGRAM, "consume", "later", "-o", "beginning", "-X", "metadata.max.age.ms=100", *at]
        process = subprocess.Popen([*follow, "-G", "g", "--commit-unread"], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            assert b"no topic later yet" in process.stderr.readline()
            penstock("topics", "create", "later", *at)
            penstock("produce", "-t", "later", *at, data=b"there\n")
            assert process.stdout.readline() == b"there\n"
        finally:
            end(process)
        process = subprocess.Popen(follow, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            assert process.stdout.readline() == b"there\n"
            penstock("topics", "delete", "later", *at)
            assert b"later was deleted" in process.stderr.readline()
            penstock("topics", "create", "later", *at)
            penstock("produce", "-t", "later", *at, data=b"again\n")
            assert process.stdout.readline() == b"again\n"
        finally:
            end(process)
        other.stop()
    finally:
        other.kill()


def group_offsets_are_reset_only_with_execute():
    name, group = topic("reset", 2), PREFIX + "reset"
    penstock("produce", "-t", name, "-p", "0", data=b"".join(b"%d\n" % i for i in range(10)))
    reset = lambda *arguments, **options: penstock("groups", "reset-offsets", group, *arguments, **options)
    offsets = lambda: [row["committed"] for row in objects("groups", "describe", group)]
    penstock("consume", "--commit-unread", "-G", group, "-o", "beginning", "-e", name)
    assert offsets() == [10, 0]
    assert b"Nothing was changed" in reset("-t", name, "--to-earliest")
    assert offsets() == [10, 0]
    reset("-t", name + ":0", "--shift-by", "-3", "--execute")
    assert offsets() == [7, 0]
    assert b"offset 100 is beyond the end" in reset("-t", name, "--to-offset", "100", "--execute", status=None)
    assert offsets() == [10, 0]
    reset("-t", name, "--by-duration", "PT1H", "--execute")
    assert offsets() == [0, 0]
    reset("--all-topics", "--to-datetime", "2999-01-01T00:00Z", "--execute")
    assert offsets() == [10, 0]
    plan = os.path.join(TMP, "plan")
    with open(plan, "wb") as f:
        f.write(reset("-t", name + ":0", "--to-offset", "4", "--export"))
    with open(plan, "rb") as f:
        assert f.read() == b"%s,0,4\n" % name.encode()
    reset("--from-file", plan, "--execute")
    assert offsets() == [4, 0]
    with open(plan, "wb") as f:  # as a Windows editor saves it
        f.write(b"\xef\xbb\xbf%s,0,3\r\n\r\n%s,1,0\r\n" % (name.encode(), name.encode()))
    reset("--from-file", plan, "--execute")
    assert offsets() == [3, 0]
    reset("-t", name + ":0", "--to-offset", "4", "--execute")
    assert penstock("consume", "-G", group, "-c", "1", name) == b"4\n"
    penstock("groups", "delete-offsets", group, "-t", name + ":1")
    assert offsets() == [5]
    assert penstock("groups", "delete", group) == b"deleted %s\n" % group.encode()
    penstock("groups", "describe", group, status=1)
    reset("-t", name, status=2)
    reset("--to-earliest", status=2)
    reset("-t", name, "--to-datetime", "soon", status=2)


# ---- administration ----

def topics_are_created_and_deleted():
    name = topic("life", 2, "-c", "retention.ms=3600000")
    assert name.encode() in penstock("topics", "list", "-q").splitlines()
    assert (name, 2, False) in [(row["topic"], row["partitions"], row["internal"]) for row in objects("topics", "list")]
    assert penstock("topics", "partitions", name, "4").startswith(b"changed %s from 2 to 4 partitions\n" % name.encode())
    description = objects("topics", "describe", name)[0]
    assert [p["partition"] for p in description["partitions"]] == [0, 1, 2, 3], description
    assert b"4 partitions" in penstock("topics", "describe", name)
    assert b"TOPIC_ALREADY_EXISTS" in penstock("topics", "create", name, status=1)
    assert penstock("topics", "create", name, "--if-not-exists").strip() == b"unchanged " + name.encode()
    assert penstock("topics", "create", name + "x", "--validate-only").strip() == b"valid " + name.encode() + b"x"
    assert penstock("topics", "partitions", name, "99", "--validate-only").startswith(b"valid %s from 4 to 99 partitions\n" % name.encode())
    assert penstock("topics", "delete", name).strip() == b"deleted " + name.encode()
    assert b"UNKNOWN_TOPIC" in penstock("topics", "delete", name, status=1)
    penstock("topics", "delete", name, "--if-exists")
    penstock("topics", "describe", name, status=1)


def settings_are_described_and_changed():
    name = topic("settings")
    penstock("configs", "set", "-t", name, "retention.ms=7200000", "max.message.bytes=2000000")
    own = [(row["name"], row["value"]) for row in objects("configs", "describe", "-t", name) if row["source"] == "topic"]
    assert own == [("max.message.bytes", "2000000"), ("retention.ms", "7200000")], own
    penstock("configs", "delete", "-t", name, "max.message.bytes")
    penstock("configs", "append", "-t", name, "cleanup.policy=compact")
    values = {v["name"]: v for v in objects("configs", "describe", "-t", name, "--all")}
    assert values["cleanup.policy"]["value"] == "delete,compact" and values["max.message.bytes"]["source"] == "default"
    assert b"retention.ms" in penstock("configs", "set", "-t", name, "retention.ms=soon", status=1)
    assert penstock("configs", "describe", "-n", "1", "log.dirs", "-q") == b"log.dirs\n"


def offsets_are_listed_and_records_deleted():
    name = topic("offsets", 2)
    penstock("produce", "-t", name, "-p", "0", data=b"a\nb\nc\n")
    found = {o["partition"]: (o["start"], o["end"]) for o in objects("offsets", name)}
    assert found == {0: (0, 3), 1: (0, 0)}, found
    first_ms = objects("consume", "-t", name, "-p", "0", "-o", "beginning", "-c1")[0]["ts"]
    assert objects("offsets", name, "-p", "0", "--time", str(first_ms))[0]["offset"] == 0
    assert objects("offsets", name, "-p", "0", "--time", "latest")[0]["offset"] == 3
    assert b"now starts at 2" in penstock("records", "delete", name, "-p", "0", "-o", "2")
    assert penstock("consume", "-t", name, "-p", "0", "-o", "beginning", "-e") == b"c\n"
    assert [(row["start"], row["end"]) for row in objects("offsets", name, "-p0")] == [(2, 3)]
    assert b"OFFSET_OUT_OF_RANGE" in penstock("records", "delete", name, "-p", "0", "-o", "4", status=1)
    penstock("records", "delete", name, "-p", "0", "-o", "all")
    assert penstock("consume", "-t", name, "-p", "0", "-o", "beginning", "-e") == b""


def the_cluster_responds():
    assert re.match(rb"127.0.0.1:\d+ responded in [\d.]+ ms\n$", penstock("cluster", "ping"))
    assert objects("cluster", "describe")[0]["host"] == "127.0.0.1"
    versions = {v["name"]: v for v in objects("cluster", "api-versions")}
    assert versions["Produce"]["min"] == 0 and versions["Fetch"]["min"] == 4, versions
    assert b"ApiVersions" in penstock("cluster", "api-versions")


def load_is_measured():
    name = topic("perf")
    made = objects("perf", "produce", "-t", name, "-c", "20000", "-s", "200", "-z", "lz4")[0]
    assert made["records"] == 20000, made
    read = objects("perf", "consume", "-t", name)[0]
    assert read["records"] == 20000, read
    latency = objects("perf", "latency", "-t", name, "-c", "50", "-r", "500", "-X", "linger.ms=0")[0]
    assert latency["records"] == 50 and latency["latency_ms"]["p50"] <= latency["latency_ms"]["p99"], latency


def files_of_the_daemon_are_dumped():
    if FOREIGN:
        return
    name = topic("dumped")
    penstock("produce", "-t", name, "-k", "key", data=b"value\n")
    segment = os.path.join(broker.dir, name + "-0", "0" * 20 + ".log")
    out = penstock("dump", "-r", segment)
    assert b"key" in out and b"value" in out, out
    penstock("produce", "-t", name, "-H", "h=1", "-H", "one=x", "-H", "h=2", data=b"two of a name\n")
    headers = [line["headers"] for line in objects("dump", "-r", segment) if "headers" in line]
    assert {"h": ["1", "2"], "one": "x"} in headers, headers
    metadata = os.path.join(broker.dir, "__cluster_metadata-0", "0" * 20 + ".log")
    assert name.encode() in penstock("dump", "-r", metadata)
    penstock("dump", "/no/such/file.log", status=1)


# ---- help and mistakes ----

def every_command_has_help_with_examples():
    summary = penstock("help", "all").decode()
    commands = re.findall(r"^  ([a-z]+) {2,}\S", summary.split("Commands:")[1].split("Options")[0], re.M)
    assert {"produce", "consume", "topics", "configs", "offsets", "records", "perf", "dump", "cluster"} <= set(commands)
    for command in commands:
        text = penstock(command, "--help").decode()
        assert text.startswith("usage: penstock " + command) and "Examples:" in text, text
        assert max(len(line) for line in text.splitlines()) <= 120, command
        assert penstock(command, "-h").decode() == text
        for short, long in re.findall(r"^ +(?:(-\w), )?(--[a-z-]+)", text, re.M):
            for option in filter(None, (short, long)):
                assert b"unknown option" not in penstock(command, option, "", "no-such-verb", status=None), (command, option)
    assert re.match(rb"penstock \d+\.\d+\.\d+\n$", penstock("--version"))


def a_wrong_command_line_ends_with_2_and_a_hint():
    for arguments in (["frobnicate"], ["consume"], ["produce"], ["consume", "-t"], ["consume", "-t", "x", "--frob"],
                      ["consume", "-t", "x", "-c", "many"], ["topics", "frob"], ["topics"], ["perf", "frob", "-t", "x"],
                      ["records", "delete", "x"], ["configs", "set", "a=b"], ["cluster"], ["offsets"],
                      ["produce", "-t", "x", "-X", "linger.m=5"], ["produce", "-t", "x", "-z", "rar"], ["topics", "list", "x"], ["groups", "list", "x"]):
        penstock(*arguments, status=2)
    assert b"linger.ms" in penstock("produce", "-t", "x", "-X", "linger.m=5", status=2)


def an_inapplicable_flag_is_rejected():
    for arguments in (["groups", "describe", "-t", "x"], ["groups", "describe", "g", "--dry-run"],
                      ["topics", "list", "-p", "3"], ["topics", "delete", "x", "--if-not-exists"], ["topics", "list", "-t", "x"],
                      ["cluster", "ping", "-t", "x"], ["cluster", "ping", "x"], ["perf", "consume", "-t", "x", "-z", "lz4"],
                      ["configs", "set", "-t", "x", "--all", "a=b"], ["records", "delete", "x", "y", "-p", "0", "-o", "0"],
                      ["offsets", "x", "-o", "3"], ["dump", "-b", BOOTSTRAP, "x"], ["du", "-d", TMP, "-b", BOOTSTRAP],
                      ["recover", "-n", "-t", "x"], ["topics", "partitions", "x", "3", "4"]):
        penstock(*arguments, status=2)


def typos_get_a_suggestion():
    for arguments, meant in ((["produec"], b"produce"), (["topic"], b"topics"), (["topics", "ls"], b"list"),
                             (["topics", "alter"], b"partitions"), (["configs", "alter"], b"set"), (["groups", "lsit"], b"list"),
                             (["groups", "reset"], b"reset-offsets"), (["topics", "desc"], b"describe")):
        assert b"did you mean %s?" % meant in penstock(*arguments, status=2), arguments
    assert b"did you mean" not in penstock("frobnicate", status=2)
    assert penstock("help", "topics") == penstock("topics", "--help")
    penstock("help", "frobnicate", status=2)


def completion_uses_the_broker_on_the_command_line():
    if FOREIGN:
        return
    script = '. "$1"; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _penstock; printf "%s\\n" "${COMPREPLY[@]}"'
    path = os.path.join(ROOT, "conf/completion/penstock.bash")
    name, group = topic("completed"), PREFIX + "a-group-with-a-name-longer-than-its-column"
    penstock("produce", "-t", name, data=b"x\n")
    penstock("consume", "--commit-unread", "-G", group, "-o", "beginning", "-e", name)

    def complete(*words):
        return subprocess.run(["bash", "-c", script, "bash", path, PROGRAM, *words], capture_output=True, text=True, check=True,
                              env=dict(os.environ, PENSTOCK_BROKER="127.0.0.1:1")).stdout.split()

    at = ["-b", BOOTSTRAP]
    assert complete("consume", *at, "-t", name[:-2]) == [name]
    assert complete("topics", "describe", "--bootstrap-server=" + BOOTSTRAP, name[:-2]) == [name]
    assert complete("consume", *at, "-G", group[:-2]) == complete("groups", "describe", *at, group[:-2]) == [group]
    assert complete("groups", "reset") == ["reset-offsets"]
    assert complete("topics", "create", *at, name[:-2]) == []


def a_silent_broker_times_out():
    """The command gives up within seconds, while an earlier one with a longer timeout is still waiting."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = "127.0.0.1:%d" % silent.getsockname()[1]
        patient = subprocess.Popen([PROGRAM, "cluster", "ping", "-b", address, "-X", "request.timeout.ms=60000"],
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        try:
            assert b"No broker responds at " + address.encode() in penstock("cluster", "ping", "-b", address, status=1)
            assert patient.poll() is None
        finally:
            end(patient)


def an_unreachable_broker_is_named():
    for arguments in ["produce", "-t", "x"], ["topics", "list"], ["consume", "-G", "g", "x", "-c", "1"]:
        text = penstock(*arguments, "-b", "127.0.0.1:1", "-X", "max.block.ms=200", data=b"x\n", status=1)
        assert b"127.0.0.1:1: Connection refused" in text and b"PENSTOCK_BROKER" in text, text
    penstock("topics", "list", "-b", "127.0.0.1:http", status=2)


def a_broker_with_high_latency_is_reached():
    """The delay in each direction exceeds the timeout of the first attempt."""
    host, port = BOOTSTRAP.split(",")[0].rsplit(":", 1)

    def carry(source, target):
        while data := source.recv(65536):
            time.sleep(0.25)
            target.sendall(data)

    with socket.create_server(("127.0.0.1", 0)) as server:
        def serve():
            near = server.accept()[0]
            far = socket.create_connection((host, int(port)))
            threading.Thread(target=carry, args=(far, near), daemon=True).start()
            carry(near, far)

        threading.Thread(target=serve, daemon=True).start()
        assert b"responded" in penstock("cluster", "ping", "-b", "127.0.0.1:%d" % server.getsockname()[1])


def the_syntax_of_other_tools_gets_a_hint():
    assert b"penstock consume" in penstock("-C", "-t", "x", status=2)
    assert b"topics" in penstock("topic", "list", status=2)
    name = topic("words")
    penstock("produce", "-t", name, data=b"x\n")
    assert penstock("consume", name, "-o", "beginning", "-e") == penstock("consume", "-t", name, "-o", "0", "-e") == b"x\n"
    assert penstock("offsets", "-t", name) == penstock("offsets", name)
    assert b"topics describe" in penstock("consume", PREFIX + "missing", "-e", status=1)


def a_transaction_is_atomic():
    if "EndTxn" not in [api["name"] for api in objects("cluster", "api-versions")]:
        return
    name = topic("transaction", 1, "-c", "max.message.bytes=1000")
    produce = lambda data, **options: penstock("produce", "-t", name, "-X", "transactional.id=" + name, data=data, **options)
    produce(b"one\ntwo\n")
    assert b"aborted" in produce(b"three\n" + b"x" * 2000 + b"\n", status=1)
    produce(b"four\n")
    assert penstock("consume", name, "-o", "beginning", "-e") == b"one\ntwo\nfour\n"
    assert b"three\n" in penstock("consume", name, "-o", "beginning", "-e", "--uncommitted")


def an_interrupted_producer_delivers_what_it_has_read():
    name = topic("interrupted")
    process = subprocess.Popen([PROGRAM, "produce", "-t", name, "-X", "linger.ms=1000"], stdin=subprocess.PIPE, env=environment())
    try:
        process.stdin.write(b"typed\n")
        process.stdin.flush()
        unread = lambda: struct.unpack("i", fcntl.ioctl(process.stdin, termios.FIONREAD, b"    "))[0]
        wait_for(lambda: unread() == 0, "the line to be read", SECONDS)
        process.send_signal(signal.SIGINT)
        assert process.wait(SECONDS) == -signal.SIGINT
    finally:
        process.kill()
        process.wait()
        process.stdin.close()
    assert penstock("consume", name, "-o", "beginning", "-e") == b"typed\n"


def lasting_port():
    """Returns a port below the ephemeral range, so that it is still free when the broker restarts."""
    with open("/proc/sys/net/ipv4/ip_local_port_range") as f:
        low = int(f.read().split()[0])
    while True:
        port = random.randrange(max(low - 10000, 1024), max(low, 2048))
        with socket.socket() as s:
            if s.connect_ex(("127.0.0.1", port)) != 0:
                return port


def a_broker_that_goes_away_is_waited_for():
    other = Broker("away").start(lasting_port())
    at = ["-b", "127.0.0.1:%d" % other.port]
    penstock("topics", "create", "away", "-q", *at)
    process = subprocess.Popen([PROGRAM, "consume", "away", "-o", "beginning", *at], stdout=subprocess.PIPE,
                               stderr=subprocess.PIPE)
    try:
        penstock("produce", "-t", "away", *at, data=b"before\n")
        assert process.stdout.readline() == b"before\n"
        other.kill()
        assert b"retrying" in process.stderr.readline()
        other.start(other.port)
        assert b"is back" in process.stderr.readline()
        penstock("produce", "-t", "away", *at, data=b"after\n")
        assert process.stdout.readline() == b"after\n"
        process.send_signal(signal.SIGTERM)
        assert process.wait(SECONDS) == 0
    finally:
        end(process)
        other.kill()


try:
    run(lines_come_out_as_they_went_in, every_byte_passes_in_every_codec, keys_nulls_and_headers_are_kept_apart,
        what_consume_prints_produce_reads, text_from_windows_is_text, a_backup_in_json_is_put_back_byte_for_byte,
        an_invalid_json_line_is_rejected,
        a_length_before_each_record_makes_binary_output_readable, files_are_records_and_a_dash_is_standard_input,
        times_choose_where_to_begin_and_to_end,
        a_time_in_seconds_is_rejected, a_consumer_continues_at_the_log_start_after_deletion, partitions_are_chosen_by_number,
        a_consumer_prints_what_arrives_until_it_is_interrupted, progress_is_shown_on_a_terminal_only,
        a_group_resumes_at_its_committed_offsets,
        a_group_does_not_commit_unwritten_records,

        a_missing_topic_is_reported, group_offsets_are_reset_only_with_execute, topics_are_created_and_deleted,
        settings_are_described_and_changed, offsets_are_listed_and_records_deleted, the_cluster_responds, load_is_measured,
        files_of_the_daemon_are_dumped, every_command_has_help_with_examples, a_wrong_command_line_ends_with_2_and_a_hint,
        an_inapplicable_flag_is_rejected, typos_get_a_suggestion,
        completion_uses_the_broker_on_the_command_line,
        a_silent_broker_times_out, an_unreachable_broker_is_named, a_broker_with_high_latency_is_reached, the_syntax_of_other_tools_gets_a_hint,
        a_transaction_is_atomic, an_interrupted_producer_delivers_what_it_has_read, a_broker_that_goes_away_is_waited_for)
    if broker:
        broker.stop()
finally:
    if broker:
        broker.kill()
