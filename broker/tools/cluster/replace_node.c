/* penstock cluster replace: derives the join file of a machine that takes another node's place from the
 * settings of this node.  The lost machine cannot be asked, and the copies in the directory of penstock certs
 * lack later changes. */
#include "broker/tools/cluster/join_file.h"
#include "broker/tools/cluster/node_address.h"
#include "broker/tools/cluster/node_process.h"
#include "broker/tools/cluster/node_settings.h"
#include "broker/tools/cluster/promote_steps.h"
#include "broker/tools/file_tree.h"
#include "client/cli/access/certs.h"
#include "client/cli/cluster/promote_finish.h"
#include "client/cli/core/client_files.h"
#include "client/cli/core/node_files.h"
#include "client/cli/core/offline.h"
#include "common/text/properties.h"

#define BY_HAND          "; follow \"Replace a node by hand\" in cluster-operations.md"
#define KEYS_OF_ONE_NODE "broker.id,broker.rack,cordoned.log.dirs,penstock.scram.initial.users"

struct replacement {
    const struct cli *cli;
    const struct replace_request *request;
    char file[PATH_MAX];      /* this node's settings file */
    char directory[PATH_MAX]; /* its data directory with the metadata */
    struct stat owner;        /* of that directory */
    struct meta_properties meta;
    struct buf original;  /* the text of `file` */
    struct buf settings;  /* the same with the node's --set arguments; later the new machine's */
    struct buf pem_lines; /* the settings that name the new machine's PEM file */
    char own_pem[PATH_MAX], new_pem[PATH_MAX], certs[PATH_MAX]; /* "" without the files of penstock certs */
    struct listed_node own, old,
        fresh;               /* this node, the lost machine and the new one, with the clients' ports */
    struct node_list voters; /* with the new machine's address */
    bool is_voter;           /* the replaced node runs a controller */
};

/* ---- the plan ---- */

static bool read_remaining_node(struct replacement *replacement)
{
    const struct cli *cli = replacement->cli;
    pid_t pid;

    if (!node_path_resolve(cli, replacement->request->file, replacement->file) ||
        !node_settings_read(cli, replacement->file, &replacement->original) ||
        !node_data_find(cli, replacement->file, &replacement->original, replacement->request->directory,
                        replacement->directory, &replacement->owner, &replacement->meta))
        return false;
    replacement->own.id = replacement->meta.node_id;
    buf_append_str(&replacement->settings, buf_view(&replacement->original));
    pid = node_process_find(replacement->directory);
    if (pid != 0 && !node_process_read_arguments(cli, pid, replacement->file, &replacement->settings))
        return false;
    if (!node_voters_read(&replacement->original, &replacement->voters) || replacement->voters.count < 2 ||
        node_voters_find(&replacement->voters, replacement->own.id) == NULL)
        cli_error(cli,
                  "%s does not list this node and others in controller.quorum.voters; run this command on a "
                  "node that has a controller",
                  replacement->file);
    else if (!node_address_read(&replacement->settings, &replacement->own))
        cli_error(cli, "this node does not advertise exactly one host to its clients" BY_HAND);
    else
        return true;
    return false;
}

/* All nodes are taken to have the same distance between their ports for clients and for controllers. */
static bool plan_new_address(struct replacement *replacement)
{
    struct node_list *voters = &replacement->voters;
    struct listed_node *fresh = &replacement->fresh, *entry = node_voters_find(voters, fresh->id), controller;
    int distance = node_voters_find(voters, replacement->own.id)->port - replacement->own.port;

    if (fresh->id == replacement->own.id) {
        cli_error(replacement->cli, "this machine is node %d; run this command on a node that stays",
                  fresh->id);
        return false;
    }
    if (!fresh->has_port)
        fresh->port = entry != NULL ? entry->port - distance : replacement->own.port;
    controller = replacement->old = *fresh;
    controller.port += distance;
    if (controller.port < 1 || controller.port > UINT16_MAX) {
        cli_error(replacement->cli, "the controller would get port %d; choose another port", controller.port);
        return false;
    }
    for (const struct listed_node *other = voters->at; other < voters->at + voters->count; other++) {
        if (other != entry && node_list_is_same_address(other, &controller)) {
            cli_error(replacement->cli, "node %d has that address; name the new machine", other->id);
            return false;
        }
    }
    replacement->is_voter = entry != NULL;
    if (entry != NULL) {
        replacement->old = *entry;
        replacement->old.port -= distance;
        *entry = controller;
    }
    return true;
}

static void find_node_pems(struct replacement *replacement)
{
    char name[NODE_FILES_NAME_BYTES], store[PATH_MAX], file[PATH_MAX];

    node_path_with(node_files_name(&replacement->own, name), ".pem", file);
    if (node_settings_get(&replacement->settings, "ssl.keystore.location", store)[0] != '/' ||
        strcmp(tree_name(store), file) != 0)
        return;
    memcpy(replacement->own_pem, store, sizeof store);
    node_path_with(node_files_name(&replacement->fresh, name), ".pem", file);
    tree_path(tree_parent(store, replacement->certs), file, replacement->new_pem);
}

/* A listener's key from another source is valid only for this machine, and must not leave it. */
static enum pst_status rename_node_pem(void *arg, const char *key, const char *value, unsigned line)
{
    struct replacement *replacement = arg;
    char last[PATH_MAX], renamed[3 * PATH_MAX];
    const char *found = strstr(node_settings_get(&replacement->settings, key, last), replacement->own_pem);

    (void)value, (void)line;
    if (replacement->own_pem[0] != '\0' && found != NULL) {
        snprintf(renamed, sizeof renamed, "%.*s%s%s", (int)(found - last), last, replacement->new_pem,
                 found + strlen(replacement->own_pem));
        client_files_put_property(&replacement->pem_lines, key, renamed);
    } else if (last[0] != '\0' && !text_starts_with(key, "penstock.") &&
               (text_ends_with(key, "ssl.keystore.location") || text_ends_with(key, "ssl.keystore.key"))) {
        cli_error(replacement->cli, "%s is not a node's key from penstock certs" BY_HAND, key);
        return PST_INVALID;
    }
    return replacement->pem_lines.status;
}

static bool plan_new_settings(struct replacement *replacement)
{
    const struct listed_node *own = &replacement->own, *fresh = &replacement->fresh;
    struct buf *settings = &replacement->settings;
    enum pst_status status = properties_each(buf_view(settings), rename_node_pem, replacement);
    char value[PATH_MAX];

    if (status != PST_OK) {
        if (status != PST_INVALID)
            cli_error(replacement->cli, "out of memory");
        return false;
    }
    if (node_settings_get(settings, "broker.rack", value)[0] != '\0')
        cli_error(replacement->cli, "warning: the new machine's rack is unknown; add --set broker.rack=RACK "
                                    "to penstock cluster join");
    node_settings_warn_of_environment(replacement->cli, settings);
    node_settings_merge(settings, buf_view(&replacement->pem_lines));
    node_settings_remove(settings, KEYS_OF_ONE_NODE);
    if (node_settings_get(settings, "log.dirs", value)[0] == '\0' &&
        node_settings_get(settings, "log.dir", value)[0] == '\0')
        node_settings_set(settings, "log.dirs",
                          node_settings_get(settings, "metadata.log.dir", value)[0] == '\0'
                              ? replacement->directory
                              : NODE_ROOT_DATA_DIR);
    snprintf(value, sizeof value, "%d", fresh->id);
    node_settings_set(settings, "node.id", value);
    node_settings_set(settings, "penstock.cluster.id", replacement->meta.cluster_id);
    if (!replacement->is_voter)
        node_settings_set(settings, "process.roles", "broker");
    node_voters_write(settings, &replacement->voters);
    node_address_move(settings, own, fresh, replacement->is_voter);
    /* On the same machine this node's HTTP ports are taken.  A promotion has numbered them like the nodes. */
    node_address_move_http(settings, fresh, strcmp(own->host, fresh->host) == 0 ? fresh->id - own->id : 0);
    return true;
}

/* ---- the files ---- */

/* The CA may be kept elsewhere, but the join file takes the certificate from where the settings name it. */
static bool write_new_pem(const struct replacement *replacement)
{
    const struct cli *cli = replacement->cli;
    const char *ca = replacement->request->certs != NULL ? replacement->request->certs : replacement->certs;
    char issued[PATH_MAX];
    struct buf pem;
    bool is_written;

    if (!certs_issue_for_replacement(cli, ca, &replacement->voters, &replacement->fresh, replacement->own_pem,
                                     &replacement->owner))
        return false;
    if (ca == replacement->certs)
        return true;
    buf_init(&pem, NODE_SETTINGS_BYTES_MAX);
    is_written = node_settings_read(cli, tree_path(ca, tree_name(replacement->new_pem), issued), &pem) &&
                 node_file_install(cli, replacement->new_pem, &replacement->owner, &pem);
    buf_free(&pem);
    return is_written;
}

static bool write_new_machine_files(const struct replacement *replacement)
{
    return (replacement->certs[0] == '\0' || write_new_pem(replacement)) &&
           join_file_save(replacement->cli, replacement->file, replacement->directory, replacement->fresh.id,
                          &replacement->settings);
}

/* The settings file goes last, so that a run after an interruption still finds the old address. */
static bool record_new_address(struct replacement *replacement)
{
    const struct cli *cli = replacement->cli;

    if (node_list_is_same_address(&replacement->old, &replacement->fresh))
        return true;
    node_voters_write(&replacement->original, &replacement->voters);
    if ((replacement->certs[0] != '\0' &&
         !client_files_move_server(cli, replacement->certs, &replacement->old, &replacement->fresh)) ||
        !node_file_install(cli, replacement->file, &replacement->owner, &replacement->original))
        return false;
    promote_report(cli, "wrote", "wrote the new address into %s; this node needs no restart",
                   replacement->file);
    return true;
}

static void print_replacement_steps(const struct replacement *replacement)
{
    const struct cli *cli = replacement->cli;
    const struct node_list *voters = &replacement->voters;
    bool is_silent = cli->json || cli->quiet;
    char path[PATH_MAX];

    if (!is_silent)
        printf("When the old machine of node %d is off, run:\n", replacement->fresh.id);
    join_file_print_command(cli, replacement->file, &replacement->fresh);
    if (is_silent)
        return;
    for (const struct listed_node *other = voters->at; other < voters->at + voters->count; other++) {
        if (!replacement->is_voter || other->id == replacement->own.id || other->id == replacement->fresh.id)
            continue;
        printf("  ssh %s sudo penstock cluster replace --address-only -c", other->host);
        promote_steps_print_word(replacement->file);
        promote_steps_print_word(replacement->request->node);
        putchar('\n');
    }
    printf("  sudo rm");
    promote_steps_print_word(join_file_path(replacement->file, replacement->fresh.id, path));
    putchar('\n');
}

static bool run_replacement(struct replacement *replacement)
{
    bool writes_join_file = !replacement->request->is_address_only;

    if (!read_remaining_node(replacement) || !plan_new_address(replacement))
        return false;
    find_node_pems(replacement);
    if (writes_join_file && !plan_new_settings(replacement))
        return false;
    if (replacement->cli->dry_run) {
        promote_report(replacement->cli, "plan",
                       "node %d would be a broker %s a controller, on port %d of %s; nothing was changed",
                       replacement->fresh.id, replacement->is_voter ? "with" : "without",
                       replacement->fresh.port, replacement->fresh.host);
        return true;
    }
    if ((writes_join_file && !write_new_machine_files(replacement)) || !record_new_address(replacement))
        return false;
    if (writes_join_file)
        print_replacement_steps(replacement);
    return true;
}

int replace_node(const struct cli *cli, const struct replace_request *request)
{
    struct replacement replacement = {.cli = cli, .request = request, .fresh.id = -1};
    bool is_done;

    if (request->file == NULL || !node_list_parse_item(str_of(request->node), &replacement.fresh))
        return cli_usage(cli, "expected: replace -c FILE ID@HOST[:PORT]");
    buf_init(&replacement.original, NODE_SETTINGS_BYTES_MAX);
    buf_init(&replacement.settings, NODE_SETTINGS_BYTES_MAX);
    buf_init(&replacement.pem_lines, NODE_SETTINGS_BYTES_MAX);
    is_done = run_replacement(&replacement);
    buf_free(&replacement.original);
    buf_free(&replacement.settings);
    buf_free(&replacement.pem_lines);
    return is_done ? CLI_OK : CLI_FAILED;
}
