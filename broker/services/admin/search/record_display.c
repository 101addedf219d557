#include "broker/services/admin/search/record_display.h"

#include "broker/core/options/options.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/schemas/rest/schema_source.h"
#include "common/json/emit.h"

static bool read_part_format(struct http_call *call, const char *name, enum decode_format *ret)
{
    struct str text = http_query_find(&call->query, name);

    if (text.length == 0 || decode_format_parse(text, ret))
        return true;
    http_problem(call, 400, NULL, name, "%s: expected " DECODE_FORMATS, name);
    return false;
}

static void skip_field_separators(struct str *text)
{
    while (text->length > 0 && (text->at[0] == ',' || text->at[0] == ' '))
        *text = str_of_bytes(text->at + 1, text->length - 1);
}

static bool read_chosen_fields(struct http_call *call, struct record_display *display)
{
    struct str text = http_query_find(&call->query, "fields");
    const char *problem = NULL;

    if (text.length == 0)
        return true;
    display->fields = arena_array(call->arena, DISPLAY_FIELDS_MAX, sizeof *display->fields);
    if (display->fields == NULL) {
        api_no_memory(call);
        return false;
    }
    for (skip_field_separators(&text); problem == NULL && text.length > 0; skip_field_separators(&text))
        problem = display->field_count == DISPLAY_FIELDS_MAX
                      ? "at most 16 fields can be chosen"
                      : record_field_take(&text, &display->fields[display->field_count++]);
    if (problem != NULL)
        http_problem(call, 400, NULL, "fields", "fields: at \"%.*s\": %s",
                     (int)(text.length < 20 ? text.length : 20), text.at, problem);
    return problem == NULL;
}

bool record_display_read(struct http_call *call, struct str topic, struct record_display *ret)
{
    *ret = (struct record_display){0};
    /* hidden records need no schemas */
    decoder_init(&ret->decoder, OPTION_NOW(call->options, http_records) ? schema_cache_of_call(call) : NULL,
                 "the broker has no schema registry; set schema.registry.url");
    ret->decoder.proto_topics = call->admin->proto_topics;
    decoder_set_topic(&ret->decoder, topic);
    buf_init(&ret->scratch, DECODE_BYTES_MAX);
    buf_init(&ret->text, call->response_body.length_max / 2); /* the response may hold other records */
    return read_part_format(call, "key_format", &ret->decoder.formats[RECORD_KEY]) &&
           read_part_format(call, "value_format", &ret->decoder.formats[RECORD_VALUE]) &&
           read_chosen_fields(call, ret);
}

void record_display_free(struct record_display *display)
{
    record_display_end(display);
    decoder_free(&display->decoder);
}

static void set_display_account(struct record_display *display, struct buf_account *account)
{
    decoder_set_account(&display->decoder, account);
    buf_set_account(&display->scratch, account);
    buf_set_account(&display->text, account);
}

void record_display_begin(struct record_display *display, struct memory_claim *claim)
{
    claimed_bufs_init(&display->memory, claim);
    set_display_account(display, &display->memory.account);
}

void record_display_end(struct record_display *display)
{
    set_display_account(display, NULL);
}

enum pst_status record_display_check(struct record_display *display)
{
    enum pst_status status =
        display->memory.refusal != PST_OK ? display->memory.refusal : display->text.status;

    if (status != PST_OK)
        set_display_account(display, &display->memory.account);
    display->memory.refusal = PST_OK;
    return status;
}
