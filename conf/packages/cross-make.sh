#!/bin/sh
# Runs make for Debian 12 on amd64 or arm64: cross-make.sh ARCHITECTURE [ARGUMENT...]
#
# The libraries are in build/sysroots/ARCHITECTURE, and the build tree is build/ARCHITECTURE. Without an ARGUMENT, the script only
# downloads or updates the libraries. `conf/deps.sh --release` installs the compilers.
set -eu
cd "$(dirname "$0")/../.."
case ${1-} in
amd64) triplet=x86_64-linux-gnu ;;
arm64) triplet=aarch64-linux-gnu ;;
*) sed -n '2,5s/^# \{0,1\}//p' conf/packages/cross-make.sh >&2; exit 2 ;;
esac
architecture=$1
shift
sysroot=$PWD/build/sysroots/$architecture
command -v "$triplet-gcc" >/dev/null || { echo "$triplet-gcc is not installed. Run conf/deps.sh --release." >&2; exit 1; }

if [ $# = 0 ] || [ ! -e "$sysroot.apt/unpacked" ]; then
    # shellcheck disable=SC2046 # each package is a separate argument
    conf/packages/sysroot.sh bookworm "$architecture" "$sysroot" $(conf/deps.sh --print-libraries) libc6-dev libstdc++-12-dev \
        base-files bash busybox-static ca-certificates coreutils findutils netcat-openbsd openjdk-17-jdk-headless util-linux
fi
export DEB_HOST_ARCH="$architecture"
[ $# = 0 ] || exec make --no-print-directory TRIPLET="$triplet" SYSROOT="$sysroot" BUILD="build/$architecture" CFLAGS=-g0 "$@"
