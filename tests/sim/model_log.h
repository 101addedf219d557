/* A replica's log without files: records, the real leader epoch cache, and a page cache that a power loss
 * empties. */
#ifndef PENSTOCK_TESTS_SIM_MODEL_LOG_H
#define PENSTOCK_TESTS_SIM_MODEL_LOG_H

#include "broker/core/log/files/epoch_cache.h"
#include "broker/core/partition/isr.h"
#include "tests/sim/dice.h"

#define MODEL_RECORDS_MAX 4096

struct model_record {
    int32_t epoch; /* of the leader that appended it */
    uint32_t value;
    uint64_t history; /* hash of this and all earlier records; equal if the logs are equal up to here */
};

struct model_log {
    int64_t start_offset;
    int64_t end_offset;
    int64_t synced_offset; /* durable below this offset */
    int64_t syncing_end;   /* what the running round of a durable broker covers */
    struct model_record at[MODEL_RECORDS_MAX];
    struct epoch_cache *epochs;
};

void model_log_begin(struct model_log *log); /* empties the log */
void model_log_free(struct model_log *log);
void model_log_copy(struct model_log *to, const struct model_log *from);

/* Returns the history up to `offset`, which lies between the log's start and end; 0 if it is unknown or
 * empty. */
uint64_t model_log_history(const struct model_log *log, int64_t offset);
/* Appends a record as the leader. */
void model_log_append(struct model_log *log, int32_t epoch, uint32_t value);
/* Appends a record from the leader. Returns false if its history differs from this log's. */
bool model_log_append_copy(struct model_log *log, const struct model_record *record);
void model_log_become_leader(struct model_log *log, int32_t epoch); /* the epoch begins at the log end */
struct epoch_end model_log_epoch_end(const struct model_log *log, int32_t epoch);
void model_log_truncate(struct model_log *log, int64_t offset);
/* empties the log, which then begins at `offset` */
void model_log_restart(struct model_log *log, int64_t offset);
void model_log_raise_start(struct model_log *log, int64_t offset);
/* Ends the running round, and begins one for what has been appended since. */
void model_log_next_round(struct model_log *log);
/* Recovers the log at a start. With power_lost, some unsynced records may be missing. */
void model_log_recover(struct model_log *log, bool power_lost, struct dice *dice);

#endif
