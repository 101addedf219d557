/* A replica's log without files: records, leader epochs (the real cache), and a page cache that a loss of
 * power empties. */
#ifndef PENSTOCK_TESTS_SIM_MODEL_LOG_H
#define PENSTOCK_TESTS_SIM_MODEL_LOG_H

#include "broker/log/files/epoch_cache.h"
#include "broker/partition/isr.h"
#include "tests/sim/dice.h"

#define MODEL_RECORDS_MAX 4096

struct model_record {
    int32_t epoch; /* of the leader that appended it */
    uint32_t value;
    uint64_t history; /* of it and all before it: equal where the logs are equal up to here */
};

struct model_log {
    int64_t start_offset;
    int64_t end_offset;
    int64_t synced_offset; /* safe below */
    struct model_record at[MODEL_RECORDS_MAX];
    struct epoch_cache *epochs;
};

void model_log_begin(struct model_log *log); /* empty, whatever was there */
void model_log_free(struct model_log *log);

/* The history up to `offset`, from the log's start to its end; 0: unknown, or nothing. */
uint64_t model_log_history(const struct model_log *log, int64_t offset);
/* A leader's record. */
void model_log_append(struct model_log *log, int32_t epoch, uint32_t value);
/* As a leader has sent it.  False: its history is not ours. */
bool model_log_append_copy(struct model_log *log, const struct model_record *record);
void model_log_lead(struct model_log *log, int32_t epoch); /* it begins at the end */
struct epoch_end model_log_epoch_end(const struct model_log *log, int32_t epoch);
void model_log_truncate(struct model_log *log, int64_t offset);
void model_log_restart(struct model_log *log, int64_t offset); /* nothing is left; it begins there */
void model_log_raise_start(struct model_log *log, int64_t offset);
/* What a start finds.  power_lost: not all that was not synced. */
void model_log_recover(struct model_log *log, bool power_lost, struct dice *dice);

#endif
