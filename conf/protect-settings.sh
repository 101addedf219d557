# shellcheck shell=sh
# Closes the daemon's settings to other users: sh protect-settings.sh FOLDER [FILE]
#
# The Debian package, the RPM package and `make install` run this script after they have created the user penstock.
set -eu
if [ "$(id -u)" = 0 ] && getent group penstock >/dev/null; then
    chown root:penstock "$@"
    # New files inherit the folder's group, so the daemon can read its certificates and passwords too.
    chmod 2750 "$1"
    [ $# = 1 ] || chmod 640 "$2"
else
    chmod go= "$@"
    echo "Only $(id -un) can read $1. If another user runs penstockd, give that folder and its files to that user."
fi
