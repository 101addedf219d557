#include "broker/core/log/files/sync_batch.h"

#include "common/list.h"
#include "common/os/folder.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

/* A deferred rename or unlink. */
struct change {
    struct list link;
    const char *to; /* stored after `from`; NULL for an unlink */
    char from[];
};

struct sync_batch {
    const struct file_ops *files;
    struct file_ops later;
    pthread_mutex_t mutex;
    struct list changes; /* in the order they were made; mutex */
};

static _Thread_local struct sync_batch *entered; /* file_ops have no context argument */

static int note_file_change(const char *from, const char *to)
{
    size_t from_size = strlen(from) + 1;
    size_t to_size = to == NULL ? 0 : strlen(to) + 1;
    struct change *change = malloc(sizeof *change + from_size + to_size);

    if (change == NULL) {
        errno = ENOMEM;
        return -1;
    }
    memcpy(change->from, from, from_size);
    change->to = to == NULL ? NULL : memcpy(change->from + from_size, to, to_size);
    pthread_mutex_lock(&entered->mutex);
    list_push_back(&entered->changes, &change->link);
    pthread_mutex_unlock(&entered->mutex);
    return 0;
}

static int unlink_later(const char *path)
{
    return note_file_change(path, NULL);
}

static int sync_later(int fd)
{
    (void)fd;
    return 0;
}

struct sync_batch *sync_batch_new(const struct file_ops *files)
{
    struct sync_batch *batch = calloc(1, sizeof *batch);

    if (batch == NULL)
        return NULL;
    batch->files = files;
    batch->later = *files;
    batch->later.fsync = sync_later;
    batch->later.fdatasync = sync_later;
    batch->later.rename = note_file_change;
    batch->later.unlink = unlink_later;
    pthread_mutex_init(&batch->mutex, NULL);
    list_init(&batch->changes);
    return batch;
}

void sync_batch_free(struct sync_batch *batch)
{
    if (batch == NULL)
        return;
    LIST_FOR_EACH (link, &batch->changes)
        free(CONTAINER_OF(link, struct change, link));
    pthread_mutex_destroy(&batch->mutex);
    free(batch);
}

const struct file_ops *sync_batch_enter(struct sync_batch *batch)
{
    entered = batch;
    return &batch->later;
}

void sync_batch_leave(void)
{
    entered = NULL;
}

static enum pst_status make_change(const struct sync_batch *batch, const struct change *change)
{
    return change->to != NULL ? file_rename(batch->files, change->from, change->to)
                              : file_unlink(batch->files, change->from);
}

enum pst_status sync_batch_finish(struct sync_batch *batch, sync_all_fn *sync, int fd)
{
    enum pst_status status = sync(fd) == 0 ? PST_OK : PST_IO;

    LIST_FOR_EACH (link, &batch->changes)
        if (status == PST_OK)
            status = make_change(batch, CONTAINER_OF(link, struct change, link));
    if (status == PST_OK && sync(fd) != 0)
        status = PST_IO;
    return status;
}

/* Before Linux 5.8, syncfs does not report write errors. */
static bool kernel_reports(void)
{
    struct utsname name;
    int major = 0;
    int minor = 0;

    return uname(&name) == 0 && sscanf(name.release, "%d.%d", &major, &minor) == 2 &&
           (major > 5 || (major == 5 && minor >= 8));
}

/* Excludes stacked file systems, which do not see the errors of the layer below, and network file systems,
 * whose server does its own syncing. */
static bool file_system_is_known(int fd)
{
    static const unsigned long known[] = {0xEF53 /* ext4 */, 0x58465342 /* XFS */, 0x9123683E /* btrfs */,
                                          0x01021994 /* tmpfs */};
    struct statfs info;

    if (fstatfs(fd, &info) != 0)
        return false;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if ((unsigned long)info.f_type == known[i])
            return true;
    return false;
}

int sync_all(int fd)
{
    if (kernel_reports() && file_system_is_known(fd))
        return syncfs(fd);
    errno = EOPNOTSUPP;
    return -1;
}
