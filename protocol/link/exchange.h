/* One request and its answer.
 *
 * Thread: the reactor's.  After an exchange is submitted to a channel, encode() runs once the connection is
 * up and the version known.  done() is called exactly once, with an answer or an error: the connection broke,
 * the deadline passed, or there is no common version.  Answers come in the order of the requests.  release()
 * returns the memory.  It may come much later, because the answer to a request that has timed out is still
 * awaited. */
#ifndef PENSTOCK_PROTOCOL_LINK_EXCHANGE_H
#define PENSTOCK_PROTOCOL_LINK_EXCHANGE_H

#include "common/buf.h"
#include "common/list.h"
#include "protocol/link/frame_ref.h"
#include "protocol/link/link_error.h"
#include "protocol/wire.h"

#include <sys/uio.h>

struct exchange;

struct answer {
    link_err_t code;         /* 0: success, and reader is at the body */
    const char *text;        /* of the error; valid during the call */
    int16_t version;         /* of request and answer */
    struct frame_ref *frame; /* take a reference to keep bytes of the answer */
    struct wire_reader reader;
};

/* Bytes to send at `position` of the encoded head, without copying them; borrowed until release(). */
struct slice {
    size_t position;
    const uint8_t *at;
    size_t length;
};

struct exchange {
    struct list link; /* the channel's */
    int16_t api_key;
    int16_t version_min;
    int16_t version_max;
    int16_t version; /* set when encoded */
    int32_t correlation_id;
    int64_t deadline_us;  /* monotonic; from then on it fails with LINK_ERR_TIMED_OUT */
    int64_t answer_by_us; /* set when sent: later, the connection is closed */
    bool one_way;         /* no answer will come (acks=0): done() when written */
    bool ends_line;       /* the connection is closed when the deadline has passed without an answer */
    bool setup;           /* the channel's own, before the connection takes others */
    bool settled;         /* done() was called */

    enum pst_status (*encode)(struct exchange *exchange, int16_t version, struct buf *out);
    void (*done)(struct exchange *exchange, const struct answer *answer);
    void (*release)(struct exchange *exchange);

    struct buf head;      /* prefix, header and body without the slices */
    struct slice *slices; /* set by encode, owned by the user; positions ascend */
    size_t slice_count;
    size_t total_bytes; /* head and slices */
    size_t sent_bytes;
};

/* ---- for the channel: exchanges, and lists of them ---- */

/* Calls done(), unless it was called before. */
void exchange_settle(struct exchange *exchange, const struct answer *answer);
/* Takes it out of its list and calls release(). */
void exchange_release(struct exchange *exchange);
/* Calls both, with an error. */
void exchange_fail(struct exchange *exchange, link_err_t code, const char *text);
/* Calls done() for all of them, then release(). */
void exchanges_fail(struct list *from, link_err_t code, const char *text);
/* Appends all of `from` to `to`. */
void exchanges_move(struct list *from, struct list *to);

/* Lowers *due_us to the first deadline among them. */
void exchanges_find_earliest(const struct list *list, int64_t *due_us);
/* Fails exchanges whose deadline has passed.  True: a sent request has waited so long for its answer that the
 * connection must be closed. */
bool exchanges_expire(struct list *list, int64_t now_us, bool sent);

/* Fills head; version and correlation id must be set. */
MUST_CHECK enum pst_status exchange_encode(struct exchange *exchange, const char *client_id);

#define EXCHANGE_IOVECS 64

/* Collects unsent bytes in order; returns the number of pieces. */
int exchanges_gather(const struct list *sending, struct iovec iov[EXCHANGE_IOVECS]);
/* Call after sending `sent` bytes.  Moves completely sent requests to `awaiting`; one-way requests end. */
void exchanges_account(struct list *sending, struct list *awaiting, size_t sent);

#endif
