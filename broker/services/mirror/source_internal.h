/* What source.c, which has the connections, shares with source_metadata.c and renewal.c. */
#ifndef PENSTOCK_BROKER_SERVICES_MIRROR_SOURCE_INTERNAL_H
#define PENSTOCK_BROKER_SERVICES_MIRROR_SOURCE_INTERNAL_H

#include "broker/services/mirror/source.h"
#include "broker/services/mirror/source_file.h"
#include "common/hashmap.h"

#include "msg/metadata.h"

#define SOURCE_TEXT_BYTES 512

/* One connection. It has an environment of its own, so that its callbacks can tell which one it is. */
struct source_link {
    struct channel_env env;
    struct channel *channel; /* NULL until the first request */
    struct mirror_source *source;
    uint64_t connection;
};

/* A broker or a bootstrap address. It stays until source_stop, because its channel may be in a callback. */
struct source_broker {
    int32_t id; /* SOURCE_ANY_BROKER for a bootstrap address */
    bool is_live;
    char *host;
    uint16_t port;
    struct source_link links[SOURCE_LANES];
};

struct mirror_source {
    struct reactor *reactor;
    struct source_file file; /* as at the start, except for what source_take_security replaces */
    bool is_stopped;

    /* source.c */
    struct source_broker **brokers; /* the bootstrap addresses come first */
    size_t broker_count;
    size_t preferred; /* the index of the broker that gets the requests for any broker */
    uint64_t connection_count;
    /* The TLS context and the credentials from before a renewal, until a connection with the new ones is up.
     * Otherwise both are NULL. */
    struct link_settings former;
    struct source_link trial; /* see source_try_newest_security */
    struct list calls;
    struct list failed_calls; /* whose on_response is still due */
    struct timer failure_timer;

    /* source_metadata.c */
    char own_cluster_id[SOURCE_TEXT_BYTES]; /* empty before source_start */
    char *cluster_id;
    char problem[SOURCE_TEXT_BYTES];
    unsigned failures; /* in a row */
    struct hashmap *topics;
    struct hashmap *wanted; /* the names that the next request asks for */
    struct list watchers;
    struct timer metadata_timer;
    int64_t list_at_us;    /* when all topics are listed next */
    int64_t not_before_us; /* the earliest time of the next request */
    uint64_t listing_count;
    bool is_asking;
    int64_t asked_us;
    struct source_request request;
    struct metadata_request body;
    struct arena *arena; /* of `body` */
};

/* Records a broker's address. Returns NULL if the address is invalid or memory runs out. */
struct source_broker *source_note_broker(struct mirror_source *source, int32_t id, struct str host,
                                         int32_t port);
/* Makes the next live broker or bootstrap address get the requests for any broker. */
void source_prefer_next(struct mirror_source *source);
/* Moves the TLS context and the credentials out of `renewed`, for all later connections and logins. */
void source_take_security(struct mirror_source *source, struct link_settings *renewed);
/* Open connections keep the former certificate. So while `is_wanted`, each call tries a connection of its own
 * with the newest one, whose success ends source->former. Not to be called from a channel's callback. */
void source_try_newest_security(struct mirror_source *source, bool is_wanted);

MUST_CHECK bool source_metadata_init(struct mirror_source *source);
void source_metadata_free(struct mirror_source *source);

#endif
