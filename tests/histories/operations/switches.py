"""The operations that move the applications to a standby. A second one moves them back."""
import re
import time

from tests.harness.switching import copy_groups, resume_commands
from tests.histories.checks import Finding
from tests.histories.operations.case import Abandoned, Case
from tests.histories.operations.contents import PASSWORD, QUEUES, TOPICS, USER
from tests.histories.operations.deletions import GONE, delete
from tests.histories.operations.installation import PATIENCE_SECONDS, Installation
from tests.histories.operations.picture import commits, read_partitions

NOT_MIRRORED = (*QUEUES, "delayed", "expiring")  # as the manual says
MIRRORED = [name for name in (*TOPICS, "_schemas") if name not in NOT_MIRRORED]


def give_up_former_topic(case: Case, standby: Installation, name: str) -> None:
    """The topic was deleted since the last switch, so the standby's topic of that name is another one. It must not become a copy."""
    result = case.execute(["mirror", "attach", name, "--execute"], standby)
    assert result.status == 1 and name + " is not attached" in result.text, "the standby does not refuse the former %s: %s" % (name, result.text)
    case.must("topics", "delete", name, site=standby, done=GONE)
    case.deleted_since_switch.remove(name)


def await_caught_up(case: Case, standby: Installation) -> None:
    """The operator attaches the standby's topics if the status asks for that."""
    end = time.monotonic() + max(30, case.options.patience)
    while (result := case.execute(["mirror", "status", "--max-lag", "0s"], standby)).status or set(MIRRORED) - set(standby.leaders()):
        assert time.monotonic() < end, "the standby does not catch up: " + result.text
        if topics := set(re.findall(r"mirror attach (\w+)", result.text)).intersection(MIRRORED):
            if former := topics & case.deleted_since_switch:
                for name in sorted(former):
                    give_up_former_topic(case, standby, name)
            else:
                case.run("mirror", "attach", *sorted(topics), "--execute", site=standby)
        time.sleep(0.3)


def start_standby(case: Case) -> Installation:
    standby = case.standby or case.new_installation("penstock.tier.backup=true")
    source = standby.folder / "source.properties"
    source.write_text("bootstrap.servers=%s\nmetadata.max.age.ms=500\n" % case.site.address)
    standby.node.configure("penstock.mirror.source=%s" % source, "penstock.mirror.topics=" + "|".join([*MIRRORED, *QUEUES, "delayed"]))
    standby.node.start()
    await_caught_up(case, standby)
    case.must("apply", "-", "--execute", site=standby, stdin=case.execute(["export", "acls", "quotas"]).text)
    if not case.standby:
        case.execute(["users", "add", USER], standby, PASSWORD + "\n")
    return standby


def late_records(case: Case, standby: Installation) -> list[Finding]:
    ours, theirs = ({place: [one.offset for one in found.uncommitted[-1:]] for place, found in read_partitions(site).items()}
                    for site in (case.site, standby))
    return [Finding("behind", "the standby lacks the latest records of %s-%d" % place) for place in theirs if theirs[place] < ours[place]]


def late_commits(case: Case, standby: Installation) -> list[Finding]:
    copied = dict(commits(standby))
    return [Finding("behind", "the standby lacks the latest " + name) for name, position in commits(case.site)
            if name.split()[2] in MIRRORED and copied.get(name) != position]


def await_copied(case: Case, standby: Installation) -> None:
    """If the standby does not get the records, a promotion could only repeat that finding for everything else."""
    if case.await_none(lambda: late_records(case, standby), 3):
        raise Abandoned


def move_applications(case: Case, standby: Installation) -> None:
    standby.node.stop()
    standby.node.configure("penstock.mirror.source", "penstock.mirror.topics")
    case.standby, case.apps.site = case.site, standby
    case.start_node()
    case.expected.destroyed.clear()
    case.deleted_since_switch.clear()


def leave_behind(case: Case) -> None:
    """The operator gives up what the mirror does not copy, so that the way back does not find its old state."""
    for name in delete(case, NOT_MIRRORED):
        case.expected.remove_topic(name)
    case.apps.deleted.clear()


def switch(case: Case) -> None:
    """Once the status says that the standby has caught up, a group can move there, and gets every record."""
    standby = start_standby(case)
    case.stop_applications()
    case.apps.end_transaction()
    case.await_records()
    await_caught_up(case, standby)
    case.report(late_commits(case, standby))
    await_copied(case, standby)
    case.must("mirror", "promote", "--leave-jobs", "--idle", "0s", "--timeout", "%ds" % PATIENCE_SECONDS, "--execute", site=standby)
    leave_behind(case)
    case.site.node.stop()
    move_applications(case, standby)


def fail_over(case: Case) -> None:
    """The source is lost for good after the standby has copied everything. Its open transaction must be aborted."""
    standby = start_standby(case)
    case.stop_applications()
    case.await_records()
    await_copied(case, standby)
    copy_groups(standby.node)
    leave_behind(case)
    case.site.node.kill()
    plan = case.execute(["mirror", "promote", "--force"], standby).text
    case.must("mirror", "promote", "--force", "--execute", site=standby)
    for command in resume_commands(plan):
        case.must(*command, site=standby)
    move_applications(case, standby)
    case.standby = None
