#!/usr/bin/env -S PYTHONPATH=. python3
"""A reader can follow the manual from start to end, the commands, options and limits that it names exist, and every Markdown link resolves.
The commands and flags that the programs' messages name exist too.

Arguments restrict the test to the pages whose paths contain one of them."""
import functools, glob, os, re, shutil, subprocess, sys, urllib.parse

from tests import ROOT
from tests.bench import chart
from tests.harness.manual import PROGRAMS, blocks, indexed_pages, pages, prose, read
from tests.harness.penstock import TMP
from tests.harness.reader import Reader

CODE_SPAN = re.compile(r"`([^`]+)`")
INVOCATION = re.compile(r"(?:^|[;&|(]|\bsudo(?: -u \w+)?|\bexec(?: -\w+)* \S+(?: --)?) *(?:\w+=\S* +)*(penstockd?) +([^;&|)<>#\n]*)", re.M)
C_STRING = re.compile(r'"((?:\\.|[^"\\\n])*)"')
NAMED_COMMAND = re.compile(r"(?:(?<![\w./-])|(?<=\\n|%s))(penstockd?) +(.*?)(?=[;,:&|()<>`'\\]|\.(?: |$)| (?:and|or) |$)")
NOT_A_COMMAND = re.compile(r"penstock (bug|socket|bucket checks|of their release|profiles has|users for)\b")
RECIPES = ["conf/mirrormaker/README.md", "conf/packages/INSTALL.md"]  # installed with the manual
# Benchmarks and design notes, whose names are in capitals, are the only files that the manual may link to although they are not installed.
NOTES = re.compile(r"(.*/)?[A-Z]+\.md|tests/bench/.*")
# For each experimental part that the README names: its guides, as a page or a section, and its help, as a command or a flag.
EXPERIMENTAL = {
    "`undelete --merge`": (["broker/docs/repair/undelete.md#What a merge does"], ["undelete --merge"]),
}


def is_chosen(path):
    return not sys.argv[1:] or any(word in path for word in sys.argv[1:])


def markdown_files():
    for folder, folders, names in os.walk(ROOT):
        folders[:] = [name for name in folders if name not in (".git", "build", "node_modules")]
        yield from (os.path.relpath(os.path.join(folder, name), ROOT) for name in names if name.endswith(".md"))


@functools.cache
def anchors(page):
    """Returns the anchors that GitHub gives to the headings of a page."""
    found = set()
    for heading in re.findall(r"^#+ +(.*)$", prose(page), re.M):
        name = re.sub(r"[^\w -]", "", re.sub(r"\]\([^)]*\)", "", heading).strip().lower()).replace(" ", "-")
        found.add(next(one for one in (name, *("%s-%d" % (name, count) for count in range(1, 100))) if one not in found))
    return found


def broken_links(page):
    for link in re.findall(r"\]\(([^)\s]+)[^)]*\)", CODE_SPAN.sub("", prose(page))):
        if re.match(r"[a-z]+:", link):
            continue
        path, _, anchor = urllib.parse.unquote(link).partition("#")
        target = os.path.normpath(os.path.join(os.path.dirname(page), path)) if path else page
        if not os.path.exists(os.path.join(ROOT, target)):
            yield "%s: the link to %s leads to no file" % (page, link)
        elif anchor and target.endswith(".md") and anchor not in anchors(target):
            yield "%s: the link to %s leads to no heading" % (page, link)


@functools.cache
def printed(program, *arguments):
    return subprocess.run([os.path.join(PROGRAMS, program), *arguments], capture_output=True, text=True, timeout=60).stdout


def unknown_words(program, words):
    """Yields the command, subcommand and flags of a command line that --help does not mention."""
    text = printed(program, "help", "all") if program == "penstock" else printed(program, "--help")
    if program == "penstock" and words and re.fullmatch("[a-z-]+", words[0]) and words[0][0] != "-":
        own = printed(program, words[0], "--help")
        if not own:
            yield words[0]
        second = re.findall(r"penstock %s +(\S+)" % words[0], own.split("\n\n")[0])
        if second and all(word[0].islower() for word in second) and words[1:] and re.fullmatch("[a-z][a-z-]*", words[1]):
            if words[1] not in second + re.findall(r"(\S+) for ", "".join(re.findall("^Aliases:.*", own, re.M))):
                yield words[1]
        text += own
    for flag in (re.match(r"--[a-z][a-z-]*|-[A-Za-z]", word) for word in words):
        if flag and not re.search(r"(?<![\w-])%s(?![\w-])" % flag[0], text):
            yield flag[0]


REMOVED_OPTIONS = {("upgrade-steps.md", "penstock.log.map.landing.enable")}


def is_extra_config(name: str) -> bool:
    with open(os.path.join(ROOT, "broker/core/metadata/configs/config_rows.def")) as table:
        return '"%s"' % name in table.read()


def unknown_names(page):
    spans = [" ".join(span.split()) for span in CODE_SPAN.findall(prose(page))]
    for text in spans + [block.text for block in blocks(page) if block.language == "sh" and "fails" not in block.notes]:
        for program, line in INVOCATION.findall(re.sub(r"'[^'\n]*'|\"[^\"\n]*\"", "TEXT", text.replace("\\\n", " "))):
            for word in unknown_words(program, line.split()):
                yield "%s: `%s %s`: --help does not know %s" % (page, program, line.strip(), word)
    for span in spans:
        option = re.fullmatch(r"(penstock(\.[a-z]+){2,})(=.*)?", span)
        if option and (os.path.basename(page), option[1]) in REMOVED_OPTIONS:
            continue
        if option and "\n#%s=" % option[1] not in printed("penstockd", "--sample-config") and not is_extra_config(option[1]):
            yield "%s: there is no option %s" % (page, option[1])
    for block in blocks(page):
        if "tested by" in block.notes and not os.path.isfile(os.path.join(ROOT, block.notes["tested by"])):
            yield "%s: there is no test %s" % (block.where, block.notes["tested by"])
        if block.notes.get("not run") == "":
            yield "%s: `not run` needs a reason" % block.where


def product_sources():
    return [path for folder in ("broker", "client", "common", "protocol") for path in glob.glob(folder + "/**/*.[ch]", recursive=True)]


def unknown_names_in_messages(path):
    """Errors and help texts name commands in the middle of a sentence, so punctuation and conjunctions end a command line."""
    for text in C_STRING.findall(re.sub(r'"\s*\n\s*"', "", read(path))):
        for program, line in NAMED_COMMAND.findall(NOT_A_COMMAND.sub("", text)):
            for word in unknown_words(program, line.split()):
                yield "%s: `%s %s`: --help does not know %s" % (path, program, line.strip(), word)


def wrong_limits(page):
    """A comment after a number names the constant that defines it, and the constant's file if the name is not unique."""
    limits = re.findall(r"([\d,]+)(?: ([KMG])i?B)? <!-- (?:(\S+) )?([A-Z_]+) -->", read(page))
    sources = {path: read(path) for path in product_sources()} if limits else {}
    for number, unit, file, name in limits:
        defined = [int(base) << int(shift or 0) for path, text in sources.items() if file in ("", os.path.basename(path))
                   for base, shift in re.findall(r"#define %s +\(?(?:INT64_C\()?(\d+)[u)]?(?: << (\d+))?" % name, text)]
        if defined != [int(number.replace(",", "")) << {"": 0, "K": 10, "M": 20, "G": 30}[unit]]:
            yield "%s: %s is given as %s%s, but the code has %s" % (page, name, number, unit, defined)


def missing_labels():
    parts = re.search(r"except that (.*) (?:is|are) experimental", read("README.md"))[1].split(" and ")
    if parts != list(EXPERIMENTAL):
        yield "the README's experimental parts are not those of this test: %s" % parts
    for guides, commands in EXPERIMENTAL.values():
        for guide in guides:
            page, _, heading = guide.partition("#")
            if not re.search(r"%s\n+\W*Experimental\b" % ("# " + re.escape(heading) if heading else r"\A# .*"), read(page)):
                yield "%s does not begin with the word Experimental" % guide
        for command in commands:
            words, _, flag = command.partition(" --")
            before = r"--%s( \S+)?\s+" % flag if flag else r"\A(.+\n)+\n"
            if not re.search(before + r"Experimental\b", printed("penstock", *words.split(), "--help")):
                yield "the help of `penstock %s` does not begin with the word Experimental" % command


def page_failures(reader, page):
    if "<!-- setup" in read(page):
        yield "%s: a reader does not see a setup comment, so show its commands in a block" % page
    if page not in indexed_pages():
        yield "%s: the index lacks this page" % page
    try:
        yield from unknown_names(page)
        yield from wrong_limits(page)
        reader.follow(page)
    except AssertionError as failure:
        yield str(failure)


def broken_installed_links():
    folder = os.path.abspath(os.path.join(TMP, "installed"))
    subprocess.run(["conf/man/install_manual.sh", folder], check=True)
    shutil.copy("LICENSE", folder)
    for page in filter(is_chosen, pages() + RECIPES):
        yield from broken_links(os.path.join(folder, page))
        for path in re.findall(r"\((\S+) in the source tree\)", read(folder, page)):
            if not NOTES.fullmatch(path):
                yield "%s: the link to %s leads to a file that is not installed" % (page, path)


def all_failures(chosen):
    reader = Reader()
    for page in chosen:
        yield from page_failures(reader, page)
    for page in filter(is_chosen, RECIPES):
        yield from unknown_names(page)
    for page in filter(is_chosen, markdown_files()):
        yield from broken_links(page)
    yield from wrong_limits("broker/core/BUDGETS.md")
    yield from wrong_limits("broker/services/admin/search/README.md")
    for path in filter(is_chosen, product_sources()):
        yield from unknown_names_in_messages(path)
    yield from broken_installed_links()
    yield from missing_labels()
    if "This is version %s." % printed("penstock", "--version").split()[1] not in read("README.md"):
        yield "the README does not name this version"
    for path, text in chart.current_files().items():
        if read(path) != text:
            yield "%s: the figures differ from those of the benchmark: run python3 -m tests.bench.chart" % path


chosen, failures = list(filter(is_chosen, pages())), 0
assert chosen, "no page matches"
for failure in all_failures(chosen):
    print(failure, flush=True)
    failures += 1
print("%d pages, %d failures" % (len(chosen), failures))
sys.exit(bool(failures))
