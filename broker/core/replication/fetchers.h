/* Manages the replica fetchers for each leader as the metadata changes, and the repair of damaged
 * replicas.
 *
 * Threads: the control thread, unless stated otherwise. */
#ifndef PENSTOCK_BROKER_CORE_REPLICATION_FETCHERS_H
#define PENSTOCK_BROKER_CORE_REPLICATION_FETCHERS_H

#include "broker/core/replication/fetcher.h"

struct fetchers;
struct metadata_delta;
struct metadata_image;
struct metadata_topic;

/* `fetching` must outlive the result. Returns NULL if out of memory. */
struct fetchers *fetchers_new(struct fetcher_env *fetching);
/* A metadata_subscriber, to be called after the partitions have applied the image. With a NULL delta,
 * everything is new. */
void fetchers_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);
/* Follows the partitions of a topic in the range [from, to), which have only now been created locally. */
void fetchers_follow_made(struct fetchers *fetchers, const struct metadata_topic *topic, int32_t from,
                          int32_t to);
/* Call it after peers_stop, when no worker is running. Accepts NULL. */
void fetchers_free(struct fetchers *fetchers);

#endif
