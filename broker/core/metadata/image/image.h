/* The metadata image: one consistent state of the cluster, immutable and reference-counted.
 *
 * Any thread may read an image while it holds a reference. A new image shares all unchanged data with the
 * previous one: topics, partitions and configurations are immutable, reference-counted entries, and the
 * tables are persistent tries (persistent_map.h). The cost of a change therefore depends on the depth of a
 * trie, not on the number of topics. Pointers taken from an image are valid while the image is held. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_IMAGE_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_IMAGE_H

#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct metadata_image;

#define METADATA_NO_LEADER           (-1)

/* The levels of metadata.version that Penstock reads (up to Kafka 4.4-IV2), and the level that it writes
 * to new logs (3.9-IV0). */
#define METADATA_VERSION_MIN         7
#define METADATA_VERSION_MAX         33
#define METADATA_VERSION_WRITTEN     21

/* The consumer protocol of KIP-848. */
#define METADATA_GROUP_VERSION       1
/* Level 1 has share groups (KIP-932). Level 2 turns dead letters on in Kafka's brokers (KIP-1191), but
 * Penstock has them at level 1 too. */
#define METADATA_SHARE_VERSION       2
/* KIP-890: Produce adds partitions to a transaction, and every commit or abort bumps the epoch. */
#define METADATA_TRANSACTION_VERSION 2

struct metadata_partition {
    _Atomic unsigned references;
    int32_t index;
    int32_t leader; /* METADATA_NO_LEADER: none */
    int32_t leader_epoch;
    int32_t partition_epoch;
    int8_t recovery_state; /* 0: recovered, 1: recovering from an unclean election */
    int32_t unclean_epoch; /* the last leader epoch that was seen recovering; 0: none. Not in snapshots */
    int32_t earlier_unclean_epoch; /* the one before that */
    int32_t loaded_epoch; /* the leader epoch in the snapshot, or 0. Only later elections were seen */
    int32_t replica_count;
    int32_t isr_count;
    int32_t removing_count;
    int32_t adding_count;
    int32_t eligible_count;
    int32_t last_eligible_count;
    int32_t *replicas;
    int32_t *isr;
    int32_t *removing;
    int32_t *adding;
    int32_t *eligible;        /* eligible leader replicas (KIP-966) */
    int32_t *last_eligible;   /* last known eligible leader replicas */
    struct uuid *directories; /* one per replica; NULL if the records had none */
};

/* Returns true if a list of broker ids, such as the replicas or the ISR, contains `id`. */
static inline bool metadata_ids_have(const int32_t *ids, int32_t count, int32_t id)
{
    for (int32_t i = 0; i < count; i++) {
        if (ids[i] == id)
            return true;
    }
    return false;
}

/* Returns true if no other broker can have committed records of the partition that this one lacks. */
static inline bool metadata_may_lead(const struct metadata_partition *p, int32_t broker_id)
{
    if (p->isr_count > 0)
        return metadata_ids_have(p->isr, p->isr_count, broker_id);
    return metadata_ids_have(p->eligible, p->eligible_count, broker_id) ||
           (p->replica_count == 1 && p->replicas[0] == broker_id);
}

/* Returns the directory id of the broker's replica, or the zero id if the metadata has none. */
static inline struct uuid metadata_replica_directory(const struct metadata_partition *partition,
                                                     int32_t broker_id)
{
    for (int32_t i = 0; i < partition->replica_count && partition->directories != NULL; i++) {
        if (partition->replicas[i] == broker_id)
            return partition->directories[i];
    }
    return (struct uuid){{0}};
}

struct metadata_topic {
    _Atomic unsigned references;
    uint64_t change; /* private: the number of the change that created this entry */
    struct uuid id;
    char *name; /* NUL-terminated */
    size_t name_length;
    bool internal; /* metadata_name_is_internal */
    int32_t partition_count;
    int32_t partition_capacity;
    struct metadata_partition **partitions; /* by partition index; no element is NULL */
};

/* Returns true for __consumer_offsets, __transaction_state and __share_group_state. */
bool metadata_name_is_internal(struct str name);

static inline struct str metadata_topic_name(const struct metadata_topic *topic)
{
    return str_of_bytes(topic->name, topic->name_length);
}

enum metadata_resource { /* the values of Kafka's ConfigResource.Type */
                         METADATA_RESOURCE_UNKNOWN = 0,
                         METADATA_RESOURCE_TOPIC = 2,
                         METADATA_RESOURCE_BROKER = 4, /* the name "" means the cluster-wide default */
                         METADATA_RESOURCE_BROKER_LOGGER = 8,
                         METADATA_RESOURCE_CLIENT_METRICS = 16,
                         METADATA_RESOURCE_GROUP = 32,
};

struct metadata_config {
    struct str name;
    struct str value;
};

/* The settings of one resource. */
struct metadata_configs {
    _Atomic unsigned references;
    uint64_t change; /* private */
    enum metadata_resource type;
    struct str name;
    char *key; /* private: type and name as the table's key */
    size_t key_length;
    unsigned count; /* at least 1 in an image */
    size_t capacity;
    struct metadata_config *configs; /* sorted by name; values are never null */
    uint8_t *endings;                /* in an image: metadata_config_ending of each name */
    struct config_text *texts;       /* private, like the next: owns the strings (config_lists.c) */
    size_t used_bytes;
};

struct metadata_endpoint {
    struct str name; /* the listener's name, such as "PLAINTEXT" */
    struct str host;
    uint16_t port;
    int16_t security_protocol; /* 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL */
};

struct metadata_broker {
    _Atomic unsigned references;
    int32_t id;
    int64_t epoch;
    struct uuid incarnation;
    bool fenced;
    bool shutting_down;
    /* With controllers: no record after this offset has changed the registration. Not in snapshots. */
    int64_t changed_offset;
    struct str rack; /* null: none */
    unsigned endpoint_count;
    struct metadata_endpoint *endpoints;
    unsigned directory_count;
    struct uuid *directories;
    struct str record; /* private: the registration record, kept for snapshots */
};

struct metadata_feature {
    struct str name;
    int16_t level;
};

/* ---- reading ---- */

void metadata_hold(const struct metadata_image *image);    /* takes another reference */
void metadata_release(const struct metadata_image *image); /* accepts NULL */

/* Returns the offset of the last record that the image contains, or -1 if it contains none. */
int64_t metadata_image_offset(const struct metadata_image *image);
int32_t metadata_image_epoch(const struct metadata_image *image);

/* Returns NULL if there is no such topic. */
const struct metadata_topic *metadata_topic_find(const struct metadata_image *image, struct str name);
bool metadata_has_partition(const struct metadata_image *image, struct str topic, int32_t partition);
const struct metadata_topic *metadata_topic_find_by_id(const struct metadata_image *image,
                                                       const struct uuid *id);
size_t metadata_topic_count(const struct metadata_image *image);
size_t metadata_partition_total(const struct metadata_image *image);
/* Calls `fn` for every topic, in no particular order, until `fn` returns false. */
void metadata_topic_each(const struct metadata_image *image,
                         bool (*fn)(void *arg, const struct metadata_topic *topic), void *arg);
/* For qsort and bsearch: orders an array of pointers to topics by name. */
int metadata_compare_topics(const void *a, const void *b);
/* Returns all topics sorted by name, in an array that the caller frees. Returns NULL if out of memory. */
const struct metadata_topic **metadata_topics_sorted(const struct metadata_image *image, size_t *ret_count);

/* Returns NULL if the resource has no settings. */
const struct metadata_configs *metadata_configs_find(const struct metadata_image *image,
                                                     enum metadata_resource type, struct str name);
/* Returns a null string if the setting is not set. `configs` may be NULL. */
struct str metadata_config_get(const struct metadata_configs *configs, struct str name);
/* Returns the index of the first setting whose name is not below `name`. `configs` may be NULL. */
unsigned metadata_config_index(const struct metadata_configs *configs, struct str name);
/* Returns a hash of the name's last six bytes, for a quick search by suffix. */
uint8_t metadata_config_ending(struct str name);

/* Iterates over the names of the settings that differ between two images' lists, either of which may be NULL.
 * The order is undefined, and a removed name may come twice. If one list was made from the other, the cost
 * follows the number of changes, on average. */
struct config_diff {
    const struct metadata_configs *before, *after;
    /* private */
    const struct config_text *next_text; /* NULL: the lists are merged instead */
    unsigned before_at, after_at;
};

struct config_diff config_diff_of(const struct metadata_configs *before,
                                  const struct metadata_configs *after);
bool config_diff_next(struct config_diff *diff, struct str *ret_name);

/* Calls `fn` for every resource that has settings, in no particular order, until `fn` returns false. */
void metadata_configs_each(const struct metadata_image *image,
                           bool (*fn)(void *arg, const struct metadata_configs *configs), void *arg);

unsigned metadata_broker_count(const struct metadata_image *image);
const struct metadata_broker *metadata_broker_at(const struct metadata_image *image,
                                                 unsigned index); /* sorted by id */
const struct metadata_broker *metadata_broker_find(const struct metadata_image *image, int32_t id);
/* Returns true if the broker is registered, not fenced and not shutting down, so that it can be elected. */
bool metadata_broker_is_active(const struct metadata_image *image, int32_t id);
/* Returns NULL if the broker has no listener of this name. */
const struct metadata_endpoint *metadata_broker_endpoint(const struct metadata_broker *broker,
                                                         struct str listener);

unsigned metadata_feature_count(const struct metadata_image *image);
/* sorted by name */
struct metadata_feature metadata_feature_at(const struct metadata_image *image, unsigned index);
int16_t metadata_feature_level(const struct metadata_image *image, struct str name); /* 0: not finalized */
int64_t metadata_next_producer_id(const struct metadata_image *image);

/* ---- the delta between two images ---- */

struct metadata_topic_change {
    const struct metadata_topic *before; /* NULL: the topic was created */
    const struct metadata_topic *after;  /* NULL: the topic was deleted */
};

struct metadata_broker_change {
    const struct metadata_broker *before; /* NULL: the broker is new */
    const struct metadata_broker *after;  /* NULL: the broker was unregistered */
};

struct metadata_config_resource {
    enum metadata_resource type;
    struct str name;
};

/* A changed record about security, quotas or controllers. acls.h, credentials.h and quotas.h decode them. */
struct metadata_record_change {
    struct str key;    /* "ace:…", "scram:…", "quota:…", "token:…", "controller:…" */
    struct str before; /* the framed record; null if there was none */
    struct str after;  /* null if the record was removed */
};

/* Valid only during the subscriber's callback. */
struct metadata_delta {
    const struct metadata_image *before;
    const struct metadata_topic_change *topics; /* deleted topics come first */
    unsigned topic_count;
    const struct metadata_config_resource
        *configs; /* set, changed or cleared; excludes created and deleted topics */
    unsigned config_count;
    const struct metadata_broker_change *brokers;
    unsigned broker_count;
    bool brokers_changed;
    const struct metadata_record_change *records;
    unsigned record_count;
};

#endif
