#include "broker/core/log/files/partition_metadata.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/log/files/text_line.h"
#include "common/os/folder.h"
#include "common/os/logger.h"

#include <stdlib.h>

#define FILE_BYTES_MAX 1024u

/* Takes the value from the next line, "name: value". Returns false if the line has another form. */
static bool next_metadata_value(struct str *rest, const char *name, struct str *ret)
{
    struct str line, word, more;

    return text_line_next(rest, &line) && text_word_next(&line, &word) && str_equal_text(word, name) &&
           text_word_next(&line, ret) && !text_word_next(&line, &more);
}

enum pst_status partition_metadata_parse(struct str text, struct uuid *ret_topic_id, const char **ret_reason)
{
    const char *reason = NULL;
    struct uuid topic_id;
    struct str value, more;
    int64_t version;

    if (!next_metadata_value(&text, "version:", &value) || !str_parse_i64(value, &version))
        reason = "the first line is not \"version: <number>\"";
    else if (version != 0)
        reason = "the version is not 0";
    else if (!next_metadata_value(&text, "topic_id:", &value) || !uuid_parse(value, &topic_id))
        reason = "the second line is not \"topic_id: <22 characters>\"";
    else if (uuid_is_zero(&topic_id))
        reason = "the topic id is zero";
    else if (text_line_next(&text, &more))
        reason = "there are more than two lines";
    if (reason != NULL) {
        if (ret_reason != NULL)
            *ret_reason = reason;
        return PST_CORRUPT;
    }
    *ret_topic_id = topic_id;
    return PST_OK;
}

enum pst_status partition_metadata_load(const char *dir_path, struct uuid *ret_topic_id,
                                        const char **ret_reason)
{
    enum pst_status status;
    char *content;
    size_t length;

    status = text_file_load(dir_path, PARTITION_METADATA_FILE, FILE_BYTES_MAX, &content, &length, ret_reason);
    if (status != PST_OK)
        return status;
    status = partition_metadata_parse(str_of_bytes(content, length), ret_topic_id, ret_reason);
    free(content);
    return status;
}

static void encode_partition_metadata(const struct uuid *topic_id, struct buf *to)
{
    char id[UUID_TEXT_LENGTH + 1];

    uuid_format(topic_id, id);
    buf_init(to, FILE_BYTES_MAX);
    buf_printf(to, "version: 0\ntopic_id: %s", id);
}

static size_t count_different_bytes(const char *left, const char *right, size_t length)
{
    size_t count = 0;

    for (size_t i = 0; i < length; i++)
        count += left[i] != right[i];
    return count;
}

bool partition_metadata_may_name(const struct uuid *found, const struct uuid *topic_id)
{
    char found_text[UUID_TEXT_LENGTH + 1], text[UUID_TEXT_LENGTH + 1];

    uuid_format(found, found_text);
    uuid_format(topic_id, text);
    return count_different_bytes(found_text, text, UUID_TEXT_LENGTH) <= 1;
}

enum pst_status partition_metadata_repair(const struct file_ops *files, const char *dir_path,
                                          const struct uuid *topic_id)
{
    enum pst_status status = PST_OK;
    struct buf text;
    char *content;
    size_t length;

    if (text_file_load(dir_path, PARTITION_METADATA_FILE, FILE_BYTES_MAX, &content, &length, NULL) != PST_OK)
        return PST_OK;
    encode_partition_metadata(topic_id, &text);
    if (length == text.length && count_different_bytes(content, buf_view(&text).at, length) == 1) {
        LOG_WARN("log.topic_id.repaired", "file=%s/" PARTITION_METADATA_FILE, dir_path);
        status = text_file_force(files, dir_path, PARTITION_METADATA_FILE, buf_view(&text));
    }
    buf_free(&text);
    free(content);
    return status;
}

enum pst_status partition_metadata_create(const struct file_ops *files, const char *dir_path,
                                          const struct uuid *topic_id)
{
    char path[PATH_BYTES];
    enum pst_status status;
    struct buf text;

    encode_partition_metadata(topic_id, &text);
    status = text_file_prepare(files, dir_path, PARTITION_METADATA_FILE, &text);
    return status == PST_OK
               ? file_rename_replacement(files, path_join(path, dir_path, PARTITION_METADATA_FILE))
               : status;
}

enum pst_status partition_metadata_save(const struct file_ops *files, const char *dir_path,
                                        const struct uuid *topic_id)
{
    enum pst_status status = partition_metadata_create(files, dir_path, topic_id);

    return status == PST_OK ? file_sync_dir(files, dir_path) : status;
}
