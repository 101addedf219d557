/* The keys of a cluster's objects, relative to the store's URL:
 *
 *   CLUSTER/owner/GENERATION
 *   CLUSTER/claims/HASH_OF_KEY-CRC                                          announces a segment
 *   CLUSTER/deleted/GENERATION-TOPIC_ID
 *   CLUSTER/topics/TOPIC/TOPIC_ID/PARTITION/NAME                            see tier_object.h
 *   CLUSTER/topics/TOPIC/TOPIC_ID/PARTITION/start-GENERATION-EPOCH-OFFSET
 *   CLUSTER/topics/TOPIC/TOPIC_ID/PARTITION/stray-NAME
 *
 * Only the segments have content. A broker writes only those, their claims and the first owner; the other
 * keys are from releases without manifests. A parser takes the last part of a key, and returns false for
 * another form. Any thread; needs no broker. */
#ifndef PENSTOCK_BROKER_SERVICES_TIER_REMOTE_KEYS_H
#define PENSTOCK_BROKER_SERVICES_TIER_REMOTE_KEYS_H

#include "common/status.h"
#include "common/uuid.h"

#define TIER_KEY_BYTES         1024
/* The cluster-wide broker setting that a restore raises. Without it, the generation is the first. */
#define TIER_GENERATION_CONFIG "penstock.tier.generation"
#define TIER_FIRST_GENERATION  1
#define TIER_CLAIMS_FOLDER     "claims/"
#define TIER_STRAY_PREFIX      "stray-"
/* While this file exists beside the metadata's folder, the broker never changes the bucket. */
#define BUCKET_REHEARSAL_FILE  "penstock-rehearsal"

struct tier_key {
    char text[TIER_KEY_BYTES]; /* NUL-terminated */
};

/* The log start that a leader has published. Of a partition's markers, the greatest one applies. */
struct start_marker {
    int64_t generation;
    int64_t leader_epoch;
    int64_t offset;
};

struct tier_key tier_key_of(const char *format, ...) PRINTF_LIKE(1, 2);
/* Returns what follows the last slash. */
struct str tier_key_last_part(struct str key);

/* Each prefix ends with a slash. */
struct tier_key tier_owner_prefix(const char *cluster_id);
struct tier_key tier_topic_prefix(const char *cluster_id, struct str topic, const struct uuid *topic_id);
struct tier_key tier_partition_prefix(const char *cluster_id, struct str topic, const struct uuid *topic_id,
                                      int32_t partition);

struct tier_key tier_owner_key(const char *cluster_id, int64_t generation);
bool tier_parse_owner(struct str name, int64_t *ret_generation);

bool tier_parse_deleted(struct str name, int64_t *ret_generation, struct uuid *ret_topic_id);

/* The keys sort by generation, epoch and offset, so the last one of a listing is the greatest. */
bool tier_parse_start(struct str name, struct start_marker *ret);

#endif
