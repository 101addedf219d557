/* A broker that knows little more than how to be careful: TLS, SASL and the two requests every client begins
 * with.  It listens on a free port of 127.0.0.1.  Test code: failures end the program. */
#ifndef PENSTOCK_TESTS_SUPPORT_GUARDED_BROKER_H
#define PENSTOCK_TESTS_SUPPORT_GUARDED_BROKER_H

#include "common/auth/tls.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

struct guarded_broker {
    struct tls_context *tls; /* NULL: it does not encrypt */
    const char *mechanism;   /* the only one; NULL: nobody logs in */
    const char *user;        /* with OAUTHBEARER: the token */
    const char *password;
    int64_t session_ms; /* 0: for ever */

    uint16_t port;            /* set by the start */
    _Atomic unsigned logins;  /* that went well */
    _Atomic unsigned sockets; /* accepted */

    /* its own */
    int listening;
    pthread_t accepting;
    struct guest *guests;
    struct guarded_broker *next;
};

/* The struct must live until guarded_brokers_stop(). */
void guarded_broker_start(struct guarded_broker *broker);

/* Ends all that were started, and their threads: a group's teardown, because OpenSSL is taken down when the
 * program ends, and must not be in use then. */
int guarded_brokers_stop(void **state);

#endif
