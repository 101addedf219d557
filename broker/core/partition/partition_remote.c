/* Reads and searches the part of a log that only the object store has. */
#include "broker/core/log/log_tier.h"
#include "broker/core/log/upload/remote_source.h"
#include "broker/core/partition/partition_internal.h"
#include "broker/core/partition/partition_log.h"
#include "common/minmax.h"
#include "protocol/offset_times.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define WARMED_CHUNK_BYTES (1u << 20)

/* Its `log` is NULL on a broker without a store. */
static struct remote_range remote_range_of(struct partition *partition, const struct log_offsets *offsets)
{
    return (struct remote_range){.log = partition->remote,
                                 .topic_id = partition->topic_id,
                                 .partition = partition->index,
                                 .start = offsets->start,
                                 .end = offsets->local_start};
}

/* ---- by offset ---- */

enum pst_status partition_skip_expired_remote(struct partition *partition, const struct log *log,
                                              const struct log_offsets *offsets, struct log_fetch *fetch)
{
    struct remote_range range = remote_range_of(partition, offsets);
    int64_t oldest_ms;
    enum pst_status status;

    if (fetch->offset < range.start || fetch->offset >= min_i64(range.end, fetch->end_offset))
        return PST_OK;
    oldest_ms = log_oldest_unexpired_ms(log);
    if (oldest_ms <= 0)
        return PST_OK;
    status = range.log == NULL ? PST_IO
                               : partition->remote_source->skip_expired(&range, oldest_ms, &fetch->offset);
    fetch->offset = min_i64(fetch->offset, fetch->end_offset);
    return status;
}

enum pst_status partition_read_remote(struct partition *partition, const struct log *log, bool hides_expired,
                                      struct partition_read *read)
{
    struct remote_range range = remote_range_of(partition, &read->offsets);
    enum pst_status status = PST_OK;

    if (range.log == NULL ||
        read->view == VIEW_END) /* a follower's next Fetch learns that the offset has moved */
        return PST_IO;
    if (hides_expired)
        status = partition_skip_expired_remote(partition, log, &read->offsets, &read->fetch);
    return status == PST_OK ? partition->remote_source->fetch(&range, &read->fetch) : status;
}

void partition_warm_remote(struct partition *partition, int64_t offset, enum partition_view view)
{
    struct partition_read read = {
        .view = view == VIEW_END ? VIEW_WITH_EXPIRED : view,
        .fetch = {.offset = offset, .length_max = WARMED_CHUNK_BYTES, .first_whole = true}};
    const struct log_slice *slice = &read.fetch.slice;
    enum pst_status status = partition_read(partition, &read);
    uint8_t byte;

    if (status == PST_AGAIN && !read.fetch.is_remote && read.fetch.offset >= read.offsets.local_start)
        partition_warm(partition, read.fetch.offset, view);
    if (status != PST_OK || slice->length_bytes == 0)
        return;
    readahead(slice->fd, slice->position_bytes, slice->length_bytes);
    (void)!pread(slice->fd, &byte, 1, slice->position_bytes + slice->length_bytes - 1);
    segment_unref(slice->segment);
    free(read.fetch.aborted);
}

/* ---- by time ---- */

static enum pst_status search_remote_time(const struct remote_source *source,
                                          const struct remote_range *range, int64_t timestamp_ms,
                                          bool wants_max, struct listed_offset *ret)
{
    struct timed_record found;
    enum pst_status status;

    if (range->start >= range->end)
        return PST_NOT_FOUND;
    if (range->log == NULL)
        return PST_IO;
    status = wants_max ? source->find_max_time(range, timestamp_ms, &found)
                       : source->find_time(range, timestamp_ms, &found);
    if (status == PST_OK)
        *ret = (struct listed_offset){
            .offset = found.offset, .timestamp_ms = found.timestamp_ms, .leader_epoch = found.leader_epoch};
    return status == PST_AGAIN ? PST_BUSY : status;
}

static enum pst_status search_whole_log(const struct remote_source *source, const struct remote_range *range,
                                        struct log *log, int64_t timestamp, struct listed_offset *ret)
{
    enum pst_status local;
    enum pst_status remote;

    if (timestamp != TIME_MAX_TIMESTAMP) {
        remote = search_remote_time(source, range, timestamp, false, ret);
        if (remote != PST_NOT_FOUND)
            return remote;
        return log_find_time(log, timestamp, INT64_MAX, &ret->offset, &ret->timestamp_ms, &ret->leader_epoch);
    }
    local = log_find_max_time(log, &ret->offset, &ret->timestamp_ms, &ret->leader_epoch);
    if (local != PST_OK && local != PST_NOT_FOUND)
        return local;
    remote = search_remote_time(source, range, local == PST_OK ? ret->timestamp_ms : 0, true, ret);
    return remote == PST_NOT_FOUND ? local : remote;
}

enum pst_status partition_search_time(struct partition *partition, struct log *log, int64_t timestamp,
                                      int64_t end_offset, struct listed_offset *ret)
{
    struct log_offsets offsets = log_offsets(log);
    struct remote_range range;
    enum pst_status status;

    do { /* both searches may have missed a segment that has left the disk in between */
        range = remote_range_of(partition, &offsets);
        status = search_whole_log(partition->remote_source, &range, log, timestamp, ret);
        offsets = log_offsets(log);
    } while (offsets.start < offsets.local_start && offsets.local_start != range.end);
    /* a maximum that the consumer may not see yet hides the earlier records */
    return status == PST_OK && ret->offset >= end_offset ? PST_NOT_FOUND : status;
}
