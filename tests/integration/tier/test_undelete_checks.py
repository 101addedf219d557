"""Undelete tells the operator of running groups, and of free space that it cannot see. --at never takes a later round."""
import os
import pty
import select
import subprocess
import termios
import time
from concurrent.futures import ThreadPoolExecutor

from tests.harness.admin import create
from tests.harness.groups import encode_subscription
from tests.harness.penstock import BUILD, run
from tests.harness.restoring import FREQUENT, BackedUpBroker
from tests.harness.teams import AUTHORIZER

broker = BackedUpBroker("checks", [*FREQUENT, AUTHORIZER, "allow.everyone.if.no.acl.found=true", "group.initial.rebalance.delay.ms=0"]).start()


def delete_after_reading(topic: str) -> None:
    create(broker.client(), topic)
    broker.fill(topic, 2)
    assert broker.groups().commit(topic + "-readers", {(topic, 0): 1}) == 0
    broker.wait_for_round()
    assert broker.client().delete_topic(topic) == 0


def join_readers(topic: str) -> str:
    error, generation, _, _, member, _ = broker.groups().join(topic + "-readers", offers=[("range", encode_subscription([topic]))], session=300000)
    assert error == broker.groups().sync(topic + "-readers", generation, member)[0] == 0
    return member


def undelete_at_terminal(reply: bytes, *words: str, columns: int = 80, prefix: tuple[str, ...] = (), typed_ahead: bytes = b"") -> int:
    """The reply follows the question, if there is one."""
    keyboard, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (24, columns))
    os.write(keyboard, typed_ahead)
    process = subprocess.Popen([*prefix, os.path.join(BUILD, "penstock"), "undelete", "-q", "-b", "127.0.0.1:%d" % broker.port, broker.url, *words],
                               stdin=terminal, stderr=terminal, stdout=subprocess.DEVNULL)
    screen = b""
    while process.poll() is None and b"Continue?" not in screen:
        screen += os.read(keyboard, 4096) if select.select([keyboard], [], [], 0.05)[0] else b""
    os.write(keyboard, reply + b"\n" if reply else b"")
    status = process.wait(120)
    if typed_ahead and status == 0:
        assert os.read(terminal, 4096) == typed_ahead
    os.close(terminal)
    os.close(keyboard)
    return status


def a_terminal_asks_if_a_group_has_members() -> None:
    delete_after_reading("busy")
    join_readers("busy")
    assert undelete_at_terminal(b"n", "busy") == 1 and "busy" not in broker.cli("topics", "list")
    assert "group busy-readers has read busy, and still has members" in broker.undelete("busy", "--dry-run").errors
    assert undelete_at_terminal(b"y", "busy") == 0 and len(broker.values("busy")) == 2


def a_script_with_a_terminal_goes_on() -> None:
    for topic in "unsized", "background", "silent", "ahead":
        delete_after_reading(topic)
        join_readers(topic)
    # timeout moves its command out of the foreground.
    background = ("setsid", "--ctty", "--wait", "sh", "-c", 'timeout 100 "$@"; exit $?', "sh")
    with ThreadPoolExecutor() as pool:
        runs = [pool.submit(undelete_at_terminal, b"n", "unsized", columns=0), pool.submit(undelete_at_terminal, b"", "silent"),
                pool.submit(undelete_at_terminal, b"n", "background", prefix=background),
                pool.submit(undelete_at_terminal, b"n", "ahead", typed_ahead=b"next-command\n")]
    assert [done.result() for done in runs] == [0, 0, 0, 0] and len(broker.values("silent")) == 2


def a_copy_and_a_stopped_group_need_no_reply() -> None:
    delete_after_reading("calm")
    member = join_readers("calm")
    assert undelete_at_terminal(b"n", "calm", "--as", "copy") == 0
    assert broker.groups().leave("calm-readers", member) == 0
    assert undelete_at_terminal(b"n", "calm") == 0 and broker.values("calm") == broker.values("copy")


def a_later_round_of_the_same_second_is_only_named() -> None:
    create(broker.client(), "timed")
    broker.fill("timed", 1)
    broker.stop()
    last_ms = int(broker.manifests()[-1][:13])
    second = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(last_ms // 1000))
    exact = "%s.%03dZ" % (second, last_ms % 1000)
    cut, start, whole = (broker.look("describe", "--at", at) for at in (second + "Z", second + ".000Z", exact))
    assert cut.of("partition") == start.of("partition") and whole.of("partition") == broker.look("describe").of("partition")
    assert ("give --at " + exact in cut.errors) == (last_ms % 1000 > 0) and "--at" not in start.errors + whole.errors
    broker.start()
    assert last_ms % 1000 == 0 or "less than a second after" in broker.undelete("calm", "--as", "then", "--at", second, "--dry-run").errors


def a_user_who_may_not_see_the_disks_is_warned() -> None:
    delete_after_reading("unseen")
    assert "warning" not in broker.undelete("unseen", "--as", "seen").errors
    broker.cli("acls", "allow", "admin", "all", "cluster")
    assert "you may not describe the cluster" in broker.undelete("unseen").errors and len(broker.values("unseen")) == 2


broker.wait_for_round()
run(a_terminal_asks_if_a_group_has_members, a_copy_and_a_stopped_group_need_no_reply, a_script_with_a_terminal_goes_on,
    a_later_round_of_the_same_second_is_only_named, a_user_who_may_not_see_the_disks_is_warned)
broker.kill()
