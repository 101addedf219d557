#!/bin/sh
# Who may include whom:
#     common <- protocol <- client/link <- client
#     client/link <- broker/peers <- broker/metadata, broker/replication, broker/txn
#     common, protocol <- broker/log <- broker/topic <- broker/coordinator <- broker/group, broker/txn <- broker/api
# The broker may use client/link, and nothing else of client/; broker/net knows frames, not APIs.
# Prints every include that goes against the arrows.
cd "$(dirname "$0")/../.." || exit 1
bad=$(mktemp) || exit 1
trap 'rm -f "$bad"' EXIT

# forbid FOLDER PATTERN [DEPTH]: no file below FOLDER includes a path matching the extended regular expression
forbid() {
    find "$1" -maxdepth "${3:-9}" -name '*.[ch]' -exec grep -nE "^#include \"($2)" {} + >>"$bad"
}
forbid common '(protocol|broker|client|msg|tests)/'
forbid protocol '(broker|client|tests)/'
forbid client/link '(broker|tests|client/(group|cli|include))/|client/[a-z_]*\.h'
forbid client '(broker|tests)/' 1
forbid client/cli '(tests|broker/(api|topic|coordinator|group|txn))/|broker/net/([^p]|p[^e])' # it reads files, judges permissions and writes a peer's address as the daemon does
forbid broker 'tests/|client/([a-z_]*\.h|(group|cli|include)/)'
forbid broker/net '(protocol|msg|broker/(api|log|topic|metadata))/'
forbid broker/log '(msg|broker/(api|net|topic|metadata))/|protocol/(api|message|frame)'
forbid broker/topic 'broker/(api|net|coordinator|group|txn)/'
forbid broker/metadata 'broker/(api|net)/'
forbid broker/security 'broker/(api|net|log|topic|coordinator|group|txn|quota)/'
forbid broker/quota 'broker/(api|net|log|topic|coordinator|group|txn)/'
forbid broker/peers 'broker/(api|net|log|topic|metadata|coordinator|group|txn|quota|replication)/'
forbid broker/coordinator 'broker/(api|net|group|txn)/'
forbid broker/group 'broker/(api|net|txn)/'
forbid broker/txn 'broker/(api|net|group)/'
if [ -s "$bad" ]; then
    echo "includes against the layers (see tests/lint/layers.sh):"
    cat "$bad"
    exit 1
fi
