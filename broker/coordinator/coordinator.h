/* A coordinator: the shards of its topic, the threads that own them, and the way in.
 *
 * There is a shard for each partition that this node leads; requests for others get NOT_COORDINATOR.  A shard
 * belongs to one thread; requests reach it by mail.  A partition is read back by a worker first, and until
 * that is done its requests are refused with COORDINATOR_LOAD_IN_PROGRESS.  A shard whose records cannot be
 * written is thrown away and read back a second later. */
#ifndef PENSTOCK_BROKER_COORDINATOR_COORDINATOR_H
#define PENSTOCK_BROKER_COORDINATOR_COORDINATOR_H

#include "broker/coordinator/shard.h"
#include "common/meter/durations.h"
#include "common/os/workers.h"
#include "common/status.h"

struct coordinator;
struct metadata;
struct metadata_delta;
struct registry;

struct coordinator_settings { /* all borrowed for life */
    const struct shard_kind *kind;
    const void *context; /* the kind's */
    const struct clock *clock;
    const struct broker_options *options;
    struct registry *registry;
    struct workers *workers;
    unsigned thread_count;
    bool has_others; /* other brokers, which lead partitions, too; without them all are led here */
};

/* Starts the threads.  There are no shards before the first coordinator_image_changed.  PST_NOMEM, PST_IO. */
MUST_CHECK enum pst_status coordinator_start(const struct coordinator_settings *settings,
                                             struct coordinator **ret);
/* Ends the threads; requests that wait in shards end with NOT_COORDINATOR.  Submitting is still allowed until
 * coordinator_free, but is refused. */
void coordinator_stop(struct coordinator *coordinator);
/* To be called after the workers have finished.  NULL is fine. */
void coordinator_free(struct coordinator *coordinator);

/* For metadata_subscribe_early; arg: the coordinator.  Shards get the image, and learn which topics are gone,
 * before any request that was checked against it. */
void coordinator_image_coming(void *arg, const struct metadata_image *image,
                              const struct metadata_delta *delta);
/* Loads and unloads shards as the image says.  Thread: control, after the registry has applied the change.
 * delta NULL: everything is new. */
void coordinator_image_changed(struct coordinator *coordinator, const struct metadata_image *image,
                               const struct metadata_delta *delta);

/* Partitions of its topic, 0 while there is none.  Any thread. */
int32_t coordinator_partition_count(const struct coordinator *coordinator);
/* The partition of a group or transactional id, by Kafka's rule (String.hashCode); -1 while there is no
 * topic.  Any thread. */
int32_t coordinator_partition_of(const struct coordinator *coordinator, struct str id);
/* The same for a topic that does not exist yet and will have so many partitions. */
int32_t coordinator_partition_among(struct str id, int32_t partition_count);
/* Runs the request on its shard; it ends with `sent`, on the shard's thread.  Any thread.  Other than
 * KAFKA_NONE: there is no topic (partition -1) or the coordinator has stopped, and `sent` will not be
 * called. */
MUST_CHECK int16_t coordinator_submit(struct coordinator *coordinator, int32_t partition,
                                      struct shard_request *request);

/* What operators watch.  Any thread. */
struct coordinator_counts {
    const char *topic;
    struct duration_sums writes; /* of batches into the topic, until they are as safe as it asks for */
    unsigned loading;            /* partitions that are being read back */
};
struct coordinator_counts coordinator_count(const struct coordinator *coordinator);

/* Java's String.hashCode of the UTF-16 form of a UTF-8 string. */
int32_t java_string_hash(struct str s);

#endif
