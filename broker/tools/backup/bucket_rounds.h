/* Chooses among the manifests of a bucket. Main thread only. The functions block, and return false after
 * printing an error. */
#ifndef PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_ROUNDS_H
#define PENSTOCK_BROKER_TOOLS_BACKUP_BUCKET_ROUNDS_H

#include "broker/tools/backup/bucket_contents.h"

/* Fills the heads, the rounds and the metadata. Leaves no round if the flags lead to the legacy layout. */
bool bucket_rounds_read(struct bucket_contents *bucket);

struct round_summary {
    int64_t time_ms;
    size_t partition_count; /* without those of internal topics */
};

/* Reads the newest head of any cluster in the store. Returns false, and prints nothing, if it cannot be read
 * or the cluster has none, as in the legacy layout. */
bool bucket_summarize_last_round(struct store *store, const char *cluster_id, struct round_summary *ret);

/* Warns if the user has chosen no head, and the rounds may be those of a clone whose original is switched
 * off. Fails if the operator has given the two different names. */
bool bucket_check_kept_original(const struct bucket_contents *bucket);

/* Returns what an earlier release has written since the head's run began, or NULL. That happens if only a
 * copy of its data was upgraded, or after a downgrade. */
const struct backup_version *bucket_legacy_rival(const struct bucket_contents *bucket,
                                                 const struct manifest_series *head);

typedef void (*later_end_visitor)(void *arg, struct str topic, int32_t partition, int64_t first, int64_t end);
/* Visits the offsets that a head has beyond the ends in `other`, or in all other heads if that is NULL.
 * Leaves out internal topics. Fills the error instead of printing it. */
enum pst_status bucket_visit_later_ends(const struct bucket_contents *bucket,
                                        const struct manifest_series *head,
                                        const struct manifest_series *other, later_end_visitor visit,
                                        void *arg, struct store_error *error);

struct topic_ids { /* begins zeroed; the owner frees `at` */
    struct uuid *at;
    size_t count;
    size_t capacity;
};

/* Finds every topic of this name that any manifest or object has. If `owner` is another name, it finds only
 * the topics that were a part of that owner. */
bool bucket_find_topic_ids(const struct bucket_contents *bucket, const char *name, const char *owner,
                           struct topic_ids *ret);
/* Finds the last topic of this name up to the time of the chosen metadata. *ret is zero if there is none. */
bool bucket_find_contemporary(const struct bucket_contents *bucket, const char *name, struct uuid *ret);
/* Returns the manifests with something to restore, newest first: all, or those in the history of `heads` if
 * that is not NULL. The caller frees the array. Returns NULL if out of memory. */
struct manifest_name *bucket_list_rounds(const struct bucket_contents *bucket, const struct run_ids *heads,
                                         size_t *ret_count);

#endif
