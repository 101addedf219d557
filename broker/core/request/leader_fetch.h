/* Fetches batches from the leader of a partition, as a consumer does.
 *
 * Thread: any that may block. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_LEADER_FETCH_H
#define PENSTOCK_BROKER_CORE_REQUEST_LEADER_FETCH_H

#include "broker/core/partition/batch_reader.h"

struct api_env;
struct principal;

struct leader_fetch {
    const struct principal *user; /* for whom the request is sent */
    struct str topic;
    int32_t partition;
    uint32_t length_max; /* the first batch may be longer */
};

/* Opens the reader with the batches at its offset, in its view. Fails as batch_reader_open_fetched does, with
 * PST_OUT_OF_RANGE, or with PST_OFFLINE if no other broker leads the partition or the leader does not serve
 * it. */
MUST_CHECK enum pst_status leader_fetch(const struct api_env *api, const struct leader_fetch *fetch,
                                        struct batch_reader *reader);

#endif
