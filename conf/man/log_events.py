"""Builds the page of log events. The source supplies their names, levels and fields, and log_events.txt their meanings."""
import itertools
import re
import sys
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path

TABLE = Path(__file__).resolve().with_suffix(".txt")
ROOT = TABLE.parents[2]
# The functions and macros that take an event's name, with the level of those that name none.
LOGGERS = {r"LOG_[A-Z]+|logger_event|\(struct reserve\)": "warn", r"\w*audit\w*|log_node|log_password|schema_note_change": "audit"}
LEVELS = ["error", "warn", "info", "audit"]

HEAD = """# Log events

Each line of the broker's log has a level, an event and some fields. If it has a field `reason` or `help`, read that first.

Events of the level `audit` record who has changed what. They are logged as `INFO`, and begin with `principal` and `host`. The broker limits how often it
repeats an event, and counts the lines that it has left out in `suppressed`. Debug events are not listed here.
"""


@dataclass
class Event:
    levels: set[str] = field(default_factory=set)
    fields: list[str] = field(default_factory=list)


def logged_events() -> dict[str, Event]:
    events: dict[str, Event] = defaultdict(Event)
    source = "".join(path.read_text(encoding="utf-8") for path in sorted(ROOT.glob("broker/**/*.c")))
    for logger, usual_level in LOGGERS.items():
        for call in re.findall(rf'(?<!\w)(?:{logger})[({{](?:[^;"{{]|\{{0|"(?:[^"\\]|\\.)*")*;', source):
            before_fields = re.split(r'"(?:%s|\w+=)', call)[0]
            levels = re.findall(r"LOG(?:GER)?_(ERROR|WARN|INFO|DEBUG)", before_fields) or [usual_level]
            for name in re.findall(r'"([a-z_]+(?:\.[a-z_]+)+)"', before_fields):
                events[name].levels.update(level.lower() for level in levels)
                events[name].fields += re.findall(r'[" ]([a-z][a-z0-9_]*)=(?=%|\\")', call)
    return {name: event for name, event in events.items() if event.levels != {"debug"}}


def entry(name: str, event: Event, texts: list[str]) -> str:
    if len(texts) < 2 and event.levels & {"error", "warn"}:
        sys.exit(f"{TABLE}: {name} needs a remedy")
    facts = "Level: " + ", ".join(level for level in LEVELS if level in event.levels) + "."
    if event.fields:
        facts += " Fields: " + ", ".join(f"`{key}`" for key in dict.fromkeys(event.fields)) + "."
    return f"### {name}\n\n{' '.join(texts)}\n\n{facts}\n"


def log_events_page(_build: str) -> str:
    events = logged_events()
    rows = [line.split(" | ") for line in TABLE.read_text(encoding="utf-8").splitlines() if not line.startswith("#")]
    texts = {name: rest for name, *rest in rows}
    if events.keys() != texts.keys():
        sys.exit(f"{TABLE}: add the events {sorted(events.keys() - texts.keys())}, and remove {sorted(texts.keys() - events.keys())}")
    parts = [HEAD]
    for area, names in itertools.groupby(sorted(events), lambda name: name.split(".")[0]):
        parts += [f"## {area}\n", *(entry(name, events[name], texts[name]) for name in names)]
    return "\n".join(parts)
