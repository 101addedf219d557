/* The part of penstock certs that penstock cluster promote and replace use.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_ACCESS_CERTS_H
#define PENSTOCK_CLIENT_CLI_ACCESS_CERTS_H

#include "client/cli/core/node_list.h"

#include <sys/stat.h>

/* Writes nodeID.pem for each node that has no fitting one, with the CA in `directory`.  That CA must have
 * signed the file `current`, whose host names the first node keeps.  `reader` is the status of a file of the
 * nodes' user.  Returns false after printing an error. */
bool certs_issue_for_promotion(const struct cli *cli, const char *directory, const struct node_list *nodes,
                               const char *current, const struct stat *reader);
/* Does the same for one `node`, and puts its address into the files of `nodes` and of the clients there.  The
 * CA's key is needed only if the node has no fitting certificate. */
bool certs_issue_for_replacement(const struct cli *cli, const char *directory, const struct node_list *nodes,
                                 const struct listed_node *node, const char *current,
                                 const struct stat *reader);

#endif
