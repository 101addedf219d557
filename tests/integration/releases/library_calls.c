/* Calls the library as an application of the previous release does, and prints "NAME: RESULT" for each step.
 * test_release_library.py compiles it against that release's headers. */
#include <penstock/penstock.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MS 120000
#define TIME_MS 1700000000000
#define RECORDS 4

static const char *bootstrap;
static const char *const topics[] = {"calls"};
static struct pst_error error;

#define MUST(call) must(#call, call)

static void must(const char *call, pst_err_t code)
{
    if (code != PST_ERR_NONE) {
        fprintf(stderr, "%s: %s\n", call, error.text);
        exit(1);
    }
}

static void show(const char *name, pst_err_t code)
{
    printf("%s: %s\n", name, pst_err_name(code));
}

/* `settings` has keys and values in turn, and ends with NULL. */
static struct pst_client *client_with(const char *const *settings)
{
    struct pst_config *config = pst_config_new();
    struct pst_client *client;

    MUST(pst_config_set(config, "bootstrap.servers", bootstrap, &error));
    for (; *settings != NULL; settings += 2)
        MUST(pst_config_set(config, settings[0], settings[1], &error));
    MUST(pst_client_new(config, &client, &error));
    pst_config_free(config);
    return client;
}

static void show_tables(void)
{
    struct pst_config *config = pst_config_new();
    const char *key, *preset, *doc;

    for (size_t i = 0; pst_config_describe(i, &key, &preset, &doc); i++)
        printf("default of %s: %s\n", key, preset != NULL ? preset : "NULL");
    for (pst_err_t code = -200; code < 200; code++)
        if (strcmp(pst_err_name(code), pst_err_name(30000)) != 0)
            printf("error %d: %s, retriable %d, fatal %d\n", code, pst_err_name(code),
                   pst_err_is_retriable(code), pst_err_is_fatal(code));
    for (int type = PST_EVENT_CONNECTED; type <= PST_EVENT_REQUEST; type++)
        printf("event %d: %s\n", type, pst_event_name((enum pst_event_type)type));
    show("an unknown setting", pst_config_set(config, "nonsense", "1", NULL));
    show("a bad value", pst_config_set(config, "acks", "7", NULL));
    show("a name of librdkafka", pst_config_set(config, "queue.buffering.max.ms", "7", NULL));
    printf("its value: %s\n", pst_config_get(config, "linger.ms"));
    pst_config_free(config);
}

static void create_topic(struct pst_client *client)
{
    const struct pst_setting settings[] = {{"retention.ms", "-1"}, {"max.message.bytes", "2000"}};
    struct pst_new_topic topic = PST_NEW_TOPIC_INIT;

    topic.name = topics[0];
    topic.partitions = 1;
    topic.settings = settings;
    topic.setting_count = 2;
    MUST(pst_create_topics(client, &topic, 1, false, WAIT_MS, &error));
    show("a topic that exists", pst_create_topics(client, &topic, 1, false, WAIT_MS, NULL));
    show("its outcome", topic.outcome.code);
}

static void show_delivery(const struct pst_delivery *delivery, void *arg)
{
    (void)arg;
    if (delivery->tag != NULL)
        printf("delivery of %s: %s %s %d %" PRId64 " %" PRId64 "\n", (const char *)delivery->tag,
               pst_err_name(delivery->code), delivery->topic, delivery->partition, delivery->offset,
               delivery->timestamp_ms);
}

static void send_records(struct pst_client *client)
{
    static char names[RECORDS][8] = {"first", "second", "third", "fourth"}, large[5000];
    const struct pst_header header = {"h", 1, "v", 1};
    struct pst_record record = PST_RECORD_INIT;
    struct pst_producer_stats stats;
    struct pst_producer *producer;

    MUST(pst_producer_new(client, show_delivery, NULL, &producer, &error));
    record.topic = topics[0];
    record.headers = &header;
    for (int i = 0; i < RECORDS; i++) {
        record.timestamp_ms = TIME_MS + i;
        record.key = i == 1 ? NULL : "k";
        record.key_bytes = i != 1;
        record.value = i == 2 ? NULL : names[i];
        record.value_bytes = i == 2 ? 0 : strlen(names[i]);
        record.header_count = i == 0;
        MUST(pst_produce(producer, &record, names[i], &error));
    }
    MUST(pst_producer_flush(producer, WAIT_MS, &error));
    pst_producer_stats(producer, &stats);
    printf("records accepted and delivered: %" PRIu64 " %" PRIu64 "\n", stats.records_accepted,
           stats.records_delivered);
    record.value = large;
    record.value_bytes = sizeof large;
    show("too large a record", pst_produce_wait(producer, &record, NULL, NULL, NULL));
    show("a transaction without an id", pst_transaction_begin(producer, NULL));
    pst_producer_free(producer);
}

static void show_message(const char *step, const struct pst_message *message)
{
    struct pst_header header = {"", 0, "", 0};

    pst_message_header(message, 0, &header);
    printf("%s %" PRId64 ": %s %d %" PRId64 " key %d, value %d %.*s, %zu headers %.*s\n", step,
           message->offset, message->topic, message->partition, message->timestamp_ms, message->key != NULL,
           message->value != NULL, (int)message->value_bytes,
           message->value != NULL ? (const char *)message->value : "", message->header_count,
           (int)header.key_bytes, header.key);
}

static void read_assigned(struct pst_client *client)
{
    const struct pst_assignment assignment = {topics[0], 0, PST_OFFSET_BEGINNING};
    struct pst_consumer *consumer;
    struct pst_message message;
    int64_t position;

    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_assign(consumer, &assignment, 1, &error));
    for (int i = 0; i < RECORDS; i++) {
        MUST(pst_consumer_poll(consumer, WAIT_MS, &message, &error));
        show_message("assigned", &message);
    }
    MUST(pst_consumer_position(consumer, topics[0], 0, &position, &error));
    printf("position: %" PRId64 "\n", position);
    show("a poll at the end", pst_consumer_poll(consumer, 0, &message, NULL));
    MUST(pst_consumer_seek_time(consumer, topics[0], 0, TIME_MS + 2, &error));
    MUST(pst_consumer_poll(consumer, WAIT_MS, &message, &error));
    show_message("by time", &message);
    show("a seek in another partition", pst_consumer_seek(consumer, topics[0], 7, 0, NULL));
    show("a commit without a group", pst_consumer_commit(consumer, NULL, 0, WAIT_MS, NULL));
    pst_consumer_free(consumer);
}

static void show_committed(struct pst_client *client, const char *group)
{
    const struct pst_group_offsets *found;

    MUST(pst_group_offsets(client, group, NULL, 0, WAIT_MS, &found, &error));
    printf("committed by %s: %" PRId64 "\n", group, found->count > 0 ? found->offsets[0].offset : -1);
    pst_result_free(found);
}

/* The group has the protocol's name, and closes after two records. */
static void read_in_group(const char *protocol)
{
    struct pst_client *client = client_with((const char *const[]){
        "group.id", protocol, "group.protocol", protocol, "auto.offset.reset", "earliest", NULL});
    struct pst_consumer *consumer;
    struct pst_message message;

    MUST(pst_consumer_new(client, &consumer, &error));
    MUST(pst_consumer_subscribe(consumer, topics, 1, NULL, NULL, &error));
    for (int i = 0; i < 2; i++) {
        MUST(pst_consumer_poll(consumer, WAIT_MS, &message, &error));
        show_message(protocol, &message);
    }
    MUST(pst_consumer_close(consumer, WAIT_MS, &error));
    pst_consumer_free(consumer);
    show_committed(client, protocol);
    pst_client_free(client);
}

static void read_shared(void)
{
    struct pst_client *client = client_with((const char *const[]){"group.id", "shared", NULL});
    const struct pst_config_change change = {"share.auto.offset.reset", PST_CONFIG_SET, "earliest"};
    struct pst_resource_changes group = {
        .type = PST_RESOURCE_GROUP, .name = "shared", .changes = &change, .change_count = 1};
    struct pst_share_consumer *consumer;
    struct pst_share_message message;
    size_t count;

    MUST(pst_alter_configs(client, &group, 1, false, WAIT_MS, &error));
    MUST(pst_share_consumer_new(client, &consumer, &error));
    MUST(pst_share_subscribe(consumer, topics, 1, &error));
    for (int i = 0; i < RECORDS; i++) {
        MUST(pst_share_poll(consumer, WAIT_MS, &message, 1, &count, &error));
        show_message(message.delivery_count == 1 ? "shared" : "shared again", &message.record);
        MUST(pst_share_acknowledge(consumer, &message, PST_ACK_ACCEPT, &error));
    }
    MUST(pst_share_consumer_close(consumer, WAIT_MS, &error));
    pst_share_consumer_free(consumer);
    pst_client_free(client);
}

static void abort_and_commit(void)
{
    struct pst_client *client = client_with((const char *const[]){"transactional.id", "calls", NULL});
    struct pst_record record = PST_RECORD_INIT;
    struct pst_producer *producer;
    int64_t offset;

    record.topic = topics[0];
    MUST(pst_producer_new(client, NULL, NULL, &producer, &error));
    MUST(pst_transactions_init(producer, WAIT_MS, &error));
    show("a record outside a transaction", pst_produce(producer, &record, NULL, NULL));
    for (int commits = 0; commits < 2; commits++) {
        MUST(pst_transaction_begin(producer, &error));
        MUST(pst_produce_wait(producer, &record, NULL, &offset, &error));
        MUST((commits ? pst_transaction_commit : pst_transaction_abort)(producer, WAIT_MS, &error));
        printf("offset in transaction %d: %" PRId64 "\n", commits, offset);
    }
    show("a second commit", pst_transaction_commit(producer, WAIT_MS, NULL));
    pst_producer_free(producer);
    pst_client_free(client);
}

/* The results are arrays, so a struct that has changed its size garbles the second element. */
static void administer(struct pst_client *client)
{
    const char *const names[] = {topics[0], "missing"}, *const groups[] = {"classic", "consumer"};
    struct pst_offset_query queries[] = {{.topic = topics[0], .timestamp_ms = PST_TIME_LATEST},
                                         {.topic = topics[0], .partition = 7, .timestamp_ms = TIME_MS}};
    struct pst_record_deletion deletion = {.topic = topics[0], .before_offset = 1};
    const struct pst_resource resource = {PST_RESOURCE_TOPIC, topics[0]};
    const struct pst_group_infos *infos;
    const struct pst_topics *described;
    const struct pst_configs *configs;

    MUST(pst_describe_topics(client, names, 2, WAIT_MS, &described, &error));
    for (size_t i = 0; i < described->count; i++)
        printf("topic %s: %s, %zu partitions\n", described->topics[i].name,
               pst_err_name(described->topics[i].code), described->topics[i].partition_count);
    MUST(pst_describe_configs(client, &resource, 1, false, false, WAIT_MS, &configs, &error));
    for (size_t i = 0; i < configs->resources[0].value_count; i++) {
        const struct pst_config_value *value = &configs->resources[0].values[i];

        printf("topic's %s: %s from %s\n", value->name, value->value != NULL ? value->value : "NULL",
               pst_config_source_name(value->source));
    }
    MUST(pst_describe_groups(client, groups, 2, WAIT_MS, &infos, &error));
    for (size_t i = 0; i < infos->count; i++)
        printf("group %s: %s %s\n", infos->groups[i].group_id, infos->groups[i].type, infos->groups[i].state);
    show("offsets", pst_list_offsets(client, queries, 2, WAIT_MS, NULL));
    printf("their outcomes: %" PRId64 " %s\n", queries[0].offset, pst_err_name(queries[1].outcome.code));
    MUST(pst_delete_records(client, &deletion, 1, WAIT_MS, &error));
    printf("low watermark: %" PRId64 "\n", deletion.low_watermark);
    pst_result_free(described);
    pst_result_free(configs);
    pst_result_free(infos);
}

int main(int argc, char **argv)
{
    struct pst_client *client;

    if (argc != 2)
        return 2;
    bootstrap = argv[1];
    client = client_with((const char *const[]){NULL});
    show_tables();
    create_topic(client);
    send_records(client);
    read_assigned(client);
    read_in_group("classic");
    read_in_group("consumer");
    read_shared();
    administer(client);
    abort_and_commit();
    pst_client_free(client);
    return 0;
}
