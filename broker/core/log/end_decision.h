/* Decides what a log that is being opened has lost at its end, and how it goes on. recovery.c gathers the
 * evidence, and lost_end.c acts on the verdict. README.md has the table. Any thread. */
#ifndef PENSTOCK_BROKER_CORE_LOG_END_DECISION_H
#define PENSTOCK_BROKER_CORE_LOG_END_DECISION_H

#include <stdbool.h>
#include <stdint.h>

/* Whether a partition that the metadata had at the start has its folder. */
enum log_folder {
    LOG_FOLDER_FOUND,    /* or the partition is new since the start */
    LOG_FOLDER_UNLISTED, /* it is missing, but the checkpoints suggest that it was never created */
    LOG_FOLDER_LOST,
};

/* Who supplies the records that a log has lost. */
enum end_supplier {
    SUPPLIER_NONE,
    SUPPLIER_LEADER, /* another replica, or the program that is restoring the log */
};

/* In planned_offset: an earlier start has found LOG_FOLDER_UNLISTED. */
#define END_PLAN_UNLISTED (-2)

/* What the disk showed when the log was opened. An offset is -1 if it is not on record. */
struct end_evidence {
    int64_t end_offset;   /* after the last intact batch */
    int64_t named_offset; /* the highest that the log start or any file in the folder names */
    int64_t recovery_point;
    int64_t high_watermark;
    int64_t
        planned_offset; /* where UNKNOWN_END_FILE says that the log continues; 0: it names no valid offset */
    int64_t last_file_bytes;
    int64_t truncated_bytes;
    enum log_folder folder;
    enum end_supplier supplier;
    bool was_stopped_cleanly;
    bool lacks_last_segment; /* the manifest names a segment beyond the last file */
    bool is_marked_unknown;  /* the folder has UNKNOWN_END_FILE */
};

/* What can change between the opening and the action. */
struct end_progress {
    int64_t end_offset;  /* rises with the records from the bucket, and with a gap */
    int64_t read_offset; /* the highest position that a group has on record */
    int64_t gap_end;     /* of a gap that an earlier attempt has begun, or 0 */
    bool has_source;     /* the log's writer supplies lost records again, at the same offsets */
};

/* From END_GO_ON on, the log is short until it has taken the action. */
enum end_action {
    END_WHOLE,
    END_COPY_AGAIN,    /* the replica gets the lost records from its leader */
    END_GO_ON,         /* no offset is known to be missing, or the source supplies it */
    END_REPORT_FOLDER, /* the log was empty or has a source, so it lists the loss and begins at 0 */
    END_LEAVE_GAP,     /* the log lists the loss and continues after a gap */
};

struct end_verdict {
    enum end_action action;
    int64_t reached_offset; /* the highest offset on record if the log is short, and at least its end */
    bool is_unknown;        /* the log may have gone beyond that offset */
    bool may_lack_synced;   /* it is short, and the bucket, which has only synced records, must be asked */
    bool has_lost_file; /* a last file with synced records is gone or empty, which no power cut explains */
};

/* Both read nothing but their arguments. The second says whether a replica would have to copy again. */
struct end_verdict end_decide(const struct end_evidence *found, struct end_progress now);
bool end_lacks_committed(const struct end_evidence *found);

#endif
