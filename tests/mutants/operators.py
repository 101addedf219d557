"""Finds the mutants of a C file, and writes all of them into its text, each behind a switch (see switch.h).

This works on tokens, and relies on clang-format: the braces of a function's body stand alone in the first column."""
import re
from typing import NamedTuple

TOKEN = re.compile(r"""(?P<skipped>/\*.*?\*/|//[^\n]*|^\#(?:\\\n|[^\n])*)|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+"""
                   r"|<<=|>>=|->|\+\+|--|<<|>>|&&|\|\||[-+*/%&|^<>=!]=|\S", re.S | re.M)
BODY = re.compile(r"^\{\n.*?^\}$", re.S | re.M)
OPENING, CLOSING = set("([{"), set(")]}")
ASSIGNMENTS = set("= += -= *= /= %= &= |= ^= <<= >>=".split())
# The tokens that end an operand of an operator, because they bind less tightly.
ENDS_CONDITION = ASSIGNMENTS | {"?", ":", ",", ";", "return", "else"}
ENDS_OR = ENDS_CONDITION | {"||"}
ENDS_AND = ENDS_OR | {"&&"}
ENDS_COMPARISON = ENDS_AND | {"==", "!=", "|", "^"}
BOUNDARIES = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
OPPOSITES = {"min_i64": "max_i64", "max_i64": "min_i64", "min_size": "max_size", "max_size": "min_size"}
KEYWORDS = set("if else for while do switch case default return break continue goto".split())
# Nothing in the arguments of these is mutated.
UNTOUCHED = re.compile(r"LOG_[A-Z]+|BUG_ON|ASSERT\w*|_Static_assert|static_assert|sizeof|v?snprintf")
# Calls that are never removed. Leaks and races are for the sanitizers to find.
KEPT_CALLS = re.compile(r"(\w+_)?(free|unref|destroy)|free_\w+|pthread_(mutex|rwlock)_\w+|close|closedir|va_\w+|timer(add|sub)|[A-Z_]+")


class Mutant(NamedTuple):
    path: str
    line: int
    function: str
    change: str
    edits: tuple  # (position, order among the edits there, characters to remove, text); @ stands for the mutant's number

    def __str__(self):
        return "%s:%d %s: %s" % self[:4]


class Body:
    """The tokens of one function. A range of tokens includes both of its ends."""

    def __init__(self, path, text, match):
        self.path, self.text = path, text
        self.function = re.findall(r"^(?:\w[^(\n]*?)??(\w+)\(", text[max(0, match.start() - 1000):match.start()], re.M)[-1]
        self.tokens = [token for token in TOKEN.finditer(text, *match.span()) if not token["skipped"]]
        self.words = [token[0] for token in self.tokens]
        self.partner, stack = {}, []
        for at, word in enumerate(self.words):
            if word in OPENING:
                stack.append(at)
            elif word in CLOSING:
                self.partner[at] = stack.pop()
                self.partner[self.partner[at]] = at

    def first_before(self, at, ends):
        while self.words[at - 1] not in ends and self.words[at - 1] not in OPENING:
            at = self.partner.get(at - 1, at - 1)
        return at

    def last_after(self, at, ends):
        while self.words[at + 1] not in ends and self.words[at + 1] not in CLOSING:
            at = self.partner.get(at + 1, at + 1)
        return at

    def quote(self, first, last):
        return "`%s`" % " ".join(self.text[self.tokens[first].start():self.tokens[last].end()].split())

    def wrap(self, first, last, change, before, after, *edits, is_inner=False):
        start, end = self.tokens[first].start(), self.tokens[last].end()
        size = 2 * (end - start) - is_inner
        return Mutant(self.path, self.text.count("\n", 0, start) + 1, self.function, change,
                      ((start, -size, 0, before), (end, size, 0, after), *edits))

    def force(self, first, last, value):
        """The condition is still evaluated, so the mutant only ignores its result."""
        after = ") || mutant_is_on(@))" if value == "true" else ") && !mutant_is_on(@))"
        return self.wrap(first, last, "%s is always %s" % (self.quote(first, last), value), "((", after)

    def conditions(self, first, last):
        for operator, value in ("&&", "true"), ("||", "false"):
            if self.last_after(first - 1, {operator}) >= last:  # otherwise operands() makes smaller changes of this kind
                yield self.force(first, last, value)

    def operands(self, at):
        ends, value = (ENDS_AND, "true") if self.words[at] == "&&" else (ENDS_OR, "false")
        first = self.first_before(at, ends)
        if self.words[first - 1] != self.words[at]:
            yield self.force(first, at - 1, value)
        yield self.force(at + 1, self.last_after(at, ends), value)

    def boundary(self, at):
        first, last, word = self.first_before(at, ENDS_COMPARISON), self.last_after(at, ENDS_COMPARISON), self.words[at]
        return self.wrap(first, last, "%s uses %s" % (self.quote(first, last), BOUNDARIES[word]), "MUTANT_BOUNDARY(@, (", "))",
                         (self.tokens[at].start(), 0, len(word), "), %s, (" % word), is_inner=True)

    def is_removable_statement(self, at):
        before, word, after = self.words[at - 1:at + 2]
        starts_line = self.text[self.tokens[at - 1].end():self.tokens[at].start()].count("\n") > 0
        is_in_block = self.words[self.first_before(at, ()) - 1] == "{"
        follows_label = before == ":" and self.words[at - 3] == "case"
        if not (starts_line and is_in_block and (before in (";", "{", "}", ")", "else") or follows_label)):
            return False
        if word in KEYWORDS or KEPT_CALLS.fullmatch(word) or self.words[self.last_after(at - 1, {";"}) + 1] != ";":
            return False
        return word == "*" or word.isidentifier() and after in ASSIGNMENTS | {"(", "[", ".", "->", "++", "--"} and word != "void"

    def mutants_at(self, at):
        before, word, after = self.words[at - 1:at + 2]
        if word == "if":
            yield from self.conditions(at + 2, self.partner[at + 1] - 1)
        elif word == "?":
            yield from self.conditions(self.first_before(at, ENDS_CONDITION), at - 1)
        elif word in ("&&", "||"):
            yield from self.operands(at)
        elif word in BOUNDARIES:
            yield self.boundary(at)
        elif word == "1" and before in ("+", "-") and self.tokens[at - 1].end() < self.tokens[at].start() and after != ".":
            change = "%s lacks the %s 1" % (self.quote(self.first_before(at, ENDS_COMPARISON), at), before)
            yield self.wrap(at, at, change, "(", " - mutant_is_on(@))")
        elif word in OPPOSITES:
            change = "%s uses %s" % (self.quote(at, self.partner[at + 1]), OPPOSITES[word])
            yield self.wrap(at, at, change, "(mutant_is_on(@) ? %s : " % OPPOSITES[word], ")")
        elif word in ("true", "false") and before == "return":
            yield self.wrap(at, at, "`return %s` returns the opposite" % word, "(", " != mutant_is_on(@))")
        elif self.is_removable_statement(at):
            last = self.last_after(at - 1, {";"})
            yield self.wrap(at, last, self.quote(at, last) + " is removed", "mutant_is_on(@) ? (void)0 : (void)(", ")")

    def mutants(self):
        at = 1
        while at < len(self.words) - 1:
            word, after = self.words[at:at + 2]
            declares_array = after == "[" and self.words[at - 1].isidentifier() and self.words[at - 1] not in KEYWORDS
            if declares_array or after == "(" and UNTOUCHED.fullmatch(word):
                at = self.partner[at + 1]
            elif word in ("static", "case"):  # these need constants
                at = self.last_after(at, {";", ":"})
            else:
                yield from self.mutants_at(at)
            at += 1


def find_mutants(path, text, old_text=""):
    """Leaves out the functions whose bodies are also in `old_text`."""
    return [mutant for match in BODY.finditer(text) if match[0] not in old_text for mutant in Body(path, text, match).mutants()]


def with_mutants(text, numbered):
    """Returns the text with the given (number, mutant) pairs in it. Every line keeps its number."""
    edits = sorted((*edit[:3], edit[3].replace("@", str(number))) for number, mutant in numbered for edit in mutant.edits)
    parts, done = [], 0
    for position, _, removed, inserted in edits:
        parts += [text[done:position], inserted]
        done = position + removed
    return "".join(parts) + text[done:]
