/* The other end of a connection, as logs and permissions write it. */
#ifndef PENSTOCK_COMMON_OS_PEER_ADDRESS_H
#define PENSTOCK_COMMON_OS_PEER_ADDRESS_H

#include <sys/socket.h>

#define PEER_TEXT_BYTES 64
/* With its port: "127.0.0.1:54321", "[2001:db8::a]:54321"; "inside": one of our own. */
void peer_text(const struct sockaddr_storage *peer, char ret[PEER_TEXT_BYTES]);

#define PEER_HOST_BYTES 56 /* an IPv6 address and its scope */
/* As Java prints it, which shortens nothing: "127.0.0.1", "2001:db8:0:0:0:0:0:a".  An IPv4 address that came
 * by IPv6 is one of IPv4; "inside": one of our own. */
void peer_host(const struct sockaddr_storage *peer, char ret[PEER_HOST_BYTES]);

#endif
