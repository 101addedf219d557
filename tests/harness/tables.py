"""Reads the tables of the command `penstock`, and compares them with its JSON."""
import datetime
import json
import re

UNITS = {"B": 1, "kB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12, "ms": 1, "s": 1e3, "m": 6e4, "h": 36e5, "d": 864e5}


def table_rows(text, heading):
    """Returns the cells of the table whose first heading is given. It ends before the first line that has fewer cells."""
    lines = [line.strip() for line in text.splitlines()]
    first = next(number for number, line in enumerate(lines) if line.split("  ")[0] == heading)
    count, rows = len(re.split("  +", lines[first])), []
    for line in lines[first + 1:]:
        if len(cells := re.split("  +", line, maxsplit=count - 1 or -1)) < count:
            break
        rows.append(cells)
    return rows


def shows(cell, value):
    """Returns whether a cell stands for this value. A size is rounded, and an age may have grown between two commands."""
    if value is None or value in ("", [], -1):
        return cell in ("-", "?", "unknown", "never", "forever")
    if isinstance(value, bool):
        return cell == ("yes" if value else "no")
    if isinstance(value, (list, dict)):
        return all(str(part) in cell if isinstance(part, (int, str)) else shows(cell, part)
                   for part in (value.values() if isinstance(value, dict) else value))
    if isinstance(value, str):
        escaped = re.sub("[\0-\37]", lambda control: "\\x%02x" % ord(control[0]), value)
        return re.sub("[ _-]", "", escaped.lower()) in re.sub("[ _-]", "", cell.lower())
    if time := re.match(r"\d{4}-\S+(?=Z)", cell):
        return abs(datetime.datetime.fromisoformat(time[0] + "+00:00").timestamp() * 1000 - value) < 1000
    if size := re.fullmatch(r"([\d.]+) (\w?B)", cell):
        return abs(float(size[1]) * UNITS[size[2]] - value) <= UNITS[size[2]] / 10
    if spans := re.findall(r"(\d+)(ms|[smhd])", cell):
        return abs(sum(int(number) * UNITS[unit] for number, unit in spans) - value) < 30000
    return cell.rstrip("+") == str(value)


def assert_json_has_table(text, objects, heading, fields):
    """`objects` has one object for each row, or is their JSON. `fields` names the field of each column, as in "name status.ready"."""
    def value_of(found, path):
        for name in path.split("."):
            found = found and found[name]
        return found

    if isinstance(objects, str):
        objects = list(map(json.loads, objects.splitlines()))
    rows = table_rows(text, heading)
    assert rows and len(rows) == len(objects), (text, objects)
    for cells in rows:
        assert len(cells) == len(fields.split()), (cells, fields)
        assert any(all(shows(cell, value_of(one, path)) for cell, path in zip(cells, fields.split())) for one in objects), (cells, objects)


def settings_in(json_lines):
    """Returns the values that `configs describe -J` has printed, by name."""
    return {row["name"]: row["value"] for row in map(json.loads, json_lines.splitlines())}
