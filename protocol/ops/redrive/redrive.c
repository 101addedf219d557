#include "protocol/ops/redrive/redrive.h"

#include "common/json/json_writer.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"
#include "protocol/ops/redrive/progress_group.h"
#include "protocol/ops/redrive/selection.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define BATCH_BYTES        (256u << 10)
#define BATCH_RECORDS      1000 /* after a kill, the user may have to repeat or skip a whole batch */
#define BATCHES_PER_SECOND 10   /* under a rate limit */
#define FETCH_BYTES        (1 << 20)

/* A function that returns false ends the run: with a failure, or with has_more in the result. */
struct redrive {
    const struct redrive_options *options;
    struct redrive_result *result;
    struct redrive_client client;
    struct routed_topic source; /* the dead letter topic */
    struct redrive_target target;
    struct selection selection;
    int64_t group;
    int64_t deadline_us;   /* 0: the first item is still to come */
    int64_t next_batch_us; /* by the rate limit */

    int32_t partition; /* of the source */
    struct redrive_progress progress;
    bool has_unstored_progress; /* the next commit takes it along, which saves the brokers a sync */

    struct record_batch_builder *builder;
    struct memory_claim claim; /* for the builder's first record, which may be large */
    size_t claimed_bytes;
    size_t batch_bytes_max;
    bool needs_compression; /* the next record alone was too large */
};

static bool store_redrive_progress(struct redrive *run)
{
    run->has_unstored_progress = false;
    return progress_store(&run->client, run->source.name, run->partition, &run->progress);
}

static bool flush_redrive_progress(struct redrive *run)
{
    return !run->has_unstored_progress || store_redrive_progress(run);
}

static void clear_pending_batch(struct redrive *run, bool is_dealt_with)
{
    if (is_dealt_with)
        progress_advance(&run->progress, run->progress.pending.group, run->progress.pending.end);
    run->progress.pending = (struct pending_batch){0};
    run->has_unstored_progress = true;
}

static bool end_pending_batch(struct redrive *run, bool is_dealt_with)
{
    clear_pending_batch(run, is_dealt_with);
    return store_redrive_progress(run);
}

static bool fail_at_missing_original(struct redrive *run, const struct dead_letter *origin)
{
    run->result->remedy = REMEDY_SKIP_MISSING;
    return redrive_fail(&run->client, KAFKA_NONE,
                        "%.*s %d no longer has offset %" PRId64
                        ", and its dead letter is not a copy. If penstock.ttl.ms hides the record, raise "
                        "that setting. If it is deleted",
                        STR_FORMAT(origin->topic), origin->partition, origin->offset);
}

static bool fail_to_send_back(struct redrive *run, const struct pending_batch *batch, enum kafka_error error)
{
    return redrive_fail(&run->client, error, "cannot send offset %" PRId64 " of %.*s %d back to %.*s %d",
                        progress_position(&run->progress, batch->group), STR_FORMAT(run->source.name),
                        run->partition, STR_FORMAT(run->target.topic.name), (int)batch->partition);
}

/* ---- building batches ---- */

/* The topic may have been created again with fewer partitions. */
static int32_t target_partition_of(const struct redrive *run, const struct redrive_item *item)
{
    return item->origin.partition % run->target.topic.partition_count;
}

static bool begin_redriven_batch(struct redrive *run, const struct redrive_item *first, size_t size_max)
{
    const struct record *record = first->record;
    size_t bytes = record->key.length + record->value.length + record->raw_headers.length;
    struct record_batch_settings settings = {
        .codec = (enum compress_codec)(first->batch->attributes & RECORD_BATCH_CODEC_MASK),
        .compress_level = COMPRESS_LEVEL_DEFAULT,
        .leader_epoch = -1,
        .size_max = size_max};

    if (run->needs_compression) {
        settings.codec = COMPRESS_GZIP; /* every client reads it */
    } else if (run->options->has_codec) {
        settings.codec = run->options->codec;
        settings.compress_level = run->options->compress_level;
    }
    if (bytes > run->claimed_bytes && memory_claim_set(&run->claim, &run->claimed_bytes, bytes) != PST_OK)
        return redrive_out_of_memory(&run->client);
    record_batch_builder_reset(run->builder, &settings);
    return true;
}

/* Returns PST_FULL if the batch is full, and PST_CLOSED after a failure. */
static enum pst_status add_redriven_record(struct redrive *run, const struct redrive_item *item)
{
    const struct header_changes changes = {.is_dropped = is_dead_letter_header};
    struct record record = *item->record;
    enum pst_status status;

    record.timestamp_ms = clock_wall_ms(run->client.host->clock);
    status = record_batch_builder_copy(run->builder, &record, &changes);
    if (status == PST_OK)
        return selection_pass(&run->selection, item) ? PST_OK : PST_CLOSED;
    if (status == PST_FULL && record_batch_builder_count(run->builder) > 0)
        return PST_FULL;
    redrive_out_of_memory(&run->client);
    return PST_CLOSED;
}

static int64_t records_allowed_in_batch(const struct redrive *run)
{
    int64_t count = BATCH_RECORDS;

    if (run->options->rate > 0)
        count = min_i64(count, max_i64(run->options->rate / BATCHES_PER_SECOND, 1));
    if (run->options->count_max > 0)
        count = min_i64(count, run->options->count_max - run->result->sent);
    return count;
}

/* An item that is skipped or filtered out ends the batch, so a later run can build it again without knowing
 * the duplicates or the filter. */
static bool fill_redriven_batch(struct redrive *run, struct redrive_item item, struct pending_batch *ret)
{
    enum pst_status status;

    *ret = (struct pending_batch){.group = run->group, .partition = target_partition_of(run, &item)};
    if (!begin_redriven_batch(run, &item, run->batch_bytes_max))
        return false;
    while ((status = add_redriven_record(run, &item)) == PST_OK) {
        ret->end = item.offset + 1;
        if (record_batch_builder_count(run->builder) >= records_allowed_in_batch(run) ||
            redrive_now_us(&run->client) > run->deadline_us) /* each original may take a request */
            break;
        status = selection_peek(&run->selection, &item);
        if (status != PST_OK || item.state != REDRIVE_READY || run->selection.group != run->group ||
            target_partition_of(run, &item) != ret->partition)
            break;
    }
    return status != PST_CLOSED;
}

/* ---- the batch of an interrupted run ---- */

/* Ends the run before this offset of the current partition. */
static bool stop_redrive_at(struct redrive *run, int64_t offset)
{
    for (int32_t i = run->partition; run->options->is_dry_run && i < run->result->plan.partition_count; i++)
        run->result->plan.partitions[i].end = i == run->partition ? offset : 0;
    run->result->has_more = store_redrive_progress(run);
    return false;
}

static bool rebuild_pending_batch(struct redrive *run, int32_t *ret_count)
{
    const struct pending_batch *batch = &run->progress.pending;
    const struct redrive_host *host = run->client.host;
    struct redrive_item item;
    enum pst_status status;

    *ret_count = 0;
    selection_begin(&run->selection, run->partition, batch->group, batch->end);
    while ((status = selection_peek(&run->selection, &item)) == PST_OK) {
        if (run->options->is_dry_run && !run->options->discards && host->show != NULL &&
            !host->show(host->arg, &item))
            return stop_redrive_at(run, 0);
        if (item.state == REDRIVE_READY) {
            if ((*ret_count)++ == 0 && !begin_redriven_batch(run, &item, 2 * (size_t)BATCH_BYTES))
                return false;
            if (add_redriven_record(run, &item) != PST_OK)
                return redrive_out_of_memory(&run->client);
        } else if (!run->options->skips_missing && !run->options->is_dry_run) {
            return fail_at_missing_original(run, &item.origin);
        } else if (!selection_pass(&run->selection, &item)) {
            return false;
        }
    }
    return status == PST_EOF;
}

/* The earlier run's request may still be on its way, so the batch keeps its producer id and sequence, and
 * cannot be split. A dry run only counts it. */
static bool resend_pending_batch(struct redrive *run, enum batch_arrival *ret)
{
    const struct pending_batch *batch = &run->progress.pending;
    struct append_outcome outcome = {0};
    int64_t allowed = run->options->count_max > 0 ? run->options->count_max - run->result->sent : INT64_MAX;
    int32_t count;

    if (allowed == 0)
        return stop_redrive_at(run, 0);
    if (!rebuild_pending_batch(run, &count))
        return false;
    if (count > allowed) {
        run->result->remedy = REMEDY_COUNT;
        return redrive_fail(
            &run->client, KAFKA_NONE,
            "an interrupted redrive has left %d dead letters of %.*s %d that can only be sent "
            "together: give a count of at least %" PRId64,
            count, STR_FORMAT(run->source.name), run->partition,
            count + (run->options->is_dry_run ? run->result->sent : 0));
    }
    if (count > 0 && !run->options->is_dry_run)
        outcome = target_append(&run->target, batch, run->builder);
    if (outcome.error == KAFKA_NONE) {
        run->result->sent += count;
        *ret = ARRIVAL_FOUND;
        return true;
    }
    if (!outcome.is_refused ||
        outcome.error == KAFKA_TOPIC_AUTHORIZATION_FAILED) /* the other user may be allowed */
        return fail_to_send_back(run, batch, outcome.error);
    return target_search_batch(&run->target, batch, ret);
}

static bool settle_pending_batch(struct redrive *run)
{
    const struct pending_batch *batch = &run->progress.pending;
    enum batch_arrival arrival;

    if (!target_search_batch(&run->target, batch, &arrival))
        return false;
    if (arrival == ARRIVAL_ABSENT && !run->options->only_lists && !resend_pending_batch(run, &arrival))
        return false;
    if (arrival != ARRIVAL_UNKNOWN)
        return end_pending_batch(run, arrival == ARRIVAL_FOUND);
    if (run->options->doubt != REDRIVE_DOUBT_STOP)
        return end_pending_batch(run, run->options->doubt == REDRIVE_DOUBT_SKIP);
    run->result->remedy = REMEDY_DOUBT;
    return redrive_fail(&run->client, KAFKA_NONE,
                        "an interrupted redrive was sending offsets %" PRId64 " to %" PRId64
                        " of %.*s %d, and %.*s no longer shows whether they arrived",
                        progress_position(&run->progress, batch->group), batch->end - 1,
                        STR_FORMAT(run->source.name), run->partition, STR_FORMAT(run->target.topic.name));
}

/* ---- new batches ---- */

/* Goes back to try half of the bytes, or one record with compression. Returns false if that cannot help. */
static bool shrink_redriven_batch(struct redrive *run, int32_t count, enum kafka_error error)
{
    bool is_too_large = error == KAFKA_MESSAGE_TOO_LARGE || error == KAFKA_RECORD_LIST_TOO_LARGE;

    if (count > 1 && (is_too_large || error == KAFKA_INVALID_RECORD))
        run->batch_bytes_max = record_batch_builder_size(run->builder) / 2;
    else if (is_too_large && !run->needs_compression)
        run->needs_compression = true;
    else
        return false;
    selection_rewind(&run->selection, run->group);
    return true;
}

static bool await_redrive_rate(struct redrive *run, int32_t count)
{
    int64_t now_us = redrive_now_us(&run->client);
    int64_t due_us = max_i64(run->next_batch_us, now_us);

    if (run->options->rate > 0)
        run->next_batch_us = due_us + count * INT64_C(1000000) / run->options->rate;
    if (due_us > now_us && !flush_redrive_progress(run))
        return false;
    return progress_group_wait(&run->client, max_i64(due_us - redrive_now_us(&run->client), 0));
}

static bool send_redriven_batch(struct redrive *run, const struct redrive_item *first)
{
    struct append_outcome outcome;
    struct pending_batch batch;
    int32_t count;

    if (!fill_redriven_batch(run, *first, &batch))
        return false;
    count = record_batch_builder_count(run->builder);
    if (!await_redrive_rate(run, count) || !target_identify_batch(&run->target, count, &batch))
        return false;
    run->progress.pending = batch;
    if (!store_redrive_progress(run))
        return false;
    outcome = target_append(&run->target, &batch, run->builder);
    if (outcome.error == KAFKA_NONE) {
        run->result->sent += count;
        run->needs_compression = false;
        run->next_batch_us =
            max_i64(run->next_batch_us, redrive_now_us(&run->client) + outcome.throttle_ms * INT64_C(1000));
        clear_pending_batch(run, true);
        return true;
    }
    if (!outcome.is_refused || outcome.was_retried) /* the next run finds out whether it has arrived */
        return fail_to_send_back(run, &batch, outcome.error);
    if (!end_pending_batch(run, false))
        return false;
    return shrink_redriven_batch(run, count, outcome.error) || fail_to_send_back(run, &batch, outcome.error);
}

/* ---- partitions ---- */

static bool has_reached_redrive_limit(struct redrive *run)
{
    const struct redrive_options *options = run->options;
    int64_t now_us = redrive_now_us(&run->client);

    if (run->deadline_us == 0)
        run->deadline_us = options->duration_ms > 0 ? now_us + options->duration_ms * 1000 : INT64_MAX;
    return max_i64(now_us, run->next_batch_us) > run->deadline_us ||
           (options->count_max > 0 && run->result->sent >= options->count_max);
}

static bool require_room_for_run(struct redrive *run)
{
    int64_t first = progress_first_of_run(run->group);

    if (run->options->only_lists || progress_has_room(&run->progress, run->group))
        return true;
    return redrive_fail(&run->client, KAFKA_NONE,
                        "the progress has no room for the dead letter %d:%" PRId64
                        ", because too many dead letters that stay lie between those that are dealt with. "
                        "First redrive or discard all older ones, which the condition \"partition = %d and "
                        "offset < %" PRId64 "\" chooses",
                        run->partition, first, run->partition, first);
}

static bool handle_redrive_item(struct redrive *run, const struct redrive_item *item)
{
    const struct redrive_host *host = run->client.host;
    bool is_dry_run = run->options->is_dry_run;

    if (run->group != run->selection.group) {
        progress_advance(&run->progress, run->group, run->selection.former_end);
        run->group = run->selection.group;
    }
    progress_advance(&run->progress, run->group, item->offset);
    if (has_reached_redrive_limit(run) || (is_dry_run && host->show != NULL && !host->show(host->arg, item)))
        return stop_redrive_at(run, item->offset);
    if (progress_key_is_run(run->group) && !require_room_for_run(run))
        return false;
    if (run->options->discards)
        run->result->discarded += item->state != REDRIVE_DUPLICATE;
    else if (is_dry_run)
        run->result->sent += item->state == REDRIVE_READY;
    else if (item->state == REDRIVE_READY)
        return send_redriven_batch(run, item);
    else if (item->state == REDRIVE_MISSING && !run->options->skips_missing)
        return store_redrive_progress(run) && fail_at_missing_original(run, &item->origin);
    return selection_pass(&run->selection, item);
}

static bool resume_redrive_partition(struct redrive *run, int64_t end)
{
    struct redrive_client *client = &run->client;
    int64_t furthest;

    if (!progress_load(client, &run->source, run->partition, &run->progress))
        return false;
    run->result->plan.partitions[run->partition].progress = progress_furthest(&run->progress);
    furthest = max_i64(progress_furthest(&run->progress), run->progress.pending.end);
    if (furthest > end &&
        !redrive_find_bound(client, &run->source, run->partition, BOUND_HIGH_WATERMARK, &end))
        return false;
    if (furthest > end)
        return redrive_fail(client, KAFKA_NONE,
                            "the progress lies beyond the end of %.*s %d: reset the offset of the group %.*s "
                            "there to the first dead letter that is not sent back",
                            STR_FORMAT(run->source.name), run->partition, STR_FORMAT(client->group));
    if (run->progress.pending.end > 0 && !settle_pending_batch(run))
        return false;
    return progress_has_room(&run->progress, run->group) ||
           redrive_fail(
               client, KAFKA_NONE,
               "%u share groups already have a progress of their own, and there is no room for another: "
               "redrive all groups once",
               run->progress.ahead_count);
}

/* Deals with the dead letters of run->group below `end`, for which the selection has begun. */
static bool redrive_selection(struct redrive *run, int64_t end)
{
    struct redrive_item item;
    enum pst_status status;

    while ((status = selection_peek(&run->selection, &item)) == PST_OK) {
        if (!handle_redrive_item(run, &item))
            return false;
    }
    if (status != PST_EOF)
        return false;
    progress_advance(&run->progress, run->group,
                     run->selection.is_between_runs ? run->selection.former_end : end);
    run->has_unstored_progress = true;
    return true;
}

static bool redrive_chosen_run(struct redrive *run, int64_t first, int64_t end)
{
    run->group = progress_key_of_run(first);
    if (!require_room_for_run(run))
        return false;
    selection_begin(&run->selection, run->partition, run->group, end);
    return redrive_selection(run, end);
}

static bool redrive_chosen(struct redrive *run, int64_t end)
{
    const struct letter_position *at = run->options->chosen, *last = at + run->options->chosen_count - 1;
    int64_t start = -1;

    for (; at <= last; at++) {
        int64_t first = at->offset;

        if (at->partition != run->partition || first >= end)
            continue;
        run->group = ALL_SHARE_GROUPS;
        if (start < 0 &&
            (!resume_redrive_partition(run, end) ||
             !redrive_find_bound(&run->client, &run->source, run->partition, BOUND_START, &start)))
            return false;
        progress_advance(&run->progress, ALL_SHARE_GROUPS,
                         start); /* frees the runs that retention has passed */
        while (at < last && at[1].partition == at->partition && at[1].offset <= at->offset + 1)
            at++;
        if (!redrive_chosen_run(run, first, min_i64(at->offset + 1, end)))
            return false;
    }
    return true;
}

static bool redrive_partition(struct redrive *run, int64_t end)
{
    const struct letter_position *after = run->options->is_dry_run ? run->options->after : NULL;
    struct str share_group = run->options->share_group;

    if (run->options->chosen_count > 0)
        return redrive_chosen(run, end);
    if ((after != NULL && run->partition < after->partition) || (run->options->plan != NULL && end == 0))
        return true;
    run->group = str_is_null(share_group) ? ALL_SHARE_GROUPS : progress_key_of(share_group);
    if (!resume_redrive_partition(run, end))
        return false;
    if (after != NULL && run->partition == after->partition)
        progress_advance(&run->progress, run->group, min_i64(after->offset + 1, end));
    selection_begin(&run->selection, run->partition, run->group, end);
    run->selection.filter = run->options->filter;
    return selection_recall(&run->selection) && redrive_selection(run, end);
}

static bool check_chosen_positions(struct redrive *run, const struct planned_range *ranges)
{
    for (size_t i = 0; i < run->options->chosen_count; i++) {
        const struct letter_position *at = &run->options->chosen[i];

        if (at->partition >= run->source.partition_count || at->offset >= ranges[at->partition].end)
            return redrive_fail(&run->client, KAFKA_NONE, "%.*s has no dead letter at %d:%" PRId64,
                                STR_FORMAT(run->source.name), at->partition, at->offset);
    }
    return true;
}

static bool refuse_redrive_plan(struct redrive *run, const char *change)
{
    run->result->remedy = REMEDY_NEW_PLAN;
    return redrive_fail(&run->client, KAFKA_NONE, "%.*s %s since the plan was made",
                        STR_FORMAT(run->source.name), change);
}

/* Narrows `ranges`, which have the present ends, to the plan. */
static bool adopt_redrive_plan(struct redrive *run, const struct redrive_plan *plan,
                               struct planned_range *ranges)
{
    if (!uuid_equal(&plan->topic_id, &run->source.id) || plan->partition_count > run->source.partition_count)
        return refuse_redrive_plan(run, "was created again");
    for (int32_t i = 0; i < run->source.partition_count; i++) {
        const struct planned_range planned =
            i < plan->partition_count ? plan->partitions[i] : (struct planned_range){0};

        if (planned.end > ranges[i].end)
            return refuse_redrive_plan(run, "has lost dead letters");
        if (planned.progress > 0 && !progress_load(&run->client, &run->source, i, &run->progress))
            return false;
        if (planned.progress > 0 && progress_furthest(&run->progress) < planned.progress)
            return refuse_redrive_plan(run, "has had its progress reset");
        ranges[i] = planned;
    }
    return true;
}

/* Makes a dry run, so that a filter which fails, or leaves out other dead letters than in the plan, changes
 * nothing. */
static bool rehearse_filter(struct redrive *run)
{
    const struct redrive_host *host = run->client.host;
    const struct redrive_host quiet = {host->clock, host->sender, run->client.base.arena};
    struct redrive_options options = *run->options;
    int64_t planned = options.plan != NULL ? options.plan->left_out : 0;
    struct redrive_plan plan = run->result->plan;
    struct redrive_result trial = {0};

    options.plan = &plan;
    options.is_dry_run = true;
    options.duration_ms = 0;
    if (planned != 0)
        options.count_max = 0;
    if (options.filter != NULL && !redrive_run(&quiet, &options, &trial)) {
        run->result->remedy = trial.remedy;
        redrive_fail(&run->client, KAFKA_NONE, "nothing was changed: %s", trial.problem);
        run->result->error = trial.error;
        return false;
    }
    if (trial.has_more && !progress_group_wait(&run->client, 0)) /* the host may have stopped the dry run */
        return false;
    run->result->plan.left_out = planned;
    return planned == 0 || planned == trial.plan.left_out ||
           refuse_redrive_plan(run, "has other dead letters that the condition leaves out");
}

/* If a run ends early, this stores what it has done. An earlier failure remains the one that is reported. */
static void store_last_progress(struct redrive *run)
{
    const struct redrive_result before = *run->result;

    if (flush_redrive_progress(run))
        return;
    if (!before.has_more)
        *run->result = before;
    run->result->has_more = false;
}

/* Takes all ends first, so that a record that fails again during the run is not sent again. */
static bool redrive_partitions(struct redrive *run)
{
    int32_t count = run->source.partition_count;
    struct arena *arena = run->client.host->arena != NULL ? run->client.host->arena : run->client.base.arena;
    struct planned_range *ranges = arena_array(arena, (size_t)count, sizeof *ranges);

    if (ranges == NULL)
        return redrive_out_of_memory(&run->client);
    for (int32_t i = 0; i < count; i++) {
        if (!redrive_find_bound(&run->client, &run->source, i, BOUND_LAST_STABLE, &ranges[i].end))
            return false;
    }
    if (!check_chosen_positions(run, ranges) ||
        (run->options->plan != NULL && !adopt_redrive_plan(run, run->options->plan, ranges)))
        return false;
    run->result->plan = (struct redrive_plan){run->source.id, count, ranges};
    if (!target_open(&run->target, &run->client,
                     run->options->topic)) /* it has every partition that they name */
        return false;
    if (!run->options->is_dry_run &&
        (!rehearse_filter(run) || !progress_group_join(&run->client, run->options->discards)))
        return false;
    for (run->partition = 0; run->partition < count; run->partition++) {
        if (!redrive_partition(run, ranges[run->partition].end) || !flush_redrive_progress(run)) {
            store_last_progress(run);
            return false;
        }
    }
    return true;
}

static bool open_redrive(struct redrive *run)
{
    const struct redrive_options *options = run->options;
    struct redrive_client *client = &run->client;

    run->builder = record_batch_builder_new();
    if (!blocking_client_init(&client->base, client->host->sender, client->host->clock) ||
        run->builder == NULL)
        return redrive_out_of_memory(client);
    client->group = options->progress_group;
    if (str_is_null(client->group))
        client->group =
            str_of(arena_printf(client->base.arena, REDRIVE_GROUP_PREFIX "%.*s:%.*s",
                                STR_FORMAT(options->dead_letter_topic), STR_FORMAT(options->topic)));
    if (str_is_null(client->group))
        return redrive_out_of_memory(client);
    run->selection = (struct selection){.cursor = {.client = client,
                                                   .topic = &run->source,
                                                   .reads_committed = true,
                                                   .fetch_bytes = FETCH_BYTES},
                                        .target = &run->target,
                                        .progress = &run->progress};
    return redrive_topic_open(client, options->dead_letter_topic, &run->source);
}

bool redrive_run(const struct redrive_host *host, const struct redrive_options *options,
                 struct redrive_result *ret)
{
    struct redrive run = {.options = options,
                          .result = ret,
                          .client = {.host = host, .result = ret},
                          .batch_bytes_max = BATCH_BYTES};
    bool is_complete;

    *ret = (struct redrive_result){0};
    is_complete = open_redrive(&run) && redrive_partitions(&run);
    progress_group_leave(&run.client);
    selection_free(&run.selection);
    progress_free(&run.progress);
    fetch_cursor_free(&run.target.cursor);
    record_batch_builder_free(run.builder);
    memory_claim_drop(&run.claim, &run.claimed_bytes);
    blocking_client_free(&run.client.base);
    if (options->is_dry_run && options->filter != NULL)
        ret->plan.left_out = run.selection.left_out | 1;
    if (host->arena == NULL)
        ret->plan = (struct redrive_plan){0};
    return is_complete || ret->has_more;
}

const char *redrive_describe_done(const struct redrive_options *options, const struct redrive_result *result,
                                  char to[REDRIVE_DONE_BYTES])
{
    if (options->is_dry_run || result->sent + result->discarded == 0)
        return NULL;
    if (options->discards)
        snprintf(to, REDRIVE_DONE_BYTES, "had discarded %" PRId64, result->discarded);
    else
        snprintf(to, REDRIVE_DONE_BYTES, "had sent %" PRId64 " back", result->sent);
    return to;
}

void redrive_put_left_out(const struct redrive_options *options, const struct redrive_result *result,
                          struct buf *to)
{
    if (options->filter == NULL)
        return;
    json_put_number(to, "unmatched", result->unmatched);
    json_put_number(to, "untested", result->untested);
}

bool redrive_doubt_parse(struct str text, enum redrive_doubt *ret)
{
    static const char *const names[] = {
        [REDRIVE_DOUBT_STOP] = "stop", [REDRIVE_DOUBT_SEND] = "send", [REDRIVE_DOUBT_SKIP] = "skip"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (str_equal_text(text, names[i])) {
            *ret = (enum redrive_doubt)i;
            return true;
        }
    }
    return false;
}

/* The console writes every record's position with a slash. */
static const char *find_position_separator(struct str text)
{
    for (size_t i = 0; i < text.length; i++)
        if (text.at[i] == ':' || text.at[i] == '/')
            return text.at + i;
    return NULL;
}

bool letter_position_parse(struct str text, struct letter_position *ret)
{
    const char *separator = find_position_separator(text);
    size_t length = separator == NULL ? 0 : (size_t)(separator - text.at);
    int64_t partition;

    if (separator == NULL || !str_parse_i64(str_of_bytes(text.at, length), &partition) ||
        !str_parse_i64(str_of_bytes(separator + 1, text.length - length - 1), &ret->offset))
        return false;
    ret->partition = (int32_t)clamp_i64(partition, -1, INT32_MAX);
    return partition >= 0 && partition <= INT32_MAX && ret->offset >= 0 && ret->offset < INT64_MAX / 4;
}

struct str letter_position_format(const struct redrive_item *item, char to[LETTER_POSITION_BYTES])
{
    snprintf(to, LETTER_POSITION_BYTES, "%u:%" PRIu64, (unsigned)item->partition, (uint64_t)item->offset);
    return str_of(to);
}

static int compare_letter_positions(const void *a, const void *b)
{
    const struct letter_position *left = a, *right = b;

    if (left->partition != right->partition)
        return left->partition < right->partition ? -1 : 1;
    return (left->offset > right->offset) - (left->offset < right->offset);
}

void letter_positions_sort(struct letter_position *positions, size_t count)
{
    if (count > 1)
        qsort(positions, count, sizeof *positions, compare_letter_positions);
}

const char *redrive_state_name(enum redrive_state state)
{
    static const char *const names[] = {
        [REDRIVE_READY] = "ready", [REDRIVE_DUPLICATE] = "duplicate", [REDRIVE_MISSING] = "missing"};

    return names[state];
}

void redrive_item_put(const struct redrive_item *item, struct buf *to)
{
    json_put_number(to, "partition", item->partition);
    json_put_number(to, "offset", item->offset);
    json_put_known(to, "time_ms", item->time_ms);
    json_put_text(to, "state", str_of(redrive_state_name(item->state)));
    json_put_text(to, "share_group", item->origin.group);
    json_put_number(to, "original_partition", item->origin.partition);
    json_put_number(to, "original_offset", item->origin.offset);
    json_put_known(to, "deliveries", item->origin.delivery_count);
    json_put_text(to, "reason", item->origin.message);
    json_put_text(to, "worker_reason", item->origin.reason);
}
