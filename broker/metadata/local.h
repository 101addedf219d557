/* The inside of the local provider: one change, from its records to the disk and to the next image.
 *
 * Thread: control. */
#ifndef PENSTOCK_BROKER_METADATA_LOCAL_H
#define PENSTOCK_BROKER_METADATA_LOCAL_H

#include "broker/metadata/image/record.h"
#include "broker/metadata/local_log.h"
#include "broker/metadata/metadata_internal.h"

struct md_local {
    struct metadata md;
    struct md_log *log;
    struct record_batch_builder *builder;
    struct buf frame; /* the record that is being written */
    int32_t epoch;
    struct uuid voter_directory; /* of kraft.version 1 */
    struct str voters;           /* its KRaftVoters record, kept for snapshots (ours) */
};

static inline struct md_local *md_local_of(struct metadata *md)
{
    return CONTAINER_OF(md, struct md_local, md);
}

/* The intents that a provider has of its own; metadata_internal.h. */
enum pst_status md_local_snapshot(struct metadata *md);
void md_local_create_topics(struct metadata *md, struct metadata_new_topic *topics, unsigned count,
                            bool validate_only, struct arena *arena, struct metadata_intent *intent);
void md_local_assign_directories(struct metadata *md, const struct metadata_directory_assignment *assignments,
                                 unsigned count, struct metadata_intent *intent);
void md_local_raise_leader_epochs(struct metadata *md, const struct metadata_leader_epoch *epochs,
                                  unsigned count, struct metadata_intent *intent);

/* One batch that is being built.  After a failure it ignores further records, and the commit returns the
 * failure: only that has to be checked. */
struct md_write {
    struct metadata *md;
    struct image_change change;
    int64_t now_ms;
    unsigned new_partitions;
    bool begun; /* change is valid */
    enum pst_status status;
};

void md_write_begin(struct metadata *md, struct md_write *write);
void md_write_add(struct md_write *write, enum metadata_record_type type, int16_t version,
                  const struct message_schema *schema, const void *message);
/* The image as it will be after the commit. */
const struct metadata_image *md_write_image(const struct md_write *write);
/* Appends, syncs, publishes and tells the subscribers, or does nothing if no record was added.  Ends the
 * write. */
MUST_CHECK enum pst_status md_write_commit(struct md_write *write);
void md_write_abandon(struct md_write *write);

/* Commits, or abandons a change that was only to be checked, and stores the outcome in the intent.  Returns
 * its error, for the items. */
int16_t md_write_end(struct md_write *write, bool validate_only, struct metadata_intent *intent);
/* What is wrong with a list of replicas that a client has chosen; NULL: nothing.  *factor is the length that
 * all lists of a topic share: 0 before the first, which sets it. */
const char *md_assignment_fault(const struct metadata_image *image,
                                const struct metadata_assignment *assignment, int32_t *factor,
                                struct arena *arena);

/* Whether records may carry eligible leader replicas (version 2 of partition records). */
int16_t md_partition_version(const struct metadata_image *image, bool has_eligible);
/* The whole partition as one record, whose lists are borrowed from it.  Returns the record's version. */
struct partition_record;
int16_t md_partition_record(const struct metadata_image *image, const struct metadata_topic *topic,
                            const struct metadata_partition *p, struct partition_record *ret);

#endif
