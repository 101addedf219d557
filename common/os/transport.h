/* The byte stream of one connection, either plaintext or TLS.
 *
 * Connections send and receive only through these functions, so TLS is just another struct transport_kind.
 * The socket is non-blocking. Like the system calls, the I/O functions return a byte count, or -1 with
 * errno. After EAGAIN, poll the socket and try again.
 * Thread: the connection's. */
#ifndef PENSTOCK_COMMON_OS_TRANSPORT_H
#define PENSTOCK_COMMON_OS_TRANSPORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

struct buf;
struct transport;

/* The socket event that a handshake, or an operation that returned EAGAIN, is waiting for. */
enum transport_wait {
    TRANSPORT_WAITS_TO_RECEIVE,
    TRANSPORT_WAITS_TO_SEND,
};

struct transport_kind {
    /* NULL if there is no handshake. */
    int (*handshake)(struct transport *transport, enum transport_wait *ret_wait, struct buf *reason);
    /* NULL if peers have no certificates. */
    const char *(*peer_name)(const struct transport *transport);
    /* NULL if errno fully describes every error. */
    const char *(*error_text)(const struct transport *transport);
    ssize_t (*receive)(struct transport *transport, void *to, size_t room);
    ssize_t (*send)(struct transport *transport, const struct iovec *parts, int count, bool more);
    /* NULL if sendfile cannot be used. */
    ssize_t (*send_file)(struct transport *transport, int file, off_t position, size_t length);
    /* Whether this connection cannot use send_file. May be NULL, which means false. */
    bool (*reads_files)(const struct transport *transport);
    /* Both are NULL if the transport never buffers input. */
    size_t (*buffered)(const struct transport *transport);
    bool (*holds_input)(const struct transport *transport);
    void (*close)(struct transport *transport);
};

struct transport {
    const struct transport_kind *kind;
    int fd;      /* the socket; use it for events and options, not for I/O */
    void *state; /* private to the kind */
};

/* Creates a plaintext transport, which takes ownership of the descriptor. */
struct transport transport_plain(int fd);

/* Runs the TLS handshake. Call it until it returns 0, before any other function. After -1 with EAGAIN,
 * call it again when the socket is ready for *ret_wait. Any other errno means failure, and `reason` has a
 * readable message.
 *
 * The call may use milliseconds of CPU time, so avoid threads that other work is waiting for.
 * Thread: any, one at a time. */
static inline int transport_handshake(struct transport *transport, enum transport_wait *ret_wait,
                                      struct buf *reason)
{
    return transport->kind->handshake == NULL ? 0 : transport->kind->handshake(transport, ret_wait, reason);
}

/* After the handshake, returns the subject of the peer's verified certificate in Java's format (RFC 2253),
 * or NULL if the peer presented none. The string lives as long as the transport. */
static inline const char *transport_peer_name(const struct transport *transport)
{
    return transport->kind->peer_name == NULL ? NULL : transport->kind->peer_name(transport);
}

/* Describes why the last call failed: the TLS error if there is one, otherwise errno's message. Call it
 * right after the failure. The string lives as long as the transport. */
const char *transport_error_text(const struct transport *transport);

/* Returns 0 at the end of the stream. It may change all `room` bytes, whatever it returns. */
static inline ssize_t transport_receive(struct transport *transport, void *to, size_t room)
{
    return transport->kind->receive(transport, to, room);
}

/* Returns the number of bytes read from the socket but not yet passed to the caller. Polling the socket
 * does not report them, so check this whenever you stop receiving before EAGAIN, and when you resume. */
static inline size_t transport_buffered(const struct transport *transport)
{
    return transport->kind->buffered == NULL ? 0 : transport->kind->buffered(transport);
}

/* Returns false if all further bytes must come from the socket. Unlike transport_buffered, this counts a
 * part of a TLS record. */
static inline bool transport_holds_input(const struct transport *transport)
{
    return transport->kind->holds_input != NULL && transport->kind->holds_input(transport);
}

/* `more` means that more bytes follow immediately, so a partial packet may wait for them. After EAGAIN
 * or a partial send, the next call must start with the same unsent bytes and pass at least as many. */
static inline ssize_t transport_send(struct transport *transport, const struct iovec *parts, int count,
                                     bool more)
{
    return transport->kind->send(transport, parts, count, more);
}

/* Sends a range of a file. Returns 0 if the range starts at or after the end of the file. If sendfile
 * cannot be used, reads pieces of the range into `scratch` and sends them from there. */
ssize_t transport_send_file(struct transport *transport, int file, off_t position, size_t length,
                            void *scratch, size_t scratch_bytes);

/* Whether transport_send_file has to read the range, as for TLS that the kernel does not encrypt. */
static inline bool transport_reads_files(const struct transport *transport)
{
    return transport->kind->reads_files != NULL && transport->kind->reads_files(transport);
}

/* Whether transport_send_file would read so many bytes in one step now. It may ask the socket for
 * its room. */
bool transport_fits_one_step(const struct transport *transport, size_t length);

static inline void transport_close(struct transport *transport)
{
    transport->kind->close(transport);
}

/* How many bytes transport_send_file has sent with sendfile, in the whole process.  Any thread. */
uint64_t transport_sendfile_bytes(void);

#endif
