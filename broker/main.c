/* penstockd: reads the command line, runs the broker and waits for signals. */
#include "broker/broker.h"
#include "broker/core/options/cluster_options.h"
#include "broker/core/options/cmdline.h"
#include "broker/core/options/environment.h"
#include "broker/core/options/kafka_keys.h"
#include "broker/core/options/restart_needed.h"
#include "broker/services.h"
#include "common/array_length.h"
#include "common/os/clock.h"
#include "common/os/conditions.h"
#include "common/os/journal.h"
#include "common/os/log_buffer.h"
#include "common/os/logger.h"
#include "common/os/memory_budget.h"
#include "common/os/notify.h"
#include "common/os/output.h"
#include "common/os/secret_arguments.h"
#include "common/os/thread.h"
#include "common/text/severity.h"
#include "protocol/health_report.h"

#include <errno.h>
#include <event2/event.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#define MESSAGES_BYTES_MAX 65536

#define EXIT_USAGE         2

static void set_of_ends(sigset_t *set)
{
    sigemptyset(set);
    sigaddset(set, SIGTERM);
    sigaddset(set, SIGINT);
}

/* Every thread inherits the signal mask, so signals arrive only through the descriptor. */
static int open_signals(void)
{
    sigset_t set;

    set_of_ends(&set);
    sigaddset(&set, SIGHUP);
    signal(SIGPIPE, SIG_IGN);
    pthread_sigmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* Before the daemon serves there is nothing to stop cleanly, and a recovery may take long. A signal
 * therefore ends the process like a crash, from which the next start recovers. This thread leaves the
 * signal pending: if the start finishes first, serve_broker() reads it and stops cleanly. */
static void *end_while_starting(void *arg)
{
    struct pollfd *ends = arg;
    sigset_t set;

    while (poll(ends, 1, -1) <= 0)
        continue;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, NULL);
    LOG_INFO("daemon.stopping",
             "reason=\"a signal arrived while still starting; the next start recovers the logs\"");
    log_buffer_flush();
    set_of_ends(&set);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    _exit(128 + SIGTERM); /* PID 1 of a container survives the signal */
}

/* Leaves *broker unchanged on a node without the broker role. */
static enum pst_status start_node(struct broker_options *options, struct broker **broker,
                                  struct buf *messages)
{
    char *dir = broker_default_dir();
    enum pst_status status = dir == NULL ? PST_NOMEM : services_start_node(options, dir, messages);

    free(dir);
    if (status == PST_OK && options_run_broker(options))
        status = broker_start(options, broker, messages);
    if (status != PST_OK)
        services_stop_node();
    return status;
}

static enum pst_status start(struct broker_options *options, struct broker **broker, struct buf *messages)
{
    struct pollfd ends = {.events = POLLIN};
    enum pst_status status;
    pthread_t thread;
    sigset_t set;

    set_of_ends(&set);
    ends.fd = signalfd(-1, &set, SFD_CLOEXEC);
    if (!thread_start(&thread, end_while_starting, &ends)) {
        close(ends.fd);
        return PST_NOMEM;
    }
    status = start_node(options, broker, messages);
    pthread_cancel(thread);
    pthread_join(thread, NULL);
    close(ends.fd);
    return status;
}

/* Connections and segments each need a descriptor, so raise the soft limit to the hard limit. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur == limit.rlim_max)
        return;
    limit.rlim_cur = limit.rlim_max;
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0)
        LOG_WARN("daemon.descriptors", "reason=\"%s\"", strerror(errno));
}

static void print_start_line(enum journal_priority priority, const char *prefix, struct str text)
{
    struct buf line;

    buf_init(&line, 2 * MESSAGES_BYTES_MAX);
    buf_printf(&line, "%s%s%.*s\n", journal_prefix(priority), prefix, STR_FORMAT(text));
    log_buffer_add(buf_view(&line), LOG_LINE_ORDINARY);
    buf_free(&line);
}

/* A line that names no level continues the line before it. */
static void print_start_messages(const struct buf *messages)
{
    enum journal_priority priority = JOURNAL_ERROR;
    struct str rest = buf_view(messages);

    while (rest.length > 0) {
        const char *end = memchr(rest.at, '\n', rest.length);
        struct str line = str_of_bytes(rest.at, end == NULL ? rest.length : (size_t)(end - rest.at));
        size_t used = line.length + (end != NULL);

        if (str_starts_with(line, SEVERITY_ERROR))
            priority = JOURNAL_ERROR;
        else if (str_starts_with(line, SEVERITY_WARNING))
            priority = JOURNAL_WARN;
        else if (str_starts_with(line, SEVERITY_NOTE))
            priority = JOURNAL_INFO;
        print_start_line(priority, "", line);
        rest = str_of_bytes(rest.at + used, rest.length - used);
    }
}

static void print_start_failure(const struct buf *messages, enum pst_status status)
{
    bool is_explained = messages->length > 0 && memmem(messages->at, messages->length, SEVERITY_ERROR,
                                                       strlen(SEVERITY_ERROR)) != NULL;

    print_start_messages(messages);
    print_start_line(JOURNAL_ERROR, "penstockd: not started: ",
                     str_of(is_explained ? "see the error above" : pst_status_text(status)));
}

static void apply_logger(const struct broker_options *options)
{
    enum logger_level level;

    if (logger_parse_level(options->logger_level, &level))
        logger_set_level(level);
    logger_set_json(strcmp(options->logger_format, "json") == 0);
}

static struct condition unapplied_file; /* what the last reload has left out */

static void warn_of_restart(const struct broker_options *started, const struct broker_options *fresh)
{
    struct buf keys;

    buf_init(&keys, MESSAGES_BYTES_MAX);
    restart_needed_keys(started, fresh, &keys);
    if (keys.length == 0) {
        condition_clear(&unapplied_file);
    } else {
        condition_raise(&unapplied_file, CHECK_SETTINGS_UNAPPLIED,
                        "these changed options need a restart: %.*s", STR_FORMAT(buf_view(&keys)));
        LOG_WARN("daemon.restart.needed", "text=\"the old values stay in force until a restart\" keys=%.*s",
                 STR_FORMAT(buf_view(&keys)));
    }
    buf_free(&keys);
}

/* Handles SIGHUP: applies the reloadable options and leaves the others unchanged. */
static void reload(struct broker *broker, const struct broker_options *started, int argc, char **argv)
{
    struct broker_options fresh;
    struct buf messages;

    buf_init(&messages, MESSAGES_BYTES_MAX);
    if (options_init(&fresh) != PST_OK || cmdline_read(argc, argv, &fresh, &messages) != CMDLINE_RUN ||
        node_check_options(&fresh, &messages) != PST_OK) {
        condition_raise(&unapplied_file, CHECK_SETTINGS_UNAPPLIED,
                        "the last reload was refused, and a restart would fail: correct what "
                        "daemon.reload.refused in the log names, and reload again");
        LOG_ERROR("daemon.reload.refused", "reason=\"%.*s\"", STR_FORMAT(buf_view(&messages)));
        options_free(&fresh);
    } else {
        apply_logger(&fresh);
        warn_of_restart(started, &fresh);
        if (options_run_controller(&fresh))
            kafka_keys_withdraw_controller_notes(&messages);
        if (broker != NULL)
            broker_reload(broker, &fresh);
        else
            options_free(&fresh);
        LOG_INFO("daemon.reloaded", "warnings=\"%.*s\"", STR_FORMAT(buf_view(&messages)));
    }
    buf_free(&messages);
}

static void report_log_buffer(void)
{
    static struct condition full;
    uint64_t dropped = log_buffer_take_dropped();

    if (log_buffer_is_full())
        condition_raise(&full, CHECK_LOG_BLOCKED,
                        "its standard error is not being read, or cannot be written; it drops log lines, and "
                        "refuses the changes that it must record");
    else
        condition_clear(&full);
    if (dropped > 0)
        LOG_WARN("daemon.log.dropped", "lines=%" PRIu64, dropped);
}

/* Returns true after SIGTERM or SIGINT, or false if the broker cannot continue. `broker` may be NULL. */
static bool serve_broker(struct broker *broker, const struct broker_options *started, int signals, int argc,
                         char **argv)
{
    for (;;) {
        struct pollfd poll_fd = {.fd = signals, .events = POLLIN};
        struct signalfd_siginfo info;
        int64_t delay_ms = broker == NULL ? INT64_MAX : broker_tick(broker);

        if (broker != NULL && broker_failure(broker) != NULL) {
            LOG_ERROR("daemon.failed", "reason=\"%s\"", broker_failure(broker));
            return false;
        }
        report_log_buffer();
        poll(&poll_fd, 1, delay_ms > 1000 ? 1000 : (int)delay_ms);
        while (read(signals, &info, sizeof info) == (ssize_t)sizeof info) {
            if (info.ssi_signo != SIGHUP) {
                LOG_INFO("daemon.stopping", "signal=%u", info.ssi_signo);
                return true;
            }
            reload(broker, started, argc, argv);
        }
    }
}

static void note_settings_files(const struct broker *broker, const struct broker_options *options, int argc,
                                char **argv)
{
    struct buf paths;

    buf_init(&paths, MESSAGES_BYTES_MAX);
    if (options->ssl_keystore_location[0] != '\0')
        cmdline_list_files(argc, argv, &paths);
    broker_note_settings_files(broker, &paths);
    buf_free(&paths);
}

/* libevent calls calloc about 15 times for an HTTP request, and glibc's calloc bypasses the thread's cache of
 * freed blocks. Once it has been given these functions, libevent uses malloc instead. */
static void keep_libevent_from_calloc(void)
{
#ifdef EVENT_SET_MEM_FUNCTIONS_IMPLEMENTED
    event_set_mem_functions(malloc, realloc, free);
#endif
}

/* `started` is a copy of the options as they were at startup. The broker does not change it. */
static int run_daemon(struct broker_options *options, const struct broker_options *started, int argc,
                      char **argv)
{
    struct buf messages;
    struct broker *broker = NULL;
    enum pst_status status;
    int signals = open_signals();
    bool served, has_wrong_options;

    buf_init(&messages, MESSAGES_BYTES_MAX);
    keep_libevent_from_calloc();
    raise_descriptor_limit();
    apply_logger(options);
    status = node_check_options(options, &messages);
    has_wrong_options = status == PST_INVALID;
    if (status == PST_OK) {
        print_start_messages(&messages);
        buf_reset(&messages);
        status = start(options, &broker, &messages);
    }
    if (status != PST_OK) {
        print_start_failure(&messages, status);
        buf_free(&messages);
        return has_wrong_options ? EXIT_USAGE : EXIT_FAILURE;
    }
    buf_free(&messages);
    if (broker != NULL) {
        note_settings_files(broker, started, argc, argv);
        broker_announce(broker);
    } else {
        LOG_INFO("daemon.ready", "version=%s roles=controller", PENSTOCK_VERSION);
    }
    environment_announce();
    notify_service("READY=1\nSTATUS=Serving"); /* replaces the recovery progress */
    served = serve_broker(broker, started, signals, argc, argv);
    notify_service("STOPPING=1");
    if (broker != NULL)
        status = broker_stop(broker);
    services_stop_node(); /* last: the broker needs the quorum to hand over its partitions */
    report_log_buffer();
    LOG_INFO("daemon.stopped", status == PST_OK ? "clean=true" : "clean=false");
    if (status == PST_TIMEOUT) { /* threads hang on a stalled disk */
        log_buffer_flush();
        _exit(EXIT_FAILURE);
    }
    close(signals);
    return status == PST_OK && served ? EXIT_SUCCESS : EXIT_FAILURE;
}

static void log_memory_shortage(size_t wanted_bytes)
{
    LOG_WARN("daemon.memory.short", "wanted=%zu used=%zu reason=\"%s\"", wanted_bytes, memory_budget_used(),
             "readers of records have been waiting for the memory budget; give the broker more memory");
}

/* The loggers whose level can be set: the first part of every event's name. test_dynamic_options.py checks
 * that none is missing. */
static const char *const loggers[] = {
    "acl",       "api",      "apply",      "backup",      "boot",     "cluster", "configs", "conn",
    "console",   "control",  "controller", "coordinator", "daemon",   "group",   "http",    "journal",
    "jwks",      "listener", "log",        "login",       "metadata", "mirror",  "network", "options",
    "partition", "peers",    "queue",      "quotas",      "registry", "relay",   "replica", "replication",
    "tier",      "tls",      "topic",      "txn",         "users",    "workers",
};

int main(int argc, char **argv)
{
    struct broker_options options, started;
    struct buf messages;
    enum cmdline_action action;
    int code = EXIT_SUCCESS;

    if (!hide_secret_arguments(argc, argv))
        return EXIT_FAILURE;
    umask(umask(0) | S_IRWXO); /* the files hold records and password hashes */
    buf_init(&messages, MESSAGES_BYTES_MAX);
    logger_define(loggers, ARRAY_LENGTH(loggers));
    journal_detect();
    output_open();
    memory_budget_watch(&real_clock, log_memory_shortage);
    if (options_init(&options) != PST_OK)
        return EXIT_FAILURE;
    action = cmdline_read(argc, argv, &options, &messages);
    if (options_run_controller(&options))
        kafka_keys_withdraw_controller_notes(&messages);
    print_start_messages(&messages);
    buf_reset(&messages);
    switch (action) {
    case CMDLINE_RUN:
        if (options_init(&started) == PST_OK && options_copy(&started, &options) == PST_OK &&
            log_buffer_start())
            code = run_daemon(&options, &started, argc, argv);
        else
            code = EXIT_FAILURE;
        options_free(&started);
        if (!log_buffer_flush() && code == EXIT_SUCCESS)
            code = EXIT_FAILURE;
        break;
    case CMDLINE_CHECK:
        logger_set_level(LOGGER_WARN);
        if (node_check_options(&options, &messages) == PST_OK &&
            node_check_files(&options, &messages) == PST_OK)
            printf("the options are valid\n");
        else
            code = EXIT_USAGE;
        print_start_messages(&messages);
        break;
    case CMDLINE_SAMPLE:
        options_write_sample(&messages);
        fwrite(messages.at, 1, messages.length, stdout);
        if (!output_flush())
            code = EXIT_FAILURE;
        break;
    case CMDLINE_HELP:
        fputs(cmdline_help, stdout);
        break;
    case CMDLINE_VERSION:
        printf("penstockd %s\n", PENSTOCK_VERSION);
        break;
    case CMDLINE_ERROR:
        code = EXIT_USAGE;
        break;
    case CMDLINE_LACKS_FILE:
        code = EXIT_FAILURE;
        break;
    }
    buf_free(&messages);
    options_free(&options);
    if (action != CMDLINE_RUN && !output_close("penstockd") && code == EXIT_SUCCESS)
        code = EXIT_FAILURE;
    return code;
}
