/* penstock cluster quorum, add-voter, remove-voter, drain and remove.
 *
 * The commands connect, take their arguments from cli->argv after the verb, and return the exit status. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_MEMBERS_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_CLUSTER_MEMBERS_H

#include "client/cli/core/cli.h"
#include "common/uuid.h"

int cluster_show_quorum(struct cli *cli);
/* `directory_id` chooses among replicas with the same node id, and may be NULL. */
int cluster_add_voter(struct cli *cli, const char *directory_id, bool execute);
int cluster_remove_voter(struct cli *cli, bool execute);
int cluster_drain(struct cli *cli, int64_t throttle_bytes, bool is_forced, bool undoes, bool execute);
int cluster_remove_node(struct cli *cli, bool execute);

/* Always fills `text`.  Returns it, or NULL if the node has reported no directory id. */
const char *format_directory_id(const struct pst_quorum_identity *identity, char text[UUID_TEXT_LENGTH + 1]);

#endif
