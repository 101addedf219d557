/* The state of one round, which backup_round.c shares with the files below. Thread: that of the writer. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_ROUND_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_BACKUP_ROUND_H

#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_tier.h"
#include "broker/services/backup/backup_writer.h"
#include "broker/services/backup/packer.h"
#include "broker/services/tier/tier_catalogs.h"

enum log_plan {
    PLAN_UNUSABLE,   /* the log cannot be read, so its earlier entry stays */
    PLAN_OBJECTS,    /* this broker need not copy it */
    PLAN_UNFINISHED, /* it cannot copy it yet */
    PLAN_UNCHANGED,  /* the earlier copy is current */
    PLAN_CAPTURED,
    PLAN_AT_PEER, /* the broker stops, and the next leader has copied all of it */
};

struct round_log {
    struct partition *partition;        /* referenced */
    const struct manifest_log *earlier; /* in the last manifest, or NULL */
    enum log_plan plan;
    struct backup_duty duty;
    struct catalog_view catalog;
    struct log_summary summary; /* from before the cut, except for the high watermark */
    int64_t copied_from;
    struct log_capture capture;
    struct disk_wait *wait;
    bool is_short;      /* it is unusable only until it has its lost end back, or a gap (log/lost_end.h) */
    bool names_catalog; /* the new entry has all objects of `catalog` */
};

struct backup_round {
    struct backup_writer *writer;
    const struct backup_settings *settings;
    bool is_final;
    const struct metadata_image *image;
    struct round_log *logs;
    size_t count;
    size_t capacity;
    bool lacks_memory;
    int64_t packed_bytes;
    struct packer packer;
    struct bucket_manifest manifest;
};

/* ---- backup_round.c ---- */

/* Publishes one manifest. Returns PST_AGAIN, without an error, if the tier is not ready yet. */
MUST_CHECK enum pst_status backup_run_round(struct backup_writer *writer, bool is_final);

/* ---- cut.c ---- */

/* Takes the metadata and the logs, and fills all of the manifest except its metadata and logs. Errors:
 * PST_AGAIN while a catalog is not ready, PST_NOMEM. */
MUST_CHECK enum pst_status backup_cut(struct backup_round *round);
void backup_release_cut(struct backup_round *round);

/* ---- disk_waits.c ---- */

/* Waits until the logs with this plan can be used without blocking, and their captures are synced. The others
 * of them become unusable. */
void backup_await_disks(struct backup_round *round, enum log_plan plan);

/* ---- deleted_topics.c ---- */

struct metadata_delta;

/* Marks the folders of the topics that the change deletes. Control thread, before the image is published. */
void deleted_topics_mark(struct backup_writer *writer, const struct metadata_image *image,
                         const struct metadata_delta *delta);
bool deleted_topics_are_unsaved(const struct backup_settings *settings); /* any thread; never blocks */
/* Whether a round must wait, because the folder of a deleted topic may not be in the trash yet, or its
 * deletion record is not complete. */
bool deleted_topics_are_in_use(const struct backup_writer *writer);
/* Saves the deletion records and the folders of the topics that the round lacks, and releases the folders.
 * The run must be open. Fails with PST_NOMEM or the store's error, and then keeps the folders. */
MUST_CHECK enum pst_status deleted_topics_save(struct backup_round *round);
/* Releases the unsaved folders on full disks. An operator deletes a topic there to get its space. */
void deleted_topics_make_room(const struct backup_settings *settings);

/* ---- log_entry.c ---- */

/* Adds all logs to the manifest, and packs their new bytes. Fails with PST_NOMEM or the packer's status. */
MUST_CHECK enum pst_status backup_enter_logs(struct backup_round *round);

#endif
