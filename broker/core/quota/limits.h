/* The configured quotas, and the lookup of the one that applies to a client or an address.
 *
 * Names are stored as keyed hashes, because clients choose their own ids, of up to 32 KB.
 *
 * Threads: not thread-safe; the owner serializes the calls. */
#ifndef PENSTOCK_BROKER_CORE_QUOTA_LIMITS_H
#define PENSTOCK_BROKER_CORE_QUOTA_LIMITS_H

#include "broker/core/metadata/quotas.h"
#include "common/siphash.h"

#include <sys/socket.h>

enum quota_kind {
    QUOTA_PRODUCE,  /* producer_byte_rate */
    QUOTA_FETCH,    /* consumer_byte_rate */
    QUOTA_REQUEST,  /* request_percentage, in percent of one thread's time */
    QUOTA_MUTATION, /* controller_mutation_rate: partitions created and deleted */
    QUOTA_CONNECT,  /* connection_creation_rate, the only quota for addresses */
    QUOTA_KINDS,
};

/* The entity that a limit is set for, or whose usage is counted together. */
struct quota_entity {
    struct hash128 user; /* or the IP address, for an address quota */
    struct hash128 client_id;
};

struct quota_match {
    double limit; /* per second; 0 if there is no limit */
    struct quota_entity counted;
};

struct limits;

const char *quota_key(enum quota_kind kind); /* e.g. "producer_byte_rate" */

struct limits *limits_new(void); /* NULL if out of memory */
void limits_free(struct limits *limits);

/* Sets or removes a quota. Unknown kinds and entity types are ignored. After PST_NOMEM nothing has
 * changed. */
MUST_CHECK enum pst_status limits_set(struct limits *limits, const struct metadata_quota *quota, bool is_set);
/* Returns true if any entity has a limit of this kind. */
bool limits_has(const struct limits *limits, enum quota_kind kind);

struct hash128 limits_hash(const struct limits *limits, struct str name);
/* Finds the limit of each kind that applies to a client. */
void limits_of_client(const struct limits *limits, struct hash128 user, struct hash128 client_id,
                      struct quota_match ret[QUOTA_KINDS]);
/* Finds the limit that applies to a connection's source address. */
struct quota_match limits_of_address(const struct limits *limits, const struct sockaddr_storage *peer);

#endif
