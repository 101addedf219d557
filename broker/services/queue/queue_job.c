#include "broker/services/queue/queue_job.h"

#include "protocol/idempotency_key.h"
#include "protocol/ops/scheduled/headers.h"

#define JOB_HEADERS_MAX 1000

/* Reads a body, key or value from its two fields, which may both be absent. */
static struct str read_job_bytes(struct json_item text, struct json_item base64)
{
    struct str plain = str_null(), decoded = str_null();

    if (!str_is_null(text.json) && !json_is_null(text) && json_kind(text.json) != '"')
        json_fail(
            text,
            "a body, key or value must be a string; turn an object into text first, as JSON.stringify does");
    json_text(text, &plain);
    json_bytes(base64, &decoded);
    if (!str_is_null(plain) && !str_is_null(decoded))
        json_fail(base64, "give a body, key or value once, either as text or as base64");
    return str_is_null(plain) ? decoded : plain;
}

static void read_job_header(struct json_item header, struct record_header *ret)
{
    struct json_item value = {0}, value_base64 = {0};

    if (JSON_READ_FIELDS(header, {"name", .text = &ret->key, .if_missing = "a header needs a name"},
                         {"value", .item = &value}, {"value_base64", .item = &value_base64}) &&
        is_queues_own_header(ret->key))
        json_fail(header, "the queue sets the headers of delayed delivery itself; use the fields id and "
                          "delay_ms, or due_ms");
    ret->value = read_job_bytes(value, value_base64);
}

/* The header that says when a job is due. */
struct job_time {
    const char *header; /* NULL: at once */
    int64_t ms;
};

static struct job_time read_job_time(struct json_item object, int64_t delay_ms, struct json_item due)
{
    int64_t due_ms = -1;

    if (delay_ms < 0 || delay_ms > SCHEDULE_NUMBER_MAX)
        json_fail(object, "delay_ms is negative or too large");
    json_number_in(due, 0, SCHEDULE_NUMBER_MAX, "due_ms is negative or too large", &due_ms);
    if (due_ms < 0)
        return (struct job_time){delay_ms > 0 ? HEADER_DELAY_MS : NULL, delay_ms};
    if (delay_ms > 0)
        json_fail(object, "give only one of delay_ms and due_ms");
    return (struct job_time){HEADER_DELIVER_AT, due_ms};
}

static struct job_time read_job_fields(struct json_item object, struct queue_job *job)
{
    struct json_item body, body_base64, key, key_base64, headers, header, due = {0}, ignored;
    int64_t delay_ms = 0;

    /* A null body is a record without a value. */
    JSON_READ_FIELDS(object, {"body", .item = &body, .takes_null = true},
                     {"body_base64", .item = &body_base64, .takes_null = true}, {"key", .item = &key},
                     {"key_base64", .item = &key_base64}, {"id", .text = &job->id},
                     {"idempotency_key", .text = &job->idempotency_key}, {"delay_ms", .number = &delay_ms},
                     {"due_ms", .item = &due}, {"headers", .item = &headers}, {"attempt", .item = &ignored},
                     {"receipt", .item = &ignored});
    job->body = read_job_bytes(body, body_base64);
    job->key = read_job_bytes(key, key_base64);
    while (json_next_up_to(&headers, '[', JOB_HEADERS_MAX, "a job takes at most 1000 headers", &header))
        read_job_header(header, &job->headers[job->header_count++]);
    if (str_is_null(body.json) && str_is_null(body_base64.json))
        json_fail(object, "a job needs the field body");
    if (!str_is_null(job->id) && (job->id.length == 0 || job->id.length > SCHEDULE_ID_BYTES_MAX))
        json_fail(object, "a job's id has 1 to 255 bytes");
    if (!str_is_null(job->idempotency_key) &&
        (job->idempotency_key.length == 0 || job->idempotency_key.length > IDEMPOTENCY_KEY_BYTES_MAX))
        json_fail(object, "a job's idempotency_key has 1 to 255 bytes");
    return read_job_time(object, delay_ms, due);
}

bool queue_job_read(struct json_item object, struct arena *arena, struct queue_job *ret)
{
    struct record_header headers[JOB_HEADERS_MAX + 2];
    struct queue_job job = {.headers = headers};
    const char *delay = "";
    struct job_time time = read_job_fields(object, &job);
    size_t bytes;

    job.is_delayed = time.header != NULL;
    if (!str_is_null(job.id))
        headers[job.header_count++] = (struct record_header){.key = STR_LITERAL(HEADER_ID), .value = job.id};
    if (job.is_delayed) {
        delay = arena_printf(arena, "%lld", (long long)time.ms);
        headers[job.header_count++] =
            (struct record_header){.key = str_of(time.header), .value = str_of(delay)};
    }
    bytes = (size_t)job.header_count * sizeof *headers;
    job.headers = arena_alloc(arena, bytes);
    if (job.headers == NULL || delay == NULL)
        return false;
    memcpy(job.headers, headers, bytes);
    *ret = job;
    return true;
}
