#!/bin/sh
# Builds the manual's site in FOLDER/html: build.sh FOLDER [SOURCE_URL]
#
# The first run installs Zensical into FOLDER/tools. A broken link fails the build.
set -eu
here=$(dirname "$0")
tools=${1:?usage: build.sh FOLDER [SOURCE_URL]}/tools

if ! cmp -s "$here/requirements.txt" "$tools/installed"; then
    python3 -m venv --clear "$tools" || { echo "The site needs python3-venv: run conf/deps.sh --develop" >&2; exit 1; }
    "$tools/bin/pip" -q --disable-pip-version-check install --no-compile -r "$here/requirements.txt"
    cp "$here/requirements.txt" "$tools/installed"
fi
"$here/pages.py" "$@"
"$tools/bin/zensical" build --strict --clean -f "$1/mkdocs.yml"
if grep -rlE --include='*.html' '```|\|---\|' "$1/html"; then
    echo "Zensical has not recognized a code block or a table in the pages above. Check their indentation and blank lines." >&2
    exit 1
fi
echo "To read the site, run: python3 -m http.server -b 127.0.0.1 -d $1/html"
