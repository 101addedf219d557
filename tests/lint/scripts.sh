#!/bin/sh
# Lints shell scripts with shellcheck and Python with ruff: scripts.sh BUILD
#
# Debian 12 has no ruff package, so the first run installs ruff from PyPI into BUILD/lint.
cd "$(dirname "$0")/../.." || exit 1
ruff=$1/lint/bin/ruff
version=0.17.8
command -v shellcheck >/dev/null || { echo "shellcheck is not installed: run conf/deps.sh --develop"; exit 1; }
[ "$("$ruff" --version 2>/dev/null)" = "ruff $version" ] ||
    { python3 -m venv "$1/lint" && "$1/lint/bin/pip" -q install "ruff==$version"; } || exit 1

# written_in LANGUAGE SUFFIX: lists the tracked files that have the suffix, or the language in their #! line.
written_in() {
    git ls-files "*.$2"
    git ls-files | grep -v '\.' | xargs grep -lE "^#!.*$1"
    git ls-files .ci | xargs grep -lE "^#!.*$1"
}
failed=0
written_in 'sh$' sh | sort -u | xargs shellcheck || failed=1
written_in python py | sort -u | xargs "$ruff" check --quiet --no-cache || failed=1
exit $failed
