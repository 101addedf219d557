/* A fake broker on a free port of 127.0.0.1 that supports only TLS, SASL, ApiVersions and Metadata. Any
 * failure aborts the program. */
#ifndef PENSTOCK_TESTS_SUPPORT_GUARDED_BROKER_H
#define PENSTOCK_TESTS_SUPPORT_GUARDED_BROKER_H

#include "common/auth/tls.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct guarded_broker {
    struct tls_context *tls; /* NULL: plaintext */
    const char *mechanism;   /* the only SASL mechanism; NULL: no SASL */
    const char *user;        /* with OAUTHBEARER: the token */
    const char *password;
    int64_t session_ms; /* 0: the session never expires */

    uint16_t port;            /* set by guarded_broker_start */
    _Atomic unsigned logins;  /* successful authentications */
    _Atomic unsigned sockets; /* accepted */

    /* private */
    int listening;
    pthread_t accepting;
    struct guarded_connection *connections;
    struct guarded_broker *next;
};

/* The struct must live until guarded_brokers_stop(). */
void guarded_broker_start(struct guarded_broker *broker);

/* Stops all started brokers and joins their threads. Use it as the cmocka group teardown, because OpenSSL
 * shuts down at exit and must not be in use then. */
int guarded_brokers_stop(void **state);

#endif
