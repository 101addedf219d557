/* Runs an operation on a current state, and commits its change. Thread: the handler's, which it blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_RUN_H
#define PENSTOCK_BROKER_SERVICES_SCHEMAS_REST_SCHEMA_RUN_H

#include "broker/services/schemas/rest/schema_call.h"

enum schema_operation_flag {
    OF_SUBJECT = 1, /* the path begins with a subject */
    BY_ID = 2,      /* a result from schema_store_recent is good enough */
    BY_NUMBER = 4,  /* without a leader, a numbered version may come from the last known state */
    BY_CONTENT = 8, /* the response has the id of the version that equals the body */
    COSTLY = 16,    /* no serializer sends it, so the request quota may refuse it */
    ALONE = 32,     /* no batch may contain it */
};

struct schema_operation {
    bool (*run)(struct schema_call *call);
    enum acl_operation permission; /* for the call's subject; may be ACL_NOTHING */
    unsigned flags;
};

/* The caller has set http, method, arena, values, query, begun_us and response. */
void schema_run(struct schema_call *call, const struct schema_operation *operation);
/* The first part of that. Returns false unless it has found an id that this broker knows. */
bool schema_run_from_memory(struct schema_call *call, const struct schema_operation *operation);
/* Only runs the operation on call->state, and leaves its change in call->records. */
void schema_run_in_batch(struct schema_call *call, const struct schema_operation *operation);

#endif
