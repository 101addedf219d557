#!/bin/sh
# Builds the Debian packages from an installed tree: deb.sh TREE VERSION DIRECTORY
#
# TREE is the output of `make install-files PREFIX=/usr`; the script moves its files away.  The packages go into DIRECTORY.
# DEBFULLNAME and DEBEMAIL name the maintainer, as with Debian's own tools. cross-make.sh sets DEB_HOST_ARCH, TRIPLET and SYSROOT.
set -eu
umask 022
here=$(cd "$(dirname "$0")" && pwd)
tree=$1
version=$2
out=$3
architecture=${DEB_HOST_ARCH:-$(dpkg --print-architecture)}
strip=${TRIPLET:+$TRIPLET-}strip
maintainer="${DEBFULLNAME:-Penstock maintainers} <${DEBEMAIL:-maintainers@penstock.invalid}>"
date=$(date -R -u -d "@$SOURCE_DATE_EPOCH") # dpkg-deb also reads SOURCE_DATE_EPOCH
compression=xz
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# take PACKAGE PATH...: moves these paths from the tree into the package
take() {
    package=$1
    shift
    for path in "$@"; do
        mkdir -p "$work/$package/$(dirname "$path")"
        mv "$tree/$path" "$work/$package/$path"
    done
}

# libraries FILE...: prints the packages of the shared libraries that the files need
libraries() {
    mkdir -p "$work/debian"
    echo "Source: penstock" >"$work/debian/control"
    mkdir -p "$work/${1%%/*}/DEBIAN" # dpkg-shlibdeps finds the package's root by it
    found=$(cd "$work" && dpkg-shlibdeps ${SYSROOT:+"-S$SYSROOT"} -O "$@") && echo "${found#shlibs:Depends=}"
}

# finish PACKAGE SECTION DEPENDS SUMMARY <DESCRIPTION: adds documentation and control files, and builds the archive
finish() {
    root=$work/$1
    doc=$root/usr/share/doc/$1
    mkdir -p "$doc" "$root/DEBIAN"
    [ -e "$doc/copyright" ] || cp "$here/debian/copyright" "$doc/"
    {
        echo "penstock ($version) unstable; urgency=medium"
        echo
        echo "  * Penstock $version; its repository has the history."
        echo
        echo " -- $maintainer  $date"
    } | gzip -9n >"$doc/changelog.gz"
    find "$root/usr" -path '*/man/*' -type f -exec gzip -9n {} +
    for script in preinst postinst prerm postrm; do
        [ ! -e "$here/debian/$1.$script" ] || install -m 755 "$here/debian/$1.$script" "$root/DEBIAN/$script"
    done
    for file in triggers shlibs; do
        [ ! -e "$here/debian/$1.$file" ] || install -m 644 "$here/debian/$1.$file" "$root/DEBIAN/$file"
    done
    [ ! -e "$root/DEBIAN/shlibs" ] || sed -i "s/@VERSION@/$version/" "$root/DEBIAN/shlibs"
    (cd "$root" && find usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum) >"$root/DEBIAN/md5sums"
    {
        echo "Package: $1"
        echo "Source: penstock"
        echo "Version: $version"
        echo "Architecture: $architecture"
        echo "Maintainer: $maintainer"
        echo "Installed-Size: $(du -k -s --apparent-size --exclude=DEBIAN "$root" | cut -f1)"
        echo "Depends: $3"
        echo "Section: $2"
        echo "Priority: optional"
        [ "$1" != penstock ] || echo "Suggests: penstock-controller"
        [ "$1" != libpenstock0 ] || echo "Suggests: libgssapi-krb5-2"
        [ "$1" != libpenstock0 ] || echo "Multi-Arch: same"
        echo "Description: $4"
        sed 's/^$/./; s/^/ /'
    } >"$root/DEBIAN/control"
    dpkg-deb --root-owner-group -Z"$compression" --build "$root" "$out" >/dev/null
    echo "$out/$1_${version}_$architecture.deb"
}

find "$tree" -type f \( -name 'libpenstock.so*' -o -perm -100 \) -exec "$strip" --strip-unneeded --remove-section=.comment {} +
find "$tree" -name '*.a' -exec "$strip" --strip-debug --enable-deterministic-archives {} +
# Debian has its own locations for the licence and for zsh completions
rm "$tree/usr/share/doc/penstock/LICENSE"
mv "$tree/usr/share/zsh/site-functions" "$tree/usr/share/zsh/vendor-completions"
# If an edited conffile also changes in the package, dpkg interrupts the upgrade and offers to replace the file.
# So the settings are no conffile, and penstock.postinst copies them on the first installation.
mv "$tree/etc/penstock/penstock.properties" "$tree/usr/share/penstock/"
chmod 644 "$tree/usr/share/penstock/penstock.properties"

libdir=$(cd "$tree" && echo usr/lib/*-linux-*)
chmod 644 "$tree/$libdir/libpenstock.so.0"
take libpenstock0 "$libdir/libpenstock.so.0"
take libpenstock-dev "$libdir" usr/include usr/share/man/man3
[ ! -d "$tree/usr/share/penstock/controller" ] ||
    take penstock-controller usr/share/penstock/controller usr/lib/systemd/system/penstock.service.d
take penstock etc usr

mkdir -p "$out"
# The programs load libcurl and libgssapi at run time, so dpkg-shlibdeps does not see them.
needed=$(libraries penstock/usr/bin/penstockd penstock/usr/bin/penstock)
finish penstock net "$needed, libcurl4t64 | libcurl4, libgssapi-krb5-2, ca-certificates, systemd | systemd-standalone-sysusers | systemd-sysusers" \
    "message log broker that speaks Apache Kafka's protocol" <<'END'
Penstock keeps messages in logs on disk and serves them to Kafka's clients
and tools, which work unchanged. It is one process without a JVM.

This package has the daemon, penstockd, and the command line, penstock. The
daemon starts after installation and listens on localhost only.
END
needed=$(libraries "libpenstock0/$libdir/libpenstock.so.0")
finish libpenstock0 libs "$needed" "client library for Penstock and Apache Kafka" <<'END'
libpenstock produces to and consumes from Penstock, Apache Kafka and everything
that speaks Kafka's protocol. Programs that use it need this package.
END
# static linking needs all of the library's dependencies
finish libpenstock-dev libdevel "libpenstock0 (= $version), libssl-dev, zlib1g-dev, libdeflate-dev, liblz4-dev, libzstd-dev, libsnappy-dev, libpcre2-dev" \
    "client library for Penstock and Apache Kafka (development files)" <<'END'
libpenstock produces to and consumes from Penstock, Apache Kafka and everything
that speaks Kafka's protocol. This package contains the files needed to compile
programs and link them dynamically or statically.
END
[ -d "$work/penstock-controller" ] || exit 0

jars=$work/penstock-controller/usr/share/penstock/controller
mkdir -p "$work/penstock-controller/usr/share/doc/penstock-controller"
{
    echo "Copyright 2026 the Penstock authors, The Apache Software Foundation, and the authors that each jar names."
    echo "On Debian systems the text of Apache-2.0 is in /usr/share/common-licenses/Apache-2.0."
    echo
    awk '!/^#/ { print $2 ": " $3 }' "$jars/jars.txt"
    echo
    cat "$jars/LICENSES"
} >"$work/penstock-controller/usr/share/doc/penstock-controller/copyright"
architecture=all
compression=gzip # jars are already compressed, and xz is slow on them
finish penstock-controller net "penstock (= $version), default-jre-headless (>= 2:1.17) | java17-runtime-headless" \
    "Apache Kafka's KRaft controller, for a cluster of Penstock nodes" <<'END'
The nodes of a Penstock cluster agree on their metadata through Apache Kafka's
KRaft controller, which penstockd runs as a child process.

This package has the controller's jars. A single node does not need it.
END
