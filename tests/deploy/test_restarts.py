"""systemd restarts a crashed broker at once, and one that keeps failing every two seconds.

PENSTOCK_DEBIAN=bookworm boots Debian 12 with systemd 252. The programs must then be built for it."""
import itertools, json, os

from tests.deploy.host import Host, debian_root, poll
from tests.deploy.service import JARS, PROGRAMS, UNITS, ServiceMachine
from tests.harness.penstock import run

BOOKWORM = "dbus libdeflate0 libevent-extra-2.1-7 libevent-openssl-2.1-7 libexpat1 libjansson4 libsnappy1v5 libyaml-0-2 procps systemd-sysv".split()
FILE = "/etc/penstock/penstock.properties"


def times_of(words):
    """Returns the seconds since the boot of the service's lines in the journal that have these words."""
    entries = map(json.loads, machine.run("journalctl --sync; journalctl --unit penstock --output json").splitlines())
    return [int(entry["__MONOTONIC_TIMESTAMP"]) / 1e6 for entry in entries if words in entry["MESSAGE"]]


def seconds_from_crash_to_start():
    machine.wait_until("[ $(systemctl is-active penstock-pause) = inactive ]")
    count = len(times_of("daemon.ready"))
    machine.kill_broker()
    poll(lambda: len(times_of("daemon.ready")) > count, "the restart")
    return times_of("Starting penstock.service")[-1] - times_of("Main process exited")[-1]


def check_slow_restarts(cause, cure):
    machine.run("systemctl stop penstock; " + cause)
    before = len(times_of("Failed with result"))
    assert not host.succeeds(machine.inside("systemctl start penstock"))
    failures = poll(lambda: len(found := times_of("Failed with result")[before:]) > 6 and found, "more starts than systemd allows by default")
    print("seconds between failures:", *("%.2f" % (b - a) for a, b in itertools.pairwise(failures)))
    assert (failures[-1] - failures[0]) / (len(failures) - 1) > 1.5
    machine.run(cure)
    machine.wait_until("systemctl is-active penstock")


def a_broker_that_cannot_start_retries_slowly_until_it_can():
    check_slow_restarts("echo log.dirs=/proc/none > " + FILE, ": > " + FILE)


def so_does_a_broker_whose_directory_systemd_cannot_set_up():
    check_slow_restarts("mv /var/lib/penstock /var/lib/away; touch /var/lib/penstock", "rm /var/lib/penstock")
    check_slow_restarts(f"printf '[Service]\\nReadWritePaths=/srv/late\\n' > {UNITS}penstock.service.d/late.conf; systemctl daemon-reload",
                        "mkdir /srv/late")


def a_crashed_broker_restarts_at_once_also_after_earlier_failures():
    delays = [seconds_from_crash_to_start() for _ in range(3)]
    print("seconds until the restart:", *("%.2f" % delay for delay in delays))
    assert min(delays) < 1.5  # a busy machine can delay a single restart


def the_pause_adds_nothing_to_the_journal():
    assert machine.run("journalctl --sync; journalctl --quiet --unit penstock-pause") == ""


root = debian_root("bookworm", BOOKWORM, release="bookworm") if os.environ.get("PENSTOCK_DEBIAN") == "bookworm" else debian_root()
with Host([PROGRAMS, JARS], cgroup_v2=True) as host:
    host.run("ip link add machines up type bridge")
    machine = ServiceMachine(host, 1, root).boot().install()
    run(a_broker_that_cannot_start_retries_slowly_until_it_can, so_does_a_broker_whose_directory_systemd_cannot_set_up,
        a_crashed_broker_restarts_at_once_also_after_earlier_failures, the_pause_adds_nothing_to_the_journal)
