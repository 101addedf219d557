#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/backup/history_records.h"
#include "broker/tools/undelete/topic_import.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/ops/cli_sender.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "protocol/ops/redrive/progress.h"

#include <inttypes.h>
#include <stdlib.h>

#define PAUSE_US       100000
#define PAUSES_MAX     100 /* twice the default interval between a member's heartbeats */

/* A librdkafka member without a position keeps asking for the log's end until it has seen the raised leader
 * epoch. If it joins again during that lookup, the result replaces the group's position. So the members get
 * this long before they are removed, which is twice the default of retry.backoff.max.ms. */
#define LOOKUP_WAIT_US 2000000

/* One group's positions. */
struct imported_group {
    const struct old_position **positions;
    size_t count;
    size_t member_count; /* that it had to remove */
};

static enum pst_status stop_at_records(void *arg, uint8_t *bytes, const struct record_batch_info *batch,
                                       struct store_error *error)
{
    (void)arg, (void)bytes, (void)error;
    return (batch->attributes & RECORD_BATCH_CONTROL) == 0 && batch->record_count > 0 ? PST_EOF : PST_OK;
}

/* A consumer that keeps running can commit its old position in the topic that was created again. So a
 * position beyond a later topic's end or leader epoch is left from the earlier one. A queue's workers begin
 * with the earlier jobs, and the finished ones are left out. Only a later position needs to know whether one
 * is finished. */
static bool gather_source_positions(const struct topic_import *import, struct position_key key,
                                    struct source_position *ret)
{
    bool is_of_workers = import_has_part(import, PART_QUEUE_WORKERS, key.group.at), has_later = false;
    struct store_error error;

    for (size_t i = import->mark.count; i-- > 0; has_later |= ret[i].offset >= 0) {
        static const struct partition_history empty;
        const struct deleted_topic *from = &import->sources[i];
        const struct partition_history *log =
            key.partition < from->topic->partition_count ? &from->partitions[key.partition] : &empty;
        const struct old_position *old = old_position_find(from, key);
        int64_t shift = topic_import_shift(import, i, key.partition);
        int64_t offset = old == NULL || (i > 0 && (is_of_workers || old->old_offset > log->end ||
                                                   old->leader_epoch > from->highest_epoch))
                             ? -1
                             : min_i64(old->old_offset, log->end);
        enum pst_status status = PST_OK;

        if (has_later && max_i64(offset, log->start) < log->end)
            status = history_read_batches(log, offset, &from->decided, stop_at_records, NULL, &error);
        if (status != PST_OK && status != PST_EOF)
            return bucket_fail(&from->bucket, &error);
        ret[i] = (struct source_position){.start = shift + log->start,
                                          .end = shift + log->end,
                                          .offset = offset < 0 ? -1 : shift + offset,
                                          .is_finished = status == PST_OK};
    }
    return true;
}

static void warn_of_merged_position(const struct topic_import *import, struct position_key key,
                                    const struct source_position *sources, size_t chosen)
{
    for (size_t i = 0; i < import->mark.count; i++) {
        bool skips = i < chosen && !sources[i].is_finished;

        if (skips || (i > chosen && sources[i].offset > sources[i].start))
            cli_error(import->cli,
                      "warning: %s-%d: group %s %s the offsets %" PRId64 " to %" PRId64
                      ", because it had %s the deleted topic; to change that, stop its members and run "
                      "penstock groups reset-offsets",
                      import->name, key.partition, key.group.at, skips ? "skips" : "repeats",
                      sources[i].start, (skips ? sources[i].end : sources[i].offset) - 1,
                      skips ? "no position in" : "not finished");
    }
}

/* If the leader epochs do not tell, a left-over position looks like one that the group has reached again. */
static void warn_of_unmoved_position(const struct topic_import *import, const struct old_position *position,
                                     const struct source_position *sources, size_t chosen)
{
    struct position_key key = position->key;

    for (size_t i = 0; i < chosen && !key.is_share && position->offset > sources[chosen].start; i++) {
        int64_t offset = topic_import_shift(import, i, key.partition) + position->old_offset;

        if (sources[i].offset < 0 || offset < sources[i].offset || offset > sources[i].end)
            continue;
        cli_error(import->cli,
                  "warning: %s-%d: group %s has the same position in the deleted topic and in the new one, "
                  "so it may never have read the offsets %" PRId64 " to %" PRId64
                  "; to read them, stop its members and run penstock groups reset-offsets",
                  import->name, key.partition, key.group.at, sources[chosen].start, position->offset - 1);
        return;
    }
}

/* An application may have finished fetched records after the deletion, and committed them in a new topic of
 * the same name. Only the operator can tell that from a stale commit. `offset` is -1 if the group gets no
 * position. */
static void warn_of_higher_commit(const struct topic_import *import, struct position_key key,
                                  int64_t committed, int64_t offset)
{
    char outcome[48] = "no position";

    if (key.is_share || committed <= max_i64(offset, 0))
        return;
    if (offset >= 0)
        snprintf(outcome, sizeof outcome, "offset %" PRId64, offset);
    cli_error(import->cli,
              "warning: %s-%d: group %s has committed offset %" PRId64
              " in the new topic, but gets %s, so it may process records twice; "
              "if the commit is right, run penstock groups reset-offsets before you start its members",
              import->name, key.partition, key.group.at, committed, outcome);
}

/* Compares a group's planned commits with those that it has now. If the group cannot be read, its commit
 * reports the reason. */
static void warn_of_overwritten_commits(const struct topic_import *import, struct position_key key,
                                        const struct pst_commit *planned, size_t count)
{
    const struct pst_group_offsets *live;

    if (key.is_share ||
        pst_group_offsets(import->cli->client, key.group.at, NULL, 0, CLI_TIMEOUT_MS, &live, NULL) != 0)
        return;
    for (const struct pst_group_offset *one = live->offsets; one < live->offsets + live->count; one++) {
        key.partition = one->partition;
        for (size_t i = 0; i < count; i++)
            if (planned[i].partition == one->partition && strcmp(one->topic, import->name) == 0)
                warn_of_higher_commit(import, key, one->offset, planned[i].offset);
    }
    pst_result_free(live);
}

void imported_positions_warn_of_replacement(const struct topic_import *import)
{
    void *value;

    for (size_t cursor = 0; hashmap_next(import->sources->positions, &cursor, NULL, &value);) {
        const struct old_position *old = value;
        const struct pst_commit planned = {.partition = old->key.partition, .offset = old->old_offset};

        warn_of_overwritten_commits(import, old->key, &planned, 1);
    }
}

/* A merge ignores a position that gather_source_positions takes for one of an earlier topic. */
static void warn_of_ignored_position(const struct topic_import *import, const struct old_position *position,
                                     const struct source_position *sources)
{
    size_t chosen = plan_position(sources, import->mark.count);

    warn_of_higher_commit(import, position->key, position->old_offset,
                          chosen < import->mark.count ? sources[chosen].offset : -1);
}

/* Marks the offsets [first, end) as dealt with. */
static void add_redriven_run(const struct topic_import *import, int32_t partition,
                             struct redrive_progress *progress, int64_t first, int64_t end)
{
    if (first < end && !progress_has_room(progress, progress_key_of_run(first)))
        cli_error(import->cli,
                  "%s-%d lists the offsets %" PRId64 " to %" PRId64
                  " again, although they were sent back or discarded",
                  import->name, partition, first, end - 1);
    else
        progress_advance(progress, progress_key_of_run(first), end);
}

/* Returns false unless the commit is the progress of redrives from this source. */
static bool parse_old_redrives(const struct topic_import *import, size_t source,
                               const struct old_position *position, struct redrive_progress *ret)
{
    const struct old_position *old = old_position_find(&import->sources[source], position->key);

    if (old == NULL || old->old_offset < 0 || !progress_parse(old->old_offset, str_of(old->metadata), ret))
        return false;
    return ret->topic_key == 0 ? import_has_part(import, PART_QUEUE_REDRIVES, old->group)
                               : ret->topic_key == progress_key_of_topic(&import->sources[source].topic->id);
}

/* The progress of redrives names its topic's id, and the dead letters that were chosen beyond its offset.
 * This joins that of all sources for the new topic, and leaves any other commit alone. Returns false if
 * memory runs out. */
static bool carry_over_redrives(const struct topic_import *import, struct old_position *position,
                                bool *is_found)
{
    struct redrive_progress joined = {0}, old = {0};
    char text[PROGRESS_TEXT_BYTES];
    struct str metadata;

    for (size_t source = 0; source < import->mark.count && !position->key.is_share; source++) {
        int64_t shift = topic_import_shift(import, source, position->key.partition);

        progress_free(&old);
        if (!parse_old_redrives(import, source, position, &old))
            continue;
        *is_found = true;
        old.offset = min_i64(old.offset, import->sources[source].partitions[position->key.partition].end);
        if (shift == 0) {
            progress_free(&joined);
            joined = old;
            old = (struct redrive_progress){0};
            continue;
        }
        add_redriven_run(import, position->key.partition, &joined, shift,
                         shift + progress_position(&old, import_is_of_queue(import)
                                                             ? progress_key_of(import->queue)
                                                             : ALL_SHARE_GROUPS));
        for (size_t i = 0; i < old.run_count; i++)
            if (old.runs[i].end <= import->sources[source].partitions[position->key.partition].end)
                add_redriven_run(import, position->key.partition, &joined, shift + old.runs[i].first,
                                 shift + old.runs[i].end);
    }
    progress_free(&old);
    if (!*is_found)
        return true;
    joined.topic_key = progress_key_of_topic(&import->live.id);
    position->offset = joined.offset;
    free(position->metadata);
    metadata = progress_format(&joined, text);
    position->metadata = str_is_null(metadata) ? NULL : str_dup(metadata);
    progress_free(&joined);
    return position->metadata != NULL;
}

static int compare_imported_groups(const struct old_position *a, const struct old_position *b)
{
    return a->key.is_share != b->key.is_share ? a->key.is_share - b->key.is_share
                                              : strcmp(a->group, b->group);
}

static int compare_imported_positions(const void *left, const void *right)
{
    const struct old_position *a = *(const struct old_position *const *)left,
                              *b = *(const struct old_position *const *)right;
    int order = compare_imported_groups(a, b);

    return order != 0 ? order : a->key.partition - b->key.partition;
}

/* Returns the number of the group's members, and removes them if `removes` is set. The next commit reports
 * whatever has failed. */
static size_t count_group_members(const struct topic_import *import, const char *group, bool removes)
{
    struct pst_member_removal *members = NULL;
    const struct pst_group_infos *found;
    struct pst_error error;
    size_t count;

    if (pst_describe_groups(import->cli->client, &group, 1, CLI_TIMEOUT_MS, &found, &error) != 0)
        return 0;
    count = found->groups->member_count;
    if (removes && count > 0)
        members = calloc(count, sizeof *members);
    for (size_t i = 0; members != NULL && i < count; i++)
        members[i] = (struct pst_member_removal){.member_id = found->groups->members[i].member_id,
                                                 .instance_id = found->groups->members[i].instance_id};
    if (members != NULL)
        pst_remove_group_members(import->cli->client, group, members, count, CLI_TIMEOUT_MS, &error);
    free(members);
    pst_result_free(found);
    return count;
}

static bool check_group_is_stopped(const struct topic_import *import, const char *group)
{
    const struct pst_group_infos *found;
    struct pst_error error;
    bool is_stopped;

    if (pst_describe_groups(import->cli->client, &group, 1, CLI_TIMEOUT_MS, &found, &error) != 0) {
        cli_report_code(import->cli, error.code, error.text, "the members of the group %s", group);
        return false;
    }
    is_stopped = found->groups->code == PST_KAFKA_GROUP_ID_NOT_FOUND ||
                 (found->groups->code == 0 && found->groups->member_count == 0);
    if (!is_stopped && found->groups->code != 0)
        cli_report_code(import->cli, found->groups->code, NULL, "the members of the group %s", group);
    else if (!is_stopped)
        cli_error(import->cli, "the group %s has read %s, and still has members", group, import->name);
    pst_result_free(found);
    return is_stopped;
}

bool imported_positions_check_members(const struct topic_import *import)
{
    struct hashmap *asked = hashmap_new();
    bool has_memory = asked != NULL, are_stopped = true;
    void *value;

    for (size_t cursor = 0; has_memory && hashmap_next(import->sources->positions, &cursor, NULL, &value);) {
        const struct old_position *old = value;

        /* A queue's workers start at its first job, and the finished ones do not come back. */
        if (old->old_offset < 0 || hashmap_get(asked, old->key.group) != NULL ||
            (import_is_of_queue(import) && old->key.is_share && str_equal(old->key.group, import->queue)))
            continue;
        has_memory = hashmap_put(asked, old->key.group, value) == PST_OK;
        are_stopped &= check_group_is_stopped(import, old->group);
    }
    hashmap_free(asked);
    return has_memory ? are_stopped : bucket_lacks_memory(&import->sources->bucket);
}

/* A member that has joined since the check has its position in memory, and would commit it over ours. Once it
 * is removed, it joins again and asks for the group's. */
static pst_err_t commit_imported_group(const struct topic_import *import, struct imported_group *group,
                                       struct pst_commit *commits, bool removes_members)
{
    const struct old_position *first = group->positions[0];
    struct pst_error error = {0};

    for (int attempt = 0;; attempt++) {
        pst_err_t code = (first->key.is_share ? pst_alter_share_group_offsets : pst_alter_group_offsets)(
            import->cli->client, first->group, commits, group->count, CLI_TIMEOUT_MS, &error);

        for (size_t i = 0; i < group->count && code == 0; i++)
            code = commits[i].outcome.code;
        if (code != PST_KAFKA_UNKNOWN_MEMBER_ID || !removes_members || attempt == PAUSES_MAX)
            return code;
        cli_sender_wait(NULL, attempt > 0 ? PAUSE_US
                                          : max_i64(import->raised_us + LOOKUP_WAIT_US - cli_now_us(), 0));
        group->member_count = max_size(group->member_count, count_group_members(import, first->group, true));
    }
}

static void print_imported_position(const struct topic_import *import, const struct old_position *position)
{
    if (import->cli->json) {
        struct buf *json = bucket_report_position(str_of(position->group), str_of(import->name),
                                                  position->key.partition, position->offset);

        json_put_number(json, "oldOffset", position->old_offset);
        json_line_end(stdout);
    } else if (!import->cli->quiet) {
        cli_printf(stdout, "%s-%d: group %s continues at offset %" PRId64 ", and was at %" PRId64 "\n",
                   import->name, position->key.partition, position->group, position->offset,
                   position->old_offset);
    }
}

/* A copy under another name disturbs no running group. The members of a share group cannot be removed. */
static bool set_imported_group(const struct topic_import *import, struct imported_group *group)
{
    bool is_copy = strcmp(import->name, import->sources->topic->name) != 0,
         is_share = group->positions[0]->key.is_share;
    struct pst_commit *commits = arena_array(import->arena, group->count, sizeof *commits);
    pst_err_t code;

    if (commits == NULL)
        return bucket_lacks_memory(&import->sources->bucket);
    if (is_copy && is_share)
        return true;
    for (size_t i = 0; i < group->count; i++)
        commits[i] = (struct pst_commit){import->name, group->positions[i]->key.partition,
                                         group->positions[i]->offset, -1, group->positions[i]->metadata};
    if (import->plan.step != STEP_MERGE) /* in the dry run of a merge, the live topic is one of the sources */
        warn_of_overwritten_commits(import, group->positions[0]->key, commits, group->count);
    code = import->cli->dry_run ? 0 : commit_imported_group(import, group, commits, !is_copy && !is_share);
    if (code == PST_KAFKA_NON_EMPTY_GROUP && import_is_of_queue(import))
        return true; /* its workers start at the first job, and the finished ones are not there */
    for (size_t i = 0; i < group->count; i++)
        if (code == 0)
            print_imported_position(import, group->positions[i]);
        else
            cli_report_code(import->cli, code,
                            code == PST_KAFKA_UNKNOWN_MEMBER_ID || code == PST_KAFKA_NON_EMPTY_GROUP
                                ? "it has members; if it needs that offset, stop them and run penstock "
                                  "groups reset-offsets"
                                : NULL,
                            "%s-%d: group %s is not set to offset %" PRId64, import->name,
                            commits[i].partition, group->positions[i]->group, commits[i].offset);
    return code == 0 || is_share || (is_copy && code == PST_KAFKA_UNKNOWN_MEMBER_ID);
}

bool imported_positions_commit(const struct topic_import *import)
{
    size_t count = 0, group_count = 0;
    const struct old_position **positions;
    struct imported_group *groups;
    bool is_whole = true;
    void *value;

    for (size_t source = 0; source < import->mark.count; source++)
        count += hashmap_count(import->sources[source].positions);
    positions = arena_array(import->arena, count, sizeof(struct old_position *));
    groups = arena_array(import->arena, count, sizeof *groups);
    if (positions == NULL || groups == NULL)
        return bucket_lacks_memory(&import->sources->bucket);
    count = 0;
    for (size_t source = 0; source < import->mark.count; source++)
        for (size_t cursor = 0; hashmap_next(import->sources[source].positions, &cursor, NULL, &value);) {
            struct source_position found[IMPORT_SOURCES_MAX] = {0};
            struct old_position *position = value;
            bool is_redrive = false;

            if (!gather_source_positions(import, position->key, found))
                return false;
            if (found[source].offset < 0)
                warn_of_ignored_position(import, position, found);
            if (plan_position(found, import->mark.count) != source)
                continue;
            position->offset = found[source].offset;
            if (!carry_over_redrives(import, position, &is_redrive))
                return bucket_lacks_memory(&import->sources->bucket);
            if (!is_redrive) {
                warn_of_merged_position(import, position->key, found, source);
                warn_of_unmoved_position(import, position, found, source);
            }
            positions[count++] = value;
        }
    qsort(positions, count, sizeof(struct old_position *), compare_imported_positions);
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || compare_imported_groups(positions[i - 1], positions[i]) != 0)
            groups[group_count++].positions = &positions[i];
        groups[group_count - 1].count++;
    }
    for (size_t i = 0; i < group_count; i++)
        is_whole &= set_imported_group(import, &groups[i]);
    for (size_t i = 0; i < group_count && import->needs_restarts; i++)
        cli_error(import->cli, "warning: restart the members of the group %s when this command has ended",
                  groups[i].positions[0]->group);
    if (import->needs_restarts)
        cli_error(import->cli,
                  "warning: the leader epochs of %s have begun again, so a running librdkafka or Java "
                  "client may stall on it until you restart that client",
                  import->name);
    /* A removed member reads on until its next heartbeat, so the topic must not open before then. */
    for (size_t i = 0, pauses = 0; i < group_count; i++)
        while (groups[i].member_count > 0 && pauses++ < PAUSES_MAX &&
               count_group_members(import, groups[i].positions[0]->group, false) < groups[i].member_count)
            cli_sender_wait(NULL, PAUSE_US);
    return is_whole;
}

/* ---- the dry run of a merge ---- */

/* Leaves out a group that the user may not describe. Returns false if memory runs out. */
static bool add_live_group(const struct cli *cli, struct deleted_topic *live,
                           const struct pst_group_listing *group)
{
    struct position_key key = {strcmp(group->type, "share") == 0, str_of(group->group_id)};
    const struct pst_share_offsets *starts = NULL;
    const struct pst_group_offsets *commits = NULL;
    struct pst_error error;
    bool has_memory = true;

    if ((key.is_share ? pst_share_group_offsets(cli->client, group->group_id, CLI_TIMEOUT_MS, &starts, &error)
                      : pst_group_offsets(cli->client, group->group_id, NULL, 0, CLI_TIMEOUT_MS, &commits,
                                          &error)) != 0)
        return true;
    for (size_t i = 0; i < (key.is_share ? starts->count : commits->count); i++) {
        const struct pst_share_offset *start = key.is_share ? &starts->offsets[i] : NULL;
        struct pst_group_offset one = key.is_share ? (struct pst_group_offset){.topic = start->topic,
                                                                               .partition = start->partition,
                                                                               .code = 0,
                                                                               .offset = start->start_offset}
                                                   : commits->offsets[i];

        key.partition = one.partition;
        if (strcmp(one.topic, live->topic->name) == 0)
            has_memory &=
                old_position_set(live, key, one.offset, one.leader_epoch, str_of(one.metadata)) == PST_OK;
    }
    pst_result_free(starts);
    pst_result_free(commits);
    return has_memory;
}

bool imported_positions_add_live(struct topic_import *import)
{
    struct bucket_topic *topic = arena_alloc(import->arena, sizeof *topic + strlen(import->name) + 1);
    struct partition_history *logs =
        arena_array(import->arena, (size_t)import->live.partition_count, sizeof *logs);
    struct deleted_topic *live = &import->sources[import->mark.count++];
    const struct cli *cli = import->cli;
    const struct pst_group_list *groups;
    struct pst_error error;
    bool is_read = true;

    *live = (struct deleted_topic){.topic = topic,
                                   .partitions = logs,
                                   .highest_epoch = import->live.highest_epoch,
                                   .positions = hashmap_new()};
    if (topic == NULL || logs == NULL || live->positions == NULL)
        return bucket_lacks_memory(&import->sources->bucket);
    *topic = (struct bucket_topic){import->live.id, .partition_count = import->live.partition_count};
    memcpy(topic->name, import->name, strlen(import->name) + 1);
    for (int32_t i = 0; i < topic->partition_count && is_read; i++)
        is_read = pst_watermarks(cli->client, import->name, i, CLI_TIMEOUT_MS, &logs[i].start, &logs[i].end,
                                 &error) == 0;
    if (!is_read || pst_list_groups(cli->client, CLI_TIMEOUT_MS, &groups, &error) != 0) {
        cli_report_error(cli, import->name, &error);
        return false;
    }
    for (size_t i = 0; i < groups->count && is_read; i++)
        is_read =
            add_live_group(cli, live, &groups->groups[i]) || bucket_lacks_memory(&import->sources->bucket);
    pst_result_free(groups);
    return is_read;
}
