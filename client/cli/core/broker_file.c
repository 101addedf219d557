#include "client/cli/core/broker_file.h"

#include "client/cli/core/ownership.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "common/text/properties.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define BROKER_FILE_BYTES_MAX (1u << 20)

/* Returns what follows the protocol, or NULL if the value is not one SSL or SASL_SSL listener. */
static const char *single_listener_address(const char *value)
{
    value += text_starts_with(value, "SASL_") ? 5 : 0;
    return text_starts_with(value, "SSL://") && strchr(value, ',') == NULL ? value + 6 : NULL;
}

static enum pst_status note_broker_setting(void *arg, const char *key, const char *value, unsigned line)
{
    struct broker_file *file = arg;
    const char *address = single_listener_address(value);
    const char *colon = address == NULL ? NULL : strrchr(address, ':');

    (void)line;
    file->has_sasl |= strstr(value, "SASL_SSL") != NULL;
    if (strcmp(key, "log.dirs") == 0) {
        snprintf(file->log_dirs, sizeof file->log_dirs, "%s", value);
    } else if (strcmp(key, "metadata.log.dir") == 0) {
        snprintf(file->metadata_log_dir, sizeof file->metadata_log_dir, "%s", value);
    } else if (strcmp(key, "listeners") == 0) {
        file->has_custom_listeners |= colon == NULL || colon != address;
        file->has_one_tls_listener = colon != NULL;
    } else if (strcmp(key, "advertised.listeners") == 0) {
        if (colon != NULL && str_parse_i64(str_of(colon + 1), &file->port))
            snprintf(file->host, sizeof file->host, "%.*s", (int)(colon - address), address);
        else
            file->has_custom_listeners = true;
    }
    return PST_OK;
}

bool broker_file_read(const struct out_dir *dir, const char *name, struct broker_file *ret)
{
    FILE *stream = out_dir_read(dir, name, ".properties");
    int error = stream == NULL && errno != ENOENT ? errno : 0;
    char block[4096];
    const char *fault;
    struct str text;
    size_t count;

    *ret = (struct broker_file){0};
    buf_init(&ret->text, BROKER_FILE_BYTES_MAX);
    if (stream != NULL) {
        while (ret->text.status == PST_OK && (count = fread(block, 1, sizeof block, stream)) > 0)
            buf_append(&ret->text, block, count);
        error = ferror(stream) ? errno : ret->text.status != PST_OK ? EFBIG : 0;
        fclose(stream);
    }
    text = buf_view(&ret->text);
    fault = error != 0 ? strerror(error) : input_text_check(&text);
    if (fault == NULL && ret->text.length > 0) {
        memmove(ret->text.at, text.at, text.length);
        ret->text.length = text.length;
        if (properties_each(buf_view(&ret->text), note_broker_setting, ret) != PST_OK)
            fault = strerror(ENOMEM);
    }
    if (fault != NULL)
        cli_error(dir->cli, "%s/%s.properties: %s", dir->path, name, fault);
    return fault == NULL;
}

bool broker_file_read_paths(const struct cli *cli, const char *const *paths, unsigned count,
                            struct broker_file *ret)
{
    *ret = (struct broker_file){0};
    buf_init(&ret->text, BROKER_FILE_BYTES_MAX);
    for (unsigned i = 0; i < count; i++) {
        enum pst_status status;
        const char *fault;
        size_t length;
        char *content;

        if (!ownership_find(cli, paths[i], &(struct stat){0}))
            return false;
        status = input_text_read(paths[i], file_read_all, BROKER_FILE_BYTES_MAX, &content, &length, &fault);
        if (status == PST_OK) {
            buf_append(&ret->text, content, length);
            buf_put_u8(&ret->text, '\n');
            status = ret->text.status != PST_OK
                         ? ret->text.status
                         : properties_each(str_of_bytes(content, length), note_broker_setting, ret);
            free(content);
        }
        if (status != PST_OK) {
            cli_error(cli, "%s: %s", paths[i], fault != NULL ? fault : pst_status_text(status));
            return false;
        }
    }
    return true;
}

/* Returns the length of the first line with its newline and its continuation lines. */
static size_t logical_line_length(struct str text)
{
    bool escaped = false, comment = false, begun = false;

    for (size_t i = 0; i < text.length; i++) {
        char c = text.at[i];

        if (c == '\n' && (comment || !escaped))
            return i + 1;
        comment |= !begun && (c == '#' || c == '!');
        begun |= c != ' ' && c != '\t';
        if (c != '\r')
            escaped = c == '\\' && !escaped;
    }
    return text.length;
}

static enum pst_status stop_at_listed_key(void *keys, const char *key, const char *value, unsigned line)
{
    (void)value;
    (void)line;
    return str_list_has(*(struct str *)keys, str_of(key)) ? PST_EXISTS : PST_OK;
}

/* Copies the lines that set one of `keys` if `listed`, and all other lines if not. */
static void copy_setting_lines(struct str text, struct str keys, bool listed, struct buf *to)
{
    while (text.length > 0) {
        struct str line = str_of_bytes(text.at, logical_line_length(text));
        enum pst_status status = properties_each(line, stop_at_listed_key, &keys);

        if (status == PST_NOMEM)
            to->status = status;
        if ((status == PST_EXISTS) == listed) {
            buf_append_str(to, line);
            if (line.at[line.length - 1] != '\n')
                buf_put_u8(to, '\n');
        }
        text = str_of_bytes(text.at + line.length, text.length - line.length);
    }
}

void broker_file_merge(const struct broker_file *file, struct str fresh, struct str keys, struct buf *to)
{
    copy_setting_lines(buf_view(&file->text), keys, false, to);
    copy_setting_lines(fresh, keys, true, to);
}
