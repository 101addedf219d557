/* A descriptor for the application's event loop, which is readable while its owner has something to do.
 *
 * Threads: the owner's lock guards it.  A zeroed struct is valid, and has no descriptor yet. */
#ifndef PENSTOCK_CLIENT_CORE_READY_FD_H
#define PENSTOCK_CLIENT_CORE_READY_FD_H

#include "client/core/error.h"

struct ready_fd {
    int fd;
    bool is_open;
    bool is_readable;
};

/* Creates the descriptor at the first call, not readable.  Can fail with PST_ERR_SYSTEM. */
pst_err_t ready_fd_get(struct ready_fd *ready, int *ret_fd, struct pst_error *error);
/* Makes a system call only if the descriptor exists and its state changes. */
void ready_fd_set(struct ready_fd *ready, bool readable);
void ready_fd_close(struct ready_fd *ready);

#endif
