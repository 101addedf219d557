/* A group member that uses librdkafka: see README.md. */
#include <librdkafka/rdkafka.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static volatile sig_atomic_t stopping;

static void stop(int signal)
{
    (void)signal;
    stopping = 1;
}

static void check(int failed, const char *what)
{
    if (!failed)
        return;
    fprintf(stderr, "%s\n", what);
    exit(1);
}

/* `protocol` is "classic" or "cooperative". `instance` is the group.instance.id, or "-" for a
 * dynamic member. */
static rd_kafka_t *start(const char *bootstrap, const char *group, const char *protocol, const char *instance)
{
    int is_static = strcmp(instance, "-") != 0;
    const char *const settings[] = {"bootstrap.servers",
                                    bootstrap,
                                    "group.id",
                                    group,
                                    "enable.auto.commit",
                                    "false",
                                    "auto.offset.reset",
                                    "earliest",
                                    "partition.assignment.strategy",
                                    strcmp(protocol, "cooperative") == 0 ? "cooperative-sticky"
                                                                         : "range,roundrobin",
                                    "session.timeout.ms",
                                    is_static ? "120000" : "6000",
                                    "fetch.wait.max.ms",
                                    "50",
                                    "heartbeat.interval.ms",
                                    "500",
                                    is_static ? "group.instance.id" : NULL,
                                    instance,
                                    NULL};
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    char error[512];
    rd_kafka_t *client;

    for (int i = 0; settings[i]; i += 2)
        check(rd_kafka_conf_set(conf, settings[i], settings[i + 1], error, sizeof(error)) != 0, error);
    client = rd_kafka_new(RD_KAFKA_CONSUMER, conf, error, sizeof(error));
    check(!client, error);
    rd_kafka_poll_set_consumer(client);
    return client;
}

/* Reads the available records, and flushes them to `out` before it commits their offsets. */
static void consume(rd_kafka_t *client, FILE *out)
{
    int read = 0;
    rd_kafka_message_t *message;

    while (read < 100 && (message = rd_kafka_consumer_poll(client, read == 0 ? 100 : 0))) {
        if (!message->err) {
            fprintf(out, "%d %lld %.*s\n", message->partition, (long long)message->offset, (int)message->len,
                    (const char *)message->payload);
            read++;
        }
        rd_kafka_message_destroy(message);
    }
    if (read == 0)
        return;
    fflush(out);
    if (rd_kafka_commit(client, NULL, 0)) /* after the rebalance, the next owner reads them again */
        printf("commit refused\n");
}

int main(int argc, char **argv)
{
    rd_kafka_topic_partition_list_t *topics = rd_kafka_topic_partition_list_new(1);
    rd_kafka_t *client;
    FILE *out;

    check(argc < 7, "usage: member BOOTSTRAP TOPIC GROUP OUT PROTOCOL INSTANCE");
    out = fopen(argv[4], "w");
    check(!out, "cannot open the output file");
    signal(SIGTERM, stop);
    client = start(argv[1], argv[3], argv[5], argv[6]);
    rd_kafka_topic_partition_list_add(topics, argv[2], RD_KAFKA_PARTITION_UA);
    check(rd_kafka_subscribe(client, topics) != 0, "subscribe");
    rd_kafka_topic_partition_list_destroy(topics);
    while (!stopping)
        consume(client, out);
    fclose(out);
    check(rd_kafka_consumer_close(client) != 0, "close");
    rd_kafka_destroy(client);
    return 0;
}
