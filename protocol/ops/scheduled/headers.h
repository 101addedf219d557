/* The record headers of delayed delivery (broker/services/relay/README.md). Numbers are decimal text. Thread:
 * any. */
#ifndef PENSTOCK_PROTOCOL_OPS_SCHEDULED_HEADERS_H
#define PENSTOCK_PROTOCOL_OPS_SCHEDULED_HEADERS_H

#include "common/uuid.h"

#define HEADER_DELIVER_AT       "penstock-deliver-at" /* ms since 1970 */
#define HEADER_DELAY_MS         "penstock-delay-ms"   /* after the record's timestamp */
#define HEADER_ID               "penstock-id"
#define HEADER_CANCEL           "penstock-cancel" /* the offset of a waiting record in the same partition */
#define HEADER_CANCEL_ID        "penstock-cancel-id"
#define HEADER_CANCEL_BELOW     "penstock-cancel-below" /* spares a record from this offset on */
#define HEADER_RESCHEDULE       "penstock-reschedule"   /* an offset, like that of HEADER_CANCEL */
#define HEADER_RESCHEDULE_ID    "penstock-reschedule-id"
/* The broker adds these. */
#define HEADER_ORIGIN           "penstock-origin"     /* "topic/partition/offset" */
#define HEADER_MOVED_FROM       "penstock-moved-from" /* "offset/timestamp" of the record as it was produced */
#define HEADER_TOPIC_ID         "penstock-topic-id" /* the topic to which the offset in another header belongs */

#define SCHEDULE_NUMBER_MAX     (INT64_MAX / 2)
#define SCHEDULE_ID_BYTES_MAX   255
/* A batch of one delivered record is at most this much larger than the record's key, value and headers. */
#define SCHEDULE_OVERHEAD_BYTES 512

enum schedule_action { SCHEDULE_DELIVER, SCHEDULE_CANCEL, SCHEDULE_RESCHEDULE };
enum schedule_time { SCHEDULE_DEFAULT, SCHEDULE_AT, SCHEDULE_DELAY };

/* The strings point into the headers. Numbers are at most SCHEDULE_NUMBER_MAX. */
struct record_schedule {
    enum schedule_action action;
    enum schedule_time time;
    int64_t time_ms;
    struct str id;        /* the record's own, or that of the record to change; null: none */
    int64_t offset;       /* of the record to change, or from HEADER_MOVED_FROM; -1: none */
    int64_t cancel_below; /* INT64_MAX without that header */
    int64_t moved_timestamp_ms;
    struct str topic_id;     /* null: none */
    bool has_unknown_header; /* its name begins like those above */
};

/* Reads the raw_headers of a struct record. Returns NULL, or a static text that says what is wrong. A wrong
 * header counts as absent, and so do headers that contradict each other. */
const char *schedule_read(struct str raw_headers, struct record_schedule *ret);
/* Returns the due time of a record with this timestamp, but at most SCHEDULE_NUMBER_MAX. */
int64_t schedule_due_ms(const struct record_schedule *schedule, int64_t timestamp_ms,
                        int64_t default_delay_ms);
/* Returns true if the record's HEADER_TOPIC_ID names this topic. */
bool schedule_is_of_topic(const struct record_schedule *schedule, const struct uuid *topic_id);
/* Returns true if the broker has written the record, to move a waiting record of this topic forward. */
bool schedule_is_moved(const struct record_schedule *schedule, const struct uuid *topic_id);

/* Returns the partition for a record that has an id and no key. */
int32_t schedule_partition_of_id(struct str id, int32_t partition_count);

/* Returns true for HEADER_ID, HEADER_CANCEL_ID and HEADER_RESCHEDULE_ID. */
bool schedule_header_has_id(struct str name);
/* Returns true for HEADER_CANCEL and HEADER_RESCHEDULE. */
bool schedule_header_names_offset(struct str name);
/* Returns true for the headers whose values mean something only in their own partition. */
bool schedule_header_is_local(struct str name);
/* Returns true for all headers above but HEADER_ID and HEADER_ORIGIN. */
bool schedule_header_is_instruction(struct str name);

#endif
