/* penstock perf: produce, consume, latency. */
#include "client/cli/core/cli.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "common/meter/histogram.h"
#include "common/os/thread.h"
#include "common/random.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>

static const char perf_usage[] =
    "usage: penstock perf produce -t TOPIC [OPTION]...\n"
    "       penstock perf consume -t TOPIC [OPTION]...\n"
    "       penstock perf latency -t TOPIC [OPTION]...\n"
    "\n"
    "produce sends records as fast as possible, or at a given rate.  consume reads the existing records.\n"
    "latency sends at a given rate and measures the time from when a record was due until it was consumed.\n"
    "The reported CPU time is this program's, not the broker's.\n";

static const char examples[] =
    "  penstock perf produce -t bench -c 5000000 -s 1024 -X linger.ms=5 -X batch.size=131072\n"
    "  penstock perf consume -t bench\n"
    "  penstock perf latency -t bench -r 1000 -c 10000 -X linger.ms=0\n";

enum {
    SIZE_MIN = 1,
    SIZE_MAX_BYTES = 1 << 30,
    STAMP_BYTES = 16, /* start of each value in a latency run: the run's ID and the due time */
    POLL_MS = 100,
    POLL_RECORDS = 512,
    FLUSH_MS = 600000,
    SILENCE_MS = 10000, /* latency gives up when nothing arrived for this long */
};

struct perf {
    struct cli cli;
    const char *topic;
    int64_t count; /* -1: not given */
    int64_t size_bytes;
    int64_t rate; /* records per second; 0: no limit */
    int64_t partition;
    struct pst_producer *producer;
    struct pst_consumer *consumer;
    struct cli_progress progress;
    struct histogram latency; /* perf_delivered() or receive_stamps() fills it */
    int64_t started_us;
    uint64_t run_id;          /* distinguishes the records of this latency run from older ones */
    _Atomic uint64_t records; /* delivered or received */
    _Atomic uint64_t failed;
    uint64_t bytes;
    _Atomic bool reported;
    _Atomic bool ended; /* the latency run has sent everything */
};

static volatile sig_atomic_t interrupted, perf_signal;

static void on_perf_interrupt(int signal_number)
{
    perf_signal = signal_number;
    interrupted = 1;
}

static const struct cli_flag flags[] = {
    {'t', "topic", "TOPIC", CLI_TEXT(struct perf, topic), NULL, "the topic"},
    {'c', "count", "N", CLI_NUMBER(struct perf, count, 1, INT64_MAX), NULL,
     "number of records (default: 1000000; latency: 10000; consume: all); -n is the same"},
    {'s', "size", "BYTES", CLI_SIZE(struct perf, size_bytes, SIZE_MIN, SIZE_MAX_BYTES), "produce,latency",
     "size of each value (default: 100)"},
    {'r', "rate", "N", CLI_NUMBER(struct perf, rate, 1, 100000000), "produce,latency",
     "records per second (default: no limit; latency: 1000)"},
    {'p', "partition", "N", CLI_NUMBER(struct perf, partition, 0, INT32_MAX), NULL,
     "only this partition (default: any; latency: 0)"},
    {'z', "compress", "CODEC", CLI_SETTING("compression.type", NULL), "produce,latency",
     "none, gzip, snappy, lz4 or zstd"},
    {'a', "acks", "N", CLI_CALL(cli_set_acks), "produce,latency", "all (default), 1 or 0"},
};

/* Returns CLI_OK, CLI_USAGE or CLI_FAILED. */
static int prepare_perf(struct perf *perf)
{
    if (perf->topic == NULL)
        return cli_usage(&perf->cli, "no topic: give -t TOPIC");
    if (!cli_set(&perf->cli, "enable.partition.eof", "true") || !cli_connect(&perf->cli))
        return CLI_FAILED;
    signal(SIGINT, on_perf_interrupt);
    signal(SIGTERM, on_perf_interrupt);
    cli_progress_start(&perf->progress, &perf->cli);
    return CLI_OK;
}

/* ---- results ---- */

static double cpu_seconds(void)
{
    struct rusage usage;

    getrusage(RUSAGE_SELF, &usage);
    return (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
           (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

static const double percents[] = {50, 95, 99, 99.9};

static void put_latency(struct buf *json, const struct histogram *latency)
{
    char name[16];

    json_open(json, "latency_ms", '{');
    json_put_fixed(json, "mean", (double)latency->sum_us / (double)latency->count / 1000, 3);
    for (size_t i = 0; i < sizeof percents / sizeof percents[0]; i++) {
        snprintf(name, sizeof name, "p%g", percents[i]);
        json_put_fixed(json, name, (double)histogram_percentile(latency, percents[i]) / 1000, 3);
    }
    json_put_fixed(json, "max", (double)latency->max_us / 1000, 3);
    json_close(json, '}');
}

static void print_latency(const struct histogram *latency)
{
    printf("latency ms: mean %.3f", (double)latency->sum_us / (double)latency->count / 1000);
    for (size_t i = 0; i < sizeof percents / sizeof percents[0]; i++)
        printf(", p%g %.3f", percents[i], (double)histogram_percentile(latency, percents[i]) / 1000);
    printf(", max %.3f\n", (double)latency->max_us / 1000);
}

static int report(const struct perf *perf, const char *verb)
{
    double seconds = (double)(cli_now_us() - perf->started_us + 1) / 1e6; /* never 0 */
    double records = (double)perf->records;
    double megabytes = (double)perf->bytes / 1e6;

    if (perf->cli.json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "test", str_of(verb));
        json_put_number(json, "records", (int64_t)perf->records);
        json_put_number(json, "failed", (int64_t)perf->failed);
        json_put_fixed(json, "seconds", seconds, 3);
        json_put_fixed(json, "records_per_s", records / seconds, 0);
        json_put_fixed(json, "mb_per_s", megabytes / seconds, 2);
        json_put_fixed(json, "client_cpu_s", cpu_seconds(), 3);
        if (perf->latency.count > 0)
            put_latency(json, &perf->latency);
        json_line_end(stdout);
    } else {
        printf("%.0f records in %.3f s: %.0f records/s, %.2f MB/s, cpu %.3f s\n", records, seconds,
               records / seconds, megabytes / seconds, cpu_seconds());
        if (perf->latency.count > 0)
            print_latency(&perf->latency);
    }
    if (perf->failed > 0)
        cli_error(&perf->cli, "%llu records were not delivered", (unsigned long long)perf->failed);
    return perf->failed == 0 ? CLI_OK : CLI_FAILED;
}

/* ---- produce ---- */

/* Generates pseudo-random letters, so that compression has realistic work to do. */
static char *new_payload(size_t size_bytes)
{
    char *payload = malloc(size_bytes);
    uint64_t state = 0x9e3779b97f4a7c15u;

    for (size_t i = 0; payload != NULL && i < size_bytes; i++)
        payload[i] = (char)('A' + random_next(&state) % 26);
    return payload;
}

/* Returns the time at which record number `index` is due. */
static int64_t due_us(const struct perf *perf, int64_t index)
{
    return perf->started_us + (int64_t)((double)index * 1e6 / (double)perf->rate);
}

static void sleep_until(int64_t time_us)
{
    struct timespec until = {.tv_sec = time_us / 1000000, .tv_nsec = time_us % 1000000 * 1000};

    if (time_us > cli_now_us())
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
}

static void count_failure(struct perf *perf, const struct pst_delivery *delivery)
{
    perf->failed++;
    if (!atomic_exchange(&perf->reported, true))
        cli_report_code(&perf->cli, delivery->code, delivery->text, "%s %d", delivery->topic,
                        delivery->partition);
}

/* Runs on the client's thread, which is the only user of the histogram until the flush returns. */
static void perf_delivered(const struct pst_delivery *delivery, void *arg)
{
    struct perf *perf = arg;

    if (delivery->code != 0) {
        count_failure(perf, delivery);
        return;
    }
    perf->records++;
    histogram_add(&perf->latency, cli_now_us() - (int64_t)(intptr_t)delivery->tag);
}

static bool send_all(struct perf *perf, char *payload)
{
    struct pst_record record = PST_RECORD_INIT;
    struct pst_error error;

    record.topic = perf->topic;
    record.partition = perf->partition < 0 ? PST_PARTITION_ANY : (int32_t)perf->partition;
    record.value = payload;
    record.value_bytes = (size_t)perf->size_bytes;
    for (int64_t i = 0; i < perf->count && !interrupted; i++) {
        int64_t since_us = perf->rate > 0 ? due_us(perf, i) : cli_now_us();

        sleep_until(since_us);
        if (perf->run_id != 0) {
            memcpy(payload, &perf->run_id, sizeof perf->run_id);
            memcpy(payload + sizeof perf->run_id, &since_us, sizeof since_us);
        }
        if (pst_produce(perf->producer, &record, (void *)(intptr_t)since_us, &error) != 0) {
            cli_report_error(&perf->cli, "record refused", &error);
            return false;
        }
        perf->bytes += (uint64_t)perf->size_bytes;
        cli_progress_show(&perf->progress, (uint64_t)i + 1, perf->bytes, (uint64_t)i + 1,
                          (uint64_t)perf->count);
    }
    return true;
}

/* Sends all records and waits for the responses. */
static bool run_producer(struct perf *perf, pst_delivery_fn on_delivery)
{
    char *payload = new_payload((size_t)perf->size_bytes);
    struct pst_error error;
    bool sent = false;

    if (payload == NULL)
        cli_error(&perf->cli, "out of memory");
    else if (pst_producer_new(perf->cli.client, on_delivery, perf, &perf->producer, &error) != 0)
        cli_report_error(&perf->cli, "producer", &error);
    else
        sent = send_all(perf, payload);
    if (sent && pst_producer_flush(perf->producer, FLUSH_MS, &error) != 0) {
        cli_report_error(&perf->cli, "flush", &error);
        sent = false;
    }
    if (!sent && perf->producer != NULL)
        pst_producer_purge(perf->producer, PST_PURGE_ALL, NULL);
    free(payload);
    return sent;
}

static int preview_perf(const struct perf *perf)
{
    cli_print_preview(&perf->cli, "send to", "topic", perf->topic, perf->count, "records");
    return CLI_OK;
}

static int perf_produce(void *arg)
{
    struct perf *perf = arg;
    int code = prepare_perf(perf);
    bool sent;

    if (code != CLI_OK)
        return code;
    if (perf->count < 0)
        perf->count = 1000000;
    if (perf->cli.dry_run)
        return preview_perf(perf);
    perf->started_us = cli_now_us();
    sent = run_producer(perf, perf_delivered);
    cli_progress_end(&perf->progress);
    if (!sent)
        return CLI_FAILED;
    return report(perf, "produce");
}

/* ---- consume ---- */

/* Assigns the selected partitions, starting at `where` (an offset or PST_OFFSET_*). */
static bool assign_perf_consumer(struct perf *perf, int64_t where)
{
    struct pst_assignment *assignments;
    struct pst_error error;
    int32_t count;
    bool assigned = false;

    if (!cli_partition_count(&perf->cli, perf->topic, &count))
        return false;
    if (perf->partition >= count) {
        cli_error(&perf->cli, "%s has %d partition%s, numbered from 0", perf->topic, count,
                  cli_plural((uint64_t)count));
        return false;
    }
    if (perf->partition >= 0)
        count = 1;
    assignments = calloc((size_t)count, sizeof *assignments);
    for (int32_t i = 0; assignments != NULL && i < count; i++)
        assignments[i] =
            (struct pst_assignment){perf->topic, perf->partition >= 0 ? (int32_t)perf->partition : i, where};
    if (assignments == NULL)
        cli_error(&perf->cli, "out of memory");
    else if (pst_consumer_new(perf->cli.client, &perf->consumer, &error) != 0 ||
             pst_consumer_assign(perf->consumer, assignments, (size_t)count, &error) != 0)
        cli_report_error(&perf->cli, "assign", &error);
    else
        assigned = true;
    free(assignments);
    return assigned;
}

static void count_received(struct perf *perf, const struct pst_message *messages, size_t count)
{
    for (size_t i = 0; i < count; i++)
        perf->bytes += messages[i].key_bytes + messages[i].value_bytes;
    perf->records += count;
    cli_progress_show(&perf->progress, perf->records, perf->bytes, perf->records,
                      perf->count > 0 ? (uint64_t)perf->count : 0);
}

static int perf_consume(void *arg)
{
    struct perf *perf = arg;
    struct pst_message messages[POLL_RECORDS];
    struct pst_error error;
    int code = prepare_perf(perf);
    int32_t left;

    if (code != CLI_OK)
        return code;
    if (!cli_partition_count(&perf->cli, perf->topic, &left) ||
        !assign_perf_consumer(perf, PST_OFFSET_BEGINNING))
        return CLI_FAILED;
    if (perf->partition >= 0)
        left = 1;
    perf->started_us = cli_now_us();
    while (!interrupted && left > 0 && (perf->count < 0 || perf->records < (uint64_t)perf->count)) {
        size_t room = POLL_RECORDS;
        size_t count = 0;
        pst_err_t outcome;

        if (perf->count > 0 && (uint64_t)perf->count - perf->records < room)
            room = (size_t)((uint64_t)perf->count - perf->records);
        outcome = pst_consumer_poll_batch(perf->consumer, POLL_MS, messages, room, &count, &error);

        if (outcome == PST_ERR_PARTITION_EOF) {
            left--; /* records that arrive after a partition's end are not waited for */
        } else if (outcome != 0 && outcome != PST_ERR_TIMED_OUT) {
            cli_report_error(&perf->cli, "consume", &error);
            return CLI_FAILED;
        }
        count_received(perf, messages, count);
    }
    cli_progress_end(&perf->progress);
    return report(perf, "consume");
}

/* ---- latency ---- */

static void only_failures(const struct pst_delivery *delivery, void *arg)
{
    if (delivery->code != 0)
        count_failure(arg, delivery);
}

static void take_stamp(struct perf *perf, const struct pst_message *message)
{
    uint64_t run_id;
    int64_t since_us;

    if (message->value == NULL || message->value_bytes < STAMP_BYTES)
        return;
    memcpy(&run_id, message->value, sizeof run_id);
    memcpy(&since_us, (const char *)message->value + sizeof run_id, sizeof since_us);
    if (run_id != perf->run_id)
        return;
    perf->records++;
    histogram_add(&perf->latency, cli_now_us() - since_us);
}

/* The receiver thread. Polls until every record has arrived, or none has for SILENCE_MS after sending
 * ended. */
static void *receive_stamps(void *arg)
{
    struct perf *perf = arg;
    struct pst_message message;
    struct pst_error error;
    int64_t received_us = cli_now_us();

    while (perf->records + perf->failed < (uint64_t)perf->count && !interrupted) {
        pst_err_t code = pst_consumer_poll(perf->consumer, POLL_MS, &message, &error);

        if (code == 0) {
            take_stamp(perf, &message);
            received_us = cli_now_us();
        } else if (code != PST_ERR_TIMED_OUT && code != PST_ERR_PARTITION_EOF) {
            cli_report_error(&perf->cli, "consume", &error);
            break;
        }
        if (perf->ended && cli_now_us() - received_us > SILENCE_MS * 1000)
            break;
    }
    return NULL;
}

/* Fetches the end offset before the run starts, so that no record sent afterwards is missed. */
static bool settle_end(struct perf *perf)
{
    struct pst_error error;
    int64_t low;
    int64_t high;

    if (pst_watermarks(perf->cli.client, perf->topic, (int32_t)perf->partition, CLI_TIMEOUT_MS, &low, &high,
                       &error) != 0) {
        cli_report_error(&perf->cli, perf->topic, &error);
        return false;
    }
    return assign_perf_consumer(perf, high);
}

static int perf_latency(void *arg)
{
    struct perf *perf = arg;
    pthread_t receiver;
    bool sent;
    int code;

    if (perf->count < 0)
        perf->count = 10000;
    if (perf->rate == 0)
        perf->rate = 1000;
    if (perf->partition < 0)
        perf->partition = 0;
    if (perf->size_bytes < STAMP_BYTES)
        return cli_usage(&perf->cli, "latency needs values of at least %d bytes", STAMP_BYTES);
    code = prepare_perf(perf);
    if (code != CLI_OK)
        return code;
    if (perf->cli.dry_run)
        return preview_perf(perf);
    if (!settle_end(perf))
        return CLI_FAILED;
    perf->started_us = cli_now_us();
    perf->run_id = (uint64_t)perf->started_us ^ (uint64_t)time(NULL) << 32;
    if (!thread_start(&receiver, receive_stamps, perf)) {
        cli_error(&perf->cli, "cannot start the consumer thread");
        return CLI_FAILED;
    }
    sent = run_producer(perf, only_failures);
    if (!sent)
        interrupted = 1;
    perf->ended = true;
    pthread_join(receiver, NULL);
    cli_progress_end(&perf->progress);
    if (!sent)
        return CLI_FAILED;
    if (!interrupted && perf->records + perf->failed < (uint64_t)perf->count) {
        cli_error(&perf->cli, "%lld records were sent, but only %llu were received", (long long)perf->count,
                  (unsigned long long)perf->records);
        return CLI_FAILED;
    }
    return report(perf, "latency");
}

static const struct cli_verb verbs[] = {{"produce", "", perf_produce},
                                        {"consume", "", perf_consume},
                                        {"latency", "", perf_latency},
                                        {NULL, NULL, NULL}};

static const struct cli_syntax syntax = {
    .command = "perf", .usage = perf_usage, .examples = examples, CLI_FLAGS(flags), .verbs = verbs};

int cli_perf(int argc, char **argv)
{
    struct perf *perf = calloc(1, sizeof *perf); /* too large for some stacks */
    int code;

    if (perf == NULL)
        return CLI_FAILED;
    perf->count = -1;
    perf->size_bytes = 100;
    perf->partition = -1;
    code = cli_read(&perf->cli, &syntax, argc, argv, perf);
    if (code == CLI_OK)
        code = cli_run_verb(&perf->cli, perf);
    pst_producer_free(perf->producer);
    pst_consumer_free(perf->consumer);
    if (perf_signal != 0 && code == CLI_OK) /* a signal is the only way to measure for a given time */
        cli_error(&perf->cli, "warning: a signal has stopped this run before its end");
    cli_end(&perf->cli);
    free(perf);
    return code;
}
