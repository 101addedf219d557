/* One request and its response.
 *
 * Thread: the reactor's.  After an exchange is submitted to a channel, encode() runs once the connection
 * is ready and the version is known.  done() is called exactly once, with the response or with an error:
 * the connection broke, the deadline passed, or there is no common version.  Responses arrive in request
 * order.  release() frees the exchange.  It may come much later, because the channel still has to read the
 * response to a request that has timed out. */
#ifndef PENSTOCK_PROTOCOL_LINK_EXCHANGE_H
#define PENSTOCK_PROTOCOL_LINK_EXCHANGE_H

#include "common/buf.h"
#include "common/list.h"
#include "protocol/link/frame_ref.h"
#include "protocol/link/link_error.h"
#include "protocol/wire.h"

#include <sys/uio.h>

struct channel;
struct exchange;

struct exchange_result {
    link_err_t code;         /* 0 on success, with `reader` at the response body */
    const char *text;        /* the error message; valid during the call */
    const char *address;     /* on success, the host:port that responded; valid during the call */
    struct channel *channel; /* on success, the channel that got the response */
    int16_t version;         /* of the request and the response */
    struct frame_ref *frame; /* take a reference to keep the response's bytes */
    struct wire_reader reader;
};

/* Bytes to send at `position` of the encoded head, without copying them; borrowed until release(). */
struct slice {
    size_t position;
    const uint8_t *at;
    size_t length;
};

struct exchange {
    struct list link; /* in one of the channel's lists */
    int16_t api_key;
    int16_t version_min;
    int16_t version_max;
    int16_t version; /* set when encoded */
    int32_t correlation_id;
    int64_t deadline_us;    /* monotonic; afterwards it fails with LINK_ERR_TIMED_OUT */
    int64_t response_by_us; /* set when sent; the connection is closed if the response is later */
    int64_t sent_us;        /* when it was encoded */
    bool keeps_deadline;    /* throttling does not postpone deadline_us */
    bool one_way;           /* has no response (acks=0), so done() is called once it is written */
    bool close_on_timeout;  /* close the connection if the deadline passes without a response */
    bool setup;             /* ApiVersions or SASL, which the channel sends before other requests */
    bool settled;           /* done() was called */

    enum pst_status (*encode)(struct exchange *exchange, int16_t version, struct buf *out);
    void (*done)(struct exchange *exchange, const struct exchange_result *result);
    void (*release)(struct exchange *exchange);

    struct buf head;      /* size prefix, header and body, without the slices */
    struct slice *slices; /* set by encode() and owned by the caller; in ascending position */
    size_t slice_count;
    size_t total_bytes; /* head and slices */
    size_t sent_bytes;
};

/* ---- used by the channel: exchanges and lists of them ---- */

/* Calls done(), unless it was called before. */
void exchange_settle(struct exchange *exchange, const struct exchange_result *result);
/* Removes the exchange from its list and calls release(). */
void exchange_release(struct exchange *exchange);
/* Calls done() with an error, then release(). */
void exchange_fail(struct exchange *exchange, link_err_t code, const char *text);
/* Calls done() for all exchanges, then release() for all. */
void exchanges_fail(struct list *from, link_err_t code, const char *text);
/* Appends all of `from` to `to`. */
void exchanges_move(struct list *from, struct list *to);

/* Gives the exchange more time, because the broker throttles its connection. */
void exchange_postpone(struct exchange *exchange, int64_t by_us);
void exchanges_postpone(struct list *list, int64_t by_us);
/* Lowers *due_us to the earliest deadline in the list. */
void exchanges_find_earliest(const struct list *list, int64_t *due_us);
/* Fails the exchanges whose deadline has passed, with this text.  Returns true if a sent request has waited
 * so long for its response that the connection must be closed. */
bool exchanges_expire(struct list *list, int64_t now_us, bool sent, const char *text);

/* Encodes `head`.  The version and the correlation id must be set. */
MUST_CHECK enum pst_status exchange_encode(struct exchange *exchange, const char *client_id);

#define EXCHANGE_IOVECS 64

/* Collects the unsent bytes in order.  Returns the number of iovecs. */
int exchanges_gather(const struct list *sending, struct iovec iov[EXCHANGE_IOVECS]);
/* Call this after sending `sent` bytes.  Moves completely sent requests to `awaiting`, and completes
 * one-way requests. */
void exchanges_advance(struct list *sending, struct list *awaiting, size_t sent);

#endif
