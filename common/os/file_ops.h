/* The interface between the log and the file system. Every call that changes or syncs a file goes through
 * it.
 *
 * posix_files is the real implementation. Tests substitute their own table to fail a call, or to lose or
 * tear unsynced writes. Like the system calls, the functions return 0 or a count, or -1 with errno; short
 * writes are possible. Reads bypass the table and use pread or sendfile on the descriptor. */
#ifndef PENSTOCK_COMMON_OS_FILE_OPS_H
#define PENSTOCK_COMMON_OS_FILE_OPS_H

#include "common/status.h"
#include "common/str.h"

#include <sys/types.h>
#include <sys/uio.h>

struct file_ops {
    int (*open)(const char *path, int flags, mode_t mode); /* O_CLOEXEC is added */
    int (*close)(int fd);
    ssize_t (*pwritev)(int fd, const struct iovec *iov, int count, off_t offset);
    int (*fallocate)(int fd, int mode, off_t offset, off_t length);
    int (*ftruncate)(int fd, off_t length);
    int (*fdatasync)(int fd);
    int (*fsync)(int fd);
    int (*rename)(const char *from, const char *to);
    int (*link)(const char *from, const char *to); /* NULL: no hard links */
    int (*unlink)(const char *path);
    int (*mkdir)(const char *path, mode_t mode);
    int (*rmdir)(const char *path);
    /* Creates a shared read-write mapping. Returns NULL and sets errno on failure. */
    void *(*map)(int fd, off_t offset, size_t length);
    int (*unmap)(void *at, size_t length);
    /* MADV_POPULATE_WRITE, which fails with EFAULT where a store would raise SIGBUS. */
    int (*populate)(void *at, size_t length);
    int (*sync_range)(int fd, off_t offset, off_t length); /* starts writeback; not durable */
    /* Writes a range to the disk and waits, which is not durable either. It opens the file anew, so that the
     * next sync of every other descriptor still reports an error of these writes. May be NULL. */
    int (*write_back)(const char *path, off_t offset, off_t length);
    /* Sets or clears O_DIRECT, which makes no write durable. May be NULL. */
    int (*set_direct)(int fd, bool is_direct);
};

extern const struct file_ops posix_files;
/* If this is set, a call of posix_files that finds the disk full calls it, and tries again as long as it
 * returns true. Only reserve.c sets it. */
extern _Thread_local bool (*file_make_room)(void);

/* Writes 0 to IOV_MAX non-empty parts in order, retrying after short writes and EINTR. Modifies `parts`. */
MUST_CHECK enum pst_status file_write_parts(const struct file_ops *files, int fd, struct iovec *parts,
                                            int count, off_t offset);

/* Writes all the bytes, retrying after short writes and EINTR. */
MUST_CHECK enum pst_status file_write_all(const struct file_ops *files, int fd, const void *bytes,
                                          size_t length, off_t offset);

/* Reads all the bytes, retrying after short reads and EINTR. Returns PST_CORRUPT if the file ends first, and
 * PST_IO after any error. */
MUST_CHECK enum pst_status file_read_exactly(int fd, void *to, size_t length, off_t offset);

/* Replaces the file atomically, so that a crash leaves either the old or the new content: writes PATH.tmp,
 * syncs it, renames it and syncs the directory. */
MUST_CHECK enum pst_status file_replace(const struct file_ops *files, const char *path, struct str content);
/* The steps of file_replace before its sync of the folder. The first writes and syncs PATH.tmp, and the
 * second renames that. Until the folder is synced, a power cut may leave the old file, but never a torn one.
 */
MUST_CHECK enum pst_status file_prepare_replacement(const struct file_ops *files, const char *path,
                                                    struct str content);
MUST_CHECK enum pst_status file_rename_replacement(const struct file_ops *files, const char *path);

/* Syncs a directory, so that entries created, renamed or removed in it are durable. */
MUST_CHECK enum pst_status file_sync_dir(const struct file_ops *files, const char *path);

/* Reads the whole file into a malloc'ed, NUL-terminated block. Returns PST_FULL if the file is longer than
 * `length_max`, and PST_INVALID if it is not a regular file. */
MUST_CHECK enum pst_status file_read_all(const char *path, size_t length_max, char **ret, size_t *ret_length);

#endif
