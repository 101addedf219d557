/* The losses of records in one log directory, which stay listed until the operator dismisses them. Code that
 * finds a loss calls log_dir_note_loss (log_dir.h).
 *
 * The list is in the file "penstock-losses" of the log directory, so it outlives a partition's folder. The
 * file has a fixed size and is overwritten in place, so a full disk does not prevent a change. It holds two
 * copies of the list, which are written and synced one after the other. Each copy is text:
 *
 *     1                                                    the version
 *     ID TIME_MS CAUSE FIRST_OFFSET END_OFFSET [TOPIC-N]   a line for each loss
 *     end CRC                                              the CRC-32C of the lines above
 *
 * If neither copy is intact, the list consists of one LOSS_LIST_DAMAGED.
 *
 * Threads: any thread. Only loss_list_load, loss_list_save and loss_list_dismiss wait for the disk. The
 * list's locks are taken after all others. */
#ifndef PENSTOCK_BROKER_CORE_LOG_FILES_LOSS_LIST_H
#define PENSTOCK_BROKER_CORE_LOG_FILES_LOSS_LIST_H

#include "common/os/file_ops.h"
#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

#define LOSS_LIST_FILE  "penstock-losses"
#define LOSSES_MAX      100u /* in one list, including a LOSS_UNLISTED */
#define LOSS_NAME_BYTES 264  /* "TOPIC-N" and its NUL */

enum loss_cause {
    LOSS_END_MISSING,     /* the log ended below an offset that it had reached */
    LOSS_FOLDER_MISSING,  /* no log directory had the partition's folder */
    LOSS_START_MISSING,   /* another program removed the oldest segments */
    LOSS_TRUNCATED,       /* a replica gave up committed records that its leader lacks */
    LOSS_SHARE_STATE,     /* a share group's progress in the partition was missing; it has no offsets */
    LOSS_NOT_COPIED,      /* a filtered partition lacks records of its source; it has no offsets */
    LOSS_JOURNAL_DAMAGED, /* the replay after a crash lacked a round; it has no partition and no offsets */
    LOSS_OTHER,           /* a cause that only a later release knows */
    /* The list adds the following by itself. They have no partition and no offsets. */
    LOSS_UNLISTED,     /* there were more losses than the list holds */
    LOSS_LIST_DAMAGED, /* the file was unreadable, so earlier losses are unknown */
    LOSS_CAUSE_COUNT,
};

struct loss {
    int64_t id;      /* random and positive; it changes whenever the entry comes to stand for more */
    int64_t time_ms; /* wall-clock time at which the broker found the loss */
    enum loss_cause cause;
    int64_t first_offset;            /* -1: unknown */
    int64_t end_offset;              /* the last lost offset + 1; -1: unknown */
    char partition[LOSS_NAME_BYTES]; /* "TOPIC-N", or empty */
};

struct loss_list;

const char *loss_cause_name(enum loss_cause cause); /* "end_missing", for programs */

/* Reads the list of a directory, and writes nothing. Without a file the list is empty. now_ms becomes the
 * time of a LOSS_LIST_DAMAGED. Returns NULL if out of memory. */
struct loss_list *loss_list_load(const struct file_ops *files, const char *dir_path, int64_t now_ms);
void loss_list_free(struct loss_list *list); /* accepts NULL */

/* Adds a loss in memory, and chooses its id. If the list has one with the same partition, cause and first
 * offset, that entry gets the higher end instead. Returns false if this process has added all that before. */
bool loss_list_add(struct loss_list *list, const struct loss *loss);
/* Makes all additions so far durable, and creates or repairs the file if necessary. Concurrent callers share
 * one write. After PST_NOSPACE or PST_NOMEM the next call tries again. */
MUST_CHECK enum pst_status loss_list_save(struct loss_list *list);
/* Durably removes the losses that have one of these ids, and counts them in *ret_count. After a failure they
 * stay listed. */
MUST_CHECK enum pst_status loss_list_dismiss(struct loss_list *list, const int64_t *ids, size_t id_count,
                                             unsigned *ret_count);

unsigned loss_list_count(struct loss_list *list);
bool loss_list_has_cause(struct loss_list *list, enum loss_cause cause);
bool loss_list_has_any(struct loss_list *list, const int64_t *ids, size_t id_count);
/* Copies up to count_max losses, oldest first, and returns their number. */
unsigned loss_list_copy(struct loss_list *list, struct loss *to, unsigned count_max);

/* Parses one copy, and ignores what follows its last line. Returns false if it is not intact. */
bool loss_list_parse(struct str text, struct loss to[LOSSES_MAX], unsigned *ret_count);

#endif
