/* A call is one request being served, from its frame to its response.
 *
 * Owner: the loop of its connection. The API's row in the dispatch table says where the handler runs:
 * API_ON_LOOP (must not block), API_ON_CONTROL (the single control thread: may block, and sees metadata
 * changes in order) or API_ON_WORKER (may block, in any order). While a call runs on another thread, only
 * the handler may touch it. call_respond returns it to its loop from any thread.
 *
 * Everything a call needs lives in its arena until the response is handed to the connection. Unless the
 * row has API_IN_PLACE, the frame is first copied into the arena, so views into the request live as long
 * as the call. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_CALL_H
#define PENSTOCK_BROKER_CORE_REQUEST_CALL_H

#include "broker/core/net/conn.h"
#include "broker/core/partition/partition.h"
#include "broker/core/quota/throttle.h"
#include "broker/core/quota/user_workers.h"
#include "broker/core/request/env.h"
#include "broker/core/security/authorizer.h"
#include "common/arena.h"
#include "common/list.h"
#include "common/os/mailbox.h"
#include "common/os/workers.h"
#include "protocol/error_codes.h"
#include "protocol/message.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct session;

typedef void (*api_handler)(struct call *call);

enum api_executor {
    API_ON_LOOP,
    API_ON_CONTROL,
    API_ON_WORKER,
    API_ON_USER_WORKER, /* like API_ON_WORKER, for requests that any user can make long */
};

enum api_flags {
    API_IN_PLACE = 1,  /* decoded in the read buffer; the handler copies what it needs later */
    API_OVERLAP = 2,   /* may run alongside other API_OVERLAP requests of the same connection */
    API_FORWARDED = 4, /* in a cluster, goes to the controller; the handler is not called */
    API_CHECKED = 8,   /* the handler runs first, and forwards to the controller itself */
    API_AUDITED = 16,  /* makes a change that is logged, so it is refused while audit_is_blocked */
};

/* One row of the dispatch table. The ApiVersions response is built from the same rows.
 *
 * Kafka requires `operation` on `resource` before it serves the request; broker/core/api/README.md says where
 * that is checked. A principal that has `instead` on the cluster does not need that permission. `instead`
 * is 0 if there is no such alternative. */
struct api_row {
    int16_t key;
    int16_t version_min;
    int16_t version_max;
    enum api_executor executor;
    unsigned flags;
    enum acl_operation operation;
    enum acl_resource resource;
    api_handler handler;
    enum acl_operation instead;
};

struct call {
    struct api_env *env;
    struct session *session;    /* NULL once the connection is gone (loop thread only) */
    struct loop *loop;          /* the loop of its connection */
    struct response_slot *slot; /* NULL if no response is expected */
    struct arena *arena;
    struct principal *principal; /* the session's; the call holds a reference */
    const struct api_row *row;
    struct str frame; /* the whole request; not set with API_IN_PLACE */
    void *request;    /* the generated struct of the row's request schema */
    void *state;      /* the handler's state, for steps that receive only the call; initially NULL */
    int16_t version;
    int32_t correlation_id;
    struct str client_id; /* "" when null */
    /* index of the listener that received the request; selects the advertised address */
    uint16_t listener;
    char peer[CONN_PEER_BYTES];   /* "127.0.0.1:54321" */
    size_t request_bytes;         /* size of the frame */
    int64_t begun_us;             /* start of the request's measured time, on the monotonic clock */
    struct throttle throttle;     /* handlers record the client's quota usage here */
    bool exclusive;               /* no other call of its connection starts until this one has ended */
    _Atomic bool is_disconnected; /* tells other threads that `session` is NULL */
    /* set by a handler that knows its response has no error: skips the scan for errors */
    bool has_no_errors;
    /* called by call_respond; may be NULL */
    void (*on_response)(const struct call *call, const void *response);

    /* private to call.c */
    struct list link; /* in the session's list of calls */
    struct mail mail;
    struct worker_job job;
    struct user_job step;
    int64_t step_began_us; /* monotonic; 0 before the first step on a user worker */
    api_handler offloaded;
    struct partition *awaited; /* the moving partition that the call waits for */
    struct partition_waiter arrival;
    _Atomic bool arrived;
    void (*cancel)(struct call *call);
    struct frame_memory *frame_memory; /* the call has charged frame_bytes to it */
    size_t frame_bytes;
    struct buf bytes;
    struct response_slice *slices;
    unsigned slice_count;
    bool has_response;
};

/* Declares a response struct and sets its fields to the schema's defaults. */
#define CALL_RESPONSE(type, name)                                                                            \
    struct type name;                                                                                        \
    message_init(&type##_schema, &name)

/* Encodes the response (a struct of the row's response schema) and returns the call to its loop, which
 * sends it. Call it exactly once per call, from any thread, and do not touch the call afterwards. If the
 * response cannot be encoded, the error is logged and the connection is closed. */
void call_respond(struct call *call, const void *response);
/* call_respond in two steps, for a response that has to wait, for example until records are in the log.
 * call_prepare encodes and may be repeated (the last response wins); call_respond_prepared sends. */
void call_prepare(struct call *call, const void *response);
void call_respond_prepared(struct call *call);
/* call_respond for a response with file slices: slices[i] belongs to the records field whose `external` is
 * &slices[i]. Loop thread only. */
void call_respond_slices(struct call *call, const void *response, struct response_slice *slices,
                         unsigned count);
/* Ends a call that the protocol gives no response (acks=0). Loop thread only. */
void call_end_silently(struct call *call);
/* Logs why the request cannot be served and responds with UNKNOWN_SERVER_ERROR. Closes the connection
 * instead if the response has no top-level error code. */
void call_fail(struct call *call, const char *why);
/* Like call_fail, but with the given error and without logging. */
void call_refuse(struct call *call, enum kafka_error error);

/* ---- authorization; any thread ---- */

/* Returns KAFKA_NONE, the authorization error for this resource type, or KAFKA_BROKER_NOT_AVAILABLE while
 * call_cannot_be_audited. */
MUST_CHECK enum kafka_error call_authorize(const struct call *call, enum acl_operation operation,
                                           enum acl_resource resource, struct str name);
/* Returns the bit set for the "authorized operations" field of a response. */
int32_t call_operations(const struct call *call, enum acl_resource resource, struct str name);

/* Looks up a partition and authorizes the operation on its topic. Handlers get partitions in no other way.
 * Returns:
 * - KAFKA_NONE: *ret holds a reference; release it with partition_unref
 * - TOPIC_AUTHORIZATION_FAILED, whether or not the topic exists
 * - UNKNOWN_TOPIC_OR_PARTITION
 * - NOT_LEADER_OR_FOLLOWER: the partition exists, but not on this broker */
MUST_CHECK enum kafka_error call_partition(const struct call *call, enum acl_operation operation,
                                           struct str topic, int32_t index, struct partition **ret);
/* Like call_partition, but returns UNKNOWN_TOPIC_ID if no topic has this id. */
MUST_CHECK enum kafka_error call_partition_by_id(const struct call *call, enum acl_operation operation,
                                                 const struct uuid *topic_id, int32_t index,
                                                 struct partition **ret);

/* For a call of an API_OVERLAP row: holds back later requests of the connection until this call has ended.
 * Loop thread. */
void call_set_exclusive(struct call *call);
/* Undoes that before the call ends. Loop thread. */
void call_end_exclusive(struct call *call);

/* Runs handler(call) on another thread. */
void call_on_control(struct call *call, api_handler handler);
void call_on_worker(struct call *call, api_handler handler);
/* Runs handler(call) as one step in the user's turn (user_workers.h). Each step after the first waits while
 * the user is over the request quota. */
void call_on_user_worker(struct call *call, api_handler handler);
void call_on_user_worker_after(struct call *call, int32_t pause_ms, api_handler handler);
/* Whether the handler should leave the rest to another step. Always false before the first step. */
bool call_step_is_over(const struct call *call);
/* Returns the call to its loop and runs handler(call) there. */
void call_on_loop(struct call *call, api_handler handler);

/* Runs handler(call) on the call's loop once the suspended partition accepts appends again, even if the
 * connection has closed by then (call->session is NULL). Takes over the reference to the partition. Loop
 * thread. */
void call_after_resume(struct call *call, struct partition *partition, api_handler handler);

/* Runs the row's handler on the thread that the row names.  Loop thread. */
void call_run(struct call *call);

/* Arranges for cancel(call) to run if the connection closes while the call is parked on its loop. `cancel`
 * must release everything (waiters, timers) and finish with call_discard. Loop thread. */
void call_set_cancel(struct call *call, void (*cancel)(struct call *call));
void call_discard(struct call *call);

#endif
