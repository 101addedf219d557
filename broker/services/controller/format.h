/* Encodes the two files that `kafka-storage.sh format` would write, which saves the start of a JVM.
 *
 * Both functions append to `out`, and fail with PST_NOMEM or PST_FULL. Any thread. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_FORMAT_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_FORMAT_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/cluster_options.h"
#include "common/uuid.h"

/* A member of the first quorum. */
struct first_voter {
    int32_t id;
    struct uuid directory;
    const struct controller_address *address;
};

/* Encodes bootstrap.checkpoint, with which the first leader begins the log: the features, and the users of
 * penstock.scram.initial.users. */
MUST_CHECK enum pst_status format_bootstrap(const struct broker_options *options, struct buf *out);
/* Encodes the first snapshot of a dynamic quorum, which names its voters. `image` is its content, or NULL. */
MUST_CHECK enum pst_status format_voters(const struct metadata_image *image, const struct first_voter *voters,
                                         unsigned count, const char *listener, struct buf *out);

#endif
