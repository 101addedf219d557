#ifndef PENSTOCK_TESTS_SUPPORT_MANAGER_CLOSE_H
#define PENSTOCK_TESTS_SUPPORT_MANAGER_CLOSE_H

#include "broker/core/log/manager/log_manager.h"

/* Shuts the manager down and frees it. Returns the result of the shutdown. */
static inline enum pst_status log_manager_close(struct log_manager *manager)
{
    enum pst_status status = log_manager_shut_down(manager);

    log_manager_free(manager);
    return status;
}

#endif
