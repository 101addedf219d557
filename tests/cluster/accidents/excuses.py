"""Marks the acknowledged records that may be missing after an accident, because a survey has found them on no disk."""

from tests.cluster.accidents.workers import Acknowledged, Commits, PipelinedWriter, Record, Surveys
from tests.cluster.survey import OFFSETS, Survey, group_of


def excusable(acknowledged: list[Acknowledged]) -> list[Acknowledged]:
    return [entry for entry in acknowledged.copy() if entry.surveys < Surveys.count and not entry.is_excused]


def beyond(writer: PipelinedWriter, held: set[tuple[int, Record]]) -> list[Acknowledged]:
    """Returns what follows the last acknowledged record of `held`. What is missing before it is compaction's work, or a violation."""
    entries = excusable(writer.acknowledged)
    last = max((entry.offset for entry in entries if (entry.offset, entry.record) in held), default=-1)
    return [entry for entry in entries if entry.offset > last]


def excuse_records(writer: PipelinedWriter, survey: Survey) -> int:
    return excuse(beyond(writer, survey.held(writer.name)))


def excuse_commits(commits: Commits, survey: Survey) -> int:
    held = {group_of(record) for partition in survey.logs if partition.startswith(OFFSETS) for _, record in survey.held(partition)}
    return excuse([entry for entry in excusable(commits.acknowledged) if entry.record[0] not in held])


def excuse(entries: list[Acknowledged]) -> int:
    for entry in entries:
        entry.is_excused = True
    return len(entries)


def excuse_set_aside(writer: PipelinedWriter, survey: Survey, absent: int, aside: set[Record]) -> int:
    """After a forced election, for what only the absent node held. Compaction may have removed deleted keys before they were set aside."""
    keys = {key for key, _ in aside} | {key for key, value in writer.sent.copy() if value is None}
    return excuse([entry for entry in beyond(writer, survey.held(writer.name, without=absent)) if entry.record[0] in keys])
