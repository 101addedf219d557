"""Compares the output that a page of the manual shows with what the commands have printed.

Only the page's text decides which parts may vary. So the result does not depend on the characters of a random id in this run."""
import re

NUMBER = r"\d+(?:\.\d+)?"
TIME = r"\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:?\d\d)?"
SPAN = NUMBER + r" ?(?:ms|us|min|[smhd]|(?:second|minute|hour|day)s?)"
AMOUNT = NUMBER + r" ?(?:(?:[kKMGT]i?)?B|bytes?)"

# Each entry has a pattern that finds a varying part on the page, and the pattern for that part in a run (None for the same).
VARYING = [
    (r"(?:(?<![\w/])|(?<=file://))/home/[\w.-]+", r"/\S+?"),  # the reader's home directory
    (r"(?<![0-9a-f])[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", None),  # a UUID
    (r"(?<![\w-])(?=[\w-]*[a-z])(?=[\w-]*[A-Z])(?:[\w-]{22}|(?=[\w-]*\d)[\w-]{20,})(?![\w-])", r"[\w-]+"),  # an id or a token in Base64
    (r"(?<![0-9A-Za-z])(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{8,}\b", r"[0-9a-f]+"),  # an id or a checksum in hexadecimal
    (r"\b\d{4}-\d\d-\d\d(?:[T ]%s)?" % TIME, None),
    (r"\b\d\d:\d\d:\d\d(?:\.\d+)?", TIME),
    (r"\b[12]\d{12}\b", r"\d{13}"),  # a timestamp in milliseconds
    (r"(?<![\w.])(?:%s ?)*%s\b" % (SPAN, SPAN), "(?:%s ?)*%s" % (SPAN, SPAN)),
    (r"(?<![\w.])%s\b" % AMOUNT, AMOUNT),
    (r"\b\d+(?= files with )", r"\d+"),  # a running broker adds its checkpoint files when their timers expire
    (r"(?<![\w.])%s ?%%" % NUMBER, NUMBER + " ?%"),  # how full a disk is
    (r'(?:(?<=_ms":)|(?<=Ms":)|(?<=seconds":)|(?<=[bB]ytes":)) ?%s' % NUMBER, " ?" + NUMBER),  # a duration or a size in JSON
    (r"(?<=[a-z\d\]]:)\d{4,5}\b|(?<=port[ =])\d+|(?<=pid[ =])\d+|(?<=process )\d+", r"\d+"),
]
VARYING_PART = re.compile("|".join("(%s)" % on_the_page for on_the_page, _ in VARYING))


def lines_of(text):
    """Returns the lines with single spaces, because the widths of columns vary. Leaves out empty lines, and what a command happens to wait for."""
    lines = (" ".join(line.split()) for line in text.replace("\N{BYTE ORDER MARK}", "").splitlines())
    return [line for line in lines if line and not line.startswith("waiting: ")]


def line_pattern(line):
    pattern, end = "", 0
    for part in VARYING_PART.finditer(line):
        on_the_page, in_a_run = VARYING[part.lastindex - 1]
        pattern += "%s(?:%s)" % (re.escape(line[end:part.start()]), in_a_run or on_the_page)
        end = part.end()
    return re.compile(pattern + re.escape(line[end:]))


def difference(shown, printed, in_any_order=False):
    """Returns a sentence about the first line that differs, or None if the page shows the whole output."""
    left = lines_of(printed)
    for line in lines_of(shown):
        match = next(filter(line_pattern(line).fullmatch, left if in_any_order else left[:1]), None)
        if match is None:
            return "the page shows %r, %s" % (line, "which was not printed" if in_any_order or not left else "but the line was %r" % left[0])
        left.remove(match)
    return "the page lacks the line %r" % left[0] if left else None
