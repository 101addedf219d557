/* A frame is an int32 length, a header and a body. This module handles request headers v1 and v2, and
 * response headers v0 and v1. */
#ifndef PENSTOCK_PROTOCOL_FRAME_H
#define PENSTOCK_PROTOCOL_FRAME_H

#include "protocol/message.h"

#define FRAME_PREFIX_BYTES 4u

struct request_header {
    int16_t api_key;
    int16_t api_version;
    int32_t correlation_id;
    struct str client_id; /* a null client id decodes as "" */
};

/* Decodes a request header. An unknown API key or version is decoded as header v1. Returns PST_TRUNCATED
 * or PST_INVALID on bad input. */
MUST_CHECK enum pst_status request_header_decode(struct wire_reader *reader, struct request_header *ret);
/* The API key and version determine the header version. The client id may be null. */
void request_header_encode(const struct request_header *header, struct buf *out);

MUST_CHECK enum pst_status response_header_decode(int16_t api_key, int16_t version,
                                                  struct wire_reader *reader, int32_t *ret_correlation_id);
void response_header_encode(int16_t api_key, int16_t version, int32_t correlation_id, struct buf *out);

#endif
