/* The tier's calls of the store, and the check that this broker still owns the bucket. */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/partition/partition_table.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <inttypes.h>
#include <stdio.h>

#define OWNER_TRUSTED_US  1000000
#define SUPERSEDED_ADVICE "move the clients to the restored broker, and stop this one"

struct name_listing {
    size_t prefix_length;
    bool (*visit)(void *arg, struct str name, int64_t size_bytes);
    void *arg;
};

static enum pst_status visit_bucket_entry(void *context, const struct store_entry *entry)
{
    const struct name_listing *names = context;
    size_t skipped = min_size(names->prefix_length, entry->key.length);
    struct str name = str_of_bytes(entry->key.at + skipped, entry->key.length - skipped);

    return names->visit(names->arg, name, entry->size_bytes) ? PST_OK : PST_EOF;
}

enum pst_status bucket_list(struct tier *tier, const char *prefix, const char *after,
                            bool (*visit)(void *arg, struct str name, int64_t size_bytes), void *arg,
                            struct store_error *error)
{
    struct name_listing names = {strlen(prefix), visit, arg};
    struct tier_key first = tier_key_of("%s%s", prefix, after);
    const struct store_listing listing = {.prefix = prefix,
                                          .after = after[0] == '\0' ? NULL : first.text,
                                          .visit = visit_bucket_entry,
                                          .context = &names};

    return store_list(tier->env.store, &listing, error);
}

static bool note_highest_owner(void *arg, struct str name, int64_t size_bytes)
{
    int64_t *highest = arg;
    int64_t generation;

    (void)size_bytes;
    if (tier_parse_owner(name, &generation))
        *highest = max_i64(*highest, generation);
    return true;
}

static void note_remote_part(struct partition *partition, void *arg)
{
    bool *has_remote_part = arg;
    struct log_offsets offsets;

    if (partition_offsets(partition, &offsets) && offsets.start < offsets.local_start)
        *has_remote_part = true;
}

/* A wrong URL or an empty mount point looks like a new store, and records must not move there. */
static enum pst_status claim_bucket(struct tier *tier, bool has_earlier_owner, bool was_owner,
                                    struct store_error *error)
{
    struct tier_key own = tier_owner_key(tier->env.cluster_id, tier->generation);
    bool has_remote_part = false;

    if (has_earlier_owner)
        return store_fail(
            error, PST_INVALID, "set penstock.tier.url to the URL that penstock restore was given",
            "this broker was restored from another store: %s lacks %s, and earlier brokers may still use it",
            store_url(tier->env.store), own.text);
    partition_table_each(tier->env.partition_table, note_remote_part, &has_remote_part);
    if (!has_remote_part && was_owner)
        return store_fail(
            error, PST_INVALID, "mount the store, or restart the broker to upload everything again",
            "%s has lost %s, and perhaps all other objects", store_url(tier->env.store), own.text);
    if (!has_remote_part)
        return store_put_bytes(tier->env.store, own.text, STR_LITERAL(""), error);
    return store_fail(error, PST_INVALID,
                      "correct penstock.tier.url or mount the store; to use this store all the same, create "
                      "that object, empty",
                      "%s is not the store that holds this broker's records, because it lacks %s",
                      store_url(tier->env.store), own.text);
}

static enum pst_status read_bucket_owner(struct tier *tier, struct store_error *error)
{
    struct tier_key prefix = tier_owner_prefix(tier->env.cluster_id);
    int64_t began_us = tier_now_us();
    bool was_owner = tier->owner_checked_us != 0; /* another thread may claim during the listing */
    int64_t highest = 0;
    enum pst_status status = bucket_list(tier, prefix.text, "", note_highest_owner, &highest, error);

    if (highest > tier->generation && !atomic_exchange(&tier->is_superseded, true))
        LOG_ERROR("tier.superseded",
                  "generation=%" PRId64 " owner=%" PRId64
                  " reason=\"another broker was restored from this bucket\" effect=\"this broker no longer "
                  "changes the bucket, and keeps new records on its disk\" help=\"" SUPERSEDED_ADVICE "\"",
                  tier->generation, highest);
    if (status == PST_OK && highest < tier->generation)
        status = claim_bucket(tier, highest > 0, was_owner, error);
    if (status == PST_OK)
        tier->owner_checked_us = began_us;
    return status;
}

enum pst_status tier_check_owner(struct tier *tier, struct store_error *error)
{
    enum pst_status status = PST_OK;

    if (!tier->is_superseded &&
        tier_now_us() - tier->owner_checked_us >= min_i64(OWNER_TRUSTED_US, tier->interval_us))
        status = read_bucket_owner(tier, error);
    if (tier->is_superseded)
        return store_fail(error, PST_BUSY, SUPERSEDED_ADVICE, "another broker was restored from this bucket");
    return status;
}

enum pst_status bucket_put_marker(struct tier *tier, struct tier_key key, struct store_error *error)
{
    enum pst_status status = tier_check_owner(tier, error);

    return status == PST_OK ? store_put_bytes(tier->env.store, key.text, STR_LITERAL(""), error) : status;
}

enum pst_status bucket_delete(struct tier *tier, struct tier_key key, struct store_error *error)
{
    enum pst_status status = tier_check_owner(tier, error);

    return status == PST_OK ? store_delete(tier->env.store, key.text, error) : status;
}

enum pst_status tier_lack_memory(struct store_error *error)
{
    return store_fail(error, PST_NOMEM, "give the broker more memory",
                      "the list of objects does not fit into memory");
}

void tier_note_outcome(struct tier *tier, _Atomic int64_t *failed_us, enum pst_status status,
                       const struct store_error *error)
{
    if (status == PST_OK || status == PST_CLOSED || (status == PST_BUSY && tier->is_superseded)) {
        *failed_us = 0;
        return;
    }
    pthread_mutex_lock(&tier->lock);
    snprintf(tier->error, sizeof tier->error, "%s; %s", error->text, error->advice);
    pthread_mutex_unlock(&tier->lock);
    if (*failed_us == 0)
        *failed_us = tier_now_us();
    LOG_WARN("tier.failed", "reason=\"%s\" help=\"%s\"", error->text, error->advice);
}
