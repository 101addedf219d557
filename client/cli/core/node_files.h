/* The settings files of a secured cluster's nodes, for penstock certs --nodes.
 *
 * The nodes authenticate to each other with certificates, on listeners of their own.  All have the same CN,
 * so that a new node needs no change to the others' super.users.  Those listeners trust only the internal CA,
 * which signs nothing for clients.  Earlier releases used one CA for both. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_NODE_FILES_H
#define PENSTOCK_CLIENT_CLI_CORE_NODE_FILES_H

#include "client/cli/core/broker_file.h"
#include "client/cli/core/node_list.h"

#define NODE_FILES_CN         "node@penstock" /* out_dir_check_name keeps clients from getting this name */
#define NODE_FILES_CA         "internal-ca"
#define NODE_FILES_NAME_BYTES 32

struct node_files {
    const struct out_dir *dir;
    const struct node_list *nodes;
    const struct broker_file
        *base; /* the settings of a single broker or of the first node, which all nodes inherit */
    const char *cluster_id;      /* NULL if `base` is a node's file, which has the shared settings */
    const char *user, *password; /* the SCRAM user that a new cluster begins with; NULL: none */
};

/* Returns `name`, the file name of a node without its suffix. */
const char *node_files_name(const struct listed_node *node, char name[NODE_FILES_NAME_BYTES]);
/* The same for the certificate that the node shows to other nodes. */
const char *node_files_internal_name(const struct listed_node *node, char name[NODE_FILES_NAME_BYTES]);
/* Returns true if the controllers of this node's file trust the CA that signs the clients' certificates. */
bool node_files_share_ca(const struct broker_file *file);
/* Writes the properties file of one node.  Returns false after printing an error. */
bool node_files_write(const struct node_files *files, unsigned index);

#endif
