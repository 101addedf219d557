#include "client/cli/schemas/next_id.h"

#include "protocol/decode/decoder.h"

#include <inttypes.h>

/* Other binary data also begins with a zero byte, and must not use up the registry's ids. */
#define PLAUSIBLE_ID_MAX (INT64_C(1) << 24)

struct id_scan {
    const struct cli *cli;
    struct pst_consumer *consumer;
    int64_t highest;
    int64_t implausible; /* the highest in the current topic */
    struct cli_progress progress;
    uint64_t records, bytes;
};

int64_t next_id_raise(const struct registry_client *client, int64_t wanted)
{
    struct registry_reply reply;
    char json[48];
    int64_t next;

    snprintf(json, sizeof json, "{\"nextId\":%" PRId64 "}", wanted);
    reply = wanted == 0 || client->cli->dry_run ? registry_try(client, "GET", "/next-id", NULL)
                                                : registry_try(client, "PUT", "/next-id", json);
    next = registry_number(json_tree_get(reply.json, "nextId"));
    if (reply.status == 404)
        cli_error(client->cli,
                  "this needs Penstock's own registry; name it with -r http://HOST:9644/registry");
    else if (next == 0)
        registry_report(client, "/next-id", &reply);
    return client->cli->dry_run && next > 0 && wanted > next ? wanted : next;
}

static void note_schema_ids(struct id_scan *scan, const struct pst_message *message)
{
    const struct record record = {.key = str_of_bytes(message->key, message->key_bytes),
                                  .value = str_of_bytes(message->value, message->value_bytes),
                                  .raw_headers =
                                      str_of_bytes(message->raw_headers, message->raw_headers_bytes)};

    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        struct schema_id found;
        int64_t id, *highest;

        if (!record_schema_id(&record, part, &found) || found.bytes[0] != 0)
            continue;
        id = (int32_t)load_be32(found.bytes + 1);
        highest = id < PLAUSIBLE_ID_MAX ? &scan->highest : &scan->implausible;
        if (id > *highest)
            *highest = id;
    }
    scan->bytes += message->key_bytes + message->value_bytes;
    cli_progress_show(&scan->progress, ++scan->records, scan->bytes, 0, 0);
}

static bool scan_partition_for_ids(struct id_scan *scan, const char *topic, int32_t partition)
{
    const struct pst_assignment start = {topic, partition, PST_OFFSET_BEGINNING};
    struct pst_message message = {.offset = -1};
    struct pst_error error;
    int64_t low = 0, high = 0;
    pst_err_t code = pst_watermarks(scan->cli->client, topic, partition, CLI_TIMEOUT_MS, &low, &high, &error);

    if (code == 0 && low == high)
        return true;
    if (code == 0)
        code = pst_consumer_assign(scan->consumer, &start, 1, &error);
    while (code == 0 && message.offset + 1 < high) {
        code = pst_consumer_poll(scan->consumer, CLI_TIMEOUT_MS, &message, &error);
        if (code == 0)
            note_schema_ids(scan, &message);
    }
    if (code == 0 || code == PST_ERR_PARTITION_EOF)
        return true;
    cli_report_error(scan->cli, topic, &error);
    return false;
}

static bool scan_topic_for_ids(struct id_scan *scan, const struct pst_topic_info *topic)
{
    if (topic->internal || topic->name == NULL)
        return true;
    if (topic->code != 0) {
        cli_report_code(scan->cli, topic->code, NULL, "%s", topic->name);
        return false;
    }
    scan->implausible = 0;
    for (size_t i = 0; i < topic->partition_count; i++) {
        if (!scan_partition_for_ids(scan, topic->name, topic->partitions[i].partition))
            return false;
    }
    if (scan->implausible > 0)
        cli_error(scan->cli,
                  "%s: ignored %" PRId64
                  ", which is unlikely to be a schema id; if it is one, give next-id a higher number",
                  topic->name, scan->implausible);
    return true;
}

int64_t next_id_scan_records(struct cli *cli, const char *topic)
{
    struct id_scan scan = {.cli = cli};
    const struct pst_topics *topics;
    struct pst_error error;
    bool is_complete = true;

    if (!cli_set(cli, "enable.partition.eof", "true") || !cli_set(cli, "auto.offset.reset", "earliest") ||
        !cli_set(cli, "isolation.level", "read_uncommitted") || !cli_set(cli, "fetch.max.wait.ms", "10") ||
        !cli_connect(cli))
        return -1;
    if (pst_consumer_new(cli->client, &scan.consumer, &error) != 0 ||
        pst_describe_topics(cli->client, &topic, topic == NULL ? 0 : 1, CLI_TIMEOUT_MS, &topics, &error) !=
            0) {
        cli_report_error(cli, "--scan", &error);
        pst_consumer_free(scan.consumer);
        return -1;
    }
    cli_progress_start(&scan.progress, cli);
    for (size_t i = 0; i < topics->count && is_complete; i++)
        is_complete = scan_topic_for_ids(&scan, &topics->topics[i]);
    cli_progress_end(&scan.progress);
    pst_consumer_free(scan.consumer);
    pst_result_free(topics);
    return is_complete ? scan.highest : -1;
}
