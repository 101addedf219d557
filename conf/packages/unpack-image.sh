#!/bin/bash
# Unpacks the files of one image that image.py has written: unpack-image.sh ARCHIVE TAG DIRECTORY
set -euo pipefail
[ $# = 3 ] || { sed -n '2s/^# //p' "$0" >&2; exit 2; }
archive=$1 image=penstock:$2 directory=$3

layers=$(tar -xOf "$archive" manifest.json | jq -r --arg image "$image" '.[] | select(.RepoTags | index($image)) | .Layers[]')
[ -n "$layers" ] || { echo "$archive has no image $image." >&2; exit 1; }
mkdir -p "$directory"
for layer in $layers; do
    tar -xOf "$archive" "$layer" | tar -xzp --numeric-owner --warning=no-timestamp -C "$directory"
done
