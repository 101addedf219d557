/* What `penstock groups describe` shows of dead letters and waiting topics. Kafka's protocol has their
 * settings and offsets, but neither the number of waiting records nor their lateness. */
#include "client/cli/cluster/topic_settings.h"
#include "client/cli/core/print.h"
#include "client/cli/groups.h"
#include "common/text/json_writer.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* ---- dead letters ---- */

static pst_err_t sum_dead_letters(struct pst_client *client, const struct pst_topic_info *topic, int64_t *ret)
{
    size_t count = topic->partition_count;
    struct pst_offset_query *queries = calloc(2 * count + 1, sizeof *queries);
    int64_t sum = 0;
    pst_err_t code;

    if (queries == NULL)
        return PST_ERR_NO_MEMORY;
    for (size_t i = 0; i < 2 * count; i++)
        queries[i] =
            (struct pst_offset_query){.topic = topic->name,
                                      .partition = topic->partitions[i % count].partition,
                                      .timestamp_ms = i < count ? PST_TIME_EARLIEST : PST_TIME_LATEST};
    code = pst_list_offsets(client, queries, 2 * count, CLI_TIMEOUT_MS, NULL);
    for (size_t i = 0; code == 0 && i < count; i++) {
        const struct pst_offset_query *start = &queries[i], *end = &queries[count + i];

        code = start->outcome.code != 0 ? start->outcome.code : end->outcome.code;
        if (code == 0 && start->offset >= 0 && end->offset > start->offset)
            sum += end->offset - start->offset;
    }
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

/* ---- waiting topics ---- */

static void note_waiting_topic(void *arg, size_t topic_index, const struct pst_resource_configs *settings)
{
    struct waiting_topics *waiting = arg;
    const struct pst_config_value *target = topic_settings_find(settings, "penstock.deliver.to");
    struct waiting_link link = {.topic = waiting->all->topics[topic_index].name};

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
                  "waiting topics may be missing: the settings of %zu of the topics cannot be read, which "
                  "needs the permission DescribeConfigs",
                  waiting->unread);
    return true;
}

void waiting_topics_free(struct waiting_topics *waiting)
{
    free(waiting->links);
    pst_result_free(waiting->all);
}

void waiting_topics_put(const struct groups *groups, const char *target, struct buf *json)
{
    if (!groups->shows_waiting)
        return;
    json_open(json, "waiting_topics", '[');
    for (size_t i = 0; i < groups->waiting.count; i++)
        if (strcmp(groups->waiting.links[i].target, target) == 0)
            json_put_text(json, NULL, str_of(groups->waiting.links[i].topic));
    json_close(json, ']');
}

static int compare_row_topic(const void *topic, const void *row)
{
    return strcmp(topic, ((const struct group_row *)row)->topic);
}

void waiting_topics_print(const struct groups *groups, const struct group_rows *rows)
{
    for (size_t i = 0; rows->count > 0 && i < groups->waiting.count; i++) {
        const struct waiting_link *link = &groups->waiting.links[i];

        if (bsearch(link->target, rows->rows, rows->count, sizeof *rows->rows, compare_row_topic) != NULL)
            cli_printf(stdout, "waiting topic %s delivers to %s\n", link->topic, link->target);
    }
}
