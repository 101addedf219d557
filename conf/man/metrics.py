"""Builds the page of metrics and alerts. A broker supplies the names, types and meanings, and metrics.txt what a scrape does not say."""
import http.client
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from text import markdown

TABLE = Path(__file__).resolve().with_suffix(".txt")
PATHS = ("/metrics/partitions", "/metrics")

HEAD = """# Metrics and alerts

[Monitoring](../../operate/monitor.md) shows how to scrape these metrics.
`/metrics/partitions` has further series for each partition, so you may want to scrape it
less often than `/metrics`. Counters begin at 0 when the broker starts.
"""


def scrape(port: int, path: str) -> str:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        connection.request("GET", path)
        return connection.getresponse().read().decode()
    finally:
        connection.close()


def scrapes_of_new_broker(build: str) -> dict[str, str]:
    with tempfile.TemporaryDirectory() as folder:
        settings = ("listeners=PLAINTEXT://127.0.0.1:0", "penstock.http.listener=http://127.0.0.1:0", "log.dirs=" + folder)
        command = [build + "/penstockd", *(word for setting in settings for word in ("--set", setting))]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as broker:
            try:
                log = ""
                for line in broker.stderr or ():
                    log += line
                    if "daemon.ready" in log and (ready := re.search(r"console\.ready .*:(\d+)/", log)):
                        return {path: scrape(int(ready[1]), path) for path in PATHS}
                sys.exit("The broker for the page of metrics did not start:\n" + log)
            finally:
                broker.kill()


def alerts() -> str:
    rules = (TABLE.parents[1] / "prometheus/alerts.yml").read_text(encoding="utf-8")
    lines = []
    for name, severity, action in re.findall(r"- alert: (\w+).*?severity: (\w+).*?action: (?:>-)?([^\n]*(?:\n {12}[^\n]*)*)", rules, re.S):
        text = re.sub(r"{{ \$(?:labels\.)?(\w+).*?}}", lambda label: label[1].upper(), " ".join(action.split()).strip('"'))
        lines.append(f"- **{name}** ({severity}). {markdown(text)}\n")
    return "## Alerts\n\n" + "".join(lines)


def metrics_page(build: str) -> str:
    families = {name: (kind, meaning, path) for path, text in scrapes_of_new_broker(build).items()
                for name, meaning, kind in re.findall(r"^# HELP (\w+) (.*)\n# TYPE \1 (\w+)", text, re.M)}
    parts = [HEAD]
    for section in TABLE.read_text(encoding="utf-8").strip().split("\n\n")[1:]:
        heading, *rows = section.splitlines()
        lines = []
        for pattern, labels, *notes in (row.split(" | ") for row in rows):
            names = [name for name in families if re.fullmatch(pattern, name.removeprefix("penstock_"))]
            if not names:
                sys.exit(f"{TABLE}: no metric matches {pattern}")
            for name in names:
                kind, meaning, path = families.pop(name)
                series = name if labels == "-" else f"{name}{{{labels}}}"
                where = "" if path == "/metrics" else f", in `{path}`"
                lines.append(f"- `{series}` ({kind}{where}): {' '.join([markdown(meaning), *notes])}\n")
        parts += ["## " + heading.replace(" | ", "\n\n") + "\n", "".join(lines)]
    if families:
        sys.exit(f"{TABLE}: add the metrics {sorted(families)}")
    return "\n".join([*parts, alerts()])
