/* The topic that dead letters go back to: its originals, and the batches that a redrive appends.
 * Errors and threads are as in requests.h. */
#ifndef PENSTOCK_PROTOCOL_OPS_REDRIVE_TARGET_H
#define PENSTOCK_PROTOCOL_OPS_REDRIVE_TARGET_H

#include "protocol/error_codes.h"
#include "protocol/ops/redrive/fetch_cursor.h"
#include "protocol/ops/redrive/progress.h"
#include "protocol/record_batch_builder.h"

struct redrive_target {
    struct redrive_client *client;
    struct routed_topic topic;
    struct fetch_cursor cursor;
    struct target_partition {
        int64_t start;    /* the offsets below it are known to be deleted */
        int64_t end;      /* the high watermark when it was last requested */
        int32_t sequence; /* of the next batch */
    } * partitions;
    int64_t producer_id; /* NO_PRODUCER_ID: the next batch gets a new one */
    int16_t producer_epoch;
};

/* The caller frees target->cursor in any case. */
bool target_open(struct redrive_target *target, struct redrive_client *client, struct str name);

/* Puts target->cursor at the item's original. Returns PST_EOF if that is gone, and otherwise as
 * the cursor. */
MUST_CHECK enum pst_status target_read_original(struct redrive_target *target,
                                                const struct redrive_item *item);

/* Fills in the fields that identify a new batch of `count` records for batch->partition. */
bool target_identify_batch(struct redrive_target *target, int32_t count, struct pending_batch *batch);

struct append_outcome {
    enum kafka_error error;
    bool is_refused; /* the last attempt has certainly appended nothing */
    bool was_retried;
    int32_t throttle_ms;
};

/* Finishes and appends the batch. Unlike the other functions, it leaves the result alone. */
struct append_outcome target_append(struct redrive_target *target, const struct pending_batch *batch,
                                    struct record_batch_builder *builder);

enum batch_arrival {
    ARRIVAL_FOUND,
    ARRIVAL_ABSENT,
    ARRIVAL_UNKNOWN, /* offsets that it could have had are gone */
};

bool target_search_batch(struct redrive_target *target, const struct pending_batch *batch,
                         enum batch_arrival *ret);

#endif
