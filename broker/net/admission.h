/* Who may connect: limits on connections that all listeners share, and those of each one, as Apache Kafka
 * counts them.
 *
 * Threads: any. */
#ifndef PENSTOCK_BROKER_NET_ADMISSION_H
#define PENSTOCK_BROKER_NET_ADMISSION_H

#include "common/meter/rate.h"
#include "common/os/clock.h"
#include "common/status.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/socket.h>

struct admission;

/* Of connections from the host's addresses, in the place of per_ip_max. */
struct ip_limit {
    const char *host; /* an address, or a name that is looked up once */
    uint32_t connections_max;
};

struct admission_limits {
    uint32_t connections_max;         /* max.connections; counts all, binds those without privilege */
    uint32_t per_ip_max;              /* max.connections.per.ip */
    uint32_t per_second_max;          /* max.connection.creation.rate */
    const struct ip_limit *overrides; /* NULL: as before */
    unsigned override_count;
};

/* Why a connection has ended. */
enum conn_fate {
    CONN_FATE_OPEN,     /* it has not */
    CONN_FATE_CLIENT,   /* its client has left */
    CONN_FATE_IDLE,     /* connections.max.idle.ms */
    CONN_FATE_SLOW,     /* its client did not take, or send, what it had to */
    CONN_FATE_LIMIT,    /* max.connections */
    CONN_FATE_REFUSED,  /* no login, no encryption, or no request of Kafka's */
    CONN_FATE_OPERATOR, /* somebody closed it */
    CONN_FATE_ERROR,    /* it could not be served */
    CONN_FATE_COUNT,
};

/* One listener's part.  Zeroed at first; belongs to the listener, which fills these. */
struct gate {
    struct admission *admission; /* NULL: nothing is shared, and nothing counted for each address */
    bool privileged;             /* for other brokers: the limits that are shared do not hold for it */
    _Atomic uint32_t connections_max;
    _Atomic uint32_t per_second_max;
    /* admission's */
    _Atomic uint32_t connections;
    _Atomic uint64_t opened; /* connections that there were, or are */
    _Atomic uint64_t closed[CONN_FATE_COUNT];
    struct rate *rate;
};

/* Rates are measured over the window, whose length is also the longest that anybody has to wait for one. */
MUST_CHECK enum pst_status admission_new(const struct clock *clock, const struct rate_window *window,
                                         struct admission **ret);
void admission_free(struct admission *admission); /* NULL is fine */
/* May wait for a name server.  PST_NOT_FOUND: *ret_unknown (may be NULL) has no address, the others count;
 * PST_NOMEM: nothing has changed. */
MUST_CHECK enum pst_status admission_set_limits(struct admission *admission,
                                                const struct admission_limits *limits,
                                                const char **ret_unknown);

MUST_CHECK enum pst_status gate_open(struct gate *gate);
void gate_close(struct gate *gate);
/* Whether another connection may be accepted now. */
bool gate_has_room(const struct gate *gate);
/* One was accepted.  False: there are too many from its address; it is not counted.  *ret_pause_ms: for so
 * long no other one may be accepted. */
bool gate_enter(struct gate *gate, const struct sockaddr_storage *peer, int64_t *ret_pause_ms);
void gate_leave(struct gate *gate, const struct sockaddr_storage *peer,
                enum conn_fate fate); /* NULL is fine */
/* There are more than may be, and it is up to this gate's connections to make room.  NULL: never. */
bool gate_is_overrun(const struct gate *gate);

#endif
