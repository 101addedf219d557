/* Examines and repairs the metadata of a stopped standalone broker.
 *
 * Thread: any. The functions block. To repair, the caller must hold the locks of the directories. */
#ifndef PENSTOCK_BROKER_TOOLS_RECOVER_METADATA_REPAIR_H
#define PENSTOCK_BROKER_TOOLS_RECOVER_METADATA_REPAIR_H

#include "broker/core/metadata/files/local_scan.h"
#include "broker/core/metadata/image/image.h"
#include "common/buf.h"
#include "common/os/file_ops.h"

/* A backup that penstock restore has made. */
struct metadata_download {
    bool exists;
    bool lacks_partitions; /* that have a folder in log.dirs */
    bool lacks_times;      /* of its round and its last change, as up to release 0.9.0 */
    bool is_last_round;    /* of the broker under repair */
    int64_t round_ms;      /* by the wall clock; 0: unknown */
    int64_t last_round_ms; /* likewise, of the broker's last round; 0 unless the download is of that run */
};

struct metadata_repair {
    const struct file_ops *files;
    const char *dir;             /* the data directory that has, or had, the metadata */
    const char *backup_dir;      /* a file backup of `dir`, or NULL */
    const char *const *log_dirs; /* all of log.dirs; their folders bring back topics whose creation is lost */
    unsigned log_dir_count;
    struct metadata_download download; /* describes backup_dir */
    int64_t now_ms;                    /* the wall clock */
    bool execute;                      /* false: nothing is written */
    bool accepts_loss;                 /* false: METADATA_LOST is only described */
    bool adopts_folders; /* adds the unknown topics and partitions of log_dirs even if nothing is lost */
    bool predicts_start; /* the findings describe a start, which rebuilds no topics from folders */
};

struct metadata_findings {
    enum metadata_condition condition; /* before the repair */
    bool is_repaired;
    bool stops_start;
    int64_t torn_bytes; /* of an unfinished append, which a start cuts; only with predicts_start */
    const struct metadata_image *image; /* as it is, or would be, after the repair; NULL if absent */
    struct buf text; /* lines for the operator: what is wrong, and what a repair keeps and loses */
};

/* Returns whether `dir` has the metadata folder or its second copy. */
bool metadata_is_kept_in(const char *dir);
/* A repair keeps every intact change that still applies, and sets the old files aside in `dir`. After a
 * loss it pauses cleanup and suspends the ACLs. It may be interrupted at any point and run again.
 *
 * Fails with PST_INVALID if the backup is of another cluster, PST_UNSUPPORTED for metadata of a later
 * version, or with the error of a read or write; ret->text says why. Free *ret in every case. */
MUST_CHECK enum pst_status metadata_repair_run(const struct metadata_repair *repair,
                                               struct metadata_findings *ret);
void metadata_findings_free(struct metadata_findings *findings);

#endif
