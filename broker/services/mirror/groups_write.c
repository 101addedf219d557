/* Commits the source's offsets in this broker's group coordinator, and keeps those of groups that have moved
 * here. The mirror is no user, so it needs no ACL. */
#include "broker/core/api/group/group_feature.h"
#include "broker/core/api/group/share_change_run.h"
#include "broker/core/coordinator/coordinator.h"
#include "broker/core/group/core/group.h"
#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/idle_groups.h"
#include "broker/core/group/share/share.h"
#include "broker/core/metadata/configs/mirrored_topics.h"
#include "broker/core/options/options.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/services/mirror/groups_internal.h"
#include "common/minmax.h"
#include "common/os/completion.h"
#include "protocol/message_array.h"

#include "msg/offset_commit.h"

#include <stdlib.h>

#define SHARE_READ_MS  5000
#define COMMIT_VERSION 9

/* ---- the rule ---- */

/* Decides about an offset of a group without members here. `here` is its offset here, or -1.
 *
 * An offset follows the source, unless it is the group's own. The mirror never lowers the group's own offset,
 * and raises it only when it sees the group go on at the source. */
static void judge_offset(struct copied_offset *offset, int64_t here, bool is_own)
{
    int64_t before = offset->history.source;

    if (here < 0)
        offset->is_written = true;
    else if (here < offset->wanted)
        offset->is_written = !is_own || (before >= 0 && offset->source > before);
    else if (here > offset->wanted)
        offset->is_written = !is_own && offset->source < here;
    offset->has_moved = !offset->is_written && is_own && here != offset->source;
    if (!offset->is_written)
        offset->is_behind = here < offset->wanted || (offset->is_behind && here < offset->source);
}

static void keep_offset_of_members(struct copied_offset *offset, int64_t here)
{
    offset->is_written = false;
    offset->has_moved = true;
    offset->is_behind = here < offset->wanted;
}

static void update_offset_histories(struct copied_group *group)
{
    for (size_t i = 0; i < group->count; i++) {
        struct copied_offset *offset = &group->offsets[i];

        if (offset->wanted < 0)
            continue;
        offset->history.source = offset->source;
        if (offset->has_moved)
            offset->history.written = -1;
        else if (offset->is_written || offset->history.written < 0)
            offset->history.written = offset->wanted;
    }
}

static void end_group_write(struct group_round *round, struct copied_group *group, enum kafka_error error)
{
    if (error == KAFKA_NONE)
        update_offset_histories(group);
    else
        group_round_fail(round, "the offsets of the group %.*s were not committed here: %s",
                         STR_FORMAT(group->id),
                         error == KAFKA_GROUP_ID_NOT_FOUND
                             ? "a group of another type has that name; delete it with penstock groups delete"
                         : error == KAFKA_OFFSET_METADATA_TOO_LARGE ? "raise offset.metadata.max.bytes"
                                                                    : kafka_error_text(error));
}

/* ---- classic, consumer and streams groups ---- */

/* Owner: the group's shard, from the submission until `done`. */
struct group_commit {
    struct shard_request request;
    struct copied_group *group;
    struct offset_commit_request body;
    struct completion done;
    enum kafka_error error;
};

/* An offset that has not changed is committed again if its metadata has, and before it expires or its group
 * counts as idle. A client's offset that equals the source's is committed again too, so that it follows the
 * source from now on. */
static bool needs_new_commit(const struct shard *shard, const struct copied_offset *offset,
                             const struct committed *here)
{
    int64_t retention_ms = min_i64(
        OPTION_NOW(shard->env->options, offsets_retention_minutes) * INT64_C(60000), GROUP_IDLE_MS_MIN);
    struct str metadata = str_is_null(here->metadata) ? STR_LITERAL("") : here->metadata;

    return here->offset == offset->wanted && !offset->has_moved &&
           (here->overrides_mirror || !str_equal(metadata, offset->metadata) ||
            shard_now_ms(shard) - here->commit_ms >= retention_ms / 4);
}

/* A commit that is here already has passed the check before, for example before a restart. */
static void withhold_metadata(struct copied_offset *offset, const struct committed *here)
{
    if (here != NULL && here->offset == offset->source && str_equal(here->metadata, offset->metadata))
        return;
    if (offset->metadata_waits || offset->wanted != offset->source)
        offset->metadata = STR_LITERAL("");
    offset->is_behind |= offset->metadata_waits && !offset->has_moved;
}

static void judge_group_offsets(const struct shard *shard, struct copied_group *group)
{
    const struct group *local = group_find(shard, group->id);
    bool has_members = local != NULL && !local->protocol->is_empty(local);
    bool has_transaction = local != NULL && !list_is_empty(&local->txns);

    for (size_t i = 0; i < group->count; i++) {
        struct copied_offset *offset = &group->offsets[i];
        const struct committed *here =
            local == NULL ? NULL : offsets_find(&local->offsets, offset->topic, offset->history.partition);
        /* On the way back, the group may still have its own offset from an earlier time as a copy. */
        bool is_own =
            here != NULL && here->overrides_mirror && here->commit_ms >= offset->history.copy_since_ms;

        if (shard->image == NULL ||
            topic_mirror_setting(shard->image, offset->topic).stage != MIRROR_STAGE_COPYING)
            offset->wanted = -1;
        if (offset->wanted < 0)
            continue;
        if (has_members || (has_transaction && is_own)) {
            keep_offset_of_members(offset, here == NULL ? -1 : here->offset);
            continue;
        }
        judge_offset(offset, here == NULL ? -1 : here->offset, is_own);
        withhold_metadata(offset, here);
        offset->is_written |= here != NULL && needs_new_commit(shard, offset, here);
        /* The transaction may be left from before a failover, so it does not show that the group
         * has moved. */
        if (has_transaction && offset->is_written) {
            offset->is_written = false;
            offset->is_behind = true;
            offset->wanted = -1;
        }
    }
}

/* The leader epoch is -1, because a consumer that gets one of the source's waits for this cluster to reach
 * it. */
static bool build_group_commit(struct group_commit *commit)
{
    const struct copied_group *group = commit->group;
    struct offset_commit_request *body = &commit->body;
    struct offset_commit_request_partition *next =
        arena_array(commit->request.arena, group->count, sizeof *next);
    struct offset_commit_request_topic *topic = NULL;

    message_init(&offset_commit_request_schema, body);
    body->group_id = group->id;
    body->topics = arena_array(commit->request.arena, group->count, sizeof *body->topics);
    if (next == NULL || body->topics == NULL)
        return false;
    for (size_t i = 0; i < group->count; i++) {
        const struct copied_offset *offset = &group->offsets[i];

        if (!offset->is_written)
            continue;
        if (topic == NULL || !str_equal(topic->name, offset->topic)) {
            topic = &body->topics[body->topics_count++];
            *topic = (struct offset_commit_request_topic){
                .name = offset->topic, .topic_id = offset->history.topic_id, .partitions = next};
        }
        *next++ = (struct offset_commit_request_partition){.partition_index = offset->history.partition,
                                                           .committed_offset = offset->wanted,
                                                           .committed_leader_epoch = -1,
                                                           .commit_timestamp = -1,
                                                           .committed_metadata = offset->metadata};
        topic->partitions_count++;
    }
    return true;
}

static void run_group_commit(struct shard *shard, struct shard_request *request)
{
    struct group_commit *commit = CONTAINER_OF(request, struct group_commit, request);

    judge_group_offsets(shard, commit->group);
    if (!build_group_commit(commit))
        shard_refuse(shard, request, KAFKA_UNKNOWN_SERVER_ERROR);
    else if (commit->body.topics_count == 0)
        shard_done(shard, request);
    else
        offset_commit_mirrored(shard, request);
}

static void read_group_commit_response(struct shard_request *request, const void *message)
{
    const struct offset_commit_response *response = message;

    for (int32_t i = 0; i < response->topics_count; i++)
        for (int32_t k = 0; k < response->topics[i].partitions_count; k++)
            if (response->topics[i].partitions[k].error_code != KAFKA_NONE)
                CONTAINER_OF(request, struct group_commit, request)->error =
                    response->topics[i].partitions[k].error_code;
}

static void group_commit_ended(struct shard_request *request, enum kafka_error error)
{
    struct group_commit *commit = CONTAINER_OF(request, struct group_commit, request);

    if (error != KAFKA_NONE)
        commit->error = error;
    completion_signal(&commit->done);
}

static void begin_group_commit(struct coordinator *coordinator, struct copied_group *group,
                               struct group_commit *commit)
{
    enum kafka_error error = KAFKA_UNKNOWN_SERVER_ERROR;

    *commit = (struct group_commit){.request = {.run = run_group_commit,
                                                .body = &commit->body,
                                                .version = COMMIT_VERSION,
                                                .arena = arena_new(GROUPS_ARENA_BYTES),
                                                .on_response = read_group_commit_response,
                                                .sent = group_commit_ended},
                                    .group = group};
    completion_init(&commit->done);
    if (commit->request.arena != NULL)
        error = coordinator_submit(coordinator, coordinator_partition_of(coordinator, group->id),
                                   &commit->request);
    if (error != KAFKA_NONE)
        group_commit_ended(&commit->request, error);
}

/* ---- share groups ---- */

struct share_copy {
    struct share_state_call summary;
    struct shard_request member_check;
    bool was_used_here; /* this and the next two are from struct share_group */
    int32_t assignment_epoch;
    int64_t assignment_record_ms;
    bool *was_reset_here; /* for each item of the first summary */
    struct share_change_run reset;
    struct completion done;
    enum kafka_error error;
};

static void share_summary_ended(struct share_state_call *call)
{
    completion_signal(&CONTAINER_OF(call, struct share_copy, summary)->done);
}

static void share_reset_ended(struct share_change_run *run, enum kafka_error error)
{
    struct share_copy *copy = CONTAINER_OF(run, struct share_copy, reset);

    copy->error = error;
    completion_signal(&copy->done);
}

static enum kafka_error first_share_item_error(const struct share_state_item *items, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (items[i].error != KAFKA_NONE)
            return items[i].error;
    return KAFKA_NONE;
}

static void run_member_check(struct shard *shard, struct shard_request *request)
{
    struct share_copy *copy = CONTAINER_OF(request, struct share_copy, member_check);
    const struct share_group *share = share_group_find(shard, copy->summary.group_id);

    copy->was_used_here = share != NULL && share->was_used_here;
    for (uint32_t i = 0; i < copy->summary.item_count; i++) {
        const struct share_state_item *item = &copy->summary.items[i];

        copy->was_reset_here[i] =
            share != NULL && partition_set_find(&share->reset_here, &item->topic_id, item->partition) != NULL;
    }
    if (copy->was_used_here) {
        copy->assignment_epoch = share->epochs.assignment;
        copy->assignment_record_ms = share->assignment_record_ms;
    }
    shard_done(shard, request);
}

static void member_check_ended(struct shard_request *request, enum kafka_error error)
{
    struct share_copy *copy = CONTAINER_OF(request, struct share_copy, member_check);

    copy->error = error;
    completion_signal(&copy->done);
}

/* Reads what `copy` has from the group's shard. */
static enum kafka_error check_share_members(struct coordinator *coordinator, struct share_copy *copy)
{
    enum kafka_error error;

    copy->member_check = (struct shard_request){
        .run = run_member_check, .arena = copy->reset.arena, .sent = member_check_ended};
    completion_init(&copy->done);
    error = coordinator_submit(coordinator, coordinator_partition_of(coordinator, copy->summary.group_id),
                               &copy->member_check);
    if (error != KAFKA_NONE)
        return error;
    completion_wait(&copy->done);
    return copy->error;
}

static enum kafka_error run_share_reset(struct share_copy *copy)
{
    const struct share_change *change = &copy->reset.change;
    enum kafka_error error;

    completion_init(&copy->done);
    error = share_change_start(&copy->reset);
    if (error != KAFKA_NONE)
        return error;
    completion_wait(&copy->done);
    return copy->error != KAFKA_NONE ? copy->error
                                     : first_share_item_error(change->items, change->item_count);
}

/* In the first round after a restart or an election, the mirror does not remember what it has written. Its
 * reset gives the state a new group epoch, but causes no assignment. So an offset is the group's own if an
 * assignment has followed, unless that was before the topic became a copy.
 *
 * Up to release 0.9.0, a client's reset caused no assignment either. A lower offset may thus be a rewind, and
 * stays so that no record is skipped. */
static bool is_own_share_offset(const struct copied_offset *offset, const struct share_state_item *here,
                                const struct share_copy *copy)
{
    if (offset->history.source >= 0)
        return here->start_offset != offset->history.written;
    if (!copy->was_used_here)
        return false;
    if (offset->history.copy_since_ms == 0 && here->start_offset < offset->wanted)
        return true;
    return copy->assignment_epoch >= here->state_epoch &&
           copy->assignment_record_ms >= offset->history.copy_since_ms;
}

/* Sets *ret to whether a member has changed the state since its last reset. */
static enum kafka_error check_share_progress(const struct api_env *api, struct share_copy *copy,
                                             const struct share_state_item *here, bool *ret)
{
    struct share_state_item item = {
        .topic_id = here->topic_id, .partition = here->partition, .leader_epoch = -1};

    copy->summary = (struct share_state_call){.operation = SHARE_STATE_READ,
                                              .group_id = copy->summary.group_id,
                                              .items = &item,
                                              .item_count = 1,
                                              .timeout_ms = SHARE_READ_MS,
                                              .done = share_summary_ended};
    completion_init(&copy->done);
    share_state_submit(api->shares, &copy->summary);
    completion_wait(&copy->done);
    free(item.batches);
    *ret = item.writer_epoch >= 0;
    return item.error;
}

/* The source tells only the start offset, so records above it that were acknowledged are delivered again. */
static enum kafka_error write_share_offsets(struct group_round *round, struct copied_group *group)
{
    const struct api_env *api = round->mirror->api;
    struct share_state_item *here = arena_array(round->batch_arena, 2 * group->count, sizeof *here);
    struct share_copy copy = {
        .summary = {.operation = SHARE_STATE_SUMMARIZE,
                    .group_id = group->id,
                    .items = here,
                    .timeout_ms = SHARE_READ_MS,
                    .done = share_summary_ended},
        .was_reset_here = arena_array(round->batch_arena, group->count, sizeof(bool)),
        .reset = {.change = {.kind = SHARE_CHANGE_RESET, .group_id = group->id, .is_mirrored = true},
                  .env = api,
                  .arena = round->batch_arena,
                  .done = share_reset_ended}};
    struct share_change *change = &copy.reset.change;
    enum kafka_error error;

    if (here == NULL || copy.was_reset_here == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    for (size_t i = 0; i < group->count; i++)
        if (group->offsets[i].wanted >= 0)
            here[copy.summary.item_count++] =
                (struct share_state_item){.topic_id = group->offsets[i].history.topic_id,
                                          .partition = group->offsets[i].history.partition};
    completion_init(&copy.done);
    share_state_submit(api->shares, &copy.summary);
    completion_wait(&copy.done);
    error = first_share_item_error(here, copy.summary.item_count);
    if (error == KAFKA_NONE)
        error = check_share_members(api->groups, &copy);
    if (error != KAFKA_NONE)
        return error;

    change->items = here + group->count;
    for (size_t i = 0, item = 0; i < group->count; i++) {
        struct copied_offset *offset = &group->offsets[i];

        if (offset->wanted >= 0) {
            bool was_reset_here = copy.was_reset_here[item];
            const struct share_state_item *state = &here[item++];
            bool is_own = is_own_share_offset(offset, state, &copy);

            /* If neither a client's reset nor a member has moved the group here, a higher offset means a
             * rewind at the source. Release 1.0.0 did not list such a reset, but its assignment has the epoch
             * after the state's. */
            if (is_own && offset->history.source < 0 && state->start_offset > offset->source &&
                !was_reset_here && copy.assignment_epoch - 1 > state->state_epoch)
                error = check_share_progress(api, &copy, state, &is_own);
            if (error != KAFKA_NONE)
                return error;
            judge_offset(offset, state->start_offset, is_own);
        }
        if (offset->is_written)
            change->items[change->item_count++] =
                (struct share_state_item){.topic_id = offset->history.topic_id,
                                          .partition = offset->history.partition,
                                          .start_offset = offset->wanted};
    }
    error = change->item_count == 0 ? KAFKA_NONE : run_share_reset(&copy);
    if (error != KAFKA_NON_EMPTY_GROUP)
        return error;
    for (size_t i = 0, item = 0; i < group->count; i++)
        if (group->offsets[i].wanted >= 0)
            keep_offset_of_members(&group->offsets[i], here[item++].start_offset);
    return KAFKA_NONE;
}

static void write_share_group(struct group_round *round, struct copied_group *group)
{
    if (in_cluster(round->mirror->api->peers) &&
        metadata_feature_level(round->image, STR_LITERAL(SHARE_FEATURE)) == 0)
        group_round_fail(round, "the share group %.*s cannot be copied, because " SHARE_FEATURE " is 0 here",
                         STR_FORMAT(group->id));
    else
        end_group_write(round, group, write_share_offsets(round, group));
}

void write_copied_offsets(struct group_round *round, struct copied_group *groups, size_t count)
{
    struct group_commit commits[GROUPS_PER_BATCH];
    size_t begun = 0;

    for (size_t i = 0; i < count; i++) {
        if (!groups[i].is_read || groups[i].count == 0)
            continue;
        if (groups[i].is_share)
            write_share_group(round, &groups[i]);
        else
            begin_group_commit(round->mirror->api->groups, &groups[i], &commits[begun++]);
    }
    for (size_t i = 0; i < begun; i++) {
        completion_wait(&commits[i].done);
        end_group_write(round, commits[i].group, commits[i].error);
        arena_free(commits[i].request.arena);
    }
}
