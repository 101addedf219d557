#!/bin/sh
# Updates the linker cache, the users, the settings' owner and systemd after `make install`: installed.sh LIBRARY [SYSUSERS [SETTINGS]]
#
# LIBRARY is the full path of the shared library, and SYSUSERS that of the file that defines the daemon's user.
# SETTINGS is the folder of the settings file, if that file is new. `make install-library` passes only LIBRARY.
library=$1
sysusers=${2-}
settings=${3-}
PATH=$PATH:/sbin:/usr/sbin
[ "$(id -u)" != 0 ] || ldconfig
if [ "$(id -u)" = 0 ] && [ -n "$sysusers" ]; then
    if command -v systemd-sysusers >/dev/null; then systemd-sysusers "$sysusers"; fi
    if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
fi
if [ -n "$settings" ]; then
    sh conf/protect-settings.sh "$settings" "$settings/penstock.properties" || exit
fi
if ! ldconfig -p 2>/dev/null | grep -qF "=> $library"; then
    directory=$(dirname "$library")
    echo "Programs that use libpenstock need LD_LIBRARY_PATH=$directory. To register it for all users, run as root:"
    echo "  echo $directory >/etc/ld.so.conf.d/penstock.conf && ldconfig"
fi
