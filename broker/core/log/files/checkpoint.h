/* The small text files of a log directory: offset checkpoints and the clean-shutdown file.
 *
 * An offset checkpoint has a line with the version (0), a line with the count, and a line "<topic>
 * <partition> <offset>" per partition. It is written to X.tmp, synced and renamed, so a crash leaves the
 * old or the new file.
 *
 * The format has no checksum, so the first entry is "#crc32c 00 <CRC-32C of the others>". No topic can
 * have that name. Apache Kafka and earlier releases ignore the entry like that of any unknown partition. When
 * they save the file, they drop the entry or write its partition as "0", so a CRC counts only after "00". A
 * file without such a CRC is trusted.
 *
 * The format has no topic ids either. If an entry has a tag, the file ends with "#topic-tags=<tags> 0 0",
 * which has eight hexadecimal digits for each entry. It counts only in a file with a CRC, because other
 * programs change the order of the entries.
 *
 * Threads: one thread owns a checkpoint at a time. Loading and saving block. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_CHECKPOINT_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_CHECKPOINT_H

#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"
#include "common/uuid.h"

#include <stdbool.h>
#include <stdint.h>

#define CHECKPOINT_RECOVERY_POINT_FILE "recovery-point-offset-checkpoint"
#define CHECKPOINT_LOG_START_FILE      "log-start-offset-checkpoint"
#define CHECKPOINT_HIGH_WATERMARK_FILE "replication-offset-checkpoint"
#define CHECKPOINT_CLEANER_FILE        "cleaner-offset-checkpoint"
#define CLEAN_SHUTDOWN_FILE            ".kafka_cleanshutdown"

/* The most partitions in one file; far more than one broker serves. */
#define CHECKPOINT_COUNT_MAX           1000000u

struct offset_checkpoint;

struct offset_checkpoint_entry {
    struct str topic; /* valid as long as the checkpoint */
    int32_t partition;
    int64_t offset;
    uint32_t topic_tag; /* tells topics of the same name apart; 0: unknown */
};

/* Returns a hash of the id, or 0 for the zero id. */
uint32_t offset_checkpoint_tag_of(const struct uuid *topic_id);

struct offset_checkpoint *offset_checkpoint_new(void); /* returns NULL if out of memory */
void offset_checkpoint_free(struct offset_checkpoint *checkpoint);

/* Returns PST_CORRUPT, with a static string in *ret_reason, if the text is malformed or has another CRC. *ret
 * is then unchanged. */
MUST_CHECK enum pst_status offset_checkpoint_parse(struct str text, struct offset_checkpoint **ret,
                                                   const char **ret_reason);
/* Loads dir_path/file_name. Returns PST_NOT_FOUND if the file is missing or empty. *ret_reason is set for
 * PST_CORRUPT. */
MUST_CHECK enum pst_status offset_checkpoint_load(const char *dir_path, const char *file_name,
                                                  struct offset_checkpoint **ret, const char **ret_reason);
MUST_CHECK enum pst_status offset_checkpoint_save(const struct offset_checkpoint *checkpoint,
                                                  const struct file_ops *files, const char *dir_path,
                                                  const char *file_name);
/* Like offset_checkpoint_save, for a file that is known to be synced. If it has these entries already, only
 * its time is renewed, every ten minutes. */
MUST_CHECK enum pst_status offset_checkpoint_update(const struct offset_checkpoint *checkpoint,
                                                    const struct file_ops *files, const char *dir_path,
                                                    const char *file_name);

/* The caller adds each partition only once. Fails with PST_NOMEM or PST_FULL. */
MUST_CHECK enum pst_status offset_checkpoint_add(struct offset_checkpoint *checkpoint, struct str topic,
                                                 int32_t partition, int64_t offset);
/* The same with a tag. */
MUST_CHECK enum pst_status offset_checkpoint_add_entry(struct offset_checkpoint *checkpoint,
                                                       struct offset_checkpoint_entry entry);
/* Changes the offset of the entry with this index. */
void offset_checkpoint_set(struct offset_checkpoint *checkpoint, unsigned index, int64_t offset);
/* Returns the partition's offset, or -1 if it is not listed. Any number of threads may call this once
 * offset_checkpoint_sort() has followed the last add. */
int64_t offset_checkpoint_find(const struct offset_checkpoint *checkpoint, struct str topic,
                               int32_t partition);
/* The same for the partition's tag, or 0. */
uint32_t offset_checkpoint_find_tag(const struct offset_checkpoint *checkpoint, struct str topic,
                                    int32_t partition);
/* What several checkpoints have for a partition's name. Begins with highest_offset at -1. */
struct checkpointed_name {
    int64_t highest_offset;
    bool has_this_topic;
    bool has_other_topic;
};
/* Adds the entry of one checkpoint, which may be NULL. */
void checkpointed_name_add(struct checkpointed_name *found, const struct offset_checkpoint *checkpoint,
                           struct str topic, int32_t partition, const struct uuid *topic_id);
/* Whether a partition without a folder has probably never had one. Either the checkpoints still name an
 * earlier topic, which has to leave them first, or they `are_complete` and name none. */
static inline bool checkpointed_name_is_new(const struct checkpointed_name *found, bool are_complete)
{
    return found->highest_offset < 0 ? are_complete : found->has_other_topic && !found->has_this_topic;
}

void offset_checkpoint_sort(struct offset_checkpoint *checkpoint);
unsigned offset_checkpoint_count(const struct offset_checkpoint *checkpoint);
/* Entries are in the order in which they were added or read. `index` must be below the count. */
struct offset_checkpoint_entry offset_checkpoint_entry(const struct offset_checkpoint *checkpoint,
                                                       unsigned index);

/* ---- the clean-shutdown file: the shutdown was clean if the file exists ---- */

bool clean_shutdown_exists(const char *dir_path);
/* Returns the broker epoch of that shutdown, or -1 if there is no file or it has no epoch. */
int64_t clean_shutdown_epoch(const char *dir_path);
/* Removes the file durably. A missing file is not an error. */
MUST_CHECK enum pst_status clean_shutdown_remove(const struct file_ops *files, const char *dir_path);
MUST_CHECK enum pst_status clean_shutdown_write(const struct file_ops *files, const char *dir_path,
                                                int64_t broker_epoch);

#endif
