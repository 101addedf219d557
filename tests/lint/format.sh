#!/bin/sh
# Checks that all C sources are formatted with clang-format.
cd "$(dirname "$0")/../.." || exit 1
command -v clang-format >/dev/null || { echo "clang-format is not installed: run conf/deps.sh --develop"; exit 1; }
git ls-files --cached --others --exclude-standard '*.c' '*.h' | xargs clang-format --dry-run -Werror
