/* penstock cluster promote -c FILE: grows a single node into a cluster.  README.md lists the steps, and how a
 * later run finds out which of them are done. */
#include "broker/tools/cluster/cluster_plan.h"
#include "broker/tools/cluster/join_file.h"
#include "broker/tools/cluster/node_process.h"
#include "broker/tools/cluster/node_settings.h"
#include "broker/tools/cluster/promote.h"
#include "broker/tools/file_tree.h"
#include "client/cli/access/certs.h"
#include "client/cli/cluster/promote_finish.h"
#include "client/cli/core/client_files.h"
#include "client/cli/core/node_files.h"
#include "client/cli/core/print.h"

#include "broker/core/metadata/metadata.h"

#include <errno.h>
#include <netdb.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#define PENDING_SUFFIX  ".promoting"
#define POLL_US         500000
#define CONNECT_SECONDS 2

struct growth {
    struct cli *cli;
    const struct promote_request *request;
    struct cluster_plan plan;
    char file[PATH_MAX];      /* the node's settings file */
    char pending[PATH_MAX];   /* exists until the promotion is complete, and has `overrides` */
    char directory[PATH_MAX]; /* the data directory with the metadata */
    struct stat owner;        /* of that directory */
    struct buf original;      /* the text of `file` */
    struct buf overrides;     /* the node's --set arguments, as settings */
    bool is_service;
    bool is_switched; /* `file` has the cluster's settings */
};

/* ---- finding the node ---- */

/* The other nodes get their directories from the settings, so these must have the first node's. */
static bool name_growing_directory(struct growth *growth)
{
    char dir[PATH_MAX], resolved[PATH_MAX] = "";
    struct buf dirs;
    struct str rest, item;
    bool is_named = false;

    if (node_settings_get(&growth->plan.settings, "log.dirs", dir)[0] == '\0' &&
        node_settings_get(&growth->plan.settings, "log.dir", dir)[0] == '\0')
        node_settings_set(&growth->plan.settings, "log.dirs",
                          node_settings_get(&growth->plan.settings, "metadata.log.dir", dir)[0] == '\0'
                              ? growth->directory
                              : NODE_ROOT_DATA_DIR);
    buf_init(&dirs, NODE_SETTINGS_BYTES_MAX);
    node_settings_list_dirs(&growth->plan.settings, &dirs);
    rest = str_of(dirs.status == PST_OK ? (const char *)dirs.at : "");
    while (!is_named && str_next_item(&rest, &item)) {
        snprintf(dir, sizeof dir, "%.*s", STR_FORMAT(item));
        is_named = dir[0] == '/' && node_path_resolve(growth->cli, dir, resolved) &&
                   strcmp(resolved, growth->directory) == 0;
    }
    buf_free(&dirs);
    if (!is_named)
        cli_error(growth->cli, "%s does not have %s in log.dirs; give -c the file that the node runs with",
                  growth->file, growth->directory);
    return is_named;
}

static bool read_growing_node(struct growth *growth, const char *directory)
{
    const struct cli *cli = growth->cli;
    char value[PATH_MAX];
    pid_t pid;

    if (!node_path_resolve(cli, growth->request->file, growth->file) ||
        !node_settings_read(cli, growth->file, &growth->original) ||
        !node_data_find(cli, growth->file, &growth->original, directory, growth->directory, &growth->owner,
                        &growth->plan.meta))
        return false;
    node_path_with(growth->file, PENDING_SUFFIX, growth->pending);
    growth->is_service = node_service_uses(growth->file);
    growth->is_switched =
        !metadata_was_standalone(growth->directory, growth->plan.meta.node_id) &&
        strchr(node_settings_get(&growth->original, "controller.quorum.voters", value), ',') != NULL;
    buf_append_str(&growth->plan.settings, buf_view(&growth->original));
    if (growth->is_switched)
        return true;
    pid = node_process_find(growth->directory);
    if (pid != 0 ? !node_process_read_arguments(cli, pid, growth->file, &growth->overrides)
                 : access(growth->pending, F_OK) == 0 &&
                       !node_settings_read(cli, growth->pending, &growth->overrides))
        return false;
    node_settings_merge(&growth->plan.settings, buf_view(&growth->overrides));
    return name_growing_directory(growth);
}

/* ---- the login ---- */

/* Without -F, uses the files that penstock certs has written for the first super user, or for the first
 * client. */
static bool load_super_user(const struct growth *growth)
{
    char users[PATH_MAX], path[2 * PATH_MAX];
    struct str rest = str_of(node_settings_get(&growth->plan.settings, "super.users", users)), user;

    if (growth->plan.certs[0] == '\0' || cli_has_setting(growth->cli, "security.protocol"))
        return true;
    while (str_next_part(&rest, ';', &user)) {
        if (!str_take_prefix(&user, "User:") || str_equal_text(user, NODE_FILES_CN))
            continue;
        snprintf(path, sizeof path, "%s/%.*s.properties", growth->plan.certs, STR_FORMAT(user));
        if (access(path, R_OK) == 0)
            return cli_load_settings(growth->cli, path);
    }
    if (strcmp(growth->plan.protocol, "SSL") == 0 &&
        access(tree_path(growth->plan.certs, "client.properties", path), R_OK) == 0)
        return cli_load_settings(growth->cli, path);
    cli_error(growth->cli, "%s has no file of a super user; give one with -F FILE", growth->plan.certs);
    return false;
}

/* ---- the files ---- */

/* penstock certs --nodes later adds and renews nodes from the copies in its directory. */
static bool write_files_of_node(const struct growth *growth, unsigned index)
{
    char name[NODE_FILES_NAME_BYTES], base[PATH_MAX], path[PATH_MAX];
    struct buf settings;
    bool is_written = true;

    cluster_plan_format(&growth->plan, index, &settings);
    if (growth->plan.certs[0] != '\0') {
        tree_path(growth->plan.certs, node_files_name(&growth->plan.nodes.at[index], name), base);
        is_written = strcmp(node_path_with(base, ".properties", path), growth->file) == 0 ||
                     node_file_install(growth->cli, path, &growth->owner, &settings);
    }
    is_written = is_written && (index == 0 ? node_check_settings(growth->cli, growth->file, &settings)
                                           : join_file_save(growth->cli, growth->file, growth->directory,
                                                            growth->plan.nodes.at[index].id, &settings));
    buf_free(&settings);
    return is_written;
}

static bool write_cluster_files(const struct growth *growth)
{
    const struct cluster_plan *plan = &growth->plan;
    char store[PATH_MAX];

    if (plan->certs[0] != '\0' &&
        !certs_issue_for_promotion(growth->cli, plan->certs, &plan->nodes,
                                   node_settings_get(&plan->settings, "ssl.keystore.location", store),
                                   &growth->owner))
        return false;
    for (unsigned i = 0; i < plan->nodes.count; i++)
        if (!write_files_of_node(growth, i))
            return false;
    return node_file_install(growth->cli, growth->pending, NULL, &growth->overrides);
}

static void print_join_commands(const struct growth *growth, const char *intro)
{
    if (!growth->cli->json && !growth->cli->quiet)
        puts(intro);
    for (unsigned i = 1; i < growth->plan.nodes.count; i++)
        join_file_print_command(growth->cli, growth->file, &growth->plan.nodes.at[i]);
    fflush(stdout);
}

/* ---- the switch ---- */

static void pause_growth(void)
{
    usleep(POLL_US);
}

static bool is_node_port_open(const struct listed_node *node, int port_offset)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    const struct timeval limit = {.tv_sec = CONNECT_SECONDS};
    struct addrinfo *found;
    bool accepts = false;
    char port[16];

    snprintf(port, sizeof port, "%d", node->port + port_offset);
    if (getaddrinfo(node->host, port, &hints, &found) != 0)
        return false;
    for (const struct addrinfo *at = found; at != NULL && !accepts; at = at->ai_next) {
        int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

        if (fd < 0)
            continue;
        accepts = setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) == 0 &&
                  connect(fd, at->ai_addr, at->ai_addrlen) == 0;
        close(fd);
    }
    freeaddrinfo(found);
    return accepts;
}

/* No quorum is founded without all controllers, so the single node serves until the other two are waiting for
 * it. */
static void await_other_controllers(const struct growth *growth)
{
    unsigned reported = 0;

    for (unsigned i = 1; i < NODE_LIST_CONTROLLERS;) {
        const struct listed_node *node = &growth->plan.nodes.at[i];

        if (is_node_port_open(node, 1)) {
            i++;
            continue;
        }
        if (reported != i)
            promote_report(growth->cli, "waiting", "waiting for node %d to join, on port %d of %s", node->id,
                           node->port + 1, node->host);
        reported = i;
        i = 1;
        pause_growth();
    }
}

static void await_stop_by_hand(const struct growth *growth)
{
    if (node_process_find(growth->directory) != 0)
        promote_report(growth->cli, "stop_by_hand",
                       "no service uses %s, so stop this node yourself now, with SIGTERM or Ctrl-C",
                       growth->file);
    while (node_process_find(growth->directory) != 0)
        pause_growth();
}

static bool install_cluster_settings(const struct growth *growth)
{
    char old[PATH_MAX];
    struct buf settings;
    bool is_installed;

    cluster_plan_format(&growth->plan, 0, &settings);
    is_installed = node_file_install(growth->cli, node_path_with(growth->file, NODE_SINGLE_SUFFIX, old),
                                     &growth->owner, &growth->original) &&
                   node_file_install(growth->cli, growth->file, &growth->owner, &settings);
    if (is_installed)
        promote_report(growth->cli, "wrote", "wrote %s, and kept the old file as %s", growth->file, old);
    buf_free(&settings);
    return is_installed;
}

/* The other nodes have the settings as they were when this command began. */
static bool is_file_unchanged(const struct growth *growth)
{
    struct buf now;
    bool is_unchanged;

    buf_init(&now, NODE_SETTINGS_BYTES_MAX);
    is_unchanged = node_settings_read(growth->cli, growth->file, &now) &&
                   str_equal(buf_view(&now), buf_view(&growth->original));
    if (!is_unchanged)
        cli_error(growth->cli,
                  "%s has changed meanwhile; run this command again, and then join the other nodes again",
                  growth->file);
    buf_free(&now);
    return is_unchanged;
}

/* Ctrl-C takes effect only when the service runs again. */
static bool switch_to_cluster(const struct growth *growth)
{
    sigset_t ends, before;
    bool is_switched;

    if (!growth->is_service)
        await_stop_by_hand(growth);
    if (!is_file_unchanged(growth))
        return false;
    sigemptyset(&ends);
    sigaddset(&ends, SIGINT);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGHUP);
    sigaddset(&ends, SIGPIPE);
    sigprocmask(SIG_BLOCK, &ends, &before);
    is_switched = (!growth->is_service || node_service_run(growth->cli, "stop")) &&
                  promote_or_resume(growth->cli, growth->directory) && install_cluster_settings(growth);
    if (growth->is_service &&
        (is_switched || metadata_was_standalone(growth->directory, growth->plan.meta.node_id)))
        is_switched &= node_service_run(growth->cli, "start");
    sigprocmask(SIG_SETMASK, &before, NULL);
    return is_switched;
}

/* The service would go on overriding what the cluster's file has to change. */
static bool has_harmless_overrides(const struct growth *growth)
{
    static const char *const keys[] = {"listeners",
                                       "advertised.listeners",
                                       "process.roles",
                                       "controller.quorum.voters",
                                       "ssl.keystore.location",
                                       "super.users",
                                       "default.replication.factor"};
    char value[PATH_MAX];

    for (size_t i = 0; i < sizeof keys / sizeof keys[0] && growth->is_service; i++) {
        if (node_settings_get(&growth->overrides, keys[i], value)[0] != '\0') {
            cli_error(growth->cli, "the service starts the node with --set %s; move that setting into %s",
                      keys[i], growth->file);
            return false;
        }
    }
    return true;
}

/* Finds what would otherwise fail only when the node has been stopped. */
static bool may_grow(const struct growth *growth)
{
    bool is_running = node_process_find(growth->directory) != 0, has_java;
    struct buf settings;

    cluster_plan_format(&growth->plan, 0, &settings);
    has_java = node_check_controller(growth->cli, &settings);
    buf_free(&settings);
    return has_java && has_harmless_overrides(growth) &&
           promote_check(growth->cli, growth->directory, is_running) &&
           (!is_running || growth->plan.certs[0] == '\0' ||
            promote_check_login(growth->cli, growth->plan.meta.cluster_id));
}

/* ---- the end ---- */

static bool has_planned_voters(const struct growth *growth)
{
    char planned[PATH_MAX], voters[PATH_MAX];
    struct buf lines;

    buf_init(&lines, NODE_SETTINGS_BYTES_MAX);
    node_list_put_shared_settings(&growth->plan.nodes, growth->plan.meta.cluster_id, &lines);
    node_settings_get(&lines, "controller.quorum.voters", planned);
    buf_free(&lines);
    if (strcmp(node_settings_get(&growth->original, "controller.quorum.voters", voters), planned) == 0)
        return true;
    cli_error(growth->cli,
              "this node has been promoted with the controllers %s; give the same --nodes as then", voters);
    return false;
}

static bool finish_growth(const struct growth *growth)
{
    const struct cluster_plan *plan = &growth->plan;
    char path[PATH_MAX];
    struct buf servers;
    bool is_done;

    buf_init(&servers, NODE_SETTINGS_BYTES_MAX);
    for (unsigned i = 0; i < plan->nodes.count; i++) {
        node_list_put_address(&plan->nodes.at[i], 0, &servers);
        buf_put_u8(&servers, i + 1 < plan->nodes.count ? ',' : 0);
    }
    is_done =
        servers.status == PST_OK && cli_set(growth->cli, "bootstrap.servers", (const char *)servers.at) &&
        (plan->certs[0] == '\0' ||
         client_files_set_servers(growth->cli, plan->certs, (const char *)servers.at,
                                  node_settings_get(&plan->settings, "penstock.mirror.source", path))) &&
        promote_finish(growth->cli, &plan->nodes, plan->meta.cluster_id, growth->request->throttle_bytes);
    if (is_done) {
        for (unsigned i = 1; i < plan->nodes.count; i++)
            (void)unlink(join_file_path(growth->file, plan->nodes.at[i].id, path));
        (void)unlink(growth->pending);
        promote_report(growth->cli, "done", "the cluster is complete; give your clients bootstrap.servers=%s",
                       (const char *)servers.at);
    } else {
        cli_error(growth->cli, "the promotion is not complete; run the same command again to go on");
    }
    buf_free(&servers);
    return is_done;
}

static bool run_growth(struct growth *growth)
{
    if (growth->is_switched && access(growth->pending, F_OK) != 0) {
        promote_report(growth->cli, "done", "this node belongs to a cluster, and no promotion is unfinished");
        return true;
    }
    if (!cluster_plan_make(&growth->plan, growth->request) || !load_super_user(growth) ||
        !(growth->is_switched ? has_planned_voters(growth) : may_grow(growth)))
        return false;
    if (!growth->is_switched && !growth->cli->quiet)
        cluster_plan_warn(&growth->plan);
    if (growth->request->dry_run) {
        print_join_commands(growth,
                            "Nothing was changed.  Without --dry-run, the other machines would join with:");
        return true;
    }
    if (!growth->is_switched) {
        if (!write_cluster_files(growth))
            return false;
        print_join_commands(
            growth, "Leave this command running, and join the other machines from a second terminal:");
        await_other_controllers(growth);
        if (!switch_to_cluster(growth))
            return false;
    } else if (growth->is_service && !node_service_run(growth->cli, "start")) {
        return false;
    }
    if (!growth->is_service && !is_node_port_open(&growth->plan.nodes.at[0], 1))
        node_print_start_command(growth->cli, growth->file);
    return finish_growth(growth);
}

int promote_node(struct cli *cli, const char *directory, const struct promote_request *request)
{
    struct growth growth = {.cli = cli, .request = request, .plan.cli = cli};
    bool is_done;

    if (request->nodes == NULL || request->controllers != NULL)
        return cli_usage(cli, "-c needs --nodes, and cannot be used with --controllers");
    buf_init(&growth.original, NODE_SETTINGS_BYTES_MAX);
    buf_init(&growth.overrides, NODE_SETTINGS_BYTES_MAX);
    buf_init(&growth.plan.settings, NODE_SETTINGS_BYTES_MAX);
    is_done = read_growing_node(&growth, directory) && run_growth(&growth);
    buf_free(&growth.original);
    buf_free(&growth.overrides);
    buf_free(&growth.plan.settings);
    return is_done ? CLI_OK : CLI_FAILED;
}
