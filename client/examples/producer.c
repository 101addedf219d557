/* Sends each line of standard input as a record, and exits with 0 only if all were delivered.
 *
 *     producer BOOTSTRAP TOPIC < FILE */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* for getline */
#endif
#include <penstock/penstock.h>

#include <stdio.h>
#include <stdlib.h>

static struct pst_error error;

static void check(pst_err_t code)
{
    if (code != PST_ERR_NONE) {
        fprintf(stderr, "%s\n", error.text);
        exit(1);
    }
}

/* Runs on the library's thread, once for each record. */
static void on_delivery(const struct pst_delivery *delivery, void *arg)
{
    struct pst_record record;

    (void)arg;
    if (delivery->code == PST_ERR_NONE)
        printf("partition %d, offset %lld\n", (int)delivery->partition, (long long)delivery->offset);
    else if (pst_delivery_record(delivery, &record, NULL) == PST_ERR_NONE)
        fprintf(stderr, "%.*s: %s\n", (int)record.value_bytes, (const char *)record.value, delivery->text);
}

static void send_input(struct pst_producer *producer, const char *topic)
{
    struct pst_record record = PST_RECORD_INIT;
    char *line = NULL;
    size_t capacity = 0;
    ssize_t length;

    record.topic = topic;
    while ((length = getline(&line, &capacity, stdin)) > 0) {
        record.value = line; /* pst_produce copies it */
        record.value_bytes = (size_t)length - (line[length - 1] == '\n');
        check(pst_produce(producer, &record, NULL, &error));
    }
    free(line);
}

int main(int argc, char **argv)
{
    struct pst_producer_stats stats;
    struct pst_producer *producer;
    struct pst_config *config;
    struct pst_client *client;

    if (argc != 3) {
        fprintf(stderr, "usage: %s BOOTSTRAP TOPIC < FILE\n", argv[0]);
        return 2;
    }
    config = pst_config_new();
    check(pst_config_set(config, "bootstrap.servers", argv[1], &error));
    check(pst_client_new(config, &client, &error));
    pst_config_free(config);
    check(pst_producer_new(client, on_delivery, NULL, &producer, &error));

    send_input(producer, argv[2]);

    check(pst_producer_flush(producer, PST_TIMEOUT_INFINITE, &error)); /* delivery.timeout.ms limits it */
    pst_producer_stats(producer, &stats);
    pst_producer_free(producer);
    pst_client_free(client);
    return stats.records_failed == 0 && !ferror(stdin) ? 0 : 1;
}
