#!/bin/sh
# Runs cppcheck on all C sources: cppcheck.sh GENERATED_DIR
cd "$(dirname "$0")/../.." || exit 1
command -v cppcheck >/dev/null || { echo "cppcheck is not installed: run conf/deps.sh --develop"; exit 1; }
generated=$1
# With -j, cppcheck checks each file by itself. Version 2.10 then waits a second before it starts a further job, so xargs keeps the CPUs busy.
check() {
    xargs -n 40 -P "$(nproc)" cppcheck --quiet --std=c11 -j 2 -I. -I"$generated" -D_GNU_SOURCE -D__x86_64__ -DPENSTOCK_VERSION='"x"' \
        -D'__typeof__(x)=any_type' --enable=warning,portability --inline-suppr --error-exitcode=1 \
        --suppress=missingIncludeSystem --suppress=preprocessorErrorDirective --suppress='*:*/gen/*' \
        --suppress=nullPointerArithmeticRedundantCheck "$@"
}
git ls-files 'common/*.c' 'protocol/*.c' 'broker/*.c' 'client/*.c' | check || exit 1
# cppcheck does not know that a failed cmocka assertion ends the test. NULL as the last variadic argument is safe on Linux.
git ls-files 'tests/*.c' | check --suppress=varFuncNullUB --suppress=memleakOnRealloc --suppress=doubleFree \
    --suppress=internalAstError --suppress=nullPointerRedundantCheck
