#include "tests/bench/client/load.h"

#include <err.h>
#include <librdkafka/rdkafka.h>

#define RECORDS_PER_POLL 1024

static void count_delivery(rd_kafka_t *client, const rd_kafka_message_t *message, void *arrived)
{
    (void)client;
    *(uint64_t *)arrived += message->err == RD_KAFKA_RESP_ERR_NO_ERROR;
}

static rd_kafka_t *open_client(const struct client_load *load, rd_kafka_type_t type, rd_kafka_conf_t *config)
{
    rd_kafka_t *client;
    char error[512];

    for (char **pair = load->settings; *pair != NULL; pair += 2)
        if (rd_kafka_conf_set(config, pair[0], pair[1], error, sizeof error) != RD_KAFKA_CONF_OK)
            errx(1, "%s", error);
    client = rd_kafka_new(type, config, error, sizeof error);
    if (client == NULL)
        errx(1, "%s", error);
    return client;
}

uint64_t load_produce(const struct client_load *load)
{
    static uint64_t arrived;
    rd_kafka_conf_t *config = rd_kafka_conf_new();
    rd_kafka_topic_t *topic;
    rd_kafka_t *client;

    rd_kafka_conf_set_dr_msg_cb(config, count_delivery);
    rd_kafka_conf_set_opaque(config, &arrived);
    client = open_client(load, RD_KAFKA_PRODUCER, config);
    topic = rd_kafka_topic_new(client, load->topic, NULL);
    for (uint64_t number = 0; number < load->records;) {
        if (rd_kafka_produce(topic, RD_KAFKA_PARTITION_UA, RD_KAFKA_MSG_F_COPY, load_value(load, number),
                             load->value_bytes, &number, sizeof number, NULL) == 0) {
            if (++number % RECORDS_PER_POLL == 0)
                rd_kafka_poll(client, 0);
        } else if (rd_kafka_last_error() == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
            rd_kafka_poll(client, 100);
        } else {
            errx(1, "%s", rd_kafka_err2str(rd_kafka_last_error()));
        }
    }
    rd_kafka_flush(client, LOAD_WAIT_MS);
    return arrived;
}

uint64_t load_consume(const struct client_load *load)
{
    rd_kafka_topic_partition_list_t *assignments = rd_kafka_topic_partition_list_new(load->partitions);
    rd_kafka_t *client = open_client(load, RD_KAFKA_CONSUMER, rd_kafka_conf_new());
    uint64_t arrived = 0;

    for (int i = 0; i < load->partitions; i++)
        rd_kafka_topic_partition_list_add(assignments, load->topic, i)->offset = 0;
    rd_kafka_assign(client, assignments);
    for (uint64_t i = 0; i < load->records; i++) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(client, LOAD_WAIT_MS);

        if (message == NULL)
            break;
        arrived += message->err == RD_KAFKA_RESP_ERR_NO_ERROR && message->len == load->value_bytes;
        rd_kafka_message_destroy(message);
    }
    return arrived;
}
