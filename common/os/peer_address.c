#include "common/os/peer_address.h"

#include "common/bytes.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>

void peer_text(const struct sockaddr_storage *peer, char ret[PEER_TEXT_BYTES])
{
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)peer;
    const struct sockaddr_in *in = (const struct sockaddr_in *)peer;
    char host[INET6_ADDRSTRLEN] = "?";

    snprintf(ret, PEER_TEXT_BYTES, "inside");
    if (peer->ss_family == AF_INET) {
        inet_ntop(AF_INET, &in->sin_addr, host, sizeof host);
        snprintf(ret, PEER_TEXT_BYTES, "%s:%u", host, (unsigned)ntohs(in->sin_port));
    } else if (peer->ss_family == AF_INET6) {
        inet_ntop(AF_INET6, &in6->sin6_addr, host, sizeof host);
        snprintf(ret, PEER_TEXT_BYTES, "[%s]:%u", host, (unsigned)ntohs(in6->sin6_port));
    }
}

void peer_host(const struct sockaddr_storage *peer, char ret[PEER_HOST_BYTES])
{
    const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)peer;
    const uint8_t *at = in6->sin6_addr.s6_addr;
    size_t length = 0;

    snprintf(ret, PEER_HOST_BYTES, "inside");
    if (peer->ss_family == AF_INET)
        inet_ntop(AF_INET, &((const struct sockaddr_in *)peer)->sin_addr, ret, PEER_HOST_BYTES);
    if (peer->ss_family != AF_INET6)
        return;
    if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr)) {
        inet_ntop(AF_INET, at + 12, ret, PEER_HOST_BYTES);
        return;
    }
    for (unsigned i = 0; i < 16; i += 2)
        length += (size_t)snprintf(ret + length, PEER_HOST_BYTES - length, i == 0 ? "%x" : ":%x",
                                   (unsigned)load_be16(at + i));
    if (in6->sin6_scope_id != 0)
        snprintf(ret + length, PEER_HOST_BYTES - length, "%%%u", (unsigned)in6->sin6_scope_id);
}

bool peer_host_normalize(const char *text, char ret[PEER_HOST_BYTES])
{
    struct sockaddr_storage address = {0};

    if (inet_pton(AF_INET, text, &((struct sockaddr_in *)&address)->sin_addr) == 1)
        address.ss_family = AF_INET;
    else if (inet_pton(AF_INET6, text, &((struct sockaddr_in6 *)&address)->sin6_addr) == 1)
        address.ss_family = AF_INET6;
    else
        return false;
    peer_host(&address, ret);
    return true;
}

bool peer_host_is_address(struct str text)
{
    char copy[INET6_ADDRSTRLEN] = "";
    struct in6_addr address;

    if (text.length == 0 || text.length >= sizeof copy)
        return false;
    memcpy(copy, text.at, text.length);
    return inet_pton(AF_INET, copy, &address) == 1 || inet_pton(AF_INET6, copy, &address) == 1;
}
