#include "broker/core/coordinator/deletion_records.h"

#include "broker/core/coordinator/shard.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/files/deletion_entry.h"
#include "broker/core/metadata/metadata.h"
#include "common/os/folder.h"
#include "common/os/logger.h"
#include "common/os/monotonic_cond.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#define FILE_WAIT_US        1000000
#define COORDINATOR_WAIT_US 5000000
#define BEFORE_THE_START    (-1)

struct deletion_record {
    struct list link;
    struct uuid topic_id;
    int64_t metadata_offset; /* of the deletion, or BEFORE_THE_START */
    int64_t opened_us;       /* monotonic */
    struct buf entries;
    size_t saved_bytes; /* of the entries */
    bool is_in_file;
    char topic[];
};

struct deletion_records {
    const struct file_ops *files;
    const char *dir;
    struct workers *workers;
    struct worker_job save_job;
    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t has_saved;
    struct list all; /* oldest first */
    int expected_count;
    size_t file_bytes; /* where the next block goes; with 0, it has all records and replaces the file */
    uint64_t version;  /* rises with each change */
    uint64_t tried_version;
    uint64_t late_version; /* a thread has waited for it in vain, so no other waits until it is saved */
};

/* Returns NULL if out of memory. */
static struct deletion_record *add_deletion_record(struct deletion_records *records, const void *topic_id,
                                                   struct str topic, int64_t metadata_offset)
{
    struct deletion_record *record = calloc(1, sizeof *record + topic.length + 1);

    if (record == NULL)
        return NULL;
    memcpy(&record->topic_id, topic_id, sizeof record->topic_id);
    memcpy(record->topic, topic.at, topic.length);
    record->metadata_offset = metadata_offset;
    record->opened_us = clock_monotonic_us(&real_clock);
    buf_init(&record->entries, DELETION_RECORD_BYTES_MAX / 2);
    list_push_back(&records->all, &record->link);
    return record;
}

static void drop_deletion_records(struct deletion_records *records, int64_t metadata_offset)
{
    LIST_FOR_EACH (link, &records->all) {
        struct deletion_record *record = CONTAINER_OF(link, struct deletion_record, link);

        if (record->metadata_offset > metadata_offset)
            break;
        list_remove(link);
        buf_free(&record->entries);
        free(record);
        records->file_bytes = 0;
        records->version++;
    }
}

/* ---- the file ---- */

static void report_deletion_file(const struct deletion_records *records, enum pst_status status)
{
    LOG_WARN("coordinator.deletion.unsaved",
             "path=%s/" DELETION_RECORDS_FILE
             " reason=\"%s\" effect=\"the backup may lack the last positions "
             "in the topics that were deleted since its last round\"",
             records->dir, pst_status_text(status));
}

/* Initializes *ret with a block of all that the file lacks. The caller holds the lock. */
static void take_deletion_block(struct deletion_records *records, struct buf *ret)
{
    struct buf sealed;

    buf_init(&sealed, DELETION_RECORD_BYTES_MAX);
    LIST_FOR_EACH (link, &records->all) {
        struct deletion_record *record = CONTAINER_OF(link, struct deletion_record, link);
        bool continues = records->file_bytes > 0 && record->is_in_file;
        struct str entries = buf_view(&record->entries);

        if (continues && record->saved_bytes == entries.length)
            continue;
        if (continues)
            entries = str_of_bytes(entries.at + record->saved_bytes, entries.length - record->saved_bytes);
        deletion_text_put(&sealed, str_of_bytes(&record->topic_id, sizeof record->topic_id));
        deletion_text_put(&sealed, str_of(continues ? "" : record->topic));
        deletion_text_put(&sealed, entries);
        record->saved_bytes = record->entries.length;
        record->is_in_file = true;
    }
    deletion_bytes_seal(&sealed);
    buf_init(ret, DELETION_RECORD_BYTES_MAX - records->file_bytes);
    deletion_text_put(ret, buf_view(&sealed));
    if (sealed.status != PST_OK)
        ret->status = sealed.status;
    text_file_free(&sealed);
}

static enum pst_status write_deletion_block(const struct deletion_records *records, const struct buf *block,
                                            size_t position)
{
    const struct file_ops *files = records->files;
    enum pst_status status;
    char path[PATH_BYTES];
    int fd;

    if (block->status != PST_OK)
        return block->status;
    path_join(path, records->dir, DELETION_RECORDS_FILE);
    if (position == 0)
        return file_replace(files, path, buf_view(block));
    fd = files->open(path, O_WRONLY, 0);
    if (fd < 0)
        return pst_status_of_errno(errno);
    status = file_write_all(files, fd, block->at, block->length, (off_t)position);
    if (status == PST_OK && files->fdatasync(fd) != 0)
        status = pst_status_of_errno(errno);
    files->close(fd);
    return status;
}

static void save_deletion_records(struct worker_job *job)
{
    struct deletion_records *records = CONTAINER_OF(job, struct deletion_records, save_job);
    struct buf block = {0};
    enum pst_status status;
    uint64_t version;
    size_t position;
    bool is_empty;

    pthread_mutex_lock(&records->lock);
    version = records->version;
    position = records->file_bytes;
    is_empty = list_is_empty(&records->all);
    if (!is_empty)
        take_deletion_block(records, &block);
    records->file_bytes += block.length;
    pthread_mutex_unlock(&records->lock);
    status = is_empty ? text_file_remove(records->files, records->dir, DELETION_RECORDS_FILE)
                      : write_deletion_block(records, &block, position);
    text_file_free(&block);
    if (status != PST_OK)
        report_deletion_file(records, status);
    pthread_mutex_lock(&records->lock);
    if (status != PST_OK)
        records->file_bytes = 0;
    records->tried_version = version;
    pthread_cond_broadcast(&records->has_saved);
    pthread_mutex_unlock(&records->lock);
}

/* The caller holds the lock. */
static void request_deletion_file(struct deletion_records *records)
{
    if (records->tried_version < records->version)
        (void)workers_submit_unless_queued(records->workers, &records->save_job);
}

void deletion_records_await_file(struct deletion_records *records)
{
    int64_t deadline_us = clock_monotonic_us(&real_clock) + FILE_WAIT_US;
    uint64_t version;

    if (records == NULL)
        return;
    pthread_mutex_lock(&records->lock);
    version = records->version;
    request_deletion_file(records);
    while (records->tried_version < version && records->late_version <= records->tried_version) {
        monotonic_cond_wait(&records->has_saved, &records->lock, deadline_us);
        if (clock_monotonic_us(&real_clock) >= deadline_us && records->late_version < version)
            records->late_version = version;
    }
    pthread_mutex_unlock(&records->lock);
}

/* Returns NULL if there is none. */
static struct deletion_record *last_deletion_record_of(struct deletion_records *records, const void *topic_id)
{
    for (struct list *link = records->all.previous; link != &records->all; link = link->previous) {
        struct deletion_record *record = CONTAINER_OF(link, struct deletion_record, link);

        if (memcmp(&record->topic_id, topic_id, sizeof record->topic_id) == 0)
            return record;
    }
    return NULL;
}

static enum pst_status parse_deletion_block(struct deletion_records *records, struct str text)
{
    struct wire_reader reader = deletion_bytes_open(text);

    while (reader.status == PST_OK && wire_left(&reader) > 0) {
        struct str id = deletion_text_read(&reader), topic = deletion_text_read(&reader),
                   entries = deletion_text_read(&reader);
        struct deletion_record *record;

        if (reader.status != PST_OK || id.length != sizeof(struct uuid))
            return PST_CORRUPT;
        record = topic.length > 0 ? add_deletion_record(records, id.at, topic, BEFORE_THE_START)
                                  : last_deletion_record_of(records, id.at);
        if (record == NULL)
            return topic.length > 0 ? PST_NOMEM : PST_CORRUPT;
        buf_append_str(&record->entries, entries);
    }
    return reader.status;
}

static enum pst_status parse_deletion_file(struct deletion_records *records, struct str text)
{
    struct wire_reader blocks = wire_reader_of(text.at, text.length);
    enum pst_status status;

    do
        status = parse_deletion_block(records, deletion_text_read(&blocks));
    while (status == PST_OK && wire_left(&blocks) > 0);
    return status;
}

struct deletion_records *deletion_records_new(const struct file_ops *files, const char *dir,
                                              struct workers *workers)
{
    struct deletion_records *records = malloc(sizeof *records);
    enum pst_status status;
    size_t length;
    char *text;

    if (records == NULL)
        return NULL;
    *records = (struct deletion_records){
        files,
        dir,
        workers,
        {.run = save_deletion_records, .ordering_key = (uintptr_t)records, .may_use_spare = true}};
    pthread_mutex_init(&records->lock, NULL);
    monotonic_cond_init(&records->has_saved);
    list_init(&records->all);
    status = text_file_load(dir, DELETION_RECORDS_FILE, DELETION_RECORD_BYTES_MAX, &text, &length, NULL);
    if (status == PST_OK) {
        status = parse_deletion_file(records, str_of_bytes(text, length));
        free(text);
    }
    if (status != PST_OK && status != PST_NOT_FOUND) {
        report_deletion_file(records, status);
        records->version++; /* so that the file is replaced */
    }
    return records;
}

void deletion_records_free(struct deletion_records *records)
{
    if (records == NULL)
        return;
    drop_deletion_records(records, INT64_MAX);
    pthread_cond_destroy(&records->has_saved);
    pthread_mutex_destroy(&records->lock);
    free(records);
}

/* ---- the coordinators ---- */

void deletion_records_expect(struct deletion_records *records, int change)
{
    if (records == NULL)
        return;
    pthread_mutex_lock(&records->lock);
    records->expected_count += change;
    if (records->expected_count == 0)
        request_deletion_file(records);
    pthread_mutex_unlock(&records->lock);
}

/* Whether the shard existed at the deletion, and has not added its entries yet. */
static bool record_lacks_shard(const struct deletion_record *record, const struct shard *shard)
{
    struct wire_reader reader = wire_reader_of(buf_view(&record->entries).at, record->entries.length);
    struct deletion_entry entry;
    bool has_existed = false;

    while (deletion_entry_next(&reader, &entry)) {
        if (entry.kind > DELETION_SHARD || !str_equal_text(entry.name, shard->env->kind->topic))
            continue;
        if (entry.kind == DELETION_SHARD && entry.partition == shard->partition)
            return false;
        has_existed |= entry.kind == DELETION_COORDINATOR && shard->partition < entry.partition;
    }
    return has_existed;
}

/* After a restart, a shard without state may have dropped it while the file could not be written. It then
 * stays out of the record, so that the reader knows of the lack. */
static bool add_shard_to_record(struct deletion_record *record, struct shard *shard)
{
    size_t header_bytes;
    struct buf entries;
    bool has_state;

    buf_init(&entries, DELETION_RECORD_BYTES_MAX);
    deletion_entry_put(&entries, &(struct deletion_entry){DELETION_SHARD, .partition = shard->partition,
                                                          .offset = shard->end_offset,
                                                          .name = str_of(shard->env->kind->topic)});
    header_bytes = entries.length;
    shard->env->kind->record_deletion(shard, str_of(record->topic), &record->topic_id, &entries);
    has_state = entries.length > header_bytes;
    if (entries.status == PST_OK && (has_state || record->metadata_offset != BEFORE_THE_START))
        buf_append_str(&record->entries, buf_view(&entries));
    buf_free(&entries);
    return has_state;
}

bool deletion_records_add(struct deletion_records *records, struct shard *shard,
                          const struct metadata_image *image)
{
    bool has_state = false;

    if (records == NULL)
        return false;
    pthread_mutex_lock(&records->lock);
    LIST_FOR_EACH (link, &records->all) {
        struct deletion_record *record = CONTAINER_OF(link, struct deletion_record, link);

        if (shard->image != NULL ? record->metadata_offset != metadata_image_offset(image)
                                 : record->metadata_offset > metadata_image_offset(image) ||
                                       !record_lacks_shard(record, shard))
            continue;
        has_state |= add_shard_to_record(record, shard);
        records->version++;
    }
    pthread_mutex_unlock(&records->lock);
    return has_state;
}

/* ---- the backup ---- */

static bool put_coordinator_entry(void *entries, const struct metadata_topic *topic)
{
    if (topic->internal)
        deletion_entry_put(entries,
                           &(struct deletion_entry){DELETION_COORDINATOR, .partition = topic->partition_count,
                                                    .name = metadata_topic_name(topic)});
    return true;
}

void deletion_records_open(struct deletion_records *records, const struct metadata_image *image,
                           const struct metadata_delta *delta)
{
    struct buf coordinators;

    if (records == NULL || delta->topic_count == 0 || delta->topics[0].after != NULL)
        return;
    buf_init(&coordinators, DELETION_RECORD_BYTES_MAX);
    metadata_topic_each(delta->before, put_coordinator_entry, &coordinators);
    pthread_mutex_lock(&records->lock);
    for (unsigned i = 0;
         i < delta->topic_count && delta->topics[i].after == NULL && coordinators.status == PST_OK; i++) {
        const struct metadata_topic *topic = delta->topics[i].before;
        struct deletion_record *record = add_deletion_record(records, &topic->id, metadata_topic_name(topic),
                                                             metadata_image_offset(image));

        if (record != NULL)
            buf_append_str(&record->entries, buf_view(&coordinators));
    }
    records->version++;
    pthread_mutex_unlock(&records->lock);
    buf_free(&coordinators);
    deletion_records_await_file(records);
}

bool deletion_records_are_growing(struct deletion_records *records)
{
    bool are_growing;

    if (records == NULL)
        return false;
    pthread_mutex_lock(&records->lock);
    are_growing = records->expected_count > 0 && !list_is_empty(&records->all) &&
                  clock_monotonic_us(&real_clock) <
                      CONTAINER_OF(records->all.previous, struct deletion_record, link)->opened_us +
                          COORDINATOR_WAIT_US;
    pthread_mutex_unlock(&records->lock);
    return are_growing;
}

enum pst_status deletion_records_visit(struct deletion_records *records, int64_t metadata_offset,
                                       deletion_record_visitor visit, void *arg)
{
    enum pst_status status = PST_OK;

    if (records == NULL)
        return PST_OK;
    pthread_mutex_lock(&records->lock);
    LIST_FOR_EACH (link, &records->all) {
        const struct deletion_record *record = CONTAINER_OF(link, struct deletion_record, link);
        struct buf sealed;

        if (status != PST_OK || record->metadata_offset > metadata_offset)
            break;
        buf_init(&sealed, DELETION_RECORD_BYTES_MAX);
        buf_append_str(&sealed, buf_view(&record->entries));
        pthread_mutex_unlock(&records->lock);
        deletion_bytes_seal(&sealed);
        status = sealed.status == PST_OK
                     ? visit(arg, &record->topic_id, str_of(record->topic), buf_view(&sealed))
                     : PST_NOMEM;
        buf_free(&sealed);
        pthread_mutex_lock(&records->lock);
    }
    pthread_mutex_unlock(&records->lock);
    return status;
}

void deletion_records_release(struct deletion_records *records, int64_t metadata_offset)
{
    if (records == NULL)
        return;
    pthread_mutex_lock(&records->lock);
    drop_deletion_records(records, metadata_offset);
    request_deletion_file(records);
    pthread_mutex_unlock(&records->lock);
}
