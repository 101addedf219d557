#!/bin/sh
# Checks that every header is self-contained: headers.sh CC GENERATED_DIR
cd "$(dirname "$0")/../.." || exit 1
# shellcheck disable=SC2016 # the inner shell expands its arguments
git ls-files 'common/*.h' 'protocol/*.h' 'broker/*.h' 'client/*.h' 'tests/harness/c/*.h' | xargs -n 1 -P "$(nproc)" sh -c '
    printf "#include \"%s\"\nextern int not_empty;\n" "$3" |
        $1 -std=c11 -D_GNU_SOURCE -I. -I"$2" -Wall -Wextra -Wpedantic -Werror -Wno-unused-variable -fsyntax-only \
            -x c - || { echo "$3 is not self-contained: add the includes that it needs"; exit 1; }' sh "$1" "$2"
