#include "client/core/ready_fd.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

pst_err_t ready_fd_get(struct ready_fd *ready, int *ret_fd, struct pst_error *error)
{
    if (!ready->is_open)
        ready->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (ready->fd < 0)
        return error_set(error, PST_ERR_SYSTEM, "eventfd: %s", strerror(errno));
    ready->is_open = true;
    *ret_fd = ready->fd;
    return PST_ERR_NONE;
}

void ready_fd_set(struct ready_fd *ready, bool readable)
{
    eventfd_t count;

    if (!ready->is_open || ready->is_readable == readable)
        return;
    if ((readable ? eventfd_write(ready->fd, 1) : eventfd_read(ready->fd, &count)) == 0)
        ready->is_readable = readable;
}

void ready_fd_close(struct ready_fd *ready)
{
    if (ready->is_open)
        close(ready->fd);
    *ready = (struct ready_fd){0};
}
