#ifndef PENSTOCK_TESTS_SUPPORT_MANAGER_CLOSE_H
#define PENSTOCK_TESTS_SUPPORT_MANAGER_CLOSE_H

#include "broker/core/log/manager/log_manager.h"

/* Shuts the manager down and frees it. Returns the result of the shutdown. */
static inline enum pst_status close_and_free_manager(struct log_manager *manager)
{
    enum pst_status status = log_manager_shut_down(manager);

    log_manager_free(manager);
    return status;
}
#define log_manager_close close_and_free_manager

#endif
