#!/bin/sh
# Rebuilds preact.js, uplot.js and LICENSES from their npm packages.  README.md lists the versions and checksums.
set -eu
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
(cd "$work" && npm install --silent --no-audit --no-fund preact@11.3.0 htm@3.1.1 uplot@1.6.32 esbuild@0.28.2)

cat >"$work/in.js" <<'END'
import { h } from 'preact';
import htm from 'htm';
export { createContext, render } from 'preact';
export { useCallback, useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
export const html = htm.bind(h);
END
{
    echo '/*! Preact 11.3.0, (c) Jason Miller, MIT; htm 3.1.1, (c) Google, Apache-2.0: see LICENSES */'
    "$work/node_modules/.bin/esbuild" "$work/in.js" --bundle --minify --format=esm --target=es2022
} >preact.js
{
    cat "$work/node_modules/uplot/dist/uPlot.iife.min.js"
    echo 'export default uPlot;'
} >uplot.js
for package in preact htm uplot; do
    printf '======== %s ========\n\n' "$package"
    cat "$work/node_modules/$package/LICENSE"
    echo
done >LICENSES
sha256sum preact.js uplot.js
