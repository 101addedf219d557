/* Client quotas. The metadata stores them as Kafka's records, and broker/core/quota enforces them.
 *
 * A quota belongs to an entity of one or two parts: a user, a client id, both, or an IP address. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_QUOTAS_H
#define PENSTOCK_BROKER_CORE_METADATA_QUOTAS_H

#include "broker/core/metadata/metadata.h"
#include "protocol/error_codes.h"

struct metadata_quota_part {
    struct str type; /* "user", "client-id" or "ip" */
    struct str name; /* null: the default entity of this type */
};

struct metadata_quota {
    const struct metadata_quota_part *parts; /* sorted by type */
    int32_t part_count;
    struct str key; /* "producer_byte_rate", ... */
    double value;
};

#define QUOTA_PARTS_MAX 3 /* the number of entity types */

/* Lists every quota in the arena, in no particular order. Returns false if out of memory. Any thread. */
bool metadata_quotas(const struct metadata_image *image, struct arena *arena, struct metadata_quota **ret,
                     size_t *ret_count);

/* Decodes the quota in a changed record (struct metadata_record_change with a "quota:…" key) into the
 * arena. Its strings point into the record. Returns false if out of memory. */
bool metadata_quota_read(struct str record, struct arena *arena, struct metadata_quota *ret);

struct metadata_quota_change {
    struct str key;
    double value;
    bool remove;
};

struct metadata_altered_quota {
    struct metadata_quota_part
        *parts; /* in any order; the operation sorts them, and the last of a type wins */
    int32_t part_count;
    const struct metadata_quota_change *changes;
    int32_t change_count;
    enum kafka_error error; /* in and out, as in struct metadata_new_topic */
    const char *error_text;
};

/* Sorts the parts. Returns why the entity or a change is invalid (static or in the arena), or NULL. Any
 * thread. */
const char *metadata_quota_fault(struct metadata_altered_quota *quota, struct arena *arena);

/* A metadata operation (metadata.h). Applies or rejects all changes of an entity together. */
void metadata_alter_quotas(struct metadata *md, struct metadata_altered_quota *quotas, unsigned count,
                           bool validate_only, struct arena *arena, struct metadata_op *op);

#endif
