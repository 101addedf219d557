/* Everything this broker follows: a few connections to each leader, as the metadata changes, and the
 * repair of damaged replicas.
 *
 * Thread: control, unless said otherwise. */
#ifndef PENSTOCK_BROKER_REPLICATION_FETCHERS_H
#define PENSTOCK_BROKER_REPLICATION_FETCHERS_H

#include "broker/replication/fetcher.h"

struct fetchers;
struct metadata_delta;
struct metadata_image;
struct metadata_topic;

struct fetchers *fetchers_new(struct fetching *fetching); /* borrows it for life.  NULL: out of memory */
/* A metadata_subscriber; due after the partitions were told.  delta NULL: everything is new. */
void fetchers_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);
/* These partitions of a topic, from `from` on and below `to`, are here only now. */
void fetchers_follow_made(struct fetchers *fetchers, const struct metadata_topic *topic, int32_t from,
                          int32_t to);
/* After peers_stop, and when no worker runs any more.  NULL is fine. */
void fetchers_free(struct fetchers *fetchers);

#endif
