/* The entries in the tables of an image: topics, partitions, settings, brokers and kept records, all
 * reference-counted.  Only the change that made an entry may alter it, before any other thread can see it. */
#ifndef PENSTOCK_BROKER_METADATA_IMAGE_IMAGE_ENTRIES_H
#define PENSTOCK_BROKER_METADATA_IMAGE_IMAGE_ENTRIES_H

#include "broker/metadata/image/image.h"
#include "common/persistent_map.h"

/* A record we store without acting on it (ACLs, SCRAM, quotas, tokens, controllers), so that snapshots keep
 * it. */
struct kept_record {
    _Atomic unsigned references;
    struct str key;    /* record type and identity */
    struct str record; /* the framed value */
};

/* Drops one reference; true: it was the last. */
bool entry_unref(_Atomic unsigned *references);

/* The tables; references and keys of their entries. */
extern const struct shared_map_kind topics_by_name_kind;
extern const struct shared_map_kind topics_by_id_kind;
extern const struct shared_map_kind configs_kind;
extern const struct shared_map_kind kept_kind;
extern const struct shared_map_kind acls_kind; /* kept records, too */

/* `new` and `copy` return NULL when out of memory; `change` is the number of the change that may alter the
 * entry. */

struct metadata_topic *topic_entry_new(struct str name, const struct uuid *id, uint64_t change,
                                       int32_t capacity);
struct metadata_topic *topic_entry_copy(const struct metadata_topic *from, uint64_t change);
bool topic_entry_equal(const struct metadata_topic *a, const struct metadata_topic *b);
void topic_entry_ref(void *topic);
void topic_entry_unref(void *topic);
struct str topic_entry_id(const void *topic);

/* The key of a resource in its table, malloc'ed: "2:name". */
char *configs_resource_key(enum metadata_resource type, struct str name, size_t *ret_length);
struct metadata_configs *configs_entry_new(enum metadata_resource type, struct str name, uint64_t change);
struct metadata_configs *configs_entry_copy(const struct metadata_configs *from, uint64_t change);
void configs_entry_unref(void *configs);
struct str configs_entry_key(const void *configs);
/* Where the setting is, or where it would be inserted. */
unsigned configs_entry_place(const struct metadata_configs *configs, struct str name, bool *ret_there);
MUST_CHECK enum pst_status configs_entry_put(struct metadata_configs *configs, struct str name,
                                             struct str value);
void configs_entry_take(struct metadata_configs *configs, struct str name);

/* Calls fn for every struct kept_record of the image, in no order, until it returns false; false then. */
bool image_each_kept(const struct metadata_image *image, bool (*fn)(void *arg, void *kept), void *arg);
struct kept_record *kept_entry_new(struct str key, struct str record);
void kept_entry_unref(void *kept);

/* A partition whose arrays have room for these counts; the arrays are not filled.  NULL: out of memory. */
struct partition_counts {
    int32_t replicas, isr, removing, adding, eligible, last_eligible;
    bool directories;
};
struct metadata_partition *partition_entry_new(const struct partition_counts *counts);
void partition_entry_unref(struct metadata_partition *partition);

/* A broker with room for these counts; strings are views into `record`, which is copied. */
struct metadata_broker *broker_entry_new(unsigned endpoint_count, unsigned directory_count,
                                         struct str record);
void broker_entry_unref(struct metadata_broker *broker);

#endif
