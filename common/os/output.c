#include "common/os/output.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdio_ext.h>
#include <string.h>
#include <unistd.h>

static int first_reason; /* errno; 0: not known */
static bool ignores_closed_pipe;

/* musl writes the first line at once, and the rest in pieces of 1 KiB. If such a write fails, nothing is left
 * for output_close to learn the reason from. */
void output_open(void)
{
#ifndef __GLIBC__
    static char buffer[16 << 10];

    setvbuf(stdout, buffer, isatty(STDOUT_FILENO) ? _IOLBF : _IOFBF, sizeof buffer);
#endif
}

void output_ignore_closed_pipe(void)
{
    signal(SIGPIPE, SIG_IGN);
    ignores_closed_pipe = true;
}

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
    return !failed || (reason == EPIPE && ignores_closed_pipe);
}
