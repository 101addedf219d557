/* Enforces the limit on open files. A thread that opens a file while many are open first closes the least
 * recently used files of all logs. */
#include "broker/core/log/log_internal.h"
#include "broker/core/log/manager/log_manager_internal.h"

#include <stdlib.h>

#define LISTED_AT_ONCE  32u /* segments per log */
#define FLUSHED_AT_ONCE 32u /* logs flushed in turn while other threads wait */

static int by_use(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a;
    uint64_t right = *(const uint64_t *)b;

    return (left > right) - (left < right);
}

/* ---- one log ---- */

static struct end_sample sample_end(struct log *log)
{
    struct end_sample sample;

    pthread_mutex_lock(&log->state_lock);
    sample = (struct end_sample){.end = log->end_offset, .truncations = log->truncations};
    pthread_mutex_unlock(&log->state_lock);
    return sample;
}

static bool has_unused_file(struct log *log, uint64_t used_until)
{
    uint64_t used[LISTED_AT_ONCE];
    unsigned count = log_list_files(log, used, LISTED_AT_ONCE);

    while (count > 0 && used[count - 1] > used_until)
        count--;
    return count > 0;
}

/* ---- all logs ---- */

bool log_manager_sync_dir(const struct log_manager *manager, struct manager_dir *dir)
{
    if (manager->settings.sync_all == NULL || dir->syncs_singly || log_dir_is_offline(dir->dir))
        return false;
    dir->syncs_singly = manager->settings.sync_all(log_dir_descriptor(dir->dir)) != 0;
    return !dir->syncs_singly;
}

struct files_pass {
    struct log_manager *manager;
    struct manager_log **entries;
    size_t count;
    uint64_t used_until;
    unsigned surplus; /* segments whose files are still to be closed */
};

static void close_durable_ones(struct files_pass *pass)
{
    for (size_t i = 0; i < pass->count && pass->surplus > 0; i++) {
        const struct manager_log *entry = pass->entries[i];
        bool has_unsynced;
        unsigned closed = log_close_synced_files(entry->log, pass->used_until, entry->synced.end,
                                                 entry->synced.truncations, &has_unsynced);

        pass->surplus -= closed < pass->surplus ? closed : pass->surplus;
    }
}

/* Syncs each file system once where that is possible, and otherwise flushes some logs one by one. */
static void make_durable(const struct files_pass *pass)
{
    unsigned flushed = 0;

    for (size_t i = 0; i < pass->count; i++)
        pass->entries[i]->syncing = sample_end(pass->entries[i]->log);
    for (unsigned d = 0; d < pass->manager->dir_count; d++) {
        bool synced = log_manager_sync_dir(pass->manager, &pass->manager->dirs[d]);

        for (size_t i = 0; i < pass->count; i++) {
            struct manager_log *entry = pass->entries[i];

            if (entry->dir != d)
                continue;
            if (synced)
                entry->synced = entry->syncing;
            else if (flushed < FLUSHED_AT_ONCE &&
                     log_offsets(entry->log).recovery_point < entry->syncing.end &&
                     has_unused_file(entry->log, pass->used_until) && log_flush(entry->log) == PST_OK)
                flushed++;
        }
    }
}

/* Closes the least recently used files until only half the limit is open. */
static unsigned close_oldest(struct files_pass *pass)
{
    unsigned keep = open_files_max() / 2;
    unsigned capacity = open_files_count();
    uint64_t *used = malloc((capacity + 1) * sizeof *used);
    unsigned open = 0;
    unsigned surplus;

    if (used == NULL)
        return 0;
    for (size_t i = 0; i < pass->count; i++)
        open += log_list_files(pass->entries[i]->log, used + open, capacity - open);
    surplus = pass->surplus = open > keep ? open - keep : 0;
    if (surplus > 0) {
        qsort(used, open, sizeof *used, by_use);
        pass->used_until = used[surplus - 1];
        close_durable_ones(pass);
    }
    if (pass->surplus > 0) {
        make_durable(pass);
        close_durable_ones(pass);
    }
    if (pass->surplus == surplus) { /* the oldest are in use, or not sealed yet */
        pass->used_until = UINT64_MAX;
        close_durable_ones(pass);
    }
    free(used);
    return surplus - pass->surplus;
}

static void close_some(struct log_manager *manager)
{
    struct files_pass pass = {.manager = manager};
    unsigned closed;

    pass.entries = log_manager_hold_all(manager, &pass.count);
    closed = pass.entries == NULL ? 0 : close_oldest(&pass);
    for (size_t i = 0; pass.entries != NULL && i < pass.count; i++)
        log_manager_release(manager, pass.entries[i]);
    free(pass.entries);
    atomic_store(&manager->files.tolerated, closed > 0 ? 0 : open_files_count() + open_files_max() / 8);
}

/* Closing starts before the limit is reached, so that other files can be opened meanwhile. */
static bool is_crowded(const struct log_manager *manager)
{
    unsigned open = open_files_count();

    return open > open_files_max() - open_files_max() / 4 && open > manager->files.tolerated;
}

void log_manager_bound_files(void *arg)
{
    struct log_manager *manager = arg;

    if (!is_crowded(manager))
        return;
    if (pthread_mutex_trylock(&manager->files.mutex) != 0) {
        if (open_files_count() < open_files_max())
            return; /* another thread is closing files */
        pthread_mutex_lock(&manager->files.mutex);
    }
    if (is_crowded(manager))
        close_some(manager);
    pthread_mutex_unlock(&manager->files.mutex);
}

void log_close_files_if_crowded(struct log *log)
{
    if (open_files_count() > open_files_max() / 2)
        log_close_files(log);
}
