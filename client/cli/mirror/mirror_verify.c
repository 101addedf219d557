/* penstock mirror verify. It reads both clusters as a client, so it relies on nothing that the
 * mirror says. */
#include "client/cli/mirror/mirror_command.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/mirror/side_reader.h"
#include "client/cli/mirror/topic_stages.h"
#include "common/minmax.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <unistd.h>

#define PROGRESS_PER_PARTITION 1000
#define COPY_WAIT_US           10000000
#define COPY_POLL_US           20000

struct verification {
    struct cli *cli;
    struct cli source;
    struct cli_progress progress;
    uint64_t partition_count;
    uint64_t partitions_done;
    uint64_t batches;
    uint64_t bytes;
    uint64_t incomplete_count; /* of partitions without a difference */
    bool has_waited_in_vain;   /* the command then waits for no other partition */
};

struct partition_check {
    struct side_reader readers[SIDE_COUNT];
    struct comparison comparison;
    int64_t from; /* the compared offsets */
    int64_t to;   /* exclusive */
    int64_t batches;
    int64_t uncopied;        /* the source's offsets above the copy's end */
    bool lacks_end;          /* the copy has not reached the end that the source had at first */
    enum mirror_side failed; /* the side that could not be read, or SIDE_COUNT */
};

static bool find_side_bounds(struct partition_check *check, enum mirror_side side)
{
    if (!side_reader_find_bounds(&check->readers[side]))
        check->failed = side;
    return check->failed == SIDE_COUNT;
}

/* `done` is the share of the current partition. */
static void show_verify_progress(struct verification *run, double done)
{
    cli_progress_show(&run->progress, run->batches, run->bytes,
                      (uint64_t)(((double)run->partitions_done + done) * PROGRESS_PER_PARTITION),
                      run->partition_count * PROGRESS_PER_PARTITION);
}

/* A running mirror is always a little behind, so the copy gets some time to reach the source's
 * present end. */
static bool await_source_end(struct verification *run, struct partition_check *check, bool is_promoted)
{
    int64_t deadline_us = is_promoted || run->has_waited_in_vain ? 0 : cli_now_us() + COPY_WAIT_US;

    if (!find_side_bounds(check, SIDE_SOURCE))
        return false;
    while (find_side_bounds(check, SIDE_COPY)) {
        check->lacks_end = check->readers[SIDE_COPY].end < check->readers[SIDE_SOURCE].end;
        if (!check->lacks_end || cli_now_us() >= deadline_us) {
            run->has_waited_in_vain |= check->lacks_end && !is_promoted;
            return true;
        }
        show_verify_progress(run, 0);
        usleep(COPY_POLL_US);
    }
    return false;
}

/* The source's end is read last, so that a copy that runs cannot be above it. */
static bool find_compared_range(struct verification *run, struct partition_check *check, bool is_promoted)
{
    const struct side_reader *source = &check->readers[SIDE_SOURCE], *copy = &check->readers[SIDE_COPY];

    if (!await_source_end(run, check, is_promoted) || !find_side_bounds(check, SIDE_SOURCE))
        return false;
    check->to = min_i64(source->end, copy->end);
    check->from = min_i64(max_i64(source->start, copy->start), check->to);
    check->uncopied = max_i64(source->end - copy->end, 0);
    return true;
}

/* Compares the batches that begin first at or after *offset, and moves it past them. */
static bool compare_next_batches(struct verification *run, struct partition_check *check, int64_t *offset)
{
    const struct stored_batch *batches[SIDE_COUNT] = {0}, *first = NULL;

    for (enum mirror_side side = 0; side < SIDE_COUNT; side++) {
        struct side_reader *reader = &check->readers[side];

        switch (side_reader_seek(reader, *offset, check->to)) {
        case BATCH_FOUND:
            batches[side] = &reader->batch;
            if (first == NULL || reader->batch.info.base_offset < first->info.base_offset)
                first = &reader->batch;
            break;
        case BATCH_NONE:
            break;
        case BATCH_DELETED:
            comparison_clear(&check->comparison);
            *offset = check->from = min_i64(reader->start, check->to);
            check->batches = 0;
            return true;
        case BATCH_FAILED:
            check->failed = side;
            return false;
        }
    }
    if (first == NULL) {
        *offset = check->to;
        return true;
    }
    for (enum mirror_side side = 0; side < SIDE_COUNT; side++) {
        if (batches[side] == NULL || batches[side]->info.base_offset == first->info.base_offset)
            continue;
        if (batches[side]->info.base_offset <= first->info.last_offset) {
            check->comparison.difference = "the batches begin at different offsets";
            check->comparison.difference_offset = first->info.base_offset;
            return false;
        }
        batches[side] = NULL;
    }
    *offset = first->info.last_offset + 1;
    check->batches++;
    run->batches++;
    run->bytes += first->info.size_bytes;
    return comparison_add(&check->comparison, batches);
}

/* The record that has replaced a missing one may be above the compared range, and newer than the command. */
static bool read_later_batches(struct partition_check *check, enum mirror_side side)
{
    struct side_reader *reader = &check->readers[side];
    int64_t offset = check->to;

    if (comparison_needs_more(&check->comparison) && !side_reader_find_bounds(reader))
        check->failed = side;
    while (check->failed == SIDE_COUNT && comparison_needs_more(&check->comparison)) {
        switch (side_reader_seek(reader, offset, reader->end)) {
        case BATCH_FOUND:
            if (!comparison_add_later(&check->comparison, side, &reader->batch))
                return false;
            offset = reader->batch.info.last_offset + 1;
            break;
        case BATCH_NONE:
            return true;
        case BATCH_DELETED:
            comparison_clear(&check->comparison);
            check->from = check->to;
            check->batches = 0;
            break;
        case BATCH_FAILED:
            check->failed = side;
            break;
        }
    }
    return check->failed == SIDE_COUNT;
}

static void compare_partition(struct verification *run, struct partition_check *check, bool is_promoted)
{
    bool has_own_end;

    if (!find_compared_range(run, check, is_promoted))
        return;
    has_own_end = check->readers[SIDE_COPY].end > check->to && !is_promoted;
    for (int64_t offset = check->from; offset < check->to;) {
        show_verify_progress(run, (double)(offset - check->from) / (double)(check->to - check->from));
        if (!compare_next_batches(run, check, &offset))
            return;
    }
    if (!read_later_batches(check, SIDE_SOURCE) || !read_later_batches(check, SIDE_COPY))
        return;
    comparison_finish(&check->comparison);
    if (has_own_end && check->comparison.difference == NULL) {
        check->comparison.difference = "the source ends here, and the copy goes on";
        check->comparison.difference_offset = check->to;
    }
}

/* Retention removes old records at different times on the two sides. So the copy may start later than the
 * source, but it must have some of the source's records. */
static bool is_copy_incomplete(const struct partition_check *check)
{
    return check->lacks_end || (check->from == check->to && check->readers[SIDE_SOURCE].start < check->to);
}

static void print_check_json(const struct partition_check *check)
{
    const struct comparison *comparison = &check->comparison;
    struct buf *json = json_line_begin();

    json_put_text(json, "topic", str_of(check->readers[SIDE_COPY].topic));
    json_put_number(json, "partition", check->readers[SIDE_COPY].partition);
    json_put_bool(json, "equal", comparison->difference == NULL && !is_copy_incomplete(check));
    json_put_number(json, "first_offset", check->from);
    json_put_number(json, "end_offset", check->to);
    json_put_number(json, "batches", check->batches);
    json_put_number(json, "not_copied", check->uncopied);
    if (comparison->difference != NULL) {
        json_put_number(json, "difference_offset", comparison->difference_offset);
        json_put_text(json, "difference", str_of(comparison->difference));
    }
    json_line_end(stdout);
}

static void print_check_line(const struct partition_check *check)
{
    const struct side_reader *copy = &check->readers[SIDE_COPY];
    int64_t source_start = check->readers[SIDE_SOURCE].start;

    cli_printf(stdout, "%s-%" PRId32 ": ", copy->topic, copy->partition);
    if (check->comparison.difference != NULL) {
        printf("DIFFERENT at offset %" PRId64 ": %s\n", check->comparison.difference_offset,
               check->comparison.difference);
        return;
    }
    if (is_copy_incomplete(check))
        fputs("INCOMPLETE: ", stdout);
    if (check->from == check->to)
        fputs("no offsets to compare", stdout);
    else
        printf("equal from offset %" PRId64 " to %" PRId64, check->from, check->to - 1);
    if (source_start < check->from)
        printf("; %" PRId64 " older at the source", check->from - source_start);
    if (check->uncopied > 0)
        printf("; %" PRId64 " more at the source", check->uncopied);
    putchar('\n');
}

/* Returns whether the partition was compared, and has no difference. */
static bool report_partition_check(struct verification *run, const struct partition_check *check)
{
    const struct side_reader *copy = &check->readers[SIDE_COPY];

    cli_progress_end(&run->progress);
    if (check->failed != SIDE_COUNT) {
        const struct pst_error *error = &check->readers[check->failed].error;

        cli_error(run->cli, "%s-%" PRId32 " was not compared: %s: %s", copy->topic, copy->partition,
                  check->failed == SIDE_SOURCE ? "at the source" : "in this cluster", error->text);
        return false;
    }
    if (check->comparison.is_out_of_memory) {
        cli_error(run->cli, "%s-%" PRId32 " was not compared: out of memory", copy->topic, copy->partition);
        return false;
    }
    run->incomplete_count += check->comparison.difference == NULL && is_copy_incomplete(check);
    if (run->cli->json)
        print_check_json(check);
    else if (!run->cli->quiet || check->comparison.difference != NULL || is_copy_incomplete(check))
        print_check_line(check);
    return check->comparison.difference == NULL;
}

static bool verify_partitions(struct verification *run, const struct pst_topic_info *original,
                              const struct topic_stage *topic)
{
    const struct pst_topic_info *copy = topic->info;
    bool is_promoted = topic->setting.stage != MIRROR_STAGE_COPYING; /* it may have records of its own */
    bool are_equal = true;

    for (size_t i = 0; i < copy->partition_count && i < original->partition_count; i++) {
        struct partition_check check = {.readers[SIDE_SOURCE] = {.client = run->source.client,
                                                                 .topic = copy->name,
                                                                 .partition = (int32_t)i,
                                                                 .leader = original->partitions[i].leader},
                                        .readers[SIDE_COPY] = {.client = run->cli->client,
                                                               .topic = copy->name,
                                                               .partition = (int32_t)i,
                                                               .leader = copy->partitions[i].leader},
                                        .comparison.is_compacted = topic->is_compacted,
                                        .failed = SIDE_COUNT};

        compare_partition(run, &check, is_promoted);
        are_equal &= report_partition_check(run, &check);
        run->partitions_done++;
        side_reader_close(&check.readers[SIDE_SOURCE]);
        side_reader_close(&check.readers[SIDE_COPY]);
        comparison_clear(&check.comparison);
    }
    if (original->partition_count > copy->partition_count ||
        (original->partition_count < copy->partition_count && !is_promoted)) {
        cli_error(run->cli, "%s has %zu partitions at the source, and %zu here", copy->name,
                  original->partition_count, copy->partition_count);
        return false;
    }
    return are_equal;
}

static bool verify_topic(struct verification *run, const struct topic_stage *topic)
{
    const struct pst_topic_info *copy = topic->info;
    const struct pst_topics *originals;
    struct pst_error error;
    bool is_equal = false;
    pst_err_t code;

    if (pst_describe_topics(run->source.client, &copy->name, 1, CLI_TIMEOUT_MS, &originals, &error) != 0) {
        cli_error(run->cli, "%s was not compared: at the source: %s", copy->name, error.text);
        return false;
    }
    code = originals->count == 0 ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : originals->topics[0].code;
    if (code == 0)
        is_equal = verify_partitions(run, &originals->topics[0], topic);
    else
        cli_error(run->cli, "%s was not compared: at the source: %s", copy->name, pst_err_text(code));
    pst_result_free(originals);
    return is_equal;
}

static int verify_topics(struct verification *run, const struct topic_stages *topics)
{
    bool are_named = run->cli->argc > 1, are_equal = true;

    for (size_t i = 0; i < topics->count; i++)
        run->partition_count +=
            topics->at[i].setting.stage != MIRROR_STAGE_NONE ? topics->at[i].info->partition_count : 0;
    cli_progress_start(&run->progress, run->cli);
    run->progress.unit = "batches";
    for (const struct topic_stage *topic = topics->at; topic < topics->at + topics->count; topic++) {
        if (topic->code != 0)
            cli_report_code(run->cli, topic->code, NULL, "%s", topic->info->name);
        else if (topic->setting.stage == MIRROR_STAGE_NONE && are_named)
            cli_error(run->cli, "%s is not a copy; penstock mirror status lists the copies",
                      topic->info->name);
        else if (topic->setting.stage == MIRROR_STAGE_NONE || verify_topic(run, topic))
            continue;
        are_equal = false;
    }
    if (run->partition_count == 0 && are_equal) {
        cli_error(run->cli, "this cluster has no copies; see penstock mirror status");
        return CLI_FAILED;
    }
    if (are_equal && run->incomplete_count > 0) {
        cli_error(run->cli,
                  "the copies lack records of the source in %" PRIu64 " of %" PRIu64
                  " partitions; see penstock mirror status",
                  run->incomplete_count, run->partition_count);
        return EXIT_COPY_BEHIND;
    }
    if (are_equal && !run->cli->json && !run->cli->quiet)
        printf("found no difference in %" PRIu64 " %s\n", run->partition_count,
               run->partition_count == 1 ? "partition" : "partitions");
    return are_equal ? CLI_OK : CLI_FAILED;
}

static bool connect_for_raw_reads(struct cli *cli)
{
    return cli_set(cli, "isolation.level", "read_uncommitted") &&
           cli_set(cli, "allow.auto.create.topics", "false") && cli_connect(cli);
}

static bool connect_to_source(struct verification *run, const char *path)
{
    struct cli *source = &run->source;

    *source = (struct cli){.command = "mirror: the source",
                           .syntax = run->cli->syntax,
                           .config = pst_config_new(),
                           .quiet = run->cli->quiet,
                           .verbosity = run->cli->verbosity};
    if (source->config == NULL || !cli_load_settings(source, path))
        return false;
    if (cli_has_setting(source, "bootstrap.servers"))
        return connect_for_raw_reads(source);
    cli_error(run->cli, "--source %s: the file must set bootstrap.servers", path);
    return false;
}

/* A cluster is always equal to itself. */
static bool are_two_clusters(const struct verification *run)
{
    const struct pst_cluster *ours = NULL, *theirs = NULL;
    struct pst_error error;
    bool are_two = false;

    if (pst_describe_cluster(run->cli->client, CLI_TIMEOUT_MS, &ours, &error) != 0 ||
        pst_describe_cluster(run->source.client, CLI_TIMEOUT_MS, &theirs, &error) != 0)
        cli_report_error(run->cli, "the cluster ids", &error);
    else if (ours->cluster_id != NULL && theirs->cluster_id != NULL &&
             strcmp(ours->cluster_id, theirs->cluster_id) == 0)
        cli_error(run->cli, "--source names the same cluster as -b; give -b the cluster that has the copies");
    else
        are_two = true;
    pst_result_free(ours);
    pst_result_free(theirs);
    return are_two;
}

int mirror_run_verify(void *arg)
{
    struct mirror_command *command = arg;
    struct verification run = {.cli = &command->cli};
    struct topic_stages topics = {0};
    int code = CLI_FAILED;

    if (command->source_file == NULL)
        return cli_usage(run.cli, "verify needs --source FILE, with the client settings for the source");
    if (connect_for_raw_reads(run.cli) && connect_to_source(&run, command->source_file) &&
        are_two_clusters(&run) && topic_stages_read(run.cli, -1, &topics))
        code = verify_topics(&run, &topics);
    topic_stages_free(&topics);
    cli_end(&run.source);
    return code;
}
