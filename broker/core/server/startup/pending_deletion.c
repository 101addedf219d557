#include "broker/core/server/startup/pending_deletion.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define PENDING_DELETION_FILE      ".deleting"
#define PENDING_DELETION_BYTES_MAX (16u << 20)

void pending_deletion_begin(const struct api_env *api, const struct file_ops *files, const char *home,
                            const struct metadata_deleted_topic *topics, unsigned count)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    char id[UUID_TEXT_LENGTH + 1];
    struct buf text;

    buf_init(&text, PENDING_DELETION_BYTES_MAX);
    for (unsigned i = 0; i < count; i++) {
        const struct metadata_topic *topic =
            topics[i].error == KAFKA_NONE ? metadata_topic_find_by_id(image, &topics[i].id) : NULL;

        if (topic == NULL)
            continue;
        uuid_format(&topic->id, id);
        buf_printf(&text, "%s %d %s\n", id, (int)topic->partition_count, topic->name);
    }
    metadata_release(image);
    if (text.length > 0 && !api->options->tier_backup)
        (void)!text_file_save(files, home, PENDING_DELETION_FILE, &text);
    else
        buf_free(&text);
}

void pending_deletion_end(const struct file_ops *files, const char *home)
{
    if (text_file_find(home, PENDING_DELETION_FILE) == PST_OK)
        (void)!text_file_remove(files, home, PENDING_DELETION_FILE);
}

/* A topic of that name shows that the deletion has not begun, or has long ended. */
static void resume_topic_deletion(const struct api_env *api, const struct metadata_image *image,
                                  struct str line)
{
    struct str id_text, count_text, name;
    int64_t count;
    struct uuid id;

    if (!str_next_part(&line, ' ', &id_text) || !uuid_parse(id_text, &id) ||
        !str_next_part(&line, ' ', &count_text) || !str_parse_i64(count_text, &count) || count > INT32_MAX ||
        !str_next_part(&line, ' ', &name) || metadata_topic_find(image, name) != NULL)
        return;
    for (int32_t i = 0; i < count; i++)
        if (log_manager_delete_unopened(api->logs, name, i, &id, false) == PST_OK)
            LOG_INFO("partition.deleted", "topic=%.*s partition=%d", STR_FORMAT(name), (int)i);
}

void pending_deletion_resume(const struct api_env *api, const struct file_ops *files, const char *home)
{
    const struct metadata_image *image;
    struct str lines, line;
    size_t length;
    char *text;

    if (text_file_load(home, PENDING_DELETION_FILE, PENDING_DELETION_BYTES_MAX, &text, &length, NULL) !=
        PST_OK)
        return;
    image = metadata_acquire(api->metadata);
    for (lines = str_of_bytes(text, length); lines.length > 0 && str_next_part(&lines, '\n', &line);)
        resume_topic_deletion(api, image, line);
    metadata_release(image);
    free(text);
    log_manager_sync_deletions(api->logs);
    pending_deletion_end(files, home);
}
