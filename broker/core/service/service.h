/* A service is an optional part of the broker. broker/services.c lists them, and
 * broker/services/README.md explains the order of the calls. */
#ifndef PENSTOCK_BROKER_CORE_SERVICE_SERVICE_H
#define PENSTOCK_BROKER_CORE_SERVICE_SERVICE_H

#include "broker/core/request/env.h"
#include "common/buf.h"

#define SERVICES_MAX 16

struct http_route;
struct log_env;
struct metadata_delta;
struct node_health;
struct socket_server;
struct store_health;

/* What a service gets while it starts. It may keep all pointers except `messages`. */
struct service_host {
    struct api_env *api;
    const struct log_env *log_env;
    struct socket_server *network;
    const char *metadata_dir; /* NULL before SERVICE_OPEN */
    struct buf *messages;     /* a step that fails appends a line "error: ..." */
};

/* The steps of the start. Each runs for all services, in the order of the table. */
enum service_start {
    SERVICE_CREATE,  /* main thread; the core has only its options, clock and health */
    SERVICE_OPEN,    /* control thread; the metadata is current, and no log is loaded */
    SERVICE_START,   /* control thread; the logs are open, and the leader epochs are settled */
    SERVICE_PREPARE, /* main thread; the loops take local requests, but no client is accepted */
    SERVICE_SERVE,   /* main thread; the broker serves clients */
    SERVICE_START_STEPS
};

/* The steps of the stop. Each runs on a thread that may block, in the reverse order of the table. All
 * except SERVICE_FLUSH also run after a failed start. */
enum service_stop {
    SERVICE_LEAVE, /* only in a cluster: the broker is about to hand over its leaderships */
    SERVICE_STOP,  /* the service ends its requests and writes; the whole core still runs */
    SERVICE_FLUSH, /* nothing writes to the logs any more */
    SERVICE_CLOSE, /* the service ends its use of the logs, the metadata and the core's pools */
    SERVICE_EXIT,  /* the core has stopped; the service ends its last threads */
    SERVICE_FREE,  /* no other thread runs */
    SERVICE_STOP_STEPS
};

/* Every function may be NULL. A service is in use once a step of the start has set its state. The functions
 * that take `void *state` run only then. */
struct service {
    /* Checks the options without opening a file or a port. The reason begins with the option's key. */
    enum pst_status (*check)(const struct broker_options *options, struct buf *reason);
    /* Reads the files that valid options name, for --check-config. Appends whole lines. */
    enum pst_status (*check_files)(const struct broker_options *options, struct buf *messages);

    /* These run before the broker starts and after it has stopped, also on a node without the broker role.
     * `default_dir` applies if log.dirs is empty. */
    enum pst_status (*start_node)(const struct broker_options *options, const char *default_dir,
                                  struct buf *messages);
    void (*stop_node)(void);

    enum pst_status (*start[SERVICE_START_STEPS])(const struct service_host *host, void **state);
    void (*stop[SERVICE_STOP_STEPS])(void *state);
    /* Whether SERVICE_FLUSH has left work undone, so that the stop fails. Thread: main, before SERVICE_FREE.
     */
    bool (*has_unfinished_work)(void *state);

    /* Logs the service's address when the daemon is ready. Thread: main. */
    void (*announce)(void *state);
    /* Runs about once a second, and must not block. Thread: main. */
    void (*tick)(void *state, const struct api_env *api);
    /* Thread: control. */
    void (*on_options)(void *state, const struct broker_options *options);
    /* Gets the current image after SERVICE_START, without a delta, and then every later one, even during the
     * stop. Thread: control. */
    void (*on_metadata)(void *state, const struct metadata_image *image, const struct metadata_delta *delta);

    /* Returns a static table, which the HTTP server serves. */
    const struct http_route *(*routes)(unsigned *ret_count);
    /* Appends the URLs of the schema registry, separated by commas, for a client that reaches this broker at
     * `host`. Thread: any. */
    void (*registry_urls)(const struct api_env *api, struct str host, struct buf *to);
    /* The next three run on any thread that may block briefly. Health has two parts, as
     * in DescribeLogDirs. */
    void (*node_health)(const struct api_env *api, struct node_health *health);
    void (*store_health)(const struct api_env *api, struct store_health *health);
    void (*metrics)(const struct api_env *api, struct buf *to);
};

/* The settings are in the row, so that a build without the service can refuse them. */
struct service_row {
    const char *name;              /* NULL ends the table */
    const struct service *service; /* &missing_service if this build lacks it */
    /* Lists with commas, or NULL. A setting asks for the service if it is set, and neither empty
     * nor false. */
    const char *options;
    const char *topic_settings;
    bool (*has_role)(const struct broker_options *options); /* process.roles asks for it; may be NULL */
    const char *cluster_topic; /* other brokers rely on this topic's leader to have the service; or NULL */
};

extern const struct service missing_service; /* has no functions */

/* The services of one broker. Only the steps of the start change it. */
struct services {
    const struct service_row *rows;
    void *states[SERVICES_MAX]; /* indexed like the rows */
};

#define FOR_EACH_SERVICE(row, rows) for (const struct service_row *row = (rows); row->name != NULL; row++)

/* Returns NULL if the service is not in use. Thread: any. */
void *service_state(const struct api_env *api, const char *name);
/* Returns the broker's table, which is empty if api->services is NULL. */
const struct service_row *service_rows(const struct api_env *api);

/* Ends with the first service that fails. */
MUST_CHECK enum pst_status services_start(struct services *services, enum service_start step,
                                          const struct service_host *host);
void services_stop(const struct services *services, enum service_stop step);
bool services_have_unfinished_work(const struct services *services);
void services_announce(const struct services *services);
void services_tick(const struct services *services, const struct api_env *api);
void services_apply_options(const struct services *services, const struct broker_options *options);
/* A metadata subscriber. `arg` is the struct services. */
void services_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta);

#endif
