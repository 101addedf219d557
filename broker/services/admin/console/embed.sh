#!/bin/sh
# Writes a C file that holds the console's files, gzipped: embed.sh OUT FILE...
set -eu
out=$1
shift
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

{
    echo '/* made by broker/services/admin/console/embed.sh */'
    echo '#include "broker/services/admin/console/console.h"'
    index=0
    for file in "$@"; do
        gzip -9nc "$file" >"$work/packed"
        echo "static const unsigned char bytes_${index}[] = {"
        od -An -v -tu1 "$work/packed" | sed 's/  */,/g; s/^,//; s/$/,/'
        echo '};'
        echo "    {\"$(basename "$file")\", \"\\\"$(sha256sum <"$work/packed" | cut -c1-16)\\\"\", bytes_$index, sizeof bytes_$index}," \
            >>"$work/table"
        index=$((index + 1))
    done
    echo 'const struct console_file console_files[] = {'
    cat "$work/table"
    echo '};'
    echo "const unsigned console_file_count = $index;"
} >"$work/all"
mv "$work/all" "$out"
