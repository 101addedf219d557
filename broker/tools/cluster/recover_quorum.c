/* penstock cluster recover-quorum: prepares the directories of a stopped node to found a new quorum. */
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"
#include "client/cli/core/print.h"
#include "common/os/when.h"

#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/partition_metadata.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/metadata.h"
#include "broker/services/controller/new_quorum.h"
#include "protocol/health_report.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <time.h>
#include <unistd.h>

#define LOCKS_MAX 130u /* log.dirs, metadata.log.dir and the controller's folder, with room to spare */

struct quorum_recovery {
    const struct cli *cli;
    struct log_dir *locked[LOCKS_MAX]; /* so that the node cannot start meanwhile */
    unsigned locked_count;
    int controller_fd;             /* has the daemon's lock on `controller`, or is -1 */
    struct meta_properties meta;   /* of the first directory that has one */
    char controller[PATH_MAX];     /* the controller's folder, or "" */
    struct metadata_source newest; /* its image is NULL until one is found */
    char newest_folder[2 * PATH_MAX];
};

/* ---- reading ---- */

/* A folder that cannot be read is no reason to give up, because another may serve. */
static void consider_source(struct quorum_recovery *recovery, const char *dir, const char *name)
{
    char folder[sizeof recovery->newest_folder], reason[METADATA_REASON_MAX];
    struct metadata_source source;
    enum pst_status status;

    snprintf(folder, sizeof folder, "%s/%s", dir, name);
    status = metadata_source_read(folder, &source, reason);
    if (status != PST_OK) {
        if (status != PST_NOT_FOUND)
            cli_error(recovery->cli, "%s is not used: %s", folder, reason);
        return;
    }
    if (source.log.is_damaged)
        cli_error(recovery->cli, "%s is damaged, and can be read up to offset %" PRId64, folder,
                  source.log.end.offset);
    if (recovery->newest.image != NULL && !raft_log_is_behind(recovery->newest.log.end, source.log.end)) {
        metadata_release(source.image);
        return;
    }
    metadata_release(recovery->newest.image);
    recovery->newest = source;
    memcpy(recovery->newest_folder, folder, sizeof folder);
}

/* Does nothing in a directory that no node has used. Returns false after printing an error. */
static bool lock_node_dir(struct quorum_recovery *recovery, const char *path)
{
    struct meta_properties meta;
    const char *reason;
    char *text = NULL;
    enum pst_status status;

    if (meta_properties_load(path, &meta, &reason) != PST_OK)
        return true;
    if (recovery->locked_count == 0)
        recovery->meta = meta;
    if (meta.node_id != recovery->meta.node_id || strcmp(meta.cluster_id, recovery->meta.cluster_id) != 0) {
        cli_error(recovery->cli, "%s belongs to another node; give the directories of one node", path);
        return false;
    }
    status = recovery->locked_count == LOCKS_MAX
                 ? PST_FULL
                 : log_dir_open(&posix_files, path, &recovery->locked[recovery->locked_count], &text);
    if (status == PST_OK)
        recovery->locked_count++;
    else if (status == PST_BUSY)
        cli_error(recovery->cli, "%s is in use; stop all nodes first, and name each directory once", path);
    else
        cli_error(recovery->cli, "%s", text != NULL ? text : pst_status_text(status));
    free(text);
    return status == PST_OK;
}

static bool read_controller_folder(struct quorum_recovery *recovery, const char *path)
{
    const struct dirent *entry;
    DIR *folder;

    if (recovery->controller[0] != '\0') {
        cli_error(recovery->cli, "both %s and %s exist; remove the one that the node does not use",
                  recovery->controller, path);
        return false;
    }
    snprintf(recovery->controller, sizeof recovery->controller, "%s", path);
    recovery->controller_fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (recovery->controller_fd < 0 || flock(recovery->controller_fd, LOCK_EX | LOCK_NB) != 0) {
        cli_error(recovery->cli, "%s: %s", path,
                  errno == EWOULDBLOCK ? "in use; stop all nodes first" : strerror(errno));
        return false;
    }
    if (!lock_node_dir(recovery, path))
        return false;
    consider_source(recovery, path, METADATA_DIR_NAME);
    folder = opendir(path);
    while (folder != NULL && (entry = readdir(folder)) != NULL) {
        if (text_starts_with(entry->d_name, OLD_LOG_PREFIX))
            consider_source(recovery, path, entry->d_name);
    }
    if (folder != NULL)
        closedir(folder);
    return true;
}

static bool read_node_dir(struct quorum_recovery *recovery, const char *dir)
{
    char path[PATH_MAX];

    if (access(dir, R_OK | X_OK) != 0) {
        cli_error(recovery->cli, "%s: %s", dir, strerror(errno));
        return false;
    }
    if (!lock_node_dir(recovery, dir))
        return false;
    if (metadata_was_standalone(dir, recovery->meta.node_id)) {
        cli_error(recovery->cli, "%s belongs to a single node, which has no quorum; see cluster promote",
                  dir);
        return false;
    }
    snprintf(path, sizeof path, "%s/" CONTROLLER_DIR_NAME, dir);
    if (access(path, F_OK) == 0 && !read_controller_folder(recovery, path))
        return false;
    consider_source(recovery, dir, METADATA_DIR_NAME);
    return true;
}

static bool read_node_dirs(struct quorum_recovery *recovery)
{
    const struct cli *cli = recovery->cli;

    for (int i = 1; i < cli->argc; i++) {
        if (!read_node_dir(recovery, cli->argv[i]))
            return false;
    }
    if (recovery->newest.image == NULL || recovery->locked_count == 0) {
        cli_error(
            cli,
            "these directories have no metadata of a cluster; give all of log.dirs and metadata.log.dir, "
            "or use another node");
        return false;
    }
    if (recovery->controller[0] == '\0')
        snprintf(recovery->controller, sizeof recovery->controller, "%s/" CONTROLLER_DIR_NAME, cli->argv[1]);
    return true;
}

/* ---- writing ---- */

static bool write_quorum_request(const struct quorum_recovery *recovery, bool is_alone)
{
    enum pst_status status = PST_OK;
    struct buf reason;

    buf_init(&reason, METADATA_REASON_MAX);
    if (recovery->controller_fd < 0)
        status = mkdir(recovery->controller, 0700) == 0 ? file_sync_dir(&posix_files, recovery->cli->argv[1])
                                                        : pst_status_of_errno(errno);
    if (status == PST_OK)
        status = new_quorum_request(&posix_files, recovery->controller, &recovery->newest, is_alone,
                                    clock_wall_ms(&real_clock), &reason);
    if (status != PST_OK)
        cli_error(recovery->cli, "%s/" NEW_QUORUM_DIR " cannot be written: %.*s", recovery->controller,
                  STR_FORMAT(reason.length > 0 ? buf_view(&reason) : str_of(pst_status_text(status))));
    buf_free(&reason);
    return status == PST_OK;
}

/* ---- printing ---- */

/* Returns whether a broker with this metadata renames the folder to *-stray. */
static bool is_unknown_folder(const struct quorum_recovery *recovery, const char *path, const char *name)
{
    const struct metadata_partition *partition;
    const struct metadata_topic *topic;
    struct str topic_name;
    struct uuid topic_id;
    const char *reason;
    int32_t index;

    if (strcmp(name, METADATA_DIR_NAME) == 0 || !log_dir_name_parse(str_of(name), &topic_name, &index))
        return false;
    topic = metadata_topic_find(recovery->newest.image, topic_name);
    if (topic == NULL || index >= topic->partition_count)
        return true;
    partition = topic->partitions[index];
    if (!metadata_ids_have(partition->replicas, partition->replica_count, recovery->meta.node_id))
        return true;
    return partition_metadata_load(path, &topic_id, &reason) == PST_OK &&
           !partition_metadata_may_name(&topic_id, &topic->id);
}

/* Appends the paths to the array that is open in `json`, or prints them if that is NULL. */
static void list_unknown_folders(const struct quorum_recovery *recovery, const char *dir, struct buf *json)
{
    DIR *folder = opendir(dir);
    const struct dirent *entry;
    bool has_heading = false;
    char path[PATH_MAX];

    if (folder == NULL)
        return;
    while ((entry = readdir(folder)) != NULL) {
        snprintf(path, sizeof path, "%s/%s", dir, entry->d_name);
        if (!is_unknown_folder(recovery, path, entry->d_name))
            continue;
        if (json != NULL) {
            json_put_text(json, NULL, str_of(path));
            continue;
        }
        if (!has_heading)
            puts("It does not know the folders below.  Unless another node has newer metadata that does, "
                 "they are\n"
                 "renamed to *-stray and no longer served; penstock dump --export reads them.");
        has_heading = true;
        cli_printf(stdout, "  %s\n", path);
    }
    closedir(folder);
}

static int64_t metadata_age_ms(const struct metadata_source *source)
{
    int64_t now_ms = clock_wall_ms(&real_clock);

    return source->timestamp_ms > 0 && source->timestamp_ms < now_ms ? now_ms - source->timestamp_ms : 0;
}

static void print_recovery_source(const struct quorum_recovery *recovery)
{
    const struct metadata_source *newest = &recovery->newest;
    int64_t minutes = metadata_age_ms(newest) / 60000;
    char text[WHEN_TEXT_BYTES];
    const char *when = when_format(newest->timestamp_ms, "an unknown time", text);

    cli_printf(stdout,
               "the newest metadata of node %" PRId32 " is in %s: offset %" PRId64 ", written at %s, %" PRId64
               "d %" PRId64 "h %" PRId64 "m ago\n",
               recovery->meta.node_id, recovery->newest_folder, newest->log.end.offset, when, minutes / 1440,
               minutes / 60 % 24, minutes % 60);
    for (int i = 1; i < recovery->cli->argc; i++)
        list_unknown_folders(recovery, recovery->cli->argv[i], NULL);
}

static void print_recovery_steps(const struct quorum_recovery *recovery, bool dry_run)
{
    const struct metadata_source *newest = &recovery->newest;

    cli_printf(stdout,
               "%s %s/" NEW_QUORUM_DIR
               ": %zu topic%s with %zu partition%s, users, ACLs, quotas and settings\n",
               dry_run ? "would write" : "wrote", recovery->controller, metadata_topic_count(newest->image),
               cli_plural(metadata_topic_count(newest->image)), metadata_partition_total(newest->image),
               cli_plural(metadata_partition_total(newest->image)));
    if (!dry_run)
        puts("Run this command on each other node that still has data, and then start all nodes.\n"
             "The node with the newest metadata founds the quorum.  To undo this before then, delete that "
             "folder.\n"
             "Later changes of settings are undone, so the new quorum pauses retention and compaction.  "
             "Check the\n"
             "settings of the topics and the cluster, and then resume both:\n"
             "  " CLEANUP_RESUME_COMMAND);
}

static void print_recovery_json(const struct quorum_recovery *recovery, bool dry_run)
{
    const struct metadata_source *newest = &recovery->newest;
    char request[PATH_MAX + sizeof NEW_QUORUM_DIR];
    struct buf *json = json_line_begin();

    snprintf(request, sizeof request, "%s/" NEW_QUORUM_DIR, recovery->controller);
    json_put_bool(json, "recovered", !dry_run);
    json_put_text(json, "cluster", str_of(recovery->meta.cluster_id));
    json_put_number(json, "node", recovery->meta.node_id);
    json_put_text(json, "source", str_of(recovery->newest_folder));
    json_put_number(json, "offset", newest->log.end.offset);
    json_put_number(json, "timestamp_ms", newest->timestamp_ms);
    json_put_number(json, "topics", (int64_t)metadata_topic_count(newest->image));
    json_put_number(json, "partitions", (int64_t)metadata_partition_total(newest->image));
    json_put_text(json, "request", str_of(request));
    json_put_number(json, "age_ms", metadata_age_ms(newest));
    json_open(json, "unknown_folders", '[');
    for (int i = 1; i < recovery->cli->argc; i++)
        list_unknown_folders(recovery, recovery->cli->argv[i], json);
    json_close(json, ']');
    json_line_end(stdout);
}

int recover_quorum(const struct cli *cli, bool is_alone, bool dry_run)
{
    struct quorum_recovery recovery = {.cli = cli, .controller_fd = -1};
    struct ownership ownership;
    bool is_done;

    if (!ownership_begin(cli, cli->argv[1], &ownership))
        return CLI_FAILED;
    is_done = read_node_dirs(&recovery);
    if (is_done && !cli->json && !cli->quiet)
        print_recovery_source(&recovery);
    is_done = is_done && (dry_run || write_quorum_request(&recovery, is_alone));
    if (is_done && cli->json)
        print_recovery_json(&recovery, dry_run);
    else if (is_done && !cli->quiet)
        print_recovery_steps(&recovery, dry_run);
    metadata_release(recovery.newest.image);
    for (unsigned i = 0; i < recovery.locked_count; i++)
        log_dir_close(recovery.locked[i]);
    if (recovery.controller_fd >= 0)
        close(recovery.controller_fd);
    ownership_end(&ownership);
    return is_done ? CLI_OK : CLI_FAILED;
}
