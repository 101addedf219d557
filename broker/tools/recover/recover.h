/* Shared by the files of `penstock recover`. Main thread only. */
#ifndef PENSTOCK_BROKER_TOOLS_RECOVER_RECOVER_H
#define PENSTOCK_BROKER_TOOLS_RECOVER_RECOVER_H

#include "broker/core/log/repair/repair.h"
#include "broker/tools/backup/store_flags.h"
#include "broker/tools/file_tree.h"
#include "broker/tools/recover/metadata_repair.h"
#include "broker/tools/scratch_log.h"
#include "client/cli/core/ownership.h"

#define RECOVER_DIRS_MAX 256

/* The directories of one broker, or their backups. */
struct recover_dirs {
    struct data_dir *at; /* malloc'ed */
    unsigned count;
};

/* What a finding asks of the operator. */
enum recover_outcome {
    RECOVER_NOTE, /* nothing */
    RECOVER_REPAIRED,
    RECOVER_GIVEN_UP,
    RECOVER_REPAIRABLE, /* a repair would lose nothing */
    RECOVER_DAMAGED,    /* a backup that has it, or --accept-loss */
    RECOVER_BLOCKED,    /* what its text says */
    RECOVER_OUTCOME_COUNT,
};

struct recover {
    struct cli cli;
    bool accepts_loss;
    bool makes_metadata;
    bool replays;
    bool sets_aside;
    bool adopts;
    bool discards;
    const char *metadata_target; /* of --move-metadata */
    const char *backup_paths[RECOVER_DIRS_MAX];
    unsigned backup_path_count;
    const char *bucket_url; /* the only one of backup_paths, or NULL */
    struct store_flags store;

    bool execute;
    bool cuts_tails; /* false: a bad end alone is left to the next start */
    struct ownership ownership;
    struct workers *workers;
    struct recover_dirs dirs;
    struct recover_dirs backups;
    /* For each backup, the manifest of the restore that has made it; NULL for a file backup. */
    struct bucket_manifest *restores[RECOVER_DIRS_MAX];
    struct recover_bucket *bucket;     /* or NULL */
    struct metadata_findings metadata; /* it has an image only on a single node */
    bool is_member;
    bool lacks_metadata; /* no directory has it */

    unsigned counts[RECOVER_OUTCOME_COUNT];
    bool has_gaps;            /* that a backup might fill */
    bool has_emptied_folders; /* that may have had records, although no checkpoint says so */
    bool has_failed;
    uint64_t read_bytes;
    struct cli_progress progress;
};

/* ---- recover_node.c: the directories and the metadata ---- */

/* Adds a directory, unless `dirs` has it already. Returns NULL after printing an error. */
struct data_dir *recover_add_dir(struct recover *recover, struct recover_dirs *dirs, const char *path);
void recover_close_dirs(struct recover_dirs *dirs);
/* Returns the first directory that has the entry, the id or the metadata; or NULL. */
struct data_dir *recover_dir_with(const struct recover_dirs *dirs, const char *name);
struct data_dir *recover_dir_of_id(const struct recover_dirs *dirs, const struct uuid *id);
/* Whether a start would take a partition without a folder for one whose creation was interrupted. */
struct metadata_topic;
bool recover_was_never_created(const struct recover *recover, const struct metadata_topic *topic,
                               int32_t index, const struct uuid *dir_id);
struct data_dir *recover_metadata_dir(const struct recover_dirs *dirs);
/* Checks that all directories and backups belong to one broker. Returns false after printing an error. */
bool recover_check_dirs(struct recover *recover);
/* Reports the damaged journals of recover->dirs. */
void recover_report_journals(struct recover *recover);
/* Fills recover->metadata from `dir`. The caller sets the switches of `repair`. */
MUST_CHECK enum pst_status recover_load_metadata(struct recover *recover, const struct data_dir *dir,
                                                 struct metadata_repair repair);
/* Examines or repairs meta.properties and the metadata. Returns false if the partitions have to wait. */
bool recover_metadata(struct recover *recover);
/* Returns the topic of the partition `name`, or NULL if the metadata lacks it or is unknown. */
const struct metadata_topic *recover_topic_of(const struct recover *recover, const char *name);
/* Whether the folder `name` in `dir` has the id of another topic. */
bool recover_is_other_topic(const struct data_dir *dir, const char *name, const struct uuid *topic_id);
/* Whether a start would rename that folder to *-stray. */
bool recover_is_stray(const struct recover *recover, const struct data_dir *dir, const char *name);
struct log_config recover_config_of(const struct recover *recover, const char *name);

/* ---- recover_report.c ---- */

/* Prints and counts a finding about a partition or a file. `gap` may be NULL. */
void recover_report(struct recover *recover, enum recover_outcome outcome, const char *name,
                    const struct log_gap *gap, const char *format, ...) __attribute__((format(printf, 5, 6)));
/* Returns whether `status` is PST_OK. Otherwise prints it, and makes the command fail. */
bool recover_check(struct recover *recover, enum pst_status status, const char *name);
unsigned recover_problem_count(const struct recover *recover);
/* Prints the verdict and the commands that help. */
void recover_print_remedies(const struct recover *recover);

/* ---- recover_logs.c ---- */

/* Examines or repairs one partition, or all that the directories have or should have. */
void recover_partition(struct recover *recover, struct data_dir *dir, const char *name);
void recover_partitions(struct recover *recover);
/* Opens the real files. Fails like log_open. */
MUST_CHECK enum pst_status recover_open_log(const struct recover *recover, const char *name,
                                            const struct log_opening *opening, struct log **ret);

/* ---- recover_bucket.c; false means that an error was printed ---- */

/* Reads the round of recover->dirs, if there is a bucket_url. Close the bucket after a failure too. */
bool recover_open_bucket(struct recover *recover);
void recover_close_bucket(struct recover *recover);
/* Downloads a partition from `offset` on, and sets *ret if the bucket has anything there. The directory lasts
 * until recover_drop_download. */
bool recover_download(struct recover *recover, const char *name, const struct uuid *topic_id, int64_t offset,
                      const struct data_dir **ret);
void recover_drop_download(struct recover *recover);

/* ---- recover_restored.c; `backup` is one of recover->backups ---- */

/* Fills recover->restores. Returns false after printing an error. */
bool recover_read_restores(struct recover *recover);
void recover_free_restores(struct recover *recover);
/* Returns the offset below which the backup's partition has the broker's own records: INT64_MAX for a file
 * backup, and -1 if the partition is of no use. The topic's id may be zero. */
int64_t recover_original_end(const struct recover *recover, const struct data_dir *backup, const char *name,
                             const struct uuid *topic_id);
/* `backup` may be NULL. */
struct metadata_download recover_describe_download(const struct recover *recover,
                                                   const struct data_dir *backup);

/* ---- recover_start.c ---- */

/* Prints what a start would do. Returns the exit status. */
int recover_predict_start(struct recover *recover);

/* ---- recover_folders.c; the paths are absolute ---- */

struct folder_ends {
    int64_t kept_end; /* the folder is truncated there; INT64_MAX: it stays whole */
    /* The start leaves a gap if the folder ends below this. -1: the partition may give out its
     * offsets again. */
    int64_t reached_offset;
    bool drops_planned_gap; /* that a restore has asked for */
};

/* Makes the folder at opening.path the partition `name` in `dir`, and sets aside the folder of that name. A
 * folder from another directory is copied. */
MUST_CHECK enum pst_status recover_install_folder(struct recover *recover, struct data_dir *dir,
                                                  const char *name, struct log_opening opening,
                                                  struct folder_ends ends);
/* Creates an empty partition's folder at `path`, which is in `dir`. */
MUST_CHECK enum pst_status recover_create_folder(const struct data_dir *dir, const char *path,
                                                 bool is_end_unknown);
/* These return false after printing an error. */
bool recover_set_aside(struct recover *recover, const char *path);
bool recover_discard(struct recover *recover, const char *path);
bool recover_adopt(struct recover *recover, const char *path);
bool recover_move_metadata(struct recover *recover);

#endif
