#include "broker/services/queue/job_json.h"

#include "broker/core/partition/partition_table.h"
#include "broker/services/admin/search/record_json.h"
#include "broker/services/queue/queue_job.h"
#include "broker/services/queue/receipt.h"
#include "common/json/json_writer.h"

#include "msg/fetch.h"

#define JOBS_JSON_BYTES (4u << 20) /* a response of this size takes no further job */

struct job_writer {
    const struct job_receive *receive;
    struct buf *to;
    const struct job_batches *batches; /* those that the reader has open; NULL: none */
    struct batch_reader reader;
    struct claimed_bufs memory;
    struct buf text; /* one record, which can grow sixfold when it is escaped */
    int32_t sent_count;
    bool must_block;                            /* so a brief receive has to begin again in the pool */
    bool is_full;                               /* the response takes no further job */
    const char *problems[JOBS_PER_REQUEST_MAX]; /* by job; NULL unless it cannot be read */
    int64_t failed_until;                       /* the last offset of the batch that has failed last */
    enum pst_status failure;
};

/* ---- reading ---- */

static void close_job_batches(struct job_writer *writer)
{
    struct partition *source = writer->reader.partition;

    if (source != NULL && !writer->must_block)
        atomic_fetch_add_explicit(&source->read_bytes, writer->batches->slice->length_bytes,
                                  memory_order_relaxed);
    batch_reader_free(&writer->reader);
    partition_unref(source);
    writer->reader.partition = NULL;
}

static void open_local_job_batches(struct job_writer *writer)
{
    const struct job_batches *batches = writer->batches;
    struct partition_table *partition_table = writer->receive->call->admin->api->partition_table;
    struct log_slice slice = *batches->slice;
    struct partition *source;

    if (partition_table_find_by_id(partition_table, &writer->receive->fetch->topic_id, batches->partition,
                                   &source) == PST_OK)
        writer->reader.partition = source; /* it learns of damage */
    slice.hot = false;                     /* health probes share this thread, so a guess is not enough */
    batch_reader_open_slice(&writer->reader, &slice);
}

static void open_job_batches(struct job_writer *writer, const struct job_batches *batches)
{
    const struct fetch_response_partition_data data = {.records = batches->copy};

    close_job_batches(writer);
    writer->batches = batches;
    writer->failure = PST_OK;
    if (batches->slice != NULL)
        open_local_job_batches(writer);
    else
        writer->failure = batch_reader_open_fetched(&writer->reader, &data);
    writer->failed_until = writer->failure == PST_OK ? -1 : INT64_MAX;
}

/* The leader has acquired the offset from one of these batches, so their end is an error. */
static enum pst_status find_job_batch(struct batch_reader *reader, int64_t offset)
{
    enum pst_status status = PST_OK;

    while (status == PST_OK && (reader->batch.size_bytes == 0 || reader->batch.last_offset < offset))
        status = batch_reader_next(reader);
    return status == PST_EOF ? PST_CORRUPT : status;
}

/* Moves the reader to the job's record. Returns PST_EOF if its batch lacks it. */
static enum pst_status find_job_record(struct job_writer *writer, const struct fetched_job *job)
{
    struct batch_reader *reader = &writer->reader;
    enum pst_status status;

    if (job->batches != writer->batches)
        open_job_batches(writer, job->batches);
    if (job->offset <= writer->failed_until)
        return writer->failure;
    reader->offset = job->offset;
    status = find_job_batch(reader, job->offset);
    if (status != PST_OK)
        return status;
    if (writer->receive->is_brief && (reader->batch.attributes & RECORD_BATCH_CODEC_MASK) != COMPRESS_NONE)
        return PST_AGAIN;
    status = batch_reader_record(reader);
    if (status == PST_OK)
        return reader->record.offset == job->offset ? PST_OK : PST_EOF;
    batch_reader_rewind(reader);
    writer->failure = status;
    writer->failed_until = reader->batch.last_offset;
    return status;
}

/* ---- writing ---- */

static void put_job_delivery(const struct job_writer *writer, const struct fetched_job *job)
{
    const struct job_fetch *fetch = writer->receive->fetch;
    const struct receipt receipt = {fetch->topic_id, job->batches->partition, job->offset, fetch->secret};
    char text[RECEIPT_TEXT_LENGTH];

    receipt_format(&receipt, text);
    json_put_number(writer->to, writer->receive->is_of_queue ? "attempt" : "delivery_count",
                    job->delivery_count);
    json_put_text(writer->to, "receipt", str_of_bytes(text, sizeof text));
}

static enum pst_status put_readable_job(struct job_writer *writer, const struct fetched_job *job)
{
    const struct record_view view = {.partition = job->batches->partition,
                                     .batch = &writer->reader.batch,
                                     .record = &writer->reader.record,
                                     .bytes_max = SIZE_MAX};

    buf_reset(&writer->text);
    writer->memory.refusal = PST_OK;
    if (writer->receive->is_of_queue)
        queue_job_put(&writer->text, view.record);
    else
        record_json_put(&view, &writer->text);
    if (writer->text.status != PST_OK)
        return writer->memory.refusal != PST_OK ? writer->memory.refusal : writer->text.status;
    json_open(writer->to, NULL, '{');
    buf_append_str(writer->to, buf_view(&writer->text));
    put_job_delivery(writer, job);
    json_close(writer->to, '}');
    return PST_OK;
}

/* Fails for a job that a later receive may be able to read. */
static enum pst_status put_fetched_job(struct job_writer *writer, uint32_t index)
{
    struct fetched_job *job = &writer->receive->fetch->jobs[index];
    enum pst_status status = find_job_record(writer, job);

    if (status == PST_EOF) {
        job->outcome = JOB_ABSENT;
        return PST_OK;
    }
    if (status == PST_OK)
        status = put_readable_job(writer, job);
    if (status == PST_CORRUPT)
        writer->problems[index] = "its batch is damaged";
    else if (status == PST_FULL)
        writer->problems[index] = "it is too large for this broker's memory; use a Kafka client";
    else if (status != PST_OK)
        return status;
    job->outcome = JOB_SENT;
    writer->sent_count++;
    writer->is_full = status == PST_FULL; /* the next receive skips this record, and may read the others */
    return PST_OK;
}

static enum pst_status put_readable_jobs(struct job_writer *writer)
{
    const struct job_receive *receive = writer->receive;
    enum pst_status status = PST_OK;

    json_open(writer->to, "jobs", '[');
    for (uint32_t i = 0; i < receive->fetch->job_count && status == PST_OK && !writer->is_full; i++) {
        status = put_fetched_job(writer, i);
        writer->is_full |= writer->sent_count == receive->jobs_max || writer->to->length >= JOBS_JSON_BYTES;
    }
    json_close(writer->to, ']');
    writer->must_block = status == PST_AGAIN;
    return writer->sent_count > 0 && !writer->must_block ? PST_OK : status;
}

static void put_unreadable_jobs(const struct job_writer *writer)
{
    const struct job_fetch *fetch = writer->receive->fetch;

    json_open(writer->to, "unreadable", '[');
    for (uint32_t i = 0; i < fetch->job_count; i++) {
        if (writer->problems[i] == NULL)
            continue;
        json_open(writer->to, NULL, '{');
        json_put_number(writer->to, "partition", fetch->jobs[i].batches->partition);
        json_put_number(writer->to, "offset", fetch->jobs[i].offset);
        json_put_text(writer->to, "problem", str_of(writer->problems[i]));
        put_job_delivery(writer, &fetch->jobs[i]);
        json_close(writer->to, '}');
    }
    json_close(writer->to, ']');
}

static enum pst_status put_jobs_response(const struct job_receive *receive, struct buf *to)
{
    struct job_writer writer = {.receive = receive, .to = to};
    enum pst_status status;

    writer.reader = BATCH_READER(.may_block = !receive->is_brief, .reads_headers = true);
    claimed_bufs_init(&writer.memory, &writer.reader.claim);
    buf_init(&writer.text, to->length_max / 2);
    buf_set_account(&writer.text, &writer.memory.account);
    json_open(to, NULL, '{');
    status = put_readable_jobs(&writer);
    put_unreadable_jobs(&writer);
    json_put_number(to, "lock_ms", receive->fetch->lock_duration_ms);
    if (receive->accepted != NULL)
        receipt_list_put_results(receive->accepted, to);
    json_close(to, '}');
    buf_put_u8(to, '\n');
    buf_free(&writer.text);
    close_job_batches(&writer);
    return status != PST_OK ? status : to->status;
}

enum pst_status job_json_write(const struct job_receive *receive)
{
    struct http_call *call = receive->call;
    enum pst_status status = put_jobs_response(receive, &call->response_body);

    if (status == PST_OK && !http_hold_bytes(call, call->response_body.length))
        status = PST_BUSY;
    for (uint32_t i = 0; status != PST_OK && i < receive->fetch->job_count; i++)
        receive->fetch->jobs[i].outcome = JOB_UNSENT;
    return status;
}
