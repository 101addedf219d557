#include "protocol/ops/queue/job_fields.h"

#include "common/json/emit.h"
#include "common/json/json_writer.h"
#include "common/utf8.h"
#include "protocol/ops/redrive/redrive.h"
#include "protocol/ops/scheduled/headers.h"

#define HEADER_COST_BYTES 32 /* an empty header still takes room in JSON */

bool is_queues_own_header(struct str name)
{
    return str_equal_text(name, HEADER_ID) || str_equal_text(name, HEADER_ORIGIN) ||
           schedule_header_is_instruction(name);
}

static void put_bytes_field(struct buf *to, const char *name, const char *base64_name, struct str bytes)
{
    if (utf8_is_valid(bytes)) {
        json_put_text(to, name, bytes);
        return;
    }
    json_put_null(to, name);
    json_put_name(to, str_of(base64_name));
    emit_base64(to, bytes);
}

/* Writes nothing for a job without headers. */
static void put_job_headers(struct buf *to, struct str raw_headers)
{
    struct record_header header;
    bool is_open = false;

    while (record_header_next(&raw_headers, &header)) {
        if (is_queues_own_header(header.key))
            continue;
        if (!is_open)
            json_open(to, "headers", '[');
        is_open = true;
        json_open(to, NULL, '{');
        json_put_text(to, "name", header.key);
        put_bytes_field(to, "value", "value_base64", header.value);
        json_close(to, '}');
    }
    if (is_open)
        json_close(to, ']');
}

void queue_job_put(struct buf *to, const struct record *record)
{
    struct record_schedule schedule;

    (void)schedule_read(record->raw_headers, &schedule);
    put_bytes_field(to, "body", "body_base64", record->value);
    json_put_text(to, "id", schedule.action == SCHEDULE_DELIVER ? schedule.id : str_null());
    put_bytes_field(to, "key", "key_base64", record->key);
    put_job_headers(to, record->raw_headers);
}

/* ---- dead letters ---- */

struct str dead_job_headers(const struct record *record, size_t bytes_max, bool *is_cut)
{
    struct str rest = record->raw_headers, kept = {rest.at, 0};
    struct record_header header;

    for (size_t count = 1; record_header_next(&rest, &header) && !is_dead_letter_header(header.key);
         count++) {
        size_t length = record->raw_headers.length - rest.length;

        if (length + count * HEADER_COST_BYTES > bytes_max) {
            *is_cut = true;
            break;
        }
        kept.length = length;
    }
    return kept;
}

/* Does not split a character of UTF-8. */
static struct str cut_job_part(struct str part, size_t bytes_max, bool *is_cut)
{
    *is_cut |= part.length > bytes_max;
    part.length = utf8_cut_length(part, bytes_max);
    return part;
}

void dead_job_put(const struct redrive_item *item, size_t bytes_max, struct buf *to)
{
    struct record job =
        item->record != NULL ? *item->record : (struct record){.raw_headers = STR_LITERAL("")};
    char position[LETTER_POSITION_BYTES];
    bool is_cut = false;

    job.raw_headers = dead_job_headers(&job, bytes_max, &is_cut);
    job.value = cut_job_part(job.value, bytes_max, &is_cut);
    job.key = cut_job_part(job.key, bytes_max, &is_cut);
    queue_job_put(to, &job);
    json_put_text(to, "worker_reason", cut_job_part(item->origin.reason, bytes_max, &is_cut));
    json_put_text(to, "reason", cut_job_part(item->origin.message, bytes_max, &is_cut));
    json_put_known(to, "attempts", item->origin.delivery_count);
    json_put_known(to, "time_ms", item->time_ms);
    json_put_bool(to, "missing", item->state == REDRIVE_MISSING);
    json_put_bool(to, "truncated", is_cut);
    json_put_text(to, "position", letter_position_format(item, position));
}
