/* Calls that the coordinators of groups and transactions answer: about one group or transactional id, or
 * several.
 *
 * Thread: begun on the call's loop, then handed from shard to shard. */
#ifndef PENSTOCK_BROKER_REQUEST_COORDINATOR_CALL_H
#define PENSTOCK_BROKER_REQUEST_COORDINATOR_CALL_H

#include "broker/coordinator/coordinator.h"
#include "broker/request/call.h"

typedef void (*shard_handler)(struct shard *shard, struct shard_request *request);

/* Runs the handler on the shard of the group, with the call's request as body, if the caller may do to the
 * group what the call's row says.  The handler answers a response of the call's API; `refuse` answers for a
 * request that was refused with an error code. */
void group_call(struct call *call, struct str group_id, shard_handler run,
                void (*refuse)(struct call *call, int16_t error));

/* The same with a body of the handler's own, a part of the request; `answered` makes the answer to the whole
 * of it from the shard's, which is valid during the call only, and ends with call_prepare. */
void group_call_in_part(struct call *call, struct str group_id, shard_handler run, const void *body,
                        void (*answered)(struct call *call, const void *response),
                        void (*refuse)(struct call *call, int16_t error));

/* As group_call with the coordinator of transactions, and a body of the handler's own.  `done` answers
 * when the handler has succeeded without an answer of its own; NULL: the handler always answers. */
void txn_call(struct call *call, struct str txn_id, shard_handler run, const void *body,
              void (*refuse)(struct call *call, int16_t error), api_handler done);

/* The error of a request that is refused for `error`: Kafka asks for the row's permission on the group or
 * transactional id first, group_call and txn_call after what the handler has asked for. */
int16_t call_first_error(const struct call *call, struct str id, int16_t error);

/* A call about several groups or transactional ids, or about all: one request after another, each to the
 * shard it concerns. */
struct call_series {
    struct shard_request request;
    struct call *call;
    struct coordinator *coordinator;
    int32_t index; /* of the current request */
    int32_t count;
    struct str id;     /* the group or transactional id the request is about; null: all of a partition */
    int32_t partition; /* of the coordinator's topic */
    const struct call_series_kind *kind;
    void *response; /* the kind's */
};

struct call_series_kind {
    /* Before each request: sets request.run and .body, and the id, or else the partition, it is about. */
    void (*prepare)(struct call_series *series);
    /* The shard's answer; valid during the call only. */
    void (*answered)(struct call_series *series, const void *response);
    /* The request was refused with this error, perhaps because the caller may not do to the id what the
     * call's row says. */
    void (*refused)(struct call_series *series, int16_t error);
    /* After the last request: answers the call. */
    void (*end)(struct call_series *series);
};

void group_series_begin(struct call *call, const struct call_series_kind *kind, int32_t count,
                        void *response);
void txn_series_begin(struct call *call, const struct call_series_kind *kind, int32_t count, void *response);
/* A deep copy of a message in the call's arena, made by encoding and decoding it.  False: out of memory. */
bool call_series_keep(struct call_series *series, const struct message_schema *schema, int16_t version,
                      const void *message, void *ret);

#endif
