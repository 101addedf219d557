/* The entries in the tables of an image: topics, partitions, settings, brokers and opaque records, all
 * reference-counted. Only the change that created an entry may modify it, and only before another thread
 * can see it. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_IMAGE_IMAGE_ENTRIES_H
#define PENSTOCK_BROKER_CORE_METADATA_IMAGE_IMAGE_ENTRIES_H

#include "broker/core/metadata/image/image.h"
#include "common/persistent_map.h"

/* A record that the image stores in its encoded form (ACLs, SCRAM credentials, quotas, delegation tokens,
 * controllers), so that snapshots preserve it. */
struct opaque_record {
    _Atomic unsigned references;
    struct str key;    /* record type and identity */
    struct str record; /* the framed value */
};

/* Drops one reference. Returns true if it was the last. */
bool entry_unref(_Atomic unsigned *references);

/* For each table, the functions that get an entry's key and count its references. */
extern const struct persistent_map_kind topics_by_name_kind;
extern const struct persistent_map_kind topics_by_id_kind;
extern const struct persistent_map_kind configs_kind;
extern const struct persistent_map_kind opaque_kind;
extern const struct persistent_map_kind acls_kind; /* its entries are opaque records too */

/* The `new` and `copy` functions return NULL if out of memory. `change` is the number of the change that
 * may modify the entry. */

struct metadata_topic *topic_entry_new(struct str name, const struct uuid *id, uint64_t change,
                                       int32_t capacity);
struct metadata_topic *topic_entry_copy(const struct metadata_topic *from, uint64_t change);
bool topic_entry_equal(const struct metadata_topic *a, const struct metadata_topic *b);
void topic_entry_ref(void *topic);
void topic_entry_unref(void *topic);
struct str topic_entry_id(const void *topic);

/* Returns a resource's key in the config table: a byte for its type, and its name. The caller frees it. */
char *configs_resource_key(enum metadata_resource type, struct str name, size_t *ret_length);
struct metadata_configs *configs_entry_new(enum metadata_resource type, struct str name, uint64_t change);
struct metadata_configs *configs_entry_copy(const struct metadata_configs *from, uint64_t change);
void configs_entry_unref(void *configs);
struct str configs_entry_key(const void *configs);
/* Returns the index of the setting, or the index at which it would be inserted. */
unsigned configs_entry_index(const struct metadata_configs *configs, struct str name, bool *ret_there);
MUST_CHECK enum pst_status configs_entry_put(struct metadata_configs *configs, struct str name,
                                             struct str value);
MUST_CHECK enum pst_status configs_entry_remove(struct metadata_configs *configs, struct str name);

/* Calls `fn` for every struct opaque_record of the image, in no particular order. Stops and returns false as
 * soon as `fn` returns false. */
bool image_each_opaque(const struct metadata_image *image, bool (*fn)(void *arg, void *opaque), void *arg);
/* Returns the record of a user's SCRAM password for a mechanism, or NULL if there is none or memory runs out.
 */
struct opaque_record *image_find_credential(const struct metadata_image *image, struct str user,
                                            int8_t mechanism);
struct opaque_record *opaque_entry_new(struct str key, struct str record);
void opaque_entry_unref(void *opaque);

/* partition_entry_new allocates a partition with arrays of these lengths and leaves the arrays for the
 * caller to fill. It returns NULL if out of memory. */
struct partition_counts {
    int32_t replicas, isr, removing, adding, eligible, last_eligible;
    bool directories;
};
struct metadata_partition *partition_entry_new(const struct partition_counts *counts);
void partition_entry_unref(struct metadata_partition *partition);

/* Allocates a broker with arrays of these lengths and a copy of `record`. The caller points the broker's
 * strings into that copy. */
struct metadata_broker *broker_entry_new(unsigned endpoint_count, unsigned directory_count,
                                         struct str record);
void broker_entry_unref(struct metadata_broker *broker);

#endif
