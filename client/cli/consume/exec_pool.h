/* Runs the shell command of --exec once for each record, several at a time.  Main thread.  A process has at
 * most one pool, because the pool handles SIGCHLD and reaps all children.
 *
 * A record has at most one job, and the jobs start in the order of their arrival. */
#ifndef PENSTOCK_CLIENT_CLI_CONSUME_EXEC_POOL_H
#define PENSTOCK_CLIENT_CLI_CONSUME_EXEC_POOL_H

#include "client/cli/records/printer.h"
#include "common/list.h"

#include <poll.h>
#include <sys/types.h>

#define EXEC_JOBS_MAX     256
#define EXEC_TAIL_BYTES   900
#define EXEC_REASON_BYTES (EXEC_TAIL_BYTES + 64) /* a broker keeps 1,000 */

/* The standard output or standard error of a command. */
struct exec_stream {
    int fd;            /* -1: not captured, or ended */
    int left_bytes;    /* after the command's exit; a process that it has left behind may write more */
    int background_fd; /* the pipe, once left_bytes are read; -1: none */
    size_t tail_bytes;
    char tail[EXEC_TAIL_BYTES];
};

/* A record, and the command that runs for it. */
struct exec_job {
    struct list link;
    /* It lacks the record's bytes.  In a consumer group, delivery_count is 0. */
    struct pst_share_message message;
    bool has_lost_lock; /* the caller's */
    bool is_replaced;   /* the caller's */
    int64_t sequence;   /* the caller's */
    enum { EXEC_WAITING, EXEC_STARTED, EXEC_FINISHED } state;
    bool is_blameless; /* the failure must not cost the record an attempt; the pool is broken */

    /* private */
    pid_t pid;
    uint64_t key_hash; /* 0: no key */
    uint64_t value_hash;
    struct buf input, variables;
    bool has_exited, has_lost_output, is_undecoded;
    int status; /* of waitpid */
    struct exec_stream streams[2];
};

struct exec_pool {
    struct list jobs; /* oldest first */
    size_t count, running;
    struct list finished;    /* see exec_pool_remember; oldest first */
    bool keeps_dead_letters; /* so lost output may cost an attempt, which limits the repeats of a job */
    bool is_broken;          /* further commands would fail too; an error was printed */

    /* private */
    size_t finished_count;
    const struct cli *cli;
    const char *command;
    bool captures, has_succeeded, has_warned_of_key;
    struct pollfd waited[2 * EXEC_JOBS_MAX + 4];
};

#define EXEC_JOB(at) CONTAINER_OF(at, struct exec_job, link)

/* With `captures`, the commands' output passes through this process, so that exec_job_reason can quote it.
 * Returns NULL after printing an error, also if the command fails exec_check_command. */
struct exec_pool *exec_pool_new(const struct cli *cli, const char *command, bool captures);
/* No command may be running.  Accepts NULL. */
void exec_pool_free(struct exec_pool *pool);
/* Returns the job of a delivered record.  If the record has one, even a finished one, that job adopts the
 * delivery.  A new job has a copy of the record, as `printer` prints it, and borrows only the name of its
 * topic. Returns NULL and sets is_broken if memory runs out. */
struct exec_job *exec_pool_add(struct exec_pool *pool, const struct printer *printer,
                               const struct pst_share_message *message);
/* Starts the oldest waiting job, and returns whether it has done so.  Fewer than EXEC_JOBS_MAX must
 * be running.  Sets is_broken if it cannot.  A job whose record was not decoded fails without a command. */
bool exec_pool_start(struct exec_pool *pool);
/* Returns a job whose command has ended, after reporting it if it has failed.  Returns NULL after timeout_ms,
 * or when `fd` (-1: none) is readable.  Remove or remember the job before the next call. */
struct exec_job *exec_pool_wait(struct exec_pool *pool, int fd, int timeout_ms);
/* Reaps all children that have ended, without waiting.  As process 1 of a container, the worker also inherits
 * the processes that commands leave behind.  exec_pool_wait calls this, so only an idle worker has to. */
void exec_pool_reap(struct exec_pool *pool);
/* Moves a successful job to `finished`, because the broker may not know of the success yet.  That list keeps
 * only the newest jobs. */
void exec_pool_remember(struct exec_pool *pool, struct exec_job *job);
/* Frees a job that waits or has ended. */
void exec_pool_remove(struct exec_pool *pool, struct exec_job *job);

bool exec_job_has_succeeded(const struct exec_job *job);
/* Returns how the command has ended, and the end of its standard error or else of its standard output, as
 * UTF-8 text in `room`. */
struct str exec_job_reason(const struct exec_job *job, char room[EXEC_REASON_BYTES]);

#endif
