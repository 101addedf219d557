#!/bin/sh
# Lints shell scripts with shellcheck and Python with ruff, and checks the types of Python outside tests/ with mypy: scripts.sh BUILD
#
# mypy leaves out the files in exempt.txt. The first run installs ruff and mypy from PyPI into BUILD/lint.
cd "$(dirname "$0")/../.." || exit 1
tools=${1:?usage: scripts.sh BUILD}/lint
command -v shellcheck >/dev/null || { echo "shellcheck is not installed: run conf/deps.sh --develop"; exit 1; }
if ! cmp -s tests/lint/requirements.txt "$tools/installed"; then
    python3 -m venv --clear "$tools" && "$tools/bin/pip" -q --disable-pip-version-check install -r tests/lint/requirements.txt || exit 1
    cp tests/lint/requirements.txt "$tools/installed"
fi

# written_in LANGUAGE SUFFIX: lists the tracked files that have the suffix, or the language in their #! line.
written_in() {
    git ls-files "*.$2"
    git ls-files | grep -v '\.' | xargs grep -lE "^#!.*$1"
    git ls-files .ci | xargs grep -lE "^#!.*$1"
}
failed=0
written_in 'sh$' sh | sort -u | xargs shellcheck || failed=1
written_in python py | sort -u | xargs "$tools/bin/ruff" check --quiet --no-cache || failed=1
written_in python py | sort -u | grep -v ^tests/ | grep -vxFf tests/lint/exempt.txt |
    xargs -r -n 1 "$tools/bin/mypy" --strict --follow-imports=silent --no-error-summary --cache-dir "$tools/cache" || failed=1
exit $failed
