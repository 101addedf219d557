#!/bin/sh
# Checks what the build and the quick tests need, and installs what is missing with apt, dnf, pacman or apk: deps.sh [OPTION]
#
# The script needs root, sudo or doas only if something is missing. Like make, it uses CC, CFLAGS and PKG_CONFIG.
# Without an option, it also tries to install the linker mold, which shortens `make check`.
#
#   --library          only what `make library` needs
#   --print-versions   prints the oldest supported version of each tool and library
#
# These options work only on Debian and Ubuntu:
#
#   --develop          adds the linters, clang and optional test tools
#   --browser          adds Chromium, for the console's tests, which also need Node.js 26
#   --cluster          adds Java and Maven, for Apache Kafka's controllers, and a KDC
#   --images           adds the tools of the images with a shell
#   --deploy           adds what `make check-deploy` needs
#   --release          adds the cross compiler and the packaging tools
#   --kernels          adds the emulators for tests/platforms/kernel
#   --print-libraries  prints the packages of the libraries
#   --print-images     prints the packages of --images
#   --print-missing    prints the packages that a build lacks
# shellcheck disable=SC2086 # lists of packages and flags are split into words
set -eu
: "${CC:=cc}" "${CFLAGS:=}" "${PKG_CONFIG:=pkg-config}"

# This table is the only place that states the oldest versions. tests/platforms/toolchain builds with them.
# A system needs only one of gcc and clang, and only one of glibc and musl.
#
# name        oldest  needed by  header                pkg-config    apt                   dnf                 pacman             apk
requirements='
gcc           11      library    -                     -             build-essential       gcc                 gcc                build-base
clang         14      library    -                     -             clang                 clang               clang              clang
glibc         2.34    library    -                     -             build-essential       glibc-devel         glibc              -
musl          1.2.5   library    -                     -             -                     -                   -                  musl-dev
linux-headers -       library    linux/fs.h            -             build-essential       kernel-headers      linux-api-headers  linux-headers
make          4.3     library    -                     -             build-essential       make                make               make
pkg-config    -       library    -                     -             pkg-config            pkgconf-pkg-config  pkgconf            pkgconf
bash          -       library    -                     -             bash                  bash                bash               bash
coreutils     -       library    -                     -             coreutils             coreutils           coreutils          coreutils
find          -       library    -                     -             findutils             findutils           findutils          findutils
OpenSSL       3.0.2   library    openssl/ssl.h         libssl        libssl-dev            openssl-devel       openssl            openssl-dev
zlib          1.2.11  library    zlib.h                zlib          zlib1g-dev            zlib-devel          zlib               zlib-dev
libdeflate    1.10    library    libdeflate.h          libdeflate    libdeflate-dev        libdeflate-devel    libdeflate         libdeflate-dev
lz4           1.9.3   library    lz4frame.h            liblz4        liblz4-dev            lz4-devel           lz4                lz4-dev
zstd          1.4.8   library    zstd.h                libzstd       libzstd-dev           libzstd-devel       zstd               zstd-dev
snappy        1.1.8   library    snappy-c.h            snappy        libsnappy-dev         snappy-devel        snappy             snappy-dev
PCRE2         10.37   library    pcre2.h               libpcre2-8    libpcre2-dev          pcre2-devel         pcre2              pcre2-dev
krb5          1.19    library    gssapi/gssapi_krb5.h  mit-krb5      libkrb5-dev           krb5-devel          krb5               krb5-dev
libevent      2.1.10  programs   event2/event.h        libevent      libevent-dev          libevent-devel      libevent           libevent-dev
Jansson       2.13.1  programs   jansson.h             jansson       libjansson-dev        jansson-devel       jansson            jansson-dev
xxHash        0.8.0   programs   xxhash.h              libxxhash     libxxhash-dev         xxhash-devel        xxhash             xxhash-dev
libyaml       0.2.2   programs   yaml.h                yaml-0.1      libyaml-dev           libyaml-devel       libyaml            yaml-dev
expat         2.2.10  programs   expat.h               expat         libexpat1-dev         expat-devel         expat              expat-dev
libcurl       7.81    programs   curl/curl.h           libcurl       libcurl4-openssl-dev  libcurl-devel       curl               curl-dev
awk           -       programs   -                     -             mawk                  gawk                gawk               gawk
gzip          -       programs   -                     -             gzip                  gzip                gzip               gzip
cmocka        1.1.5   tests      cmocka.h              cmocka        libcmocka-dev         libcmocka-devel     cmocka             cmocka-dev
Python        3.10    tests      -                     -             python3               python3             python             python3
tomli         -       tests      -                     -             python3-tomli         -                   -                  -
cmp           -       tests      -                     -             diffutils             diffutils           diffutils          diffutils
prlimit       -       tests      -                     -             util-linux            util-linux          util-linux         util-linux
curl          -       tests      -                     -             curl                  curl                curl               curl
jq            -       tests      -                     -             jq                    jq                  jq                 jq
openssl       -       tests      -                     -             openssl               openssl             openssl            openssl'

has() { command -v "$1" >/dev/null; }
fail() { printf '%s\n' "$@" >&2; exit 1; }

# each_row FUNCTION: calls the function for each row, with the columns in variables
each_row() {
    while read -r name oldest needed_by header module apt dnf pacman apk; do
        [ -z "$name" ] || "$1" </dev/null
    done <<END
$requirements
END
}

# ---- what is there ----

# Prints C code from which the preprocessor makes the text "found NAME" if the row is met.
print_probe() {
    case $name in
    gcc) condition="__clang__ || __GNUC__ >= $oldest" ;;
    clang) condition="!__clang__ || __clang_major__ >= $oldest" ;;
    glibc) condition="!__GLIBC__ || __GLIBC_MINOR__ >= ${oldest#2.}" ;;
    musl) condition='__GLIBC__ || defined RWF_NOWAIT' ;; # musl does not state its version, but the oldest one has added this flag
    *) [ "$header" != - ] || return 0; condition="__has_include(<$header>)" ;;
    esac
    printf '#if %s\n"found %s"\n#endif\n' "$condition" "$name"
}

ask_compiler() {
    answers=$({ echo '#include <sys/uio.h>' && each_row print_probe; } | $CC $CFLAGS -w -D_GNU_SOURCE -E -x c - 2>/dev/null | grep '"found ') && return
    # Without a working compiler, the script asks only for gcc and for the system's usual C library.
    if [ "$manager" = apk ]; then answers='"found clang" "found glibc"'; else answers='"found clang" "found musl"'; fi
}

is_found() { case $answers in *"\"found $name\""*) ;; *) false ;; esac; }
is_new_enough() { printf '%s\n' "$oldest" "$1" | sort -c -t. -k1,1n -k2,2n -k3,3n 2>/dev/null; }

# Some packages have no pkg-config file, or no version in it. The header must then suffice.
has_library() {
    is_found || return
    case $($PKG_CONFIG --modversion "$module" 2>/dev/null) in [0-9]*) $PKG_CONFIG --atleast-version="$oldest" "$module" ;; esac
}

is_met() {
    case $name in
    gcc | clang | glibc | musl | linux-headers) is_found ;;
    make) is_new_enough "$(make --version 2>/dev/null | sed -n 's/^GNU Make //p')" ;;
    pkg-config) $PKG_CONFIG --version >/dev/null 2>&1 ;;
    coreutils) env -S true 2>/dev/null ;; # BusyBox lacks this option, and others that the scripts use
    Python) is_new_enough "$(python3 --version 2>/dev/null | sed 's/^Python //')" ;;
    tomli) ! has python3 || python3 -c 'import sys; sys.version_info >= (3, 11) or __import__("tomli")' 2>/dev/null ;;
    *) if [ "$header" = - ]; then has "$name"; else has_library; fi ;;
    esac
}

note_if_missing() {
    [ "$option" != --library ] || [ "$needed_by" = library ] || return 0
    is_met || unmet="$unmet $name "
}

is_missing() { case $unmet in *" $name "*) ;; *) false ;; esac; }

print_missing_package() {
    case $manager in
    apt-get) package=$apt ;;
    dnf) package=$dnf ;;
    pacman) package=$pacman ;;
    apk) package=$apk ;;
    *) package=- ;;
    esac
    if [ "$package" != - ] && is_missing; then echo "$package"; fi
}

print_missing_name() {
    is_missing || return 0
    text=$name
    [ "$oldest" = - ] || text="$text $oldest or later"
    [ "$header" = - ] || text="$text, with the header $header"
    echo "  $text"
}

print_version() { [ "$oldest" = - ] || echo "$name $oldest"; }
print_debian_library() { [ "$module" = - ] || printf '%s ' "$apt"; }

# ---- installing ----

is_installed_deb() { [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ]; }
missing_debs() { for package; do is_installed_deb "$package" || printf ' %s' "$package"; done; }

# Other distributions offer apt as a tool, but it does not manage their packages.
find_manager() {
    if has apt-get && is_installed_deb dpkg; then echo apt-get && return; fi
    for program in dnf pacman apk; do
        if has $program; then echo $program && return; fi
    done
}

can_be_root() { [ "$(id -u)" = 0 ] || has sudo || has doas; }
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; elif has sudo; then sudo "$@"; else doas "$@"; fi; }

install_packages() {
    advice='Correct the error above, and run conf/deps.sh again.'
    case $manager in
    apt-get) action='install -y -qq --no-install-recommends' ;;
    dnf) action='install -y' ;;
    # Arch supports a refresh of the package lists only together with an upgrade of the whole system, which is the user's decision.
    pacman) action='-S --needed --noconfirm' advice='If a package was not found, run pacman -Syu as root, and then conf/deps.sh again.' ;;
    apk) action='add --no-cache' advice='If a package was not found, enable "community" in /etc/apk/repositories, and run conf/deps.sh again.' ;;
    esac
    can_be_root || fail "sudo is not installed. Run this as root: $manager $action $*"
    echo "installing $*"
    [ "$manager" != apt-get ] || as_root apt-get update -qq
    as_root env DEBIAN_FRONTEND=noninteractive "$manager" $action "$@" || fail "$manager could not install the packages. $advice"
}

# The loop tries each package once. It needs a second round if the first one has installed a Python that needs tomli.
meet_requirements() {
    attempted=
    while :; do
        unmet=
        ask_compiler
        each_row note_if_missing
        [ -n "$unmet" ] || return 0
        packages=$(each_row print_missing_package | sort -u | grep -vxF "$attempted") || break
        install_packages $packages
        attempted=$(printf '%s\n' $attempted $packages)
    done
    fail "Penstock needs these, which are missing or too old:" "$(each_row print_missing_name)" \
        "Install them, and run conf/deps.sh again. If they are in another place, set CC, CFLAGS and PKG_CONFIG_PATH."
}

# `make check` links hundreds of programs, and mold does that faster than GNU ld. Nothing requires mold, so a system may lack the
# package, and the script asks for no password just to install it. gcc can use mold since version 12.
install_fast_linker() {
    if has mold || [ -z "$manager" ]; then return 0; fi
    printf '#if !__clang__ && __GNUC__ < 12\n#error\n#endif\n' | $CC $CFLAGS -w -E -x c - >/dev/null 2>&1 || return 0
    if [ -z "$attempted" ] && [ "$(id -u)" != 0 ]; then
        echo 'The package mold is optional. If you install it, make check takes less time.'
    elif ! (install_packages mold) 2>/dev/null; then
        echo "$manager could not install mold. Penstock does not need it, but make check takes longer without it."
    fi
}

# ---- the options for Debian and Ubuntu ----

install_debs() {
    [ "$manager" = apt-get ] || fail "$option works only on Debian and Ubuntu. For the build and the quick tests, run conf/deps.sh without it."
    missing=$(missing_debs $build $tests "$@")
    # Debian 12's keyring has the keys of Debian 13 only since this update.
    case $* in *debian-archive-keyring*)
        keyring=$(dpkg-query -W -f '${Version}' debian-archive-keyring 2>/dev/null || true)
        dpkg --compare-versions "$keyring" ge-nl 2023.3+deb12u2 || missing="$missing debian-archive-keyring"
        ;;
    esac
    [ -z "$missing" ] || install_packages $missing
    meet_requirements
}

# Extracts only FILE from each PACKAGE:FILE, because installing the package would start a server on every address.
extract_programs() {
    kdc_modules=/usr/local/lib/krb5kdc programs=
    for program; do
        [ -e "/${program#*:}" ] || [ -e "$kdc_modules/${program##*/}" ] || has "${program##*/}" || programs="$programs $program"
    done
    if [ -z "$programs" ] || ! can_be_root; then return 0; fi
    echo "installing$programs"
    as_root apt-get update -qq
    folder=$(mktemp -d)
    trap 'rm -rf "$folder"' EXIT
    for program in $programs; do
        package=${program%:*} file=${program#*:} target=/usr/local/bin
        case $file in *.so) target=$kdc_modules ;; esac
        if (cd "$folder" && apt-get download -qq "$package" && dpkg-deb --fsys-tarfile "$package"_*.deb | tar -x "./$file"); then
            as_root install -D -m 755 -t "$target" "$folder/$file"
        else
            echo "${file##*/} could not be installed: the test that needs it cannot run" >&2
        fi
    done
}

option=${1-}
manager=$(find_manager)
libraries=$(each_row print_debian_library)
build="build-essential pkg-config $libraries"
images='busybox-static ca-certificates netcat-openbsd'
tests='curl jq openssl python3'
develop='abigail-tools ccache clang clang-format cmake cppcheck debian-archive-keyring git kcat libclang-rt-dev librdkafka-dev lintian mold python3-venv rpm
    python3-confluent-kafka python3-kafka python3-yaml shellcheck btrfs-progs xfsprogs e2fsprogs rsync iproute2 mandoc strace zsh'
kerberos='krb5-user libsasl2-modules-gssapi-mit libverto-libev1'
cluster=
has javac || cluster=default-jdk-headless
has mvn || cluster="$cluster maven"
release='debian-archive-keyring git openjdk-17-jdk-headless python3-venv'
case $(uname -m) in
aarch64) release="$release gcc-x86-64-linux-gnu" ;;
*) release="$release gcc-aarch64-linux-gnu" ;;
esac
kdc="krb5-kdc:usr/sbin/krb5kdc krb5-kdc:usr/sbin/kdb5_util krb5-admin-server:usr/sbin/kadmin.local
    krb5-kdc:usr/lib/$(uname -m)-linux-gnu/krb5/plugins/kdb/db2.so"

case $option in
'')
    meet_requirements
    install_fast_linker
    ;;
--library) meet_requirements ;;
--develop)
    install_debs $images $develop $kerberos
    extract_programs prometheus:usr/bin/promtool nginx:usr/sbin/nginx $kdc
    ;;
--cluster)
    install_debs $cluster $kerberos
    extract_programs $kdc
    ;;
--browser) install_debs chromium ;;
--images) install_debs $images ;;
--deploy) install_debs $images $cluster debian-archive-keyring mmdebstrap procps python3-venv ;;
--release) install_debs $images $release ;;
--kernels) install_debs busybox-static debian-archive-keyring e2fsprogs qemu-system-arm qemu-system-x86 xfsprogs ;;
--print-versions) each_row print_version ;;
--print-missing) missing_debs $build python3 && echo ;;
--print-images) echo $build $tests $images ;;
--print-libraries) echo $libraries ;;
*) sed -n '2,21s/^# \{0,1\}//p' "$0"; exit 2 ;;
esac
