#include "broker/admin/stats/record_age.h"

#include "broker/partition/partition.h"
#include "common/bytes.h"
#include "common/siphash.h"
#include "protocol/record_batch.h"

#include <pthread.h>
#include <string.h>
#include <unistd.h>

#define CACHE_SLOTS 8192u /* 256 KB */
#define WARMS_MAX   3

struct batch_facts {
    int64_t timestamp_ms;
    int64_t after_marker; /* the offset after the marker; 0 if the batch is not a marker */
};

/* The batch at an offset never changes, so an entry is never stale.  A new entry replaces the old one. */
static struct cached_batch {
    struct hash128 key;
    struct batch_facts facts;
} cache[CACHE_SLOTS];
static pthread_mutex_t cache_lock = PTHREAD_MUTEX_INITIALIZER;

static struct hash128 hash_batch_position(const struct partition *partition, int64_t offset)
{
    static const uint64_t no_secret[2];
    uint8_t key[sizeof partition->topic_id.bytes + 12];

    memcpy(key, partition->topic_id.bytes, sizeof partition->topic_id.bytes);
    store_be32(key + sizeof partition->topic_id.bytes, (uint32_t)partition->index);
    store_be64(key + sizeof partition->topic_id.bytes + 4, (uint64_t)offset);
    return siphash128(no_secret, str_of_bytes(key, sizeof key));
}

static bool read_batch_facts(struct partition *partition, int64_t offset, struct batch_facts *ret)
{
    uint8_t header[RECORD_BATCH_HEADER_BYTES];
    struct record_batch_info info;
    struct partition_read read;
    enum pst_status status;
    bool known;
    int warms = 0;

    for (;;) {
        read = (struct partition_read){.fetch = {.offset = offset, .length_max = 1, .first_whole = true}};
        status = partition_read(partition, &read);
        if (status != PST_AGAIN || warms++ == WARMS_MAX)
            break;
        partition_warm(partition, offset, VIEW_HIGH_WATERMARK);
    }
    if (status != PST_OK || read.fetch.slice.length_bytes == 0)
        return false;
    known = pread(read.fetch.slice.fd, header, sizeof header, read.fetch.slice.position_bytes) ==
                (ssize_t)sizeof header &&
            record_batch_read_header(header, sizeof header, &info) == PST_OK;
    segment_unref(read.fetch.slice.segment);
    if (known)
        *ret = (struct batch_facts){info.max_timestamp_ms,
                                    (info.attributes & RECORD_BATCH_CONTROL) != 0 ? info.last_offset + 1 : 0};
    return known;
}

static bool find_batch_facts(struct partition *partition, int64_t offset, struct batch_facts *ret)
{
    struct hash128 key = hash_batch_position(partition, offset);
    struct cached_batch *slot = &cache[key.low % CACHE_SLOTS];
    bool known;

    pthread_mutex_lock(&cache_lock);
    known = slot->key.low == key.low && slot->key.high == key.high;
    *ret = slot->facts;
    pthread_mutex_unlock(&cache_lock);
    if (known)
        return true;
    if (!read_batch_facts(partition, offset, ret))
        return false;
    pthread_mutex_lock(&cache_lock);
    *slot = (struct cached_batch){key, *ret};
    pthread_mutex_unlock(&cache_lock);
    return true;
}

struct next_record record_find_next(struct partition *partition, int64_t offset, int64_t end)
{
    struct batch_facts facts;

    for (int i = 0; i <= MARKERS_SKIPPED_MAX && offset < end && find_batch_facts(partition, offset, &facts);
         i++) {
        if (facts.after_marker == 0)
            return (struct next_record){offset, facts.timestamp_ms};
        offset = facts.after_marker;
    }
    return (struct next_record){offset < end ? offset : end, -1};
}
