/* The tier's calls of the store, and the check that it is the right one. */
#include "broker/services/tier/tier_internal.h"

#include "broker/core/partition/partition_table.h"
#include "common/minmax.h"
#include "common/os/logger.h"

#include <stdio.h>

#define STORE_TRUSTED_US 1000000

struct name_listing {
    size_t prefix_length;
    void (*visit)(void *arg, struct str name, const struct store_entry *entry);
    void *arg;
};

static enum pst_status visit_bucket_entry(void *context, const struct store_entry *entry)
{
    const struct name_listing *names = context;
    size_t skipped = min_size(names->prefix_length, entry->key.length);
    struct str name = str_of_bytes(entry->key.at + skipped, entry->key.length - skipped);

    names->visit(names->arg, name, entry);
    return PST_OK;
}

enum pst_status tier_list_names(struct tier *tier, const char *prefix, const char *after,
                                void (*visit)(void *arg, struct str name, const struct store_entry *entry),
                                void *arg, struct store_error *error)
{
    struct name_listing names = {strlen(prefix), visit, arg};
    struct tier_key first = tier_key_of("%s%s", prefix, after);
    const struct store_listing listing = {.prefix = prefix,
                                          .after = after[0] == '\0' ? NULL : first.text,
                                          .visit = visit_bucket_entry,
                                          .context = &names};

    return store_list(tier->env.store, &listing, error);
}

static void note_any_key(void *arg, struct str name, const struct store_entry *entry)
{
    bool *is_found = arg;

    (void)name;
    (void)entry;
    *is_found = true;
}

static void note_remote_part(struct partition *partition, void *arg)
{
    bool *has_remote_part = arg;
    struct log_offsets offsets;

    if (partition_offsets(partition, &offsets) && offsets.start < offsets.local_start)
        *has_remote_part = true;
}

/* A wrong URL or an empty mount point looks like a new store, and records must not move there. A store that
 * has manifests, or the objects of an earlier release, has only lost its flag to a lifecycle rule. */
static enum pst_status flag_store(struct tier *tier, bool was_flagged, struct store_error *error)
{
    struct tier_key flag = tier_owner_key(tier->env.cluster_id, TIER_FIRST_GENERATION);
    bool has_remote_part = false, is_known = false;
    enum pst_status status = tier_list_names(tier, tier_key_of("%s/manifests/", tier->env.cluster_id).text,
                                             "", note_any_key, &is_known, error);

    if (status == PST_OK && !is_known)
        status = tier_list_names(tier, tier_key_of("%s/metadata/", tier->env.cluster_id).text, "",
                                 note_any_key, &is_known, error);
    partition_table_each(tier->env.partition_table, note_remote_part, &has_remote_part);
    if (status == PST_OK && !is_known && has_remote_part &&
        !was_flagged) /* so this run has uploaded nothing */
        status = tier_list_names(tier, tier_key_of("%s/topics/", tier->env.cluster_id).text, "", note_any_key,
                                 &is_known, error);
    if (status != PST_OK)
        return status;
    if (is_known || (!has_remote_part && !was_flagged))
        return tier->env.is_rehearsal ? PST_OK
                                      : store_put_bytes(tier->env.store, flag.text, STR_LITERAL(""), error);
    if (!has_remote_part)
        return store_fail(
            error, PST_INVALID, "mount the store, or restart the broker to upload everything again",
            "%s has lost %s, and perhaps all other objects", store_url(tier->env.store), flag.text);
    return store_fail(error, PST_INVALID,
                      "correct penstock.tier.url or mount the store; to use this store all the same, create "
                      "that object, empty",
                      "%s is not the store that holds this broker's records, because it lacks %s",
                      store_url(tier->env.store), flag.text);
}

enum pst_status tier_check_store(struct tier *tier, struct store_error *error)
{
    int64_t began_us = tier_now_us();
    int64_t checked_us = tier->store_checked_us; /* another thread may write the flag during the listing */
    enum pst_status status;
    bool has_flag = false;

    if (checked_us != 0 && began_us - checked_us < min_i64(STORE_TRUSTED_US, tier->interval_us))
        return PST_OK;
    status = tier_list_names(tier, tier_owner_prefix(tier->env.cluster_id).text, "", note_any_key, &has_flag,
                             error);
    if (status == PST_OK && !has_flag)
        status = flag_store(tier, checked_us != 0, error);
    if (status == PST_OK)
        tier->store_checked_us = began_us;
    return status;
}

enum pst_status tier_lack_memory(struct store_error *error)
{
    return store_fail(error, PST_NOMEM, "give the broker more memory",
                      "the list of objects does not fit into memory");
}

void tier_note_outcome(struct tier *tier, _Atomic int64_t *failed_us, enum pst_status status,
                       const struct store_error *error)
{
    if (status == PST_OK)
        *failed_us = 0;
    if (status == PST_OK || status == PST_CLOSED)
        return;
    pthread_mutex_lock(&tier->lock);
    snprintf(tier->error, sizeof tier->error, "%s; %s", error->text, error->advice);
    pthread_mutex_unlock(&tier->lock);
    if (*failed_us == 0)
        *failed_us = tier_now_us();
    LOG_WARN("tier.failed", "reason=\"%s\" help=\"%s\"", error->text, error->advice);
}

void tier_note_outside_work(struct tier *tier, enum tier_outside_work work, enum pst_status status,
                            const struct store_error *error)
{
    tier_note_outcome(tier, &tier->outside_failed_us[work], status, error);
}
