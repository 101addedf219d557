/* Puts a standalone broker's metadata together from its sources, and judges whether anything is lost.
 * ../README.md has the rules.
 *
 * Thread: any. It blocks, and writes nothing. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_SCAN_H
#define PENSTOCK_BROKER_CORE_METADATA_FILES_LOCAL_SCAN_H

#include "broker/core/metadata/files/local_source.h"

enum metadata_condition {
    METADATA_ABSENT,     /* the directory belongs to a cluster's member, or the broker has never run */
    METADATA_INTACT,     /* at most an unfinished append is cut or completed, or the copy is written again */
    METADATA_REPAIRABLE, /* the second copy has all that is damaged; a start would repair it too */
    METADATA_IN_BACKUP,  /* the backup has all that is damaged */
    METADATA_LOST,       /* changes are lost, or nothing proves that none is */
};

/* in the order of trust */
enum { LOCAL_FOLDER, LOCAL_COPY, LOCAL_BACKUP_FOLDER, LOCAL_BACKUP_COPY, LOCAL_SOURCE_COUNT };

struct local_scan {
    enum metadata_condition condition; /* a new directory is intact */
    char fault[LOCAL_FAULT_BYTES];     /* what is wrong with the folder, or why the scan has failed */
    bool is_shortened;                 /* the only loss is the end of the last segment, as in a file backup */
    bool is_end_proven;                /* no change can have followed end_offset */
    bool is_copy_current;
    const struct local_source *base; /* has the snapshot to begin with, which may be null */
    struct local_batch *batches;     /* after that snapshot; with gaps only if changes are lost */
    size_t count;
    int64_t end_offset;
    int64_t known_end; /* the highest offset that any file names */
    int32_t epoch;     /* the highest that was used; 0: none */
    struct local_source sources[LOCAL_SOURCE_COUNT];
};

/* Takes data directories; backup_dir may be NULL. Free *ret in every case. */
MUST_CHECK enum pst_status local_scan_run(const char *dir, const char *backup_dir, const char *cluster_id,
                                          struct local_scan *ret);
void local_scan_free(struct local_scan *scan);

#endif
