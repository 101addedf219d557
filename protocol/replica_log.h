/* Compares the logs of a partition's replicas, to find the most complete one. Brokers elect by this
 * comparison, and `penstock partitions elect` shows it. broker/core/partition/README.md explains why it is
 * safe.
 *
 * Pure functions; any thread. */
#ifndef PENSTOCK_PROTOCOL_REPLICA_LOG_H
#define PENSTOCK_PROTOCOL_REPLICA_LOG_H

#include <stdbool.h>
#include <stdint.h>

#define REPLICA_LOG_EPOCHS  8
#define REPLICA_LOG_VERSION 4 /* of OffsetForLeaderEpoch, whose tagged fields carry the logs */

enum election_type { ELECT_PREFERRED, ELECT_UNCLEAN }; /* of ElectLeaders */

struct replica_epoch {
    int32_t epoch;
    int64_t start_offset;
};

/* The end of one replica's log. */
struct replica_log {
    int64_t first_offset; /* the log start, or the end of oldest segments that are missing; -1: unknown */
    int64_t end_offset;
    int64_t high_watermark; /* after a crash, the checkpointed one */
    bool is_damaged;
    unsigned epoch_count;
    struct replica_epoch epochs[REPLICA_LOG_EPOCHS]; /* the last ones that have records, newest first */
};

enum replica_state {
    REPLICA_ABSENT,    /* its broker is fenced, or cannot use the log */
    REPLICA_SILENT,    /* its broker is not fenced, but has not described the log in this leader epoch */
    REPLICA_UNABLE,    /* its broker cannot describe logs: Apache Kafka */
    REPLICA_UNSETTLED, /* it has described its log, but may still be elected or follow a leader */
    REPLICA_WAITING,   /* it has described its log, which stays as it is until the next election */
};

struct replica_report {
    int32_t broker_id;
    enum replica_state state;
    struct replica_log log; /* if replica_is_described */
    bool is_covered; /* it is absent, but the asking replica has all that was committed before it left */
};

static inline bool replica_is_described(const struct replica_report *report)
{
    return report->state == REPLICA_UNSETTLED || report->state == REPLICA_WAITING;
}

/* Sets the state and the log from a broker's response. `topic` and `partition` are positions in it. */
struct offset_for_leader_epoch_response;
void replica_report_read(struct replica_report *report,
                         const struct offset_for_leader_epoch_response *response, int32_t topic,
                         int32_t partition);

/* Returns the leader epoch of the last record, or -1 if there is no record. */
int32_t replica_log_last_epoch(const struct replica_log *log);
/* Returns the epoch of the record just below `offset`, or -1 if that record is deleted or older than the
 * listed epochs. */
int32_t replica_log_epoch_below(const struct replica_log *log, int64_t offset);
/* Returns true if `log` begins with the log that ended at `offset` with a record of `epoch`. */
bool replica_log_reaches(const struct replica_log *log, int64_t offset, int32_t epoch);
/* Returns the number of offsets at the end of `log` that `leader` lacks or has with other records. */
int64_t replica_log_surplus(const struct replica_log *log, const struct replica_log *leader);
/* Returns the described replica with the most complete log, or NULL if none is described. Among equal logs
 * the broker `favored` wins, and then the first. */
const struct replica_report *replica_best(const struct replica_report *reports, unsigned count,
                                          int32_t favored);

#endif
