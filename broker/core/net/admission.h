/* Connection limits, both broker-wide and per listener, counted as Apache Kafka counts them. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_NET_ADMISSION_H
#define PENSTOCK_BROKER_CORE_NET_ADMISSION_H

#include "common/meter/rate.h"
#include "common/os/clock.h"
#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

struct admission;

/* Overrides per_ip_max for the addresses of one host. */
struct ip_limit {
    const char *host; /* an address, or a name that is resolved once */
    uint32_t connections_max;
};

struct admission_limits {
    /* max.connections; counts all listeners, limits the unprivileged ones */
    uint32_t connections_max;
    uint32_t per_ip_max;              /* max.connections.per.ip */
    uint32_t per_second_max;          /* max.connection.creation.rate */
    const struct ip_limit *overrides; /* NULL keeps the current overrides */
    unsigned override_count;
};

/* Why a connection was closed. */
enum conn_close_cause {
    CONN_CAUSE_NONE,     /* still open */
    CONN_CAUSE_CLIENT,   /* the client closed it */
    CONN_CAUSE_IDLE,     /* connections.max.idle.ms */
    CONN_CAUSE_SLOW,     /* the client was too slow to read or to send */
    CONN_CAUSE_LIMIT,    /* max.connections */
    CONN_CAUSE_REFUSED,  /* authentication or TLS failed, or the request was not Kafka's protocol */
    CONN_CAUSE_OPERATOR, /* an operator closed it */
    CONN_CAUSE_ERROR,    /* the broker could not serve it */
    CONN_CAUSE_COUNT,
};

/* One listener's limits and counters. The listener owns it, zeroes it and sets the first four fields. */
struct gate {
    struct admission *admission; /* if NULL, there are no broker-wide or per-address limits */
    bool privileged;             /* inter-broker listener: exempt from the broker-wide limits */
    _Atomic uint32_t connections_max;
    _Atomic uint32_t per_second_max;
    /* maintained by admission.c */
    _Atomic uint32_t connections;
    _Atomic uint64_t opened; /* total, including closed connections */
    _Atomic uint64_t closed[CONN_CAUSE_COUNT];
    struct rate *rate;
};

/* Rates are measured over `window`. Accepting pauses for at most one of its samples. */
MUST_CHECK enum pst_status admission_new(const struct clock *clock, const struct rate_window *window,
                                         struct admission **ret);
void admission_free(struct admission *admission); /* accepts NULL */
/* May block on DNS. Returns PST_NOT_FOUND if an override's host does not resolve; *ret_unknown then names
 * it, and all other limits are applied. After PST_NOMEM nothing has changed. */
MUST_CHECK enum pst_status admission_set_limits(struct admission *admission,
                                                const struct admission_limits *limits,
                                                const char **ret_unknown);

MUST_CHECK enum pst_status gate_open(struct gate *gate);
void gate_close(struct gate *gate);
/* Returns true if the listener may accept another connection now. */
bool gate_has_room(const struct gate *gate);
/* Counts an accepted connection. Returns false, without counting it, if its address has too many. The
 * listener must not accept another connection for *ret_pause_ms. */
bool gate_enter(struct gate *gate, const struct sockaddr_storage *peer, int64_t *ret_pause_ms);
void gate_leave(struct gate *gate, const struct sockaddr_storage *peer,
                enum conn_close_cause cause); /* `gate` may be NULL. */
/* Returns true if max.connections is exceeded and this listener's connections must make room. Returns
 * false for NULL. */
bool gate_is_overrun(const struct gate *gate);

#endif
