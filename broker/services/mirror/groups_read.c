/* Reads the source's groups and their offsets. */
#include "broker/services/mirror/groups_internal.h"
#include "broker/services/mirror/source.h"
#include "common/os/completion.h"
#include "protocol/acl.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/message_array.h"

#include "msg/describe_cluster.h"
#include "msg/describe_share_group_offsets.h"
#include "msg/list_groups.h"
#include "msg/offset_fetch.h"

#include <stdio.h>

#define FETCH_VERSION_OF_ALL_TOPICS 2
#define FETCH_VERSION_OF_STABLE     7
#define FETCH_VERSION_OF_GROUPS     8
#define FETCH_VERSION_LAST_BY_NAME  9

/* ---- a request that blocks ---- */

struct source_query {
    struct source_request request;
    int32_t broker;      /* -1 together with a group: that group's coordinator */
    struct str group_id; /* may be null */
    void *response;      /* room for the API's response, whose data goes into the batch's arena */

    struct group_round *round;
    struct completion done;
    link_err_t error;
    char text[GROUPS_PROBLEM_BYTES];
};

static void keep_query_response(struct source_request *request, link_err_t error, const char *text,
                                const void *response)
{
    struct source_query *query = CONTAINER_OF(request, struct source_query, request);

    if (error == LINK_ERR_NONE &&
        message_copy(api_find(request->api_key)->response, request->version, response,
                     query->round->batch_arena, query->response) != PST_OK) {
        error = LINK_ERR_NO_MEMORY;
        text = "out of memory";
    }
    query->error = error;
    snprintf(query->text, sizeof query->text, "%s", error == LINK_ERR_NONE ? "" : text);
    completion_signal(&query->done);
}

static void send_source_query(void *arg)
{
    struct source_query *query = arg;
    struct mirror_source *source = query->round->mirror->source;

    if (query->broker < 0 && !str_is_null(query->group_id))
        source_send_to_coordinator(source, query->group_id, &query->request);
    else
        source_send(source, query->broker, &query->request);
}

static bool query_source(struct group_round *round, struct source_query *query)
{
    query->round = round;
    query->request.on_response = keep_query_response;
    completion_init(&query->done);
    reactor_run(&round->mirror->reactor, send_source_query, query);
    completion_wait(&query->done);
    return query->error == LINK_ERR_NONE;
}

/* ---- the list of groups ---- */

struct broker_walk {
    const struct mirror_source *source;
    int32_t id;
};

/* The metadata may change between two calls, so the walk goes by ids and not by a cursor. */
static void find_next_source_broker(void *arg)
{
    struct broker_walk *walk = arg;
    int32_t next = -1, id;

    for (size_t cursor = 0; (id = source_next_broker(walk->source, &cursor)) >= 0;)
        if (id > walk->id && (next < 0 || id < next))
            next = id;
    walk->id = next;
}

static void list_groups_of_source_broker(struct group_round *round, int32_t broker)
{
    struct list_groups_request request = {0};
    struct list_groups_response response = {0};
    struct source_query query = {
        {.api_key = API_LIST_GROUPS, .version_min = 0, .version_max = 5, .body = &request},
        broker,
        .response = &response};

    if (!query_source(round, &query) || response.error_code != KAFKA_NONE) {
        group_round_fail(round, "the source's broker %d has not listed its groups: %s", (int)broker,
                         query.error != LINK_ERR_NONE ? query.text : kafka_error_text(response.error_code));
        return;
    }
    for (int32_t i = 0; i < response.groups_count; i++) {
        const struct list_groups_response_listed_group *listed = &response.groups[i];
        struct str state = listed->group_state;

        group_round_add(round, (struct copied_group){.id = listed->group_id,
                                                     .source_broker = broker,
                                                     .is_share = str_equal_text(listed->group_type, "share"),
                                                     .has_source_members = state.length > 0 &&
                                                                           !str_equal_text(state, "Empty") &&
                                                                           !str_equal_text(state, "Dead")});
    }
}

void list_source_groups(struct group_round *round)
{
    struct broker_walk walk = {round->mirror->source, -1};

    reactor_run(&round->mirror->reactor, find_next_source_broker, &walk);
    if (walk.id < 0)
        group_round_fail(round, "no broker of the source is known");
    while (walk.id >= 0) {
        list_groups_of_source_broker(round, walk.id);
        arena_clear(round->batch_arena);
        reactor_run(&round->mirror->reactor, find_next_source_broker, &walk);
    }
}

bool source_lists_all_groups(struct group_round *round)
{
    struct describe_cluster_request request = {.include_cluster_authorized_operations = true,
                                               .endpoint_type = 1};
    struct describe_cluster_response response = {0};
    struct source_query query = {
        {.api_key = API_DESCRIBE_CLUSTER, .version_min = 0, .version_max = 0, .body = &request},
        SOURCE_ANY_BROKER,
        .response = &response};

    return query_source(round, &query) && response.error_code == KAFKA_NONE &&
           (response.cluster_authorized_operations & 1 << ACL_DESCRIBE) != 0;
}

/* ---- offsets ---- */

static void note_unread_group(struct group_round *round, struct copied_group *group, link_err_t error,
                              const char *text)
{
    bool is_denied = error == KAFKA_GROUP_AUTHORIZATION_FAILED;

    /* A group that was deleted, or that the mirror's user may no longer list, has nothing to copy. */
    group->is_read = error == KAFKA_GROUP_ID_NOT_FOUND || (is_denied && group->source_broker < 0);
    if (!group->is_read)
        group_round_fail(round, "the source has not given the offsets of the group %.*s: %s",
                         STR_FORMAT(group->id),
                         is_denied      ? "give the mirror's user DESCRIBE on that group"
                         : text != NULL ? text
                                        : kafka_error_text((enum kafka_error)error));
}

/* Makes room for the offsets of a group whose response has no error. */
static bool begin_group_offsets(struct group_round *round, struct copied_group *group, size_t count)
{
    group->offsets = arena_array(round->batch_arena, count, sizeof *group->offsets);
    group->is_read = group->offsets != NULL;
    if (!group->is_read)
        group_round_fail(round, "out of memory");
    return group->is_read;
}

static void add_group_offset(struct group_round *round, struct copied_group *group, struct str topic,
                             int32_t partition, int64_t offset, struct str metadata, int16_t error)
{
    const struct round_copy *found = hashmap_get(round->copies, topic);
    const struct metadata_topic *copy = metadata_topic_find(round->image, topic);
    struct copied_offset *to = &group->offsets[group->count];

    if (found == NULL || partition < 0 || (offset < 0 && error == KAFKA_NONE))
        return;
    if (error != KAFKA_NONE && error != KAFKA_UNSTABLE_OFFSET_COMMIT)
        group_round_fail(round, "the source has not given the offset of the group %.*s in %.*s-%d: %s",
                         STR_FORMAT(group->id), STR_FORMAT(topic), (int)partition, kafka_error_text(error));
    *to =
        (struct copied_offset){.history = {copy->id, partition, found->since_ms, .source = -1, .written = -1},
                               .topic = topic,
                               .metadata = str_is_null(metadata) ? STR_LITERAL("") : metadata,
                               .source = error == KAFKA_NONE ? offset : -1};
    group->count++;
}

static void take_fetched_group(struct group_round *round, struct copied_group *group,
                               const struct offset_fetch_response_group *fetched)
{
    size_t count = 0;

    if (fetched->error_code != KAFKA_NONE) {
        note_unread_group(round, group, fetched->error_code, NULL);
        return;
    }
    for (int32_t i = 0; i < fetched->topics_count; i++)
        count += (size_t)fetched->topics[i].partitions_count;
    if (!begin_group_offsets(round, group, count))
        return;
    for (int32_t i = 0; i < fetched->topics_count; i++) {
        for (int32_t k = 0; k < fetched->topics[i].partitions_count; k++) {
            const struct offset_fetch_response_partitions *one = &fetched->topics[i].partitions[k];

            add_group_offset(round, group, fetched->topics[i].name, one->partition_index,
                             one->committed_offset, one->metadata, one->error_code);
        }
    }
}

static void prepare_single_fetch(struct source_request *request)
{
    struct offset_fetch_request *body = (struct offset_fetch_request *)request->body;

    body->require_stable = request->version >= FETCH_VERSION_OF_STABLE;
}

/* Before Kafka 3.0, a request names one group. */
static void read_single_group(struct group_round *round, struct copied_group *group)
{
    struct offset_fetch_request request = {.group_id = group->id, .topics_count = -1};
    struct offset_fetch_response response;
    struct source_query query = {{.api_key = API_OFFSET_FETCH,
                                  .version_min = FETCH_VERSION_OF_ALL_TOPICS,
                                  .version_max = FETCH_VERSION_OF_GROUPS - 1,
                                  .body = &request,
                                  .prepare = prepare_single_fetch},
                                 group->source_broker,
                                 group->id,
                                 &response};
    size_t count = 0;

    if (!query_source(round, &query)) {
        note_unread_group(round, group, query.error, query.text);
        return;
    }
    if (response.error_code != KAFKA_NONE) {
        note_unread_group(round, group, response.error_code, NULL);
        return;
    }
    for (int32_t i = 0; i < response.topics_count; i++)
        count += (size_t)response.topics[i].partitions_count;
    if (!begin_group_offsets(round, group, count))
        return;
    for (int32_t i = 0; i < response.topics_count; i++) {
        for (int32_t k = 0; k < response.topics[i].partitions_count; k++) {
            const struct offset_fetch_response_partition *one = &response.topics[i].partitions[k];

            add_group_offset(round, group, response.topics[i].name, one->partition_index,
                             one->committed_offset, one->metadata, one->error_code);
        }
    }
}

/* Asks for stable offsets. Otherwise a promotion could copy the records of a transaction without the offsets
 * that it has committed, and the application would process those records again. */
static void read_batch_of_groups(struct group_round *round, struct copied_group *groups, size_t count)
{
    struct offset_fetch_request_group wanted[GROUPS_PER_BATCH];
    struct offset_fetch_request request;
    struct offset_fetch_response response;
    struct source_query query = {{.api_key = API_OFFSET_FETCH,
                                  .version_min = FETCH_VERSION_OF_GROUPS,
                                  .version_max = FETCH_VERSION_LAST_BY_NAME,
                                  .body = &request},
                                 groups[0].source_broker,
                                 groups[0].id,
                                 &response};

    message_init(&offset_fetch_request_schema, &request);
    request.groups = wanted;
    request.groups_count = (int32_t)count;
    request.require_stable = true;
    for (size_t i = 0; i < count; i++) {
        message_init(&offset_fetch_request_group_schema, &wanted[i]);
        wanted[i].group_id = groups[i].id;
        wanted[i].topics_count = -1;
    }
    if (!query_source(round, &query) && query.error == LINK_ERR_UNSUPPORTED) {
        for (size_t i = 0; i < count; i++)
            read_single_group(round, &groups[i]);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        int32_t found = 0;

        while (query.error == LINK_ERR_NONE && found < response.groups_count &&
               !str_equal(response.groups[found].group_id, groups[i].id))
            found++;
        if (query.error != LINK_ERR_NONE)
            note_unread_group(round, &groups[i], query.error, query.text);
        else if (found == response.groups_count)
            note_unread_group(round, &groups[i], LINK_ERR_BAD_RESPONSE, "the response lacks the group");
        else
            take_fetched_group(round, &groups[i], &response.groups[found]);
    }
}

static void read_source_share_group(struct group_round *round, struct copied_group *group)
{
    struct describe_share_group_offsets_request_group wanted = {.group_id = group->id, .topics_count = -1};
    struct describe_share_group_offsets_request request = {.groups = &wanted, .groups_count = 1};
    struct describe_share_group_offsets_response response;
    struct source_query query = {
        {.api_key = API_DESCRIBE_SHARE_GROUP_OFFSETS, .version_min = 0, .version_max = 1, .body = &request},
        group->source_broker,
        group->id,
        &response};
    const struct describe_share_group_offsets_response_group *found;
    size_t count = 0;

    if (!query_source(round, &query)) {
        note_unread_group(round, group, query.error, query.text);
        return;
    }
    found = response.groups;
    if (response.groups_count != 1 || found->error_code != KAFKA_NONE) {
        note_unread_group(round, group,
                          response.groups_count == 1 ? found->error_code : KAFKA_UNKNOWN_SERVER_ERROR, NULL);
        return;
    }
    for (int32_t i = 0; i < found->topics_count; i++)
        count += (size_t)found->topics[i].partitions_count;
    if (!begin_group_offsets(round, group, count))
        return;
    for (int32_t i = 0; i < found->topics_count; i++) {
        for (int32_t k = 0; k < found->topics[i].partitions_count; k++) {
            const struct describe_share_group_offsets_response_partition *one =
                &found->topics[i].partitions[k];

            add_group_offset(round, group, found->topics[i].topic_name, one->partition_index,
                             one->start_offset, str_null(), one->error_code);
        }
    }
}

size_t read_source_offsets(struct group_round *round, struct copied_group *groups, size_t count)
{
    size_t taken = 1;

    if (groups[0].is_share) {
        read_source_share_group(round, &groups[0]);
        return 1;
    }
    while (taken < count && taken < GROUPS_PER_BATCH && groups[0].source_broker >= 0 &&
           groups[taken].source_broker == groups[0].source_broker && !groups[taken].is_share)
        taken++;
    read_batch_of_groups(round, groups, taken);
    return taken;
}
