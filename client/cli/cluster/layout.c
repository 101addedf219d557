#include "client/cli/cluster/layout.h"
#include "client/cli/core/table.h"
#include "common/bisect.h"
#include "common/compare.h"

#include "common/json/json_writer.h"
#include "protocol/error_codes.h"

#include <stdlib.h>

#define SIZES_MS 5000 /* a broker that hangs costs only the sizes */

const struct pst_reassignment *find_reassignment(const struct pst_reassignments *moving, const char *topic,
                                                 int32_t partition)
{
    size_t at;

    if (moving == NULL)
        return NULL;
    BISECT(at, moving->count,
           compare_topic_partitions(moving->items[at].topic, moving->items[at].partition, topic, partition) <
               0);
    if (at == moving->count || moving->items[at].partition != partition ||
        strcmp(moving->items[at].topic, topic) != 0)
        return NULL;
    return &moving->items[at];
}

bool broker_ids_has(struct broker_ids ids, int32_t id)
{
    for (size_t i = 0; i < ids.count; i++)
        if (ids.at[i] == id)
            return true;
    return false;
}

bool broker_ids_equal(struct broker_ids a, struct broker_ids b)
{
    return a.count == b.count && (a.count == 0 || memcmp(a.at, b.at, a.count * sizeof *a.at) == 0);
}

void broker_ids_print(struct broker_ids ids)
{
    if (ids.count == 0)
        putchar('-');
    for (size_t i = 0; i < ids.count; i++)
        printf("%s%d", i > 0 ? "," : "", ids.at[i]);
}

void broker_ids_add_cell(struct broker_ids ids)
{
    table_text(NULL);
    for (size_t i = 0; i < ids.count; i++)
        table_append("%s%d", i > 0 ? "," : "", ids.at[i]);
}

void broker_ids_put(struct buf *json, const char *name, struct broker_ids ids)
{
    json_put_ids(json, name, ids.at, ids.count);
}

void *layout_array(const struct layout *layout, size_t count, size_t item_bytes)
{
    void *items = layout->arena == NULL ? NULL : arena_array(layout->arena, count, item_bytes);

    if (items == NULL) {
        cli_error(layout->cli, "out of memory");
        exit(CLI_FAILED);
    }
    return items;
}

/* Returns the index of the first row that is not before this partition. */
static size_t layout_position(const struct layout *layout, struct str topic, int32_t partition)
{
    size_t at;

    BISECT(at, layout->row_count,
           compare_numbered_names(str_of(layout->rows[at].topic), layout->rows[at].info->partition, topic,
                                  partition) < 0);
    return at;
}

struct layout_row *layout_find_str(const struct layout *layout, struct str topic, int32_t partition)
{
    struct layout_row *row = &layout->rows[layout_position(layout, topic, partition)];

    return row < layout->rows + layout->row_count && row->info->partition == partition &&
                   str_equal_text(topic, row->topic)
               ? row
               : NULL;
}

struct layout_row *layout_find(const struct layout *layout, const char *topic, int32_t partition)
{
    return layout_find_str(layout, str_of(topic), partition);
}

const struct pst_broker_info *layout_broker(const struct layout *layout, int32_t id)
{
    for (size_t i = 0; i < layout->cluster->broker_count; i++)
        if (layout->cluster->brokers[i].id == id)
            return &layout->cluster->brokers[i];
    return NULL;
}

static void list_layout_rows(struct layout *layout)
{
    size_t count = 0;

    for (size_t i = 0; i < layout->topics->count; i++)
        count += layout->topics->topics[i].partition_count;
    layout->rows = layout_array(layout, count, sizeof *layout->rows);
    for (size_t i = 0; i < layout->topics->count; i++) {
        const struct pst_topic_info *topic = &layout->topics->topics[i];

        for (size_t k = 0; topic->name != NULL && k < topic->partition_count; k++)
            layout->rows[layout->row_count++] = (struct layout_row){
                .topic = topic->name, .topic_index = (uint32_t)i, .info = &topic->partitions[k], .bytes = -1};
    }
    for (size_t i = 0; layout->moving != NULL && i < layout->moving->count; i++) {
        const struct pst_reassignment *move = &layout->moving->items[i];
        struct layout_row *row = layout_find(layout, move->topic, move->partition);

        if (row != NULL) {
            row->is_moving = true;
            row->adding = (struct broker_ids){move->adding, move->adding_count};
        }
    }
}

static void add_replica_sizes(struct layout *layout, const struct pst_log_dir *dir)
{
    for (size_t i = 0; i < dir->replica_count; i++) {
        const struct pst_replica_size *replica = &dir->replicas[i];
        struct layout_row *row = layout_find(layout, replica->topic, replica->partition);

        if (row == NULL || replica->future)
            continue;
        if (broker_ids_has(row->adding, dir->broker))
            row->added_bytes += replica->size_bytes;
        else if (replica->size_bytes > row->bytes)
            row->bytes = replica->size_bytes;
    }
}

bool layout_load(struct layout *layout, struct cli *cli, const char *const *names, size_t count,
                 unsigned parts)
{
    struct pst_error error;

    *layout = (struct layout){.cli = cli, .arena = arena_new(SIZE_MAX / 2)};
    if (((parts & LAYOUT_MOVES) != 0 &&
         pst_list_reassignments(cli->client, CLI_TIMEOUT_MS, &layout->moving, &error) != 0) ||
        pst_describe_cluster(cli->client, CLI_TIMEOUT_MS, &layout->cluster, &error) != 0 ||
        pst_describe_topics(cli->client, names, count, CLI_TIMEOUT_MS, &layout->topics, &error) != 0) {
        cli_report_error(cli, "describe", &error);
        return false;
    }
    list_layout_rows(layout);
    if ((parts & LAYOUT_SIZES) != 0 &&
        pst_describe_log_dirs(cli->client, -1, SIZES_MS, &layout->dirs, NULL) == 0)
        for (size_t i = 0; i < layout->dirs->count; i++)
            add_replica_sizes(layout, &layout->dirs->dirs[i]);
    return true;
}

void layout_of_topics(struct layout *layout, struct cli *cli, const struct pst_topics *topics)
{
    *layout = (struct layout){.cli = cli, .arena = arena_new(SIZE_MAX / 2), .topics = topics};
    if (topics != NULL)
        list_layout_rows(layout);
}

bool layout_check_complete(const struct layout *layout)
{
    for (size_t i = 0; layout->dirs != NULL && i < layout->dirs->count; i++) {
        const struct pst_log_dir *dir = &layout->dirs->dirs[i];

        for (size_t k = 0; k < dir->replica_count; k++) {
            if (layout_find(layout, dir->replicas[k].topic, dir->replicas[k].partition) != NULL)
                continue;
            cli_error(layout->cli,
                      "this user may not describe the topic %s, so its replicas would be overlooked; allow "
                      "that, or try again if the topic has just been created or deleted",
                      dir->replicas[k].topic);
            return false;
        }
    }
    return true;
}

void layout_free(struct layout *layout)
{
    pst_result_free(layout->dirs);
    pst_result_free(layout->moving);
    pst_result_free(layout->topics);
    pst_result_free(layout->cluster);
    arena_free(layout->arena);
    *layout = (struct layout){0};
}

/* Returns false if the word names a partition that does not exist. */
static bool select_layout_word(struct layout *layout, const char *word)
{
    const char *colon = strchr(word, ':');
    struct str topic = str_of_bytes(word, strcspn(word, ":")), item;
    struct str list = colon == NULL ? str_null() : str_of(colon + 1);
    size_t first = layout_position(layout, topic, 0), at = first;

    if (colon == NULL) {
        for (; at < layout->row_count && str_equal_text(topic, layout->rows[at].topic); at++)
            layout->rows[at].is_selected = true;
        return at > first;
    }
    while (str_next_item(&list, &item)) {
        struct layout_row *row = NULL;
        int64_t partition;

        if (str_parse_i64(item, &partition) && partition >= 0 && partition <= INT32_MAX)
            row = layout_find_str(layout, topic, (int32_t)partition);
        if (row == NULL)
            return false;
        row->is_selected = true;
    }
    return true;
}

bool layout_select(struct layout *layout, char *const *words, int count)
{
    for (size_t i = 0; count == 0 && i < layout->row_count; i++)
        layout->rows[i].is_selected = true;
    for (int i = 0; i < count; i++) {
        if (!select_layout_word(layout, words[i])) {
            cli_report_code(layout->cli, KAFKA_UNKNOWN_TOPIC_OR_PARTITION, NULL, "%s", words[i]);
            return false;
        }
    }
    return true;
}
