/* A share group as the leader of its partitions sees it: its settings, sessions and share partitions. Its
 * members are in the group coordinator, which may be on another broker. Owner: the share thread. */
#ifndef PENSTOCK_BROKER_CORE_SHARE_SERVED_GROUP_H
#define PENSTOCK_BROKER_CORE_SHARE_SERVED_GROUP_H

#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/share/share_config.h"
#include "broker/core/share/share_thread.h"
#include "broker/core/share/spans/in_flight.h"

/* A topic partition, without padding, so that its bytes can be compared and hashed. */
struct partition_key {
    struct uuid topic_id;
    int32_t index;
};

/* The rules that need a look at each record. */
struct record_rules {
    bool is_ordered;
    bool has_expiry;
    size_t filter_length;
    char filter[EXTRA_VALUE_BYTES_MAX];
};

struct served_group {
    struct shares *shares;
    unsigned references;        /* of its sessions and share partitions */
    struct hashmap *sessions;   /* struct share_session, by member id */
    struct hashmap *partitions; /* struct share_partition, by struct partition_key */
    struct share_config config;
    struct delivery_rules delivery;
    struct crash_isolation isolation;
    struct record_rules records;
    bool is_queue;          /* see queue_is_in_service */
    bool is_paused;         /* its members get no records */
    uint32_t rules_version; /* rises when `records` or the isolation level changes */
    int64_t configured_ms;  /* when the settings were read */
    bool lacks_coordinator; /* a share coordinator has failed, and no share partition has loaded since */
    int64_t state_bytes;    /* see served_group_charge */
    uint64_t dropped_count; /* records given up without a dead letter */
    struct share_timer dropped_timer; /* holds a reference while it runs, so that monitoring sees the count */
    struct str id;                    /* any thread, while it has a reference */
    char text[];
};

static inline struct str partition_key_bytes(const struct partition_key *key)
{
    return str_of_bytes(key, sizeof *key);
}

/* For qsort and bsearch, over structs that begin with a key. */
int partition_key_compare(const void *a, const void *b);

/* Finds or creates the group, and returns a reference. Returns NULL if out of memory. */
struct served_group *served_group_get(struct shares *shares, struct str id);
void served_group_unref(struct served_group *group);
/* Reads the settings from the latest image. */
void served_group_configure(struct served_group *group);
/* Reads them again if they are old, because the broker's options can change without a new image. */
void served_group_refresh(struct served_group *group);

void served_group_count_dropped(struct served_group *group, int64_t count);

/* ---- memory; `user` may be NULL ---- */

/* Counts more state, or less, for the group, the user and the broker's memory budget. */
void served_group_charge(struct served_group *group, struct work_account *user, int64_t bytes);
/* Returns by how many bytes the user may let the group's state grow; 0 or less if not at all. */
int64_t served_group_room(const struct served_group *group, const struct work_account *user);
/* Returns true if the state is far beyond its limit, and the user holds much of it. */
bool is_share_memory_exhausted(const struct work_account *user);

static inline bool served_group_opens_records(const struct served_group *group)
{
    return group->records.is_ordered || group->records.has_expiry || group->records.filter_length > 0;
}

#endif
