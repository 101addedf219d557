/* Saves the size of each log in ".log-sizes-<broker epoch>" when a broker in a cluster shuts down cleanly.
 * The next start uses it to detect a missing or shortened segment without reading any. The epoch in the
 * name keeps a start from trusting the file after another program has used the directory.
 *
 * A start renames the file to epoch -1 and keeps it until the controllers know what is missing, so that
 * the next start finds the same loss if this one is killed. */
#include "broker/log/manager/log_manager_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SIZES_FILE       ".log-sizes-%" PRId64
#define UNREPORTED       (-1)
#define SIZES_NAME_BYTES 40

static bool load_sizes_of(struct manager_dir *dir, int64_t epoch)
{
    char name[SIZES_NAME_BYTES];
    const char *reason;

    snprintf(name, sizeof name, SIZES_FILE, epoch);
    dir->sizes_epoch = epoch;
    return offset_checkpoint_load(log_dir_path(dir->dir), name, &dir->sizes, &reason) == PST_OK;
}

void log_sizes_load(struct manager_dir *dir)
{
    if (!load_sizes_of(dir, dir->broker_epoch) && !load_sizes_of(dir, UNREPORTED))
        dir->sizes = NULL;
}

/* Returns a malloc'ed path, or NULL if the directory has no sizes or memory is short. */
static char *sizes_path(const struct manager_dir *dir, int64_t epoch)
{
    char *path;

    return dir->sizes == NULL || asprintf(&path, "%s/" SIZES_FILE, log_dir_path(dir->dir), epoch) < 0 ? NULL
                                                                                                      : path;
}

void log_sizes_keep(const struct log_manager *manager, struct manager_dir *dir)
{
    char *from = sizes_path(dir, dir->sizes_epoch), *to = sizes_path(dir, UNREPORTED);

    if (from != NULL && to != NULL && manager->env.files->rename(from, to) == 0)
        dir->sizes_epoch = UNREPORTED;
    free(from);
    free(to);
}

void log_sizes_remove(const struct log_manager *manager, const struct manager_dir *dir)
{
    char *path = sizes_path(dir, dir->sizes_epoch);

    if (path != NULL && manager->env.files->unlink(path) == 0 &&
        file_sync_dir(manager->env.files, log_dir_path(dir->dir)) != PST_OK)
        log_dir_fail(dir->dir, "syncing the directory failed");
    free(path);
}

void log_manager_losses_reported(struct log_manager *manager)
{
    for (unsigned i = 0; i < manager->dir_count; i++)
        log_sizes_remove(manager, &manager->dirs[i]);
}

void log_sizes_save(const struct log_manager *manager, const struct manager_dir *dir,
                    const struct offset_checkpoint *sizes)
{
    char name[SIZES_NAME_BYTES];

    snprintf(name, sizeof name, SIZES_FILE, (int64_t)manager->broker_epoch);
    if (sizes == NULL ||
        offset_checkpoint_save(sizes, manager->env.files, log_dir_path(dir->dir), name) != PST_OK)
        log_manager_report(
            manager, dir->dir,
            "the sizes of the logs could not be saved: the next start cannot detect a missing segment");
}

void log_sizes_record(struct log_manager *manager)
{
    for (unsigned d = 0; d < manager->dir_count && manager->env.replicated && manager->broker_epoch >= 0;
         d++) {
        struct offset_checkpoint *sizes;
        size_t cursor = 0;
        void *value;

        if (log_dir_is_offline(manager->dirs[d].dir))
            continue;
        sizes = offset_checkpoint_new();
        while (sizes != NULL && hashmap_next(manager->logs, &cursor, NULL, &value)) {
            const struct manager_log *entry = value;

            if (entry->dir == d &&
                offset_checkpoint_add(sizes, str_of_bytes(entry->topic, entry->topic_length),
                                      entry->partition, log_size_bytes(entry->log)) != PST_OK) {
                offset_checkpoint_free(sizes);
                sizes = NULL;
            }
        }
        log_sizes_save(manager, &manager->dirs[d], sizes);
        offset_checkpoint_free(sizes);
    }
}
