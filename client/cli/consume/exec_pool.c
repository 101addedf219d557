/* A job is WAITING after exec_pool_add.  exec_pool_start makes it STARTED, which it remains when its
 * command ends.  The caller then removes the job, or makes it FINISHED with exec_pool_remember. */
#include "client/cli/consume/exec_pool.h"

#include "client/cli/consume/exec_background.h"
#include "client/cli/consume/exec_check.h"
#include "client/cli/consume/exec_process.h"
#include "client/cli/consume/exec_variables.h"
#include "client/cli/core/json_line.h"
#include "client/cli/records/deserializers.h"
#include "common/minmax.h"
#include "common/utf8.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define FINISHED_JOBS_MAX 4096

static int exits_fd = -1; /* readable after SIGCHLD; it stays open, because the handler may still run */

static void note_child_exit(int number)
{
    int saved = errno;

    (void)number;
    eventfd_write(exits_fd, 1);
    errno = saved;
}

struct exec_pool *exec_pool_new(const struct cli *cli, const char *command, bool captures)
{
    struct sigaction action = {.sa_handler = note_child_exit, .sa_flags = SA_RESTART | SA_NOCLDSTOP};
    struct exec_pool *pool = calloc(1, sizeof *pool);
    sigset_t child;

    exits_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (pool == NULL || exits_fd < 0) {
        cli_error(cli, "--exec: %s", strerror(errno));
        free(pool);
        return NULL;
    }
    sigaction(SIGCHLD, &action, NULL);
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    pthread_sigmask(SIG_UNBLOCK, &child, NULL);
    if (!exec_check_command(cli, command)) {
        free(pool);
        return NULL;
    }
    list_init(&pool->finished);
    list_init(&pool->jobs);
    pool->cli = cli;
    pool->command = command;
    pool->captures = captures;
    return pool;
}

static void free_job_input(struct exec_job *job)
{
    buf_free(&job->input);
    buf_free(&job->variables);
}

void exec_pool_remove(struct exec_pool *pool, struct exec_job *job)
{
    pool->count -= job->state != EXEC_FINISHED;
    pool->running -= job->state == EXEC_STARTED;
    pool->finished_count -= job->state == EXEC_FINISHED;
    if (job->state == EXEC_WAITING)
        free_job_input(job);
    list_remove(&job->link);
    free(job);
}

void exec_pool_remember(struct exec_pool *pool, struct exec_job *job)
{
    if (job->state == EXEC_FINISHED)
        return;
    if (pool->finished_count == FINISHED_JOBS_MAX)
        exec_pool_remove(pool, EXEC_JOB(pool->finished.next));
    job->state = EXEC_FINISHED;
    pool->count--;
    pool->running--;
    pool->finished_count++;
    list_remove(&job->link);
    list_push_back(&pool->finished, &job->link);
}

void exec_pool_free(struct exec_pool *pool)
{
    if (pool == NULL)
        return;
    LIST_FOR_EACH (link, &pool->jobs)
        exec_pool_remove(pool, EXEC_JOB(link));
    LIST_FOR_EACH (finished, &pool->finished)
        exec_pool_remove(pool, EXEC_JOB(finished));
    free(pool);
}

/* ---- adding ---- */

/* After a truncation, or in a new topic of the same name, an offset has another record. */
static struct exec_job *find_same_job(struct list *jobs, const struct exec_job *wanted)
{
    const struct pst_message *record = &wanted->message.record;

    LIST_FOR_EACH (link, jobs) {
        struct exec_job *job = EXEC_JOB(link);
        const struct pst_message *own = &job->message.record;

        if (own->offset == record->offset && own->partition == record->partition &&
            own->timestamp_ms == record->timestamp_ms && job->key_hash == wanted->key_hash &&
            job->value_hash == wanted->value_hash && strcmp(own->topic, record->topic) == 0)
            return job;
    }
    return NULL;
}

/* Returns false if memory runs out. */
static bool write_job_input(const struct exec_pool *pool, struct exec_job *job, const struct printer *printer,
                            const struct pst_share_message *message)
{
    const struct deserializers *decoding = printer->deserializers;
    const struct pst_message *record = &message->record;

    buf_init(&job->input, SIZE_MAX / 4);
    buf_init(&job->variables, SIZE_MAX / 4);
    printer_write(printer, record, &job->input);
    if (decoding != NULL && decoding->problem != NULL) {
        job->is_undecoded = true;
        job->is_blameless = decoding->is_registry_problem;
        job->streams[1].tail_bytes = strnlen(decoding->problem, EXEC_TAIL_BYTES);
        memcpy(job->streams[1].tail, decoding->problem, job->streams[1].tail_bytes);
    }
    if (!exec_variables_write(message, &job->variables))
        cli_error(pool->cli,
                  "%s %d offset %lld: the key or a header is too large for the environment, and is left out",
                  record->topic, record->partition, (long long)record->offset);
    return job->input.status == PST_OK && job->variables.status == PST_OK;
}

struct exec_job *exec_pool_add(struct exec_pool *pool, const struct printer *printer,
                               const struct pst_share_message *message)
{
    const struct pst_message *record = &message->record;
    const struct exec_job delivered = {
        .message = {{.topic = record->topic,
                     .partition = record->partition,
                     .leader_epoch = record->leader_epoch,
                     .offset = record->offset,
                     .timestamp_ms = record->timestamp_ms,
                     .generation = record->generation},
                    message->delivery_count},
        .key_hash = record->key == NULL ? 0 : str_hash(str_of_bytes(record->key, record->key_bytes)) | 1,
        .value_hash = record->value == NULL ? 0 : str_hash(str_of_bytes(record->value, record->value_bytes)),
        .streams = {{.fd = -1, .background_fd = -1}, {.fd = -1, .background_fd = -1}}};
    struct exec_job *job = find_same_job(&pool->jobs, &delivered);

    if (job != NULL || (job = find_same_job(&pool->finished, &delivered)) != NULL) {
        job->message = delivered.message;
        return job;
    }
    job = malloc(sizeof *job);
    if (job != NULL) {
        *job = delivered;
        list_push_back(&pool->jobs, &job->link);
        pool->count++;
        if (write_job_input(pool, job, printer, message))
            return job;
        exec_pool_remove(pool, job);
    }
    cli_error(pool->cli, "out of memory");
    pool->is_broken = true;
    return NULL;
}

/* ---- starting ---- */

/* The input is a file and no pipe, so a command need not read all of it.  Returns false with errno. */
static bool open_job_files(const struct exec_pool *pool, struct exec_job *job, int standard[3])
{
    standard[0] = memfd_create("record", MFD_CLOEXEC);
    if (standard[0] < 0 || !write_job_bytes(standard[0], job->input.at, job->input.length) ||
        lseek(standard[0], 0, SEEK_SET) != 0)
        return false;
    for (int i = 0; pool->captures && i < 2; i++) {
        int ends[2];

        if (pipe2(ends, O_CLOEXEC) != 0)
            return false;
        job->streams[i].fd = ends[0];
        standard[i + 1] = ends[1];
    }
    return true;
}

static void close_job_stream(struct exec_stream *stream)
{
    if (stream->fd >= 0)
        close(stream->fd);
    stream->fd = -1;
}

static bool start_job(struct exec_pool *pool, struct exec_job *job)
{
    char **environment = exec_variables_join(&job->variables);
    int standard[3] = {-1, -1, -1};
    pid_t pid = environment != NULL && open_job_files(pool, job, standard)
                    ? exec_process_start("-c", pool->command, environment, standard)
                    : -1;

    if (pid < 0)
        cli_error(pool->cli, "the command cannot be started: %s", strerror(errno));
    for (int fd = 0; fd < 3; fd++)
        if (standard[fd] >= 0)
            close(standard[fd]);
    free(environment);
    if (pid < 0) {
        close_job_stream(&job->streams[0]);
        close_job_stream(&job->streams[1]);
        pool->is_broken = true;
        return false;
    }
    job->pid = pid;
    return true;
}

static struct exec_job *find_waiting_job(struct exec_pool *pool)
{
    LIST_FOR_EACH (link, &pool->jobs)
        if (EXEC_JOB(link)->state == EXEC_WAITING)
            return EXEC_JOB(link);
    return NULL;
}

static void warn_of_shared_key(struct exec_pool *pool, const struct exec_job *job)
{
    if (pool->has_warned_of_key || pool->cli->quiet || job->key_hash == 0 || job->has_exited)
        return;
    LIST_FOR_EACH (link, &pool->jobs) {
        const struct exec_job *other = EXEC_JOB(link);

        pool->has_warned_of_key |= other->state == EXEC_STARTED && !other->has_exited &&
                                   other->key_hash == job->key_hash &&
                                   strcmp(other->message.record.topic, job->message.record.topic) == 0;
    }
    if (pool->has_warned_of_key)
        cli_error(pool->cli,
                  "warning: two records with the same key run at the same time, and may finish in any order. "
                  "If their order matters, use %s; otherwise -q hides this warning",
                  pool->captures ? "an ordered queue" : "-j 1");
}

bool exec_pool_start(struct exec_pool *pool)
{
    struct exec_job *job = find_waiting_job(pool);

    if (job == NULL || (!job->is_undecoded && !start_job(pool, job)))
        return false;
    free_job_input(job);
    job->has_exited = job->is_undecoded;
    warn_of_shared_key(pool, job);
    job->state = EXEC_STARTED;
    pool->running++;
    return true;
}

/* ---- waiting ---- */

/* Then a write of up to PIPE_BUF bytes does not block. */
static bool takes_output(int fd)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, 0) > 0;
}

static void keep_tail(struct exec_stream *stream, const char *bytes, size_t size)
{
    size_t added = min_size(size, EXEC_TAIL_BYTES),
           kept = min_size(stream->tail_bytes, EXEC_TAIL_BYTES - added);

    memmove(stream->tail, stream->tail + stream->tail_bytes - kept, kept);
    memcpy(stream->tail + kept, bytes + size - added, added);
    stream->tail_bytes = kept + added;
}

/* All that the command wrote before its exit has been passed on. */
static void finish_job_stream(struct exec_stream *stream)
{
    stream->background_fd = stream->fd;
    stream->fd = -1;
}

/* The stream must be readable.  A slow reader of `to` holds up the command, but not this process, which has
 * to extend locks. */
static void pass_job_output(struct exec_pool *pool, struct exec_job *job, int to)
{
    struct exec_stream *stream = &job->streams[to - STDOUT_FILENO];
    char bytes[PIPE_BUF];
    ssize_t count;

    if (!takes_output(to))
        return;
    count = read(stream->fd, bytes, sizeof bytes);
    if (count > 0)
        keep_tail(stream, bytes, (size_t)count);
    if (count > 0 && !write_job_bytes(to, bytes, (size_t)count) && to == STDOUT_FILENO) {
        if (!pool->is_broken)
            cli_error(pool->cli, "standard output could not be written: %s", strerror(errno));
        pool->is_broken = job->has_lost_output = true;
        job->is_blameless = !pool->keeps_dead_letters;
        count = 0;
    }
    if (count <= 0)
        close_job_stream(stream);
    else if (job->has_exited && (stream->left_bytes -= (int)count) <= 0)
        finish_job_stream(stream);
}

static void note_job_exit(struct exec_job *job, int status)
{
    job->status = status;
    job->has_exited = true;
    for (struct exec_stream *it = job->streams; it < job->streams + 2; it++)
        if (it->fd >= 0 && (ioctl(it->fd, FIONREAD, &it->left_bytes) != 0 || it->left_bytes == 0))
            finish_job_stream(it);
}

void exec_pool_reap(struct exec_pool *pool)
{
    eventfd_t exits;
    int status;

    if (eventfd_read(exits_fd, &exits) != 0)
        return;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
        LIST_FOR_EACH (link, &pool->jobs)
            if (EXEC_JOB(link)->pid == pid && !EXEC_JOB(link)->has_exited)
                note_job_exit(EXEC_JOB(link), status);
}

/* Returns whether `fd` is readable. */
static bool serve_jobs(struct exec_pool *pool, int fd, int timeout_ms)
{
    struct pollfd *waited = pool->waited, *at = waited + 4;

    waited[0] = (struct pollfd){.fd = exits_fd, .events = POLLIN};
    for (int to = STDOUT_FILENO; to <= STDERR_FILENO; to++)
        waited[to] = (struct pollfd){.fd = pool->captures && !takes_output(to) ? to : -1, .events = POLLOUT};
    waited[3] = (struct pollfd){.fd = fd, .events = POLLIN};
    LIST_FOR_EACH (link, &pool->jobs)
        for (int i = 0; i < 2 && EXEC_JOB(link)->pid != 0; i++)
            *at++ = (struct pollfd){.fd = waited[i + 1].fd < 0 ? EXEC_JOB(link)->streams[i].fd : -1,
                                    .events = POLLIN};
    if (poll(waited, (nfds_t)(at - waited), timeout_ms) <= 0)
        return false;
    at = waited + 4;
    LIST_FOR_EACH (passed, &pool->jobs)
        for (int to = STDOUT_FILENO; to <= STDERR_FILENO && EXEC_JOB(passed)->pid != 0; to++)
            if (at++->revents != 0)
                pass_job_output(pool, EXEC_JOB(passed), to);
    if (waited[0].revents != 0)
        exec_pool_reap(pool);
    return waited[3].revents != 0;
}

static int describe_job_end(const struct exec_job *job, char room[EXEC_REASON_BYTES])
{
    if (job->is_undecoded)
        return snprintf(room, EXEC_REASON_BYTES, "the record cannot be decoded");
    if (job->has_lost_output)
        return snprintf(room, EXEC_REASON_BYTES, "its output could not be written");
    return WIFSIGNALED(job->status)
               ? snprintf(room, EXEC_REASON_BYTES, "killed by signal %d", WTERMSIG(job->status))
               : snprintf(room, EXEC_REASON_BYTES, "exit status %d", WEXITSTATUS(job->status));
}

/* Until a command has succeeded, status 126 or 127 stops the worker.  A worker that lacks a tool would
 * otherwise turn a whole queue into dead letters. */
static void report_failed_job(struct exec_pool *pool, struct exec_job *job)
{
    int code = WIFEXITED(job->status) ? WEXITSTATUS(job->status) : 0;
    bool is_missing = !pool->has_succeeded && (code == SHELL_CANNOT_RUN || code == SHELL_NOT_FOUND);
    bool must_stop = is_missing || job->is_blameless;
    const struct pst_message *record = &job->message.record;
    char end[EXEC_REASON_BYTES];

    pool->is_broken |= must_stop;
    if (job->is_undecoded) {
        struct str reason = exec_job_reason(job, end);

        cli_error(pool->cli, "%s %d offset %lld: %.*s%s", record->topic, record->partition,
                  (long long)record->offset, STR_FORMAT(reason), must_stop ? "; stopping" : "");
        return;
    }
    describe_job_end(job, end);
    cli_error(pool->cli, "%s %d offset %lld: the command has failed: %s%s", record->topic, record->partition,
              (long long)record->offset, end, is_missing ? ", so the shell cannot run it; stopping" : "");
}

struct exec_job *exec_pool_wait(struct exec_pool *pool, int fd, int timeout_ms)
{
    int64_t deadline_us = cli_now_us() + (int64_t)timeout_ms * 1000;

    for (bool is_over = false;;) {
        int64_t left_ms = (deadline_us - cli_now_us()) / 1000;

        LIST_FOR_EACH (link, &pool->jobs) {
            struct exec_job *job = EXEC_JOB(link);

            if (!job->has_exited || job->streams[0].fd >= 0 || job->streams[1].fd >= 0)
                continue;
            if (!exec_background_adopt(job->streams[0].background_fd, job->streams[1].background_fd))
                cli_error(pool->cli,
                          "warning: a command's background process ends at its next write, because fork has "
                          "failed: %s",
                          strerror(errno));
            if (exec_job_has_succeeded(job))
                pool->has_succeeded = true;
            else
                report_failed_job(pool, job);
            return job;
        }
        if (is_over)
            return NULL;
        is_over = serve_jobs(pool, fd, (int)max_i64(left_ms, 0)) || left_ms <= 0;
    }
}

/* ---- results ---- */

bool exec_job_has_succeeded(const struct exec_job *job)
{
    return WIFEXITED(job->status) && WEXITSTATUS(job->status) == 0 && !job->has_lost_output &&
           !job->is_undecoded;
}

/* The tail may begin within a character. */
static struct str trim_tail(const struct exec_stream *stream)
{
    const unsigned char *start = (const unsigned char *)stream->tail, *end = start + stream->tail_bytes;

    while (start < end && (isspace(*start) || utf8_is_continuation(*start)))
        start++;
    while (start < end && isspace(end[-1]))
        end--;
    return str_of_bytes(start, (size_t)(end - start));
}

struct str exec_job_reason(const struct exec_job *job, char room[EXEC_REASON_BYTES])
{
    struct str tail = trim_tail(&job->streams[trim_tail(&job->streams[1]).length > 0 ? 1 : 0]);
    size_t length = (size_t)describe_job_end(job, room);
    bool is_text = utf8_is_valid(tail);

    if (tail.length > 0) {
        room[length++] = ':';
        room[length++] = ' ';
    }
    for (size_t i = 0; i < tail.length; i++) {
        unsigned char byte = (unsigned char)tail.at[i];

        room[length++] =
            (byte < ' ' && byte != '\n' && byte != '\t') || (byte > '~' && !is_text) ? '?' : tail.at[i];
    }
    return str_of_bytes(room, length);
}
