#!/bin/sh
# install_manual.sh DIRECTORY: installs the README, the manual, and its recipes and examples. A link to any other file becomes that file's path in the source tree.
set -eu
target=$1
files=$(find README.md broker/docs client/docs client/examples/*.c conf/mirrormaker/README.md conf/packages/INSTALL.md -type f)

for file in $files; do
    install -D -m 644 "$file" "$target/$file"
    case $file in
    *.md) ;;
    *) continue ;;
    esac
    INSTALLED="LICENSE $files" awk -v folder="$(dirname "$file")" '
        BEGIN { for (i = split(ENVIRON["INSTALLED"], names); i > 0; i--) installed[names[i]] = 1 }
        {
            rest = $0
            while (match(rest, /\[[^][]*\]\([A-Za-z0-9_.\/-]+(#[^)]*)?\)/)) {
                printf "%s", substr(rest, 1, RSTART - 1)
                link = substr(rest, RSTART, RLENGTH)
                rest = substr(rest, RSTART + RLENGTH)
                middle = index(link, "](")
                path = (folder == "." ? "" : folder "/") substr(link, middle + 2)
                sub(/[#)].*/, "", path)
                while (sub(/[^\/.]+\/\.\.\//, "", path)) continue
                # A rule such as [1:x](MATCH) looks like a link, but names no file.
                printf "%s", (path in installed || substr(link, middle) !~ /[.\/]/) ? link : substr(link, 2, middle - 2) " (" path " in the source tree)"
            }
            print rest
        }' "$file" >"$target/$file"
done
