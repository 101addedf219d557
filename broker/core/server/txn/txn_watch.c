#include "broker/core/server/txn/txn_watch.h"

#include "broker/core/coordinator/coordinator.h"
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/core/table.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/configs/queue_configs.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/batch_reader.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/request/env.h"
#include "broker/core/server/txn/txn_inquiry.h"
#include "broker/core/share/backlog.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "protocol/health_report.h"
#include "protocol/message_array.h"

#include <stdlib.h>

#define IDLE_PAUSE_MS  2500
#define DOUBT_PAUSE_MS 250   /* the longest pause while a transaction is in doubt */
#define OLD_TXN_MS     5000  /* from this age on, and this often, the watch asks about any transaction */
#define SLOW_TXN_MS    40000 /* Kafka Streams may commit every 30 s, and the default timeout is 60 s */
#define SETTLE_WAIT_MS 2000
#define PASS_BYTES_MAX (256u << 20)
#define TXN_SCAN_BYTES (1u << 20)

struct watched_txn {
    struct log_open_txn open;
    struct partition *partition;
    int32_t leader_epoch;
    bool is_forgotten;
    bool is_hanging;
};

struct txn_pass {
    const struct api_env *api;
    struct arena *arena;
    struct partition **partitions; /* references */
    size_t partition_count, partition_capacity;
    struct watched_txn *txns;
    size_t count, capacity;
    int64_t uptime_ms; /* of the watch */
    bool is_full;
    bool has_doubts;
    bool verifies; /* transaction.partition.verification.enable */
};

/* ---- finding the transactions ---- */

static void doubt_partition_txns(struct partition *partition, void *arg)
{
    struct log_open_txn *open = NULL;
    size_t count = 0;

    if (partition_open_txns(partition, &open, &count) == PST_NOMEM)
        *(enum pst_status *)arg = PST_NOMEM;
    for (size_t i = 0; i < count; i++)
        partition_doubt_txn(partition, &open[i], true);
    free(open);
}

enum pst_status txn_watch_doubt_all(struct partition_table *partition_table)
{
    enum pst_status status = PST_OK;

    partition_table_each(partition_table, doubt_partition_txns, &status);
    return status;
}

/* The deletion of any log may wait for this function, so it must not wait for a log. */
static void note_unstable_partition(void *arg, struct str topic, int32_t index)
{
    struct txn_pass *pass = arg;
    struct partition *partition;
    struct log_offsets offsets;

    if (partition_table_find(pass->api->partition_table, topic, index, &partition) != PST_OK)
        return;
    if (!partition_offsets(partition, &offsets) ||
        (offsets.last_stable == offsets.end && offsets.start < offsets.end))
        atomic_store_explicit(&partition->txn_troubles, 0, memory_order_relaxed);
    else if (offsets.end > 0 && array_reserve(&pass->partitions, &pass->partition_capacity,
                                              pass->partition_count + 1, sizeof(struct partition *)))
        pass->partitions[pass->partition_count++] = partition_ref(partition);
    partition_unref(partition);
}

/* Returns whether the trouble is new. */
static bool set_txn_trouble(struct partition *partition, enum txn_trouble trouble, bool is_set)
{
    if (is_set)
        return (atomic_fetch_or(&partition->txn_troubles, (uint8_t)trouble) & trouble) == 0;
    atomic_fetch_and(&partition->txn_troubles, (uint8_t)~trouble);
    return false;
}

static bool partition_has_jobs(const struct api_env *api, const struct partition *partition)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool has_jobs = !str_is_null(queue_of_topic(image, partition_topic(partition)));

    metadata_release(image);
    return has_jobs;
}

/* A long transaction that delays only its own records, such as an import, is no problem. The threads of a
 * healthy application delay each other's transactions, so only plain jobs count early. The scan from the
 * start is bounded, so the last batch is read too. */
static bool holds_other_producers(const struct api_env *api, struct partition *partition,
                                  const struct log_open_txn *oldest)
{
    bool is_slow = oldest->age_ms >= SLOW_TXN_MS;
    struct header_scan first, last;
    struct log_offsets offsets;

    if (oldest->age_ms < TXN_LONG_MS || partition->internal || !partition_offsets(partition, &offsets) ||
        (!is_slow && !partition_has_jobs(api, partition)))
        return false;
    first = scan_held_records(partition, 0);
    last = scan_held_records(partition, offsets.high_watermark - 1);
    if (!is_slow)
        return first.has_plain_batch || last.has_plain_batch;
    return first.has_other_producer || (last.timestamp_ms >= 0 && last.producer_id != oldest->producer_id);
}

static void collect_open_txns(struct txn_pass *pass, struct partition *partition)
{
    int32_t leader_epoch = partition_leader_epoch(partition);
    bool is_led = partition_is_led(partition);
    struct log_open_txn *open;
    size_t count;

    if (partition_is_stalled(partition) || partition_open_txns(partition, &open, &count) != PST_OK)
        return;
    if (!is_led || count == 0 || open[0].age_ms < OLD_TXN_MS)
        set_txn_trouble(partition, TXN_HANGS, false);
    set_txn_trouble(partition, TXN_HOLDS_OTHERS,
                    is_led && count > 0 && holds_other_producers(pass->api, partition, open));
    for (size_t i = 0; i < count; i++) {
        pass->has_doubts |= open[i].is_in_doubt;
        if (is_led && (open[i].is_in_doubt || (pass->is_full && open[i].age_ms >= OLD_TXN_MS)) &&
            ARRAY_RESERVE(pass->txns, pass->capacity, pass->count + 1))
            pass->txns[pass->count++] =
                (struct watched_txn){.open = open[i], .partition = partition, .leader_epoch = leader_epoch};
    }
    free(open);
}

/* ---- judging them ---- */

static int compare_watched_producers(const void *a, const void *b)
{
    const struct watched_txn *left = a, *right = b;

    return (left->open.producer_id > right->open.producer_id) -
           (left->open.producer_id < right->open.producer_id);
}

/* Without verification, a client can open a transaction under any producer id, and put it in doubt with a
 * higher epoch. A real producer with that higher epoch needs no fence. */
static bool may_fence_producer(const struct txn_pass *pass, const struct watched_txn *txn)
{
    return pass->verifies || txn->open.age_ms >= pass->uptime_ms;
}

/* Also fences the producers of the forgotten transactions. Returns NULL if out of memory. */
static const struct list_transactions_response_verdict *ask_about_txns(const struct txn_pass *pass)
{
    struct list_transactions_request request;
    int64_t no_producer = NO_PRODUCER_ID;

    message_init(&list_transactions_request_schema, &request);
    request.producer_id_filters = &no_producer; /* a broker that ignores OpenTxns then lists nothing */
    request.producer_id_filters_count = 1;
    if (!MESSAGE_ARRAY(pass->arena, request.open_txns, pass->count))
        return NULL;
    for (size_t i = 0; i < pass->count; i++) {
        const struct watched_txn *txn = &pass->txns[i];

        request.open_txns[i] = (struct list_transactions_request_open_txn){
            .producer_id = txn->open.producer_id,
            .producer_epoch = txn->open.producer_epoch,
            .topic = partition_topic(txn->partition),
            .topic_id = txn->partition->topic_id,
            .partition = txn->partition->index,
            .leader_epoch = txn->leader_epoch,
            .needs_verification = txn->open.is_in_doubt && pass->verifies,
            .fence = txn->is_forgotten && may_fence_producer(pass, txn)};
    }
    return txn_inquire(pass->api, &request, pass->arena);
}

/* Before transaction.version 2, many transactions share an epoch. The coordinator's is the producer's first
 * from the floor on. */
static enum txn_verdict verdict_by_floor(const struct watched_txn *txn, int64_t floor_offset)
{
    struct batch_reader reader =
        BATCH_READER(.partition = txn->partition, .view = VIEW_END, .may_block = true, .reads_headers = true,
                     .claim.granted_bytes = SIZE_MAX);
    enum pst_status status = PST_EOF;
    struct log_offsets offsets;
    int64_t before = -1;

    if (txn->open.first_offset < floor_offset)
        return TXN_VERDICT_FORGOTTEN;
    if (!partition_offsets(txn->partition, &offsets))
        return TXN_VERDICT_LATER;
    reader.offset = max_i64(floor_offset, offsets.local_start);
    reader.end_offset = txn->open.first_offset;
    while (status == PST_EOF && before < reader.offset && reader.offset < reader.end_offset) {
        before = reader.offset;
        status = batch_reader_open(&reader, TXN_SCAN_BYTES);
        while (status == PST_OK && (status = batch_reader_next(&reader)) == PST_OK) {
            if (reader.batch.producer_id == txn->open.producer_id &&
                (reader.batch.attributes & (RECORD_BATCH_TRANSACTIONAL | RECORD_BATCH_CONTROL)) ==
                    RECORD_BATCH_TRANSACTIONAL)
                break;
            reader.offset = reader.batch.last_offset + 1;
        }
    }
    batch_reader_free(&reader);
    if (status == PST_OK)
        return TXN_VERDICT_FORGOTTEN;
    return status == PST_EOF ? TXN_VERDICT_KNOWN : TXN_VERDICT_LATER;
}

/* Returns false if the transaction has ended, or the partition has had an election, since the pass began. */
static bool set_txn_doubt(const struct watched_txn *txn, bool is_in_doubt)
{
    return partition_leader_epoch(txn->partition) == txn->leader_epoch &&
           partition_doubt_txn(txn->partition, &txn->open, is_in_doubt);
}

static void judge_open_txn(const struct txn_pass *pass, struct watched_txn *txn,
                           const struct list_transactions_response_verdict *given)
{
    enum txn_verdict verdict = (enum txn_verdict)given->kind;
    bool is_overdue =
        txn->open.age_ms > OPTION_NOW(pass->api->options, transaction_max_timeout_ms) + OLD_TXN_MS;

    if (verdict == TXN_VERDICT_KNOWN && txn->open.is_in_doubt && given->floor_offset >= 0)
        verdict = verdict_by_floor(txn, given->floor_offset);
    if (verdict == TXN_VERDICT_KNOWN || verdict == TXN_VERDICT_NONE) {
        txn->is_hanging = set_txn_doubt(txn, false) && is_overdue;
    } else if (verdict != TXN_VERDICT_FORGOTTEN) {
        txn->is_hanging = is_overdue || (txn->open.is_in_doubt && txn->open.age_ms >= OLD_TXN_MS);
    } else if (txn->open.is_in_doubt || pass->verifies) {
        txn->is_forgotten = set_txn_doubt(txn, true);
        txn->is_hanging = txn->is_forgotten && txn->open.age_ms >= OLD_TXN_MS;
    } else { /* without verification, a producer may still add the partition */
        txn->is_hanging = set_txn_doubt(txn, false);
    }
}

/* ---- aborting them; the next pass repeats an abort that fails ---- */

struct offsets_abort {
    struct shard_request request;
    struct txn_marker marker;
};

static void free_offsets_abort(struct shard_request *request, enum kafka_error error)
{
    (void)error;
    free(CONTAINER_OF(request, struct offsets_abort, request));
}

static void abort_txn_offsets(struct coordinator *groups, int32_t partition, const struct txn_marker *marker)
{
    struct offsets_abort *sent = calloc(1, sizeof *sent);

    if (sent == NULL)
        return;
    sent->marker = *marker;
    sent->request =
        (struct shard_request){.run = offset_write_marker, .body = &sent->marker, .sent = free_offsets_abort};
    if (coordinator_submit(groups, partition, &sent->request) != KAFKA_NONE)
        free(sent);
}

/* The higher epoch keeps the log from taking new batches for retries of the aborted ones. */
static void abort_forgotten_txn(const struct api_env *api, struct watched_txn *txn)
{
    const struct txn_marker marker = {.producer_id = txn->open.producer_id,
                                      .producer_epoch =
                                          (int16_t)min_i64(txn->open.producer_epoch + 1, INT16_MAX),
                                      .coordinator_epoch = (int32_t)max_i64(txn->open.coordinator_epoch, 0),
                                      .version = TXN_VERSION_EPOCHS,
                                      .guard = txn->open.guard};
    struct pending_ack ack;

    LOG_WARN("txn.forgotten",
             "topic=%s partition=%d producer=%lld offset=%lld reason=\"no coordinator knows this open "
             "transaction, so the broker aborts it\"",
             txn->partition->topic, txn->partition->index, (long long)marker.producer_id,
             (long long)txn->open.first_offset);
    if (str_equal_text(partition_topic(txn->partition), OFFSETS_TOPIC))
        abort_txn_offsets(api->groups, txn->partition->index, &marker);
    else if (marker_write(txn->partition, &marker, api->clock, &ack) == APPEND_OK)
        txn->is_hanging = false;
}

/* ---- a pass ---- */

static int compare_watched_partitions(const void *a, const void *b)
{
    const struct watched_txn *left = a, *right = b;

    return ((uintptr_t)left->partition > (uintptr_t)right->partition) -
           ((uintptr_t)left->partition < (uintptr_t)right->partition);
}

static void report_hanging_txns(struct txn_pass *pass)
{
    qsort(pass->txns, pass->count, sizeof *pass->txns, compare_watched_partitions);
    for (size_t i = 0; i < pass->count;) {
        struct partition *partition = pass->txns[i].partition;
        bool is_hanging = false;

        for (; i < pass->count && pass->txns[i].partition == partition; i++)
            is_hanging |= pass->txns[i].is_hanging;
        if (set_txn_trouble(partition, TXN_HANGS, is_hanging))
            LOG_WARN(
                "txn.hanging",
                "topic=%s partition=%d reason=\"a transaction stays open: run `penstock cluster status`\"",
                partition->topic, partition->index);
    }
}

/* A producer is fenced only in a second request, once its transaction has proved to be open after the
 * verdict. */
static void settle_open_txns(struct txn_pass *pass)
{
    const struct list_transactions_response_verdict *verdicts;
    bool has_forgotten = false;

    qsort(pass->txns, pass->count, sizeof *pass->txns, compare_watched_producers);
    verdicts = ask_about_txns(pass);
    if (verdicts == NULL)
        return;
    for (size_t i = 0; i < pass->count; i++) {
        judge_open_txn(pass, &pass->txns[i], &verdicts[i]);
        has_forgotten |= pass->txns[i].is_forgotten;
    }
    verdicts = has_forgotten ? ask_about_txns(pass) : NULL;
    for (size_t i = 0; verdicts != NULL && i < pass->count; i++) {
        if (pass->txns[i].is_forgotten && verdicts[i].kind == TXN_VERDICT_FORGOTTEN &&
            set_txn_doubt(&pass->txns[i], true))
            abort_forgotten_txn(pass->api, &pass->txns[i]);
    }
    report_hanging_txns(pass);
}

static int64_t run_txn_pass(void *arg)
{
    struct txn_watch *watch = arg;
    int64_t now_ms = clock_monotonic_us(&real_clock) / 1000;
    struct txn_pass pass = {.api = watch->api,
                            .uptime_ms = now_ms - watch->started_ms,
                            .is_full = now_ms >= watch->full_pass_ms,
                            .verifies =
                                OPTION_NOW(watch->api->options, transaction_partition_verification_enable)};

    if (pass.is_full)
        watch->full_pass_ms = now_ms + OLD_TXN_MS;
    log_manager_each_busy(watch->api->logs, &watch->cursor, note_unstable_partition, &pass);
    for (size_t i = 0; i < pass.partition_count; i++)
        collect_open_txns(&pass, pass.partitions[i]);
    pass.arena = pass.count == 0 ? NULL : arena_new(PASS_BYTES_MAX);
    if (pass.arena != NULL)
        settle_open_txns(&pass);
    arena_free(pass.arena);
    for (size_t i = 0; i < pass.partition_count; i++)
        partition_unref(pass.partitions[i]);
    free(pass.partitions);
    free(pass.txns);
    if (!watch->has_settled && (!pass.has_doubts || pass.uptime_ms >= SETTLE_WAIT_MS)) {
        watch->has_settled = true;
        completion_signal(&watch->settled);
    }
    watch->pause_ms = pass.has_doubts ? min_i64(2 * watch->pause_ms + 1, DOUBT_PAUSE_MS) : IDLE_PAUSE_MS;
    return clock_monotonic_us(&real_clock) + watch->pause_ms * 1000;
}

enum pst_status txn_watch_start(struct txn_watch *watch, const struct api_env *api)
{
    *watch = (struct txn_watch){.api = api, .ticker = {.tick = run_txn_pass, .arg = watch}};
    watch->started_ms = clock_monotonic_us(&real_clock) / 1000;
    completion_init(&watch->settled);
    return ticker_start(&watch->ticker, "txn-watch") ? PST_OK : PST_NOMEM;
}

void txn_watch_await(struct txn_watch *watch)
{
    completion_wait(&watch->settled);
}

void txn_watch_stop(struct txn_watch *watch)
{
    ticker_stop(&watch->ticker);
}
