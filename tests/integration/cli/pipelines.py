"""Runs `penstock` as a shell does, against the broker in $PENSTOCK_BROKER."""
import contextlib, fcntl, json, os, select, signal, struct, subprocess, termios

from tests.harness.penstock import BUILD, TMP

PROGRAM = os.path.abspath(os.path.join(BUILD, "penstock"))
SECONDS = 60
QUICK = "-X auto.commit.interval.ms=50 -X heartbeat.interval.ms=100 -X metadata.max.age.ms=200"
QUICK_BROKER = ["group.initial.rebalance.delay.ms=0", "share.coordinator.state.topic.num.partitions=1",
                "group.share.assignment.interval.ms=0", "group.consumer.min.heartbeat.interval.ms=100",
                "group.consumer.heartbeat.interval.ms=100"]
ASSIGNORS = {"range": QUICK, "sticky": QUICK + " -X partition.assignment.strategy=cooperative-sticky",
             "server": "-X auto.commit.interval.ms=50 -X group.protocol=consumer"}


def command(line):
    return ["bash", "-c", 'exec "$0" ' + line, PROGRAM]


def penstock(line, data=b"", status=0, says=None):
    """Returns standard output. Standard error must contain `says`, or be empty."""
    done = subprocess.run(command(line), input=data, capture_output=True, timeout=SECONDS, cwd=TMP)
    assert done.returncode == status and (says.encode() in done.stderr if says else not done.stderr), done
    return done.stdout


@contextlib.contextmanager
def running(line, hangup=signal.SIG_DFL):
    """The pipes are unbuffered, so the test takes exactly the lines that it reads."""
    with subprocess.Popen(command(line), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0, cwd=TMP,
                          preexec_fn=lambda: signal.signal(signal.SIGHUP, hangup)) as process:
        try:
            yield process
        finally:
            process.kill()


def next_line(pipe):
    assert select.select([pipe], [], [], SECONDS)[0], "no output"
    return pipe.readline()


def await_message(process, text):
    while text.encode() not in (line := next_line(process.stderr)):
        assert line, "the command has ended without saying: " + text


def unread(pipe):
    return struct.unpack("i", fcntl.ioctl(pipe, termios.FIONREAD, b"    "))[0]


def numbers(*bounds):
    return b"".join(b"%d\n" % number for number in range(*bounds))


def fill(topic, count=0, partitions=1):
    penstock("topics create %s -p %d" % (topic, partitions))
    for partition in range(partitions if count else 0):
        penstock("produce -t %s -p %d" % (topic, partition), numbers(count))


def content(topic, flags=""):
    """The caller takes all of the output, so a group may commit it."""
    commits_output = "-G " in flags and "--exec" not in flags and "--commit-unread" not in flags
    return penstock("consume %s -o beginning -e %s" % (topic, "--commit-unread " * commits_output + flags))


def committed(group):
    return [json.loads(line)["committed"] for line in penstock("groups describe -J " + group).splitlines()]


def members(group):
    """Returns how many partitions each member has."""
    done = subprocess.run(command("groups members -J " + group), capture_output=True, timeout=SECONDS)
    return sorted(len(json.loads(line)["partitions"]) for line in done.stdout.splitlines())
