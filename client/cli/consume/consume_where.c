/* penstock consume --where: tests each record with the filter of the console's search. */
#include "client/cli/consume/consume.h"
#include "common/minmax.h"
#include "protocol/decode/record_where.h"

#include <stdlib.h>

#define UNTESTED_SHOWN 3

struct consume_filter {
    struct record_where *where;
    struct decoder decoder; /* the printer's decoder leaves out the parts that are not printed */
    uint64_t tested, tested_bytes, untested;
};

static void open_filter_decoder(struct decoder *decoder, const struct deserializers *chosen)
{
    decoder_init(decoder, chosen->decoder.cache, NO_REGISTRY);
    decoder->proto_topics = chosen->decoder.proto_topics;
    /* Most values are JSON, so one is decoded only if the expression cannot test its bytes. */
    decoder->formats[RECORD_VALUE] = DECODE_RAW;
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++)
        if (chosen->names[part] != NULL)
            decoder->formats[part] = chosen->decoder.formats[part];
}

int consume_where_open(struct consume *consume)
{
    char reason[FILTER_REASON_BYTES] = "where: the expression is empty";
    enum pst_status status = PST_NOMEM;

    if (consume->where == NULL)
        return CLI_OK;
    if (consume->share != NULL)
        return cli_usage(
            &consume->cli,
            "--where cannot be used with --share, because a record that it leaves out is another "
            "worker's job; search without --share, or set penstock.share.filter for the whole group");
    consume->filter = calloc(1, sizeof *consume->filter);
    if (consume->filter != NULL) {
        open_filter_decoder(&consume->filter->decoder, &consume->deserializers);
        status = record_where_parse(str_of(consume->where), &consume->filter->where, reason);
    }
    if (status == PST_NOMEM) {
        cli_error(&consume->cli, "out of memory");
        return CLI_FAILED;
    }
    return status == PST_OK && consume->filter->where != NULL ? CLI_OK
                                                              : cli_usage(&consume->cli, "--%s", reason);
}

static const char *explain_untested(struct decoder *decoder, const struct record *record)
{
    const struct decode_focus focus = {.needs_fields = true};
    struct decoded decoded;

    decoder_run(decoder, record, RECORD_VALUE, &focus, &decoded);
    if (decoded.problem == NULL)
        decoder_run(decoder, record, RECORD_KEY, NULL, &decoded);
    return decoded.problem != NULL ? decoded.problem : "it is not JSON, or too large for the expression";
}

static void report_untested(struct consume *consume, const struct pst_message *message,
                            const struct record *record)
{
    if (!consume->commits && ++consume->filter->untested > UNTESTED_SHOWN)
        return;
    cli_progress_end(&consume->progress);
    cli_error(&consume->cli, "%s %d offset %lld: --where cannot test this record: %s", message->topic,
              message->partition, (long long)message->offset,
              explain_untested(&consume->filter->decoder, record));
    if (!consume->commits)
        return;
    consume->has_failed = true;
    cli_error(&consume->cli,
              "stopping, so that the next run gets this record; to pass over it, write --where "
              "\"not (partition = %d and offset = %lld) and (EXPRESSION)\"",
              message->partition, (long long)message->offset);
}

static enum pst_status test_decoded_record(struct consume_filter *filter, int32_t partition,
                                           const struct record *record)
{
    if (!decoder_is_ready(&filter->decoder, record))
        decoder_fetch(&filter->decoder);
    return record_where_test(filter->where, &filter->decoder, partition, record, NULL);
}

/* For a record that the expression cannot test as it is. */
static enum pst_status test_with_schemas(struct consume *consume, const struct pst_message *message,
                                         const struct record *record)
{
    struct decoder *decoder = &consume->filter->decoder;
    enum decode_format chosen = decoder->formats[RECORD_VALUE];
    enum pst_status status;

    if (record_has_likely_schema(record, RECORD_KEY) || record_has_likely_schema(record, RECORD_VALUE)) {
        decoder->cache = deserializers_registry(&consume->deserializers, &consume->cli);
        decoder->no_registry = consume->deserializers.decoder.no_registry;
    }
    if (consume->deserializers.names[RECORD_VALUE] == NULL && record_has_likely_schema(record, RECORD_VALUE))
        decoder->formats[RECORD_VALUE] = DECODE_AUTO;
    status = test_decoded_record(consume->filter, message->partition, record);
    if (status != PST_OK && status != PST_NOT_FOUND)
        report_untested(consume, message, record);
    decoder->formats[RECORD_VALUE] = chosen;
    return status;
}

enum consume_verdict consume_where_test(struct consume *consume, const struct pst_message *message)
{
    struct consume_filter *filter = consume->filter;
    struct record record;
    enum pst_status status;

    if (filter == NULL)
        return CONSUME_TAKES;
    record = record_of_message(message);
    decoder_set_topic(&filter->decoder, str_of(message->topic));
    if (consume->deserializers.names[RECORD_VALUE] != NULL &&
        filter->decoder.formats[RECORD_VALUE] != DECODE_RAW &&
        record_has_likely_schema(&record, RECORD_VALUE))
        filter->decoder.cache = deserializers_registry(&consume->deserializers, &consume->cli);
    status = test_decoded_record(filter, message->partition, &record);
    if (status != PST_OK && status != PST_NOT_FOUND)
        status = test_with_schemas(consume, message, &record);
    filter->tested++;
    filter->tested_bytes += message->key_bytes + message->value_bytes;
    if (status == PST_OK || status == PST_NOT_FOUND)
        return status == PST_OK ? CONSUME_TAKES : CONSUME_PASSES;
    return consume->commits ? CONSUME_STOPS : CONSUME_PASSES;
}

/* Returns -1 while the end of a partition is unknown. */
static int64_t count_offsets_to_search(const struct consume *consume)
{
    const struct consumed_partition *part;
    int64_t left = 0, position, end;

    for (size_t cursor = 0; (part = consume_next_part(consume, &cursor)) != NULL;) {
        if (!part->assigned || part->ended)
            continue;
        if (pst_consumer_position(consume->consumer, part->topic, part->partition, &position, NULL) != 0 ||
            pst_consumer_bounds(consume->consumer, part->topic, part->partition, NULL, &end, NULL, NULL) !=
                0 ||
            position < 0 || end < 0)
            return -1;
        left += max_i64(min_i64(end, part->stop) - position, 0);
    }
    return left;
}

void consume_where_show_progress(struct consume *consume)
{
    const struct consume_filter *filter = consume->filter;
    int64_t left;

    if (!consume->progress.shown || cli_now_us() < consume->progress.next_us)
        return;
    left = count_offsets_to_search(consume);
    consume->progress.unit = "read";
    cli_progress_show(&consume->progress, filter->tested, filter->tested_bytes, filter->tested,
                      left > 0 ? filter->tested + (uint64_t)left : 0);
}

bool consume_where_close(struct consume *consume)
{
    struct consume_filter *filter = consume->filter;
    struct str absent, unlike;
    bool is_complete;

    if (filter == NULL)
        return true;
    absent = record_where_absent_field(filter->where);
    unlike = record_where_unlike_field(filter->where);
    is_complete = filter->untested == 0;
    if (filter->untested > UNTESTED_SHOWN)
        cli_error(&consume->cli, "--where could not test %llu records, and has left them out",
                  (unsigned long long)filter->untested);
    if (!str_is_null(absent) && consume->printed == 0 && !consume->cli.quiet)
        cli_error(&consume->cli, "no record that was tested has the field %.*s", STR_FORMAT(absent));
    else if (!str_is_null(unlike) && consume->printed == 0 && !consume->cli.quiet)
        cli_error(&consume->cli,
                  "%.*s could not be compared in any record, because its values are of another kind",
                  STR_FORMAT(unlike));
    else if (filter->tested > 0 && is_complete && consume->printed == 0 && !consume->has_failed)
        cli_hint(&consume->cli, "no record matches");
    decoder_free(&filter->decoder);
    record_where_free(filter->where);
    free(filter);
    return is_complete;
}
