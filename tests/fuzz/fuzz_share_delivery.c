/* The input is the body of a ShareFetch response, as the library's share consumer reads it. Each acquired
 * offset must get exactly one final acknowledgement, in ascending order, and no other offset may get one. */
#include "client/share/share_delivery.h"
#include "common/arena.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include "msg/share_fetch.h"

static void check_delivery_acks(struct share_delivery *delivery)
{
    const struct share_ack_range *ack;
    uint64_t unlisted = 0;
    struct buf acks;

    buf_init(&acks, SHARE_LIST_BYTES_MAX);
    delivery->returned = delivery->count;
    for (size_t i = 0; i < delivery->count; i++) {
        BUG_ON(share_delivery_find(delivery, delivery->records[i].message.record.offset) !=
               &delivery->records[i]);
        delivery->records[i].ack = (int8_t)(i / 2 % (PST_ACK_RENEW + 1));
    }
    share_delivery_list_acks(delivery, delivery->count, &acks);
    share_delivery_list_acks(delivery, delivery->count, &acks); /* adds nothing */
    for (size_t i = 0; i < delivery->range_count; i++)
        unlisted += (uint64_t)(delivery->ranges[i].last - delivery->ranges[i].first) + 1;
    ack = (const void *)acks.at;
    for (size_t i = 0; i < acks.length / sizeof *ack; i++) {
        BUG_ON(ack[i].last < ack[i].first || (i > 0 && ack[i].first <= ack[i - 1].last));
        BUG_ON(ack[i].type < SHARE_ACK_GAP || ack[i].type > PST_ACK_REJECT);
        unlisted -= (uint64_t)(ack[i].last - ack[i].first) + 1;
    }
    BUG_ON(unlisted != 0);
    buf_free(&acks);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct frame_ref *frame = frame_ref_new(size);
    struct arena *arena = arena_new(1u << 24);
    struct share_fetch_response response;
    struct wire_reader reader;

    BUG_ON(frame == NULL || arena == NULL);
    if (size > 0)
        memcpy(frame->bytes, data, size);
    reader = wire_reader_of(frame->bytes, size);
    if (message_decode(&share_fetch_response_schema, 2, &reader, arena, &response) != PST_OK)
        response.responses_count = 0;
    for (int32_t i = 0; i < response.responses_count; i++) {
        for (int32_t k = 0; k < response.responses[i].partitions_count; k++) {
            struct share_delivery *delivery = share_delivery_new(&response.responses[i].partitions[k], frame);

            if (delivery == NULL)
                continue;
            delivery->topic = "t";
            share_delivery_read(delivery, false, NULL);
            check_delivery_acks(delivery);
            share_delivery_free(delivery);
        }
    }
    arena_free(arena);
    frame_ref_drop(frame);
    return 0;
}
