/* The sizes and offsets of partitions that have no replica on this broker, as their leaders report them.
 * Only a leader knows the sizes in the object store, so it is asked for those even if there is a replica
 * here.
 *
 * The requests are sent for `user`; see peer_calls.h. Each leader gets the same
 * few requests, whatever the number of partitions. Thread: any that may block. */
#ifndef PENSTOCK_BROKER_SERVICES_ADMIN_STATS_REMOTE_LOGS_H
#define PENSTOCK_BROKER_SERVICES_ADMIN_STATS_REMOTE_LOGS_H

#include "broker/core/service/store_health.h"
#include "broker/services/admin/stats/topic_facts.h"
#include "common/arena.h"
#include "protocol/groups/consumer_lag.h"

struct api_env;
struct principal;

/* The numbers are -1 if they are unknown. */
struct reported_log {
    bool is_remote; /* another broker leads the partition, and this broker has no replica */
    int64_t bytes;
    struct consumer_offsets range; /* for a reader at offset 0 */
    int64_t newest_ms;
};

struct remote_topic {
    const struct metadata_topic *topic; /* in; borrowed */
    struct reported_log *logs;   /* out: one for each partition, in the arena; NULL if none is remote */
    struct bucket_sizes *bucket; /* out, with REMOTE_BUCKET: one for each partition, in the arena */
};

enum remote_details {
    REMOTE_BYTES = 1,
    REMOTE_OFFSETS = 2,
    REMOTE_TIMES = 4,
    REMOTE_BUCKET = 8,
    REMOTE_ALL = 15
};

/* `details` is a set of enum remote_details. Returns false if out of memory. */
bool remote_logs_read(const struct api_env *api, const struct principal *user, struct arena *arena,
                      struct remote_topic *topics, size_t count, unsigned details);
/* Like topic_facts, with one replica of each remote partition, and without the gaps after lost records.
 * `bytes` and `records_at_most` are -1 if a leader has not reported its part; `end_total` is valid only with
 * `records_at_most`. */
struct topic_facts remote_topic_facts(const struct api_env *api, const struct remote_topic *remote);
/* Like topic_written_ms, with the remote partitions. */
int64_t remote_topic_written_ms(const struct api_env *api, const struct remote_topic *remote);
/* Like topic_log_config. Without a local log, it waits for the control thread to compute the settings from
 * the metadata and this broker's defaults. */
bool remote_topic_config(const struct api_env *api, const struct remote_topic *remote,
                         struct log_config *ret);

/* Stores in ret[i] the size of all replicas on the broker ids[i], or -1 if that broker does not respond. */
void remote_broker_bytes(const struct api_env *api, const struct principal *user, struct arena *arena,
                         const int32_t *ids, size_t count, int64_t *ret);

#endif
