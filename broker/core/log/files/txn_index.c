#include "broker/core/log/files/txn_index.h"

#include "broker/core/log/files/open_files.h"
#include "common/array.h"
#include "common/crc32c.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define ENTRY_BYTES        sizeof(struct txn_index_entry)
#define CHUNK_ENTRIES      128u
#define RESERVE_STEP_BYTES 4096u

struct txn_index {
    const struct file_ops *files;
    char *path;
    _Atomic int fd; /* FILE_CLOSED if there is no file yet, or it has been idle */
    int64_t last_offset;
    size_t reserved_bytes;
    /* stored by the appender after the bytes (release); loaded by any thread (acquire) */
    _Atomic unsigned count;
    _Atomic uint32_t crc;
    _Atomic bool is_checked;
    _Atomic bool was_missing; /* an open has failed, and leaves that result for one read that must not wait */
    _Atomic bool lacks_nowait; /* the file system refuses RWF_NOWAIT */
    struct txn_index *closed_too;
};

/* A marker comes after the first record. This rejects the zeros of a page that never reached the disk. */
static bool is_possible(const struct aborted_txn *txn)
{
    return txn->first_offset >= 0 && txn->last_offset > txn->first_offset;
}

static bool entry_read(const struct txn_index_entry *entry, struct aborted_txn *ret)
{
    ret->producer_id = (int64_t)load_be64(&entry->producer_id);
    ret->first_offset = (int64_t)load_be64(&entry->first_offset);
    ret->last_offset = (int64_t)load_be64(&entry->last_offset);
    ret->last_stable_offset = (int64_t)load_be64(&entry->last_stable_offset);
    return load_be16(&entry->version) == 0 && is_possible(ret);
}

static void txn_entry_write(struct txn_index_entry *entry, const struct aborted_txn *txn)
{
    store_be16(&entry->version, 0);
    store_be64(&entry->producer_id, (uint64_t)txn->producer_id);
    store_be64(&entry->first_offset, (uint64_t)txn->first_offset);
    store_be64(&entry->last_offset, (uint64_t)txn->last_offset);
    store_be64(&entry->last_stable_offset, (uint64_t)txn->last_stable_offset);
}

/* Opening the file does not change the index's content, so a const index allows it. */
static int file_of(const struct txn_index *index)
{
    struct txn_index *unlocked = (struct txn_index *)(uintptr_t)index;
    int fd = open_files_get(index->files, index->path, 0, &unlocked->fd);

    if (fd < 0 && errno == ENOENT && txn_index_count(index) > 0)
        unlocked->was_missing = true;
    return fd;
}

/* Returns PST_AGAIN if the file is closed, or the bytes are not in the page cache. */
static enum pst_status read_cached_txns(struct txn_index *index, struct iovec rest, off_t position)
{
    if (index->fd < 0)
        return atomic_exchange(&index->was_missing, false) ? PST_NOT_FOUND : PST_AGAIN;
    while (rest.iov_len > 0 && !index->lacks_nowait) {
        ssize_t got = preadv2(index->fd, &rest, 1, position, RWF_NOWAIT);

        if (got < 0 && errno == EAGAIN)
            return PST_AGAIN;
        if (got <= 0) { /* the plain read reports an error or the end of the file */
            index->lacks_nowait = got < 0 && errno == EOPNOTSUPP;
            break;
        }
        rest = (struct iovec){(char *)rest.iov_base + got, rest.iov_len - (size_t)got};
        position += got;
    }
    return file_read_exactly(index->fd, rest.iov_base, rest.iov_len, position);
}

/* Reads entries [from, from + count), count at most CHUNK_ENTRIES, into `to`. */
static enum pst_status read_entries(const struct txn_index *index, unsigned from, unsigned count, bool wait,
                                    struct txn_index_entry *to)
{
    const struct iovec part = {to, count * ENTRY_BYTES};
    off_t position = (off_t)(from * ENTRY_BYTES);

    if (!wait)
        return read_cached_txns((struct txn_index *)(uintptr_t)index, part, position);
    if (file_of(index) < 0)
        return pst_status_of_errno(errno);
    return file_read_exactly(index->fd, to, part.iov_len, position);
}

/* Calls fn for the entries [from, count) in order until it returns false. */
static enum pst_status walk(const struct txn_index *index, unsigned from, unsigned count, bool wait,
                            bool (*fn)(void *arg, const struct aborted_txn *txn), void *arg)
{
    struct txn_index_entry chunk[CHUNK_ENTRIES];

    for (; from < count; from += CHUNK_ENTRIES) {
        unsigned part = count - from < CHUNK_ENTRIES ? count - from : CHUNK_ENTRIES;
        enum pst_status status = read_entries(index, from, part, wait, chunk);

        if (status != PST_OK)
            return status;
        for (unsigned i = 0; i < part; i++) {
            struct aborted_txn txn;

            if (!entry_read(&chunk[i], &txn))
                return PST_CORRUPT;
            if (!fn(arg, &txn))
                return PST_OK;
        }
    }
    return PST_OK;
}

/* ---- opening ---- */

static uint32_t crc_with_txn(uint32_t crc, const struct aborted_txn *txn)
{
    struct txn_index_entry entry;

    txn_entry_write(&entry, txn);
    return crc32c(crc, &entry, sizeof entry);
}

struct order_check {
    int64_t last_offset;
    uint32_t crc;
    bool broken;
};

static bool check_order(void *arg, const struct aborted_txn *txn)
{
    struct order_check *check = arg;

    check->broken = txn->last_offset <= check->last_offset;
    check->last_offset = txn->last_offset;
    check->crc = crc_with_txn(check->crc, txn);
    return !check->broken;
}

static enum pst_status load_txn_index(struct txn_index *index)
{
    struct order_check check = {.last_offset = -1};
    enum pst_status status;
    struct stat info;
    unsigned count;

    if (fstat(index->fd, &info) != 0)
        return PST_IO;
    if (info.st_size % (off_t)ENTRY_BYTES != 0 || info.st_size / (off_t)ENTRY_BYTES > INT32_MAX)
        return PST_CORRUPT;
    count = (unsigned)(info.st_size / (off_t)ENTRY_BYTES);
    status = walk(index, 0, count, true, check_order, &check);
    if (status != PST_OK)
        return status;
    if (check.broken)
        return PST_CORRUPT;
    index->last_offset = check.last_offset;
    index->crc = check.crc;
    index->is_checked = count == 0;
    atomic_store_explicit(&index->count, count, memory_order_release);
    return PST_OK;
}

enum pst_status txn_index_new(const struct file_ops *files, const char *path, struct txn_index **ret)
{
    struct txn_index *index = calloc(1, sizeof *index);

    if (index == NULL)
        return PST_NOMEM;
    index->files = files;
    index->last_offset = -1;
    atomic_init(&index->is_checked, true);
    atomic_init(&index->fd, FILE_CLOSED);
    index->path = strdup(path);
    if (index->path == NULL) {
        free(index);
        return PST_NOMEM;
    }
    *ret = index;
    return PST_OK;
}

enum pst_status txn_index_open(const struct file_ops *files, const char *path, struct txn_index **ret)
{
    struct txn_index *index;
    enum pst_status status = txn_index_new(files, path, &index);

    if (status != PST_OK)
        return status;
    if (file_of(index) >= 0)
        status = load_txn_index(index);
    else if (errno != ENOENT)
        status = pst_status_of_errno(errno);
    if (status != PST_OK) {
        txn_index_close(index);
        return status;
    }
    *ret = index;
    return PST_OK;
}

void txn_index_close(struct txn_index *index)
{
    if (index == NULL)
        return;
    open_files_close(index->files, &index->fd);
    txn_index_close(index->closed_too);
    free(index->path);
    free(index);
}

void txn_index_close_with(struct txn_index *index, struct txn_index *other)
{
    index->closed_too = other;
}

bool txn_index_is_open(const struct txn_index *index)
{
    return index->fd >= 0;
}

int txn_index_take_file(struct txn_index *index)
{
    return open_files_take(&index->fd);
}

void txn_index_keep_file(struct txn_index *index)
{
    if (txn_index_count(index) > 0)
        (void)file_of(index); /* if this fails, the reader gets an error */
}

enum pst_status txn_index_renamed(struct txn_index *index, const char *path)
{
    char *copy = strdup(path);

    if (copy == NULL)
        return PST_NOMEM;
    free(index->path);
    index->path = copy;
    return PST_OK;
}

/* ---- appending ---- */

enum pst_status txn_index_reserve(struct txn_index *index, unsigned count)
{
    size_t used_bytes = txn_index_count(index) * ENTRY_BYTES;
    size_t needed_bytes = used_bytes + count * ENTRY_BYTES;

    if (count == 0)
        return PST_OK;
    if (open_files_get(index->files, index->path, O_CREAT, &index->fd) < 0)
        return pst_status_of_errno(errno);
    if (needed_bytes <= index->reserved_bytes)
        return PST_OK;
    needed_bytes = (needed_bytes + RESERVE_STEP_BYTES - 1) / RESERVE_STEP_BYTES * RESERVE_STEP_BYTES;
    if (index->files->fallocate(index->fd, FALLOC_FL_KEEP_SIZE, (off_t)used_bytes,
                                (off_t)(needed_bytes - used_bytes)) != 0 &&
        pst_status_of_errno(errno) == PST_NOSPACE)
        return PST_NOSPACE;
    index->reserved_bytes = needed_bytes;
    return PST_OK;
}

enum pst_status txn_index_append(struct txn_index *index, const struct aborted_txn *txn)
{
    unsigned count = atomic_load_explicit(&index->count, memory_order_relaxed);
    struct txn_index_entry entry;
    enum pst_status status;

    if (txn->last_offset <= index->last_offset || !is_possible(txn))
        return PST_INVALID;
    if (open_files_get(index->files, index->path, O_CREAT, &index->fd) < 0)
        return pst_status_of_errno(errno);
    txn_entry_write(&entry, txn);
    /* A torn entry after `count` is overwritten by the next append, or found by the size check after a
     * crash. */
    status = file_write_all(index->files, index->fd, &entry, sizeof entry, (off_t)(count * ENTRY_BYTES));
    if (status != PST_OK)
        return status;
    index->last_offset = txn->last_offset;
    index->crc = crc32c(index->crc, &entry, sizeof entry);
    atomic_store_explicit(&index->count, count + 1, memory_order_release);
    return PST_OK;
}

enum pst_status txn_index_flush(struct txn_index *index)
{
    if (index->fd < 0 || index->files->fdatasync(index->fd) == 0)
        return PST_OK;
    return pst_status_of_errno(errno);
}

struct copying {
    struct txn_index *to;
    int64_t end_offset;
    enum pst_status status;
};

static bool copy_step(void *arg, const struct aborted_txn *txn)
{
    struct copying *copying = arg;

    if (txn->last_offset >= copying->end_offset)
        return false;
    copying->status = txn_index_append(copying->to, txn);
    return copying->status == PST_OK;
}

enum pst_status txn_index_copy(const struct txn_index *from, int64_t end_offset, const char *path,
                               struct txn_index **ret)
{
    struct copying copying = {.end_offset = end_offset};
    enum pst_status status;

    if (from->files->unlink(path) != 0 && errno != ENOENT)
        return pst_status_of_errno(errno);
    status = txn_index_new(from->files, path, &copying.to);
    if (status != PST_OK)
        return status;
    status = walk(from, 0, txn_index_count(from), true, copy_step, &copying);
    if (status == PST_OK)
        status = copying.status;
    if (status == PST_OK)
        status = txn_index_flush(copying.to);
    if (status == PST_OK) {
        copying.to->is_checked = from->is_checked;
        *ret = copying.to;
        return PST_OK;
    }
    from->files->unlink(path);
    txn_index_close(copying.to);
    return status;
}

unsigned txn_index_count(const struct txn_index *index)
{
    return atomic_load_explicit(&index->count, memory_order_acquire);
}

uint32_t txn_index_crc(const struct txn_index *index)
{
    return index->crc;
}

bool txn_index_is_checked(const struct txn_index *index)
{
    return index->is_checked;
}

void txn_index_set_checked(struct txn_index *index, bool is_checked)
{
    index->is_checked = is_checked;
}

bool txn_index_has_changed(const struct txn_index *index)
{
    struct order_check check = {.last_offset = -1};
    enum pst_status status = walk(index, 0, txn_index_count(index), true, check_order, &check);

    return status == PST_OK ? check.crc != index->crc : status != PST_NOMEM;
}

/* ---- searching ---- */

struct search {
    int64_t offset;
    int64_t end_offset;
    struct txn_index_found *found;
    enum pst_status status;
};

static enum pst_status found_add(struct txn_index_found *found, const struct aborted_txn *txn)
{
    if (found->count == (found->count_max == 0 ? TXN_INDEX_FOUND_MAX : found->count_max))
        return PST_FULL;
    if (!ARRAY_RESERVE(found->txns, found->capacity, found->count + 1))
        return PST_NOMEM;
    found->txns[found->count++] = *txn;
    return PST_OK;
}

static bool search_step(void *arg, const struct aborted_txn *txn)
{
    struct search *search = arg;

    if (txn->last_offset >= search->offset && txn->first_offset < search->end_offset)
        search->status = found_add(search->found, txn);
    /* Every transaction that was open when this marker was written starts at or above its last stable
     * offset. */
    if (txn->last_stable_offset >= search->end_offset)
        search->found->complete = true;
    return search->status == PST_OK && !search->found->complete;
}

/* Finds the first of `count` sorted entries whose marker is not below `offset`. */
static enum pst_status find_first(const struct txn_index *index, unsigned count, int64_t offset, bool wait,
                                  unsigned *ret)
{
    unsigned low = 0;
    unsigned high = count;

    while (low < high) {
        unsigned middle = low + (high - low) / 2;
        struct txn_index_entry entry;
        struct aborted_txn txn;
        enum pst_status status = read_entries(index, middle, 1, wait, &entry);

        if (status != PST_OK)
            return status;
        if (!entry_read(&entry, &txn))
            return PST_CORRUPT;
        if (txn.last_offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    *ret = low;
    return PST_OK;
}

enum pst_status txn_index_find(const struct txn_index *index, int64_t offset, int64_t end_offset,
                               struct txn_index_found *found)
{
    struct search search = {.offset = offset, .end_offset = end_offset, .found = found, .status = PST_OK};
    unsigned count = txn_index_count(index);
    unsigned from = 0;
    enum pst_status status = find_first(index, count, offset, !found->must_not_wait, &from);

    if (status == PST_OK)
        status = walk(index, from, count, !found->must_not_wait, search_step, &search);
    return status == PST_OK ? search.status : status;
}

enum pst_status txn_index_clear(struct txn_index *index)
{
    if (file_of(index) < 0 ? errno != ENOENT : index->files->ftruncate(index->fd, 0) != 0)
        return pst_status_of_errno(errno);
    index->crc = 0;
    index->is_checked = true;
    index->last_offset = -1;
    index->reserved_bytes = 0;
    atomic_store_explicit(&index->count, 0, memory_order_release);
    return PST_OK;
}
