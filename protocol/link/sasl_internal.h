/* What a mechanism sees of a login. */
#ifndef PENSTOCK_PROTOCOL_LINK_SASL_INTERNAL_H
#define PENSTOCK_PROTOCOL_LINK_SASL_INTERNAL_H

#include "common/auth/scram.h"
#include "protocol/link/sasl.h"

#include <pthread.h>

struct signin_mechanism {
    const char *name;
    /* Appends our next message to `out`; `heard` is the broker's last one, null at first.  Nothing appended:
     * all is said.  PST_AGAIN: `prepare`, then ask again.  PST_DENIED, ...: `signin->reason` says why.
     * Thread: the reactor's, so it neither waits nor hashes. */
    enum pst_status (*answer)(struct signin *signin, struct str heard, struct buf *out);
    /* What takes long.  Thread: one of its own. */
    enum pst_status (*prepare)(struct signin *signin);
    bool brief;         /* but less than a second, whatever the broker does */
    const char *advice; /* when the broker refuses us */
};

extern const struct signin_mechanism signin_plain, signin_scram_256, signin_scram_512, signin_oauth;

struct account {
    const struct signin_mechanism *mechanism;
    char *user;
    char *password;
    struct token_source *tokens;
    char *extensions;
    _Atomic bool refused; /* a broker did not take the last token */
    _Atomic unsigned holders;

    /* The last password hash: a cluster's brokers send all connections the same salt. */
    pthread_mutex_t slow; /* held for long, by asides only: one hashes, or gets a token */
    pthread_mutex_t lock;
    struct buf salt;
    int32_t iterations; /* 0: none yet */
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
};

struct signin {
    struct account *account;
    struct signin_line *line; /* NULL: forgotten */
    _Atomic unsigned holders;
    struct aside aside;
    bool preparing;
    enum pst_status prepared;
    bool introduced; /* the broker knows the mechanism */
    struct buf heard;
    struct buf message; /* ours, not sent yet */
    struct buf reason;
    int64_t lifetime_ms;

    /* the mechanism's */
    unsigned step;
    struct scram_client scram;
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    bool hashed; /* salted is set */
    struct buf token;
};

#endif
