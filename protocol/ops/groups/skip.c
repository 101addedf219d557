/* A digest is HASH.PARTITION.OFFSET.TOPIC. The hash covers the group, its offset, the topic's id and the
 * record. */
#include "protocol/ops/groups/skip.h"

#include "common/crc32c.h"
#include "protocol/access/redrive_group.h"
#include "protocol/acl.h"
#include "protocol/ops/groups/changes.h"
#include "protocol/ops/groups/lag.h"
#include "protocol/ops/redrive/fetch_cursor.h"

#include <inttypes.h>
#include <stdio.h>

#define SKIP_FETCH_BYTES 65536
#define CHOICES_MAX      5 /* in an error message; each costs a fetch */

struct skip_search {
    struct group_client *client;
    const struct group_state *group;
    struct skip_request request;
    struct skip_plan *plan; /* has the first choice */
    struct redrive_client reader;
    struct routed_topic topic;
    int choice_count;    /* partitions with a next record */
    const char *choices; /* their names */
    const char *held;    /* the name of a partition whose next record an open transaction holds, or NULL */
    bool is_past;        /* the partition has no next record, and the group has passed the named one */
};

static bool refuse_moved_group(struct group_client *client, struct skip_plan *plan)
{
    plan->is_outdated = true;
    return group_fail(
        client, KAFKA_INVALID_REQUEST,
        "the group is no longer where the plan found it, so nothing was skipped; request a new plan");
}

static bool fail_like_reader(struct skip_search *it)
{
    const struct redrive_result *result = it->reader.result;

    return group_fail(it->client, result->has_more ? KAFKA_REQUEST_TIMED_OUT : result->error, "%s",
                      result->problem);
}

static bool keep_record_part(struct arena *arena, struct str *part)
{
    return str_is_null(*part) || (part->at = arena_str_dup(arena, *part)) != NULL;
}

/* Reads the first record in [from, end). Its offset is -1 if there is none. */
static bool read_next_record(struct skip_search *it, int32_t partition, int64_t from, int64_t end,
                             bool reads_committed, struct skip_plan *ret)
{
    struct fetch_cursor cursor = {&it->reader, &it->topic, reads_committed, SKIP_FETCH_BYTES};
    struct arena *arena = it->client->arena;
    enum pst_status status;
    bool ok;

    fetch_cursor_seek(&cursor, partition, from, end);
    status = fetch_cursor_record(&cursor);
    *ret = (struct skip_plan){.record = status == PST_OK ? cursor.record : (struct record){-1},
                              .batch = cursor.batch};
    ok = status == PST_CLOSED
             ? fail_like_reader(it)
             : (keep_record_part(arena, &ret->record.key) && keep_record_part(arena, &ret->record.value) &&
                keep_record_part(arena, &ret->record.raw_headers)) ||
                   group_lacks_memory(it->client);
    fetch_cursor_free(&cursor);
    return ok;
}

static bool write_skip_digest(struct skip_search *it, struct skip_plan *plan)
{
    uint32_t hash = crc32c(plan->batch.crc, it->topic.id.bytes, sizeof it->topic.id.bytes);

    hash ^= (uint32_t)plan->change.old;
    plan->digest =
        str_of(arena_printf(it->client->arena, "%08" PRIx32 ".%d.%" PRId64 ".%.*s",
                            crc32c(hash, it->group->name.at, it->group->name.length), plan->change.partition,
                            plan->record.offset, STR_FORMAT(plan->change.topic)));
    return !str_is_null(plan->digest) || group_lacks_memory(it->client);
}

/* A consumer with isolation.level=read_uncommitted, which is Java's default, also gets aborted records. So
 * there can be two next records. `next` is the first, and becomes the plan unless the request names the
 * other. `ret_visible` gets the offset of the one that is not aborted. */
static bool choose_next_record(struct skip_search *it, int32_t partition, const struct skip_plan *next,
                               int64_t end, int64_t *ret_visible)
{
    struct skip_plan visible = *next;

    if (next->record.offset >= 0 && (next->batch.attributes & RECORD_BATCH_TRANSACTIONAL) != 0 &&
        !read_next_record(it, partition, next->record.offset, end, true, &visible))
        return false;
    *ret_visible = visible.record.offset;
    *it->plan = *ret_visible >= 0 && *ret_visible == it->request.offset ? visible : *next;
    it->plan->is_aborted = it->plan->record.offset != *ret_visible;
    return true;
}

static bool search_partition(struct skip_search *it, const struct partition_lag *row, int64_t *ret_visible)
{
    int64_t from = row->offsets.committed < 0 ? 0 : row->offsets.committed, stable, first;
    const char *name = arena_printf(it->client->arena, "%.*s:%d", STR_FORMAT(row->topic), row->partition);
    struct skip_plan next;

    if (name == NULL)
        return group_lacks_memory(it->client);
    if (!str_equal(it->topic.name, row->topic) && !redrive_topic_open(&it->reader, row->topic, &it->topic))
        return fail_like_reader(it);
    if (row->partition >= it->topic.partition_count)
        return group_fail(it->client, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, "there is no partition %s", name);
    if (!redrive_find_bound(&it->reader, &it->topic, row->partition, BOUND_LAST_STABLE, &stable))
        return fail_like_reader(it);
    if (!read_next_record(it, row->partition, from, stable, false, &next))
        return false;
    if (next.record.offset < 0) {
        it->held = stable < row->offsets.end ? name : it->held;
        it->is_past = it->request.offset >= 0 && it->request.offset < from;
        return true;
    }
    it->choices = it->choice_count == 0 ? name : arena_printf(it->client->arena, "%s, %s", it->choices, name);
    if (it->choices == NULL || it->choice_count++ > 0)
        return it->choices != NULL || group_lacks_memory(it->client);
    if (!choose_next_record(it, row->partition, &next, stable, ret_visible))
        return false;
    first = it->plan->record.offset;
    if (it->request.offset >= stable)
        it->plan->record.offset = -1;
    else if (it->request.offset > first &&
             !(read_next_record(it, row->partition, it->request.offset, stable, false, &next) &&
               choose_next_record(it, row->partition, &next, stable, ret_visible)))
        return false;
    it->plan->first_offset = first;
    it->plan->change = (struct offset_change){row->topic, row->partition, row->offsets.committed,
                                              it->plan->record.offset + 1};
    return write_skip_digest(it, it->plan);
}

static bool is_skip_candidate(const struct skip_request *request, const struct partition_lag *row)
{
    if (str_is_null(request->topic) ? row->is_left : !str_equal(request->topic, row->topic))
        return false;
    if (request->partition != ALL_PARTITIONS)
        return request->partition == row->partition;
    return row->offsets.end < 0 || consumer_first_unread(row->offsets) < row->offsets.end;
}

static bool refuse_other_record(struct skip_search *it)
{
    int64_t wanted = it->request.offset, first = it->plan->first_offset;

    it->plan->is_outdated = wanted < first;
    if (wanted < first)
        return group_fail(it->client, KAFKA_INVALID_REQUEST,
                          "the group is past offset %" PRId64 " already: its next record in %s is %" PRId64,
                          wanted, it->choices, first);
    return group_fail(it->client, KAFKA_INVALID_REQUEST,
                      "%s has no readable record at offset %" PRId64 "; check the partition and the offset",
                      it->choices, wanted);
}

static bool check_only_choice(struct skip_search *it, int64_t visible)
{
    const struct skip_plan *plan = it->plan;
    const struct partition_lag *row =
        group_lag_find(&it->group->lags, plan->change.topic, plan->change.partition);
    struct group_client *client = it->client;

    if (!str_is_null(it->request.digest) && !str_equal(it->request.digest, plan->digest))
        return refuse_moved_group(client, it->plan);
    if (it->is_past) {
        it->plan->is_outdated = true;
        return group_fail(client, KAFKA_INVALID_REQUEST, "the group is past offset %" PRId64 " already",
                          it->request.offset);
    }
    if (it->choice_count == 0 && it->held != NULL)
        return group_fail(client, KAFKA_INVALID_REQUEST,
                          "an open transaction holds the group's next record in %s; see penstock "
                          "transactions list",
                          it->held);
    if (it->choice_count == 0)
        return group_fail(client, KAFKA_INVALID_REQUEST, "%s",
                          it->group->lags.count > 0
                              ? "the group has no unread record to skip"
                              : "the group has no committed offsets, so name the topic and the partition");
    if (it->choice_count > 1)
        return group_fail(client, KAFKA_INVALID_REQUEST,
                          "several partitions have unread records, so name one: %s%s", it->choices,
                          it->choice_count == CHOICES_MAX ? ", ..." : "");
    if (plan->change.old >= 0 && plan->change.old < row->offsets.start && it->request.offset < 0)
        return group_fail(
            client, KAFKA_INVALID_REQUEST,
            "the group's next record has been deleted; to skip the first that is left, name the "
            "partition %s and the offset %" PRId64,
            it->choices, plan->record.offset);
    if (plan->change.old < 0 && it->request.partition == ALL_PARTITIONS)
        return group_fail(client, KAFKA_INVALID_REQUEST,
                          "the group has no committed offset in %s, and may have started anywhere; to skip "
                          "the first record there, name that partition",
                          it->choices);
    if (it->request.offset >= 0)
        return it->request.offset == plan->record.offset || refuse_other_record(it);
    if (plan->is_aborted && visible >= 0)
        return group_fail(client, KAFKA_INVALID_REQUEST,
                          "name the partition %s and an offset: the next record is %" PRId64
                          " for a consumer with isolation.level=read_committed, and the aborted record "
                          "%" PRId64 " for others",
                          it->choices, visible, plan->record.offset);
    return true;
}

/* Completes the request from its digest. Returns false if they do not fit together. */
static bool read_skip_digest(struct skip_request *request)
{
    struct str topic = request->digest, hash, partition, offset;
    const struct skip_request given = *request;
    int64_t number;

    if (!str_take_until(&topic, '.', &hash) || !str_take_until(&topic, '.', &partition) ||
        !str_take_until(&topic, '.', &offset) || !str_parse_i64(partition, &number) || number < 0 ||
        number > INT32_MAX || !str_parse_i64(offset, &request->offset))
        return false;
    request->topic = topic;
    request->partition = (int32_t)number;
    return (str_is_null(given.topic) || str_equal(given.topic, topic)) &&
           (given.partition == ALL_PARTITIONS || given.partition == number) &&
           (given.offset < 0 || given.offset == request->offset);
}

static bool read_skipping_group(struct group_client *client, struct group_state *group)
{
    if (!groups_read_lag(client, group, 1) ||
        !group_is_known(client, group, KAFKA_TOPIC_AUTHORIZATION_FAILED))
        return false;
    if (group_is_share(group))
        return group_fail(client, KAFKA_INVALID_REQUEST,
                          "it is a share group, which gives a record up by itself after "
                          "share.delivery.count.limit attempts");
    if (str_starts_with(group->name, REDRIVE_GROUP_PREFIX))
        return group_fail(client, KAFKA_INVALID_REQUEST,
                          "it records which dead letters were sent back; to give one up, discard it");
    return group_check_permission(client, group, ACL_READ);
}

bool group_plan_skip(struct group_client *client, struct group_state *group,
                     const struct skip_request *request, struct skip_plan *ret)
{
    struct redrive_result result = {0};
    const struct redrive_host host = {&real_clock, client->sender};
    struct skip_search it = {client, group, *request, ret, {&host, &result}};
    int64_t visible = -1;
    bool ok;

    *ret = (struct skip_plan){0};
    if (request->partition == ALL_PARTITIONS ? request->offset >= 0 : str_is_null(request->topic))
        return group_fail(client, KAFKA_INVALID_REQUEST, "name both the topic and the partition");
    if (!read_skipping_group(client, group))
        return false;
    if (!str_is_null(request->digest) && !read_skip_digest(&it.request))
        return refuse_moved_group(client, ret);
    ok = (blocking_client_init(&it.reader.base, client->sender, &real_clock) &&
          (it.request.partition == ALL_PARTITIONS ||
           group_lag_add(&group->lags, client->arena, it.request.topic, it.request.partition) != NULL)) ||
         group_lacks_memory(client);
    if (ok && !str_is_null(it.request.topic))
        ok = redrive_topic_open(&it.reader, it.request.topic, &it.topic) || fail_like_reader(&it);
    for (int32_t i = 0; ok && i < group->lags.count && it.choice_count < CHOICES_MAX; i++)
        if (is_skip_candidate(&it.request, &group->lags.at[i]))
            ok = search_partition(&it, &group->lags.at[i], &visible);
    blocking_client_free(&it.reader.base);
    return ok && check_only_choice(&it, visible);
}

bool group_skip(struct group_client *client, struct group_state *group, struct skip_plan *plan)
{
    if (group_commit_skip(client, group, &plan->change))
        return true;
    if (client->error == KAFKA_INVALID_UPDATE_VERSION && !client->is_in_doubt)
        return refuse_moved_group(client, plan);
    if (client->error == KAFKA_UNSTABLE_OFFSET_COMMIT && !client->is_in_doubt)
        return group_fail(client, KAFKA_INVALID_REQUEST,
                          "an open transaction may still move this offset, so nothing was skipped; see "
                          "penstock transactions list");
    if (client->error == KAFKA_UNKNOWN_MEMBER_ID && !client->is_in_doubt)
        return group_fail(client, KAFKA_NON_EMPTY_GROUP,
                          "this broker cannot remove the group's members for a skip, so stop them first");
    return false;
}
