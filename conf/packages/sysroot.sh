#!/bin/sh
# Unpacks Debian packages and their dependencies into a directory: sysroot.sh SUITE ARCHITECTURE DIRECTORY PACKAGE...
#
# The script needs no root, runs no program of the packages, and leaves this machine's package database alone. It does nothing if
# DIRECTORY already holds the current versions. DEBIAN_MIRROR replaces http://deb.debian.org.
# Debian 11 comes from DEBIAN_ARCHIVE, by default http://archive.debian.org, or from the mirror if the archive cannot be reached.
set -eu
umask 022
[ $# -ge 4 ] || { sed -n '2,6s/^# \{0,1\}//p' "$0" >&2; exit 2; }
suite=$1 architecture=$2 root=$(realpath -m "$3")
shift 3
mirror=${DEBIAN_MIRROR:-http://deb.debian.org}
archive=${DEBIAN_ARCHIVE:-http://archive.debian.org}
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
state=$root.apt

if [ -e "$root" ] && [ ! -d "$state" ]; then
    echo "$root exists, and this script did not make it. Name another directory." >&2
    exit 1
fi

# update_from URL: reads the lists of packages. Debian 11's support has ended, and its security updates are being deleted. Only tests use that suite.
update_from() {
    {
        echo "deb [signed-by=$keyring] $1/debian $suite main"
        [ "$suite" = bullseye ] || echo "deb [signed-by=$keyring] $1/debian-security $suite-security main"
    } >"$state/etc/apt/sources.list"
    apt-get -qq update --error-on=any
}

# apt gets this machine's network settings, but none of its sources, hooks or installed packages.
configure_apt() {
    mkdir -p "$state/etc/apt/apt.conf.d" "$state/etc/apt/preferences.d" "$state/var/lib/apt/lists/partial" \
        "$state/var/cache/apt/archives/partial"
    : >"$state/status"
    cat >"$state/apt.conf" <<END
$(apt-config dump Acquire::http Acquire::https)
Dir "$state";
Dir::State::status "$state/status";
APT::Architecture "$architecture";
APT::Architectures { "$architecture"; };
APT::Install-Recommends "false";
APT::Sandbox::User "$(id -un)";
Acquire::Languages "none";
Acquire::Retries "3";
END
    export APT_CONFIG="$state/apt.conf"
}

# unpack FILE: extracts a package, and records it where dpkg-query --admindir and dpkg-shlibdeps -S find it
unpack() {
    name=$(dpkg-deb --field "$1" Package)
    dpkg-deb --fsys-tarfile "$1" | tar -xv --keep-directory-symlink --no-same-owner --no-same-permissions -C "$root" >"$state/files"
    sed 's|^\./$|./.|; s|^\.||; s|/$||' "$state/files" >"$root/var/lib/dpkg/info/$name.list"
    rm -rf "$state/control"
    dpkg-deb --control "$1" "$state/control"
    for file in shlibs symbols; do
        [ ! -e "$state/control/$file" ] || cat "$state/control/$file" >>"$root/DEBIAN/$file"
    done
    { cat "$state/control/control" && printf 'Status: install ok unpacked\n\n'; } >>"$root/var/lib/dpkg/status"
}

configure_apt
if [ "$suite" != bullseye ]; then
    update_from "$mirror"
elif ! update_from "$archive"; then
    echo "$archive did not give the packages of Debian 11, so they come from $mirror" >&2
    update_from "$mirror"
fi
apt-get clean
apt-get -qq install --print-uris "$@" >"$state/wanted"
[ ! -d "$root" ] || ! cmp -s "$state/wanted" "$state/unpacked" || exit 0

echo "unpacking $(wc -l <"$state/wanted") packages of Debian $suite for $architecture into $root"
apt-get -qq install --download-only "$@"
rm -rf "$root" "$state/unpacked"
mkdir -p "$root/DEBIAN" "$root/var/lib/dpkg/info" "$root/var/lib/dpkg/updates"
for directory in bin sbin lib lib64; do
    mkdir -p "$root/usr/$directory"
    ln -s "usr/$directory" "$root/$directory"
done
for package in "$state"/var/cache/apt/archives/*.deb; do unpack "$package"; done
# An absolute link would lead to this machine's file.
find "$root" -type l -lname '/*' | while read -r link; do
    ln -sfn "$(realpath -ms --relative-to="${link%/*}" "$root$(readlink "$link")")" "$link"
done
apt-get clean
cp "$state/wanted" "$state/unpacked"
