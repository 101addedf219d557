#include "tests/harness/c/group_fixture.h"

#include "broker/core/coordinator/marker.h"
#include "broker/core/group/kind.h"
#include "common/bug.h"
#include "protocol/error_codes.h"
#include "tests/harness/c/manual_clock.h"

#include <stdlib.h>

#define CALL_BYTES_MAX (64u << 20)
#define LOG_BYTES_MAX  (1u << 30)

static enum kafka_error write_batch(void *arg, struct shard *shard, uint8_t *batch, uint32_t size_bytes,
                                    uint32_t txn_guard)
{
    struct group_fixture *fixture = arg;
    struct record_batch_info info;

    BUG_ON(shard != fixture->shard);
    if (txn_guard != 0 && txn_guard != fixture->txn_guard)
        return KAFKA_INVALID_TXN_STATE;
    if (fixture->write_error != KAFKA_NONE)
        return fixture->write_error;
    record_batch_set_offsets(batch, fixture->log_end, 0);
    BUG_ON(record_batch_read_header(batch, size_bytes, &info) != PST_OK || info.size_bytes != size_bytes);
    BUG_ON(!record_batch_crc_matches(batch, size_bytes));
    fixture->log_end = info.last_offset + 1;
    fixture->writes++;
    buf_append(&fixture->log, batch, size_bytes);
    BUG_ON(fixture->log.status != PST_OK);
    if (fixture->replicas_lag)
        shard_await(shard, fixture->log_end);
    return KAFKA_NONE;
}

static void start_task(void *arg, int32_t partition, struct shard_task *task)
{
    struct group_fixture *fixture = arg;

    BUG_ON(partition != fixture->shard->partition);
    list_push_back(&fixture->tasks, &task->job.link);
}

static void run_tasks(struct group_fixture *fixture)
{
    while (!list_is_empty(&fixture->tasks)) {
        struct shard_task *task = CONTAINER_OF(fixture->tasks.next, struct shard_task, job.link);

        list_remove(&task->job.link);
        if (fixture->shard == NULL) {
            task->done(NULL, task);
            continue;
        }
        task->run(task);
        shard_end_task(fixture->shard, task);
    }
}

static bool is_writable(void *arg, const struct shard *shard)
{
    const struct group_fixture *fixture = arg;

    (void)shard;
    return !fixture->lacks_replicas;
}

static int16_t write_marker(void *arg, struct shard *shard, const struct txn_marker *marker)
{
    const struct group_fixture *fixture = arg;
    uint8_t batch[TXN_MARKER_BYTES];

    txn_marker_encode(marker, clock_wall_ms(&fixture->clock.clock), batch);
    return write_batch(arg, shard, batch, sizeof batch, 0);
}

static void replay(struct group_fixture *fixture)
{
    struct str left = buf_view(&fixture->log);

    while (left.length > 0) {
        struct record_batch_info info;
        struct record_walker *walker;
        struct record record;

        BUG_ON(record_batch_read_header(left.at, left.length, &info) != PST_OK);
        BUG_ON(record_walker_open(left.at, info.size_bytes, LOG_BYTES_MAX, &walker) != PST_OK);
        while (record_walker_next(walker, &record) == PST_OK)
            BUG_ON(shard_replay(fixture->shard, &info, &record) != PST_OK);
        record_walker_close(walker);
        left = str_of_bytes(left.at + info.size_bytes, left.length - info.size_bytes);
    }
    shard_loaded(fixture->shard);
}

void group_fixture_init_kind(struct group_fixture *fixture, const struct shard_kind *kind,
                             const void *context)
{
    *fixture = (struct group_fixture){0};
    manual_clock_init(&fixture->clock, GROUP_NOW_MS);
    BUG_ON(options_init(&fixture->options) != PST_OK);
    fixture->env = (struct shard_env){.kind = kind,
                                      .context = context,
                                      .clock = &fixture->clock.clock,
                                      .options = &fixture->options,
                                      .write = write_batch,
                                      .is_writable = is_writable,
                                      .start_task = start_task,
                                      .write_marker = write_marker,
                                      .arg = fixture,
                                      .batch_bytes_max = 1u << 20};
    buf_init(&fixture->log, LOG_BYTES_MAX);
    list_init(&fixture->tasks);
    BUG_ON(shard_new(&fixture->env, 0, &fixture->shard) != PST_OK);
    shard_loaded(fixture->shard);
}

void group_fixture_init(struct group_fixture *fixture)
{
    group_fixture_init_kind(fixture, &group_shard_kind, NULL);
}

void group_fixture_free(struct group_fixture *fixture)
{
    shard_free(fixture->shard, KAFKA_NOT_COORDINATOR);
    fixture->shard = NULL;
    run_tasks(fixture);
    buf_free(&fixture->log);
    options_free(&fixture->options);
}

int group_fixture_setup(void **state)
{
    group_fixture_init(*state);
    return 0;
}

int group_fixture_teardown(void **state)
{
    group_fixture_free(*state);
    return 0;
}

void group_fixture_restart(struct group_fixture *fixture)
{
    shard_free(fixture->shard, KAFKA_NOT_COORDINATOR);
    BUG_ON(shard_new(&fixture->env, 0, &fixture->shard) != PST_OK);
    replay(fixture);
}

/* Does what the coordinator's thread does at the end of a turn. */
static void end_turn(struct group_fixture *fixture)
{
    enum kafka_error error = shard_flush(fixture->shard);

    if (error == KAFKA_NONE && fixture->syncs_at_once && fixture->shard->wants_sync) {
        fixture->sync_count++;
        fixture->shard->wants_sync = false;
        shard_committed(fixture->shard, fixture->shard->awaited_end, shard_flushed_turn(fixture->shard));
        error = shard_flush(fixture->shard);
    }
    if (error == KAFKA_NONE)
        return;
    shard_free(fixture->shard, error);
    BUG_ON(shard_new(&fixture->env, 0, &fixture->shard) != PST_OK);
    replay(fixture);
}

void group_fixture_wait(struct group_fixture *fixture, int64_t ms)
{
    int64_t end_ms = shard_time_ms(fixture->shard) + ms;

    if (!fixture->tasks_wait) {
        run_tasks(fixture);
        end_turn(fixture);
    }

    for (;;) {
        int64_t now_ms = shard_time_ms(fixture->shard);
        int64_t due_ms = shard_next_due_ms(fixture->shard);

        if (due_ms > end_ms) {
            manual_clock_advance_ms(&fixture->clock, end_ms - now_ms);
            return;
        }
        if (due_ms > now_ms)
            manual_clock_advance_ms(&fixture->clock, due_ms - now_ms);
        shard_tick(fixture->shard);
        end_turn(fixture);
    }
}

void group_fixture_commit(struct group_fixture *fixture, int64_t end_offset, uint64_t turn)
{
    shard_committed(fixture->shard, end_offset, turn);
    end_turn(fixture);
}

/* ---- requests ---- */

/* Encodes and decodes the message. This makes a deep copy, and checks that the version can carry every
 * field. */
static void *copy_message(struct arena *arena, const struct message_schema *schema, int16_t version,
                          const void *message)
{
    void *copy = arena_alloc(arena, message_struct_size(schema));
    struct wire_reader reader;
    struct buf bytes;
    uint8_t *wire;

    buf_init(&bytes, CALL_BYTES_MAX);
    BUG_ON(message_encode(schema, version, message, &bytes) != PST_OK);
    wire = arena_alloc(arena, bytes.length);
    BUG_ON(copy == NULL || wire == NULL);
    if (bytes.length > 0)
        memcpy(wire, bytes.at, bytes.length);
    reader = wire_reader_of(wire, bytes.length);
    BUG_ON(message_decode(schema, version, &reader, arena, copy) != PST_OK);
    buf_free(&bytes);
    return copy;
}

static void on_response(struct shard_request *request, const void *response)
{
    struct fixture_call *call = CONTAINER_OF(request, struct fixture_call, request);

    BUG_ON(call->sent || call->response != NULL);
    call->response = copy_message(call->arena, call->schema, request->version, response);
}

static void sent(struct shard_request *request, enum kafka_error error)
{
    struct fixture_call *call = CONTAINER_OF(request, struct fixture_call, request);

    BUG_ON(call->sent);
    call->sent = true;
    call->error = error;
    if (error != KAFKA_NONE)
        call->response = NULL;
}

static struct fixture_call *fixture_call_new(int16_t version, const struct message_schema *response_schema)
{
    struct fixture_call *call = calloc(1, sizeof *call);

    BUG_ON(call == NULL);
    call->arena = arena_new(CALL_BYTES_MAX);
    BUG_ON(call->arena == NULL);
    call->schema = response_schema;
    call->request = (struct shard_request){.version = version,
                                           .client_id = STR_LITERAL("client"),
                                           .client_host = STR_LITERAL("/127.0.0.1"),
                                           .arena = call->arena,
                                           .on_response = on_response,
                                           .sent = sent};
    return call;
}

static struct fixture_call *fixture_call_run(struct group_fixture *fixture, struct fixture_call *call,
                                             void (*run)(struct shard *shard, struct shard_request *request),
                                             const void *body)
{
    call->request.run = run;
    call->request.principal = fixture->user;
    call->request.body = body;
    shard_run(fixture->shard, &call->request);
    end_turn(fixture);
    return call;
}

struct fixture_call *fixture_run(struct group_fixture *fixture,
                                 void (*run)(struct shard *shard, struct shard_request *request),
                                 const void *body, int16_t version,
                                 const struct message_schema *response_schema)
{
    return fixture_call_run(fixture, fixture_call_new(version, response_schema), run, body);
}

struct fixture_call *fixture_run_copy(struct group_fixture *fixture,
                                      void (*run)(struct shard *shard, struct shard_request *request),
                                      const struct message_schema *request_schema, const void *body,
                                      int16_t version, const struct message_schema *response_schema)
{
    struct fixture_call *call = fixture_call_new(version, response_schema);

    return fixture_call_run(fixture, call, run, copy_message(call->arena, request_schema, version, body));
}

void fixture_call_free(struct fixture_call *call)
{
    BUG_ON(!call->sent);
    arena_free(call->arena);
    free(call);
}
