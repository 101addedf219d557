#include "broker/tools/cluster/join_file.h"

#include "broker/tools/cluster/node_settings.h"
#include "broker/tools/cluster/promote_steps.h"
#include "broker/tools/file_tree.h"
#include "client/cli/cluster/promote_finish.h"
#include "client/cli/core/client_files.h"
#include "client/cli/core/ownership.h"
#include "common/base64.h"
#include "common/os/file_ops.h"
#include "common/text/properties.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#define DIR_DEPTH_MAX  8u
/* The settings that name what the node reads, besides those that end in ".location" and ".file". */
#define PATH_LIST_KEYS "penstock.scram.users.dir,penstock.http.console.dir,penstock.protobuf.files"

/* ---- writing ---- */

struct join_packer {
    const struct cli *cli;
    const struct buf *settings;
    struct buf *to;
    struct buf packed;         /* the paths, each between two NULs */
    const char *key;           /* of the current setting */
    char client_dir[PATH_MAX]; /* the directory of the mirror's file */
    bool has_reported;
};

static bool refuse_packed_path(struct join_packer *packer, const char *path, const char *reason)
{
    cli_error(packer->cli, "%s names %s, which the other nodes need too: %s", packer->key, path, reason);
    packer->has_reported = true;
    return false;
}

/* Returns false if the path has been noted before. */
static bool note_packed_path(struct join_packer *packer, const char *path)
{
    char entry[PATH_MAX + 2];
    size_t length = (size_t)snprintf(entry, sizeof entry, "%c%s", 0, path) + 1;

    if (packer->packed.length > 0 && memmem(packer->packed.at, packer->packed.length, entry, length) != NULL)
        return false;
    buf_append(&packer->packed, entry, length);
    return true;
}

static bool pack_key_tables(struct join_packer *packer, const char *jaas);

static bool pack_regular_file(struct join_packer *packer, const char *path)
{
    char *content;
    size_t length;
    enum pst_status status = file_read_all(path, JOIN_FILE_BYTES_MAX, &content, &length);
    bool is_store = text_starts_with(packer->key, "ssl.") || text_starts_with(packer->key, "listener.name."),
         is_packed;

    if (status != PST_OK)
        return refuse_packed_path(packer, path, pst_status_text(status));
    buf_append_text(packer->to, is_store ? "required=" : "file=");
    base64_append(packer->to, str_of_bytes(content, length));
    buf_put_u8(packer->to, ':');
    client_files_put_value(packer->to, str_of(path));
    is_packed = strcmp(packer->key, "penstock.jaas.file") != 0 || pack_key_tables(packer, content);
    explicit_bzero(content, length);
    free(content);
    return is_packed;
}

static bool pack_file_or_dir(struct join_packer *packer, const char *path, unsigned depth)
{
    const struct dirent *entry;
    bool is_packed = true;
    DIR *dir;

    if (path[0] != '/')
        return refuse_packed_path(packer, path, "write it as an absolute path");
    if (!note_packed_path(packer, path))
        return true;
    if (!ownership_find(packer->cli, path, &(struct stat){0})) {
        packer->has_reported = true;
        return false;
    }
    dir = depth < DIR_DEPTH_MAX ? opendir(path) : NULL;
    if (dir == NULL)
        return pack_regular_file(packer, path);
    while (is_packed && (entry = readdir(dir)) != NULL) {
        char child[PATH_MAX];

        if (entry->d_name[0] != '.')
            is_packed = pack_file_or_dir(packer, tree_path(path, entry->d_name, child), depth + 1);
    }
    closedir(dir);
    return is_packed;
}

static bool pack_named_path(struct join_packer *packer, struct str name)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%.*s", STR_FORMAT(name));
    return path[0] == '\0' || pack_file_or_dir(packer, path, 0);
}

static bool pack_key_tables(struct join_packer *packer, const char *jaas)
{
    while ((jaas = strstr(jaas, "keyTab=\"")) != NULL) {
        jaas += strlen("keyTab=\"");
        if (!pack_named_path(packer, str_of_bytes(jaas, strcspn(jaas, "\""))))
            return false;
    }
    return true;
}

/* ${file:PATH:KEY} needs the file PATH, and ${dir:PATH:FILE} the file PATH/FILE. */
static bool pack_referenced_files(struct join_packer *packer, const char *value)
{
    for (; (value = strstr(value, "${")) != NULL; value += 2) {
        struct str rest = str_of_bytes(value + 2, strcspn(value + 2, "}")), provider, path;
        char joined[PATH_MAX];

        if (!str_next_part(&rest, ':', &provider) || !str_next_part(&rest, ':', &path) || rest.length == 0)
            continue;
        snprintf(joined, sizeof joined, "%.*s/%.*s", STR_FORMAT(path), STR_FORMAT(rest));
        if ((str_equal_text(provider, "file") && !pack_named_path(packer, path)) ||
            (str_equal_text(provider, "dir") && !pack_named_path(packer, str_of(joined))))
            return false;
    }
    return true;
}

static bool pack_files_of_value(struct join_packer *packer, const char *key, const char *value)
{
    struct str rest = str_of(value), item;
    bool is_packed = true;

    if (strstr(value, "${") != NULL)
        return pack_referenced_files(packer, value) &&
               (strstr(value, "keyTab=\"${") != NULL || pack_key_tables(packer, value));
    if (text_ends_with(key, ".location") || text_ends_with(key, ".file") ||
        (text_ends_with(key, ".jwks.endpoint.url") &&
         (str_take_prefix(&rest, "file://") || str_take_prefix(&rest, "file:"))))
        return pack_named_path(packer, rest);
    if (!str_list_has(STR_LITERAL(PATH_LIST_KEYS), str_of(key)))
        return pack_key_tables(packer, value);
    while (is_packed && str_next_item(&rest, &item))
        is_packed = pack_named_path(packer, item);
    return is_packed;
}

static void warn_of_unpacked_path(const struct join_packer *packer, const char *path)
{
    cli_error(packer->cli, "warning: the join file lacks %s, which the mirror needs; copy it yourself", path);
}

/* A store may be given relative to the client's file.  A directory has the system's CAs, and stays here. */
static enum pst_status pack_file_of_client(void *arg, const char *key, const char *value, unsigned line)
{
    struct join_packer *packer = arg;
    char name[PATH_MAX], beside[PATH_MAX];
    const char *path = name;
    struct stat info;

    (void)line;
    snprintf(name, sizeof name, "%.*s", STR_FORMAT(properties_trim(str_of(value))));
    if (strstr(name, "${") != NULL || !(text_ends_with(key, ".location") || text_ends_with(key, ".keytab")))
        return pack_files_of_value(packer, "", name) ? PST_OK : PST_INVALID;
    if (name[0] != '/')
        path = tree_path(packer->client_dir, name, beside);
    if (stat(path, &info) != 0)
        warn_of_unpacked_path(packer, name);
    else if (S_ISREG(info.st_mode) && !pack_file_or_dir(packer, path, 0))
        return PST_INVALID;
    return PST_OK;
}

/* The mirror's file has a client's settings, which name further files.  Root reads those as the file's owner,
 * who could otherwise have root hand out any file. */
static bool pack_mirror_source(struct join_packer *packer, const char *path)
{
    struct ownership ownership;
    struct buf text;
    bool is_packed;

    if (path[0] != '/') {
        warn_of_unpacked_path(packer, path);
        return true;
    }
    if (!pack_file_or_dir(packer, path, 0) || !ownership_begin(packer->cli, path, &ownership))
        return false;
    tree_parent(path, packer->client_dir);
    buf_init(&text, NODE_SETTINGS_BYTES_MAX);
    is_packed = node_settings_read(packer->cli, path, &text) &&
                (text.length == 0 || properties_each(buf_view(&text), pack_file_of_client, packer) == PST_OK);
    ownership_end(&ownership);
    buf_free(&text);
    return is_packed;
}

static enum pst_status pack_files_of_setting(void *arg, const char *key, const char *value, unsigned line)
{
    struct join_packer *packer = arg;
    char last[PATH_MAX]; /* an earlier line with this key has no effect */

    (void)value, (void)line;
    packer->key = key;
    if (!pack_files_of_value(packer, key, node_settings_get(packer->settings, key, last)))
        return PST_INVALID;
    return strcmp(key, "penstock.mirror.source") != 0 || last[0] == '\0' || pack_mirror_source(packer, last)
               ? PST_OK
               : PST_INVALID;
}

bool join_file_format(const struct cli *cli, const char *path, const struct buf *settings, struct buf *to)
{
    struct join_packer packer = {.cli = cli, .settings = settings, .to = to};
    bool is_packed;

    buf_init(&packer.packed, JOIN_FILE_BYTES_MAX);
    buf_append_text(
        to, "# For penstock cluster join.  Keep this file secret: it has a node's keys and passwords.\n"
            "penstock.join=1\n");
    client_files_put_property(to, "path", path);
    buf_append_text(to, "settings=");
    base64_append(to, buf_view(settings));
    buf_put_u8(to, '\n');
    is_packed = properties_each(buf_view(settings), pack_files_of_setting, &packer) == PST_OK;
    buf_append_text(to, "end=true\n");
    is_packed &= to->status == PST_OK && settings->status == PST_OK;
    if (!is_packed && !packer.has_reported)
        cli_error(cli, "the files that the settings name are too large, or memory has run out");
    buf_free(&packer.packed);
    return is_packed;
}

const char *join_file_path(const char *file, int32_t node_id, char ret[PATH_MAX])
{
    char dir[PATH_MAX], name[32];

    snprintf(name, sizeof name, "node%d.join", node_id);
    return tree_path(tree_parent(file, dir), name, ret);
}

/* The files that the settings name are read as the node's user, who could otherwise have root hand out any
 * file. */
bool join_file_save(const struct cli *cli, const char *file, const char *directory, int32_t node_id,
                    const struct buf *settings)
{
    struct ownership ownership = {0};
    char path[PATH_MAX];
    struct stat owner;
    struct buf text;
    bool is_written;

    buf_init(&text, JOIN_FILE_BYTES_MAX);
    is_written = ownership_find(cli, file, &owner) &&
                 (owner.st_uid == 0 || ownership_begin(cli, directory, &ownership)) &&
                 join_file_format(cli, file, settings, &text);
    ownership_end(&ownership);
    (void)unlink(join_file_path(file, node_id, path)); /* its mode may have been changed for a copy */
    is_written = is_written && node_file_install(cli, path, NULL, &text);
    buf_free(&text);
    return is_written;
}

void join_file_print_command(const struct cli *cli, const char *file, const struct listed_node *node)
{
    char path[PATH_MAX];

    join_file_path(file, node->id, path);
    if (cli->json) {
        promote_report(cli, "join_file", "%s", path);
    } else if (!cli->quiet) {
        printf("  sudo cat");
        promote_steps_print_word(path);
        printf(" | ssh %s sudo penstock cluster join -\n", node->host);
    }
}

/* ---- reading ---- */

struct join_reader {
    char *path;           /* NULL: not wanted */
    struct buf *settings; /* NULL: not wanted */
    join_file_fn fn;      /* NULL: the files are only checked */
    void *arg;
    bool has_begun, has_ended;
};

static bool is_installable_path(const char *path)
{
    return path[0] == '/' && strlen(path) < PATH_MAX && !text_ends_with(path, "/");
}

static bool read_packed_file(const struct join_reader *reader, const char *value, bool is_required)
{
    const char *path = strchr(value, ':');
    struct buf content;
    bool is_read;

    buf_init(&content, JOIN_FILE_BYTES_MAX);
    is_read = path != NULL && is_installable_path(path + 1) &&
              base64_append_decoded(&content, str_of_bytes(value, (size_t)(path - value))) &&
              (reader->fn == NULL || reader->fn(reader->arg, path + 1, &content, is_required));
    buf_free(&content);
    return is_read;
}

static enum pst_status read_join_line(void *arg, const char *key, const char *value, unsigned line)
{
    struct join_reader *reader = arg;
    bool is_read = !reader->has_ended;

    (void)line;
    if (!reader->has_begun)
        is_read = reader->has_begun = strcmp(key, "penstock.join") == 0 && strcmp(value, "1") == 0;
    else if (strcmp(key, "path") == 0 && reader->path != NULL)
        is_read &= is_installable_path(node_path_with(value, "", reader->path));
    else if (strcmp(key, "settings") == 0 && reader->settings != NULL)
        is_read &= base64_append_decoded(reader->settings, str_of(value));
    else if (strcmp(key, "file") == 0 || strcmp(key, "required") == 0)
        is_read = is_read && read_packed_file(reader, value, key[0] == 'r');
    else if (strcmp(key, "end") == 0)
        reader->has_ended = strcmp(value, "true") == 0;
    return is_read ? PST_OK : PST_INVALID;
}

bool join_file_parse(struct str text, char ret_path[PATH_MAX], struct buf *ret_settings)
{
    struct join_reader reader = {.path = ret_path, .settings = ret_settings};

    ret_path[0] = '\0';
    return text.length > 0 && properties_each(text, read_join_line, &reader) == PST_OK && reader.has_ended &&
           ret_path[0] != '\0' && ret_settings->length > 0;
}

bool join_file_each(struct str text, join_file_fn fn, void *arg)
{
    return properties_each(text, read_join_line, &(struct join_reader){.fn = fn, .arg = arg}) == PST_OK;
}
