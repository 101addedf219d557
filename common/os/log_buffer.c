#include "common/os/log_buffer.h"

#include "common/buf.h"
#include "common/minmax.h"
#include "common/os/monotonic_cond.h"
#include "common/os/thread.h"

#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define WRITE_RETRY_US 100000
#define PATIENCE_US    1000000
#define KEPT_BYTES_MAX 16384u /* of an empty buffer's memory */

static struct {
    _Atomic int fd;
    _Atomic bool is_direct;       /* the caller writes its line if no other is waiting */
    _Atomic size_t backlog_bytes; /* in `waiting` and in the thread's batch */
    bool is_started;
    pthread_mutex_t lock; /* guards the rest, and changes of backlog_bytes */
    pthread_cond_t added, written;
    struct buf waiting;
    size_t audit_bytes; /* the part of the backlog up to the end of its last audit line */
    bool is_failing;    /* the last write has failed */
    uint64_t dropped;
} log_out = {.fd = STDERR_FILENO, .is_direct = true, .lock = PTHREAD_MUTEX_INITIALIZER};

void logger_set_fd(int fd)
{
    log_out.fd = fd;
}

/* A failed write is repeated, because a disk can get room again, and a named pipe a new reader. Each line is
 * one write, so that it stays whole in a pipe that other processes share. */
static void write_log_lines(struct str lines)
{
    while (lines.length > 0) {
        const char *end = memchr(lines.at, '\n', lines.length);
        ssize_t count =
            write(log_out.fd, lines.at, end == NULL ? lines.length : (size_t)(end + 1 - lines.at));

        if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
            poll(&(struct pollfd){.fd = log_out.fd, .events = POLLOUT}, 1, -1);
            continue;
        }
        pthread_mutex_lock(&log_out.lock);
        log_out.is_failing = count <= 0;
        if (log_out.is_failing) {
            monotonic_cond_wait_for(&log_out.written, &log_out.lock, WRITE_RETRY_US);
        } else {
            lines = str_of_bytes(lines.at + count, lines.length - (size_t)count);
            log_out.backlog_bytes -= (size_t)count;
            log_out.audit_bytes -= min_size(log_out.audit_bytes, (size_t)count);
            pthread_cond_broadcast(&log_out.written);
        }
        pthread_mutex_unlock(&log_out.lock);
    }
}

static void *run_log_writer(void *arg)
{
    struct buf batch, empty;

    (void)arg;
    prctl(PR_SET_NAME, "logger");
    buf_init(&empty, LOG_BUFFER_BYTES_MAX);
    for (;;) {
        pthread_mutex_lock(&log_out.lock);
        while (log_out.waiting.length == 0)
            pthread_cond_wait(&log_out.added, &log_out.lock);
        batch = log_out.waiting;
        log_out.waiting = empty;
        pthread_mutex_unlock(&log_out.lock);
        write_log_lines(buf_view(&batch));
        buf_reset_to(&batch, KEPT_BYTES_MAX);
        empty = batch;
    }
    return NULL;
}

bool log_buffer_start(void)
{
    struct stat info;
    pthread_t thread;

    pthread_cond_init(&log_out.added, NULL);
    monotonic_cond_init(&log_out.written);
    buf_init(&log_out.waiting, LOG_BUFFER_BYTES_MAX);
    if (!thread_start_without_signals(&thread, run_log_writer, NULL))
        return false;
    pthread_detach(thread);
    log_out.is_started = true;
    log_out.is_direct = fstat(log_out.fd, &info) == 0 && S_ISREG(info.st_mode);
    return true;
}

void log_buffer_add(struct str line, enum log_line_kind kind)
{
    size_t limit_bytes = kind == LOG_LINE_AUDIT ? LOG_BUFFER_BYTES_MAX : LOG_BUFFER_FULL_BYTES;

    if (log_out.is_direct && log_out.backlog_bytes == 0) {
        ssize_t count = write(log_out.fd, line.at, line.length);

        if (count > 0)
            line = str_of_bytes(line.at + count, line.length - (size_t)count);
    }
    if (line.length == 0 || !log_out.is_started)
        return;
    pthread_mutex_lock(&log_out.lock);
    if (log_out.backlog_bytes < limit_bytes && buf_reserve(&log_out.waiting, line.length) != NULL) {
        buf_append_str(&log_out.waiting, line);
        log_out.backlog_bytes += line.length;
        if (kind == LOG_LINE_AUDIT)
            log_out.audit_bytes = log_out.backlog_bytes;
        pthread_cond_signal(&log_out.added);
    } else {
        log_out.waiting.status = PST_OK; /* the earlier lines are whole */
        log_out.dropped++;
    }
    pthread_mutex_unlock(&log_out.lock);
}

bool log_buffer_is_full(void)
{
    return log_out.backlog_bytes >= LOG_BUFFER_FULL_BYTES;
}

uint64_t log_buffer_take_dropped(void)
{
    uint64_t dropped = 0;

    pthread_mutex_lock(&log_out.lock);
    if (!log_buffer_is_full()) {
        dropped = log_out.dropped;
        log_out.dropped = 0;
    }
    pthread_mutex_unlock(&log_out.lock);
    return dropped;
}

bool log_buffer_flush(void)
{
    bool is_recorded;

    pthread_mutex_lock(&log_out.lock);
    while (log_out.backlog_bytes > 0) {
        size_t before_bytes = log_out.backlog_bytes;

        monotonic_cond_wait_for(&log_out.written, &log_out.lock, PATIENCE_US);
        if (log_out.backlog_bytes >= before_bytes && (log_out.audit_bytes == 0 || log_out.is_failing))
            break;
    }
    is_recorded = log_out.audit_bytes == 0;
    pthread_mutex_unlock(&log_out.lock);
    return is_recorded;
}
