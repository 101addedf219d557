/* A connection to one broker.  It connects when there is something to send, negotiates API versions, sends
 * requests in order and matches the responses.
 *
 * Thread: the reactor's.  A channel outlives its connections.  When a connection breaks, every exchange on
 * it fails with LINK_ERR_TRANSPORT, and the next submit reconnects after a backoff.  A channel never sends
 * an exchange twice. */
#ifndef PENSTOCK_PROTOCOL_LINK_CHANNEL_H
#define PENSTOCK_PROTOCOL_LINK_CHANNEL_H

#include "common/auth/tls.h"
#include "protocol/link/exchange.h"
#include "protocol/link/reactor.h"
#include "protocol/link/sasl.h"

/* The largest response.  A fetch may request this much, and brokers do not truncate a large batch. */
#define RESPONSE_BYTES_MAX (INT32_MAX - 1)

struct link_settings {
    const char *client_id;  /* borrowed */
    int64_t setup_us;       /* timeout of the first attempt to connect; each failure doubles it */
    int64_t setup_max_us;   /* up to this limit */
    int64_t connect_us;     /* timeout of TCP's handshake with one address; 0: a part of setup_us */
    int64_t backoff_us;     /* first backoff between two attempts; each failure doubles it */
    int64_t backoff_max_us; /* up to this limit */
    int64_t request_us;     /* the connection is closed if a response takes longer */
    int64_t idle_us;        /* an idle connection is closed after this time; negative for never */
    int send_buffer_bytes;  /* of the socket; 0 or less for the system's default */
    int receive_buffer_bytes;
    bool no_hints;           /* error messages do not mention client settings */
    struct tls_context *tls; /* borrowed; NULL for plaintext */
    /* Replaces `tls` if certificates can be reloaded.  Returns a reference to the context for a new
     * connection. */
    struct tls_context *(*current_tls)(void *arg);
    void *current_tls_arg;
    struct sasl_credentials *credentials; /* borrowed; NULL without SASL */
};

struct link_stats {
    uint64_t open; /* connections that are ready now */
    uint64_t opened;
    uint64_t failed; /* attempts that failed, and connections that broke */
    uint64_t requests;
    uint64_t responses;
    uint64_t bytes_sent;
    uint64_t bytes_received;
    uint64_t response_us; /* the sum of the times from request to response */
    uint64_t throttled_us;
};

/* The state that one owner's channels share.  Set all fields before creating the first channel. */
struct channel_env {
    struct reactor *reactor;
    struct link_settings settings;
    /* Creates a new connection's transport, which owns the socket.  If NULL, the settings choose the
     * transport. */
    struct transport (*transport)(struct channel_env *env, int fd);
    uint64_t random; /* random state for backoff jitter; must not be 0 */
    /* Called when connecting fails or a connection breaks.  `text` gives the address and the reason.
     * After LINK_ERR_TLS or LINK_ERR_AUTHENTICATION, retrying is pointless until settings change on either
     * side.  failing_until_us is when the next attempt will end if it starts right after the backoff and
     * takes as long as this one.  It is 0 if the connection had been up. */
    void (*on_error)(struct channel_env *env, const char *address, int64_t failing_until_us, link_err_t code,
                     const char *text);
    /* Called when a connection is ready. */
    void (*on_up)(struct channel_env *env, const char *address);
    /* Called when a broker asks for a pause (KIP-219).  The channel then holds new requests, and postpones
     * the deadlines.  If NULL, channels ignore throttle times. */
    void (*on_throttle)(struct channel_env *env, const char *address, int32_t throttle_ms);
    /* Called before an exchange gets its response; may be NULL. */
    void (*on_response)(struct channel_env *env, const struct exchange *exchange,
                        const struct exchange_result *result);
    /* Called when more of a large response has arrived, but not all; may be NULL.  It may postpone the
     * exchange. */
    void (*on_progress)(struct exchange *exchange);
    struct link_stats stats; /* starts at zero */
};

struct channel;

/* Copies the host.  Returns NULL if memory runs out. */
struct channel *channel_new(struct channel_env *env, const char *host, uint16_t port);
/* Fails all its exchanges with LINK_ERR_CLOSED. */
void channel_free(struct channel *channel);

/* Connects, unless there already is a connection or the backoff has not passed. */
void channel_open(struct channel *channel);
/* Submits the exchanges that wait for the connection of `from` to `to` instead. */
void channel_hand_over(struct channel *from, struct channel *to);
/* Takes ownership of the exchange. */
void channel_submit(struct channel *channel, struct exchange *exchange);
/* Cancels an exchange that has no slices.  release() is still called, but done() is not. */
void channel_withdraw(struct channel *channel, struct exchange *exchange);
/* While a channel is in use, it does not close its connection for being idle. */
void channel_set_in_use(struct channel *channel, bool is_in_use);
/* Closes the connection, and fails its exchanges with `code`. */
void channel_break(struct channel *channel, link_err_t code, const char *why);

/* Sets the address of the next connection.  If memory runs out, the old address stays. */
void channel_move(struct channel *channel, const char *host, uint16_t port);
/* Like channel_move, but also closes a connection to a different address and resets the backoff.  Requests
 * in flight then fail with LINK_ERR_TRANSPORT. */
void channel_redirect(struct channel *channel, const char *host, uint16_t port);

/* Returns true if requests can be sent at once. */
bool channel_is_up(const struct channel *channel);
/* Returns true if the backoff after a failure has not passed yet. */
bool channel_is_backing_off(const struct channel *channel);
/* Returns the highest metadata.version that the node supports, which identifies its Kafka release, or 0 if
 * unknown. */
int16_t channel_metadata_version(const struct channel *channel);
/* Returns "host:port". */
const char *channel_address(const struct channel *channel);

#endif
