/* Writes the metadata and the logs of a restored broker. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_RESTORE_FILES_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_RESTORE_FILES_H

#include "broker/tools/backup/decided_txns.h"

/* All pointers are borrowed. */
struct restore_files {
    const struct bucket_contents *bucket;     /* its generation is the new one */
    const struct bucket_histories *histories; /* of the topics to restore */
    const struct decided_txns *decided;
    bool is_one_moment;  /* so the logs agree with each other */
    bool has_whole_txns; /* by whole_txns_plan */
    bool downloads_all;
    bool is_rehearsal;
    bool founds_cluster;
    bool has_all_topics;
    const char *path;
    struct meta_properties properties;
    /* out */
    int32_t leader_epoch;
    bool has_gaps;           /* some logs will continue after a gap */
    int64_t committed_count; /* transactions that were open, counted once in each partition */
    int64_t aborted_count;
    int64_t repeated_count; /* delayed records that are scheduled again */
    int64_t next_schema_id; /* 0: there is no registry */
};

/* Fills the directory, except for meta.properties, and prints the groups' positions that it changes. The
 * caller syncs the files. Blocks, and returns false after printing an error. */
bool restore_files_write(struct restore_files *files);

#endif
