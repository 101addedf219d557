/* Questions to the leader of a waiting partition about its scheduled records. They travel in tagged fields of
 * ListOffsets, and the leader keeps nothing between two of them. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_OPS_SCHEDULED_MESSAGES_H
#define PENSTOCK_PROTOCOL_OPS_SCHEDULED_MESSAGES_H

#include "msg/list_offsets.h"

#define SCHEDULED_VERSION       7 /* of ListOffsets */
#define SCHEDULED_RECORDS_MAX   500
#define SCHEDULED_KEY_BYTES_MAX 256 /* a longer key is cut */
#define SCHEDULED_END           INT64_MAX

enum scheduled_mode {
    SCHEDULED_LIST = 1, /* the undelivered records from an offset on */
    SCHEDULED_FIND,     /* one undelivered record, by id or offset */
    SCHEDULED_TRACE,    /* the same, or else the last such record in the log, with its outcome */
};

enum scheduled_state { SCHEDULED_WAITING, SCHEDULED_DELIVERING, SCHEDULED_DELIVERED, SCHEDULED_CANCELLED };

/* The elements of ScheduledCursor, which the asker sends back to continue. -1 means none. */
enum scheduled_cursor {
    CURSOR_NEXT,         /* the offset at which to go on, or SCHEDULED_END */
    CURSOR_RECORD,       /* where the traced record is stored, as far as the log was read */
    CURSOR_MOVED,        /* a copy of it that no progress record has confirmed yet */
    CURSOR_DELIVERED_MS, /* when it was delivered */
    CURSOR_LENGTH,
};

typedef struct list_offsets_response_scheduled_record scheduled_record;
/* `offset` is the high watermark. The leader knows all records below `scanned_offset`, and has applied the
 * changes below `applied_offset` that are in no transaction. */
typedef struct list_offsets_response_partition_response scheduled_answer;

#endif
