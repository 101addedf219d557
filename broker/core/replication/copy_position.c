#include "broker/core/replication/copy_position.h"

#include "common/minmax.h"

#include <stdlib.h>

#define SEQUENCE_BITS 31
#define EPOCH_SHIFT   29 /* in a producer id; the partitions of a source stay below this bit */

/* The id for records without a leader epoch, before the mask is applied. */
static uint64_t first_copy_producer(const struct copy_source *source)
{
    return load_be64(source->topic_id.bytes + 8) + (uint64_t)source->partition;
}

bool copy_positions_share_batch(struct copy_position first, struct copy_position second)
{
    return first.leader_epoch == second.leader_epoch &&
           first.offset >> SEQUENCE_BITS == second.offset >> SEQUENCE_BITS;
}

void copy_position_write(struct record_batch_builder *builder, const struct copy_source *source,
                         struct copy_position last)
{
    uint64_t epochs = last.leader_epoch < 0 ? 0 : (uint64_t)last.leader_epoch + 1;
    uint64_t number = first_copy_producer(source) + (epochs << EPOCH_SHIFT);

    record_batch_builder_set_producer(
        builder, PRODUCER_IDS_PERMANENT | (int64_t)(number & PRODUCER_ID_OWN_MASK),
        (int16_t)(last.offset >> SEQUENCE_BITS),
        (int32_t)(last.offset & INT32_MAX) - (record_batch_builder_count(builder) - 1));
}

static int64_t last_copied_offset(const struct log_producer *producer)
{
    return producer->producer_epoch * (INT64_C(1) << SEQUENCE_BITS) + producer->last_sequence;
}

enum pst_status copy_position_read(struct partition *derived, const struct copy_source *source,
                                   int32_t epoch_max, struct copy_position *ret)
{
    struct log_producer *producers;
    unsigned count;
    enum pst_status status = partition_producers(derived, &producers, &count);

    if (status != PST_OK)
        return status;
    *ret = (struct copy_position){-1, -1};
    for (unsigned i = 0; i < count; i++) {
        const struct log_producer *one = &producers[i];
        uint64_t distance = ((uint64_t)one->producer_id - first_copy_producer(source)) & PRODUCER_ID_OWN_MASK;
        int64_t epoch = (int64_t)(distance >> EPOCH_SHIFT) - 1;

        if (one->producer_id >= PRODUCER_IDS_PERMANENT && one->producer_epoch >= 0 &&
            distance % (1u << EPOCH_SHIFT) == 0 && epoch >= ret->leader_epoch && epoch <= epoch_max)
            *ret = (struct copy_position){(int32_t)epoch, last_copied_offset(one)};
    }
    free(producers);
    return PST_OK;
}

/* For a producer of another topic, the result is a random number below 1 << EPOCH_SHIFT. */
static int32_t partition_of_copy_producer(int64_t producer_id, const struct uuid *topic_id)
{
    return (int32_t)(((uint64_t)producer_id - first_copy_producer(&(struct copy_source){*topic_id, 0})) %
                     (1u << EPOCH_SHIFT));
}

enum pst_status copy_position_find_newest(struct partition *derived, const struct copy_source *source,
                                          const struct uuid *other_id, int32_t partition_count,
                                          struct newest_copies *ret)
{
    struct log_producer *producers;
    unsigned count;
    enum pst_status status = partition_producers(derived, &producers, &count);

    if (status != PST_OK)
        return status;
    *ret = (struct newest_copies){
        .of_source = -1, .of_other_partitions = -1, .of_other_topics = -1, .offset_in_other_topic = -1};
    for (unsigned i = 0; i < count; i++) {
        int64_t id = producers[i].producer_id;
        int64_t index = min_i64(partition_of_copy_producer(id, &source->topic_id),
                                partition_of_copy_producer(id, other_id));
        int64_t *newest = index == source->partition ? &ret->of_source
                          : index < partition_count  ? &ret->of_other_partitions
                                                     : &ret->of_other_topics;

        if (id < PRODUCER_IDS_PERMANENT || producers[i].last_offset <= *newest)
            continue;
        *newest = producers[i].last_offset;
        if (newest == &ret->of_other_topics)
            ret->offset_in_other_topic = last_copied_offset(&producers[i]);
    }
    free(producers);
    return PST_OK;
}
