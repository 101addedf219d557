#!/bin/sh
# install_manual.sh DIRECTORY: installs the README and the manual. A link to any other file becomes that file's path in the source tree.
set -eu
target=$1

for page in README.md broker/docs/*.* broker/docs/images/* client/docs/*; do
    install -D -m 644 "$page" "$target/$page"
    case $page in
    README.md) links='s#\]\(((tests|conf|\.github)/|broker/README)#]@(\1#g' ;;
    *.md) links="s#\]\(\.\./\.\./((tests|conf|common|protocol|\.github)/|client/README)#]@(\1#g; s#\]\(\.\./([A-Za-z])#]@(${page%%/*}/\1#g" ;;
    *) continue ;;
    esac
    sed -E -i -e "$links" -e 's/\[([^][]*)\]@\(([^)#]*)[^)]*\)/\1 (\2 in the source tree)/g' "$target/$page"
done
