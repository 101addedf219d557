/* What other threads can do about a loop that is stuck in the kernel. */
#include "broker/core/net/loop_internal.h"

#include <stdatomic.h>
#include <sys/socket.h>

static void answer_ping(struct mail *mail)
{
    atomic_store(&CONTAINER_OF(mail, struct loop, ping)->pings, 0);
}

unsigned loop_ping(struct loop *loop)
{
    unsigned unanswered = atomic_fetch_add(&loop->pings, 1);

    if (unanswered == 0) {
        loop->ping.deliver = answer_ping;
        loop_post(loop, &loop->ping);
    }
    return unanswered;
}

void loop_divert(struct loop *loop, struct loop *substitute)
{
    atomic_store(&loop->substitute, substitute);
}

void loop_add_socket(struct loop *loop, struct loop_socket *socket, int fd)
{
    socket->fd = fd;
    pthread_mutex_lock(&loop->sockets_lock);
    list_push_back(&loop->sockets, &socket->link);
    pthread_mutex_unlock(&loop->sockets_lock);
}

void loop_remove_socket(struct loop *loop, struct loop_socket *socket)
{
    pthread_mutex_lock(&loop->sockets_lock);
    list_remove(&socket->link);
    pthread_mutex_unlock(&loop->sockets_lock);
}

/* Connecting to AF_UNSPEC resets a TCP connection but keeps the descriptor. Unlike shutdown, it also discards
 * the unread requests, which would otherwise be served long after the client has sent them again. */
static void reset_socket(int fd)
{
    const struct sockaddr nowhere = {.sa_family = AF_UNSPEC};

    if (connect(fd, &nowhere, sizeof nowhere) != 0) /* an internal connection is a Unix socket */
        shutdown(fd, SHUT_RDWR);
}

unsigned loop_reset_sockets(struct loop *loop)
{
    unsigned count = 0;

    pthread_mutex_lock(&loop->sockets_lock);
    for (; !list_is_empty(&loop->sockets); count++) {
        struct loop_socket *socket = CONTAINER_OF(loop->sockets.next, struct loop_socket, link);

        list_remove(&socket->link);
        reset_socket(socket->fd);
    }
    pthread_mutex_unlock(&loop->sockets_lock);
    return count;
}
