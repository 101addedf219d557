#include "protocol/replica_log.h"

#include "protocol/error_codes.h"

#include "msg/offset_for_leader_epoch.h"

#define UNKNOWN_EPOCH (-1)

/* ---- reading a response ---- */

static void read_replica_log(struct replica_log *log,
                             const struct offset_for_leader_epoch_response_replica_log *from)
{
    *log = (struct replica_log){.first_offset = from->first_offset,
                                .end_offset = from->end_offset,
                                .high_watermark = from->high_watermark,
                                .is_damaged = from->is_damaged};
    for (int32_t i = 0; i < from->epochs_count && i < REPLICA_LOG_EPOCHS; i++)
        log->epochs[log->epoch_count++] =
            (struct replica_epoch){from->epochs[i].epoch, from->epochs[i].start_offset};
}

void replica_report_read(struct replica_report *report,
                         const struct offset_for_leader_epoch_response *response, int32_t topic,
                         int32_t partition)
{
    const struct offset_for_leader_epoch_response_epoch_end_offset *result;

    report->state = response->has_replica_logs ? REPLICA_SILENT : REPLICA_UNABLE;
    if (!response->has_replica_logs || topic >= response->topics_count ||
        partition >= response->topics[topic].partitions_count)
        return;
    result = &response->topics[topic].partitions[partition];
    if (result->error_code == KAFKA_KAFKA_STORAGE_ERROR)
        report->state = REPLICA_ABSENT;
    if (result->error_code != KAFKA_NONE || result->replica_log.high_watermark < 0 ||
        result->replica_log.end_offset < result->replica_log.high_watermark)
        return;
    report->state = result->replica_log.is_waiting ? REPLICA_WAITING : REPLICA_UNSETTLED;
    read_replica_log(&report->log, &result->replica_log);
}

/* ---- comparing ---- */

int32_t replica_log_last_epoch(const struct replica_log *log)
{
    return log->epoch_count == 0 ? UNKNOWN_EPOCH : log->epochs[0].epoch;
}

int32_t replica_log_epoch_below(const struct replica_log *log, int64_t offset)
{
    for (unsigned i = 0; i < log->epoch_count; i++) {
        if (log->epochs[i].start_offset < offset)
            return log->epochs[i].epoch;
    }
    return UNKNOWN_EPOCH;
}

/* Two logs that have a record of the same epoch at the same offset are equal up to it. A record of an
 * unknown epoch is old, and counts as equal. */
bool replica_log_reaches(const struct replica_log *log, int64_t offset, int32_t epoch)
{
    int32_t ours = replica_log_epoch_below(log, offset);

    return offset <= log->end_offset && (ours == epoch || ours == UNKNOWN_EPOCH || epoch == UNKNOWN_EPOCH);
}

static bool has_prefix_of(const struct replica_log *log, const struct replica_log *other, int64_t offset)
{
    return replica_log_reaches(log, offset, replica_log_epoch_below(other, offset));
}

int64_t replica_log_surplus(const struct replica_log *log, const struct replica_log *leader)
{
    int64_t shared = 0;

    /* The logs part where one of them ends, or where an epoch begins in one of them. */
    for (unsigned side = 0; side < 2; side++) {
        const struct replica_log *one = side == 0 ? log : leader;

        for (unsigned i = 0; i <= one->epoch_count; i++) {
            int64_t offset = i < one->epoch_count ? one->epochs[i].start_offset : one->end_offset;

            if (offset > shared && offset <= log->end_offset && has_prefix_of(leader, log, offset))
                shared = offset;
        }
    }
    return log->end_offset - shared;
}

/* What the high watermarks prove to be committed. */
struct committed_point {
    const struct replica_log *log; /* with the latest record below a high watermark; NULL: there is none */
    int64_t deleted_offset;        /* the highest high watermark that has no known record below it */
};

static bool has_later_commit(const struct replica_log *log, const struct replica_log *other)
{
    int32_t ours = replica_log_epoch_below(log, log->high_watermark),
            theirs = replica_log_epoch_below(other, other->high_watermark);

    return ours != theirs ? ours > theirs : log->high_watermark > other->high_watermark;
}

static struct committed_point find_committed_point(const struct replica_report *reports, unsigned count)
{
    struct committed_point point = {NULL, 0};

    for (unsigned i = 0; i < count; i++) {
        const struct replica_log *log = &reports[i].log;

        if (!replica_is_described(&reports[i]))
            continue;
        if (replica_log_epoch_below(log, log->high_watermark) == UNKNOWN_EPOCH) {
            if (log->high_watermark > point.deleted_offset)
                point.deleted_offset = log->high_watermark;
        } else if (point.log == NULL || has_later_commit(log, point.log)) {
            point.log = log;
        }
    }
    return point;
}

/* The criteria of the comparison, most important first. More is better. */
struct replica_rank {
    int64_t at[6];
};

static struct replica_rank rank_replica(const struct replica_report *report,
                                        const struct committed_point *committed, int32_t favored)
{
    const struct replica_log *log = &report->log;

    return (struct replica_rank){{
        log->end_offset >= committed->deleted_offset,
        committed->log == NULL || has_prefix_of(log, committed->log, committed->log->high_watermark),
        replica_log_last_epoch(log),
        log->end_offset,
        !log->is_damaged,
        report->broker_id == favored,
    }};
}

static bool is_higher_rank(const struct replica_rank *rank, const struct replica_rank *other)
{
    for (unsigned i = 0; i < sizeof rank->at / sizeof rank->at[0]; i++) {
        if (rank->at[i] != other->at[i])
            return rank->at[i] > other->at[i];
    }
    return false;
}

const struct replica_report *replica_best(const struct replica_report *reports, unsigned count,
                                          int32_t favored)
{
    const struct committed_point committed = find_committed_point(reports, count);
    const struct replica_report *best = NULL;
    struct replica_rank best_rank = {{0}};

    for (unsigned i = 0; i < count; i++) {
        struct replica_rank rank;

        if (!replica_is_described(&reports[i]))
            continue;
        rank = rank_replica(&reports[i], &committed, favored);
        if (best == NULL || is_higher_rank(&rank, &best_rank)) {
            best = &reports[i];
            best_rank = rank;
        }
    }
    return best;
}
