#include "broker/core/log/files/loss_list.h"

#include "broker/core/log/files/text_line.h"
#include "common/buf.h"
#include "common/bytes.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "common/uuid.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#define LOSS_LIST_VERSION 1
#define LOSS_LINE_BYTES   (LOSS_NAME_BYTES + 112) /* four numbers, a cause and the blanks */
#define LOSS_COPY_BYTES   ((size_t)40 << 10)
#define LOSS_FILE_BYTES   (2 * LOSS_COPY_BYTES)

_Static_assert((LOSSES_MAX + 2) * LOSS_LINE_BYTES <= LOSS_COPY_BYTES, "a full list fits into a copy");

struct loss_list {
    const struct file_ops *files;
    char *path;
    pthread_mutex_t write_lock; /* held while the file is written; taken before `mutex` */
    uint64_t saved_changes;     /* the file has this many of `changes`; write_lock */
    unsigned weaker_copy;       /* is written first, because only the other one may be intact; write_lock */
    pthread_mutex_t mutex;      /* guards the rest */
    uint64_t changes;
    unsigned count;
    bool is_from_file[LOSSES_MAX]; /* an earlier process has added the loss, and this one has not */
    struct loss losses[LOSSES_MAX];
};

static const char *const loss_cause_names[LOSS_CAUSE_COUNT] = {
    [LOSS_END_MISSING] = "end_missing",     [LOSS_FOLDER_MISSING] = "folder_missing",
    [LOSS_START_MISSING] = "start_missing", [LOSS_SHARE_STATE] = "share_state_missing",
    [LOSS_NOT_COPIED] = "not_copied",       [LOSS_OTHER] = "other",
    [LOSS_TRUNCATED] = "truncated",         [LOSS_UNLISTED] = "unlisted",
    [LOSS_LIST_DAMAGED] = "list_damaged",   [LOSS_JOURNAL_DAMAGED] = "journal_damaged",
};

const char *loss_cause_name(enum loss_cause cause)
{
    return loss_cause_names[cause];
}

/* ---- the text of a copy ---- */

/* A cause that only a later release knows still counts as a loss. */
static enum loss_cause loss_cause_named(struct str name)
{
    for (enum loss_cause cause = 0; cause < LOSS_CAUSE_COUNT; cause++)
        if (str_equal_text(name, loss_cause_names[cause]))
            return cause;
    return LOSS_OTHER;
}

static bool parse_loss(struct str line, struct loss *ret)
{
    struct str cause, partition;

    if (!text_number_next(&line, 1, INT64_MAX, &ret->id) ||
        !text_number_next(&line, INT64_MIN, INT64_MAX, &ret->time_ms) || !text_word_next(&line, &cause) ||
        !text_number_next(&line, INT64_MIN, INT64_MAX, &ret->first_offset) ||
        !text_number_next(&line, INT64_MIN, INT64_MAX, &ret->end_offset))
        return false;
    text_word_next(&line, &partition);
    ret->cause = loss_cause_named(cause);
    snprintf(ret->partition, sizeof ret->partition, "%.*s", STR_FORMAT(partition));
    return partition.length < sizeof ret->partition;
}

bool loss_list_parse(struct str text, struct loss to[LOSSES_MAX], unsigned *ret_count)
{
    struct str rest = text, line;
    int64_t version, crc;

    *ret_count = 0;
    if (!text_line_number(&rest, LOSS_LIST_VERSION, LOSS_LIST_VERSION, &version))
        return false;
    while (text_line_next(&rest, &line)) {
        size_t length = (size_t)(line.at - text.at);

        if (str_take_prefix(&line, "end "))
            return text_number_next(&line, 0, UINT32_MAX, &crc) && crc == crc32c(0, text.at, length);
        if (*ret_count == LOSSES_MAX || !parse_loss(line, &to[(*ret_count)++]))
            return false;
    }
    return false;
}

static bool has_loss_id(const int64_t *ids, size_t count, int64_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

/* Initializes `to`, and leaves out the losses with these ids. The caller holds the mutex. */
static void encode_losses(const struct loss_list *list, const int64_t *ids, size_t id_count, struct buf *to)
{
    buf_init(to, LOSS_COPY_BYTES);
    buf_printf(to, "%d\n", LOSS_LIST_VERSION);
    for (const struct loss *loss = list->losses; loss < list->losses + list->count; loss++)
        if (!has_loss_id(ids, id_count, loss->id))
            buf_printf(to, "%" PRId64 " %" PRId64 " %s %" PRId64 " %" PRId64 " %s\n", loss->id, loss->time_ms,
                       loss_cause_name(loss->cause), loss->first_offset, loss->end_offset, loss->partition);
    buf_printf(to, "end %" PRIu32 "\n", crc32c(0, buf_view(to).at, to->length));
}

/* ---- the list in memory ---- */

static int64_t new_loss_id(void)
{
    struct uuid random = uuid_random();

    return (int64_t)((load_be64(random.bytes) ^ load_be64(random.bytes + 8)) >> 1 | 1);
}

static struct loss loss_without_partition(enum loss_cause cause, int64_t time_ms)
{
    return (struct loss){.time_ms = time_ms, .cause = cause, .first_offset = -1, .end_offset = -1};
}

/* Returns list->count if the list has no such entry. */
static unsigned find_same_loss(const struct loss_list *list, const struct loss *loss)
{
    unsigned at = 0;

    while (at < list->count &&
           (list->losses[at].cause != loss->cause || list->losses[at].first_offset != loss->first_offset ||
            strcmp(list->losses[at].partition, loss->partition) != 0))
        at++;
    return at;
}

/* Returns the number of losses that it has removed. The caller holds the mutex. */
static unsigned remove_losses(struct loss_list *list, const int64_t *ids, size_t id_count)
{
    unsigned kept = 0, removed;

    for (unsigned i = 0; i < list->count; i++) {
        if (has_loss_id(ids, id_count, list->losses[i].id))
            continue;
        list->is_from_file[kept] = list->is_from_file[i];
        list->losses[kept++] = list->losses[i];
    }
    removed = list->count - kept;
    list->count = kept;
    return removed;
}

/* One power cut can hit 150 internal partitions, but the operator acts on the users' topics. Removes the
 * newest entry of an internal topic that has an earlier one too, and returns whether there was any. */
static bool unlist_internal_loss(struct loss_list *list)
{
    for (unsigned at = list->count; at-- > 0;) {
        const char *name = list->losses[at].partition;
        int64_t id = list->losses[at].id;

        for (unsigned i = 0; i < at && text_starts_with(name, "__"); i++) {
            if (strncmp(list->losses[i].partition, name, strcspn(name, "-") + 1) == 0)
                return remove_losses(list, &id, 1) > 0;
        }
    }
    return false;
}

/* When a later process finds a listed loss, the partition may have lost the same offsets a second time. The
 * entry then gets a new id, so that a command from before the restart does not dismiss it. */
static bool add_loss_locked(struct loss_list *list, const struct loss *loss)
{
    struct loss unlisted = loss_without_partition(LOSS_UNLISTED, loss->time_ms);
    unsigned at = find_same_loss(list, loss);

    if (at < list->count && !list->is_from_file[at] && loss->end_offset <= list->losses[at].end_offset)
        return false;
    if (at == list->count && list->count >= LOSSES_MAX - 1) {
        if (!text_starts_with(loss->partition, "__") && unlist_internal_loss(list)) {
            list->is_from_file[list->count] = false;
            list->losses[list->count] = *loss;
            list->losses[list->count++].id = new_loss_id();
        }
        loss = &unlisted;
        at = (unsigned)min_i64(find_same_loss(list, loss), LOSSES_MAX - 1);
        list->losses[at] = unlisted;
    }
    if (at == list->count)
        list->losses[list->count++] = *loss;
    list->losses[at].end_offset = max_i64(list->losses[at].end_offset, loss->end_offset);
    list->losses[at].id = new_loss_id();
    list->is_from_file[at] = false;
    list->changes++;
    return true;
}

bool loss_list_add(struct loss_list *list, const struct loss *loss)
{
    bool is_new;

    pthread_mutex_lock(&list->mutex);
    is_new = add_loss_locked(list, loss);
    pthread_mutex_unlock(&list->mutex);
    return is_new;
}

unsigned loss_list_count(struct loss_list *list)
{
    unsigned count;

    pthread_mutex_lock(&list->mutex);
    count = list->count;
    pthread_mutex_unlock(&list->mutex);
    return count;
}

bool loss_list_has_cause(struct loss_list *list, enum loss_cause cause)
{
    bool has_cause = false;

    pthread_mutex_lock(&list->mutex);
    for (unsigned i = 0; i < list->count && !has_cause; i++)
        has_cause = list->losses[i].cause == cause;
    pthread_mutex_unlock(&list->mutex);
    return has_cause;
}

bool loss_list_has_any(struct loss_list *list, const int64_t *ids, size_t id_count)
{
    bool has_any = false;

    pthread_mutex_lock(&list->mutex);
    for (unsigned i = 0; i < list->count && !has_any; i++)
        has_any = has_loss_id(ids, id_count, list->losses[i].id);
    pthread_mutex_unlock(&list->mutex);
    return has_any;
}

unsigned loss_list_copy(struct loss_list *list, struct loss *to, unsigned count_max)
{
    unsigned count = 0;

    pthread_mutex_lock(&list->mutex);
    for (; count < list->count && count < count_max; count++)
        to[count] = list->losses[count];
    pthread_mutex_unlock(&list->mutex);
    return count;
}

/* ---- the file ---- */

/* The first copy is the newer one, unless it is damaged. Returns false if both are. */
static bool take_intact_copy(struct loss_list *list, struct str file)
{
    for (unsigned copy = 0; copy < 2 && copy * LOSS_COPY_BYTES < file.length; copy++) {
        size_t from = copy * LOSS_COPY_BYTES;

        if (!loss_list_parse(str_of_bytes(file.at + from, file.length - from), list->losses, &list->count))
            continue;
        list->weaker_copy = 1 - copy;
        for (unsigned i = 0; i < list->count; i++)
            list->is_from_file[i] = true;
        return true;
    }
    list->count = 0;
    return false;
}

static bool are_copies_current(const struct loss_list *list, struct str file)
{
    struct buf text;
    bool are_current;

    encode_losses(list, NULL, 0, &text);
    are_current = text.status == PST_OK && file.length == LOSS_FILE_BYTES &&
                  memcmp(file.at, text.at, text.length) == 0 &&
                  memcmp(file.at + LOSS_COPY_BYTES, text.at, text.length) == 0;
    buf_free(&text);
    return are_current;
}

static enum pst_status read_loss_file(struct loss_list *list, int64_t now_ms)
{
    struct loss damaged = loss_without_partition(LOSS_LIST_DAMAGED, now_ms);
    char *content = NULL;
    size_t length = 0;
    enum pst_status status = file_read_all(list->path, LOSS_FILE_BYTES, &content, &length);

    list->changes = 1;
    if (status == PST_NOT_FOUND || status == PST_NOMEM)
        return status;
    if (status != PST_OK || !take_intact_copy(list, str_of_bytes(content, length)))
        add_loss_locked(list, &damaged);
    else if (are_copies_current(list, str_of_bytes(content, length)))
        list->saved_changes = list->changes;
    if (status == PST_OK)
        free(content);
    return PST_OK;
}

struct loss_list *loss_list_load(const struct file_ops *files, const char *dir_path, int64_t now_ms)
{
    struct loss_list *list = calloc(1, sizeof *list);

    if (list == NULL)
        return NULL;
    list->files = files;
    pthread_mutex_init(&list->write_lock, NULL);
    pthread_mutex_init(&list->mutex, NULL);
    if (asprintf(&list->path, "%s/" LOSS_LIST_FILE, dir_path) < 0)
        list->path = NULL;
    if (list->path != NULL && read_loss_file(list, now_ms) != PST_NOMEM)
        return list;
    loss_list_free(list);
    return NULL;
}

void loss_list_free(struct loss_list *list)
{
    if (list == NULL)
        return;
    pthread_mutex_destroy(&list->write_lock);
    pthread_mutex_destroy(&list->mutex);
    free(list->path);
    free(list);
}

/* The padding is not zeros, which a copying program may turn into a hole without blocks. */
static enum pst_status create_loss_file(const struct loss_list *list, struct str text)
{
    char *content = malloc(LOSS_FILE_BYTES);
    enum pst_status status;

    if (content == NULL)
        return PST_NOMEM;
    memset(content, ' ', LOSS_FILE_BYTES);
    memcpy(content, text.at, text.length);
    memcpy(content + LOSS_COPY_BYTES, text.at, text.length);
    status = file_replace(list->files, list->path, str_of_bytes(content, LOSS_FILE_BYTES));
    free(content);
    return status;
}

static enum pst_status overwrite_copies(struct loss_list *list, int fd, struct str text)
{
    for (unsigned i = 0; i < 2; i++) {
        off_t position = (off_t)(list->weaker_copy * LOSS_COPY_BYTES);
        enum pst_status status = file_write_all(list->files, fd, text.at, text.length, position);

        if (status == PST_OK && list->files->fdatasync(fd) != 0)
            status = pst_status_of_errno(errno);
        if (status != PST_OK)
            return status;
        list->weaker_copy = 1 - list->weaker_copy;
    }
    return PST_OK;
}

static enum pst_status write_loss_file(struct loss_list *list, struct str text)
{
    int fd = list->files->open(list->path, O_WRONLY, 0);
    enum pst_status status;
    struct stat info;

    if (fd >= 0 && fstat(fd, &info) == 0 && info.st_size == (off_t)LOSS_FILE_BYTES)
        status = overwrite_copies(list, fd, text);
    else
        status = create_loss_file(list, text);
    if (fd >= 0)
        list->files->close(fd);
    return status;
}

/* Writes the list without the losses that have these ids. The caller holds write_lock. */
static enum pst_status save_losses_except(struct loss_list *list, const int64_t *ids, size_t id_count)
{
    enum pst_status status;
    uint64_t changes;
    struct buf text;

    pthread_mutex_lock(&list->mutex);
    for (unsigned i = 0; i < list->count; i++)
        list->changes += has_loss_id(ids, id_count, list->losses[i].id);
    changes = list->changes;
    if (changes != list->saved_changes)
        encode_losses(list, ids, id_count, &text);
    pthread_mutex_unlock(&list->mutex);
    if (changes == list->saved_changes)
        return PST_OK;
    status = text.status == PST_OK ? write_loss_file(list, buf_view(&text)) : text.status;
    buf_free(&text);
    if (status == PST_OK)
        list->saved_changes = changes;
    return status;
}

enum pst_status loss_list_save(struct loss_list *list)
{
    enum pst_status status;

    pthread_mutex_lock(&list->write_lock);
    status = save_losses_except(list, NULL, 0);
    pthread_mutex_unlock(&list->write_lock);
    return status;
}

enum pst_status loss_list_dismiss(struct loss_list *list, const int64_t *ids, size_t id_count,
                                  unsigned *ret_count)
{
    enum pst_status status;

    pthread_mutex_lock(&list->write_lock);
    status = save_losses_except(list, ids, id_count);
    pthread_mutex_lock(&list->mutex);
    *ret_count = status == PST_OK ? remove_losses(list, ids, id_count) : 0;
    pthread_mutex_unlock(&list->mutex);
    pthread_mutex_unlock(&list->write_lock);
    return status;
}
