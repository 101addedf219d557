#include "client/cli/produce/produce_offsets.h"

#include "common/json/json_writer.h"
#include "common/os/output.h"

#include <stdio.h>

#define QUEUED_BYTES_MAX (SIZE_MAX / 4) /* buffer.memory bounds the records that await their reports */

void produce_offsets_open(struct produce_offsets *it, bool json)
{
    *it = (struct produce_offsets){.json = json};
    pthread_mutex_init(&it->lock, NULL);
    buf_init(&it->queued, QUEUED_BYTES_MAX);
    buf_init(&it->line, QUEUED_BYTES_MAX);
}

void produce_offsets_close(struct produce_offsets *it)
{
    buf_free(&it->queued);
    buf_free(&it->line);
    pthread_mutex_destroy(&it->lock);
}

void produce_offsets_add(struct produce_offsets *it, const struct pst_delivery *delivery)
{
    int64_t number = (int64_t)(uintptr_t)delivery->tag;
    struct buf *line = &it->line;

    buf_reset(line);
    if (it->json) {
        json_open(line, NULL, '{');
        json_put_text(line, "topic", str_of(delivery->topic));
        json_put_number(line, "partition", delivery->partition);
        json_put_number(line, "offset", delivery->offset);
        json_put_number(line, "ts", delivery->timestamp_ms);
        json_put_number(line, "record", number);
        buf_append_text(line, "}\n");
    } else {
        buf_printf(line, "%s\t%d\t%lld\t%lld\n", delivery->topic, delivery->partition,
                   (long long)delivery->offset, (long long)number);
    }
    pthread_mutex_lock(&it->lock);
    if (line->status != PST_OK)
        it->queued.status = line->status;
    buf_append_str(&it->queued, buf_view(line));
    it->count++;
    pthread_mutex_unlock(&it->lock);
}

uint64_t produce_offsets_print(struct produce_offsets *it)
{
    struct buf taken;
    uint64_t count;

    pthread_mutex_lock(&it->lock);
    taken = it->queued;
    count = it->count;
    buf_init(&it->queued, QUEUED_BYTES_MAX);
    pthread_mutex_unlock(&it->lock);
    it->incomplete |= taken.status != PST_OK;
    if (taken.length > 0) {
        fwrite(taken.at, 1, taken.length, stdout);
        output_flush(); /* main reports a failure */
    }
    buf_free(&taken);
    return count;
}
