/* What `penstock groups describe` shows of dead letters and delay topics. */
#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"
#include "client/cli/groups/groups.h"
#include "common/json/json_writer.h"
#include "protocol/error_codes.h"
#include "protocol/ops/part_list.h"
#include "protocol/ops/records/ranges.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* Takes the step for all partitions, after STEP_START if it is STEP_END. Returns the first error. */
static enum kafka_error ask_topic_leaders(const struct groups *groups, const char *topic,
                                          enum range_step step, struct record_range **ret, size_t *ret_count)
{
    const struct records_client client = {groups->client.sender, groups->client.arena, CLI_TIMEOUT_MS};
    struct metadata_response found;
    enum kafka_error error = topics_look_up(&client, str_of(topic), &found);

    *ret_count = 0;
    if (error != KAFKA_NONE)
        return error;
    *ret = ranges_of_topic(&client, found.topics, -1);
    if (*ret == NULL)
        return KAFKA_UNKNOWN_SERVER_ERROR;
    *ret_count = (size_t)found.topics->partitions_count;
    if (step == STEP_END)
        ranges_ask(&client, STEP_START, *ret, *ret_count);
    ranges_ask(&client, step, *ret, *ret_count);
    for (size_t i = 0; error == KAFKA_NONE && i < *ret_count; i++)
        error = (*ret)[i].error;
    return error;
}

/* ---- dead letters ---- */

static pst_err_t count_dead_letters(const struct groups *groups, const char *topic, int64_t *ret)
{
    struct record_range *ranges = NULL;
    size_t count;
    enum kafka_error error = ask_topic_leaders(groups, topic, STEP_END, &ranges, &count);

    *ret = error == KAFKA_NONE ? 0 : RECORDS_UNKNOWN;
    for (size_t i = 0; i < count; i++)
        *ret = records_sum(*ret, range_count(&ranges[i], ranges[i].end));
    return error;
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
        ret->code = count_dead_letters(groups, ret->topic, &ret->count);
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
    const struct pst_config_value *target = topic_settings_find(settings, DELAY_TOPIC_SETTING);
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

    waiting_topics_free(waiting);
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
    *waiting = (struct waiting_topics){0};
}

/* ---- their figures, in tagged fields of ListOffsets ---- */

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

static void measure_waiting_link(const struct groups *groups, struct waiting_link *link)
{
    struct record_range *ranges = NULL;
    size_t count;
    pst_err_t code;

    if (link->is_measured)
        return;
    link->is_measured = true;
    code = ask_topic_leaders(groups, link->topic->name, STEP_DELIVERY, &ranges, &count);
    for (size_t i = 0; i < count; i++)
        if (ranges[i].error == KAFKA_NONE)
            add_delivery_state(link, ranges[i].listed);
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
