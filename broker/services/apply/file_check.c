#include "broker/services/apply/file_check.h"

#include "broker/core/metadata/configs/config_check.h"
#include "broker/core/metadata/quotas.h"
#include "broker/core/options/cluster_options.h"
#include "common/os/file_ops.h"
#include "common/text/severity.h"
#include "protocol/ops/apply/check.h"
#include "protocol/ops/apply/file.h"
#include "protocol/ops/queue/queue.h"

/* Checks the settings from `first` on, which belong to one resource.  Appends to `reason` if they
 * are wrong. */
static void check_declared_settings(enum metadata_resource type, const struct apply_item *first,
                                    const struct apply_item *end, const struct broker_options *options,
                                    struct buf *reason)
{
    enum apply_kind kind = type == METADATA_RESOURCE_GROUP ? APPLY_GROUP : APPLY_SETTING;
    struct metadata_config configs[CONFIG_COUNT + 1]; /* so many include an unknown one */
    struct metadata_configs own = {.type = type, .configs = configs};

    for (const struct apply_item *item = first;
         item < end && item->kind == kind && str_equal(item->topic, first->topic) &&
         own.count <= CONFIG_COUNT;
         item++) {
        const struct config_row *row = config_row_find(type, item->key);

        if (row == NULL || row->storage == STORAGE_KAFKA)
            configs[own.count++] = (struct metadata_config){.name = item->key, .value = item->value};
        else if (!config_value_is_valid(row, item->value, reason))
            return;
    }
    config_check(&own, options, reason);
}

static void check_declared_rule(const struct apply_item *item, const struct broker_options *options,
                                struct buf *reason)
{
    enum queue_rule rule = queue_rule_find(item->key);
    const struct apply_item setting = {APPLY_GROUP, .key = str_of(queue_rule_group_keys[rule]),
                                       .value = item->value};

    if (rule == QUEUE_REPLICAS && !str_equal_text(item->value, "1") && !options_join_cluster(options))
        buf_append_text(reason, "a single node has only one replica; remove replicas");
    else if (!str_is_null(setting.key))
        check_declared_settings(METADATA_RESOURCE_GROUP, &setting, &setting + 1, options, reason);
}

static void check_declared_quota(const struct apply_item *item, struct arena *arena, struct buf *reason)
{
    const struct metadata_quota_change change = {item->key, item->rate};
    struct metadata_quota_part parts[APPLY_ENTITY_PARTS];
    struct metadata_altered_quota quota = {.parts = parts, .changes = &change, .change_count = 1};
    const char *fault;

    for (size_t i = 0; i < APPLY_ENTITY_PARTS; i++)
        if (!str_is_null(item->entity[i]))
            parts[quota.part_count++] = (struct metadata_quota_part){
                .type = str_of(apply_entity_types[i]),
                .name = str_equal_text(item->entity[i], "*") ? str_null() : item->entity[i]};
    fault = metadata_quota_fault(&quota, arena);
    if (fault != NULL)
        buf_append_text(reason, fault);
}

static void check_against_options(const struct apply_items *items, const struct broker_options *options,
                                  struct buf *lines)
{
    const struct apply_items nothing = {.kinds = options->authorizer_class_name[0] != '\0' ? APPLY_ACL : 0};
    struct buf reason;

    apply_items_check(items, &nothing, lines, lines);
    buf_init(&reason, APPLY_TEXT_BYTES);
    for (size_t i = 0; i < items->count; i++) {
        const struct apply_item *item = &items->at[i];

        buf_reset(&reason);
        if (item->replicas > 1 && !options_join_cluster(options))
            buf_append_text(&reason, "a single node has only one replica; remove replicas");
        else if (item->kind == APPLY_TOPIC)
            check_declared_settings(METADATA_RESOURCE_TOPIC, item + 1, items->at + items->count, options,
                                    &reason);
        else if (item->kind == APPLY_RULE)
            check_declared_rule(item, options, &reason);
        else if (item->kind == APPLY_GROUP &&
                 (i == 0 || item[-1].kind != APPLY_GROUP || !str_equal(item[-1].topic, item->topic)))
            check_declared_settings(METADATA_RESOURCE_GROUP, item, items->at + items->count, options,
                                    &reason);
        else if (item->kind == APPLY_QUOTA)
            check_declared_quota(item, items->arena, &reason);
        if (reason.length > 0)
            apply_item_complain(item, buf_view(&reason), lines);
    }
    buf_free(&reason);
}

static void append_option_lines(const char *start, const char *subject, const struct buf *lines,
                                struct buf *messages)
{
    for (struct str rest = buf_view(lines), line; str_next_part(&rest, '\n', &line);)
        if (line.length > 0)
            buf_printf(messages, "%s%s: %.*s\n", start, subject, STR_FORMAT(line));
}

void apply_file_complain(const char *path, const struct buf *lines, struct buf *messages)
{
    append_option_lines(SEVERITY_ERROR "penstock.apply.file: ", path, lines, messages);
}

enum pst_status apply_options_check(const struct broker_options *options, struct buf *messages)
{
    struct apply_items file = {0}, list = {0};
    struct buf lines;
    bool is_valid;

    buf_init(&lines, APPLY_TEXT_BYTES);
    if (options->apply_file[0] != '\0' && apply_file_read(options->apply_file, file_read_all, &file, &lines))
        check_against_options(&file, options, &lines);
    is_valid = lines.length == 0;
    apply_file_complain(options->apply_file, &lines, messages);
    buf_reset(&lines);
    apply_items_warn(&file, &lines);
    append_option_lines(SEVERITY_WARNING "penstock.apply.file: ", options->apply_file, &lines, messages);
    buf_reset(&lines);
    if (apply_topic_list_parse(options->create_topics, &list, &lines))
        check_against_options(&list, options, &lines);
    append_option_lines(SEVERITY_WARNING, "penstock.create.topics (KAFKA_CREATE_TOPICS)", &lines, messages);
    apply_items_free(&file);
    apply_items_free(&list);
    buf_free(&lines);
    return is_valid ? PST_OK : PST_INVALID;
}
