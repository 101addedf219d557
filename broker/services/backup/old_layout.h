/* Converts what releases without manifests have left into the needs of one manifest, so that the sweep knows
 * only manifests, and deletes those objects once manifests have replaced them. One thread at a time. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_OLD_LAYOUT_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_OLD_LAYOUT_H

#include "broker/services/backup/backup_settings.h"
#include "broker/services/backup/bucket_needs.h"

/* It lasts for one sweep, which sets the first two fields, zeroes the rest, and frees `keys`. */
struct old_layout {
    const struct manifest_index *index;
    struct bucket_needs *needs;
    struct key_list keys;
    int64_t written_ms; /* when the newest object was stored; 0: there is none */
    bool has_metadata;
    bool keeps_metadata;
    bool keeps_reports;
};

/* Takes any object of a listing, and ignores those of other layouts. Returns false if out of memory. */
MUST_CHECK bool old_layout_note(struct old_layout *layout, const struct store_entry *entry);
/* Call it once the needs have all manifests and objects. The period has passed for what was written up to
 * horizon_ms. Both times are the store's. */
void old_layout_convert(struct old_layout *layout, int64_t now_ms, int64_t horizon_ms);
MUST_CHECK enum pst_status old_layout_delete_garbage(const struct old_layout *layout,
                                                     struct store_error *error);

/* Those releases noted deleted topics only in the data directory. This marks each such topic as dropped once
 * the period has passed, and then removes the file. Only the store can make it fail. */
MUST_CHECK enum pst_status backup_drop_old_deletions(const struct backup_settings *settings,
                                                     struct store_error *error);

#endif
