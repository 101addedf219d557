#include "broker/core/metadata/files/local_salvage.h"

#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/files/names.h"
#include "broker/core/metadata/image/record.h"
#include "protocol/access/topic_name.h"
#include "protocol/health_report.h"

#include "msg/access_control_entry_record.h"
#include "msg/remove_access_control_entry_record.h"
#include "msg/topic_record.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>

/* ---- records ---- */

static enum pst_status remove_earlier_topic(struct image_change *change, struct str name)
{
    const struct metadata_topic *earlier = metadata_topic_find(change->next, name);
    struct uuid id;

    if (earlier == NULL)
        return PST_OK;
    id = earlier->id;
    return change_remove_topic(change, &id);
}

/* If the ACL kept its earlier id, a later deletion would miss it. */
static enum pst_status remove_earlier_acl(struct image_change *change, struct str value)
{
    struct opaque_record same = {.record = value};
    const struct opaque_record *earlier = persistent_map_find(&change->next->acls, acls_kind.key_of(&same));
    struct remove_access_control_entry_record removal;
    enum pst_status status;
    struct buf frame;

    if (earlier == NULL)
        return PST_OK;
    message_init(&remove_access_control_entry_record_schema, &removal);
    memcpy(removal.id.bytes, earlier->key.at + strlen(ACE_KEY_START), sizeof removal.id.bytes);
    buf_init(&frame, SIZE_MAX);
    status = record_frame(RECORD_REMOVE_ACCESS_CONTROL_ENTRY, 0, &remove_access_control_entry_record_schema,
                          &removal, &frame);
    if (status == PST_OK)
        status = record_apply(change, buf_view(&frame));
    buf_free(&frame);
    return status;
}

enum pst_status salvage_record(struct image_change *change, struct str value)
{
    enum pst_status status = record_apply(change, value);
    const struct topic_record *topic;

    if (status != PST_CORRUPT)
        return status;
    if (record_is_of(value, RECORD_TOPIC) &&
        (topic = record_read(value, &topic_record_schema, change->arena)) != NULL)
        status = remove_earlier_topic(change, topic->name);
    else if (record_is_of(value, RECORD_ACCESS_CONTROL_ENTRY) &&
             record_read(value, &access_control_entry_record_schema, change->arena) != NULL)
        status = remove_earlier_acl(change, value);
    if (status == PST_OK)
        status = record_apply(change, value);
    return status == PST_CORRUPT ? PST_OK : status;
}

/* ---- folders ---- */

struct salvage {
    struct image_change *change;
    int32_t node_id;
    struct hashmap *present; /* the ids of the topics that have a folder */
    struct buf *text;
    enum pst_status status;
};

struct salvaged_folder {
    struct str topic;
    struct uuid id;
    int32_t index;
};

/* Adds those of the partitions [first, end) that are missing. A start raises their epochs to those of their
 * logs, and notes their directories. */
static void add_missing_partitions(struct salvage *salvage, struct uuid id, int32_t first, int32_t end)
{
    for (int32_t i = first; i < end && salvage->status == PST_OK; i++) {
        const struct metadata_topic *topic = metadata_topic_find_by_id(salvage->change->next, &id);
        struct metadata_partition *partition;

        if (i < topic->partition_count && topic->partitions[i] != NULL)
            continue;
        partition = partition_entry_new(&(struct partition_counts){.replicas = 1, .isr = 1});
        if (partition == NULL) {
            salvage->status = PST_NOMEM;
            return;
        }
        partition->index = i;
        partition->leader = partition->replicas[0] = partition->isr[0] = salvage->node_id;
        salvage->status = change_put_partition(salvage->change, &id, partition);
    }
}

static void set_unless_known(struct salvage *salvage, struct str topic, const char *name, const char *value)
{
    const struct metadata_configs *known =
        metadata_configs_find(salvage->change->next, METADATA_RESOURCE_TOPIC, topic);

    if (salvage->status == PST_OK && str_is_null(metadata_config_get(known, str_of(name))))
        salvage->status =
            change_set_config(salvage->change, METADATA_RESOURCE_TOPIC, topic, str_of(name), str_of(value));
}

static void add_salvaged_topic(struct salvage *salvage, const struct salvaged_folder *folder)
{
    bool is_schemas = str_equal_text(folder->topic, SCHEMAS_TOPIC);

    salvage->status = remove_earlier_topic(salvage->change, folder->topic);
    if (salvage->status == PST_OK)
        salvage->status = change_add_topic(salvage->change, folder->topic, &folder->id);
    if (is_schemas)
        set_unless_known(salvage, folder->topic, "flush.messages", "1");
    if (is_schemas || str_equal_text(folder->topic, "__consumer_offsets") ||
        str_equal_text(folder->topic, "__transaction_state")) {
        set_unless_known(salvage, folder->topic, "cleanup.policy", "compact");
    } else {
        set_unless_known(salvage, folder->topic, "cleanup.policy", "delete");
        set_unless_known(salvage, folder->topic, "retention.ms", "-1");
        set_unless_known(salvage, folder->topic, "retention.bytes", "-1");
    }
    buf_printf(salvage->text,
               "The topic %.*s comes back from its folders, without the settings that it was created with.\n",
               STR_FORMAT(folder->topic));
}

static void note_salvaged_folder(struct salvage *salvage, const struct salvaged_folder *folder)
{
    salvage->status = hashmap_put(salvage->present, str_of_bytes(&folder->id, sizeof folder->id), salvage);
}

/* A known topic of the same name gives way only if it has no folder, because then its deletion is lost. */
static void adopt_salvaged_folder(struct salvage *salvage, const struct salvaged_folder *folder)
{
    const struct metadata_topic *named = metadata_topic_find(salvage->change->next, folder->topic);
    const struct metadata_topic *same = metadata_topic_find_by_id(salvage->change->next, &folder->id);

    if (same != NULL && same == named) {
        add_missing_partitions(salvage, folder->id, same->partition_count, folder->index + 1);
    } else if (same == NULL &&
               (named == NULL ||
                hashmap_get(salvage->present, str_of_bytes(&named->id, sizeof named->id)) == NULL)) {
        add_salvaged_topic(salvage, folder);
        add_missing_partitions(salvage, folder->id, 0, folder->index + 1);
    }
}

static void each_salvaged_folder(struct salvage *salvage, const char *dir,
                                 void (*fn)(struct salvage *salvage, const struct salvaged_folder *folder))
{
    DIR *listing = opendir(dir);
    const struct dirent *entry;

    if (listing == NULL) {
        salvage->status = pst_status_of_errno(errno);
        return;
    }
    while (salvage->status == PST_OK && (entry = readdir(listing)) != NULL) {
        struct salvaged_folder folder;
        char path[PATH_MAX];
        const char *why;

        snprintf(path, sizeof path, "%s/%s", dir, entry->d_name);
        if (strcmp(entry->d_name, METADATA_DIR_NAME) != 0 &&
            log_dir_name_parse(str_of(entry->d_name), &folder.topic, &folder.index) &&
            folder.index < PARTITIONS_OF_TOPIC_MAX &&
            partition_metadata_load(path, &folder.id, &why) == PST_OK)
            fn(salvage, &folder);
    }
    closedir(listing);
}

enum pst_status salvage_folders(struct image_change *change, int32_t node_id, const char *const *dirs,
                                unsigned dir_count, struct buf *text)
{
    struct salvage salvage = {.change = change, .node_id = node_id, .present = hashmap_new(), .text = text};

    if (salvage.present == NULL)
        return PST_NOMEM;
    for (unsigned i = 0; i < dir_count; i++)
        each_salvaged_folder(&salvage, dirs[i], note_salvaged_folder);
    for (unsigned i = 0; i < dir_count; i++)
        each_salvaged_folder(&salvage, dirs[i], adopt_salvaged_folder);
    hashmap_free(salvage.present);
    return salvage.status;
}

/* ---- the rest ---- */

static bool fill_salvaged_topic(void *arg, const struct metadata_topic *topic)
{
    add_missing_partitions(arg, topic->id, 0, topic->partition_count > 0 ? topic->partition_count : 1);
    return true;
}

/* A later topic of that name would inherit the settings. */
static bool drop_orphaned_configs(void *arg, const struct metadata_configs *configs)
{
    struct salvage *salvage = arg;

    if (configs->type != METADATA_RESOURCE_TOPIC ||
        metadata_topic_find(salvage->change->next, configs->name) != NULL)
        return true;
    for (unsigned i = 0; i < configs->count && salvage->status == PST_OK; i++)
        salvage->status = change_set_config(salvage->change, configs->type, configs->name,
                                            configs->configs[i].name, str_null());
    return true;
}

enum pst_status salvage_finish(struct image_change *change, int32_t node_id)
{
    static const char *const guards[] = {CLEANUP_PAUSED_KEY, ACLS_SUSPENDED_KEY};
    struct salvage salvage = {.change = change, .node_id = node_id};
    char node[16];

    metadata_topic_each(change->base, fill_salvaged_topic, &salvage);
    metadata_configs_each(change->base, drop_orphaned_configs, &salvage);
    snprintf(node, sizeof node, "%d", node_id);
    for (size_t i = 0; i < sizeof guards / sizeof guards[0] && salvage.status == PST_OK; i++) {
        /* The node's own value would override the default. */
        salvage.status =
            change_set_config(change, METADATA_RESOURCE_BROKER, str_of(node), str_of(guards[i]), str_null());
        if (salvage.status == PST_OK)
            salvage.status = change_set_config(change, METADATA_RESOURCE_BROKER, STR_LITERAL(""),
                                               str_of(guards[i]), STR_LITERAL("true"));
    }
    return salvage.status;
}
