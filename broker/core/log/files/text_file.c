#include "broker/core/log/files/text_file.h"
#include "common/os/folder.h"
#include "common/os/reserve.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#define LARGE_TEXT_BYTES (1u << 20)

enum pst_status text_file_find(const char *dir_path, const char *name)
{
    char path[PATH_BYTES];

    return access(path_join(path, dir_path, name), F_OK) == 0 ? PST_OK : PST_NOT_FOUND;
}

enum pst_status text_file_load(const char *dir_path, const char *name, size_t length_max, char **ret_content,
                               size_t *ret_length, const char **ret_reason)
{
    char path[PATH_BYTES];
    enum pst_status status =
        file_read_all(path_join(path, dir_path, name), length_max, ret_content, ret_length);

    if (status != PST_FULL)
        return status;
    if (ret_reason != NULL)
        *ret_reason = "too long";
    return PST_CORRUPT;
}

void text_file_free(struct buf *text)
{
    if (text->length >= LARGE_TEXT_BYTES) {
        size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE);
        size_t skipped = -(uintptr_t)text->at % page_bytes;

        madvise(text->at + skipped, (text->length - skipped) / page_bytes * page_bytes, MADV_DONTNEED);
    }
    buf_free(text);
}

typedef enum pst_status file_writer_fn(const struct file_ops *files, const char *path, struct str content);

static enum pst_status write_and_free_text(file_writer_fn *writer, const struct file_ops *files,
                                           const char *dir_path, const char *name, struct buf *text)
{
    enum pst_status status = text->status;
    char path[PATH_BYTES];

    if (status == PST_OK)
        status = writer(files, path_join(path, dir_path, name), buf_view(text));
    text_file_free(text);
    return status;
}

enum pst_status text_file_save(const struct file_ops *files, const char *dir_path, const char *name,
                               struct buf *text)
{
    return write_and_free_text(file_replace, files, dir_path, name, text);
}

enum pst_status text_file_prepare(const struct file_ops *files, const char *dir_path, const char *name,
                                  struct buf *text)
{
    return write_and_free_text(file_prepare_replacement, files, dir_path, name, text);
}

enum pst_status text_file_save_at_start(const struct file_ops *files, const char *data_dir, const char *name,
                                        struct buf *text)
{
    const struct reserve reserve = {
        .files = files, .dir = data_dir, .event = "log.dir.reserve", DATA_DIR_RESERVE};
    enum pst_status status;

    reserve_enter(&reserve, RESERVE_FOR_CLEANUP);
    status = text_file_save(files, data_dir, name, text);
    reserve_leave();
    return status;
}

static enum pst_status overwrite_text_file(const struct file_ops *files, const char *path, struct str text)
{
    int fd = files->open(path, O_WRONLY, 0);
    enum pst_status status;

    if (fd < 0)
        return errno == ENOENT ? PST_NOSPACE : pst_status_of_errno(errno);
    status = file_write_all(files, fd, text.at, text.length, 0);
    if (status == PST_OK && (files->ftruncate(fd, (off_t)text.length) != 0 || files->fsync(fd) != 0))
        status = pst_status_of_errno(errno);
    files->close(fd);
    return status;
}

enum pst_status text_file_force(const struct file_ops *files, const char *dir_path, const char *name,
                                struct str text)
{
    char path[PATH_BYTES];
    enum pst_status status = file_replace(files, path_join(path, dir_path, name), text);

    if (status != PST_NOSPACE)
        return status;
    /* The text may name new files. Without a rename, nothing else makes their names durable before it. */
    status = file_sync_dir(files, dir_path);
    return status == PST_OK ? overwrite_text_file(files, path, text) : status;
}

enum pst_status text_file_remove(const struct file_ops *files, const char *dir_path, const char *name)
{
    char path[PATH_BYTES];

    if (files->unlink(path_join(path, dir_path, name)) == 0)
        return file_sync_dir(files, dir_path);
    return errno == ENOENT ? PST_OK : pst_status_of_errno(errno);
}
