/* Encodes the two files that `kafka-storage.sh format` of Kafka 4.3 would write, which saves the start of a
 * JVM. The formatter of 4.4 puts both into the first snapshot, but its controller still reads
 * bootstrap.checkpoint if that snapshot has only the voters.
 *
 * Both functions append to `out`, and fail with PST_NOMEM or PST_FULL. Any thread. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_FORMAT_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_FORMAT_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/cluster_options.h"
#include "broker/services/controller/java.h"
#include "common/uuid.h"

/* A member of the first quorum. */
struct first_voter {
    int32_t id;
    struct uuid directory;
    const struct controller_address *address;
};

/* Encodes bootstrap.checkpoint, with which the first leader begins the log: the default features of the
 * controller's `release`, which is a KAFKA_RELEASE, and the users of penstock.scram.initial.users. */
MUST_CHECK enum pst_status format_bootstrap(const struct broker_options *options, unsigned release,
                                            struct buf *out);
/* Encodes the first snapshot of a dynamic quorum, which names its voters. `image` is its content, or NULL. */
MUST_CHECK enum pst_status format_voters(const struct metadata_image *image, const struct first_voter *voters,
                                         unsigned count, const char *listener, struct buf *out);

#endif
