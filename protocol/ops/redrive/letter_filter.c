#include "protocol/ops/redrive/letter_filter.h"

static bool has_reason_text(struct str text, struct str wanted)
{
    return text.length > 0 && memmem(text.at, text.length, wanted.at, wanted.length) != NULL;
}

static enum letter_verdict explain_undecided_letter(struct letter_filter *filter, const struct record *record)
{
    const struct decode_focus focus = {.needs_fields = true};
    struct decoded decoded;

    filter->problem = "the test takes too long";
    if (filter->check != NULL && filter->check->is_over)
        return LETTER_FAILS;
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        decoder_run(filter->decoder, record, part, &focus, &decoded);
        filter->problem = decoded.problem;
        if (decoded.is_registry_problem || decoded.needs_registry)
            return LETTER_FAILS;
    }
    return LETTER_IS_UNTESTABLE;
}

static enum letter_verdict test_letter_record(struct letter_filter *filter, int32_t partition,
                                              const struct record *record)
{
    enum pst_status status;

    if (!decoder_is_ready(filter->decoder, record))
        decoder_fetch(filter->decoder);
    if (filter->check != NULL)
        filter->check->total_bytes = 0;
    status = record_where_test(filter->where, filter->decoder, partition, record, filter->check);
    if (status == PST_OK || status == PST_NOT_FOUND)
        return status == PST_OK ? LETTER_MATCHES : LETTER_DIFFERS;
    return explain_undecided_letter(filter, record);
}

enum letter_verdict letter_filter_test(struct letter_filter *filter, const struct redrive_item *item,
                                       const struct record *letter)
{
    struct record record = *letter;
    enum letter_verdict verdict = LETTER_FAILS;
    struct buf headers;

    if (!str_is_null(filter->reason) && !has_reason_text(item->origin.message, filter->reason) &&
        !has_reason_text(item->origin.reason, filter->reason))
        return LETTER_DIFFERS;
    if (filter->where == NULL)
        return LETTER_MATCHES;
    if (item->record == NULL || item->origin.has_copy)
        return test_letter_record(filter, item->partition, letter);
    buf_init(&headers, SIZE_MAX / 2);
    buf_append_str(&headers, item->record->raw_headers);
    buf_append_str(&headers, letter->raw_headers);
    record.key = item->record->key;
    record.value = item->record->value;
    record.raw_headers = buf_view(&headers);
    record.header_count += item->record->header_count;
    filter->problem = "out of memory";
    if (headers.status == PST_OK)
        verdict = test_letter_record(filter, item->partition, &record);
    buf_free(&headers);
    return verdict;
}
