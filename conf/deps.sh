#!/bin/sh
# Installs the packages needed to build and test, on Debian and Ubuntu: deps.sh [--library | --develop | --browser | --cluster | --images | --deploy | --release]
#
# --library installs only what `make library` needs.
# --develop adds the linters, clang and optional test tools. --browser adds Chromium and npm, for the console's tests.
# --cluster adds Java and Maven, for Apache Kafka's controllers, and a KDC. --release adds the cross compiler and the packaging tools.
# --images adds the tools of the images with a shell, and --deploy what `make check-deploy` needs.
# --print-libraries only prints the packages of the libraries, --print-images those of --images, and --print-missing what a build lacks.
# The script needs root or sudo, unless all packages are already installed.
set -eu

client_libraries='libssl-dev zlib1g-dev libdeflate-dev liblz4-dev libzstd-dev libsnappy-dev libpcre2-dev libkrb5-dev'
libraries="$client_libraries libevent-dev libjansson-dev libxxhash-dev libyaml-dev libcurl4-openssl-dev libcmocka-dev"
build="build-essential pkg-config $libraries"
images='busybox-static ca-certificates netcat-openbsd'
tests='curl jq openssl python3'
develop='abigail-tools clang clang-format cmake cppcheck debian-archive-keyring git kcat libclang-rt-dev librdkafka-dev lintian mold python3-venv rpm
    python3-confluent-kafka python3-kafka python3-yaml shellcheck btrfs-progs xfsprogs e2fsprogs rsync iproute2 mandoc strace zsh'
kerberos='krb5-user libsasl2-modules-gssapi-mit libverto-libev1'
browser=chromium
command -v npm >/dev/null || browser="$browser nodejs npm" develop="$develop nodejs npm"
cluster=
command -v javac >/dev/null || cluster=default-jdk-headless
command -v mvn >/dev/null || cluster="$cluster maven"
release='debian-archive-keyring git openjdk-17-jdk-headless python3-venv'
case $(uname -m) in
aarch64) release="$release gcc-x86-64-linux-gnu" ;;
*) release="$release gcc-aarch64-linux-gnu" ;;
esac

case ${1-} in
'') wanted="$build $tests" ;;
--library) wanted="build-essential pkg-config $client_libraries" ;;
--develop) wanted="$build $tests $images $develop $kerberos" ;;
--browser) wanted="$build $tests $browser" ;;
--cluster) wanted="$build $tests $cluster $kerberos" ;;
--images) wanted="$build $tests $images" ;;
--deploy) wanted="$build $tests $images $cluster debian-archive-keyring mmdebstrap procps python3-venv" ;;
--release) wanted="$build $tests $images $release" ;;
--print-missing) wanted="$build python3" ;;
--print-images) echo "$build $tests $images"; exit ;;
--print-libraries) echo "$libraries"; exit ;;
*) sed -n '2,9s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac

if ! command -v apt-get >/dev/null; then
    echo "This system has no apt-get. Install its packages for: a C compiler, GNU make, pkg-config, Python 3," >&2
    echo "and the headers of libevent, OpenSSL, zlib, libdeflate, lz4, zstd, snappy, pcre2, xxhash, libyaml, libcurl, MIT Kerberos, cmocka and jansson." >&2
    exit 1
fi

missing=
for package in $wanted; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing="$missing $package"
done
[ "${1-}" != --print-missing ] || { echo "$missing"; exit; }
# Debian 12's keyring has the keys of Debian 13 only since this update.
case $wanted in *debian-archive-keyring*)
    keyring=$(dpkg-query -W -f '${Version}' debian-archive-keyring 2>/dev/null || true)
    dpkg --compare-versions "$keyring" ge-nl 2023.3+deb12u2 || missing="$missing debian-archive-keyring"
    ;;
esac
# Extracts only FILE from each PACKAGE:FILE, because installing the package would start a server on every address.
kdc="krb5-kdc:usr/sbin/krb5kdc krb5-kdc:usr/sbin/kdb5_util krb5-admin-server:usr/sbin/kadmin.local
    krb5-kdc:usr/lib/$(uname -m)-linux-gnu/krb5/plugins/kdb/db2.so"
kdc_modules=/usr/local/lib/krb5kdc
case ${1-} in
--develop) extracted="prometheus:usr/bin/promtool nginx:usr/sbin/nginx $kdc" ;;
--cluster) extracted=$kdc ;;
*) extracted= ;;
esac
programs=
if [ "$(id -u)" = 0 ] || command -v sudo >/dev/null; then
    for program in $extracted; do
        [ -e "/${program#*:}" ] || [ -e "$kdc_modules/${program##*/}" ] || command -v "${program##*/}" >/dev/null || programs="$programs $program"
    done
fi
[ -n "$missing$programs" ] || exit 0

as_root=
if [ "$(id -u)" != 0 ]; then
    command -v sudo >/dev/null || { echo "sudo is not installed. Run this as root: apt-get install$missing" >&2; exit 1; }
    as_root=sudo
fi
echo "installing$missing$programs"
$as_root apt-get update -qq
# shellcheck disable=SC2086 # each package is a separate argument
[ -z "$missing" ] || $as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
for program in $programs; do
    package=${program%:*} file=${program#*:} target=/usr/local/bin
    case $file in *.so) target=$kdc_modules ;; esac
    if (cd "$folder" && apt-get download -qq "$package" && dpkg-deb --fsys-tarfile "$package"_*.deb | tar -x "./$file"); then
        $as_root install -D -m 755 -t "$target" "$folder/$file"
    else
        echo "${file##*/} could not be installed: the test that needs it cannot run" >&2
    fi
done
