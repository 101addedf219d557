#include "client/cli/cluster/moves_throttle.h"

#include "client/cli/core/topic_settings.h"
#include "protocol/error_codes.h"

#include <inttypes.h>

#define VALUE_BYTES_MAX 32767u /* of a setting, in Kafka's controllers */

enum { LEADER_SIDE, FOLLOWER_SIDE, SIDES };
enum throttle_list { LIST_NONE, LIST_OF_MOVES, LIST_OF_OPERATOR };

static const char *const list_keys[SIDES] = {"leader.replication.throttled.replicas",
                                             "follower.replication.throttled.replicas"};
static const char *const rate_keys[SIDES] = {"leader.replication.throttled.rate",
                                             "follower.replication.throttled.rate"};

struct topic_throttle {
    enum throttle_list lists[SIDES];
};

static bool lists_all_replicas(const struct topic_throttle *throttle)
{
    return throttle->lists[LEADER_SIDE] == LIST_OF_OPERATOR &&
           throttle->lists[FOLLOWER_SIDE] == LIST_OF_OPERATOR;
}

static void note_topic_throttle(void *arg, size_t topic_index, const struct pst_resource_configs *settings)
{
    struct topic_throttle *throttle = (struct topic_throttle *)arg + topic_index;

    for (int side = 0; side < SIDES; side++) {
        const struct pst_config_value *list = topic_settings_find(settings, list_keys[side]);

        if (list != NULL && list->value != NULL && list->value[0] != '\0')
            throttle->lists[side] = strcmp(list->value, "*") == 0 ? LIST_OF_OPERATOR : LIST_OF_MOVES;
    }
}

/* Returns one item per topic, or NULL after printing an error. */
static struct topic_throttle *read_topic_throttles(const struct layout *layout)
{
    struct topic_throttle *throttles = layout_array(layout, layout->topics->count, sizeof *throttles);

    return topic_settings_each(layout->cli, layout->topics, note_topic_throttle, throttles) ? throttles
                                                                                            : NULL;
}

static bool alter_throttle(const struct cli *cli, struct pst_resource_changes *resource)
{
    struct pst_error error;

    if (resource->change_count == 0)
        return true;
    if (pst_alter_configs(cli->client, resource, 1, false, CLI_TIMEOUT_MS, &error) != 0) {
        cli_report_error(cli, "throttle", &error);
        return false;
    }
    if (resource->outcome.code == 0 || resource->outcome.code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return true;
    cli_report_code(cli, resource->outcome.code, resource->outcome.text, "throttle of %s %s",
                    resource->type == PST_RESOURCE_TOPIC ? "topic" : "broker", resource->name);
    return false;
}

/* A NULL list removes that setting. */
static bool alter_throttle_lists(const struct cli *cli, const char *topic, const struct topic_throttle *old,
                                 const char *const lists[SIDES])
{
    struct pst_config_change changes[SIDES];
    struct pst_resource_changes resource = {.type = PST_RESOURCE_TOPIC, .name = topic, .changes = changes};

    for (int side = 0; side < SIDES; side++)
        if (old->lists[side] != LIST_OF_OPERATOR)
            changes[resource.change_count++] = (struct pst_config_change){
                list_keys[side], lists[side] == NULL ? PST_CONFIG_DELETE : PST_CONFIG_SET, lists[side]};
    return alter_throttle(cli, &resource);
}

/* A NULL rate removes the settings. */
static bool alter_throttle_rates(const struct layout *layout, const char *rate)
{
    int op = rate == NULL ? PST_CONFIG_DELETE : PST_CONFIG_SET;
    const struct pst_config_change changes[SIDES] = {{rate_keys[0], op, rate}, {rate_keys[1], op, rate}};
    const struct pst_cluster *cluster; /* the layout's brokers may be hours old */
    struct pst_error error;
    bool altered = true;

    if (pst_describe_cluster(layout->cli->client, CLI_TIMEOUT_MS, &cluster, &error) != 0) {
        cli_report_error(layout->cli, "throttle", &error);
        return false;
    }
    for (size_t i = 0; i < cluster->broker_count; i++) {
        char name[16];
        struct pst_resource_changes resource = {
            .type = PST_RESOURCE_BROKER, .name = name, .changes = changes, .change_count = SIDES};

        snprintf(name, sizeof name, "%d", cluster->brokers[i].id);
        altered &= alter_throttle(layout->cli, &resource);
    }
    pst_result_free(cluster);
    return altered;
}

static void list_throttled_replicas(const struct layout_row *row, struct broker_ids brokers, bool with_adding,
                                    struct buf *to)
{
    for (size_t i = 0; i < brokers.count; i++)
        if (with_adding || !broker_ids_has(row->adding, brokers.at[i]))
            buf_printf(to, "%s%d:%d", to->length > 0 ? "," : "", row->info->partition, brokers.at[i]);
}

/* `rows` are those of one topic. */
static bool throttle_topic(const struct cli *cli, const struct layout_row *rows, size_t count,
                           const struct topic_throttle *old)
{
    struct buf lists[SIDES];
    bool is_set = true;

    buf_init(&lists[LEADER_SIDE], VALUE_BYTES_MAX);
    buf_init(&lists[FOLLOWER_SIDE], VALUE_BYTES_MAX);
    for (size_t i = 0; i < count; i++) {
        if (rows[i].adding.count == 0)
            continue;
        list_throttled_replicas(&rows[i], layout_replicas(&rows[i]), false, &lists[LEADER_SIDE]);
        list_throttled_replicas(&rows[i], rows[i].adding, true, &lists[FOLLOWER_SIDE]);
    }
    buf_put_u8(&lists[LEADER_SIDE], 0);
    buf_put_u8(&lists[FOLLOWER_SIDE], 0);
    if (lists[LEADER_SIDE].status != PST_OK || lists[FOLLOWER_SIDE].status != PST_OK) {
        is_set = lists_all_replicas(old);
        if (!is_set)
            cli_error(cli,
                      "%s: too many partitions move for a throttle to list them; set the topic's %s and %s "
                      "to * first",
                      rows->topic, list_keys[LEADER_SIDE], list_keys[FOLLOWER_SIDE]);
    } else if (lists[FOLLOWER_SIDE].length > 1) {
        is_set = alter_throttle_lists(
            cli, rows->topic, old,
            (const char *[]){(char *)lists[LEADER_SIDE].at, (char *)lists[FOLLOWER_SIDE].at});
    }
    buf_free(&lists[LEADER_SIDE]);
    buf_free(&lists[FOLLOWER_SIDE]);
    return is_set;
}

bool moves_throttle_set(const struct layout *layout, int64_t bytes_per_second)
{
    const struct topic_throttle *throttles = read_topic_throttles(layout);
    char rate[24];

    if (throttles == NULL)
        return false;
    for (size_t first = 0, count; first < layout->row_count; first += count) {
        uint32_t topic = layout->rows[first].topic_index;

        count = layout->topics->topics[topic].partition_count;
        if (!throttle_topic(layout->cli, &layout->rows[first], count, &throttles[topic]))
            return false;
    }
    snprintf(rate, sizeof rate, "%" PRId64, bytes_per_second);
    return alter_throttle_rates(layout, rate);
}

static bool has_move_throttle(const struct topic_throttle *throttle)
{
    return throttle->lists[LEADER_SIDE] == LIST_OF_MOVES || throttle->lists[FOLLOWER_SIDE] == LIST_OF_MOVES;
}

bool moves_throttle_remove(const struct layout *layout, enum throttle_evidence evidence)
{
    struct topic_throttle *throttles = read_topic_throttles(layout);
    bool was_set = evidence == THROTTLE_WAS_SET, is_throttled = was_set, is_removed = true;

    if (throttles == NULL)
        return false;
    for (size_t i = 0; was_set && i < layout->row_count; i++)
        for (int side = 0; layout->rows[i].adding.count > 0 && side < SIDES; side++)
            if (throttles[layout->rows[i].topic_index].lists[side] == LIST_NONE)
                throttles[layout->rows[i].topic_index].lists[side] = LIST_OF_MOVES;
    for (size_t i = 0; i < layout->topics->count; i++)
        is_throttled |= has_move_throttle(&throttles[i]) ||
                        (evidence == THROTTLE_LEFT && lists_all_replicas(&throttles[i]));
    if (is_throttled && !alter_throttle_rates(layout, NULL))
        return false;
    for (size_t i = 0; i < layout->topics->count; i++)
        if (has_move_throttle(&throttles[i]))
            is_removed &= alter_throttle_lists(layout->cli, layout->topics->topics[i].name, &throttles[i],
                                               (const char *[SIDES]){NULL});
    return is_removed;
}

bool moves_throttle_count_topics(const struct layout *layout, size_t *ret_count)
{
    const struct topic_throttle *throttles = read_topic_throttles(layout);

    *ret_count = 0;
    for (size_t i = 0; throttles != NULL && i < layout->topics->count; i++)
        *ret_count += has_move_throttle(&throttles[i]);
    return throttles != NULL;
}
