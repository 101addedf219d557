#include "common/os/output.h"

#include <errno.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <string.h>

static int first_reason; /* errno; 0: not known */

bool output_flush(void)
{
    bool failed = fflush(stdout) != 0 || ferror(stdout) != 0;

    if (failed && first_reason == 0)
        first_reason = errno;
    return !failed;
}

bool output_close(const char *program)
{
    bool was_used = __fpending(stdout) > 0, failed = ferror(stdout) != 0;
    int reason;

    errno = 0;
    if (fclose(stdout) != 0 && (was_used || errno != EBADF)) /* EBADF: stdout was never open */
        failed = true;
    reason = first_reason != 0 ? first_reason : errno;
    if (failed && reason != EPIPE)
        fprintf(stderr, "%s: standard output could not be written%s%s\n", program, reason == 0 ? "" : ": ",
                reason == 0 ? "" : strerror(reason));
    return !failed;
}
