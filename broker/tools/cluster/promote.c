/* penstock cluster promote: prepares the data directory of a stopped standalone broker to found a cluster. */
#include "broker/tools/cluster/promote.h"

#include "broker/tools/cluster/promote_steps.h"
#include "broker/tools/file_tree.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/ownership.h"
#include "client/cli/core/print.h"

#include "broker/core/log/files/checkpoint.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/text_file.h"
#include "broker/core/metadata/export.h"
#include "broker/core/metadata/files/settings_files.h"
#include "broker/core/metadata/incarnation.h"
#include "broker/core/metadata/metadata.h"
#include "protocol/health_report.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define BOOTSTRAP_BYTES_MAX (1u << 30)
#define MODE_DIR            0755
#define KEPT_INSIDE         "/standalone_metadata" /* in a data directory that is a mount point */
#define KEPT_SUFFIX         "-standalone-metadata"

struct promotion {
    const struct cli *cli;
    const struct promote_request *request;
    struct promote_steps steps;
    struct ownership ownership;
    struct log_dir *dir; /* locked, so that no broker can start meanwhile */
    const struct metadata_image *image;
    struct buf bootstrap;
    char *log;  /* the current metadata log */
    char *kept; /* its new path, where no broker opens it again */
    char *file; /* the bootstrap file for the controllers */
};

static char *join_text(const char *a, const char *b)
{
    char *text;

    return asprintf(&text, "%s%s", a, b) < 0 ? NULL : text;
}

/* ---- preconditions ---- */

static bool has_file(const char *directory, const char *name)
{
    return text_file_find(directory, name) == PST_OK;
}

static bool may_promote(const struct cli *cli, const char *directory)
{
    if (!has_file(directory, META_PROPERTIES_FILE)) {
        cli_error(cli, "%s is not a broker's data directory", directory);
        return false;
    }
    if (!has_file(directory, METADATA_DIR_NAME)) {
        cli_error(
            cli, "%s does not hold the metadata: give the entry of log.dirs that contains " METADATA_DIR_NAME,
            directory);
        return false;
    }
    return true;
}

/* The caller holds the directory's lock. */
static bool is_ready(const struct cli *cli, const char *directory, const struct meta_properties *meta)
{
    if (!metadata_was_standalone(directory, meta->node_id)) {
        cli_error(cli, "%s already belongs to a broker that uses controllers", directory);
        return false;
    }
    if (!has_file(directory, CLEAN_SHUTDOWN_FILE)) {
        cli_error(cli, "%s: the last stop was not clean; start the broker standalone and stop it again",
                  directory);
        return false;
    }
    return true;
}

/* ---- reading ---- */

static bool open_promoted(struct promotion *promotion, const char *directory)
{
    char *text = NULL;
    enum pst_status status = log_dir_open(&posix_files, directory, &promotion->dir, &text);

    if (status == PST_BUSY)
        cli_error(promotion->cli, "%s is in use by a running broker; stop it first", directory);
    else if (status != PST_OK)
        cli_error(promotion->cli, "%s", text != NULL ? text : pst_status_text(status));
    free(text);
    return status == PST_OK && is_ready(promotion->cli, directory, log_dir_meta(promotion->dir));
}

static bool read_promoted(struct promotion *promotion, const char *directory)
{
    const struct meta_properties *meta = log_dir_meta(promotion->dir);
    struct metadata_settings settings = {.clock = &real_clock,
                                         .files = &posix_files,
                                         .dir = directory,
                                         .cluster_id = meta->cluster_id,
                                         .node_id = meta->node_id};
    char *text = NULL;
    struct buf reason;
    enum pst_status status = metadata_read(&settings, &promotion->image, &text);

    buf_init(&reason, 1000);
    if (status == PST_OK)
        status = metadata_export(promotion->image, meta->node_id, &promotion->bootstrap, &reason);
    else if (text != NULL)
        buf_append_text(&reason, text);
    if (status != PST_OK)
        cli_error(promotion->cli, "%s: %.*s", promotion->log,
                  STR_FORMAT(reason.length > 0 ? buf_view(&reason) : str_of(pst_status_text(status))));
    buf_free(&reason);
    free(text);
    return status == PST_OK;
}

/* A cluster ignores the suspension. */
static bool has_reviewed_acls(const struct promotion *promotion)
{
    const struct metadata_configs *defaults =
        metadata_configs_find(promotion->image, METADATA_RESOURCE_BROKER, STR_LITERAL(""));

    if (!str_equal_text(metadata_config_get(defaults, STR_LITERAL(ACLS_SUSPENDED_KEY)), "true"))
        return true;
    cli_error(promotion->cli,
              "this node has lost metadata: start it, check its ACLs and users, and run `" ACLS_RESUME_COMMAND
              "` first");
    return false;
}

/* The node's last registration tells its port, and whether it is secured.  Returns false after printing an
 * error. */
static bool plan_promotion_steps(struct promotion *promotion)
{
    const struct promote_request *request = promotion->request;
    const struct meta_properties *meta = log_dir_meta(promotion->dir);
    const struct metadata_broker *broker = metadata_broker_find(promotion->image, meta->node_id);
    struct promote_steps *steps = &promotion->steps;

    steps->cluster_id = meta->cluster_id;
    steps->controllers = request->controllers;
    steps->certs = request->certs;
    steps->settings_files = settings_files_load(log_dir_path(promotion->dir));
    for (unsigned i = 0; i < PROMOTE_OWN_MINIMUM_COUNT; i++)
        steps->has_topic[i] =
            metadata_topic_find(promotion->image, str_of(promote_own_minimum_topics[i])) != NULL;
    for (unsigned i = 0; i < broker->endpoint_count; i++)
        steps->is_secured |= broker->endpoints[i].security_protocol != 0; /* Kafka's id of PLAINTEXT */
    if (!node_list_parse(promotion->cli, request->nodes != NULL ? request->nodes : "host1,host2,host3",
                         meta->node_id, broker->endpoint_count > 0 ? broker->endpoints[0].port : 9092,
                         &steps->nodes))
        return false;
    if (steps->nodes.at[0].id != meta->node_id)
        cli_error(promotion->cli, "--nodes must begin with this node, whose id is %d", meta->node_id);
    return steps->nodes.at[0].id == meta->node_id;
}

/* ---- writing ---- */

/* Follows the move of the metadata log, and can be repeated until the node starts. */
static bool mark_promoted(const struct cli *cli, const char *directory)
{
    char path[PATH_MAX], parent[PATH_MAX];

    (void)unlink(tree_path(directory, METADATA_COPY_FILE, path));
    /* otherwise a standalone start would begin with empty metadata */
    if (mkdir(tree_path(directory, METADATA_DIR_NAME, path), MODE_DIR) == 0 || errno == EEXIST)
        incarnation_forget(&posix_files, path);
    (void)!file_sync_dir(&posix_files,
                         tree_parent(directory, parent)); /* the owner may be unable to open it */
    if (incarnation_was_here(path) && file_sync_dir(&posix_files, path) == PST_OK &&
        file_sync_dir(&posix_files, directory) == PST_OK)
        return true;
    cli_error(cli, "%s cannot be written; repair that, and run penstock cluster promote -c FILE --nodes LIST",
              path);
    return false;
}

static bool keep_metadata_log(struct promotion *promotion, const char *directory)
{
    char *inside;

    if (ownership_move_to_parent(&promotion->ownership, directory, METADATA_DIR_NAME,
                                 strrchr(promotion->kept, '/') + 1))
        return true;
    if (errno != EXDEV || (inside = join_text(directory, KEPT_INSIDE)) == NULL)
        return false;
    free(promotion->kept);
    promotion->kept = inside;
    return rename(promotion->log, inside) == 0;
}

static bool write_promoted(struct promotion *promotion, const char *directory)
{
    enum pst_status status = file_replace(&posix_files, promotion->file, buf_view(&promotion->bootstrap));

    if (status != PST_OK) {
        cli_error(promotion->cli, "%s: %s", promotion->file, pst_status_text(status));
        return false;
    }
    if (keep_metadata_log(promotion, directory))
        return mark_promoted(promotion->cli, directory);
    cli_error(promotion->cli, "%s cannot be moved to %s: %s; nothing was changed", promotion->log,
              promotion->kept, strerror(errno));
    (void)unlink(promotion->file);
    return false;
}

/* ---- printing ---- */

static void print_promotion_steps(const struct promotion *promotion, bool dry_run)
{
    cli_printf(stdout, "%s %s: %zu topic%s with %zu partition%s, users, ACLs, quotas and settings\n",
               dry_run ? "would write" : "wrote", promotion->file, metadata_topic_count(promotion->image),
               cli_plural(metadata_topic_count(promotion->image)), metadata_partition_total(promotion->image),
               cli_plural(metadata_partition_total(promotion->image)));
    cli_printf(stdout, "%s %s to %s\n", dry_run ? "would move" : "moved", promotion->log, promotion->kept);
    if (promotion->request->nodes == NULL && promotion->request->controllers == NULL)
        puts("In these steps, host1 to host3 stand for your machines; --nodes names them.");
    if (promotion->request->controllers == NULL)
        puts("With -c and the node's settings file, this command does the following steps itself, and keeps "
             "every setting.");
    promote_steps_print(&promotion->steps);
    printf("\nTo undo this before step 2: rm -r");
    promote_steps_print_word(promotion->log);
    promote_steps_print_word(promotion->file);
    printf(" && mv");
    promote_steps_print_word(promotion->kept);
    promote_steps_print_word(promotion->log);
    putchar('\n');
}

static void print_promotion_json(const struct promotion *promotion, bool dry_run)
{
    const struct meta_properties *meta = log_dir_meta(promotion->dir);
    struct buf *json = json_line_begin();

    json_put_bool(json, "promoted", !dry_run);
    json_put_text(json, "cluster", str_of(meta->cluster_id));
    json_put_number(json, "broker", meta->node_id);
    json_put_number(json, "topics", (int64_t)metadata_topic_count(promotion->image));
    json_put_number(json, "partitions", (int64_t)metadata_partition_total(promotion->image));
    json_put_text(json, "bootstrap", str_of(promotion->file));
    json_put_text(json, "kept", str_of(promotion->kept));
    json_line_end(stdout);
}

int promote_directory(const struct cli *cli, const char *directory, const struct promote_request *request)
{
    struct promotion promotion = {.cli = cli, .request = request};
    bool dry_run = request->dry_run;
    char *path;
    int code = CLI_FAILED;

    if (!ownership_begin(cli, directory, &promotion.ownership))
        return CLI_FAILED;
    path = realpath(directory, NULL);
    if (path == NULL) {
        cli_error(cli, "%s: %s", directory, strerror(errno));
        ownership_end(&promotion.ownership);
        return CLI_FAILED;
    }
    umask(umask(0) | 027); /* the bootstrap file holds the SCRAM credentials */
    buf_init(&promotion.bootstrap, BOOTSTRAP_BYTES_MAX);
    promotion.log = join_text(path, "/" METADATA_DIR_NAME);
    promotion.kept = join_text(path, KEPT_SUFFIX);
    promotion.file = join_text(path, "/" BOOTSTRAP_FILE);
    if (promotion.log != NULL && promotion.kept != NULL && promotion.file != NULL && may_promote(cli, path) &&
        open_promoted(&promotion, path) && read_promoted(&promotion, path) && has_reviewed_acls(&promotion) &&
        plan_promotion_steps(&promotion) && (dry_run || write_promoted(&promotion, path))) {
        if (cli->json)
            print_promotion_json(&promotion, dry_run);
        else if (!cli->quiet)
            print_promotion_steps(&promotion, dry_run);
        code = CLI_OK;
    }
    metadata_release(promotion.image);
    log_dir_close(promotion.dir);
    ownership_end(&promotion.ownership);
    buf_free(&promotion.bootstrap);
    free(promotion.steps.settings_files);
    free(promotion.log);
    free(promotion.kept);
    free(promotion.file);
    free(path);
    return code;
}

/* ---- as a step of the whole promotion ---- */

/* The metadata log has been exported and moved, and no controller has taken the export yet. */
static bool is_exported(const char *directory)
{
    char kept[PATH_MAX + sizeof KEPT_SUFFIX];
    struct meta_properties meta;
    const char *reason;

    snprintf(kept, sizeof kept, "%s" KEPT_SUFFIX, directory);
    return has_file(directory, BOOTSTRAP_FILE) &&
           (access(kept, F_OK) == 0 || has_file(directory, &KEPT_INSIDE[1])) &&
           meta_properties_load(directory, &meta, &reason) == PST_OK &&
           !metadata_was_standalone(directory, meta.node_id);
}

static bool promote_silently(const struct cli *cli, const char *directory, bool dry_run)
{
    struct cli silent = *cli;

    silent.quiet = true;
    silent.json = false;
    return promote_directory(&silent, directory, &(struct promote_request){.dry_run = dry_run}) == CLI_OK;
}

struct min_isr_search {
    const struct cli *cli;
    const struct metadata_image *image;
    bool has_found;
};

static bool report_own_min_isr(void *arg, const struct metadata_topic *topic)
{
    struct min_isr_search *search = arg;
    const struct metadata_configs *configs =
        metadata_configs_find(search->image, METADATA_RESOURCE_TOPIC, str_of(topic->name));
    int64_t minimum;

    if (!topic->internal &&
        str_parse_i64(metadata_config_get(configs, STR_LITERAL("min.insync.replicas")), &minimum) &&
        minimum > 1) {
        cli_error(
            search->cli,
            "topic %s has its own min.insync.replicas=%d, and would refuse acks=all while it is copied; "
            "run penstock configs delete -t %s min.insync.replicas",
            topic->name, (int)minimum, topic->name);
        search->has_found = true;
    }
    return true;
}

/* The minimum is capped at the number of replicas, which includes those that are still being copied.  If a
 * running node changes its metadata log under this read, the topics go unchecked. */
static bool stays_writable(const struct cli *cli, const char *directory, const struct meta_properties *meta)
{
    const struct metadata_settings settings = {.clock = &real_clock,
                                               .files = &posix_files,
                                               .dir = directory,
                                               .cluster_id = meta->cluster_id,
                                               .node_id = meta->node_id};
    struct min_isr_search search = {.cli = cli};
    struct ownership ownership;
    char *text = NULL;

    if (!ownership_begin(cli, directory, &ownership))
        return false;
    if (metadata_read(&settings, &search.image, &text) == PST_OK) {
        metadata_topic_each(search.image, report_own_min_isr, &search);
        metadata_release(search.image);
    }
    ownership_end(&ownership);
    free(text);
    if (search.has_found)
        cli_error(cli, "that setting has no effect on a single node, and the promotion ends by making 2 the "
                       "default; set a higher value afterwards");
    return !search.has_found;
}

bool promote_check(const struct cli *cli, const char *directory, bool is_running)
{
    char path[PATH_MAX + sizeof KEPT_SUFFIX];
    struct meta_properties meta;
    const char *reason;

    if (is_exported(directory) && !is_running)
        return true;
    if (!is_running && !promote_silently(cli, directory, true))
        return false;
    snprintf(path, sizeof path, "%s" KEPT_SUFFIX, directory);
    if (meta_properties_load(directory, &meta, &reason) != PST_OK ||
        !metadata_was_standalone(directory, meta.node_id))
        cli_error(cli, "%s does not have the metadata of a single node", directory);
    else if (access(path, F_OK) == 0)
        cli_error(cli, "%s is left from an earlier promotion; move it away", path);
    else
        return stays_writable(cli, directory, &meta);
    return false;
}

bool promote_or_resume(const struct cli *cli, const char *directory)
{
    struct ownership ownership;
    bool is_marked;

    if (!is_exported(directory))
        return promote_silently(cli, directory, false);
    if (!ownership_begin(cli, directory, &ownership))
        return false;
    is_marked = mark_promoted(cli, directory);
    ownership_end(&ownership);
    return is_marked;
}
