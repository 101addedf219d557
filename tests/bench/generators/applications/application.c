/* The librdkafka application that production_setup.py describes and drives. Application.java is its twin. */
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { PARTITIONS = 3, RECORD_BYTES = 1024, POLL_MS = 10, TIMEOUT_MS = 60000 };

struct application {
    char login[256], name[200], copy_name[256];
    bool is_transactional;
    int count, rate, commit_ms;
    int first, end; /* the numbers of the records that are under way */
    rd_kafka_t *source, *consumer, *producer;
};

static _Noreturn void fail(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    _exit(1);
}

static void check(const char *what, rd_kafka_resp_err_t error)
{
    if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
        fail(what, rd_kafka_err2str(error));
}

static void check_txn(const char *what, const rd_kafka_error_t *error)
{
    if (error != NULL)
        fail(what, rd_kafka_error_string(error));
}

static int64_t now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

static void report(const char *word)
{
    puts(word);
    if (getchar() == EOF)
        _exit(1);
}

static void on_delivery(rd_kafka_t *client, const rd_kafka_message_t *record, void *arg)
{
    (void)client;
    (void)arg;
    check("delivery", record->err);
}

static void set(rd_kafka_conf_t *conf, const char *key, const char *value)
{
    char why[256];

    if (rd_kafka_conf_set(conf, key, value, why, sizeof why) != RD_KAFKA_CONF_OK)
        fail(key, why);
}

static rd_kafka_t *open_client(const struct application *app, rd_kafka_type_t type, const char *key,
                               const char *value)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    char name[256], text[1024];
    rd_kafka_t *client;
    FILE *file;

    snprintf(text, sizeof text, "%s.kcat", app->login);
    file = fopen(text, "r");
    if (file == NULL)
        fail(text, "cannot be opened");
    while (fscanf(file, " %255[^=]=%1023[^\n]", name, text) == 2)
        set(conf, name, text);
    fclose(file);
    set(conf, key, value);
    if (type == RD_KAFKA_CONSUMER) {
        set(conf, "enable.auto.commit", "false");
        set(conf, "auto.offset.reset", "earliest");
    } else {
        rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
    }
    client = rd_kafka_new(type, conf, text, sizeof text);
    if (client == NULL)
        fail("client", text);
    return client;
}

static void send_record(rd_kafka_t *producer, const char *topic, int32_t partition, void *value)
{
    check("produce", rd_kafka_producev(producer, RD_KAFKA_V_TOPIC(topic), RD_KAFKA_V_PARTITION(partition),
                                       RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
                                       RD_KAFKA_V_VALUE(value, RECORD_BYTES), RD_KAFKA_V_END));
    rd_kafka_poll(producer, 0);
}

static void *feed(void *arg)
{
    const struct application *app = arg;
    int value[RECORD_BYTES / sizeof(int)];
    int64_t began_us = now_us();

    for (size_t i = 0; i < RECORD_BYTES / sizeof(int); i++)
        value[i] = (int)mrand48();
    for (int number = app->first; number < app->end; number++) {
        int64_t early_us = began_us + (number - app->first) * INT64_C(1000000) / app->rate - now_us();

        if (early_us > 0)
            usleep(early_us > 1000 ? (useconds_t)early_us : 1000);
        value[0] = number;
        send_record(app->source, app->name, number % PARTITIONS, value);
    }
    check("flush", rd_kafka_flush(app->source, TIMEOUT_MS));
    return NULL;
}

static void commit(const struct application *app)
{
    rd_kafka_consumer_group_metadata_t *group;
    rd_kafka_topic_partition_list_t *offsets;

    if (!app->is_transactional) {
        check("flush", rd_kafka_flush(app->producer, TIMEOUT_MS));
        check("commit", rd_kafka_commit(app->consumer, NULL, 0));
        return;
    }
    group = rd_kafka_consumer_group_metadata(app->consumer);
    check("assignment", rd_kafka_assignment(app->consumer, &offsets));
    check("position", rd_kafka_position(app->consumer, offsets));
    check_txn("offsets", rd_kafka_send_offsets_to_transaction(app->producer, offsets, group, TIMEOUT_MS));
    check_txn("commit", rd_kafka_commit_transaction(app->producer, -1));
    rd_kafka_topic_partition_list_destroy(offsets);
    rd_kafka_consumer_group_metadata_destroy(group);
}

/* Returns true for a copy. `copies` counts those of each partition. */
static bool handle(const struct application *app, const rd_kafka_message_t *record, int *copies)
{
    int number;

    check("consume", record->err);
    if (strcmp(rd_kafka_topic_name(record->rkt), app->name) == 0) {
        send_record(app->producer, app->copy_name, record->partition, record->payload);
        return false;
    }
    memcpy(&number, record->payload, sizeof number);
    if (number != app->first + record->partition + PARTITIONS * copies[record->partition]++)
        fail(app->name, "a record is missing or repeated");
    return true;
}

static void pass_records(struct application *app, int count)
{
    int copies[PARTITIONS] = {0};
    pthread_t feeder;

    app->first = app->end;
    app->end += count;
    if (pthread_create(&feeder, NULL, feed, app) != 0)
        fail("thread", "cannot be started");
    while (count > 0) {
        int64_t due_us = now_us() + app->commit_ms * 1000;
        bool is_empty = true;

        if (app->is_transactional)
            check_txn("begin", rd_kafka_begin_transaction(app->producer));
        while (count > 0 && (is_empty || now_us() < due_us)) {
            rd_kafka_message_t *record = rd_kafka_consumer_poll(app->consumer, POLL_MS);

            if (record == NULL)
                continue;
            is_empty = false;
            count -= handle(app, record, copies);
            rd_kafka_message_destroy(record);
        }
        commit(app);
    }
    pthread_join(feeder, NULL);
}

static void run(struct application *app)
{
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(2);

    app->source = open_client(app, RD_KAFKA_PRODUCER, "enable.idempotence", "true");
    app->consumer = open_client(app, RD_KAFKA_CONSUMER, "group.id", app->name);
    rd_kafka_poll_set_consumer(app->consumer);
    rd_kafka_topic_partition_list_add(topics, app->name, RD_KAFKA_PARTITION_UA);
    rd_kafka_topic_partition_list_add(topics, app->copy_name, RD_KAFKA_PARTITION_UA);
    check("subscribe", rd_kafka_subscribe(app->consumer, topics));
    rd_kafka_topic_partition_list_destroy(topics);
    if (app->is_transactional) {
        app->producer = open_client(app, RD_KAFKA_PRODUCER, "transactional.id", app->name);
        check_txn("init", rd_kafka_init_transactions(app->producer, TIMEOUT_MS));
    } else {
        app->producer = open_client(app, RD_KAFKA_PRODUCER, "enable.idempotence", "true");
    }
    pass_records(app, PARTITIONS);
    report("ready");
    pass_records(app, app->count);
    report("done");
    check("close", rd_kafka_consumer_close(app->consumer));
    rd_kafka_destroy(app->consumer);
    rd_kafka_destroy(app->producer);
    rd_kafka_destroy(app->source);
    puts("closed");
}

int main(void)
{
    char line[1024];

    setlinebuf(stdout);
    while (fgets(line, sizeof line, stdin) != NULL) {
        struct application app = {0};
        char kind[32];

        if (sscanf(line, "%255s %199s %31s %d %d %d", app.login, app.name, kind, &app.count, &app.rate,
                   &app.commit_ms) != 6)
            fail("not a command", line);
        snprintf(app.copy_name, sizeof app.copy_name, "%s-copy", app.name);
        app.is_transactional = strcmp(kind, "transactions") == 0;
        run(&app);
    }
    return 0;
}
