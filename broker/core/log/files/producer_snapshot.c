/* Writes, finds and removes the snapshot files of producer_state.h. */
#include "broker/core/log/files/producer_state.h"
#include "broker/core/log/files/segment.h"

#include <stdlib.h>
#include <unistd.h>

#define SUFFIX ".snapshot"

enum pst_status producer_snapshot_write(const struct file_ops *files, const char *dir_path, int64_t offset,
                                        struct str bytes)
{
    char path[PATH_BYTES];

    return file_replace(files, segment_path_to(path, dir_path, offset, SUFFIX), bytes);
}

bool producer_snapshot_exists(const char *dir_path, int64_t offset)
{
    char path[PATH_BYTES];

    return access(segment_path_to(path, dir_path, offset, SUFFIX), F_OK) == 0;
}

/* A walk through the snapshots in [offset_min, offset_max]. */
struct snapshot_walk {
    const struct file_ops *removes_with; /* NULL: the walk only finds the newest */
    const char *dir_path;
    int64_t offset_min;
    int64_t offset_max;
    int64_t newest;
};

static enum pst_status visit_snapshot(void *arg, const char *name)
{
    struct snapshot_walk *walk = arg;
    char path[PATH_BYTES];
    int64_t offset = -1;

    if (strcmp(segment_name_parse(name, &offset), SUFFIX) != 0 || offset < walk->offset_min ||
        offset > walk->offset_max)
        return PST_OK;
    if (offset > walk->newest)
        walk->newest = offset;
    return walk->removes_with == NULL
               ? PST_OK
               : file_unlink(walk->removes_with, path_join(path, walk->dir_path, name));
}

static enum pst_status load_one(struct producer_state *state, const struct file_ops *files, const char *path,
                                int64_t now_ms)
{
    enum pst_status status;
    char *bytes = NULL;
    size_t length;

    status = file_read_all(path, PRODUCER_SNAPSHOT_BYTES_MAX, &bytes, &length);
    if (status == PST_OK)
        status = producer_snapshot_decode(state, str_of_bytes(bytes, length), now_ms);
    free(bytes);
    if (status != PST_CORRUPT && status != PST_UNSUPPORTED && status != PST_FULL)
        return status;
    /* Remove the unreadable snapshot. An older one and a longer replay give the same state. */
    status = file_unlink(files, path);
    return status == PST_OK ? PST_CORRUPT : status;
}

enum pst_status producer_snapshot_load(struct producer_state *state, const struct file_ops *files,
                                       const char *dir_path, int64_t offset_min, int64_t offset_max,
                                       int64_t now_ms, int64_t *ret_offset)
{
    enum pst_status status;

    do {
        struct snapshot_walk walk = {.removes_with = NULL,
                                     .dir_path = dir_path,
                                     .offset_min = offset_min,
                                     .offset_max = offset_max,
                                     .newest = -1};
        char path[PATH_BYTES];

        producer_state_clear(state);
        status = folder_each(dir_path, visit_snapshot, &walk);
        if (status == PST_OK && walk.newest >= 0)
            status = load_one(state, files, segment_path_to(path, dir_path, walk.newest, SUFFIX), now_ms);
        if (status == PST_OK)
            *ret_offset = walk.newest;
    } while (status == PST_CORRUPT); /* terminates, because each pass removes a file */
    return status;
}

enum pst_status producer_snapshot_remove(const struct file_ops *files, const char *dir_path, int64_t from,
                                         int64_t to)
{
    if (from >= to)
        return PST_OK;
    return folder_each(dir_path, visit_snapshot,
                       &(struct snapshot_walk){.removes_with = files,
                                               .dir_path = dir_path,
                                               .offset_min = from,
                                               .offset_max = to - 1,
                                               .newest = -1});
}
