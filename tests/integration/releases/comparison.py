"""Compares what the previous release did in a case with what this build did, and checks the differences against differences.toml."""
import fnmatch
import sys
import tomllib
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests import ROOT
from tests.harness.releases import PREVIOUS_RELEASE, has_commit

THIS_BUILD, RIGHT = "this build", "the right result"
BUILDS = PREVIOUS_RELEASE, THIS_BUILD
LIST = Path(__file__).with_name("differences.toml")
STEPS = Path(ROOT, "broker/docs/reference/upgrade-steps.md")
SCENARIOS = Path(ROOT, "tests/cluster/scenarios")

Results = dict[str, dict[str, Any]]  # by the name of the case


def skip(reason: str) -> None:
    print(reason)
    sys.exit(77)


def in_parallel(function: Callable[[Any], Any], items: Iterable[Any]) -> dict[Any, Any]:
    items = list(items)
    with ThreadPoolExecutor(len(items)) as pool:
        return dict(zip(items, pool.map(function, items), strict=True))


def observe(function: Callable[[str], Results]) -> dict[str, Results]:
    """Calls the function for the previous release and for this build."""
    if not has_commit(PREVIOUS_RELEASE):
        skip("needs the history of the repository")
    return in_parallel(function, BUILDS)


@dataclass
class Varying:
    """A value that differs from run to run, such as a time or an id. Only its type is compared, and it may be null in any run."""
    value: Any


def mark_varying(value: Any, fields: set[str], varies: bool = False) -> Any:
    """Marks the values of the fields that match these patterns, at any depth. A varying list of objects becomes one object with all their fields."""
    if varies and isinstance(value, list) and value and all(isinstance(each, dict) for each in value):
        value = {name: field for each in value for name, field in each.items()}
    if isinstance(value, dict):
        return {name: mark_varying(each, fields, varies or any(fnmatch.fnmatchcase(name, field) for field in fields)) for name, each in value.items()}
    if varies:
        return Varying(value)
    return [mark_varying(each, fields) for each in value] if isinstance(value, list) else value


def type_of(value: Any) -> type:
    return float if type(value) is int else type(value)


def is_equal(old: Any, new: Any) -> bool:
    if isinstance(old, Varying) and isinstance(new, Varying):
        return None in (old.value, new.value) or type_of(old.value) is type_of(new.value)
    return old == new and type_of(old) is type_of(new)


def differences(old: Any, new: Any, path: str = "") -> Iterator[tuple[str, Any, Any]]:
    """Yields the path and both values of each part that is gone or has changed. An object may gain fields, but a list may not grow."""
    if isinstance(old, dict) and isinstance(new, dict):
        for name in old:
            yield from differences(old[name], new.get(name, "(missing)"), "%s/%s" % (path, name))
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, pair in enumerate(zip(old, new, strict=True)):
            yield from differences(*pair, "%s/%d" % (path, index))
    elif not is_equal(old, new):
        yield path[1:], old, new


def is_within(path: str, part: str) -> bool:
    return fnmatch.fnmatchcase(path + "/", part + "/*")


def has_path(value: Any, path: str) -> bool:
    if isinstance(value, list):
        value = {str(index): each for index, each in enumerate(value)}
    return not path or isinstance(value, dict) and any(
        (path + "/").startswith(name + "/") and has_path(each, path[len(name) + 1:]) for name, each in value.items())


def problems(entries: list[dict], results: dict[str, Results], right: Results) -> Iterator[str]:
    """An entry claims that each of its parts differs from the previous release in each of its cases."""
    claims = {(case, part) for row in entries for case in row["cases"] for part in row["parts"]}
    unused, found = set(claims), results[THIS_BUILD]
    for source, cases in (PREVIOUS_RELEASE, results[PREVIOUS_RELEASE]), (RIGHT, right):
        for case, expected in cases.items():
            for path, old, new in differences(expected, found.get(case, {})):
                matching = {claim for claim in claims if source != RIGHT and claim[0] == case and is_within(path, claim[1])}
                unused -= matching
                if not matching:
                    yield "%s: %s\n    %-18s%.400r\n    %-18s%.400r" % (case, path, source, old, THIS_BUILD, new)
                elif not has_path(right.get(case, {}), path):
                    yield "%s: %s is listed, so the case must state its right result; this build has %.400r" % (case, path, new)
    for case, part in sorted(unused):
        yield "%s: %s no longer differs from %s; correct or remove the entry" % (case, part, PREVIOUS_RELEASE)


def listed_differences() -> list[dict]:
    """Reads differences.toml, and checks that each entry names a test and quotes an upgrade step."""
    entries, steps = tomllib.loads(LIST.read_text()), " ".join(STEPS.read_text().split())
    assert entries.keys() <= {"difference"}, entries.keys()
    for row in entries.get("difference", []):
        assert row.keys() == {"test", "cases", "parts", "step"} and all(row.values()), row
        assert any(Path(folder, "test_release_%s.py" % row["test"]).exists() for folder in (LIST.parent, SCENARIOS)), row
        assert row["step"] in steps, "%s has no step with the words: %s" % (STEPS.name, row["step"])
    return entries.get("difference", [])


def compare(subject: str, results: dict[str, Results], right: Results) -> None:
    """`right` has, for some cases, the parts of the result that this build must give whatever the previous release did."""
    found = list(problems([row for row in listed_differences() if row["test"] == subject], results, right))
    if found:
        sys.exit("\n".join([*found, "Restore the earlier behavior. If users gain from the change, write an upgrade step, "
                                    "and add the difference to tests/integration/releases/differences.toml."]))
    print("%d cases compared with %s" % (len(results[THIS_BUILD]), PREVIOUS_RELEASE))
