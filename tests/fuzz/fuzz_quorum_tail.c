/* A sequence of controller responses to a broker that fetches the metadata log. Batches must come out in
 * order, exactly once and without gaps.
 *
 * Input: parts, each the body of a version 18 Fetch response. The target corrects the CRCs of their
 * batches. */
#include "broker/core/metadata/quorum_tail.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#define FETCH_VERSION      18
#define RESPONSE_BYTES_MAX (1u << 20)

static void check_committed(struct list *committed, int64_t *next_offset)
{
    LIST_FOR_EACH (link, committed) {
        const struct tail_batch *batch = CONTAINER_OF(link, struct tail_batch, link);

        BUG_ON(batch->info.base_offset != *next_offset || batch->info.last_offset < *next_offset);
        BUG_ON(!record_batch_crc_matches(batch->at, batch->info.size_bytes));
        *next_offset = batch->info.last_offset + 1;
    }
    tail_batches_free(committed);
}

/* Returns false if fetching ends here. */
static bool take_response(struct quorum_tail *tail, struct str body, int64_t *next_offset)
{
    struct frame_ref *frame = frame_ref_new(body.length);
    struct arena *arena = arena_new(RESPONSE_BYTES_MAX);
    enum tail_advice advice = TAIL_FAULT;
    struct snapshot_id snapshot = {-1, 0};
    struct fetch_response reply;
    struct wire_reader reader;
    struct list committed;

    BUG_ON(frame == NULL || arena == NULL);
    list_init(&committed);
    memcpy(frame->bytes, body.at, body.length);
    reader = wire_reader_of(frame->bytes, body.length);
    if (message_decode(&fetch_response_schema, FETCH_VERSION, &reader, arena, &reply) == PST_OK) {
        if (reply.responses_count > 0 && reply.responses[0].partitions_count > 0) {
            const struct wire_records *records = &reply.responses[0].partitions[0].records;

            if (records->length > 0)
                fuzz_seal_batches(frame->bytes + (records->at - frame->bytes), records->length);
        }
        advice = quorum_tail_take(tail, &reply, frame, &committed, &snapshot);
    }
    check_committed(&committed, next_offset);
    BUG_ON(tail->committed.offset != *next_offset || tail->end_offset < tail->committed.offset);
    if (advice == TAIL_SNAPSHOT) {
        BUG_ON(snapshot.offset < 0);
        quorum_tail_restart(tail, snapshot);
        *next_offset = snapshot.offset;
    }
    frame_ref_drop(frame);
    arena_free(arena);
    return advice != TAIL_FAULT && advice != TAIL_DIVERGED;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader parts = wire_reader_of(data, size);
    struct quorum_tail tail;
    int64_t next_offset = 0;
    struct str body;

    quorum_tail_init(&tail, (struct snapshot_id){0, 0});
    while (fuzz_next_part(&parts, &body) && take_response(&tail, body, &next_offset))
        ;
    quorum_tail_drop(&tail);
    return 0;
}
