/* What `penstock groups describe` shows of dead letters and delay topics. */
#include "client/admin/admin_offsets.h"
#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/groups/groups.h"
#include "client/core/leaders.h"
#include "common/json/json_writer.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include "msg/list_offsets.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define DELIVERY_VERSION 7 /* of ListOffsets */

/* ---- dead letters ---- */

static pst_err_t sum_dead_letters(struct pst_client *client, const struct pst_topic_info *topic, int64_t *ret)
{
    size_t count = topic->partition_count;
    struct pst_offset_query *queries = calloc(2 * count + 1, sizeof *queries);
    struct offset_gaps *gaps = calloc(2 * count + 1, sizeof *gaps);
    int64_t sum = 0;
    pst_err_t code;

    if (queries == NULL || gaps == NULL) {
        free(queries);
        free(gaps);
        return PST_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < 2 * count; i++)
        queries[i] =
            (struct pst_offset_query){.topic = topic->name,
                                      .partition = topic->partitions[i % count].partition,
                                      .timestamp_ms = i < count ? PST_TIME_EARLIEST : PST_TIME_LATEST};
    code = admin_list_offsets(client, queries, 2 * count, CLI_TIMEOUT_MS, gaps, NULL);
    for (size_t i = 0; code == 0 && i < count; i++) {
        const struct pst_offset_query *start = &queries[i], *end = &queries[count + i];

        code = start->outcome.code != 0 ? start->outcome.code : end->outcome.code;
        if (code == 0 && start->offset >= 0)
            sum += offset_gaps_count_records(&gaps[count + i], start->offset, end->offset);
    }
    free(gaps);
    free(queries);
    *ret = code == 0 ? sum : -1;
    return code;
}

static pst_err_t count_dead_letters(struct pst_client *client, const char *topic, int64_t *ret)
{
    const struct pst_topics *topics;
    pst_err_t code = pst_describe_topics(client, &topic, 1, CLI_TIMEOUT_MS, &topics, NULL);

    if (code != 0)
        return code;
    code = topics->topics->code != 0 ? topics->topics->code : sum_dead_letters(client, topics->topics, ret);
    pst_result_free(topics);
    return code;
}

void group_letters_read(const struct groups *groups, const char *group, struct group_letters *ret)
{
    const struct pst_resource resource = {PST_RESOURCE_GROUP, group};
    struct pst_client *client = groups->cli.client;
    const struct pst_config_value *name;
    const struct pst_configs *configs;

    *ret = (struct group_letters){.count = -1};
    ret->code = pst_describe_configs(client, &resource, 1, false, false, CLI_TIMEOUT_MS, &configs, NULL);
    if (ret->code != 0)
        return;
    ret->code = configs->resources->code;
    name = topic_settings_find(configs->resources, "errors.deadletterqueue.topic.name");
    if (name != NULL && name->value != NULL)
        snprintf(ret->topic, sizeof ret->topic, "%s", name->value);
    pst_result_free(configs);
    if (ret->topic[0] != '\0')
        ret->code = count_dead_letters(client, ret->topic, &ret->count);
    else if (ret->code == 0)
        ret->count = 0;
}

void group_letters_print(const struct group_letters *letters)
{
    if (letters->topic[0] == '\0' && letters->code == 0)
        return;
    cli_printf(stdout, "dead letters%s%s: ", letters->topic[0] != '\0' ? " in " : "", letters->topic);
    if (letters->code == 0)
        printf("%" PRId64 "\n", letters->count);
    else
        printf("unknown (%s)\n", pst_err_name(letters->code));
}

/* ---- delay topics ---- */

static void note_waiting_topic(void *arg, size_t topic_index, const struct pst_resource_configs *settings)
{
    struct waiting_topics *waiting = arg;
    const struct pst_config_value *target = topic_settings_find(settings, "penstock.deliver.to");
    struct waiting_link link = {.topic = &waiting->all->topics[topic_index], .lateness_ms = -1};

    if (target != NULL && target->value != NULL && target->value[0] != '\0') {
        snprintf(link.target, sizeof link.target, "%s", target->value);
        waiting->links[waiting->count++] = link;
    }
    waiting->unread += settings->code != 0;
}

bool waiting_topics_read(struct groups *groups)
{
    struct waiting_topics *waiting = &groups->waiting;
    struct pst_error error;

    if (pst_describe_topics(groups->cli.client, NULL, 0, CLI_TIMEOUT_MS, &waiting->all, &error) != 0) {
        cli_report_error(&groups->cli, "topics", &error);
        return false;
    }
    waiting->links = calloc(waiting->all->count + 1, sizeof *waiting->links);
    if (waiting->links == NULL) {
        cli_error(&groups->cli, "out of memory");
        return false;
    }
    if (!topic_settings_each(&groups->cli, waiting->all, note_waiting_topic, waiting))
        return false;
    if (waiting->unread > 0)
        cli_error(&groups->cli,
                  "delay topics may be missing: the settings of %zu of the topics cannot be read, which "
                  "needs the permission DescribeConfigs",
                  waiting->unread);
    return true;
}

void waiting_topics_free(struct waiting_topics *waiting)
{
    free(waiting->links);
    pst_result_free(waiting->all);
}

/* ---- their figures, in tagged fields of ListOffsets ---- */

static void *build_delivery_query(struct arena *arena, const struct leader_item *items, const size_t *chosen,
                                  size_t count, void *arg)
{
    struct list_offsets_request *request = arena_alloc(arena, sizeof *request);
    struct list_offsets_request_topic *topic = arena_alloc(arena, sizeof *topic);
    struct list_offsets_request_partition *partitions = arena_array(arena, count, sizeof *partitions);

    (void)arg;
    if (request == NULL || topic == NULL || partitions == NULL)
        return NULL;
    for (size_t i = 0; i < count; i++)
        partitions[i] =
            (struct list_offsets_request_partition){.partition_index = items[chosen[i]].partition,
                                                    .current_leader_epoch = items[chosen[i]].leader_epoch,
                                                    .timestamp = PST_TIME_EARLIEST,
                                                    .max_num_offsets = 1};
    *topic = (struct list_offsets_request_topic){
        .name = str_of(items->topic), .partitions = partitions, .partitions_count = (int32_t)count};
    message_init(&list_offsets_request_schema, request);
    request->replica_id = -1;
    request->topics = topic;
    request->topics_count = 1;
    request->wants_delivery = true;
    return request;
}

static void add_delivery_state(struct waiting_link *link,
                               const struct list_offsets_response_partition_response *found)
{
    if (found->waiting < 0 || link->waiting < 0 ||
        __builtin_add_overflow(link->waiting, found->waiting, &link->waiting))
        link->waiting = -1;
    if (found->overdue_ms > link->overdue_ms)
        link->overdue_ms = found->overdue_ms;
    if (found->lateness_ms > link->lateness_ms)
        link->lateness_ms = found->lateness_ms;
    if (found->delivery_problem.length > 0)
        snprintf(link->problem, sizeof link->problem, "%.*s", STR_FORMAT(found->delivery_problem));
}

static void take_delivery_states(const void *message, int16_t version, struct leader_item *items,
                                 const size_t *chosen, size_t count, void *arg)
{
    const struct list_offsets_response *response = message;

    (void)version;
    for (int32_t i = 0; response->topics_count == 1 && i < response->topics->partitions_count; i++) {
        const struct list_offsets_response_partition_response *found = &response->topics->partitions[i];
        size_t index = leader_find(items, chosen, count, response->topics->name, found->partition_index);

        if (index == SIZE_MAX)
            continue;
        outcome_set(items[index].outcome, found->error_code, str_null());
        if (found->error_code == KAFKA_NONE)
            add_delivery_state(arg, found);
    }
}

static pst_err_t ask_delivery_states(struct pst_client *client, struct waiting_link *link)
{
    size_t count = link->topic->partition_count;
    struct leader_item *items = calloc(count + 1, sizeof *items);
    struct pst_outcome *outcomes = calloc(count + 1, sizeof *outcomes);
    struct leader_work work = {.call = {.api_key = API_LIST_OFFSETS,
                                        .version_min = DELIVERY_VERSION,
                                        .version_max = DELIVERY_VERSION},
                               .build = build_delivery_query,
                               .take = take_delivery_states,
                               .arg = link};
    pst_err_t code = items == NULL || outcomes == NULL ? PST_ERR_NO_MEMORY : link->topic->code;

    for (size_t i = 0; code == 0 && i < count; i++)
        items[i] = (struct leader_item){link->topic->name, link->topic->partitions[i].partition, &outcomes[i],
                                        true, -1};
    if (code == 0)
        code = leaders_do(client, &work, items, count, CLI_TIMEOUT_MS, NULL);
    for (size_t i = 0; code == 0 && i < count; i++)
        code = outcomes[i].code;
    free(items);
    free(outcomes);
    return code;
}

static void measure_waiting_link(const struct groups *groups, struct waiting_link *link)
{
    pst_err_t code;

    if (link->is_measured)
        return;
    link->is_measured = true;
    code = ask_delivery_states(groups->cli.client, link);
    if (code != 0 && link->problem[0] == '\0')
        snprintf(link->problem, sizeof link->problem, "a partition cannot be read (%s)", pst_err_name(code));
    if (code != 0 || link->waiting < 0)
        link->waiting = link->overdue_ms = link->lateness_ms = -1;
}

/* ---- showing them ---- */

static void put_waiting_link(const struct waiting_link *link, struct buf *json)
{
    json_open(json, NULL, '{');
    json_put_text(json, "topic", str_of(link->topic->name));
    json_put_known(json, "waiting", link->waiting);
    json_put_known(json, "lateness_ms", link->lateness_ms);
    json_put_known(json, "overdue_ms", link->overdue_ms);
    json_put_text(json, "problem", link->problem[0] == '\0' ? str_null() : str_of(link->problem));
    json_close(json, '}');
}

void waiting_topics_put(const struct groups *groups, const char *target, struct buf *json)
{
    struct waiting_link *links = groups->waiting.links;

    if (!groups->shows_waiting)
        return;
    json_open(json, "waiting_topics", '[');
    for (size_t i = 0; i < groups->waiting.count; i++)
        if (strcmp(links[i].target, target) == 0)
            json_put_text(json, NULL, str_of(links[i].topic->name));
    json_close(json, ']');
    json_open(json, "deliveries", '[');
    for (size_t i = 0; i < groups->waiting.count; i++) {
        if (strcmp(links[i].target, target) == 0) {
            measure_waiting_link(groups, &links[i]);
            put_waiting_link(&links[i], json);
        }
    }
    json_close(json, ']');
}

static void print_waiting_link(const struct waiting_link *link)
{
    cli_printf(stdout, "delay topic %s delivers to %s: ", link->topic->name, link->target);
    if (link->waiting < 0)
        printf("waiting unknown");
    else
        printf("%" PRId64 " waiting", link->waiting);
    if (link->lateness_ms >= 0)
        printf(", lateness %" PRId64 " ms", link->lateness_ms);
    if (link->overdue_ms > 0)
        printf(", overdue by %" PRId64 " ms", link->overdue_ms);
    cli_printf(stdout, "%s%s\n", link->problem[0] == '\0' ? "" : "; ", link->problem);
}

void waiting_topics_print(const struct groups *groups, const struct group_lag *rows)
{
    for (size_t i = 0; rows->count > 0 && i < groups->waiting.count; i++) {
        struct waiting_link *link = &groups->waiting.links[i];
        struct str target = str_of(link->target);

        if (bsearch(&target, rows->at, (size_t)rows->count, sizeof *rows->at, str_compare_elements) != NULL) {
            measure_waiting_link(groups, link);
            print_waiting_link(link);
        }
    }
}
