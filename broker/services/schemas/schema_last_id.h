/* The highest id that this broker has seen in _schemas. A file in each log directory keeps it, so that the
 * broker notices when the topic has lost records, and does not give their ids to other schemas.
 *
 * Thread: one at a time, which may block. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_LAST_ID_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_SCHEMA_LAST_ID_H

#include "broker/core/request/env.h"

/* Starts zeroed except for `api`, and must outlive the jobs of api->syncers. */
struct schema_last_id {
    const struct api_env *api;
    _Atomic int32_t
        lost_id; /* the highest that the topic lacked at the last check, or 0; any thread may read it */

    /* private */
    bool was_read;
    _Atomic int32_t id;
    struct worker_job job;
};

/* Takes the highest id of the whole topic, and returns the highest that may be in use. Logs a loss. */
int32_t schema_last_id_check(struct schema_last_id *last, int32_t topic_last_id);
/* Notes a committed id, after the first check. The files follow in the background. */
void schema_last_id_raise(struct schema_last_id *last, int32_t id);
/* Waits until the files have the ids that were noted, or their disk has failed or stalled. Any thread that
 * may block, except a syncer. */
void schema_last_id_await_files(const struct schema_last_id *last);

#endif
