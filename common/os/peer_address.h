/* Formats the remote address of a connection for logs and ACLs. */
#ifndef PENSTOCK_COMMON_OS_PEER_ADDRESS_H
#define PENSTOCK_COMMON_OS_PEER_ADDRESS_H

#include "common/str.h"

#include <stdbool.h>
#include <sys/socket.h>

#define PEER_TEXT_BYTES 64
/* Formats address and port: "127.0.0.1:54321" or "[2001:db8::a]:54321". An in-process connection is
 * "inside". */
void peer_text(const struct sockaddr_storage *peer, char ret[PEER_TEXT_BYTES]);

#define PEER_HOST_BYTES 56 /* an IPv6 address and its scope */
/* Formats the address as Java does, without abbreviating IPv6: "127.0.0.1" or "2001:db8:0:0:0:0:0:a". An
 * IPv4-mapped address is written as IPv4. An in-process connection is "inside". */
void peer_host(const struct sockaddr_storage *peer, char ret[PEER_HOST_BYTES]);
/* The same for an address that a user has written. Returns false if the text is no IP address. */
bool peer_host_normalize(const char *text, char ret[PEER_HOST_BYTES]);
/* Whether the text is an IPv4 or IPv6 address, without brackets or a scope. */
bool peer_host_is_address(struct str text);

#endif
