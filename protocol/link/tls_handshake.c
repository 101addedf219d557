#include "protocol/link/tls_handshake.h"

#include "common/buf.h"
#include "common/list.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#define REASON_BYTES_MAX 1000

struct handshake {
    struct aside aside;
    struct transport transport; /* belongs to the task's thread until `done` */
    bool open;                  /* the handshake must close the transport */
    int error;
    struct buf reason;
    handshake_fn done;
    void *user;
};

static void shake_hands(struct aside *aside)
{
    struct handshake *handshake = CONTAINER_OF(aside, struct handshake, aside);
    enum transport_wait wait = TRANSPORT_WAITS_TO_SEND;

    while (transport_handshake(&handshake->transport, &wait, &handshake->reason) != 0) {
        struct pollfd socket = {.fd = handshake->transport.fd,
                                .events = wait == TRANSPORT_WAITS_TO_SEND ? POLLOUT : POLLIN};

        if (errno != EAGAIN && errno != EINTR) {
            handshake->error = errno;
            break;
        }
        poll(&socket, 1, -1); /* no timeout: the caller cancels the handshake */
    }
    buf_put_u8(&handshake->reason, 0);
}

static void hands_shaken(struct aside *aside)
{
    struct handshake *handshake = CONTAINER_OF(aside, struct handshake, aside);

    handshake->open = handshake->error != 0;
    handshake->done(handshake->user, &handshake->transport, handshake->error,
                    handshake->reason.status == PST_OK ? (const char *)handshake->reason.at
                                                       : "out of memory");
}

static void handshake_free(struct aside *aside)
{
    struct handshake *handshake = CONTAINER_OF(aside, struct handshake, aside);

    if (handshake->open)
        transport_close(&handshake->transport);
    buf_free(&handshake->reason);
    free(handshake);
}

enum pst_status handshake_start(struct asides *asides, const struct transport *transport, handshake_fn done,
                                void *user, struct handshake **ret)
{
    struct handshake *handshake = calloc(1, sizeof *handshake);
    enum pst_status status;

    if (handshake == NULL) {
        struct transport unused = *transport;

        transport_close(&unused);
        return PST_NOMEM;
    }
    *handshake = (struct handshake){.aside = {.thread_name = "pst-tls",
                                              .brief = true,
                                              .work = shake_hands,
                                              .done = hands_shaken,
                                              .release = handshake_free},
                                    .transport = *transport,
                                    .open = true,
                                    .done = done,
                                    .user = user};
    buf_init(&handshake->reason, REASON_BYTES_MAX);
    status = aside_start(asides, &handshake->aside);
    if (status == PST_OK)
        *ret = handshake;
    return status;
}

void handshake_forget(struct handshake *handshake)
{
    if (handshake == NULL)
        return;
    shutdown(handshake->transport.fd, SHUT_RDWR); /* wakes the task from poll */
    aside_forget(&handshake->aside);
}
