/* The interface and the state of SASL mechanisms. */
#ifndef PENSTOCK_PROTOCOL_LINK_SASL_INTERNAL_H
#define PENSTOCK_PROTOCOL_LINK_SASL_INTERNAL_H

#include "common/auth/kerberos_login.h"
#include "common/auth/scram.h"
#include "protocol/link/sasl.h"

#include <pthread.h>

struct sasl_client_mechanism {
    const char *name;
    /* Appends the client's next message to `out`, or nothing if the authentication is complete.  The
     * second argument is the broker's last message, null at first.  Returns PST_AGAIN if `prepare` must
     * run before the next call.  After PST_DENIED and other errors, the state's `reason` says why.  Runs
     * on the reactor's thread, so it must not block or hash a password. */
    enum pst_status (*respond)(struct sasl_client *sasl, struct str challenge, struct buf *out);
    /* Does the slow work, on its own thread.  It takes less than a second, whatever the broker does, or else
     * `interrupt` ends it. */
    enum pst_status (*prepare)(struct sasl_client *sasl);
    void (*interrupt)(struct sasl_client *sasl); /* on the reactor's thread; may be NULL */
    void (*end)(struct sasl_client *sasl);       /* frees the mechanism's state, on any thread; may be NULL */
    const char *advice; /* added to the error when the broker rejects the credentials */
};

extern const struct sasl_client_mechanism sasl_client_plain, sasl_client_scram_256, sasl_client_scram_512,
    sasl_client_oauth, sasl_client_gssapi;

struct sasl_credentials {
    const struct sasl_client_mechanism *mechanism;
    char *user;
    char *password;
    struct token_source *tokens;
    char *extensions;
    struct kerberos_login *kerberos;
    _Atomic bool refused; /* a broker rejected the last token */
    _Atomic unsigned holders;

    /* The last password hash is cached, because all brokers of a cluster send the same salt. */
    pthread_mutex_t slow; /* held for a long time, by blocking tasks that hash or get a token */
    pthread_mutex_t lock;
    struct buf salt;
    int32_t iterations; /* 0 until a hash is cached */
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
};

struct sasl_client {
    struct sasl_credentials *credentials;
    struct sasl_link *link; /* NULL after the authentication has ended or was cancelled */
    _Atomic unsigned holders;
    struct blocking_task task;
    bool preparing;
    enum pst_status prepared;
    bool mechanism_accepted; /* SaslHandshake has succeeded */
    struct buf challenge;
    struct buf message; /* the client's next message */
    bool continues;     /* the message is sent even if it is empty */
    struct buf reason;
    int64_t lifetime_ms;

    /* used by the mechanism */
    unsigned step;
    struct scram_client scram;
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    bool hashed; /* `salted` is set */
    struct buf token;
    const char *user; /* borrowed from the credentials, token or ticket; NULL for OAUTHBEARER */
    const char *password;
    struct kerberos_ticket *ticket;
    struct gss_ctx_id_struct *gssapi;
    bool has_token; /* `token` is GSSAPI's next message */
    bool cancelled; /* guarded by the Kerberos login */
    char host[];
};

#endif
