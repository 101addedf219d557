/* Counts and deletes records by their offsets. A count goes up to the high watermark, and leaves out gaps.
 * Transaction markers count, and so do the records that compaction has removed.
 *
 * Thread: the sender's; the functions that take a client block. */
#ifndef PENSTOCK_PROTOCOL_OPS_RECORDS_RANGES_H
#define PENSTOCK_PROTOCOL_OPS_RECORDS_RANGES_H

#include "protocol/ops/sender.h"

#include "msg/list_offsets.h"
#include "msg/metadata.h"

#define RECORDS_UNKNOWN   (-1)
/* An operator may be freeing a full disk, so a plan does not wait long for a broker. */
#define PLAN_REQUEST_MS   5000
#define PLAN_RETRY_MS     1000
#define PLAN_DIGEST_BYTES 9 /* with the NUL */

/* What the leaders are asked. A response to the last four has Penstock's tagged fields of that name. */
enum range_step {
    STEP_START,
    STEP_END,
    STEP_CUT,
    STEP_DELETE,
    STEP_KEYS,
    STEP_BACKLOG,
    STEP_DELIVERY,
    STEP_UNREAD
};

struct records_client {
    struct request_sender *sender; /* needs `wait`, unless retry_ms is 0 */
    struct arena *arena;           /* has all results */
    int64_t retry_ms; /* how long a step looks for new leaders, and a deletion waits for replicas */
};

struct record_range {
    struct str topic;
    int32_t partition, leader;
    int64_t time_ms;        /* for `cut`; negative: none */
    enum kafka_error error; /* unless it is 0, the offsets are invalid, and later steps skip the partition */
    struct str refusal;     /* the broker's reason for the error, or null */
    int64_t start, end;
    int64_t cut;       /* the first record at or after time_ms, or else `end` */
    int64_t gaps_from; /* the leader need not report the gaps below this offset; also for STEP_UNREAD */
    /* The response to the last step, other than those for `start` and `cut`. */
    const struct list_offsets_response_partition_response *listed;

    /* private */
    const struct uuid *topic_id; /* may be NULL */
    bool is_pending, is_asked;
};

/* Describes one topic, or with a null name all that the user may see, sorted by name. The error of that one
 * topic is the result. */
MUST_CHECK enum kafka_error topics_look_up(const struct records_client *client, struct str name,
                                           struct metadata_response *ret);
bool topic_has_replica_on(const struct metadata_response_topic *topic, int32_t broker);
/* Returns the range of any partition number, without its offsets. */
struct record_range range_of_partition(const struct metadata_response_topic *topic, int32_t partition,
                                       int64_t time_ms);
/* Returns those of all partitions in their order, or NULL if the arena is full. */
struct record_range *ranges_of_topic(const struct records_client *client,
                                     const struct metadata_response_topic *topic, int64_t time_ms);

/* Takes one step for ranges without repeats, which only STEP_UNREAD allows. STEP_KEYS also sets `end`. */
void ranges_ask(const struct records_client *client, enum range_step step, struct record_range *ranges,
                size_t count);
/* These two take ranges without repeats. The first fills in the offsets. The second deletes the records
 * below `cut` in one topic, and sets `start`. */
void ranges_list(const struct records_client *client, struct record_range *ranges, size_t count);
void ranges_delete(const struct records_client *client, struct record_range *ranges, size_t count);
/* Returns the number of records below `offset`, or RECORDS_UNKNOWN. */
int64_t range_count(const struct record_range *range, int64_t offset);

/* Counts a topic's records, or unless age_ms is negative those that are older. May return RECORDS_UNKNOWN. */
int64_t topic_count_records(const struct records_client *client, const struct metadata_response_topic *topic,
                            int64_t age_ms);

static inline int64_t records_sum(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? RECORDS_UNKNOWN : a + b;
}

/* Adds a text and an amount to the digest of a plan. Producers go on while a user reads a plan, so only the
 * amount's power of two counts: an execution never deletes twice what its plan has shown. */
uint32_t plan_digest_add(uint32_t digest, struct str text, int64_t amount);

#endif
