#!/bin/bash --posix
# This is /bin/sh. Apache's image starts in /, so its health checks call ./opt/kafka/bin/..., while this image starts in its volume.
if [[ $PWD = /var/lib/penstock && ! -e opt && " $*" = *[!./[:alnum:]]./opt/* ]]; then
    cd / || exit
fi
exec -a sh /bin/bash "$@"
