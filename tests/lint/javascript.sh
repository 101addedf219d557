#!/bin/sh
# Lints JavaScript with ESLint, and checks its types outside tests/ with tsc: javascript.sh BUILD
#
# Both leave out the files in exempt.txt. The first run installs them into BUILD/lint-js.
# openapi-typescript needs the library of TypeScript 5, so TypeScript 7 is installed beside it as typescript-7.
# In JSDoc, Api['NAME'] is the type of the schema NAME in openapi.json.
set -eu
cd "$(dirname "$0")/../.."
tools=$(realpath -m "${1:?usage: javascript.sh BUILD}/lint-js")
if ! command -v npm >/dev/null || ! node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)'; then
    echo "ESLint and tsc need npm and Node.js 26 or newer: install them, and put them first in the PATH"
    exit 1
fi
if ! cmp -s tests/lint/package-lock.json "$tools/installed"; then
    mkdir -p "$tools"
    cp tests/lint/package.json tests/lint/package-lock.json "$tools/"
    (cd "$tools" && npm ci --loglevel=error --no-audit --no-fund --ignore-scripts)
    cp tests/lint/package-lock.json "$tools/installed"
fi
PATH=$tools/node_modules/.bin:$PATH

# The tools work on a copy, because tsc also checks every imported file unless that file has a comment against it.
copy=$tools/sources
rm -rf "$copy"
mkdir "$copy"
files=$(git ls-files --cached --others --exclude-standard '*.js' '*.mjs' '*.cjs')
checked=$(echo "$files" | grep -vxFf tests/lint/exempt.txt)
echo "$files" | xargs cp --parents -t "$copy"
echo "$files" | grep -xFf tests/lint/exempt.txt | (cd "$copy" && xargs sed -i '1i // @ts-nocheck')
openapi-typescript broker/services/admin/rest/openapi.json >"$copy/openapi.d.ts"
cd "$copy"
echo "type Api = import('./openapi').components['schemas'];" >api.d.ts
# htm reads `arguments`, from which tsc infers no parameters.
console=broker/services/admin/console
mv $console/preact.js $console/preact_bundle.js
echo "export * from './preact_bundle.js'; export function html(strings: TemplateStringsArray, ...values: unknown[]): any;" >$console/preact.d.ts

failed=0
report=$(echo "$checked" | xargs eslint --config tests/lint/eslint.config.js --max-warnings 0) || failed=1
[ -z "$report" ] || printf '%s\n' "$report" | sed "s|^$copy/||"
# The tests and the manual's worker run in Node.js, whose types are not installed.
echo "$checked" | grep -v -e ^tests/ -e ^broker/docs/ |
    xargs -r "$tools/node_modules/typescript-7/bin/tsc" --checkJs --strict --noEmit --skipDefaultLibCheck --target es2023 --module preserve api.d.ts || failed=1
exit $failed
