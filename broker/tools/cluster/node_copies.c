/* Keeps the addresses current in the directory of penstock certs, which has the clients' files and a copy of
 * each node's settings. */
#include "broker/tools/cluster/node_address.h"
#include "broker/tools/cluster/node_settings.h"
#include "client/cli/cluster/promote_finish.h"
#include "client/cli/core/client_files.h"
#include "client/cli/core/node_files.h"
#include "client/cli/core/offline.h"

static bool save_node_copy(const struct out_dir *dir, const char *name, const struct buf *text)
{
    char path[PATH_MAX];

    out_dir_path(dir, name, ".properties", path);
    if (!out_dir_write(dir, name, ".properties", out_dir_is_for_service(dir) ? 0640 : 0600, NULL, text))
        return false;
    if (!dir->cli->json)
        promote_report(dir->cli, "wrote", "wrote the new address into %s", path);
    return true;
}

static bool set_voter_in_copy(const struct out_dir *dir, const struct listed_node *node,
                              const struct listed_node *voter)
{
    char name[NODE_FILES_NAME_BYTES];
    struct broker_file copy;
    struct node_list voters;
    bool is_done = broker_file_read(dir, node_files_name(node, name), &copy);
    struct listed_node *entry =
        is_done && node_voters_read(&copy.text, &voters) ? node_voters_find(&voters, voter->id) : NULL;

    if (entry != NULL) {
        *entry = *voter;
        node_voters_write(&copy.text, &voters);
        is_done = save_node_copy(dir, name, &copy.text);
    }
    buf_free(&copy.text);
    return is_done;
}

/* The node's own file is saved last, so that a run after an interruption still finds the old address. */
static bool move_node_copy(const struct out_dir *dir, const struct node_list *nodes, struct listed_node to,
                           struct buf *text)
{
    char name[NODE_FILES_NAME_BYTES];
    struct listed_node from = to;
    struct node_list voters;
    struct listed_node *voter = node_voters_read(text, &voters) ? node_voters_find(&voters, to.id) : NULL;

    node_files_name(&to, name);
    if (!node_address_read(text, &from)) {
        cli_error(
            dir->cli,
            "warning: %s.properties has custom listeners; update them and controller.quorum.voters yourself",
            name);
        return true;
    }
    to.port = to.has_port ? to.port : from.port;
    if (node_list_is_same_address(&from, &to))
        return true;
    if (voter != NULL) {
        memcpy(voter->host, to.host, sizeof voter->host);
        voter->port += to.port - from.port;
        node_voters_write(text, &voters);
    }
    for (unsigned i = 0; i < nodes->count && voter != NULL; i++)
        if (nodes->at[i].id != to.id && !set_voter_in_copy(dir, &nodes->at[i], voter))
            return false;
    node_address_move(text, &from, &to, true);
    node_address_move_http(text, &to, 0);
    return client_files_move_server(dir->cli, dir->path, &from, &to) && save_node_copy(dir, name, text);
}

bool offline_move_node(const struct out_dir *dir, const struct node_list *nodes,
                       const struct listed_node *node)
{
    char name[NODE_FILES_NAME_BYTES];
    struct broker_file copy;
    bool is_done = broker_file_read(dir, node_files_name(node, name), &copy) &&
                   (copy.text.length == 0 || move_node_copy(dir, nodes, *node, &copy.text));

    buf_free(&copy.text);
    return is_done;
}
