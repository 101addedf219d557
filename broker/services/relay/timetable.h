/* The waiting records of one partition, as read from its log. Thread: the owner; the functions may block.
 *
 * Errors are those of batch_reader.h, and PST_UNSUPPORTED for a progress record of a later version. After any
 * but PST_AGAIN, PST_BUSY and PST_TIMEOUT the timetable can only be freed. */
#ifndef PENSTOCK_BROKER_SERVICES_RELAY_TIMETABLE_H
#define PENSTOCK_BROKER_SERVICES_RELAY_TIMETABLE_H

#include "broker/core/partition/batch_reader.h"
#include "broker/core/partition/partition_log.h"
#include "broker/services/relay/progress.h"
#include "broker/services/relay/waiting_records.h"

struct timetable {
    int64_t default_delay_ms;
    int64_t load_end;           /* the log end offset when loading began */
    struct relay_progress last; /* the last progress record before that; its `offsets` are malloc'ed */
    int64_t last_offset;        /* its offset; -1: there is none */
    int64_t scanned;            /* the records below this offset have been entered */
    int64_t scanned_bytes;      /* counts up; the owner may reset it */
    int64_t previewed;          /* the changes outside of transactions below this offset have been applied */
    int64_t unsettled_end; /* until the scan is here, a due time may be one that a later record changes */
    struct waiting_records records;
    struct offset_set unconfirmed; /* moved records that a progress record must name before the floor rises */

    /* private */
    bool is_replaying; /* false: the last progress record is being searched, backwards in growing ranges */
    int64_t range_from;
    int64_t range_to;
    int64_t cursor;
    struct offset_set announced;    /* by the progress records below load_end */
    struct offset_set confirmed;    /* by the same: moved records */
    int64_t first_previewed_change; /* no previewed change is below it; INT64_MAX: there is none */
};

/* Call timetable_free even after a failure. */
MUST_CHECK enum pst_status timetable_open(struct timetable *table, const struct log_hold *log,
                                          const struct file_ops *files, int64_t default_delay_ms);
void timetable_free(struct timetable *table);

/* Reads one slice in search of progress records, and sets *ret_is_done after the last. */
MUST_CHECK enum pst_status timetable_load(struct timetable *table, int64_t log_start,
                                          struct batch_reader *reader, bool *ret_is_done);
/* After loading: enters the records of one slice below `end_offset`, which is not above the last stable
 * offset. */
MUST_CHECK enum pst_status timetable_scan(struct timetable *table, int64_t log_start,
                                          struct batch_reader *reader, int64_t end_offset);
/* After the scan has stopped at an open transaction: applies the changes in one slice behind it, below
 * `end_offset`, which is not above the high watermark. */
MUST_CHECK enum pst_status timetable_preview(struct timetable *table, int64_t log_start,
                                             struct batch_reader *reader, int64_t end_offset);

#endif
