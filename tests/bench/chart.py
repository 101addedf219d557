"""Writes the chart and the figures of the project's README from the headline figures in README.md of this folder: python3 -m tests.bench.chart"""
import html, pathlib, re

from tests import ROOT

CHART = pathlib.Path(ROOT, "broker/docs/images/benchmark.svg")
README = pathlib.Path(ROOT, "README.md")
COLORS = ("#0b6bcb", "#a3abb5")
WIDTH, BAR_WIDTH, ROW_HEIGHT = 720, 600, 58
SENTENCES = {  # by the beginning of the row's title
    "Memory when idle": "An idle broker needs **%s of memory**, and Kafka needs %s.",
    "Time from start": "The broker answers **%s after its start**, and Kafka after %s.",
    "Broker CPU time per 1 KB record produced by Java": "A 1 KB record from Java's producer costs the broker **%s of CPU time**, and costs Kafka %s.",
}


def headline_figures():
    """Returns the names of the two brokers, and the table's rows."""
    figures = pathlib.Path(ROOT, "tests/bench/README.md").read_text(encoding="utf-8").split("<!-- headline figures")[1].split("<!-- end")[0]
    (_, *names), *rows = re.findall(r"^\| (.*) \| (.+) \| (.+) \|$", figures, re.M)
    return names, rows


def readme():
    """Returns the project's README with the current figures."""
    (_, kafka), rows = headline_figures()
    lines = ["We [measured](tests/bench/README.md#headline-figures) a single node beside %s, each pinned to one CPU." % kafka,
             "Penstock was built with profile-guided optimization (PGO), which the packages use and the commands above do not.", ""]
    for start, sentence in SENTENCES.items():
        (cells,) = (cells for title, *cells in rows if title.startswith(start))
        lines.append("- " + sentence % tuple(cells))
    benchmarks = pathlib.Path(ROOT, "tests/bench/README.md").read_text(encoding="utf-8")
    ratio = re.search(r"(?s)<!-- production figures.*?\| all loads together \|[^\n]*\| ([\d.]+) \(", benchmarks)[1]
    lines.append("- [With TLS and syncs](tests/bench/README.md#the-production-set-up), "
                 "the broker needs **%.0f %% of Kafka's CPU time**." % (100 * float(ratio)))
    text, count = re.subn(r"(?s)(<!-- figures: .*? -->\n).*?(<!-- end of figures -->)", lambda old: old[1] + "\n".join(lines) + "\n" + old[2],
                          README.read_text(encoding="utf-8"))
    assert count == 1, "README.md lacks the comments around its figures"
    return text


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


def draw():
    CHART.write_text(svg(), encoding="utf-8")
    README.write_text(readme(), encoding="utf-8")


if __name__ == "__main__":
    draw()
