/* Writes jobs and dead letters as JSON, for the command line and the JSON API. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_OPS_QUEUE_JOB_FIELDS_H
#define PENSTOCK_PROTOCOL_OPS_QUEUE_JOB_FIELDS_H

#include "common/buf.h"
#include "protocol/ops/redrive/redrive_types.h"

/* Returns true for the headers that stand for the id and the delay of a job. */
bool is_queues_own_header(struct str name);
/* Appends the fields for the record's body, id, key and headers to an open object. */
void queue_job_put(struct buf *to, const struct record *record);

/* Returns the raw headers up to those of the dead letter itself, as many as fit into `bytes_max`. Sets
 * *is_cut if one does not fit. */
struct str dead_job_headers(const struct record *record, size_t bytes_max, bool *is_cut);
/* Writes fields into an open JSON object. `bytes_max` limits the body, the key, the reason and the headers,
 * each. */
void dead_job_put(const struct redrive_item *item, size_t bytes_max, struct buf *to);

#endif
