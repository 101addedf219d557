"""The operations that stop the broker: restarts, other releases, other settings, restores and repairs."""
import contextlib
import copy
import json
import os
import re
import shlex
import shutil
import time
from pathlib import Path

from tests.harness.penstock import wait_for
from tests.histories.operations.applications import Applications
from tests.histories.operations.case import PERIOD_SECONDS, Case
from tests.histories.operations.contents import QUEUE, TOPICS
from tests.histories.operations.installation import PATIENCE_SECONDS, Installation

# None of these defaults removes a record of the installation while it applies.
DEFAULTS = {"log.cleanup.policy": "compact", "log.cleaner.min.compaction.lag.ms": 86400000, "log.retention.hours": 2160, "log.retention.bytes": 1 << 40,
            "log.cleaner.delete.retention.ms": 1 << 30, "compression.type": "gzip", "log.flush.interval.messages": 5, "message.max.bytes": 500000,
            "log.message.timestamp.type": "LogAppendTime", "num.partitions": 2}


def use_as_tester(site: Installation, periods: int) -> None:
    """The tester clears the topics, and writes records of their own."""
    site.node.start()
    for topic, leaders in site.leaders().items():
        for index in range(len(leaders)) if topic in TOPICS else ():
            site.client().delete_records(topic, -1, index)
    Applications(site).write_everywhere()
    for _ in range(periods):
        site.await_backup()
        time.sleep(PERIOD_SECONDS)
    site.node.stop()


def stop(case: Case) -> None:
    """A disk image has the same path, inode and birth time as its original. So the tester gets the directory itself, and its files are put back."""
    site, folder = case.site, Path(case.site.node.dir)
    site.node.stop()
    site.own_heads = heads(case)
    if "clone" in case.conditions:
        clone = case.new_installation("penstock.tier.backup=true", bucket=site.bucket)
        shutil.copytree(folder, clone.node.dir)
        use_as_tester(clone, 0)
    if "disk-image" in case.conditions:
        original = Path(shutil.copytree(folder, site.folder / "original"))
        use_as_tester(site, 5)
        for path in folder.iterdir():
            (shutil.rmtree if path.is_dir() else os.unlink)(path)
        for path in original.iterdir():
            path.rename(folder / path.name)
        original.rmdir()


def heads(case: Case) -> list[str]:
    """Returns their ids, the latest one last."""
    lines = [json.loads(line) for line in case.execute(["bucket", "show", "-J", case.site.url, "gap"]).text.splitlines() if line.startswith("{")]
    return [line["id"] for line in sorted((line for line in lines if line["type"] == "head"), key=lambda line: line["lastTime"])]


def restart(case: Case) -> None:
    stop(case)
    case.start_node()


def is_uploading(case: Case, value: bytes) -> bool:
    with contextlib.suppress(FileNotFoundError):
        return any(value in path.read_bytes() for path in case.site.bucket.glob(".uploads/*"))
    return False


def kill_during_upload(case: Case) -> bool:
    """An upload is so short that an attempt can miss it."""
    case.apps.write_everywhere()
    case.site.hasten_backup()
    value, end = list(case.expected.sent["plain", 0])[-1][0], time.monotonic() + 0.5
    while time.monotonic() < end:
        if is_uploading(case, value):
            case.site.node.kill()
            if is_uploading(case, value):
                return True
            case.start_node()
    return False


def crash(case: Case) -> None:
    if "uploading" in case.conditions:
        wait_for(lambda: kill_during_upload(case), "a kill during an upload", PATIENCE_SECONDS)
    else:
        case.site.node.kill()
    case.start_node()


def upgrade(case: Case) -> None:
    case.site.programs = case.options.programs
    restart(case)


def downgrade(case: Case) -> None:
    case.site.programs = case.options.previous()
    restart(case)


def remove_defaults(case: Case) -> None:
    """The operator tries other defaults in the settings file, and then removes those lines."""
    for lines in ["%s=%s" % pair for pair in DEFAULTS.items()], DEFAULTS:
        case.site.node.configure(*lines)
        restart(case)
        case.site.await_backup()


def confirm_defaults(case: Case) -> None:
    """The status names the defaults that the broker has kept, and the commands that give them up."""
    for line in re.findall(r" is not set, but .*?`penstock (.*?)`", case.execute(["cluster", "status"]).text):
        case.must(*shlex.split(line))
    case.expected.facts.pop("status default_missing", None)


def replace_disk(case: Case, *flags: str) -> None:
    """If the command asks which history to take, the operator takes the broker's own."""
    site = case.site
    shutil.rmtree(site.node.dir)
    status, text = case.run("restore", site.url, site.node.dir, *flags, done="not empty")
    if status == 0 and "clone" in case.conditions and "restore the original with --head" in text:
        shutil.rmtree(site.node.dir)  # the operator heeds the warning
        status = 1
    if status and "--head" in text:
        status, text = case.run("restore", site.url, site.node.dir, *flags, "--head", site.own_heads[-1], done="not empty")
    assert status == 0, text
    case.needs_download = "Apache Kafka cannot read" in text
    case.start_node()
    case.must("cluster", "defaults", "penstock.log.cleanup.paused=", "--execute")


def restore(case: Case) -> None:
    """The disk fails under a running broker. Only the records that came after the last round may be lost."""
    case.stop_applications()
    case.site.await_backup()
    saved = case.expected.records()
    case.apps.write_everywhere()
    case.site.node.kill()
    case.site.own_heads = heads(case)
    case.expected.amend(case.expected.records() - saved, is_excused=True)
    replace_disk(case)


def restore_stopped(case: Case) -> None:
    case.stop_applications()
    stop(case)
    replace_disk(case, "--download")


def restore_earlier(case: Case) -> None:
    """Everything returns to the first round. Clients still remember the offsets that they have got since."""
    case.stop_applications()
    stop(case)
    time_ms, earlier = copy.deepcopy(case.earlier)
    for place, told in case.expected.told.items():
        earlier.told[place] = list((dict(told) | dict(earlier.told[place])).items())
    case.apps.expected = earlier
    replace_disk(case, "--at", time_ms)


def damage(case: Case, topics: str = "%s|%s.*|_schemas" % ("|".join(TOPICS), QUEUE), spares_empty: bool = False) -> None:
    """The stopped broker loses the folders of some partitions, and the newest records of all others."""
    stop(case)
    for folder in sorted(Path(case.site.node.dir).iterdir()):
        if re.fullmatch(r"(%s)-\d+" % topics, folder.name):
            is_empty = not any(path.stat().st_size for path in folder.glob("*.log"))
            if case.chance.random() < 0.5 and not (spares_empty and is_empty):
                shutil.rmtree(folder)
            else:
                newest = max(folder.glob("*.log"))
                os.truncate(newest, newest.stat().st_size // 2)


def recover_from(case: Case, backup: str) -> None:
    case.must("recover", "--from", backup, case.site.node.dir)
    if replaced := [str(path) for pattern in ("*-stray", "*/*.damaged") for path in Path(case.site.node.dir).glob(pattern)]:
        assert (result := case.execute(["recover", "--discard", *replaced])).status == 0, result.text
    case.start_node()


def recover(case: Case) -> None:
    damage(case)
    recover_from(case, case.site.url)


def recover_from_download(case: Case, *flags: str) -> None:
    """The operator runs the command that the restore prints."""
    folder = case.site.folder / "download"
    result = case.execute(["restore", "--download", *flags, case.site.url, str(folder)])
    assert result.status == 0 and "Run penstock recover --from %s DATA_DIR" % folder in result.text, result.text
    recover_from(case, str(folder))
    shutil.rmtree(folder)


def recover_download(case: Case) -> None:
    damage(case)
    recover_from_download(case)


def recover_rehearsal(case: Case) -> None:
    damage(case)
    recover_from_download(case, "--rehearse")


def recover_topic(case: Case) -> None:
    damage(case, "compacted|__consumer_offsets|__share_group_state")
    recover_from_download(case, "--topic", "compacted")


def recover_earlier(case: Case) -> None:
    """The first round has nothing that the directory lacks, so nothing may change."""
    stop(case)
    recover_from_download(case, "--at", case.earlier[0])


def repair(case: Case) -> None:
    """The broker fetches from the bucket what it has lost. If the bucket has no records for a missing folder, it reports the folder as a loss."""
    damage(case, spares_empty=True)
    case.start_node()
    wait_for(lambda: all(min(leaders) > 0 for leaders in case.site.leaders().values()), "the leaders", PATIENCE_SECONDS)
