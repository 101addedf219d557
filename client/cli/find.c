/* penstock find: prints the records with a given key or header. The partitions' leaders look up the offsets,
 * and an ordinary consumer reads the records there. */
#include "client/cli/core/cli.h"
#include "client/cli/core/print.h"
#include "client/cli/records/deserializers.h"
#include "client/cli/records/printer.h"
#include "client/core/leaders.h"
#include "common/os/output.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/list_offsets.h"

#include <stdlib.h>
#include <string.h>

#define FIND_VERSION 7
#define OFFSETS_MAX  1000 /* in one response */

struct find_command {
    struct cli cli;
    const char *topic;
    const char *header;
    int64_t partition; /* -1: all */
    int64_t from;
    int64_t count;
    struct printer printer;
    struct deserializers deserializers;
    struct buf text; /* of one record */

    char *field;
    const char *value;
    struct pst_consumer *consumer;
    int64_t printed;
    /* of the partition that is being searched */
    int64_t next;
    int64_t end;
    int64_t offsets[OFFSETS_MAX];
    int32_t offset_count;
};

static const char usage[] =
    "usage: penstock find TOPIC KEY [OPTION]...\n"
    "       penstock find TOPIC -H NAME VALUE [OPTION]...\n"
    "\n"
    "Prints the records that have exactly this key, or a header with this name and value: partition by\n"
    "partition, the oldest first.  The topic's setting penstock.index must list key or header:NAME.\n"
    "To search without an index, or by a field of the value, use penstock consume --where.\n";

static const char examples[] = "  penstock topics create shipments -c penstock.index=key,header:order-id\n"
                               "  penstock find shipments customer-7\n"
                               "  penstock find shipments -H order-id 1042 -J\n";

static bool take_find_format(void *arg, const char *value)
{
    struct find_command *find = arg;

    return deserializers_choose(&find->deserializers, &find->cli, value);
}

static const struct cli_flag flags[] = {
    {'t', "topic", "TOPIC", CLI_TEXT(struct find_command, topic), NULL, "the same as the TOPIC argument"},
    {'H', "header", "NAME", CLI_TEXT(struct find_command, header), NULL,
     "look up this header instead of the key"},
    {'p', "partition", "N", CLI_NUMBER(struct find_command, partition, 0, INT32_MAX), NULL,
     "search only this partition (default: all)"},
    {'o', "offset", "N", CLI_NUMBER(struct find_command, from, 0, INT64_MAX), NULL, "start at this offset"},
    {'c', "count", "N", CLI_NUMBER(struct find_command, count, 1, INT64_MAX), NULL, "exit after N records"},
    {'f', "format", "FORMAT", CLI_TEXT(struct find_command, printer.format), NULL,
     "as for consume (default: partition, offset and value, separated by tabs)"},
    {'s', "decode", "FORMAT", CLI_EACH(take_find_format), NULL,
     "as for consume (default: at a terminal, decode what has a schema; raw shows the bytes)"},
    {'r', "registry", "URL", CLI_TEXT(struct find_command, deserializers.registry), NULL, "as for consume"},
    {'u', "uncommitted", NULL, CLI_SETTING("isolation.level", "read_uncommitted"), NULL,
     "include records of open and aborted transactions"},
};

/* ---- the offsets ---- */

static void *build_find(struct arena *arena, const struct leader_item *items, const size_t *chosen,
                        size_t count, void *arg)
{
    const struct find_command *find = arg;
    struct list_offsets_request *request = arena_alloc(arena, sizeof *request);
    struct list_offsets_request_topic *topic = arena_alloc(arena, sizeof *topic);
    struct list_offsets_request_partition *partition = arena_alloc(arena, sizeof *partition);
    int64_t wanted = find->count - find->printed;

    (void)chosen, (void)count; /* there is one item */
    if (request == NULL || topic == NULL || partition == NULL)
        return NULL;
    *partition = (struct list_offsets_request_partition){.partition_index = items->partition,
                                                         .current_leader_epoch = items->leader_epoch,
                                                         .timestamp = PST_TIME_LATEST,
                                                         .max_num_offsets = 1,
                                                         .find_from = find->next};
    *topic = (struct list_offsets_request_topic){
        .name = str_of(find->topic), .partitions = partition, .partitions_count = 1};
    *request = (struct list_offsets_request){
        .replica_id = -1,
        .isolation_level = (int8_t)client_option(find->cli.client, OPTION_ISOLATION),
        .topics = topic,
        .topics_count = 1,
        .find_field = str_of(find->field),
        .find_value = str_of(find->value),
        .find_limit = wanted < OFFSETS_MAX ? (int32_t)wanted : OFFSETS_MAX};
    return request;
}

static void take_found(const void *message, int16_t version, struct leader_item *items, const size_t *chosen,
                       size_t count, void *arg)
{
    const struct list_offsets_response *response = message;
    const struct list_offsets_response_partition_response *found;
    struct find_command *find = arg;

    (void)version, (void)chosen, (void)count;
    if (response->topics_count != 1 || response->topics[0].partitions_count != 1)
        return;
    found = response->topics[0].partitions;
    if (found->error_code == KAFKA_INVALID_CONFIG) {
        items->outcome->code = found->error_code;
        snprintf(items->outcome->text, sizeof items->outcome->text,
                 "the topic has no index for this; add %s to its setting penstock.index", find->field);
    } else if (found->error_code == KAFKA_CORRUPT_MESSAGE) { /* otherwise it would be retried */
        outcome_set(
            items->outcome, PST_ERR_CORRUPT,
            STR_LITERAL(
                "the log is damaged; on the stopped broker, penstock recover DIRECTORY shows the remedies"));
    } else if (found->error_code == KAFKA_NONE &&
               (!found->is_find || found->found_offsets_count > OFFSETS_MAX)) {
        outcome_set(
            items->outcome, KAFKA_UNSUPPORTED_VERSION,
            STR_LITERAL("the partition's leader cannot look up records; that needs a newer Penstock"));
    } else {
        outcome_set(items->outcome, found->error_code, str_null());
    }
    if (items->outcome->code != KAFKA_NONE)
        return;
    for (find->offset_count = 0; find->offset_count < found->found_offsets_count; find->offset_count++)
        find->offsets[find->offset_count] = found->found_offsets[find->offset_count];
    find->next = found->find_next;
    if (found->offset < find->end) /* records that arrive during the search are not waited for */
        find->end = found->offset;
}

/* Returns false after printing an error. */
static bool look_up_offsets(struct find_command *find, int32_t partition)
{
    struct pst_outcome outcome = {0};
    struct leader_item item = {find->topic, partition, &outcome, true, -1};
    struct leader_work work = {
        .call = {.api_key = API_LIST_OFFSETS, .version_min = FIND_VERSION, .version_max = FIND_VERSION},
        .build = build_find,
        .take = take_found,
        .arg = find};
    struct pst_error error;

    if (leaders_do(find->cli.client, &work, &item, 1, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(&find->cli, find->topic, &error);
        return false;
    }
    if (outcome.code != 0)
        cli_report_code(&find->cli, outcome.code, outcome.text, "%s %d", find->topic, (int)partition);
    if (outcome.code == KAFKA_INVALID_CONFIG)
        cli_hint(
            &find->cli,
            "to search without an index, run penstock consume TOPIC -o beginning -e --where \"key = 'KEY'\"");
    return outcome.code == 0;
}

/* ---- the records ---- */

/* Reads on if the next offset is near, because its batch has probably been fetched already. The consumer
 * skips an offset whose transaction was aborted, or that was deleted meanwhile. */
static bool print_found_records(struct find_command *find, int32_t partition)
{
    const struct pst_assignment start = {find->topic, partition, find->offsets[0]};
    struct pst_message message = {.offset = find->offsets[0] - 1};
    struct pst_error error;
    pst_err_t code = pst_consumer_assign(find->consumer, &start, 1, &error);

    for (int32_t i = 0; i < find->offset_count && code == 0; i++) {
        if (find->offsets[i] - message.offset > OFFSETS_MAX)
            code = pst_consumer_seek(find->consumer, find->topic, partition, find->offsets[i], &error);
        while (code == 0 && message.offset < find->offsets[i])
            code = pst_consumer_poll(find->consumer, CLI_TIMEOUT_MS, &message, &error);
        if (code == 0 && message.offset == find->offsets[i]) {
            buf_reset(&find->text);
            printer_write(&find->printer, &message, &find->text);
            if (find->text.status != PST_OK) {
                cli_error(&find->cli, "out of memory");
                return false;
            }
            fwrite(buf_view(&find->text).at, 1, find->text.length, stdout);
            find->printed++;
        }
    }
    if (code != 0 && code != PST_ERR_PARTITION_EOF) {
        cli_report_error(&find->cli, find->topic, &error);
        return false;
    }
    return output_flush(); /* main reports that error */
}

static bool print_matches_of_partition(struct find_command *find, int32_t partition)
{
    find->next = find->from;
    find->end = INT64_MAX;
    do {
        if (!look_up_offsets(find, partition) ||
            (find->offset_count > 0 && !print_found_records(find, partition)))
            return false;
    } while (find->next < find->end && find->printed < find->count);
    return true;
}

static int run_find(struct find_command *find)
{
    struct cli *cli = &find->cli;
    int32_t partition_count;
    struct pst_error error;

    if (cli->argc != (find->topic == NULL ? 2 : 1))
        return cli_usage(cli, "expected a topic and %s",
                         find->header == NULL ? "a key" : "the header's value");
    find->topic = find->topic == NULL ? cli->argv[0] : find->topic;
    find->value = cli->argv[cli->argc - 1];
    if (asprintf(&find->field, "%s%s",
                 find->header == NULL ? "key" : "header:", find->header == NULL ? "" : find->header) < 0) {
        find->field = NULL;
        cli_error(cli, "out of memory");
        return CLI_FAILED;
    }
    if (!cli_set(cli, "enable.partition.eof", "true") || !cli_set(cli, "auto.offset.reset", "earliest") ||
        !cli_connect(cli) || !cli_partition_count(cli, find->topic, &partition_count))
        return CLI_FAILED;
    if (find->partition >= partition_count) {
        cli_error(cli, "%s has only the partitions 0 to %d", find->topic, (int)partition_count - 1);
        return CLI_FAILED;
    }
    if (pst_consumer_new(cli->client, &find->consumer, &error) != 0) {
        cli_report_error(cli, "consumer", &error);
        return CLI_FAILED;
    }
    for (int32_t i = 0; i < partition_count && find->printed < find->count; i++) {
        if ((find->partition < 0 || find->partition == i) && !print_matches_of_partition(find, i))
            return CLI_FAILED;
    }
    if (find->printed == 0)
        cli_hint(cli, "no record matches");
    return CLI_OK;
}

int cli_find(int argc, char **argv)
{
    static const struct cli_syntax syntax = {
        .command = "find", .usage = usage, .examples = examples, CLI_FLAGS(flags)};
    struct find_command find = {.partition = -1, .count = INT64_MAX};
    int code;

    /* Hide aborted records, unless -u or -X overrides this. */
    find.cli.config = pst_config_new();
    if (find.cli.config != NULL)
        cli_set(&find.cli, "isolation.level", "read_committed");
    code = cli_read(&find.cli, &syntax, argc, argv, &find);
    buf_init(&find.text, SIZE_MAX / 4);
    if (find.printer.format == NULL && !find.cli.json)
        find.printer.format = "%p\\t%o\\t%s\\n";
    find.printer.escapes = cli_terminal_width(stdout) > 0;
    if (code == CLI_OK)
        code = deserializers_open_for_output(&find.deserializers, &find.cli);
    if (find.deserializers.cli != NULL)
        find.printer.deserializers = &find.deserializers;
    if (code == CLI_OK)
        code = printer_open(&find.printer, &find.cli) ? run_find(&find) : CLI_FAILED;
    if (code == CLI_OK && find.deserializers.failures > 0)
        code = CLI_FAILED;
    deserializers_close(&find.deserializers);
    printer_close(&find.printer);
    buf_free(&find.text);
    pst_consumer_free(find.consumer);
    free(find.field);
    cli_end(&find.cli);
    return code;
}
