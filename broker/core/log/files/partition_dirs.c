#include "broker/core/log/files/partition_dirs.h"

#include "broker/core/log/files/partition_metadata.h"
#include "common/os/folder.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define BATCHED_PARTITIONS_MIN 100u
/* A disk writes at least this much in the time of the two syncs that a partition saves. */
#define DIRTY_KB_PER_PARTITION 256

/* Returns the size of the machine's dirty pages and pages under writeback, or -1 if it is unknown. */
static long long unwritten_kb(void)
{
    FILE *file = fopen("/proc/meminfo", "re");
    long long total = 0;
    unsigned found = 0;
    char line[128];

    if (file == NULL)
        return -1;
    while (fgets(line, sizeof line, file) != NULL) {
        long long kb;

        if (sscanf(line, "Dirty: %lld", &kb) == 1 || sscanf(line, "Writeback: %lld", &kb) == 1) {
            total += kb;
            found++;
        }
    }
    fclose(file);
    return found == 2 ? total : -1;
}

bool partition_dirs_worth_batching(unsigned count)
{
    long long kb = count < BATCHED_PARTITIONS_MIN ? -1 : unwritten_kb();

    return kb >= 0 && kb <= (long long)count * DIRTY_KB_PER_PARTITION;
}

static enum pst_status create_unsynced(const struct file_ops *files, const struct uuid *topic_id,
                                       struct partition_dir *dirs, unsigned count)
{
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < count && status == PST_OK; i++) {
        dirs[i].created = files->mkdir(dirs[i].path, 0755) == 0;
        if (dirs[i].created)
            status = partition_metadata_save(files, dirs[i].path, topic_id);
    }
    return status;
}

/* log_open would trust a file that may not be durable. */
static void remove_metadata(const struct file_ops *files, const struct partition_dir *dirs, unsigned count)
{
    char path[PATH_BYTES];

    for (unsigned i = 0; i < count; i++)
        if (dirs[i].created)
            files->unlink(path_join(path, dirs[i].path, PARTITION_METADATA_FILE));
}

void partition_dirs_create(const struct file_ops *files, sync_all_fn *sync, const char *root,
                           const struct uuid *topic_id, struct partition_dir *dirs, unsigned count)
{
    /* A new descriptor, because syncfs reports an error once per descriptor, and other callers must see it
     * too. */
    int fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct sync_batch *batch = sync_batch_new(files);

    for (unsigned i = 0; i < count; i++)
        dirs[i].created = false;
    if (fd >= 0 && batch != NULL) {
        enum pst_status status = create_unsynced(sync_batch_enter(batch), topic_id, dirs, count);

        sync_batch_leave();
        if (status == PST_OK && sync_batch_finish(batch, sync, fd) != PST_OK)
            remove_metadata(files, dirs, count);
    }
    sync_batch_free(batch);
    if (fd >= 0)
        close(fd);
}
