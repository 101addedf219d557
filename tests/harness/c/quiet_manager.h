/* A log manager whose periodic tasks never run. Header-only, so that other tests need not link it. */
#ifndef PENSTOCK_TESTS_SUPPORT_QUIET_MANAGER_H
#define PENSTOCK_TESTS_SUPPORT_QUIET_MANAGER_H

#include "broker/core/log/manager/log_manager.h"
#include "tests/harness/c/log_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* `cleaner` may be NULL. */
static inline struct log_manager *quiet_manager_new(const struct log_fixture *fixture,
                                                    const char *const *dirs, unsigned dir_count,
                                                    const struct cleaner_settings *cleaner)
{
    struct log_manager_settings settings = {.env = &fixture->env,
                                            .dirs = dirs,
                                            .dir_count = dir_count,
                                            .node_id = 1,
                                            .retention_check_interval_ms = INT32_MAX,
                                            .recovery_point_interval_ms = INT32_MAX,
                                            .start_offset_interval_ms = INT32_MAX,
                                            .high_watermark_interval_ms = INT32_MAX,
                                            .cleaner = cleaner};
    struct log_manager *manager;
    char *text;

    assert_int_equal(log_manager_new(&settings, &manager, &text), PST_OK);
    return manager;
}

#endif
