"""Formats figures as Markdown tables and records them in the READMEs."""
import math, statistics


def number(value, digits=3):
    if value is None:
        return ""
    return "%.*g" % (digits, value) if abs(value) < 10 ** digits - 0.5 else "{:,.0f}".format(value)


def median(values, digits=3):
    return number(statistics.median(values), digits) if values else ""


def spread(values, digits=3):
    """Returns the median, followed by the lowest and the highest value."""
    if len(values) < 2:
        return median(values, digits)
    return "%s (%s–%s)" % (median(values, digits), number(min(values), digits), number(max(values), digits))


def confidence_interval(values):
    """Returns two values that enclose the true median with at least 95 % probability (sign test), or None for fewer than six values."""
    count, ordered = len(values), sorted(values)
    rank = sum(sum(math.comb(count, i) for i in range(k + 1)) <= 0.025 * 2 ** count for k in range(count))
    return (ordered[rank - 1], ordered[-rank]) if rank else None


def estimate(ratios, target=None, at_least=False):
    """Returns two table cells: the median with its confidence interval, and the verdict on the median."""
    if not ratios:
        return ["", ""]
    interval = confidence_interval(ratios)
    cell = "%.2f" % statistics.median(ratios) + (" (%.2f–%.2f)" % interval if interval else "")
    if target is None:
        return [cell, ""]
    reached = [ratio >= target if at_least else ratio <= target for ratio in (statistics.median(ratios), *(interval or ()))]
    doubt = "" if interval and len(set(reached)) == 1 else ", not significant"
    return [cell, "%s: %s%s" % (number(target), "reached" if reached[0] else "**missed**", doubt)]


def verdict(ratios, target, at_least=False):
    """Judges the median of the passes, and says when they disagree."""
    if target is None or not ratios:
        return ""
    reached = [ratio >= target if at_least else ratio <= target for ratio in (statistics.median(ratios), *ratios)]
    doubt = "" if len(set(reached)) == 1 else ", %d of %d passes reach it" % (sum(reached[1:]), len(ratios))
    return "%s: %s%s" % (number(target), "reached" if reached[0] else "**missed**", doubt)


def table(rows):
    return "\n".join(["| " + " | ".join(rows[0]) + " |", "|" + "---|" * len(rows[0])] + ["| " + " | ".join(r) + " |" for r in rows[1:]])


def record(path, mark, text, program="tests/bench/run"):
    """Replaces the text between the two marker comments named `mark`."""
    with open(path) as f:
        whole = f.read()
    begin, end = "<!-- %s: %s --record -->\n" % (mark, program), "<!-- end of %s -->" % mark
    head, rest = whole.split(begin)
    with open(path, "w") as f:
        f.write(head + begin + text + "\n" + end + rest.split(end)[1])
