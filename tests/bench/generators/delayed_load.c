/* delayed_load BROKER TOPIC COUNT DUE_MS SPREAD_MS: sends records of 100 bytes with librdkafka. Each is due
 * at a random time from DUE_MS to DUE_MS + SPREAD_MS. Exits with 1 unless all were acknowledged. */
#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <stdlib.h>

static long long acknowledged;

static void count_acknowledged(rd_kafka_t *producer, const rd_kafka_message_t *message, void *arg)
{
    (void)producer;
    (void)arg;
    acknowledged += message->err == RD_KAFKA_RESP_ERR_NO_ERROR;
}

int main(int argc, char **argv)
{
    static char value[100];
    rd_kafka_conf_t *conf = rd_kafka_conf_new();
    rd_kafka_t *producer = NULL;
    char text[512] = "usage: delayed_load BROKER TOPIC COUNT DUE_MS SPREAD_MS";
    long long count;

    rd_kafka_conf_set_dr_msg_cb(conf, count_acknowledged);
    if (argc == 6 &&
        rd_kafka_conf_set(conf, "bootstrap.servers", argv[1], text, sizeof text) == RD_KAFKA_CONF_OK)
        producer = rd_kafka_new(RD_KAFKA_PRODUCER, conf, text, sizeof text);
    if (producer == NULL) {
        fprintf(stderr, "%s\n", text);
        return 1;
    }
    count = atoll(argv[3]);
    for (long long i = 0, due_ms = atoll(argv[4]), spread_ms = atoll(argv[5]); i < count; i++) {
        snprintf(text, sizeof text, "%lld", due_ms + random() % spread_ms);
        while (rd_kafka_producev(producer, RD_KAFKA_V_TOPIC(argv[2]), RD_KAFKA_V_PARTITION((int32_t)(i % 4)),
                                 RD_KAFKA_V_VALUE(value, sizeof value),
                                 RD_KAFKA_V_HEADER("penstock-deliver-at", text, -1),
                                 RD_KAFKA_V_END) == RD_KAFKA_RESP_ERR__QUEUE_FULL)
            rd_kafka_poll(producer, 5);
    }
    rd_kafka_flush(producer, 300000);
    rd_kafka_destroy(producer);
    return acknowledged != count;
}
