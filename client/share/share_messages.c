#include "client/share/share_messages.h"

#include "msg/share_acknowledge.h"
#include "msg/share_fetch.h"

int share_target_compare(const void *a, const void *b)
{
    const struct share_target *left = a, *right = b;
    int order = memcmp(&left->topic_id, &right->topic_id, sizeof left->topic_id);

    return order != 0 ? order : (left->partition > right->partition) - (left->partition < right->partition);
}

bool share_targets_have(const struct buf *targets, const struct uuid *topic_id, int32_t partition)
{
    const struct share_target key = {*topic_id, partition};

    return targets->length > 0 &&
           bsearch(&key, targets->at, targets->length / sizeof key, sizeof key, share_target_compare) != NULL;
}

static bool fill_forgotten_targets(struct share_fetch_request *to, const struct buf *targets,
                                   const struct buf *before, struct arena *arena)
{
    const struct share_target *target = (const void *)before->at;
    size_t count = before->length / sizeof *target;
    struct share_fetch_request_forgotten_topic *topic = NULL;
    int32_t *partition = arena_array(arena, count, sizeof *partition);

    to->forgotten_topics_data = arena_array(arena, count, sizeof *topic);
    if (to->forgotten_topics_data == NULL || partition == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (share_targets_have(targets, &target[i].topic_id, target[i].partition))
            continue;
        if (topic == NULL || !uuid_equal(&topic->topic_id, &target[i].topic_id)) {
            topic = &to->forgotten_topics_data[to->forgotten_topics_data_count++];
            *topic = (struct share_fetch_request_forgotten_topic){target[i].topic_id, partition, 0};
        }
        *partition++ = target[i].partition;
        topic->partitions_count++;
    }
    return true;
}

bool share_fetch_fill(struct share_fetch_request *to, const struct buf *targets, const struct buf *before,
                      const struct buf *acks, struct arena *arena)
{
    const struct share_target *target = (const void *)targets->at;
    struct share_ack_range *ack = (void *)acks->at;
    size_t count = targets->length / sizeof *target, acks_left = acks->length / sizeof *ack;
    struct share_fetch_request_fetch_topic *topic = NULL;
    struct share_fetch_request_fetch_partition *partition = arena_array(arena, count, sizeof *partition);
    struct share_fetch_request_acknowledgement_batch *batch = arena_array(arena, acks_left, sizeof *batch);

    to->topics = arena_array(arena, count, sizeof *topic);
    if (to->topics == NULL || partition == NULL || batch == NULL)
        return false;
    for (size_t i = 0; i < count; i++, partition++) {
        if (topic == NULL || !uuid_equal(&topic->topic_id, &target[i].topic_id)) {
            topic = &to->topics[to->topics_count++];
            *topic = (struct share_fetch_request_fetch_topic){target[i].topic_id, partition, 0};
        }
        topic->partitions_count++;
        partition->partition_index = target[i].partition;
        partition->acknowledgement_batches = batch;
        for (; acks_left > 0 && ack->partition == target[i].partition &&
               uuid_equal(&ack->topic_id, &topic->topic_id);
             acks_left--, ack++) {
            *batch++ = (struct share_fetch_request_acknowledgement_batch){.first_offset = ack->first,
                                                                          .last_offset = ack->last,
                                                                          .acknowledge_types = &ack->type,
                                                                          .acknowledge_types_count = 1};
            partition->acknowledgement_batches_count++;
        }
    }
    return fill_forgotten_targets(to, targets, before, arena);
}

bool share_acknowledge_fill(struct share_acknowledge_request *to, const struct buf *acks, struct arena *arena)
{
    struct share_ack_range *ack = (void *)acks->at;
    size_t count = acks->length / sizeof *ack;
    struct share_acknowledge_request_acknowledge_topic *topic = NULL;
    struct share_acknowledge_request_acknowledge_partition *partition = NULL;
    struct share_acknowledge_request_acknowledge_partition *next = arena_array(arena, count, sizeof *next);
    struct share_acknowledge_request_acknowledgement_batch *batch = arena_array(arena, count, sizeof *batch);

    to->topics = arena_array(arena, count, sizeof *topic);
    if (to->topics == NULL || next == NULL || batch == NULL)
        return false;
    for (size_t i = 0; i < count; i++) {
        if (topic == NULL || !uuid_equal(&topic->topic_id, &ack[i].topic_id)) {
            topic = &to->topics[to->topics_count++];
            *topic = (struct share_acknowledge_request_acknowledge_topic){ack[i].topic_id, next, 0};
            partition = NULL;
        }
        if (partition == NULL || partition->partition_index != ack[i].partition) {
            partition = next++;
            *partition =
                (struct share_acknowledge_request_acknowledge_partition){ack[i].partition, &batch[i], 0};
            topic->partitions_count++;
        }
        batch[i] = (struct share_acknowledge_request_acknowledgement_batch){.first_offset = ack[i].first,
                                                                            .last_offset = ack[i].last,
                                                                            .acknowledge_types = &ack[i].type,
                                                                            .acknowledge_types_count = 1};
        partition->acknowledgement_batches_count++;
        to->is_renew_ack |= ack[i].type == PST_ACK_RENEW;
    }
    return true;
}
