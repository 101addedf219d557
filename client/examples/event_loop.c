/* A service on libevent, whose one thread never waits for a broker.  It turns each record of a topic into a
 * job of a queue, exactly once, and it works that queue: it prints each job, and rejects an empty one. SIGINT
 * or SIGTERM stops it.  Link it with -lpenstock -levent_core. */
#include <penstock/penstock.h>

#include <errno.h>
#include <event2/event.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#define RECORDS_PER_TURN 200     /* a backlog must not starve the loop's other events */
#define BYTES_PER_TURN   1000000 /* far below buffer.memory, so that pst_produce always has room */
#define JOBS_PER_TURN    100
#define PRINT_RETRY_MS   10000

/* What the transactional half does next.  It watches the consumer only while it reads or closes. */
enum phase { INITIALIZING, READING, COMMITTING, ABORTING, CLOSING, CLOSED };

struct service {
    const char *queue;
    struct pst_client *reader_client, *worker_client; /* a client has one group.id */
    struct pst_producer *producer;
    struct pst_consumer *consumer;
    struct pst_share_consumer *worker;
    struct event_base *base;
    struct event *records, *jobs;
    enum phase phase;
    bool is_worker_closed;
    int stop_requests;
    bool has_failed;
};

static void give_up(struct service *service, const struct pst_error *error)
{
    fprintf(stderr, "%s\n", error->text);
    service->has_failed = true;
    event_base_loopbreak(service->base);
}

static void exit_if_closed(struct service *service)
{
    if (service->phase == CLOSED && service->is_worker_closed)
        event_base_loopbreak(service->base);
}

/* ---- from the topic to the queue, in transactions ---- */

/* Makes a transaction of the records that have arrived, and returns the next phase. */
static enum phase read_records(struct service *service)
{
    struct pst_error error;
    size_t count = 0, bytes = 0;

    while (count < RECORDS_PER_TURN && bytes < BYTES_PER_TURN) {
        struct pst_record job = PST_RECORD_INIT;
        struct pst_message message;
        pst_err_t code = pst_consumer_poll(service->consumer, 0, &message, &error);

        if (pst_err_is_fatal(code))
            give_up(service, &error);
        else if (code != PST_ERR_NONE && code != PST_ERR_TIMED_OUT)
            fprintf(stderr, "%s\n", error.text);
        if (code != PST_ERR_NONE)
            break;
        job.topic = service->queue;
        job.value = message.value;
        job.value_bytes = message.value_bytes;
        code = count == 0 ? pst_transaction_begin(service->producer, &error) : PST_ERR_NONE;
        if (code == PST_ERR_NONE)
            code = pst_produce(service->producer, &job, NULL, &error);
        if (code != PST_ERR_NONE) { /* the record's offset must not be committed without its job */
            fprintf(stderr, "%s\n", error.text);
            return ABORTING;
        }
        count++;
        bytes += job.value_bytes;
    }
    return count > 0 ? COMMITTING : READING;
}

/* Starts the phase's call, or repeats it.  PST_ERR_TIMED_OUT means that it goes on in the background. */
static pst_err_t call_phase(struct service *service, struct pst_error *error)
{
    switch (service->phase) {
    case INITIALIZING:
        return pst_transactions_init(service->producer, 0, error);
    case COMMITTING:
        return pst_transaction_commit_consumed(service->producer, service->consumer, 0, error);
    case ABORTING:
        return pst_transaction_abort_and_rewind(service->producer, service->consumer, 0, error);
    case CLOSING:
        return pst_consumer_close(service->consumer, 0, error);
    default:
        return PST_ERR_NONE;
    }
}

static void advance(struct service *service)
{
    while (service->phase != CLOSED && (service->phase != READING || service->stop_requests > 0)) {
        struct pst_error error;
        pst_err_t code = call_phase(service, &error);

        if (code == PST_ERR_TIMED_OUT)
            break;
        if (code == PST_ERR_NONE) {
            service->phase = service->phase == CLOSING   ? CLOSED
                             : service->phase == READING ? CLOSING
                                                         : READING;
        } else if (service->phase != COMMITTING || pst_err_is_fatal(code)) {
            give_up(service, &error);
            break;
        } else if (!pst_err_is_retriable(code)) { /* normal after a rebalance; the records come again */
            fprintf(stderr, "%s\n", error.text);
            service->phase = ABORTING;
        }
    }
    if (service->phase == READING || service->phase == CLOSING)
        event_add(service->records, NULL);
    else
        event_del(service->records);
    exit_if_closed(service);
}

static void on_records(evutil_socket_t fd, short what, void *arg)
{
    struct service *service = arg;

    (void)fd, (void)what;
    if (service->phase == READING)
        service->phase = read_records(service);
    advance(service);
}

static void on_progress(evutil_socket_t fd, short what, void *arg)
{
    struct service *service = arg;
    struct pst_error error;

    (void)fd, (void)what;
    if (pst_producer_poll(service->producer, &error) != PST_ERR_NONE)
        give_up(service, &error);
    else
        advance(service);
}

/* ---- the queue's worker ---- */

/* A job may come again after a failure of the broker or of this program, so real work must be idempotent. */
static void work(struct pst_share_consumer *worker, const struct pst_share_message *job)
{
    if (job->record.value_bytes == 0)
        pst_share_fail(worker, job, PST_ACK_REJECT, "the job is empty", PST_DELAY_DEFAULT, NULL);
    else if (printf("%.*s\n", (int)job->record.value_bytes, (const char *)job->record.value) < 0 ||
             fflush(stdout) != 0)
        pst_share_fail(worker, job, PST_ACK_RELEASE, strerror(errno), PRINT_RETRY_MS, NULL);
    else
        pst_share_acknowledge(worker, job, PST_ACK_ACCEPT, NULL);
}

/* The descriptor stays readable until a poll times out, and the next poll sends the acknowledgements. */
static void on_jobs(evutil_socket_t fd, short what, void *arg)
{
    struct pst_share_message jobs[JOBS_PER_TURN];
    struct service *service = arg;
    struct pst_error error;
    size_t count = 0;
    pst_err_t code = service->stop_requests > 0
                         ? pst_share_consumer_close(service->worker, 0, &error)
                         : pst_share_poll(service->worker, 0, jobs, JOBS_PER_TURN, &count, &error);

    (void)fd, (void)what;
    for (size_t i = 0; i < count; i++)
        work(service->worker, &jobs[i]);
    if (code == PST_ERR_TIMED_OUT)
        return;
    if (pst_err_is_fatal(code))
        give_up(service, &error);
    else if (code != PST_ERR_NONE)
        fprintf(stderr, "%s\n", error.text);
    if (service->stop_requests > 0) {
        service->is_worker_closed = true;
        event_del(service->jobs);
        exit_if_closed(service);
    }
}

/* ---- starting and stopping ---- */

/* Closing needs the broker, so a second signal ends the wait. */
static void on_signal(evutil_socket_t number, short what, void *arg)
{
    struct service *service = arg;

    (void)number, (void)what;
    if (++service->stop_requests > 1) {
        give_up(service, &(struct pst_error){PST_ERR_CLOSED, "stopped without closing"});
        return;
    }
    fprintf(stderr, "stopping\n");
    event_active(service->jobs, EV_READ, 0);
    advance(service);
}

static void log_event(const struct pst_event *event, void *arg)
{
    (void)arg;
    fprintf(stderr, "%s: %s\n", pst_event_name(event->type), event->text);
}

/* Waits for no broker.  Returns true if it has failed. */
static bool open_clients(struct service *service, struct pst_config *config, const char *topic,
                         const char *name, struct pst_error *error)
{
    return pst_config_set(config, "group.id", service->queue, error) ||
           pst_client_new(config, &service->worker_client, error) ||
           pst_share_consumer_new(service->worker_client, &service->worker, error) ||
           pst_share_subscribe(service->worker, &service->queue, 1, error) ||
           pst_config_set(config, "group.id", name, error) ||
           pst_config_set(config, "transactional.id", name, error) ||
           pst_config_set(config, "enable.auto.commit", "false", error) ||
           pst_client_new(config, &service->reader_client, error) ||
           pst_producer_new(service->reader_client, NULL, NULL, &service->producer, error) ||
           pst_consumer_new(service->reader_client, &service->consumer, error) ||
           pst_consumer_subscribe(service->consumer, &topic, 1, NULL, NULL, error);
}

static struct event *watch(struct service *service, int fd, short what, event_callback_fn callback)
{
    struct event *event = event_new(service->base, fd, (short)(what | EV_PERSIST), callback, service);

    if (event == NULL || event_add(event, NULL) != 0)
        give_up(service, &(struct pst_error){PST_ERR_SYSTEM, "cannot add an event"});
    return event;
}

static void run_loop(struct service *service)
{
    int progress_fd, records_fd, jobs_fd;
    struct pst_error error;
    struct event *events[5];

    if (pst_producer_fd(service->producer, &progress_fd, &error) ||
        pst_consumer_fd(service->consumer, &records_fd, &error) ||
        pst_share_fd(service->worker, &jobs_fd, &error)) {
        give_up(service, &error);
        return;
    }
    events[0] = watch(service, progress_fd, EV_READ, on_progress);
    events[1] = service->records = watch(service, records_fd, EV_READ, on_records);
    events[2] = service->jobs = watch(service, jobs_fd, EV_READ, on_jobs);
    events[3] = watch(service, SIGINT, EV_SIGNAL, on_signal);
    events[4] = watch(service, SIGTERM, EV_SIGNAL, on_signal);
    if (!service->has_failed)
        advance(service);
    if (!service->has_failed)
        event_base_dispatch(service->base);
    for (size_t i = 0; i < sizeof events / sizeof events[0]; i++)
        if (events[i] != NULL)
            event_free(events[i]);
}

int main(int argc, char **argv)
{
    struct pst_error error = {PST_ERR_NO_MEMORY, "out of memory"};
    struct service service = {0};
    struct pst_config *config;

    if (argc != 5) {
        fprintf(stderr, "usage: event_loop BOOTSTRAP TOPIC QUEUE NAME\n");
        return 2;
    }
    service.queue = argv[3];
    service.base = event_base_new();
    config = pst_config_new();
    pst_config_on_event(config, log_event, NULL);
    service.has_failed = service.base == NULL ||
                         pst_config_set(config, "bootstrap.servers", argv[1], &error) ||
                         open_clients(&service, config, argv[2], argv[4], &error);
    if (service.has_failed)
        fprintf(stderr, "%s\n", error.text);
    else
        run_loop(&service);
    pst_share_consumer_free(service.worker);
    pst_consumer_free(service.consumer);
    pst_producer_free(service.producer);
    pst_client_free(service.reader_client);
    pst_client_free(service.worker_client);
    pst_config_free(config);
    if (service.base != NULL)
        event_base_free(service.base);
    return service.has_failed;
}
