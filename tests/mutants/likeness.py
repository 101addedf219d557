"""Guesses from their words which tests are most likely to catch a mutant, before any of them has run."""
import functools
import math
import re
from collections import Counter
from pathlib import Path

from tests.mutants.tree import ROOT

NEARBY_LINES = 15


def words_in(text):
    return Counter(word.removesuffix("s") for word in re.findall(r"[a-z]{3,}", text.lower()))


@functools.cache
def words_of_test(test):
    return words_in((ROOT / test).read_text())


def likeliest_first(mutant, tests):
    """The file's own unit test comes first. For the others, a word counts for more if few of them use it, or if it is in a name."""
    stem, lines = Path(mutant.path).stem, (ROOT / mutant.path).read_text().splitlines()
    names = words_in(stem + " " + mutant.function)
    nearby = words_in(" ".join(lines[max(0, mutant.line - NEARBY_LINES):mutant.line + NEARBY_LINES]))
    weights = {word: (4 if word in names else 1) * math.log((1 + len(tests)) / (0.5 + sum(word in words_of_test(test) for test in tests)))
               for word in names + nearby}

    def likeness(test):
        words, title = words_of_test(test), words_in(Path(test).stem)
        return Path(test).stem == "test_" + stem, sum(weight * (math.log1p(words[word]) + 3 * title[word]) for word, weight in weights.items())

    return sorted(tests, key=likeness, reverse=True)
