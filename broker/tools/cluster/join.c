/* penstock cluster join: makes this machine a node, with a file of penstock cluster promote or replace. */
#include "broker/tools/cluster/join_file.h"
#include "broker/tools/cluster/node_process.h"
#include "broker/tools/cluster/node_settings.h"
#include "broker/tools/file_tree.h"
#include "client/cli/cluster/promote_finish.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/metadata/files/names.h"
#include "broker/core/metadata/metadata.h"
#include "common/os/folder.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define SINGLE_NODE_FOLDER "single_node."
#define CONTROLLER_FOLDER  "controller"

struct joining {
    const struct cli *cli;
    struct buf text, settings, dirs;
    char file[PATH_MAX]; /* the node's settings file */
    char cluster_id[PATH_MAX];
    int64_t node_id;
    struct stat owner; /* of the first data directory */
    bool has_owner, is_member, is_running, is_service;
};

/* ---- reading ---- */

static bool read_join_text(struct joining *joining, const char *source)
{
    FILE *stream = strcmp(source, "-") == 0 ? stdin : fopen(source, "re");
    char block[4096];
    size_t count;

    if (stream == NULL) {
        cli_error(joining->cli, "%s: %s", source, strerror(errno));
        return false;
    }
    while (joining->text.status == PST_OK && (count = fread(block, 1, sizeof block, stream)) > 0)
        buf_append(&joining->text, block, count);
    if (stream != stdin)
        fclose(stream);
    return true;
}

static bool read_joining(struct joining *joining, const char *source, const struct join_request *request)
{
    char path[PATH_MAX], id[PATH_MAX];

    if (!read_join_text(joining, source))
        return false;
    if (!join_file_parse(buf_view(&joining->text), path, &joining->settings) ||
        !str_parse_i64(str_of(node_settings_get(&joining->settings, "node.id", id)), &joining->node_id)) {
        cli_error(joining->cli, "%s is not a whole file for penstock cluster join; copy nodeID.join again",
                  source);
        return false;
    }
    node_settings_get(&joining->settings, "penstock.cluster.id", joining->cluster_id);
    for (unsigned i = 0; i < request->pair_count; i++) {
        if (!node_settings_set_pair(&joining->settings, request->pairs[i])) {
            cli_error(joining->cli, "--set: expected KEY=VALUE");
            return false;
        }
    }
    node_settings_list_dirs(&joining->settings, &joining->dirs);
    if (joining->settings.status != PST_OK || joining->dirs.status != PST_OK) {
        cli_error(joining->cli, "out of memory");
        return false;
    }
    return node_path_resolve(joining->cli, request->file != NULL ? request->file : path, joining->file);
}

/* ---- the data directories ---- */

static bool each_data_dir(struct joining *joining, bool (*fn)(struct joining *joining, const char *dir))
{
    struct str rest = str_of((const char *)joining->dirs.at), item;
    char dir[PATH_MAX], resolved[PATH_MAX];

    while (str_next_item(&rest, &item)) {
        struct stat owner;

        snprintf(dir, sizeof dir, "%.*s", STR_FORMAT(item));
        if (item.length > 0 && !(ownership_find(joining->cli, dir, &owner) &&
                                 node_path_resolve(joining->cli, dir, resolved) && fn(joining, resolved)))
            return false;
    }
    return true;
}

static bool inspect_data_dir(struct joining *joining, const char *dir)
{
    struct meta_properties meta = {0};
    char path[PATH_MAX];
    const char *reason;
    bool has_meta = meta_properties_load(dir, &meta, &reason) == PST_OK,
         has_topics = folder_may_have(dir, data_is_partition);
    bool is_in_cluster = has_meta && strcmp(meta.cluster_id, joining->cluster_id) == 0;

    if (!joining->has_owner && !ownership_find(joining->cli, dir, &joining->owner))
        return false;
    joining->has_owner = true;
    joining->is_running |= node_process_find(dir) != 0;
    joining->is_member |= is_in_cluster && has_topics;
    if (is_in_cluster && meta.node_id != joining->node_id)
        cli_error(joining->cli,
                  "%s belongs to node %d of this cluster; run this command on the machine of node %d, "
                  "or add --set log.dirs=DIRECTORY",
                  dir, meta.node_id, (int)joining->node_id);
    else if (!is_in_cluster && has_topics)
        cli_error(joining->cli,
                  "%s has topics that do not belong to this cluster; stop that node and move the directory "
                  "away, or add --set log.dirs=DIRECTORY",
                  dir);
    else if (meta_properties_load(tree_path(dir, CONTROLLER_FOLDER, path), &meta, &reason) == PST_OK &&
             strcmp(meta.cluster_id, joining->cluster_id) != 0)
        cli_error(
            joining->cli,
            "%s belongs to a controller of another cluster; remove that node from its cluster, and move "
            "the directory away",
            dir);
    else
        return true;
    return false;
}

static int is_single_node_entry(const struct dirent *entry)
{
    return !str_list_has(STR_LITERAL(".,..,lost+found," META_PROPERTIES_FILE), str_of(entry->d_name)) &&
           !text_starts_with(entry->d_name, SINGLE_NODE_FOLDER);
}

/* meta.properties goes last, so that a later run finds the rest of an interrupted move.  Sets errno on
 * failure. */
static bool move_single_node_entries(const char *dir, const char *aside)
{
    char from[PATH_MAX], to[PATH_MAX];
    struct dirent **entries = NULL;
    int count = scandir(dir, &entries, is_single_node_entry, NULL);
    bool is_moved = count >= 0;

    for (int i = 0; i < count; i++) {
        is_moved = is_moved && rename(tree_path(dir, entries[i]->d_name, from),
                                      tree_path(aside, entries[i]->d_name, to)) == 0;
        free(entries[i]);
    }
    free(entries);
    return is_moved && file_sync_dir(&posix_files, dir) == PST_OK &&
           rename(tree_path(dir, META_PROPERTIES_FILE, from), tree_path(aside, META_PROPERTIES_FILE, to)) ==
               0 &&
           file_sync_dir(&posix_files, dir) == PST_OK;
}

/* The package has started a single node, whose files have another cluster's id.  They stay in the directory,
 * because that may be a mount point. */
static bool renew_data_dir(struct joining *joining, const char *dir)
{
    struct meta_properties meta;
    struct ownership ownership;
    char aside[PATH_MAX];
    const char *reason;
    bool is_moved;

    if (meta_properties_load(dir, &meta, &reason) != PST_OK ||
        strcmp(meta.cluster_id, joining->cluster_id) == 0)
        return true;
    if (joining->cli->dry_run) {
        cli_print_preview(joining->cli, "move aside the single node's files in", "directory", dir, 0, NULL);
        return true;
    }
    if (!ownership_begin(joining->cli, dir, &ownership))
        return false;
    tree_path(dir, SINGLE_NODE_FOLDER "XXXXXX", aside);
    is_moved = mkdtemp(aside) != NULL && move_single_node_entries(dir, aside);
    if (is_moved)
        promote_report(joining->cli, "moved", "moved the files of a single node without topics to %s", aside);
    else
        cli_error(joining->cli, "the single node's files cannot be moved to %s: %s", aside, strerror(errno));
    ownership_end(&ownership);
    return is_moved;
}

/* ---- the files ---- */

static bool has_same_content(const char *path, const struct buf *content)
{
    char *old;
    size_t length;
    bool is_same;

    if (file_read_all(path, JOIN_FILE_BYTES_MAX, &old, &length) != PST_OK)
        return false;
    is_same = length == content->length && (length == 0 || memcmp(old, content->at, length) == 0);
    free(old);
    return is_same;
}

static bool install_packed_file(void *arg, const char *path, const struct buf *content, bool is_required)
{
    const struct joining *joining = arg;

    if (access(path, F_OK) != 0 && joining->cli->dry_run) {
        cli_print_preview(joining->cli, "write", "file", path, 0, NULL);
    } else if (access(path, F_OK) != 0) {
        if (!node_file_install(joining->cli, path, &joining->owner, content))
            return false;
        promote_report(joining->cli, "wrote", "wrote %s", path);
    } else if (!has_same_content(path, content)) {
        cli_error(joining->cli,
                  is_required ? "%s differs from the cluster's file; move it away, and run this command again"
                              : "warning: %s differs from the first node's file, and stays as it is",
                  path);
        return !is_required;
    }
    return true;
}

/* The old file may be readable by everyone, so the new one does not take over its mode. */
static bool install_joined_settings(const struct joining *joining)
{
    char old[PATH_MAX];

    node_path_with(joining->file, NODE_SINGLE_SUFFIX, old);
    if ((access(old, F_OK) == 0 ? unlink(joining->file) : rename(joining->file, old)) != 0 &&
        errno != ENOENT) {
        cli_error(joining->cli, "%s: %s", joining->file, strerror(errno));
        return false;
    }
    if (!node_file_install(joining->cli, joining->file, &joining->owner, &joining->settings))
        return false;
    promote_report(joining->cli, "wrote", "wrote %s", joining->file);
    return true;
}

/* On a directory that is not shared, each node would upload records that the others cannot read. */
static bool has_shared_store(const struct joining *joining)
{
    char url[PATH_MAX];

    if (!text_starts_with(node_settings_get(&joining->settings, "penstock.tier.url", url), "file://") ||
        access(url + strlen("file://"), F_OK) == 0)
        return true;
    cli_error(
        joining->cli,
        "all nodes need the same store, but this machine lacks %s; mount it, and run this command again",
        url);
    return false;
}

static bool install_joining(struct joining *joining)
{
    if (joining->is_running && !joining->is_service) {
        cli_error(joining->cli,
                  "a node runs on %s, and no service uses %s; stop that node, and run this command again",
                  (const char *)joining->dirs.at, joining->file);
        return false;
    }
    /* The directories are inspected again, because the single node could create topics until it stopped. */
    return has_shared_store(joining) &&
           join_file_each(buf_view(&joining->text), install_packed_file, joining) &&
           node_check_settings(joining->cli, joining->file, &joining->settings) &&
           (!joining->is_service || node_service_run(joining->cli, "stop")) &&
           each_data_dir(joining, inspect_data_dir) && each_data_dir(joining, renew_data_dir) &&
           install_joined_settings(joining);
}

static bool preview_joining(struct joining *joining, bool is_installed)
{
    if (!is_installed && !(has_shared_store(joining) &&
                           join_file_each(buf_view(&joining->text), install_packed_file, joining) &&
                           each_data_dir(joining, renew_data_dir)))
        return false;
    if (!is_installed)
        cli_print_preview(joining->cli, "write", "file", joining->file, 0, NULL);
    cli_print_preview(joining->cli, joining->is_service ? "run the service in cluster" : "join cluster",
                      "cluster", joining->cluster_id, 0, NULL);
    return true;
}

static bool run_joining(struct joining *joining)
{
    char id[PATH_MAX];
    struct buf current;
    bool is_installed;

    if (!each_data_dir(joining, inspect_data_dir))
        return false;
    joining->is_service = node_service_uses(joining->file);
    /* A node that has replicas keeps its file, which the operator may have changed since. */
    buf_init(&current, NODE_SETTINGS_BYTES_MAX);
    is_installed = (joining->is_running && has_same_content(joining->file, &joining->settings)) ||
                   (joining->is_member && access(joining->file, F_OK) == 0 &&
                    node_settings_read(joining->cli, joining->file, &current) &&
                    strcmp(node_settings_get(&current, "penstock.cluster.id", id), joining->cluster_id) == 0);
    buf_free(&current);
    if (joining->cli->dry_run)
        return preview_joining(joining, is_installed);
    if (!is_installed && !install_joining(joining))
        return false;
    if (joining->is_service && !node_service_run(joining->cli, "start"))
        return false;
    promote_report(joining->cli, "joined", "this machine is node %d of cluster %s", (int)joining->node_id,
                   joining->cluster_id);
    if (!joining->is_service && !joining->is_running)
        node_print_start_command(joining->cli, joining->file);
    return true;
}

int join_cluster(const struct cli *cli, const char *source, const struct join_request *request)
{
    struct joining joining = {.cli = cli};
    bool is_done;

    buf_init(&joining.text, JOIN_FILE_BYTES_MAX);
    buf_init(&joining.settings, NODE_SETTINGS_BYTES_MAX);
    buf_init(&joining.dirs, NODE_SETTINGS_BYTES_MAX);
    is_done = read_joining(&joining, source, request) && run_joining(&joining);
    buf_free(&joining.text);
    buf_free(&joining.settings);
    buf_free(&joining.dirs);
    return is_done ? CLI_OK : CLI_FAILED;
}
