/* The bytes of one connection on their way through its socket: as they are, or encrypted.
 *
 * Connections send and receive through these functions only, so that encryption is another
 * struct transport_kind and nothing else.  The socket never blocks.  What moves bytes returns what the system
 * calls return: how many, or -1 with errno; EAGAIN: none now, the socket tells when.  Thread: the
 * connection's. */
#ifndef PENSTOCK_COMMON_OS_TRANSPORT_H
#define PENSTOCK_COMMON_OS_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

struct buf;
struct transport;

/* What a handshake, or an operation that met EAGAIN, is waiting for. */
enum transport_wait {
    TRANSPORT_WAITS_TO_RECEIVE,
    TRANSPORT_WAITS_TO_SEND,
};

struct transport_kind {
    /* NULL: there is nothing to agree on. */
    int (*handshake)(struct transport *transport, enum transport_wait *ret_wait, struct buf *reason);
    /* NULL: nothing is known of the peer. */
    const char *(*peer_name)(const struct transport *transport);
    /* NULL: errno says all there is to say. */
    const char *(*trouble)(const struct transport *transport);
    ssize_t (*receive)(struct transport *transport, void *to, size_t room);
    ssize_t (*send)(struct transport *transport, const struct iovec *parts, int count, bool more);
    /* NULL: the kernel cannot send from a file by itself. */
    ssize_t (*send_file)(struct transport *transport, int file, off_t position, size_t length);
    /* NULL: always 0. */
    size_t (*buffered)(const struct transport *transport);
    void (*close)(struct transport *transport);
};

struct transport {
    const struct transport_kind *kind;
    int fd;      /* of the socket: for events and options, not for bytes */
    void *state; /* of the kind */
};

/* Bytes as they are.  Takes over the descriptor. */
struct transport transport_plain(int fd);

/* Agrees with the peer on keys; call it until it returns 0, before anything else.  -1 with EAGAIN: call it
 * again when the socket is ready for *ret_wait; with another errno: it failed, and `reason` says why, for
 * people.  May compute for milliseconds: not on a thread that others wait for.  Threads: any, one at a time.
 */
static inline int transport_handshake(struct transport *transport, enum transport_wait *ret_wait,
                                      struct buf *reason)
{
    return transport->kind->handshake == NULL ? 0 : transport->kind->handshake(transport, ret_wait, reason);
}

/* After the handshake: the subject of the certificate that the peer has shown and that was verified, as Java
 * writes it (RFC 2253).  NULL: it has shown none.  Valid as long as the transport. */
static inline const char *transport_peer_name(const struct transport *transport)
{
    return transport->kind->peer_name == NULL ? NULL : transport->kind->peer_name(transport);
}

/* Why the last call has failed, for people: what the peer has said, or else errno's text.  Call it at once;
 * valid as long as the transport. */
const char *transport_trouble(const struct transport *transport);

/* 0: the peer sends nothing more. */
static inline ssize_t transport_receive(struct transport *transport, void *to, size_t room)
{
    return transport->kind->receive(transport, to, room);
}

/* Bytes that have left the socket and were not received yet: a poll of the socket says nothing of them.  Look
 * here whenever you stop receiving without having met EAGAIN, and when you begin again. */
static inline size_t transport_buffered(const struct transport *transport)
{
    return transport->kind->buffered == NULL ? 0 : transport->kind->buffered(transport);
}

/* `more`: other bytes follow at once, a packet that is not full may wait for them.  After EAGAIN the next
 * call must begin with the same bytes, and have at least as many. */
static inline ssize_t transport_send(struct transport *transport, const struct iovec *parts, int count,
                                     bool more)
{
    return transport->kind->send(transport, parts, count, more);
}

/* A range of a file; 0: it begins at or after the file's end.  Where the kernel cannot do it alone, part
 * of the range is read into `scratch` and sent from there. */
ssize_t transport_send_file(struct transport *transport, int file, off_t position, size_t length,
                            void *scratch, size_t scratch_bytes);

static inline void transport_close(struct transport *transport)
{
    transport->kind->close(transport);
}

/* How many bytes transport_send_file has sent with sendfile, in the whole process.  Any thread. */
uint64_t transport_sendfile_bytes(void);

#endif
