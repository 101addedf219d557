/* A data directory, or a backup of one, as the commands that run without a broker see it. Main
 * thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_DATA_DIR_H
#define PENSTOCK_BROKER_TOOLS_DATA_DIR_H

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/journal_replay.h"
#include "broker/core/log/files/meta_properties.h"
#include "broker/core/log/log.h"
#include "broker/core/metadata/files/names.h"
#include "client/cli/core/cli.h"

#include <dirent.h>
#include <limits.h>

enum data_checkpoint {
    DATA_RECOVERY_POINT,
    DATA_LOG_START,
    DATA_CLEANED,
    DATA_HIGH_WATERMARK,
    DATA_CHECKPOINT_COUNT
};

/* A segment that lacks records which the journal has. */
struct unreplayed_segment {
    char folder[NAME_MAX + 1];
    int64_t base_offset;
    int64_t position; /* the replay changes no byte before this one */
};

struct data_dir {
    char *path; /* absolute; NULL: the directory is not open */
    int lock_fd;
    bool clean;
    bool has_all_writes, is_copy; /* as in struct log_opening; set by penstock recover */
    bool has_damaged_journal;     /* likewise, also after its replay */
    bool is_member;               /* it shows that its broker belongs to a cluster */
    enum pst_status meta_status;  /* of loading `meta` */
    struct meta_properties meta;
    struct offset_checkpoint *checkpoints[DATA_CHECKPOINT_COUNT]; /* NULL: missing or damaged */
    const char *bad_checkpoint;                                   /* the name of a damaged one, or NULL */
    struct dirent **entries;                                      /* sorted by name */
    int entry_count;
    unsigned partition_count;              /* of folders, with that of the metadata */
    struct journal_findings journal;       /* with DATA_WRITE, it has been replayed */
    struct unreplayed_segment *unreplayed; /* malloc'ed */
    size_t unreplayed_count, unreplayed_capacity;
};

enum data_access {
    DATA_READ_LIVE, /* a broker may be running */
    DATA_READ,
    DATA_WRITE, /* takes the broker's lock, and replays the journal */
};

/* Returns false after printing an error. The caller closes *ret in either case. */
bool data_dir_open(const struct cli *cli, const char *path, enum data_access access, struct data_dir *ret);
void data_dir_close(struct data_dir *dir);

bool data_dir_has(const struct data_dir *dir, const char *name);
/* Returns that folder's segment for which records wait in the journal, or NULL. The rest of that segment,
 * and any later one, may look damaged until the replay. */
const struct unreplayed_segment *data_dir_unreplayed(const struct data_dir *dir, const char *name);
#define DATA_UNREPLAYED_TEXT "its newest records are still in the journal"
/* Returns what a start would know about that partition, without its path. */
struct log_opening data_dir_opening(const struct data_dir *dir, const char *name);
/* Durably changes the partition's entry in a checkpoint; -1 removes it. */
MUST_CHECK enum pst_status data_dir_set_offset(struct data_dir *dir, enum data_checkpoint kind,
                                               const char *name, int64_t offset);

#endif
