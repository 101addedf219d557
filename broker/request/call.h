/* One request being served: from its frame to its response.
 *
 * Owner: the loop of its connection.  A handler row says where it runs: API_ON_LOOP (must not block),
 * API_ON_CONTROL (the one control thread: may block, sees metadata changes in order) or API_ON_WORKER (may
 * block, any order).  While it runs elsewhere it is the handler's alone; call_respond brings it home from any
 * thread.
 *
 * Everything a call needs lives in its arena, until the response is handed to the connection.  For all rows
 * but those with API_IN_PLACE the frame is copied into the arena first, so views into the request live as
 * long as the call. */
#ifndef PENSTOCK_BROKER_REQUEST_CALL_H
#define PENSTOCK_BROKER_REQUEST_CALL_H

#include "broker/net/conn.h"
#include "broker/partition/partition.h"
#include "broker/quota/throttle.h"
#include "broker/request/env.h"
#include "broker/security/authorizer.h"
#include "common/arena.h"
#include "common/list.h"
#include "common/os/mailbox.h"
#include "common/os/workers.h"
#include "protocol/message.h"

#include <stdbool.h>
#include <stdint.h>

struct call;
struct session;

typedef void (*api_handler)(struct call *call);

enum api_place {
    API_ON_LOOP,
    API_ON_CONTROL,
    API_ON_WORKER,
};

enum api_flags {
    API_IN_PLACE = 1, /* decoded in the read buffer: the handler copies what must outlive it */
    API_OVERLAP = 2,  /* may be in progress together with others of its kind on one connection */
    API_FORWARDED =
        4, /* where there are controllers they serve it; the handler, if there is one, is not asked */
    API_CHECKED = 8, /* the handler is asked first, and forwards the rest itself */
};

/* One row of the dispatch table, which is also the row of the ApiVersions answer.
 *
 * `operation` on `resource` is what Kafka asks for before it serves the request; README.md says who asks.  A
 * caller who may do `instead` to the cluster does not need it; 0: nothing stands in for it. */
struct api_row {
    int16_t key;
    int16_t version_min;
    int16_t version_max;
    enum api_place place;
    unsigned flags;
    enum acl_operation operation;
    enum acl_resource resource;
    api_handler handler;
    enum acl_operation instead;
};

struct call {
    struct api_env *env;
    struct session *session;    /* NULL once the connection is gone (loop thread only) */
    struct loop *loop;          /* of its connection */
    struct response_slot *slot; /* NULL: no answer expected */
    struct arena *arena;
    struct principal *principal; /* the session's, referenced */
    const struct api_row *row;
    struct str frame; /* the whole request; not with API_IN_PLACE */
    void *request;    /* the generated struct of the row's request schema */
    void *state;      /* the handler's own, for steps that receive only the call; NULL at first */
    int16_t version;
    int32_t correlation_id;
    struct str client_id;       /* "" when null */
    uint16_t listener;          /* index of the listener the request came in by (advertised address) */
    char peer[CONN_PEER_BYTES]; /* "127.0.0.1:54321" */
    size_t request_bytes;       /* of its frame */
    int64_t begun_us;           /* from when on its time counts, by the monotonic clock */
    struct throttle throttle;   /* handlers count here what the caller uses up */
    bool exclusive;             /* no other call of its connection begins before it has ended */
    bool faultless;             /* the handler knows that its answer says no error: nobody looks for one */
    void (*on_response)(const struct call *call, const void *response); /* by call_respond; may be NULL */

    /* private to call.c */
    struct list link; /* of the session */
    struct mail mail;
    struct worker_job job;
    api_handler offloaded;
    struct partition *awaited; /* it is moving */
    struct partition_waiter arrival;
    _Atomic bool arrived;
    void (*cancel)(struct call *call);
    struct frame_memory *frame_memory; /* frame_bytes of it are this call's */
    size_t frame_bytes;
    struct buf bytes;
    struct response_slice *slices;
    unsigned slice_count;
    bool answered;
};

/* A response struct of the call's schema at its defaults. */
#define CALL_RESPONSE(type, name)                                                                            \
    struct type name;                                                                                        \
    message_init(&type##_schema, &name)

/* Encodes the response (a struct of the row's response schema) and sends it home.  Exactly once per call, any
 * thread; the call must not be touched afterwards.  An answer that cannot be encoded closes the connection
 * with a log line. */
void call_respond(struct call *call, const void *response);
/* The same in two steps, for an answer that has to wait for something (records on their way to the log):
 * encode now, any number of times (the last one counts), send home later. */
void call_prepare(struct call *call, const void *response);
void call_respond_prepared(struct call *call);
/* The same for answers with file slices: slices[i] belongs to the records field whose `external` is
 * &slices[i]. Loop thread only. */
void call_respond_slices(struct call *call, const void *response, struct response_slice *slices,
                         unsigned count);
/* No answer, by protocol (acks=0).  Loop thread only. */
void call_end_silently(struct call *call);
/* The request cannot be served: answers UNKNOWN_SERVER_ERROR, or closes the connection where a response has
 * no error of its own. */
void call_fail(struct call *call, const char *why);
/* The same with this error, and without a line in the log. */
void call_refuse(struct call *call, int16_t error);

/* ---- what the caller may use; any thread ---- */

/* KAFKA_NONE, or the authorization error that belongs to the resource. */
MUST_CHECK int16_t call_authorize(const struct call *call, enum acl_operation operation,
                                  enum acl_resource resource, struct str name);
/* For the "authorized operations" of an answer. */
int32_t call_operations(const struct call *call, enum acl_resource resource, struct str name);

/* How handlers get a partition, and the only way.  KAFKA_NONE: *ret is referenced, give it back with
 * partition_unref; TOPIC_AUTHORIZATION_FAILED, whether or not there is such a topic;
 * UNKNOWN_TOPIC_OR_PARTITION; NOT_LEADER_OR_FOLLOWER: only other brokers have it. */
MUST_CHECK int16_t call_partition(const struct call *call, enum acl_operation operation, struct str topic,
                                  int32_t index, struct partition **ret);
/* As call_partition; also UNKNOWN_TOPIC_ID: no topic has this id. */
MUST_CHECK int16_t call_partition_by_id(const struct call *call, enum acl_operation operation,
                                        const struct uuid *topic_id, int32_t index, struct partition **ret);

/* Loop thread: no later request of the connection begins before this call of an API_OVERLAP row has ended. */
void call_set_exclusive(struct call *call);

/* Runs handler(call) on another thread. */
void call_on_control(struct call *call, api_handler handler);
void call_on_worker(struct call *call, api_handler handler);
/* Brings the call back: handler(call) runs on its loop. */
void call_on_loop(struct call *call, api_handler handler);

/* Runs handler(call) on its loop once the partition, which is moving, takes appends again, or the connection
 * is gone (call->session).  Takes over the reference.  Loop thread. */
void call_after_move(struct call *call, struct partition *partition, api_handler handler);

/* Runs the row's handler on the thread that the row names.  Loop thread. */
void call_run(struct call *call);

/* Loop thread: cancel(call) runs if the connection closes while the call is parked on its loop.  It must let
 * go of everything (waiters, timers) and end with call_discard. */
void call_set_cancel(struct call *call, void (*cancel)(struct call *call));
void call_discard(struct call *call);

#endif
