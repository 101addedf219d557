/* The work on the bucket that a broker does in turn: surveys, rounds and audits.
 *
 * Threads: one at a time. The functions block, and fill writer->error when they fail. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_WRITER_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_WRITER_H

#include "broker/services/backup/backup_logs.h"
#include "broker/services/backup/peer_manifests.h"
#include "broker/services/tier/tier_status.h"

/* A listing of the new manifests begins so long before the last survey, for long rounds and for clocks that
 * differ. */
#define SURVEY_OVERLAP_MS 600000

struct metadata_image;

struct spot_check {
    bool has_begun;
    size_t log;         /* the next one to read, modulo their number */
    size_t item;        /* among its segments and parts */
    unsigned chunk;     /* of that segment */
    int64_t left_bytes; /* of the present audit */
    int64_t deadline_us;
    struct manifest_log damaged_log; /* has only the id and the index; the id is zero if nothing is damaged */
    struct tier_object damaged;
    unsigned damaged_chunk;
};

struct backup_writer {
    const struct backup_settings *settings;
    struct backup_logs *logs;
    /* The owner may set these. Otherwise the writer waits for each disk and each pack itself. */
    struct workers *disk_waiters;
    struct workers *uploaders;
    struct store_error error;
    struct publisher publisher;
    struct peer_manifests peers;
    struct bucket_manifest attempt; /* of a failed round, whose packs the next one uses */
    struct run_ids lost_packs;
    struct spot_check spot_check;
    int64_t step_bytes; /* what a round packs while the backup catches up */
    bool is_loaded;
    _Atomic bool is_reverted;  /* the run must publish and sweep no more; any thread may read it */
    int64_t registered_offset; /* of this run's first metadata record */
    int64_t audited_ms;        /* this and the next two: on the wall clock */
    int64_t surveyed_ms;
    int64_t indexed_ms; /* when the whole index was read */
    /* The control thread sets these two when a topic is deleted. */
    _Atomic int64_t deleted_offset; /* in the metadata */
    _Atomic int64_t deleted_us;     /* monotonic; 0: never */
    bool has_saved_strays;          /* those of the topics that were deleted before this run */
    unsigned repeated_rounds;       /* in a row, because a topic was deleted meanwhile */
    /* of the last survey; each may be empty */
    char rival[TIER_ERROR_BYTES];
    char kept[TIER_ERROR_BYTES];
    char abandoned[TIER_ERROR_BYTES];
    int64_t first_backup_ms;   /* when this run has found no manifest of its cluster; wall clock */
    int64_t suspect_ms;        /* since when a cluster has had a head that may be a rival; 0: it has none */
    int64_t suspect_stored_ms; /* of the newest such head, by the store's clock */
    char unreadable[TIER_ERROR_BYTES]; /* a damaged or archived segment that the last audit has left;
                                        * or empty */
    /* of the last round */
    char problem[TIER_ERROR_BYTES]; /* why some log could not be saved; waiting does not help; or empty */
    unsigned gaps;                  /* logs of which the store has lost records */
    unsigned unfinished;            /* logs that a later round will complete */
    bool has_postponed;             /* some of them only because of step_bytes, so the next round is due */
};

/* ---- survey.c ---- */

void backup_writer_init(struct backup_writer *writer, const struct backup_settings *settings,
                        struct backup_logs *logs);
void backup_writer_free(struct backup_writer *writer);
/* Returns the longest time between two rounds. */
int64_t backup_regular_gap_ms(const struct broker_options *options);
/* Fills a zeroed manifest's time, header and topics. Returns false if out of memory. */
MUST_CHECK bool backup_describe_broker(const struct backup_settings *settings,
                                       const struct metadata_image *image, struct bucket_manifest *ret);
/* Reads what is new among the manifests, and offers their objects to the tier. The first survey also loads
 * what this broker has inherited, and must succeed before anything else is called. */
MUST_CHECK enum pst_status backup_survey(struct backup_writer *writer);

/* ---- abandoned_cluster.c ---- */

/* Follows the reading of the index, and updates writer->abandoned. It ignores failures of the store. */
void backup_look_for_abandoned_cluster(struct backup_writer *writer);

/* ---- reverted_machine.c ---- */

/* If the listed manifest is of this run, but this process has not sent it, sets is_reverted and pauses the
 * cleanup. */
void backup_look_for_revert(struct backup_writer *writer, struct run_id listed);
/* Returns PST_INVALID if is_reverted is set. */
MUST_CHECK enum pst_status backup_refuse_if_reverted(struct backup_writer *writer);
/* Lists the new manifests, and then does both. */
MUST_CHECK enum pst_status backup_check_for_revert(struct backup_writer *writer);

/* ---- audit.c ---- */

/* Lists the bucket, because a lifecycle rule or an operator may have removed something that the last manifest
 * names. The next round uploads that again, if the disk has it. */
MUST_CHECK enum pst_status backup_audit(struct backup_writer *writer, bool *ret_is_intact);

/* ---- spot_check.c ---- */

/* Follows an audit. It replaces the damaged segments that it finds. For a damaged pack it clears *is_intact,
 * and the next round replaces that. */
void backup_spot_check(struct backup_writer *writer, bool *is_intact);
/* Returns false, and fills writer->unreadable, if the disk lacks that segment or the upload fails. */
bool backup_replace_segment(struct backup_writer *writer, struct partition *partition,
                            const struct tier_object *object, const char *reason);

#endif
