/* The parts of the core, as handlers see them. broker.c fills the struct, and it does not change while the
 * loops run. */
#ifndef PENSTOCK_BROKER_CORE_REQUEST_ENV_H
#define PENSTOCK_BROKER_CORE_REQUEST_ENV_H

#include "broker/core/request/hooks.h"
#include "common/os/clock.h"
#include "common/os/workers.h"

#include <stdint.h>

struct api_row;
struct authorizer;
struct call;
struct certificates;
struct copy_limits;
struct partition_table;
struct log_manager;
struct metadata;
struct broker_options;
struct coordinator;
struct deletion_records;
struct fetch_sessions;
struct health;
struct producer_ids;
struct listener_addresses;
struct logins;
struct quotas;
struct dir_moves;
struct peers;
struct add_partitions_manager;
struct shares;
struct services;
struct user_workers;

/* Counts the creations of topics with many partitions, which run in steps and finish in order. Control
 * thread. */
struct topic_creation_progress {
    uint64_t begun;
    uint64_t ended;
};

struct api_env {
    const struct clock *clock;
    struct workers *control;           /* one thread: applies metadata changes and their effects, in order */
    struct workers *workers;           /* blocking work of requests and logs */
    struct workers *syncers;           /* work that waits for a disk to sync */
    struct user_workers *user_workers; /* work whose length a user controls */
    struct certificates *certificates; /* of the TLS listeners */
    struct logins *logins;
    struct quotas *quotas;
    const struct authorizer *authorizer; /* NULL: every request is allowed */
    struct partition_table *partition_table;
    struct log_manager *logs;
    struct dir_moves *moves;
    const struct topic_creation_progress *creation;
    struct metadata *metadata;
    struct peers *peers;                       /* NULL on a standalone broker */
    struct broker_options *options;            /* the values in effect */
    const struct broker_options *file_options; /* from the file and the command line; control thread */
    struct fetch_sessions *fetch_sessions;
    struct producer_ids *producer_ids;
    struct coordinator *groups;
    struct coordinator *txns;
    struct shares *shares;
    struct deletion_records *deletions; /* NULL without a backup */
    struct add_partitions_manager *add_partitions_manager;
    struct copy_limits *copy_limits;             /* replication throttles; NULL on a standalone broker */
    const struct listener_addresses *advertised; /* indexed by listener */
    const struct container_network *container;   /* NULL unless options->has_two_hosts */
    struct api_loop **loops;                     /* indexed by loop_index */
    int32_t node_id;
    struct health *health;
    const struct services *services; /* see service.h */
    struct hooks hooks;
    const struct api_row *(*find_row)(int16_t api_key); /* dispatch_find, for the folders before its own */
    void (*dispatch)(struct call *call);                /* dispatch_call, likewise */
};

#endif
