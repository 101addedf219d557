#include "client/include/penstock/penstock.h"
#include "tests/bench/client/load.h"

#include <err.h>
#include <stdlib.h>

static struct pst_error error;

static void must(pst_err_t code)
{
    if (code != PST_ERR_NONE)
        errx(1, "%s", error.text);
}

static struct pst_client *open_client(const struct client_load *load)
{
    struct pst_config *config = pst_config_new();
    struct pst_client *client;

    for (char **pair = load->settings; *pair != NULL; pair += 2)
        must(pst_config_set(config, pair[0], pair[1], &error));
    must(pst_client_new(config, &client, &error));
    return client;
}

static void count_delivery(const struct pst_delivery *delivery, void *arrived)
{
    *(uint64_t *)arrived += delivery->code == PST_ERR_NONE;
}

uint64_t load_produce(const struct client_load *load)
{
    static uint64_t arrived;
    struct pst_record record = PST_RECORD_INIT;
    struct pst_producer *producer;
    uint64_t number = 0;

    must(pst_producer_new(open_client(load), count_delivery, &arrived, &producer, &error));
    record.topic = load->topic;
    record.key = &number;
    record.key_bytes = sizeof number;
    record.value_bytes = load->value_bytes;
    for (; number < load->records; number++) {
        record.value = load_value(load, number);
        must(pst_produce(producer, &record, NULL, &error));
    }
    must(pst_producer_flush(producer, LOAD_WAIT_MS, &error));
    return arrived;
}

uint64_t load_consume(const struct client_load *load)
{
    struct pst_assignment *assignments = calloc((size_t)load->partitions, sizeof *assignments);
    struct pst_consumer *consumer;
    struct pst_message message;
    uint64_t arrived = 0;

    if (assignments == NULL)
        err(1, "calloc");
    for (int i = 0; i < load->partitions; i++)
        assignments[i] = (struct pst_assignment){load->topic, i, 0};
    must(pst_consumer_new(open_client(load), &consumer, &error));
    must(pst_consumer_assign(consumer, assignments, (size_t)load->partitions, &error));
    free(assignments);
    for (uint64_t i = 0; i < load->records; i++) {
        must(pst_consumer_poll(consumer, LOAD_WAIT_MS, &message, &error));
        arrived += message.value_bytes == load->value_bytes;
    }
    return arrived;
}
