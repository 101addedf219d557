#include "broker/core/server/startup/pending_deletion.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "common/os/folder.h"
#include "common/os/logger.h"
#include "common/os/parallel.h"

#include <fcntl.h>
#include <stdlib.h>

#define PENDING_DELETION_FILE      ".deleting"
#define PENDING_DELETION_BYTES_MAX (16u << 20)

struct deletion_note {
    const struct file_ops *files;
    const char *home;
    int fd;
};

static void sync_deletion_note(void *arg, unsigned step)
{
    const struct deletion_note *note = arg;

    if (step == 0)
        (void)note->files->fdatasync(note->fd);
    else
        (void)!file_sync_dir(note->files, note->home);
}

/* A crash can tear the file only while the metadata still has its topics, so it needs no rename. */
static void save_deletion_note(const struct api_env *api, const struct file_ops *files, const char *home,
                               struct str text)
{
    char path[PATH_BYTES];
    struct deletion_note note = {
        files, home,
        files->open(path_join(path, home, PENDING_DELETION_FILE), O_WRONLY | O_CREAT | O_TRUNC, 0644)};

    if (note.fd < 0)
        return;
    if (file_write_all(files, note.fd, text.at, text.length, 0) == PST_OK)
        parallel_run(api->syncers, 2, sync_deletion_note, &note);
    files->close(note.fd);
}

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
    if (text.length > 0 && text.status == PST_OK && !api->options->tier_backup)
        save_deletion_note(api, files, home, buf_view(&text));
    buf_free(&text);
}

/* If a power cut brings the file back, it only names folders that are gone. */
void pending_deletion_end(const struct file_ops *files, const char *home)
{
    char path[PATH_BYTES];

    path_join(path, home, PENDING_DELETION_FILE);
    if (text_file_find(home, PENDING_DELETION_FILE) == PST_OK)
        (void)files->unlink(path);
}

/* A topic of that name shows that the deletion has not begun, or has long ended. In a torn line, only
 * the id may show that. */
static void resume_topic_deletion(const struct api_env *api, const struct metadata_image *image,
                                  struct str line)
{
    struct str id_text, count_text, name;
    int64_t count;
    struct uuid id;

    if (!str_next_part(&line, ' ', &id_text) || !uuid_parse(id_text, &id) ||
        !str_next_part(&line, ' ', &count_text) || !str_parse_i64(count_text, &count) || count > INT32_MAX ||
        !str_next_part(&line, ' ', &name) || metadata_topic_find(image, name) != NULL ||
        metadata_topic_find_by_id(image, &id) != NULL)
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
