/* The size of each log at a clean stop of a broker in a cluster, in ".log-sizes-<broker epoch>".  The next
 * start finds a missing or shortened segment by it without reading one.  The epoch in the name keeps a start
 * from trusting the file after another program has used the directory. */
#include "broker/log/log_manager_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SIZES_FILE       ".log-sizes-%" PRId64
#define SIZES_NAME_BYTES 40

void log_sizes_load(struct manager_dir *dir)
{
    char name[SIZES_NAME_BYTES];
    const char *reason;

    snprintf(name, sizeof name, SIZES_FILE, dir->broker_epoch);
    if (dir->broker_epoch < 0 ||
        offset_checkpoint_load(log_dir_path(dir->dir), name, &dir->sizes, &reason) != PST_OK)
        dir->sizes = NULL;
}

void log_sizes_remove(const struct log_manager *manager, const struct manager_dir *dir)
{
    char *path;

    if (dir->sizes == NULL ||
        asprintf(&path, "%s/" SIZES_FILE, log_dir_path(dir->dir), dir->broker_epoch) < 0)
        return;
    (void)manager->env.files->unlink(path); /* no later start looks for this epoch */
    free(path);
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
