#include "broker/core/log/files/partition_dirs.h"

#include "broker/core/log/files/partition_metadata.h"
#include "common/os/folder.h"
#include "common/os/parallel.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define BATCHED_PARTITIONS_MIN 100u
/* A disk writes at least this much in the time of the sync that a partition saves. */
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

/* log_open would trust a file that may not be durable. */
static void remove_metadata(const struct file_ops *files, const struct partition_dir *dir)
{
    char path[PATH_BYTES];

    if (dir->created)
        files->unlink(path_join(path, dir->path, PARTITION_METADATA_FILE));
}

static enum pst_status fill_batch(const struct partition_dirs *wanted, struct sync_batch *batch)
{
    const struct file_ops *files = sync_batch_enter(batch);
    enum pst_status status = PST_OK;

    for (unsigned i = 0; i < wanted->count && status == PST_OK; i++)
        if (wanted->dirs[i].created)
            status = partition_metadata_create(files, wanted->dirs[i].path, &wanted->dirs[i].topic_id);
    sync_batch_leave();
    return status;
}

/* Returns whether two syncs of the file system have made everything durable. */
static bool save_in_batch(const struct partition_dirs *wanted)
{
    /* A new descriptor, because syncfs reports an error once per descriptor, and other callers must see it
     * too. */
    int fd = open(wanted->root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct sync_batch *batch = sync_batch_new(wanted->files);
    bool is_saved = fd >= 0 && batch != NULL && fill_batch(wanted, batch) == PST_OK &&
                    sync_batch_finish(batch, wanted->sync, fd) == PST_OK;

    for (unsigned i = 0; i < wanted->count && !is_saved; i++)
        remove_metadata(wanted->files, &wanted->dirs[i]);
    sync_batch_free(batch);
    if (fd >= 0)
        close(fd);
    return is_saved;
}

struct single_saves {
    const struct partition_dirs *wanted;
    enum pst_status root_status;
};

/* Step 0 is for the root, and each other step for a partition. */
static void save_single(void *arg, unsigned step)
{
    struct single_saves *saves = arg;
    const struct partition_dirs *wanted = saves->wanted;
    const struct partition_dir *dir = step == 0 ? NULL : &wanted->dirs[step - 1];

    if (dir == NULL)
        saves->root_status = file_sync_dir(wanted->files, wanted->root);
    else if (dir->created && partition_metadata_create(wanted->files, dir->path, &dir->topic_id) == PST_OK &&
             wanted->syncs_folders && file_sync_dir(wanted->files, dir->path) != PST_OK)
        remove_metadata(wanted->files, dir);
}

enum pst_status partition_dirs_create(const struct partition_dirs *wanted)
{
    struct single_saves saves = {wanted, PST_OK};

    for (unsigned i = 0; i < wanted->count; i++)
        wanted->dirs[i].created = wanted->files->mkdir(wanted->dirs[i].path, 0755) == 0;
    if (wanted->sync == NULL || !save_in_batch(wanted))
        parallel_run(wanted->syncers, wanted->count + 1, save_single, &saves);
    return saves.root_status;
}
