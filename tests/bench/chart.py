"""Writes the chart, and the figures of the project's README and of the sizing page, from README.md of this folder: python3 -m tests.bench.chart"""
import html, pathlib, re

from tests import ROOT

CHART = pathlib.Path(ROOT, "broker/docs/images/benchmark.svg")
README = pathlib.Path(ROOT, "README.md")
SIZING = pathlib.Path(ROOT, "broker/docs/start/choosing.md")
COLORS = ("#0b6bcb", "#a3abb5")
WIDTH, BAR_WIDTH, ROW_HEIGHT = 720, 600, 58
SENTENCES = {  # by the beginning of the row's title
    "Memory when idle": "An idle broker needs **%s of memory**, and Kafka needs %s.",
    "Time from start": "The broker answers **%s after its start**, and Kafka after %s.",
    "Broker CPU time per 1 KB record produced by Java": "A 1 KB record from Java's producer costs the broker **%s of CPU time**, and costs Kafka %s.",
}


def recorded_table(name):
    """Returns the cells of each row, beginning with the header."""
    figures = pathlib.Path(ROOT, "tests/bench/README.md").read_text(encoding="utf-8").split("<!-- %s figures" % name)[1].split("<!-- end")[0]
    return [row.split(" | ") for row in re.findall(r"^\| (.*) \|$", figures, re.M)]


def recorded_column(name, column):
    """Returns the column's cells by the titles of their rows."""
    header, *rows = recorded_table(name)
    return {row[0]: row[header.index(column)] for row in rows}


def headline_figures():
    """Returns the names of the two brokers, and the table's rows."""
    (_, *names), *rows = recorded_table("headline")
    return names, rows


def with_figures(page, lines):
    text, count = re.subn(r"(?s)(<!-- figures: .*? -->\n).*?(<!-- end of figures -->)", lambda old: old[1] + "\n".join(lines) + "\n" + old[2],
                          page.read_text(encoding="utf-8"))
    assert count == 1, "%s lacks the comments around its figures" % page
    return text


def readme():
    """Returns the project's README with the current figures."""
    (_, kafka), rows = headline_figures()
    lines = ["We [measured](tests/bench/README.md#headline-figures) a single node beside %s, each pinned to one CPU." % kafka,
             "Both had their default durability, so **Penstock synced every record before it acknowledged it, and Kafka did not**.",
             "Penstock was built with profile-guided optimization (PGO), which the packages use and the commands above do not.", ""]
    for start, sentence in SENTENCES.items():
        (cells,) = (cells for title, *cells in rows if title.startswith(start))
        lines.append("- " + sentence % tuple(cells))
    percents = [100 * float(cell.split()[0]) for cell in recorded_column("production", "Penstock / kafka").values()]
    rates = recorded_column("capacity", "records per CPU second")
    lines += ["- [With TLS, and a Kafka that syncs too](tests/bench/README.md#the-production-set-up), "
              "the broker needs **%.0f to %.0f %% of Kafka's CPU time**, depending on the load." % (min(percents), max(percents)), "",
              "In a separate benchmark, [one CPU second stores](broker/docs/start/choosing.md#size-a-machine) "
              "**%s batched 1 KB records**, or %s with TLS and a backup. "
              "Waiting for the disk can lower the rate." % (rates["produce: defaults, 1 KB, batched"], rates["produce: production, 1 KB, batched"])]
    return with_figures(README, lines)


def application_cpus(rate):
    """Returns how many CPUs the costliest application of the production benchmark takes at this many records a second."""
    cells = [cell for title, cell in recorded_column("production", "Penstock, µs").items() if title.endswith(f" {rate:,}/s")]
    return max(sum(map(float, cell.split(" + "))) for cell in cells) * rate / 1e6


def sizing():
    """Returns the sizing page with the current figures."""
    records, megabytes = (recorded_column("capacity", unit + " per CPU second") for unit in ("records", "MB"))
    lines = ["One fully loaded CPU [handles this many records of 1 KB in a second](../../../tests/bench/README.md#what-one-cpu-handles):", "",
             "| Load | Default settings | Production set-up |", "|---|---|---|"]
    for action in "produce", "consume":
        for form, words in ("single", "one record in each request"), ("batched", "in batches of 16 KB"):
            titles = [f"{action}: {setup}, 1 KB, {form}" for setup in ("defaults", "production")]
            lines.append(f"| {action.title()}, {words} | " + " | ".join(f"{records[title]} ({megabytes[title]} MB)" for title in titles) + " |")
    lines += ["", "Real clients cost more. With the production set-up, [an application](../../../tests/bench/README.md#the-production-set-up) "
              "that writes and reads each record twice costs the broker",
              f"up to **{application_cpus(1000):.2f} CPUs at 1,000 records a second, and {application_cpus(10000):.2f} CPUs at 10,000**."]
    return with_figures(SIZING, lines)


def svg():
    """Each row has a scale of its own, which begins at 0."""
    names, rows = headline_figures()
    height = 50 + ROW_HEIGHT * len(rows)
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" viewBox="0 0 {WIDTH} {height}" '
             'font-family="sans-serif" font-size="13" fill="#1f2328">',
             f'<rect width="{WIDTH}" height="{height}" rx="6" fill="#fff"/>',
             f'<text x="{WIDTH - 16}" y="26" text-anchor="end">Shorter is better. Each row has its own scale.</text>']

    def bar(x, y, length, side, label):
        parts.append(f'<rect x="{x}" y="{y}" width="{length}" height="13" fill="{COLORS[side]}"/>'
                     f'<text x="{x + length + 6}" y="{y + 11}">{html.escape(label)}</text>')

    for side, name in enumerate(names):
        bar(16 + 110 * side, 15, 13, side, name)
    for row, (title, *cells) in enumerate(rows):
        top, values = 58 + ROW_HEIGHT * row, [float(cell.split()[0].replace(",", "")) for cell in cells]
        parts.append(f'<text x="16" y="{top}">{html.escape(title)}</text>')
        for side, cell in enumerate(cells):
            bar(16, top + 6 + 15 * side, max(1, round(BAR_WIDTH * values[side] / max(values))), side, cell)
    return "\n".join([*parts, "</svg>\n"])


def current_files():
    """Returns the text that each file should have."""
    return {CHART: svg(), README: readme(), SIZING: sizing()}


def draw():
    for path, text in current_files().items():
        path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    draw()
