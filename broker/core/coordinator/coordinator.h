/* A coordinator: the shards of its topic, the threads that own them, and the submission of requests.
 *
 * Each partition that this broker leads has a shard; requests for other partitions get NOT_COORDINATOR. A
 * shard belongs to one thread, and requests reach it by mail. A worker loads the partition first, and
 * until then its requests get COORDINATOR_LOAD_IN_PROGRESS. A shard whose records cannot be written is
 * discarded and reloaded a second later. */
#ifndef PENSTOCK_BROKER_CORE_COORDINATOR_COORDINATOR_H
#define PENSTOCK_BROKER_CORE_COORDINATOR_COORDINATOR_H

#include "broker/core/coordinator/shard.h"
#include "common/meter/durations.h"
#include "common/os/workers.h"
#include "common/status.h"
#include "protocol/error_codes.h"

struct coordinator;
struct deletion_records;
struct metadata;
struct metadata_delta;
struct partition_table;

/* Other work that runs on the thread of a coordinator with one thread, so that it reaches the shards without
 * waking another thread. */
struct coordinator_hooks {
    /* Called in each turn, after the shards. Returns the monotonic time in ms at which to call it again. */
    int64_t (*serve)(void *arg, int64_t now_ms);
    /* Called when the partition table has applied a new metadata image. */
    void (*image_changed)(void *arg);
    void *arg;
};

struct coordinator_settings { /* all pointers must outlive the coordinator */
    const struct shard_kind *kind;
    const void *context; /* passed to the shard kind */
    const struct clock *clock;
    const struct broker_options *options;
    struct partition_table *partition_table;
    struct workers *workers;
    unsigned thread_count;
    bool is_clustered; /* false on a standalone broker, which leads every partition */
    /* May be NULL. With hooks, the thread starts only when the topic exists or coordinator_run is called. */
    const struct coordinator_hooks *hooks;
    struct deletion_records *deletions; /* may be NULL */
};

/* Starts the threads. There are no shards before the first coordinator_image_changed. Fails with PST_NOMEM
 * or PST_IO. */
MUST_CHECK enum pst_status coordinator_start(const struct coordinator_settings *settings,
                                             struct coordinator **ret);
/* Ends the threads. Requests that wait in shards fail with NOT_COORDINATOR. coordinator_submit may still
 * be called until coordinator_free, but rejects every request. */
void coordinator_stop(struct coordinator *coordinator);
/* Call it after the workers have finished. Accepts NULL. */
void coordinator_free(struct coordinator *coordinator);

/* Starts the thread of a coordinator with hooks, unless it is running. Returns false if it cannot be
 * started or the coordinator has stopped. Any thread. */
MUST_CHECK bool coordinator_run(struct coordinator *coordinator);
/* Delivers mail on that thread, once coordinator_run has succeeded. Mail that arrives after the thread
 * has ended is delivered by coordinator_stop or coordinator_free. Any thread. */
void coordinator_post(struct coordinator *coordinator, struct mail *mail);

/* The callback for metadata_subscribe_early; `arg` is the coordinator. Shards get the image and the
 * deleted topics before any request that was checked against that image. */
void coordinator_image_coming(void *arg, const struct metadata_image *image,
                              const struct metadata_delta *delta);
/* Loads and unloads shards according to the image. The control thread calls it after the partition table has
 * applied the change. With a NULL delta, everything is new. */
void coordinator_image_changed(struct coordinator *coordinator, const struct metadata_image *image,
                               const struct metadata_delta *delta);

/* Returns the partition count of the coordinator's topic, or 0 if the topic does not exist. Any thread. */
int32_t coordinator_partition_count(const struct coordinator *coordinator);
/* Returns the partition of a group id or transactional id by Kafka's rule (String.hashCode), or -1 if the
 * topic does not exist. Any thread. */
int32_t coordinator_partition_of(const struct coordinator *coordinator, struct str id);
/* Like coordinator_partition_of, for a given partition count. The topic need not exist yet. */
int32_t coordinator_partition_among(struct str id, int32_t partition_count);
/* Returns the broker that coordinates the id with this topic, or METADATA_NO_LEADER if the topic does not
 * exist or the id's partition has no leader. Any thread. */
int32_t coordinator_broker_of(struct metadata *metadata, const char *topic, struct str id);
/* Runs the request on its shard, which finally calls `sent` on the shard's thread. Any thread. Returns an
 * error, and never calls `sent`, if the topic does not exist (partition -1) or the coordinator has
 * stopped. */
MUST_CHECK enum kafka_error coordinator_submit(struct coordinator *coordinator, int32_t partition,
                                               struct shard_request *request);

/* Counts for the metrics. Any thread may read them. */
struct coordinator_counts {
    const char *topic;
    struct duration_sums writes; /* from the append of a batch until it is committed */
    unsigned loading;            /* partitions that are being loaded */
};
struct coordinator_counts coordinator_count(const struct coordinator *coordinator);

/* Returns Java's String.hashCode of the UTF-16 form of a UTF-8 string. */
int32_t java_string_hash(struct str s);

#endif
