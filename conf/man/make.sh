#!/bin/sh
# Writes the manual pages: make.sh BUILD DIRECTORY
#
# The pages take their text from the programs' --help and from the generated option reference (reference.py), so they cannot
# disagree with the programs.
set -eu
build=$1
to=$2
here=$(dirname "$0")
mkdir -p "$to"

# Escapes text for a literal block of a manual page.
literal() {
    sed -e 's/\\/\\e/g' -e "s/^\\([.']\\)/\\\\\&\\1/"
}

usage() {
    printf '.Bd -literal\n'
    if [ "$1" = penstock ]; then "$build/$1" help all; else "$build/$1" --help; fi | literal
    echo .Ed
}

# The sections of the option reference, without Markdown's links and backquotes.
options() {
    sed -e '/^## /,$!d' -e '/^$/d' -e 's/\[\([^]]*\)\](#[^)]*)/\1/g' -e 's/`//g' "$here/../../broker/docs/reference/generated/options.md" | literal | awk '
        sub(/^## /, "") { printf "%s.Ss %s\n.Bl -tag -width indent\n", (NR > 1 ? ".El\n" : ""), $0; next }
        sub(/^### /, "") { print ".It Cm " $0; next }
        /^Default: / { print ".br" }
        { print }
        END { print ".El" }'
}

commands() {
    "$build/penstock" help all | sed -n '/^Commands:/,/^$/s/^  \([a-z][a-z-]*\)  *\(.*\)/\1 \2/p' | while read -r name summary; do
        printf '.Ss penstock %s: %s\n.Bd -literal\n' "$name" "$summary"
        "$build/penstock" "$name" --help | literal
        echo .Ed
    done
}

example() {
    printf '.Bd -literal\n'
    literal <"$here/../../tests/clients/example.c"
    echo .Ed
}

# fill MARK FUNCTION [ARGUMENT]: copies standard input, and replaces the line MARK with what the function prints
fill() {
    while IFS= read -r line; do
        if [ "$line" = "$1" ]; then
            "$2" "${3-}" </dev/null
        else
            printf '%s\n' "$line"
        fi
    done
}

fill @HELP@ usage penstockd <"$here/penstockd.8" | fill @OPTIONS@ options >"$to/penstockd.8"
fill @HELP@ usage penstock <"$here/penstock.1" | fill @COMMANDS@ commands >"$to/penstock.1"
fill @EXAMPLE@ example <"$here/libpenstock.3" >"$to/libpenstock.3"
