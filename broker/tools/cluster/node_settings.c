#include "broker/tools/cluster/node_settings.h"

#include "broker/tools/file_tree.h"
#include "client/cli/core/broker_file.h"
#include "client/cli/core/client_files.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "common/text/properties.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- the text ---- */

bool node_settings_read(const struct cli *cli, const char *path, struct buf *text)
{
    char *content;
    size_t length;
    const char *fault;
    enum pst_status status =
        input_text_read(path, file_read_all, NODE_SETTINGS_BYTES_MAX, &content, &length, &fault);

    if (status == PST_OK) {
        buf_append(text, content, length);
        free(content);
        status = text->status;
    }
    if (status != PST_OK)
        cli_error(cli, "%s: %s", path, fault != NULL ? fault : pst_status_text(status));
    return status == PST_OK;
}

struct value_search {
    const char *key;
    char *value;
};

static enum pst_status keep_last_value(void *arg, const char *key, const char *value, unsigned line)
{
    const struct value_search *search = arg;
    struct str trimmed = properties_trim(str_of(value));

    (void)line;
    if (strcmp(key, search->key) == 0)
        snprintf(search->value, PATH_MAX, "%.*s", STR_FORMAT(trimmed));
    return PST_OK;
}

const char *node_settings_get(const struct buf *text, const char *key, char ret[PATH_MAX])
{
    ret[0] = '\0';
    if (text->length > 0 && properties_each(buf_view(text), keep_last_value,
                                            &(struct value_search){.key = key, .value = ret}) != PST_OK)
        abort(); /* a setting that only seems to be missing would be lost */
    return ret;
}

static enum pst_status list_setting_key(void *keys, const char *key, const char *value, unsigned line)
{
    (void)value, (void)line;
    buf_printf(keys, ",%s", key);
    return ((struct buf *)keys)->status;
}

static void replace_settings(struct buf *text, struct str lines, struct str keys)
{
    struct broker_file old = {.text = *text};

    buf_init(text, NODE_SETTINGS_BYTES_MAX);
    broker_file_merge(&old, lines, keys, text);
    if (old.text.status != PST_OK)
        text->status = old.text.status;
    buf_free(&old.text);
}

void node_settings_merge(struct buf *text, struct str lines)
{
    struct buf keys;

    if (lines.length == 0)
        return;
    buf_init(&keys, NODE_SETTINGS_BYTES_MAX);
    if (properties_each(lines, list_setting_key, &keys) == PST_OK)
        replace_settings(text, lines, buf_view(&keys));
    else
        text->status = PST_NOMEM;
    buf_free(&keys);
}

void node_settings_set(struct buf *text, const char *key, const char *value)
{
    node_settings_remove(text, key);
    client_files_put_property(text, key, value);
}

void node_settings_remove(struct buf *text, const char *keys)
{
    replace_settings(text, STR_LITERAL(""), str_of(keys));
}

bool node_settings_set_pair(struct buf *text, const char *pair)
{
    size_t length = strcspn(pair, "=:, \t\r\n\\#!");
    char key[256], number[UNITS_TEXT_BYTES];

    if (length == 0 || length >= sizeof key || pair[length] != '=')
        return false;
    snprintf(key, sizeof key, "%.*s", (int)length, pair);
    node_settings_set(text, key, units_convert_or_keep(key, pair + length + 1, number));
    return true;
}

void node_settings_list_dirs(const struct buf *text, struct buf *to)
{
    char value[PATH_MAX];

    if (node_settings_get(text, "metadata.log.dir", value)[0] != '\0')
        buf_printf(to, "%s,", value);
    if (node_settings_get(text, "log.dirs", value)[0] == '\0')
        node_settings_get(text, "log.dir", value);
    buf_printf(to, "%s%c", value, 0);
}

void node_settings_warn_of_environment(const struct cli *cli, const struct buf *text)
{
    char value[PATH_MAX];

    if (text->length == 0)
        return;
    if ((text_starts_with(node_settings_get(text, "penstock.tier.url", value), "s3://") &&
         node_settings_get(text, "penstock.tier.access.key.id", value)[0] == '\0') ||
        memmem(text->at, text->length, "${env:", 6) != NULL)
        cli_error(cli, "warning: the node takes settings or credentials from its environment; give the other "
                       "machines the same variables or instance role");
}

/* ---- files ---- */

bool node_path_resolve(const struct cli *cli, const char *path, char ret[PATH_MAX])
{
    char current[PATH_MAX];

    if (realpath(path, ret) != NULL)
        return true;
    if (errno != ENOENT || path[0] == '\0' || getcwd(current, sizeof current) == NULL) {
        cli_error(cli, "%s: %s", path, strerror(errno));
        return false;
    }
    if (path[0] == '/')
        node_path_with(path, "", ret);
    else
        tree_path(current, path, ret);
    return true;
}

const char *node_path_with(const char *path, const char *suffix, char to[PATH_MAX])
{
    if (snprintf(to, PATH_MAX, "%s%s", path, suffix) >= PATH_MAX)
        to[0] = '\0';
    return to;
}

bool node_data_find(const struct cli *cli, const char *file, const struct buf *text, const char *given,
                    char ret[PATH_MAX], struct stat *ret_owner, struct meta_properties *ret_meta)
{
    char found[PATH_MAX] = NODE_ROOT_DATA_DIR;
    struct buf dirs;
    const char *reason;
    bool has_dirs;

    buf_init(&dirs, NODE_SETTINGS_BYTES_MAX);
    node_settings_list_dirs(text, &dirs);
    has_dirs = dirs.status == PST_OK && dirs.length > 1;
    if (has_dirs)
        offline_find_metadata((const char *)dirs.at, found);
    buf_free(&dirs);
    if (given == NULL && (found[0] != '/' || (!has_dirs && geteuid() != 0))) {
        cli_error(cli, "%s has no absolute log.dirs; give the node's data directory as an argument", file);
        return false;
    }
    if (!ownership_find(cli, given != NULL ? given : found, ret_owner) ||
        !node_path_resolve(cli, given != NULL ? given : found, ret))
        return false;
    if (meta_properties_load(ret, ret_meta, &reason) == PST_OK)
        return true;
    cli_error(cli, "%s is not a broker's data directory, or this user cannot read it", ret);
    return false;
}

static bool open_parent_dir(const struct cli *cli, const char *path, struct out_dir *ret)
{
    char parent[PATH_MAX];

    if (strrchr(path, '/') == NULL || strrchr(path, '/') == path)
        return out_dir_open(ret, cli, "/", true);
    if (access(tree_parent(path, parent), F_OK) != 0) {
        if (!open_parent_dir(cli, parent, ret))
            return false;
        out_dir_close(ret);
    }
    return out_dir_open(ret, cli, parent, true);
}

bool node_file_install(const struct cli *cli, const char *path, const struct stat *reader,
                       const struct buf *content)
{
    struct out_dir dir;
    struct stat old;
    bool by_group, is_written;
    mode_t mode;

    if (!open_parent_dir(cli, path, &dir))
        return false;
    by_group = reader != NULL && out_dir_is_for_service(&dir);
    mode = lstat(path, &old) == 0 && S_ISREG(old.st_mode) ? old.st_mode & 0666 : by_group ? 0640 : 0600;
    is_written = out_dir_write(&dir, tree_name(path), "", mode, by_group ? NULL : reader, content);
    if (is_written && file_sync_dir(&posix_files, dir.path) != PST_OK) {
        cli_error(cli, "%s cannot be synced", dir.path);
        is_written = false;
    }
    out_dir_close(&dir);
    return is_written;
}
