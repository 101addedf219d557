#include "protocol/link/tls_handshake.h"

#include "common/buf.h"
#include "common/list.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#define REASON_BYTES_MAX 1000

struct tls_handshake {
    struct blocking_task task;
    struct transport transport; /* belongs to the task's thread until `done` */
    bool open;                  /* the handshake must close the transport */
    int error;
    struct buf reason;
    tls_handshake_fn done;
    void *user;
};

static void run_tls_handshake(struct blocking_task *task)
{
    struct tls_handshake *handshake = CONTAINER_OF(task, struct tls_handshake, task);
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

static void tls_handshake_done(struct blocking_task *task)
{
    struct tls_handshake *handshake = CONTAINER_OF(task, struct tls_handshake, task);

    handshake->open = handshake->error != 0;
    handshake->done(handshake->user, &handshake->transport, handshake->error,
                    handshake->reason.status == PST_OK ? (const char *)handshake->reason.at
                                                       : "out of memory");
}

static void tls_handshake_free(struct blocking_task *task)
{
    struct tls_handshake *handshake = CONTAINER_OF(task, struct tls_handshake, task);

    if (handshake->open)
        transport_close(&handshake->transport);
    buf_free(&handshake->reason);
    free(handshake);
}

enum pst_status tls_handshake_start(struct blocking_tasks *tasks, const struct transport *transport,
                                    tls_handshake_fn done, void *user, struct tls_handshake **ret)
{
    struct tls_handshake *handshake = calloc(1, sizeof *handshake);
    enum pst_status status;

    if (handshake == NULL) {
        struct transport unused = *transport;

        transport_close(&unused);
        return PST_NOMEM;
    }
    *handshake = (struct tls_handshake){.task = {.thread_name = "pst-tls",
                                                 .delays_fork = true,
                                                 .brief = true,
                                                 .work = run_tls_handshake,
                                                 .done = tls_handshake_done,
                                                 .release = tls_handshake_free},
                                        .transport = *transport,
                                        .open = true,
                                        .done = done,
                                        .user = user};
    buf_init(&handshake->reason, REASON_BYTES_MAX);
    status = blocking_task_start(tasks, &handshake->task);
    if (status == PST_OK)
        *ret = handshake;
    return status;
}

void tls_handshake_cancel(struct tls_handshake *handshake)
{
    if (handshake == NULL)
        return;
    shutdown(handshake->transport.fd, SHUT_RDWR); /* wakes the task from poll */
    blocking_task_cancel(&handshake->task);
}
