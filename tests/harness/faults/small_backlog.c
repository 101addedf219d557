/* In penstockd-faults, $PENSTOCK_BACKLOG_BYTES replaces the limit of each directory's backlog, so that a test
 * exceeds it with a few megabytes. The linker redirects the call here. */
#include "broker/core/log/files/log_dir.h"

#include <stdlib.h>

__typeof__(log_dir_open) __real_log_dir_open, __wrap_log_dir_open;

enum pst_status __wrap_log_dir_open(const struct file_ops *files, const char *path, struct log_dir **ret,
                                    char **ret_text)
{
    enum pst_status status = __real_log_dir_open(files, path, ret, ret_text);
    const char *limit = getenv("PENSTOCK_BACKLOG_BYTES");

    if (status == PST_OK && limit != NULL)
        log_dir_backlog(*ret)->limit_bytes = strtoll(limit, NULL, 10);
    return status;
}
