#!/bin/sh
# Builds every file of a release, for `make release`: release.sh VERSION CONTROLLER DIRECTORY
#
# CONTROLLER holds the controller's jars in libs/. DIRECTORY is replaced once all files are complete. IMAGE_REPOSITORY is the name under which
# the images will be published, and becomes the chart's default. PGO=no builds the daemon without a profile.
set -eu
umask 022
[ $# = 3 ] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 2; }
version=$1 controller=$2 target=$3
cd "$(dirname "$0")/../.."
unset MAKEFLAGS

fail() {
    echo "error: $*" >&2
    exit 1
}

# pack NAME FILE: archives $work/NAME, with nothing that depends on this machine or the time
pack() {
    tar --create --directory "$work" --sort=name --owner=0 --group=0 --numeric-owner --mode=go=rX --mtime="@$SOURCE_DATE_EPOCH" \
        --use-compress-program 'gzip -n' --file "$out/$2" "$1"
}

make_chart() {
    cp -RL conf/helm/penstock "$work/"
    sed -i "s/^version:.*/version: $version/; s/^appVersion:.*/appVersion: \"$version\"/" "$work/penstock/Chart.yaml"
    grep -q '^  repository: penstock\b' "$work/penstock/values.yaml" || fail "the chart's values.yaml has no line \"repository: penstock\""
    sed -i "s|^  repository: penstock\b|  repository: ${IMAGE_REPOSITORY:-penstock}|" "$work/penstock/values.yaml"
    pack penstock "penstock-$version.tgz"
}

# The training run for the profile is possible only on this machine's architecture.
cross_make() {
    if [ "$architecture" = "$native" ]; then pgo=${PGO:-yes}; else pgo=no; fi
    conf/packages/cross-make.sh "$architecture" VERSION="$version" CONTROLLER="$controller" NATIVE_PROGRAMS="build/$native/static" \
        PACKAGES="$work/$architecture" WERROR=1 PGO="$pgo" "$@"
}

make_programs() {
    conf/packages/cross-make.sh "$architecture"
    rm -rf "$programs" "build/$architecture/image" # make does not notice updated libraries
    cross_make -j"$(nproc)" "$programs/penstockd" "$programs/penstock"
    cross_make -j"$(nproc)" all "build/$architecture/image/penstockd" "build/$architecture/image/penstock"
    conf/packages/components.py licenses "$programs" >"$programs/THIRD-PARTY-LICENSES"
    conf/packages/components.py list "$programs" "$version" >"$out/$name.cdx.json"
}

make_archive() {
    install -D -t "$work/$name/bin" "$programs/penstockd" "$programs/penstock"
    install -m 644 -t "$work/$name" LICENSE conf/penstock.properties "$programs/THIRD-PARTY-LICENSES"
    install -m 644 conf/packages/archive-readme.txt "$work/$name/README"
    conf/man/install_manual.sh "$work/$name/share/doc/penstock"
    install -m 644 LICENSE "$work/$name/share/doc/penstock"
    install -D -m 644 -t "$work/$name/share/penstock/controller/libs" "$controller"/libs/*.jar
    install -m 644 -t "$work/$name/share/penstock/controller" conf/controller/jars.txt conf/controller/LICENSES
    pack "$name" "$name.tar.gz"
}

make_packages() {
    cross_make deb-files wheel-files image-files >/dev/null
    mv "$work/$architecture"/*.deb "$work/$architecture"/*.whl "$out/"
    mv "$work/$architecture/penstock-image.tar" "$out/$name-images.tar"
}

# The manuals of both architectures quote the native programs, so those come first.
native=$(dpkg --print-architecture)
case $native in
amd64) architectures='amd64 arm64' ;;
arm64) architectures='arm64 amd64' ;;
*) fail "a release is built on Debian 12 for amd64 or arm64" ;;
esac
# jlink must have the version of the runtime that it links.
PATH=/usr/lib/jvm/java-17-openjdk-$native/bin:$PATH
for tool in x86_64-linux-gnu-gcc aarch64-linux-gnu-gcc jlink busybox; do
    command -v $tool >/dev/null || fail "$tool is not installed; run conf/deps.sh --release"
done
[ ! -e "$target" ] || [ -e "$target/SHA256SUMS" ] || fail "$target is not an earlier release, and would be replaced; remove it first"

work=$(mktemp -d "$target.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' INT TERM HUP
out=$work/out
mkdir "$out"
make_chart
for architecture in $architectures; do
    name=penstock-$version-linux-$architecture programs=build/$architecture/static
    export SYSROOT="$PWD/build/sysroots/$architecture"
    make_programs
    make_archive
    make_packages
done
(cd "$out" && sha256sum -- *) >"$work/SHA256SUMS"
mv "$work/SHA256SUMS" "$out/"
rm -rf "$target"
mv "$out" "$target"
ls -1 "$target"/*
