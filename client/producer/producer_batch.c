/* The contents and the memory of batches. */
#include "client/producer/producer.h"

#include "common/array.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "protocol/record_batch_builder.h"

#include <stdlib.h>

#define DEFAULT_BATCH_BYTES  (256u << 10)
#define BATCH_OVERHEAD_BYTES (sizeof(struct batch) + 320) /* with the builder and malloc's headers */
#define EXCESS_BYTES_MAX     (2u << 20) /* by which the batches' memory may exceed buffer.memory */
#define SCRATCH_BYTES_MAX    (2u << 20) /* kept between batches */
#define SPARE_BYTES_MAX      (2u << 20)
#define HEADERS_ON_STACK     16u

/* ---- memory ---- */

static size_t buffer_memory_of(const struct pst_producer *producer)
{
    return (size_t)client_option(producer->client, OPTION_BUFFER_MEMORY);
}

/* Large batches cost less, but a topic may refuse them.  Only an idempotent producer always learns of that,
 * and can send the parts without reordering records. */
size_t producer_batch_bytes_max(const struct pst_producer *producer)
{
    const struct pst_config *config = producer->client->config;
    size_t bytes = (size_t)config->number[OPTION_BATCH_SIZE];

    if (!config->given[OPTION_BATCH_SIZE] && config->number[OPTION_IDEMPOTENCE] != 0)
        bytes = max_size(bytes, min_size(DEFAULT_BATCH_BYTES, buffer_memory_of(producer) / 8));
    return min_size(bytes, (size_t)config->number[OPTION_MAX_REQUEST]);
}

static size_t charge_for_record(const struct pst_producer *producer, size_t record_bytes)
{
    return record_bytes + (producer->on_delivery != NULL ? sizeof(struct batch_tag) : 0);
}

static size_t unallocated_bytes(const struct pst_producer *producer)
{
    size_t most = buffer_memory_of(producer) + EXCESS_BYTES_MAX;

    return most - min_size(most, producer->allocated_bytes);
}

bool producer_has_room(const struct pst_producer *producer, size_t record_bytes)
{
    size_t most = buffer_memory_of(producer),
           bytes = min_size(charge_for_record(producer, record_bytes), most);

    return producer->buffered_bytes <= most - bytes && bytes <= unallocated_bytes(producer);
}

/* Rounds up to 2 or 3 times a power of two.  With few sizes, malloc can fill the gaps between blocks. */
static size_t usual_block_bytes(size_t bytes)
{
    size_t step = 16;

    while (4 * step < bytes)
        step *= 2;
    return (bytes + step - 1) & ~(step - 1);
}

/* Space for later records must not crowd out other batches. */
static bool has_much_unused_space(const struct pst_producer *producer)
{
    return producer->allocated_bytes > producer->buffered_bytes + buffer_memory_of(producer) / 4;
}

/* Returns how many bytes to allocate. */
static size_t batch_allocation_bytes(const struct pst_producer *producer, size_t needed, size_t predicted)
{
    size_t wanted = has_much_unused_space(producer) ? needed : max_size(needed + needed / 2, predicted);

    return min_size(usual_block_bytes(wanted),
                    needed + max_size(unallocated_bytes(producer) / 2, DEFAULT_BATCH_BYTES));
}

static size_t batch_memory_bytes(const struct batch *batch)
{
    return BATCH_OVERHEAD_BYTES + batch->capacity_bytes + batch->tag_capacity * sizeof *batch->tags;
}

static bool grow_batch_records(struct pst_producer *producer, struct batch *batch, size_t needed)
{
    size_t last = partition_queue_of(batch->queue)->last_batch_bytes;
    size_t capacity =
        max_size(needed, min_size(batch_allocation_bytes(producer, needed, last), batch->size_max));

    if (record_batch_builder_reserve(batch->builder, capacity) != PST_OK)
        return false;
    producer->allocated_bytes += capacity - batch->capacity_bytes;
    batch->capacity_bytes = capacity;
    return true;
}

static bool grow_batch_tags(struct pst_producer *producer, struct batch *batch, size_t record_bytes)
{
    struct batch_tag *tags;
    size_t predicted = batch->capacity_bytes / max_size(record_bytes - RECORD_OVERHEAD_BYTES, 64);
    size_t capacity =
        batch_allocation_bytes(producer, (batch->tag_capacity + 1) * sizeof *tags, predicted * sizeof *tags) /
        sizeof *tags;

    tags = realloc(batch->tags, capacity * sizeof *tags);
    if (tags == NULL)
        return false;
    producer->allocated_bytes += (capacity - batch->tag_capacity) * sizeof *tags;
    batch->tags = tags;
    batch->tag_capacity = capacity;
    return true;
}

static void free_batch_memory(struct batch *batch)
{
    record_batch_builder_free(batch->builder);
    free(batch->tags);
    free(batch);
}

void producer_free_spares(struct pst_producer *producer)
{
    LIST_FOR_EACH (link, &producer->spares)
        free_batch_memory(CONTAINER_OF(link, struct batch, link));
}

/* A spare saves four allocations, and the page faults of large ones.  One that is too large is freed. */
static struct batch *take_spare_batch(struct pst_producer *producer, size_t predicted)
{
    struct batch *spare;

    if (list_is_empty(&producer->spares))
        return NULL;
    spare = CONTAINER_OF(producer->spares.next, struct batch, link);
    list_remove(&spare->link);
    producer->spare_bytes -= batch_memory_bytes(spare);
    if (spare->capacity_bytes <= 2 * predicted + 4096 && !has_much_unused_space(producer))
        return spare;
    free_batch_memory(spare);
    return NULL;
}

static struct batch *new_empty_batch(struct pst_producer *producer, struct batch_queue *queue,
                                     size_t size_max)
{
    struct batch *batch = take_spare_batch(producer, partition_queue_of(queue)->last_batch_bytes);
    struct record_batch_settings settings = {
        .attributes = producer_is_transactional(producer) ? RECORD_BATCH_TRANSACTIONAL : 0,
        .leader_epoch = -1,
        .producer_id = NO_PRODUCER_ID,
        .producer_epoch = -1,
        .base_sequence = NO_SEQUENCE,
        .size_max = size_max};

    if (batch == NULL)
        batch = calloc(1, sizeof *batch);
    if (batch == NULL)
        return NULL;
    *batch = (struct batch){.builder = batch->builder != NULL ? batch->builder : record_batch_builder_new(),
                            .capacity_bytes = batch->capacity_bytes,
                            .tags = batch->tags,
                            .tag_capacity = batch->tag_capacity,
                            .queue = queue,
                            .size_bytes = RECORD_BATCH_HEADER_BYTES,
                            .size_max = size_max};
    if (batch->builder != NULL)
        record_batch_builder_reset(batch->builder, &settings); /* which may free its memory */
    if (batch->builder == NULL ||
        record_batch_builder_reserve(batch->builder, batch->capacity_bytes) != PST_OK) {
        free_batch_memory(batch);
        return NULL;
    }
    list_init(&batch->link);
    list_init(&batch->order);
    producer->allocated_bytes += batch_memory_bytes(batch);
    return batch;
}

void producer_batch_release(struct pst_producer *producer, struct batch *batch)
{
    producer->buffered_bytes -= batch->charged_bytes;
    batch->charged_bytes = 0;
    if (batch->has_two_owners) {
        batch->has_two_owners = false;
        return;
    }
    list_remove(&batch->link);
    list_remove(&batch->order);
    free(batch->result_text);
    producer->allocated_bytes -= batch_memory_bytes(batch);
    if (producer->spare_bytes + batch_memory_bytes(batch) > SPARE_BYTES_MAX) {
        free_batch_memory(batch);
        return;
    }
    producer->spare_bytes += batch_memory_bytes(batch);
    list_push_front(&producer->spares, &batch->link);
}

/* ---- adding records ---- */

static struct str nullable_bytes(const void *at, size_t length)
{
    return str_of_bytes(at, at == NULL ? 0 : length);
}

static bool encode_batch_record(struct batch *batch, const struct pst_record *record, int64_t timestamp_ms)
{
    struct record_header few[HEADERS_ON_STACK], *headers = record->header_count == 0 ? NULL : few;
    enum pst_status status;

    if (record->header_count > HEADERS_ON_STACK) {
        headers = calloc(record->header_count, sizeof *headers);
        if (headers == NULL)
            return false;
    }
    for (size_t i = 0; i < record->header_count; i++) {
        headers[i].key = str_of_bytes(record->headers[i].key, record->headers[i].key_bytes);
        headers[i].value = nullable_bytes(record->headers[i].value, record->headers[i].value_bytes);
    }
    status = record_batch_builder_add(
        batch->builder, timestamp_ms, nullable_bytes(record->key, record->key_bytes),
        nullable_bytes(record->value, record->value_bytes), headers, (int32_t)record->header_count);
    if (headers != NULL && headers != few)
        free(headers);
    return status == PST_OK;
}

/* Returns false if the batch is full or memory runs out. */
static bool add_batch_record(struct pst_producer *producer, struct batch *batch,
                             const struct pst_record *record, void *tag)
{
    int64_t timestamp_ms = record->timestamp_ms == PST_TIMESTAMP_EPOCH ? 0 : record->timestamp_ms;
    size_t bytes = producer_record_bytes(record), needed = batch->size_bytes + bytes;
    bool has_tags = producer->on_delivery != NULL;

    if (batch->count > 0) {
        if (has_tags) /* with many partitions, the batch has left the cache since its last record */
            __builtin_prefetch(&batch->tags[batch->count], 1);
        if (batch->size_bytes + nullable_bytes(record->value, record->value_bytes).length > batch->size_max)
            return false; /* before the batch grows in vain */
        needed = min_size(needed, batch->size_max);
    }
    if (needed > batch->capacity_bytes && !grow_batch_records(producer, batch, needed))
        return false;
    if (has_tags && (size_t)batch->count == batch->tag_capacity && !grow_batch_tags(producer, batch, bytes))
        return false;
    if (!encode_batch_record(batch, record, timestamp_ms))
        return false;
    if (has_tags)
        batch->tags[batch->count] = (struct batch_tag){tag, timestamp_ms};
    batch->count++;
    batch->size_bytes = record_batch_builder_size(batch->builder);
    batch->charged_bytes += charge_for_record(producer, bytes);
    producer->buffered_bytes += charge_for_record(producer, bytes);
    return true;
}

struct batch *producer_batch_start(struct pst_producer *producer, struct partition_queue *queue,
                                   const struct pst_record *record, void *tag)
{
    struct batch *batch = new_empty_batch(producer, &queue->queue, queue->topic_state->batch_bytes_max);

    if (batch == NULL)
        return NULL;
    if (!add_batch_record(producer, batch, record, tag)) {
        producer_batch_release(producer, batch);
        return NULL;
    }
    batch->created_us = client_now_us(producer->client);
    batch->wanted_partition = record->partition;
    return batch;
}

/* Nearly every record takes this path, so its calls are inlined. */
__attribute__((flatten)) struct batch *producer_batch_extend(struct pst_producer *producer,
                                                             struct partition_queue *queue,
                                                             const struct pst_record *record, void *tag)
{
    struct batch *last;

    if (list_is_empty(&queue->queue.waiting) || queue->partition == PST_PARTITION_ANY)
        return NULL;
    last = CONTAINER_OF(queue->queue.waiting.previous, struct batch, link);
    if (last->closed)
        return NULL;
    if (add_batch_record(producer, last, record, tag))
        return last;
    last->closed = true;
    queue->last_batch_bytes = last->size_bytes;
    if (queue->queue.waiting.next == &last->link) /* otherwise it cannot be sent yet */
        producer_wake(producer);
    return NULL;
}

void producer_batch_add_waiter(struct batch *batch, struct batch_waiter *waiter)
{
    waiter->index = batch->count - 1;
    waiter->next = batch->waiters;
    batch->waiters = waiter;
    batch->urgent = true;
}

/* ---- reading records back ---- */

static bool open_batch_records(struct batch_records *records)
{
    struct str bytes = records->batch->bytes;

    if (bytes.at == NULL && record_batch_builder_finish(records->batch->builder, &bytes) != PST_OK)
        return false;
    return record_walker_open(bytes.at, bytes.length, SIZE_MAX / 2, &records->walker) == PST_OK;
}

bool batch_records_get(struct batch_records *records, int32_t index, struct pst_record *ret)
{
    const struct partition_queue *queue = partition_queue_of(records->batch->queue);
    struct record *last = &records->last;
    struct record_header header;
    size_t count = 0;

    if (records->walker == NULL && !open_batch_records(records))
        return false;
    for (; records->read_count <= index; records->read_count++)
        if (record_walker_next(records->walker, last) != PST_OK)
            return false;
    for (struct str rest = last->raw_headers; record_header_next(&rest, &header); count++) {
        if (!ARRAY_RESERVE(records->headers, records->header_capacity, count + 1))
            return false;
        records->headers[count] =
            (struct pst_header){header.key.at, header.key.length, header.value.at, header.value.length};
    }
    *ret = (struct pst_record){
        .topic = queue->topic_state->name,
        .partition = queue->partition >= 0 ? queue->partition : records->batch->wanted_partition,
        .timestamp_ms = last->timestamp_ms == 0 ? PST_TIMESTAMP_EPOCH : last->timestamp_ms,
        .key = last->key.at,
        .key_bytes = last->key.length,
        .value = last->value.at,
        .value_bytes = last->value.length,
        .headers = records->headers,
        .header_count = count};
    return true;
}

void batch_records_close(struct batch_records *records)
{
    record_walker_close(records->walker);
    free(records->headers);
}

/* ---- splitting ---- */

/* Copies each record of the batch to parts[1] if `is_second` says so, and otherwise to parts[0]. */
static bool copy_to_parts(struct pst_producer *producer, const struct batch *whole, const bool *is_second,
                          struct batch *parts[2])
{
    struct batch_records records = {.batch = whole};
    struct pst_record record;
    bool is_copied = true;

    for (int32_t i = 0; i < whole->count && is_copied; i++)
        is_copied = batch_records_get(&records, i, &record) &&
                    add_batch_record(producer, parts[is_second[i]], &record,
                                     whole->tags == NULL ? NULL : whole->tags[i].tag);
    batch_records_close(&records);
    return is_copied;
}

static void share_waiters(struct batch *whole, const bool *is_second, struct batch *parts[2])
{
    while (whole->waiters != NULL) {
        struct batch_waiter *waiter = whole->waiters;
        bool side = is_second[waiter->index];
        int32_t index = 0;

        for (int32_t i = 0; i < waiter->index; i++)
            index += is_second[i] == side;
        whole->waiters = waiter->next;
        waiter->index = index;
        waiter->next = parts[side]->waiters;
        parts[side]->waiters = waiter;
    }
}

/* Replaces the batch with two that are in no queue yet.  They share its numbers and sequence numbers, of
 * which ret[0] gets the lower ones.  Returns false, and changes nothing, if memory runs out. */
static bool divide_batch(struct pst_producer *producer, struct batch *whole, const bool *is_second,
                         struct batch *ret[2])
{
    partition_queue_of(whole->queue)->last_batch_bytes = whole->size_bytes / 2;
    for (int i = 0; i < 2; i++)
        ret[i] = new_empty_batch(producer, whole->queue, SIZE_MAX);
    if (ret[0] == NULL || ret[1] == NULL || !copy_to_parts(producer, whole, is_second, ret)) {
        for (int i = 0; i < 2; i++)
            if (ret[i] != NULL)
                producer_batch_release(producer, ret[i]);
        return false;
    }
    for (int i = 2; i-- > 0;) {
        struct batch *part = ret[i];
        int32_t before = i == 0 ? 0 : ret[0]->count;

        part->number = whole->number + (uint64_t)before;
        part->created_us = whole->created_us;
        part->closed = part->is_part = true;
        part->may_be_written = whole->may_be_written;
        part->numbered = whole->numbered;
        part->identity = whole->identity;
        part->base_sequence = batch_queue_sequence_after(whole->base_sequence, before);
        list_insert_after(&whole->order, &part->order);
    }
    share_waiters(whole, is_second, ret);
    producer_batch_release(producer, whole);
    return true;
}

bool producer_batch_split(struct pst_producer *producer, struct batch *whole)
{
    bool *is_second = calloc((size_t)whole->count, sizeof *is_second), is_divided;
    struct batch *halves[2];

    if (is_second == NULL)
        return false;
    for (int32_t i = whole->count / 2; i < whole->count; i++)
        is_second[i] = true;
    is_divided = divide_batch(producer, whole, is_second, halves);
    free(is_second);
    for (int i = 0; i < 2 && is_divided; i++)
        batch_queue_requeue(halves[i]->queue, halves[i]);
    return is_divided;
}

struct batch *producer_batch_extract(struct pst_producer *producer, struct batch *whole,
                                     const bool *is_invalid)
{
    struct batch *parts[2];

    if (!divide_batch(producer, whole, is_invalid, parts))
        return NULL;
    batch_queue_requeue(parts[0]->queue, parts[0]);
    return parts[1];
}

/* ---- sending ---- */

/* Updates the header fields that change between attempts.  The records stay as they are. */
static void restamp(struct batch *batch)
{
    struct record_batch_header *header = (struct record_batch_header *)(uintptr_t)batch->bytes.at;
    uint8_t *bytes = (uint8_t *)header;

    if (!batch->numbered || ((int64_t)load_be64(&header->producer_id) == batch->identity.producer_id &&
                             (int16_t)load_be16(&header->producer_epoch) == batch->identity.epoch &&
                             (int32_t)load_be32(&header->base_sequence) == batch->base_sequence))
        return;
    store_be64(&header->producer_id, (uint64_t)batch->identity.producer_id);
    store_be16(&header->producer_epoch, (uint16_t)batch->identity.epoch);
    store_be32(&header->base_sequence, (uint32_t)batch->base_sequence);
    store_be32(&header->crc,
               crc32c(0, bytes + RECORD_BATCH_CRC_FROM, batch->bytes.length - RECORD_BATCH_CRC_FROM));
}

enum pst_status producer_batch_seal(struct pst_producer *producer, struct batch *batch)
{
    const struct pst_config *config = producer->client->config;
    enum pst_status status;

    if (batch->bytes.at != NULL) {
        restamp(batch);
        return PST_OK;
    }
    if (batch->numbered)
        record_batch_builder_set_producer(batch->builder, batch->identity.producer_id, batch->identity.epoch,
                                          batch->base_sequence);
    status = record_batch_builder_finish_in_place(
        batch->builder, (enum compress_codec)config->number[OPTION_COMPRESSION],
        config_compress_level(config), &producer->scratch, &batch->bytes);
    buf_reset_to(&producer->scratch, SCRATCH_BYTES_MAX);
    return status;
}
