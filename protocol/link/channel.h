/* A connection to one broker: connects when there is something to send, agrees on versions, sends requests in
 * order and matches the answers.
 *
 * Thread: the reactor's.  A channel outlives its connections.  When one breaks, every exchange on it ends
 * with LINK_ERR_TRANSPORT; the next submit connects again, after a pause.  A channel never sends an exchange
 * twice. */
#ifndef PENSTOCK_PROTOCOL_LINK_CHANNEL_H
#define PENSTOCK_PROTOCOL_LINK_CHANNEL_H

#include "common/auth/tls.h"
#include "protocol/link/exchange.h"
#include "protocol/link/reactor.h"
#include "protocol/link/sasl.h"

/* The longest answer.  A fetch may ask for this much, and a large batch is not cut. */
#define RESPONSE_BYTES_MAX (INT32_MAX - 1)

struct link_settings {
    const char *client_id;  /* borrowed */
    int64_t setup_us;       /* the first attempt to connect may take so long; each failure doubles it */
    int64_t setup_max_us;   /* up to this */
    int64_t backoff_us;     /* first pause between two attempts; each failure doubles it */
    int64_t backoff_max_us; /* up to this */
    int64_t request_us;     /* an answer may take so long, else the connection ends */
    int64_t idle_us;        /* an unused connection is closed after this time; below 0: never */
    int send_buffer_bytes;  /* of the socket; 0 and below: the system's */
    int receive_buffer_bytes;
    bool no_hints;           /* errors name no settings of clients */
    struct tls_context *tls; /* borrowed; NULL: connections are not encrypted */
    /* In place of `tls`, where certificates are renewed: returns the context of a new connection, referenced.
     */
    struct tls_context *(*current_tls)(void *arg);
    void *current_tls_arg;
    struct account *account; /* borrowed; NULL: we do not log in */
};

/* What the channels of one user share.  Everything is set before the first channel is made. */
struct channel_env {
    struct reactor *reactor;
    struct link_settings settings;
    /* Makes the transport of a new connection; takes over the socket.  NULL: as the settings say. */
    struct transport (*transport)(struct channel_env *env, int fd);
    uint64_t random; /* state of a generator that spreads the pauses; not 0 */
    /* A connection could not be made, or broke; text names the address and the reason.  LINK_ERR_TLS,
     * LINK_ERR_AUTHENTICATION: trying again is of no use until settings change, here or there.
     * failing_until_us: the next attempt, made as soon as the pause allows, will have ended by then if it
     * takes as long as this one; 0: the connection was up. */
    void (*on_trouble)(struct channel_env *env, const char *address, int64_t failing_until_us,
                       link_err_t code, const char *text);
    /* A connection is up. */
    void (*on_up)(struct channel_env *env, const char *address);
};

struct channel;

/* The host is copied.  NULL: out of memory. */
struct channel *channel_new(struct channel_env *env, const char *host, uint16_t port);
/* Ends everything on it with LINK_ERR_CLOSED. */
void channel_free(struct channel *channel);

/* Takes the exchange. */
void channel_submit(struct channel *channel, struct exchange *exchange);
/* Cancels an exchange without slices: release() follows, done() does not. */
void channel_withdraw(struct channel *channel, struct exchange *exchange);
/* Breaks the connection; its exchanges end with `code`. */
void channel_break(struct channel *channel, link_err_t code, const char *why);

/* The next connection goes to this address.  Out of memory: to the old one. */
void channel_move(struct channel *channel, const char *host, uint16_t port);
/* So does this one, if it is another: what is under way ends with LINK_ERR_TRANSPORT, and nothing waits for a
 * pause that the old address has earned. */
void channel_aim(struct channel *channel, const char *host, uint16_t port);

/* Requests can be sent at once. */
bool channel_is_up(const struct channel *channel);
/* After a failure: the pause before the next attempt has not passed yet. */
bool channel_is_backing_off(const struct channel *channel);
/* The highest metadata.version that the node supports, which tells its Kafka release.  0: not known. */
int16_t channel_metadata_version(const struct channel *channel);
/* "host:port" */
const char *channel_address(const struct channel *channel);

#endif
