#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/undelete/topic_import.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/ops/cli_sender.h"
#include "common/hashmap.h"
#include "common/minmax.h"
#include "protocol/ops/redrive/progress.h"

#include <inttypes.h>
#include <stdlib.h>

#define PAUSE_US   100000
#define PAUSES_MAX 100 /* twice the default interval between a member's heartbeats */

/* One group's positions. */
struct imported_group {
    const struct old_position **positions;
    size_t count;
    size_t member_count; /* that it had to remove */
};

/* A group that had finished the earlier records goes on with its position in the later ones. Any other stays
 * behind, and gets the later ones again. A position beyond a later topic's end is left from the earlier one.
 */
static void place_imported_position(const struct topic_import *import, size_t source,
                                    struct old_position *position)
{
    int64_t shift = topic_import_shift(import, source, position->partition);
    int64_t end = import->sources[source].partitions[position->partition].end;

    position->offset =
        position->old_offset < 0 || position->is_deleted || (source > 0 && position->old_offset > end)
            ? -1
            : min_i64(position->old_offset, end) + shift;
    if (source > 0 && import_has_part(import, PART_QUEUE_WORKERS, position->group))
        position->offset =
            -1; /* the workers begin with the earlier jobs, and the finished ones are left out */
    for (size_t i = 0; i < source && position->offset >= 0; i++) {
        struct old_position *earlier = deleted_topic_position(&import->sources[i], position->is_share,
                                                              str_of(position->group), position->partition);

        if (earlier != NULL && earlier->offset >= 0)
            (earlier->offset == shift ? earlier : position)->offset = -1;
    }
}

/* A group that has a position only in a later source stays there, although it has never read the earlier
 * ones. */
static void warn_of_skipped_sources(const struct topic_import *import, size_t source,
                                    const struct old_position *position)
{
    int32_t index = position->partition;

    for (size_t i = source; i-- > 0;) {
        const struct deleted_topic *earlier = &import->sources[i];
        const struct old_position *old =
            deleted_topic_position(earlier, position->is_share, str_of(position->group), index);
        int64_t first, end = topic_import_shift(import, i + 1, index);

        if (old != NULL && old->old_offset >= 0 && !old->is_deleted)
            return;
        if (index >= earlier->topic->partition_count)
            continue;
        first = topic_import_shift(import, i, index) + earlier->partitions[index].start;
        if (first < end && end <= position->offset)
            cli_error(import->cli,
                      "warning: %s-%d: group %s skips the offsets %" PRId64 " to %" PRId64
                      ", because it had no position in the deleted topic; if it needs them, stop its members "
                      "and run penstock groups reset",
                      import->name, index, position->group, first, end - 1);
    }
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
    progress_advance(progress, progress_key_of_run(first), end);
}

/* Returns false unless the commit is the progress of redrives from this source. */
static bool parse_old_redrives(const struct topic_import *import, size_t source,
                               const struct old_position *position, struct redrive_progress *ret)
{
    const struct old_position *old =
        deleted_topic_position(&import->sources[source], false, str_of(position->group), position->partition);

    if (old == NULL || old->is_deleted || !progress_parse(old->old_offset, str_of(old->metadata), ret))
        return false;
    return ret->topic_key == 0 ? import_has_part(import, PART_QUEUE_REDRIVES, old->group)
                               : ret->topic_key == progress_key_of_topic(&import->sources[source].topic->id);
}

/* The progress of redrives names its topic's id, and the dead letters that were chosen beyond its offset.
 * This joins that of all sources for the new topic, and leaves any other commit alone. Returns false if
 * memory runs out. */
static bool carry_over_redrives(const struct topic_import *import, struct old_position *position)
{
    struct redrive_progress joined = {0}, old;
    char text[PROGRESS_TEXT_BYTES];
    bool is_found = false;

    for (size_t source = 0; source < import->mark.count && !position->is_share; source++) {
        int64_t shift = topic_import_shift(import, source, position->partition);

        if (!parse_old_redrives(import, source, position, &old))
            continue;
        is_found = true;
        old.offset = min_i64(old.offset, import->sources[source].partitions[position->partition].end);
        if (shift == 0) {
            joined = old;
            continue;
        }
        add_redriven_run(import, position->partition, &joined, shift,
                         shift + progress_position(&old, import_is_of_queue(import)
                                                             ? progress_key_of(import->queue)
                                                             : ALL_SHARE_GROUPS));
        for (const struct group_position *run = old.ahead; run < old.ahead + old.ahead_count; run++)
            if (progress_key_is_run(run->group) &&
                run->offset <= import->sources[source].partitions[position->partition].end)
                add_redriven_run(import, position->partition, &joined,
                                 shift + progress_first_of_run(run->group), shift + run->offset);
    }
    if (!is_found)
        return true;
    joined.topic_key = progress_key_of_topic(&import->live.id);
    position->offset = joined.offset;
    free(position->metadata);
    position->metadata = str_dup(progress_format(&joined, text));
    return position->metadata != NULL;
}

static int compare_imported_groups(const struct old_position *a, const struct old_position *b)
{
    return a->is_share != b->is_share ? a->is_share - b->is_share : strcmp(a->group, b->group);
}

static int compare_imported_positions(const void *left, const void *right)
{
    const struct old_position *a = *(const struct old_position *const *)left,
                              *b = *(const struct old_position *const *)right;
    int order = compare_imported_groups(a, b);

    return order != 0 ? order : a->partition - b->partition;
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
        members[i] = (struct pst_member_removal){found->groups->members[i].member_id,
                                                 found->groups->members[i].instance_id};
    if (members != NULL)
        pst_remove_group_members(import->cli->client, group, members, count, CLI_TIMEOUT_MS, &error);
    free(members);
    pst_result_free(found);
    return count;
}

/* A running member has its position in memory, and would commit it over ours. Once it is removed, it joins
 * again and asks for the group's. */
static pst_err_t commit_imported_group(const struct topic_import *import, struct imported_group *group,
                                       struct pst_commit *commits, bool removes_members)
{
    const struct old_position *first = group->positions[0];
    struct pst_error error = {0};

    for (int attempt = 0;; attempt++) {
        pst_err_t code = (first->is_share ? pst_alter_share_group_offsets : pst_alter_group_offsets)(
            import->cli->client, first->group, commits, group->count, CLI_TIMEOUT_MS, &error);

        for (size_t i = 0; i < group->count && code == 0; i++)
            code = commits[i].outcome.code;
        if (code != PST_KAFKA_UNKNOWN_MEMBER_ID || !removes_members || attempt == PAUSES_MAX)
            return code;
        cli_sender_wait(NULL, attempt > 0 ? PAUSE_US : 0);
        group->member_count = max_size(group->member_count, count_group_members(import, first->group, true));
    }
}

static void print_imported_position(const struct topic_import *import, const struct old_position *position)
{
    if (import->cli->json) {
        struct buf *json = bucket_report_position(str_of(position->group), str_of(import->name),
                                                  position->partition, position->offset);

        json_put_number(json, "oldOffset", position->old_offset);
        json_line_end(stdout);
    } else if (!import->cli->quiet) {
        cli_printf(stdout, "%s-%d: group %s continues at offset %" PRId64 ", and was at %" PRId64 "\n",
                   import->name, position->partition, position->group, position->offset,
                   position->old_offset);
    }
}

/* A copy under another name disturbs no running group. The members of a share group cannot be removed. */
static bool set_imported_group(const struct topic_import *import, struct imported_group *group)
{
    bool is_copy = strcmp(import->name, import->sources->topic->name) != 0,
         is_share = group->positions[0]->is_share;
    struct pst_commit *commits = arena_array(import->arena, group->count, sizeof *commits);
    pst_err_t code;

    if (commits == NULL)
        return bucket_lacks_memory(&import->sources->bucket);
    if (is_copy && is_share)
        return true;
    for (size_t i = 0; i < group->count; i++)
        commits[i] = (struct pst_commit){import->name, group->positions[i]->partition,
                                         group->positions[i]->offset, -1, group->positions[i]->metadata};
    code = commit_imported_group(import, group, commits, !is_copy && !is_share);
    if (code == PST_KAFKA_NON_EMPTY_GROUP && import_is_of_queue(import))
        return true; /* its workers start at the first job, and the finished ones are not there */
    for (size_t i = 0; i < group->count; i++)
        if (code == 0)
            print_imported_position(import, group->positions[i]);
        else
            cli_report_code(
                import->cli, code,
                code == PST_KAFKA_UNKNOWN_MEMBER_ID || code == PST_KAFKA_NON_EMPTY_GROUP
                    ? "it has members; if it needs that offset, stop them and run penstock groups reset"
                    : NULL,
                "%s-%d: group %s is not set to offset %" PRId64, import->name, commits[i].partition,
                group->positions[i]->group, commits[i].offset);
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
        for (size_t cursor = 0; hashmap_next(import->sources[source].positions, &cursor, NULL, &value);
             count++)
            place_imported_position(import, source, value);
    positions = arena_array(import->arena, count, sizeof(struct old_position *));
    groups = arena_array(import->arena, count, sizeof *groups);
    if (positions == NULL || groups == NULL)
        return bucket_lacks_memory(&import->sources->bucket);
    count = 0;
    for (size_t source = 0; source < import->mark.count; source++)
        for (size_t cursor = 0; hashmap_next(import->sources[source].positions, &cursor, NULL, &value);) {
            if (((struct old_position *)value)->offset < 0)
                continue;
            if (!carry_over_redrives(import, value))
                return bucket_lacks_memory(&import->sources->bucket);
            warn_of_skipped_sources(import, source, value);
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
    /* A removed member reads on until its next heartbeat, so the topic must not open before then. */
    for (size_t i = 0, pauses = 0; i < group_count; i++)
        while (groups[i].member_count > 0 && pauses++ < PAUSES_MAX &&
               count_group_members(import, groups[i].positions[0]->group, false) < groups[i].member_count)
            cli_sender_wait(NULL, PAUSE_US);
    return is_whole;
}
