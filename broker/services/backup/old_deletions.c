#include "broker/services/backup/old_deletions.h"

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/options/options.h"
#include "broker/services/backup/bucket_manifest.h"
#include "broker/services/tier/tier.h"
#include "common/os/clock.h"
#include "common/os/logger.h"

/* It is an offset checkpoint with the lines "ID:NAME 0 TIME_OF_DELETION". */
#define OLD_DELETIONS_FILE "penstock-tier-deleted-topics"

static enum pst_status drop_old_deletion(struct tier *tier, struct str name, struct store_error *error)
{
    struct str text;
    struct uuid id;

    if (!str_next_part(&name, ':', &text) || !uuid_parse(text, &id))
        return PST_OK;
    return store_put_bytes(tier_store(tier),
                           bucket_topic_flag_key(tier_cluster_id(tier), DROPPED_FOLDER, &id).text,
                           STR_LITERAL(""), error);
}

static void remove_old_deletions(const struct backup_settings *settings)
{
    enum pst_status status = text_file_remove(settings->files, settings->dir, OLD_DELETIONS_FILE);

    if (status != PST_OK)
        LOG_WARN("tier.deleted.unsaved",
                 "file=%s/" OLD_DELETIONS_FILE " reason=\"%s\" effect=\"the broker tries again\"",
                 settings->dir, pst_status_text(status));
}

enum pst_status backup_drop_old_deletions(const struct backup_settings *settings, struct store_error *error)
{
    int64_t due_ms = clock_wall_ms(settings->clock) - OPTION_NOW(settings->options, tier_delete_delay_ms);
    struct offset_checkpoint *file = NULL;
    const char *reason;
    enum pst_status loaded = offset_checkpoint_load(settings->dir, OLD_DELETIONS_FILE, &file, &reason);
    enum pst_status status = PST_OK;
    bool is_done = loaded == PST_OK;

    if (loaded != PST_OK && loaded != PST_NOT_FOUND)
        LOG_ERROR("tier.deleted.unreadable",
                  "file=%s/" OLD_DELETIONS_FILE
                  " reason=\"%s\" effect=\"the objects of recently deleted topics may stay in the store\"",
                  settings->dir, pst_status_text(loaded));
    for (unsigned i = 0; loaded == PST_OK && status == PST_OK && i < offset_checkpoint_count(file); i++) {
        struct offset_checkpoint_entry entry = offset_checkpoint_entry(file, i);

        if (entry.offset <= due_ms)
            status = drop_old_deletion(settings->tier, entry.topic, error);
        else
            is_done = false;
    }
    offset_checkpoint_free(file);
    if (status == PST_OK && is_done)
        remove_old_deletions(settings);
    return status;
}
