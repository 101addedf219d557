#!/bin/sh
# Checks that every header is self-contained: headers.sh CC GENERATED_DIR
cd "$(dirname "$0")/../.." || exit 1
failed=0
for header in $(git ls-files 'common/*.h' 'protocol/*.h' 'broker/*.h' 'client/*.h' 'tests/harness/c/*.h'); do
    printf '#include "%s"\nextern int not_empty;\n' "$header" |
        $1 -std=c11 -D_GNU_SOURCE -I. -I"$2" -Wall -Wextra -Wpedantic -Werror -Wno-unused-variable -fsyntax-only \
            -x c - || { echo "$header is not self-contained: add the includes that it needs"; failed=1; }
done
exit $failed
