/* Calls that the group or transaction coordinator serves, for one or several groups or transactional ids.
 *
 * Thread: a call starts on its loop and is then handed from shard to shard. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_COORDINATOR_CALL_H
#define PENSTOCK_BROKER_CORE_REQUEST_COORDINATOR_CALL_H

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/request/call.h"
#include "protocol/error_codes.h"

typedef void (*shard_handler)(struct shard *shard, struct shard_request *request);

/* Authorizes the row's operation on the group, then runs `run` on the group's shard with the call's
 * request as the body. `run` responds with a response struct of the call's API. If the request fails with
 * an error code instead, `refuse` sends the response. */
void group_call(struct call *call, struct str group_id, shard_handler run,
                void (*refuse)(struct call *call, enum kafka_error error));

/* Like group_call, but the body is a part of the request that the handler has selected. The callback after
 * `body` builds the complete response from the shard's response, which is valid only during the callback,
 * and finishes with call_prepare. */
void group_call_in_part(struct call *call, struct str group_id, shard_handler run, const void *body,
                        void (*on_response)(struct call *call, const void *response),
                        void (*refuse)(struct call *call, enum kafka_error error));

/* Like group_call_in_part, but `done` sends the response once the shard's records are stored. */
void group_call_then(struct call *call, struct str group_id, shard_handler run, const void *body,
                     void (*on_response)(struct call *call, const void *response),
                     void (*refuse)(struct call *call, enum kafka_error error), api_handler done);

/* Like group_call, for the transaction coordinator and with a body that the handler supplies. `done` sends
 * the response once `run` has succeeded without producing one; it is NULL if `run` always produces one. */
void txn_call(struct call *call, struct str txn_id, shard_handler run, const void *body,
              void (*refuse)(struct call *call, enum kafka_error error), api_handler done);

/* Returns the error code for a request that the handler rejects with `error`. Kafka checks the row's
 * permission on the group or transactional id first, whereas group_call and txn_call check it after the
 * handler's own checks. So a missing permission on `id` takes precedence here. */
enum kafka_error call_first_error(const struct call *call, struct str id, enum kafka_error error);

/* A call about several or all groups or transactional ids. It sends one request at a time, each to the
 * shard concerned. */
struct call_series {
    struct shard_request request;
    struct call *call;
    struct coordinator *coordinator;
    int32_t index; /* of the current request */
    int32_t count;
    struct str id;     /* the request's group or transactional id; null: all ids of `partition` */
    int32_t partition; /* of the coordinator's topic */
    const struct call_series_kind *kind;
    void *response; /* passed through to the callbacks of `kind` */
};

struct call_series_kind {
    /* Called before each request. Sets request.run, request.body, and either `id` or `partition`. */
    void (*prepare)(struct call_series *series);
    /* Receives the shard's response, which is valid only during the callback. */
    void (*on_response)(struct call_series *series, const void *response);
    /* Called if the request failed, for example because the principal lacks the row's permission on the
     * id. */
    void (*refused)(struct call_series *series, enum kafka_error error);
    /* Called after the last request; sends the call's response. */
    void (*end)(struct call_series *series);
};

void group_series_begin(struct call *call, const struct call_series_kind *kind, int32_t count,
                        void *response);
void txn_series_begin(struct call *call, const struct call_series_kind *kind, int32_t count, void *response);

#endif
