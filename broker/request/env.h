/* What the handlers work with; filled by broker.c, constant while loops run. */
#ifndef PENSTOCK_BROKER_REQUEST_ENV_H
#define PENSTOCK_BROKER_REQUEST_ENV_H

#include "common/os/clock.h"
#include "common/os/workers.h"

#include <stdint.h>

struct authorizer;
struct certificates;
struct copy_limits;
struct registry;
struct log_manager;
struct metadata;
struct broker_options;
struct coordinator;
struct fetch_sessions;
struct health;
struct producer_ids;
struct listener_addresses;
struct logins;
struct quotas;
struct replica_moves;
struct peers;
struct txn_desk;

/* Topics with many partitions, which are made bit by bit and in order.  Control thread. */
struct making_progress {
    uint64_t begun;
    uint64_t ended;
};

struct api_env {
    const struct clock *clock;
    struct workers *control; /* one thread: changes of metadata and what follows from them, in order */
    struct workers *workers; /* blocking work of requests and logs */
    struct workers *syncers; /* what waits until a disk has written */
    struct certificates *certificates; /* of the listeners that speak TLS */
    struct logins *logins;
    struct quotas *quotas;
    const struct authorizer *authorizer; /* NULL: everybody may do everything */
    struct registry *registry;
    struct log_manager *logs;
    struct replica_moves *moves;
    const struct making_progress *making;
    struct metadata *metadata;
    struct peers *peers;                       /* NULL: this broker is alone */
    struct broker_options *options;            /* in force */
    const struct broker_options *file_options; /* what file and command line say; control thread */
    struct fetch_sessions *fetch_sessions;
    struct producer_ids *producer_ids;
    struct coordinator *groups;
    struct coordinator *txns;
    struct txn_desk *txn_desk;
    struct copy_limits *copy_limits;             /* of replicas; NULL: this broker is alone */
    const struct listener_addresses *advertised; /* by index of the listener */
    struct api_loop **loops;                     /* per loop, by loop_index */
    int32_t node_id;
    struct health *health;
};

#endif
