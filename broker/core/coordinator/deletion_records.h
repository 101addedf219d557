/* Keeps the state that the coordinators drop with a deleted topic, until the backup has taken it.
 *
 * The backup opens a record for the topic, and each shard adds its entries (deletion_entry.h) just before it
 * drops them. All records are in memory, and in DELETION_RECORDS_FILE if the disk takes it. A thread waits
 * for that file for a second at most, and none waits again while that write lasts. So neither a full nor a
 * stalled disk stops a deletion.
 *
 * Threads: any. All functions accept NULL, which stands for a broker without a backup. */
#ifndef PENSTOCK_BROKER_CORE_COORDINATOR_DELETION_RECORDS_H
#define PENSTOCK_BROKER_CORE_COORDINATOR_DELETION_RECORDS_H

#include "common/buf.h"
#include "common/os/file_ops.h"
#include "common/uuid.h"

/* Each save appends a block, because the records pile up while the store is down. The first save after a
 * start, a release or a failure replaces the file instead. A block is a text that has each changed record's
 * topic id, topic name and new entries as three texts, and then a CRC-32C. The name is empty if an earlier
 * block has begun the record. */
#define DELETION_RECORDS_FILE "penstock-deletions"

struct deletion_records;
struct metadata_delta;
struct metadata_image;
struct shard;
struct workers;

/* Loads the file in `dir`, up to its first damaged block. The arguments are borrowed. Blocks. Returns NULL if
 * out of memory. */
struct deletion_records *deletion_records_new(const struct file_ops *files, const char *dir,
                                              struct workers *workers);
void deletion_records_free(struct deletion_records *records); /* once the workers are closed */

/* ---- for the coordinators ---- */

/* Counts the mails and loads that may still add entries. `change` is 1 or -1. */
void deletion_records_expect(struct deletion_records *records, int change);
/* Call it on the shard's thread before the shard gets the image. Returns true if the shard has added some
 * state, whose tombstones should then wait for deletion_records_await_file. */
bool deletion_records_add(struct deletion_records *records, struct shard *shard,
                          const struct metadata_image *image);
void deletion_records_await_file(struct deletion_records *records);

/* ---- for the backup ---- */

/* Opens a record for each topic that the change deletes. Call it before the coordinators get the image. */
void deletion_records_open(struct deletion_records *records, const struct metadata_image *image,
                           const struct metadata_delta *delta);
/* Whether a coordinator is about to add entries. One that takes more than five seconds does not count. */
bool deletion_records_are_growing(struct deletion_records *records);

typedef enum pst_status (*deletion_record_visitor)(void *arg, const struct uuid *topic_id, struct str topic,
                                                   struct str sealed);

/* These two cover the deletions up to an offset of the metadata, and only one thread may call them. The
 * visitor may block. The first function returns its error, or PST_NOMEM. */
MUST_CHECK enum pst_status deletion_records_visit(struct deletion_records *records, int64_t metadata_offset,
                                                  deletion_record_visitor visit, void *arg);
void deletion_records_release(struct deletion_records *records, int64_t metadata_offset);

#endif
