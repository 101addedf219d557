#include "broker/tools/backup/bucket_erase.h"

#include "broker/services/backup/bucket_edits.h"
#include "broker/tools/backup/bucket_count.h"
#include "broker/tools/backup/bucket_listing.h"
#include "broker/tools/backup/bucket_reads.h"
#include "broker/tools/backup/bucket_rounds.h"
#include "client/cli/ops/cli_sender.h"
#include "common/array.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "protocol/ops/part_list.h"

#include <inttypes.h>
#include <stdlib.h>

#define ROUND_POLL_US 900000
#define BRIEF_WAIT_US                                                                                        \
    15000000 /* a deletion brings the next round forward, to five seconds after the last one */

struct erased_part {
    char name[PART_NAME_BYTES];
    struct topic_ids ids;
    size_t erased_count;
    bool is_in_use; /* the last round has one of those topics */
};

struct erase_command {
    struct bucket_contents *bucket;
    const char *name;
    bool executes;
    bool has_new_round; /* it has begun after the command */
    struct erased_part parts[PART_ID_COUNT];
    size_t part_count;
    struct erased_topic *topics; /* the deleted ones of all parts */
    size_t topic_count;
    size_t topic_capacity;
};

/* ---- waiting for the latest deletions ---- */

static bool has_stopped_cleanly(const struct manifest_index *index, const struct manifest_series *head)
{
    struct bucket_manifest manifest;
    struct store_error ignored;
    bool is_read = manifest_index_get(index, head->last->name.id, &manifest, &ignored) == PST_OK,
         is_final = false;

    for (size_t i = 0; is_read && i < manifest.log_count; i++)
        is_final |= manifest.logs[i].is_final;
    bucket_manifest_free(&manifest);
    return is_final;
}

/* Sets has_new_round. Returns whether some broker may be running, and has no round after this time. */
static bool may_round_be_missing(struct erase_command *command, int64_t after_ms)
{
    const struct manifest_index *index = &command->bucket->index;
    bool is_missing = false;

    for (size_t i = 0; i < index->series_count; i++) {
        const struct manifest_series *head = &index->series[i];

        if (manifest_series_is_head(head) && head->last->name.time_ms > after_ms)
            command->has_new_round = true;
        else if (manifest_series_is_head(head))
            is_missing = is_missing || !has_stopped_cleanly(index, head);
    }
    return is_missing;
}

/* Waits briefly for a new round of every broker, and with `needs_one` for the first such round without a
 * limit.
 *
 * A round's time is that of its beginning, by its broker's clock. That clock may be ahead of ours, so the
 * round must also be newer than all that the bucket has now. */
static bool wait_for_next_rounds(struct erase_command *command, bool needs_one)
{
    struct bucket_contents *bucket = command->bucket;
    struct manifest_index *index = &bucket->index;
    int64_t after_ms = clock_wall_ms(&real_clock), began_us = cli_now_us();
    struct store_error error;

    for (size_t i = 0; i < index->series_count; i++)
        if (manifest_series_is_head(&index->series[i]))
            after_ms = max_i64(after_ms, index->series[i].last->name.time_ms);
    if (needs_one && !bucket->cli->quiet)
        cli_error(bucket->cli,
                  "waiting for the next round, which a running broker makes every minute by default");
    for (;;) {
        bool is_missing = may_round_be_missing(command, after_ms);

        if (needs_one && !command->has_new_round)
            began_us = cli_now_us();
        else if (!is_missing || cli_now_us() - began_us >= BRIEF_WAIT_US)
            return true;
        cli_sender_wait(NULL, ROUND_POLL_US);
        if (manifest_index_read(index, &error) != PST_OK)
            return bucket_fail(bucket, &error);
    }
}

/* ---- the plan ---- */

static const char *name_if_to_be_erased(const void *arg, const struct uuid *id)
{
    const struct erase_command *command = arg;
    const struct bucket_topic *topic = bucket_find_topic(command->bucket, id);

    for (size_t i = 0; i < command->part_count; i++)
        for (size_t k = 0; k < command->parts[i].ids.count; k++)
            if (uuid_equal(&command->parts[i].ids.at[k], id))
                return topic == NULL || topic->is_deleted ? command->parts[i].name : NULL;
    return NULL;
}

static void report_record_count(const struct erase_command *command)
{
    uint64_t count;

    if (bucket_count_records(&command->bucket->index, name_if_to_be_erased, command, &count))
        cli_error(command->bucket->cli, "up to %" PRIu64 " records of %s would go", count, command->name);
}

/* ---- erasing ---- */

/* The name may have been that of a queue at one time, and of a plain topic at another. Only a queue has more
 * than one topic, and the first of those has the name itself. */
static bool find_erased_parts(struct erase_command *command)
{
    FOR_EACH_PART (row, OWNER_QUEUE) {
        struct erased_part *part = &command->parts[command->part_count];

        if (row->type != PART_IS_TOPIC)
            continue;
        command->part_count++;
        part_name_in(row->id, str_of(command->name), part->name, sizeof part->name);
        if (!bucket_find_topic_ids(command->bucket, part->name, command->name, &part->ids))
            return false;
    }
    return true;
}

/* An erasure clears the packs of all that was ever erased. */
static bool refuse_returned_topics(const struct bucket_contents *bucket)
{
    for (size_t i = 0; i < bucket->topic_count; i++) {
        if (!bucket->topics[i]->has_returned)
            continue;
        cli_error(bucket->cli,
                  "the topic %s was erased, but a broker has it again; delete the topic, or to keep it, "
                  "delete the object %s",
                  bucket->topics[i]->name,
                  bucket_topic_flag_key(bucket->cluster_id, ERASED_FOLDER, &bucket->topics[i]->id).text);
        return false;
    }
    return true;
}

static enum pst_status run_for_erasure(const void *bucket, const char *unit, size_t count,
                                       erasure_task_fn *task, void *arg, struct store_error *error)
{
    if (bucket_run_widely(bucket, unit, count, task, arg))
        return PST_OK;
    return store_fail(error, PST_IO, "run the command again", "the packs still have the topic's records");
}

static bool execute_erasure(const struct erase_command *command)
{
    const struct bucket_contents *bucket = command->bucket;
    const struct erasure_workers workers = {run_for_erasure, bucket};
    struct tier_key key = bucket_topic_flag_key(bucket->cluster_id, ERASED_FOLDER, &command->topics->id);
    struct store_download flag = {.length = STORE_TO_END, .fd = -1};
    struct store_error error;
    enum pst_status status = bucket_erase_topics(&bucket->index, command->name, command->topics,
                                                 command->topic_count, &workers, &error);

    if (status != PST_OK)
        return bucket_fail(bucket, &error);
    /* The download of a new object shows whether the store keeps versions. A sweep may have deleted it. */
    status = store_get(bucket->store, key.text, &flag, &error);
    return status == PST_OK || status == PST_NOT_FOUND || bucket_fail(bucket, &error);
}

static bool choose_deleted_topics(struct erase_command *command, struct erased_part *part)
{
    const struct bucket_contents *bucket = command->bucket;

    for (size_t i = 0; i < part->ids.count; i++) {
        const struct bucket_topic *topic = bucket_find_topic(bucket, &part->ids.at[i]);

        if (topic != NULL && !topic->is_deleted && topic->is_in_metadata) {
            part->is_in_use = true;
            continue;
        }
        if (topic != NULL && !topic->is_deleted) {
            cli_error(bucket->cli,
                      "the bucket does not show yet whether %s is deleted; run the command again after the "
                      "next round",
                      part->name);
            return false;
        }
        if (!ARRAY_RESERVE(command->topics, command->topic_capacity, command->topic_count + 1))
            return bucket_lacks_memory(bucket);
        command->topics[command->topic_count++] = (struct erased_topic){part->name, part->ids.at[i]};
        part->erased_count++;
    }
    return true;
}

/* A worker's reason may quote its job, and is stored among the states of all other queues. */
static void report_remaining_reasons(const struct erase_command *command)
{
    bool is_queue = false;

    for (size_t i = 1; i < command->part_count; i++)
        is_queue |= command->parts[i].ids.count > 0;
    if (is_queue)
        cli_error(command->bucket->cli,
                  "the reasons that workers gave for failed jobs of %s stay in __share_group_state, "
                  "until the brokers have deleted the segments that hold them and the rounds with those "
                  "segments have expired; by default, a segment can go once it has reached 100 MiB, "
                  "or its partition gets a write after seven days",
                  command->name);
}

static void report_what_is_left(const struct erase_command *command)
{
    const struct bucket_contents *bucket = command->bucket;
    char when[ROUND_TIME_BYTES];

    bucket_round_time(bucket->metadata.time_ms, when);
    for (const struct erased_part *part = command->parts; part < command->parts + command->part_count; part++)
        if (part->is_in_use)
            cli_error(bucket->cli,
                      "the last round, at %s, has %s topic %s, whose records stay in the bucket until they "
                      "expire, or you delete and erase it; if you have deleted that one too, run the command "
                      "again with --wait",
                      when, part->erased_count > 0 ? "a newer" : "the", part->name);
    if (!command->has_new_round && !command->parts[0].is_in_use)
        cli_error(bucket->cli,
                  "warning: the bucket knows only of the deletions up to its last round, at %s; if you have "
                  "deleted a topic %s since then, run the command again with --wait",
                  when, command->name);
    report_remaining_reasons(command);
    if (store_has_versions(bucket->store))
        cli_error(bucket->cli,
                  "the store gives its objects versions, so it may have the records until you delete the old "
                  "versions below %s/, for example with a lifecycle rule",
                  bucket->cluster_id);
}

static bool erase_all_parts(struct erase_command *command)
{
    const struct cli *cli = command->bucket->cli;
    struct store_error error;
    char id[UUID_TEXT_LENGTH + 1];

    /* An interrupted upload may have records of any topic, even of one that no round has seen. */
    if (command->executes && store_clear_uploads(command->bucket->store, &error) != PST_OK)
        return bucket_fail(command->bucket, &error);
    for (size_t i = 0; i < command->part_count; i++)
        if (!choose_deleted_topics(command, &command->parts[i]))
            return false;
    if (command->topic_count == 0) {
        cli_error(cli, "the bucket has no deleted topic %s; delete the topic, and wait for the next round",
                  command->name);
        return false;
    }
    if (command->executes && !execute_erasure(command))
        return false;
    for (size_t i = 0; i < command->topic_count; i++) {
        uuid_format(&command->topics[i].id, id);
        cli_print_done(cli, command->executes ? "erased" : "would erase", "topicId", id);
    }
    if (!command->executes && !cli->quiet)
        report_record_count(command);
    cli_executes(cli, command->executes);
    report_what_is_left(command);
    return true;
}

bool bucket_erase_by_name(struct bucket_contents *bucket, const char *name, bool executes, bool waits)
{
    struct erase_command command = {bucket, name, executes};
    bool is_erased = (!(executes || waits) || wait_for_next_rounds(&command, waits)) &&
                     find_erased_parts(&command) && bucket_contents_read(bucket) &&
                     refuse_returned_topics(bucket) && erase_all_parts(&command);

    for (size_t i = 0; i < command.part_count; i++)
        free(command.parts[i].ids.at);
    free(command.topics);
    return is_erased;
}
