/* A channel as its two files see it: channel.c keeps a connection, channel_setup.c makes one. */
#ifndef PENSTOCK_PROTOCOL_LINK_CHANNEL_INTERNAL_H
#define PENSTOCK_PROTOCOL_LINK_CHANNEL_INTERNAL_H

#include "common/os/congestion.h"
#include "protocol/link/channel.h"
#include "protocol/link/resolver.h"
#include "protocol/link/tls_handshake.h"
#include "protocol/link/versions.h"

#define REQUEST_HEAD_MAX   (64u * 1024u * 1024u)
#define TROUBLE_TEXT_BYTES 256

enum channel_state {
    CHANNEL_DOWN,
    CHANNEL_RESOLVING,
    CHANNEL_CONNECTING,
    CHANNEL_SECURING,    /* TLS, aside: the handshake has the socket */
    CHANNEL_NEGOTIATING, /* ApiVersions */
    CHANNEL_SIGNING_IN,
    CHANNEL_UP,
};

struct channel {
    struct watch watch;
    struct transport transport; /* of watch.fd, while that is open */
    struct congestion congestion;
    struct timer timer; /* set-up deadline, back-off, request deadlines, next login, idle close */
    struct channel_env *env;
    char *host;
    char *address;
    uint16_t port;
    enum channel_state state;

    struct list waiting;  /* not encoded yet */
    struct list sending;  /* encoded, not wholly written */
    struct list awaiting; /* written */
    int32_t next_correlation_id;
    struct versions versions;

    struct resolution *resolution; /* under way; outlives an attempt, so that the next one can use it */
    struct addrinfo *addresses;
    struct addrinfo *next_address;
    struct handshake *handshake; /* under way */
    unsigned failures;           /* in a row */
    int64_t not_before_us;       /* back-off */
    int64_t setup_from_us;
    int64_t setup_by_us;
    int64_t last_used_us;
    bool heard; /* it has answered a request that is no part of setting up */

    struct signin *signin; /* under way */
    struct signin_line signin_line;
    bool signin_talks;       /* all other requests wait for its end */
    int64_t signin_again_us; /* before the broker ends the session; INT64_MAX: never */

    uint8_t *staging; /* bytes received and not yet parsed */
    size_t staged;
    struct frame_ref *frame; /* being received, too long for staging */
    size_t frame_have;
};

static inline const struct link_settings *settings_of(const struct channel *channel)
{
    return &channel->env->settings;
}

/* ---- channel.c ---- */

/* Closes the connection and fails what was sent on it.  Waiting requests fail too if it never came up. */
void channel_down(struct channel *channel, link_err_t code, const char *why);
void channel_close_socket(struct channel *channel);
/* Encodes and sends what may be sent now. */
void channel_flush(struct channel *channel);
/* The timer fires at due_us, or earlier. */
void channel_look_at(struct channel *channel, int64_t due_us);
void channel_set_timer(struct channel *channel);

/* ---- channel_setup.c ---- */

/* Connects, unless there is a connection or a reason to wait. */
void channel_open(struct channel *channel);
/* The socket is connected, or has failed to. */
void channel_connected(struct channel *channel);
/* The broker will end the session soon. */
void channel_sign_in_again(struct channel *channel);
void channel_drop_addresses(struct channel *channel);

#endif
