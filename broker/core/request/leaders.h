/* Requests about many partitions, which must go to their leaders. Groups the partitions by leader and by
 * topic, sends the requests at once through peer_calls.h, and matches the responses. Nothing is retried.
 *
 * Thread: any, except where a function blocks. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_LEADERS_H
#define PENSTOCK_BROKER_CORE_REQUEST_LEADERS_H

#include "broker/core/request/peer_calls.h"

struct leader_item {
    int32_t leader;
    int32_t partition;
    struct str topic; /* borrowed */
    int64_t variant;  /* items of different variants go into different requests */
    void *result;     /* for the callbacks */
};

struct leader_topic {
    struct str name;
    int32_t *partitions; /* ascending; a partition of several items is listed once */
    int32_t count;
};

/* The items of one leader and one variant. */
struct leader_request {
    const struct leader_item *items; /* sorted by topic and partition */
    size_t count;
    struct leader_topic *topics;
    int32_t topic_count;
};

struct leaders;

/* The parts that are specific to one API. */
struct leader_work {
    int16_t api_key;
    int16_t version;
    /* Fills `body`, a request struct with its defaults, from leaders->arena. Returns false if that
     * is full. */
    bool (*build)(struct leaders *leaders, const struct leader_request *request, void *body);
    /* Takes the result of one request, also if call->status says that it has failed. */
    void (*take)(struct leaders *leaders, const struct leader_request *request, const struct peer_call *call);
};

struct leaders {
    struct arena *arena; /* for the callbacks */

    /* private */
    const struct leader_work *work;
    struct buf items;
    struct leader_request *requests;
    struct peer_calls calls;
    void (*done)(void *arg);
    void *arg;
};

/* `user` is as in struct peer_calls. The caller must go on to leaders_run or leaders_send. */
void leaders_begin(struct leaders *leaders, const struct leader_work *work, const struct api_env *api,
                   const struct principal *user);
void leaders_add(struct leaders *leaders, const struct leader_item *item);
/* Blocks until all results are taken. Returns false, and sends nothing, if memory runs out. */
bool leaders_run(struct leaders *leaders);
/* Like leaders_run, but calls `done` at the end. `take` and `done` run on the peers thread or before this
 * function returns, and must not block. `done` may free *leaders. */
void leaders_send(struct leaders *leaders, void (*done)(void *arg), void *arg);

/* Returns the items of a partition that a response names, and their number in *ret_count, which may be 0. */
const struct leader_item *leader_items_of(const struct leader_request *request, struct str topic,
                                          int32_t partition, size_t *ret_count);

#endif
