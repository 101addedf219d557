#include "client/cli/core/output_tracker.h"

#include "common/bug.h"
#include "common/minmax.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEFAULT_PIPE_PAGES 16

void output_tracker_open(struct output_tracker *tracker, const struct cli *cli)
{
    struct stat info;
    mode_t mode = fstat(STDOUT_FILENO, &info) == 0 ? info.st_mode : 0;

    *tracker = (struct output_tracker){.cli = cli,
                                       .kind = S_ISFIFO(mode)                   ? OUTPUT_PIPE
                                               : S_ISSOCK(mode)                 ? OUTPUT_SOCKET
                                               : S_ISREG(mode) || S_ISBLK(mode) ? OUTPUT_FILE
                                                                                : OUTPUT_DEVICE};
    buf_init(&tracker->out, SIZE_MAX / 4);
}

void output_tracker_grow_pipe(struct output_tracker *tracker)
{
    int bytes = (int)(DEFAULT_PIPE_PAGES * sysconf(_SC_PAGESIZE));
    socklen_t size = sizeof bytes;

    if (tracker->kind == OUTPUT_PIPE && fcntl(STDOUT_FILENO, F_GETPIPE_SZ) == bytes)
        fcntl(STDOUT_FILENO, F_SETPIPE_SZ, 2 * bytes);
    /* The kernel doubles the size that it is given. */
    if (tracker->kind == OUTPUT_SOCKET &&
        getsockopt(STDOUT_FILENO, SOL_SOCKET, SO_SNDBUF, &bytes, &size) == 0)
        setsockopt(STDOUT_FILENO, SOL_SOCKET, SO_SNDBUF, &bytes, size);
}

void output_tracker_close(struct output_tracker *tracker)
{
    buf_free(&tracker->out);
}

void output_tracker_restart(struct output_tracker *tracker)
{
    tracker->noted_count = tracker->written_count = 0;
}

void output_tracker_note(struct output_tracker *tracker)
{
    BUG_ON(tracker->noted_count == OUTPUT_TRACKER_RECORDS);
    tracker->ends[tracker->noted_count++] = tracker->out.length;
}

/* A writable pipe takes PIPE_BUF bytes without blocking.  O_NONBLOCK is no option, because other processes
 * share it.  The write ends with a record if it can, so that a kill leaves no partial one. */
static size_t end_of_paced_write(const struct output_tracker *tracker)
{
    size_t limit = min_size(tracker->written_bytes + PIPE_BUF, tracker->out.length), end = limit;

    for (size_t i = tracker->written_count; i < tracker->noted_count && tracker->ends[i] <= limit; i++)
        end = tracker->ends[i];
    return end;
}

static void fail_output(struct output_tracker *tracker, int reason)
{
    bool has_reader_exited = reason == EPIPE || reason == ECONNRESET;

    if (!tracker->failed && !has_reader_exited)
        cli_error(tracker->cli, "standard output could not be written: %s", strerror(reason));
    tracker->failed = true;
}

static bool await_writable_output(int64_t deadline_us)
{
    struct pollfd output = {.fd = STDOUT_FILENO, .events = POLLOUT};
    int64_t left_ms = (deadline_us - cli_now_us()) / 1000;

    return poll(&output, 1, left_ms > 0 ? (int)left_ms : 0) > 0;
}

/* Returns whether bytes remain to be written. */
static bool count_written_records(struct output_tracker *tracker)
{
    while (tracker->written_count < tracker->noted_count &&
           tracker->ends[tracker->written_count] <= tracker->written_bytes)
        tracker->written_count++;
    return tracker->written_bytes < tracker->out.length;
}

bool output_tracker_write(struct output_tracker *tracker, int timeout_ms)
{
    bool paces_pipe = tracker->noted_count > 0 && tracker->kind == OUTPUT_PIPE;
    bool paces_socket = tracker->noted_count > 0 && tracker->kind == OUTPUT_SOCKET;
    int64_t deadline_us = cli_now_us() + (int64_t)timeout_ms * 1000;
    bool must_wait = paces_pipe; /* poll(2) finds a socket writable only while it is three quarters empty */

    if (tracker->out.status != PST_OK)
        fail_output(tracker, ENOMEM);
    while (!tracker->failed && count_written_records(tracker)) {
        const uint8_t *from = tracker->out.at + tracker->written_bytes;
        size_t end = paces_pipe || paces_socket ? end_of_paced_write(tracker) : tracker->out.length;
        ssize_t count;

        if (must_wait && !await_writable_output(deadline_us))
            return false;
        count = paces_socket ? send(STDOUT_FILENO, from, end - tracker->written_bytes, MSG_DONTWAIT)
                             : write(STDOUT_FILENO, from, end - tracker->written_bytes);
        if (count >= 0)
            tracker->written_bytes += (size_t)count;
        else if (errno == EAGAIN || errno == EINTR)
            must_wait = true;
        else
            fail_output(tracker, errno);
        tracker->needs_sync |= count > 0 && tracker->kind == OUTPUT_FILE;
    }
    if (!tracker->failed)
        tracker->out.length = tracker->written_bytes = 0;
    return !tracker->failed;
}

void output_tracker_discard(struct output_tracker *tracker)
{
    size_t kept = tracker->written_count;

    if (kept == tracker->noted_count)
        return;
    if (tracker->written_bytes > (kept > 0 ? tracker->ends[kept - 1] : 0))
        kept++; /* a part of this one is written */
    tracker->noted_count = kept;
    tracker->out.length = kept > 0 ? tracker->ends[kept - 1] : 0;
}

/* The shell may have just created the file, whose name is durable only once its directory is synced.  If the
 * command cannot open that directory, it syncs the whole file system.  Returns false with errno. */
static bool sync_output_name(void)
{
    char path[PATH_MAX];
    int directory = realpath("/proc/self/fd/1", path) == NULL
                        ? -1
                        : open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_synced;

    if (directory < 0)
        return syncfs(STDOUT_FILENO) == 0;
    is_synced = fsync(directory) == 0 || errno == EINVAL; /* some file systems have no sync of directories */
    close(directory);
    return is_synced;
}

bool output_tracker_sync(struct output_tracker *tracker)
{
    if (!tracker->needs_sync || tracker->has_sync_failed)
        return !tracker->has_sync_failed;
    if (fdatasync(STDOUT_FILENO) != 0 || (!tracker->has_synced_name && !sync_output_name())) {
        cli_error(tracker->cli,
                  "standard output could not be synced, so the next run repeats its last records: %s",
                  strerror(errno));
        tracker->failed = tracker->has_sync_failed = true;
        return false;
    }
    tracker->needs_sync = false;
    tracker->has_synced_name = true;
    return true;
}
