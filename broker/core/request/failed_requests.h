/* Remembers which clients got which errors, for operators.
 *
 * The table has a fixed size. A new entry replaces the least recently seen one among the few that share its
 * hash. Requests that succeed never come here. Thread: any; the functions hold a leaf lock briefly. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_FAILED_REQUESTS_H
#define PENSTOCK_BROKER_CORE_REQUEST_FAILED_REQUESTS_H

#include "common/os/peer_address.h"
#include "protocol/access/principal.h"
#include "protocol/error_codes.h"

#include <stdint.h>

#define FAILED_REQUESTS_MAX 512u
#define FAILED_NAME_BYTES   128u /* longer user names and client ids are truncated */

/* The strings are NUL-terminated and padded with zeros, so that two sources compare with memcmp. */
struct failure_source {
    int16_t api_key;
    enum kafka_error error;
    char user[FAILED_NAME_BYTES];
    char client_id[FAILED_NAME_BYTES];
    char host[PEER_HOST_BYTES];
};

struct failed_request {
    struct failure_source source;
    uint64_t count; /* responses since first_ms; 0 marks an unused entry */
    int64_t first_ms;
    int64_t last_ms;
};

void failed_requests_note(int16_t api_key, enum kafka_error error, const struct principal *principal,
                          struct str client_id, int64_t now_ms);
/* Copies the entries, in no particular order, and returns their number. */
unsigned failed_requests_read(struct failed_request to[FAILED_REQUESTS_MAX]);

#endif
