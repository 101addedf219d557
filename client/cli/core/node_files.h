/* The settings files of a secured cluster's nodes, for penstock certs --nodes.
 *
 * The nodes authenticate to each other with certificates, on listeners of their own.  All have the same CN,
 * so that a new node needs no change to the others' super.users.
 *
 * Those listeners trust only the internal CA, which signs nothing for clients.  Their key, their certificate
 * and that CA are properties at the end of the node's PEM file, and the settings refer to them.  Scripts that
 * install or renew a node therefore copy no further file.  Earlier releases used one CA for all listeners. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_NODE_FILES_H
#define PENSTOCK_CLIENT_CLI_CORE_NODE_FILES_H

#include "client/cli/core/broker_file.h"
#include "client/cli/core/node_list.h"

#define NODE_FILES_CN          "node@penstock" /* out_dir_check_name keeps clients from getting this name */
#define NODE_FILES_NAME_BYTES  16

/* The names of the properties in a node's PEM file. */
#define NODE_FILES_KEY         "internal.key"
#define NODE_FILES_CERTIFICATE "internal.certificate"
#define NODE_FILES_CA          "internal.ca"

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
/* Appends PEM text as a property, in a form that readers of PEM skip. */
void node_files_put_pem(const char *name, struct str pem, struct buf *to);
/* Returns true if the controllers of this node's file trust the CA that signs the clients' certificates. */
bool node_files_share_ca(const struct broker_file *file);
/* Returns true if the settings that node_files_write writes refer to the properties in the PEM file. */
bool node_files_use_internal_ca(const struct node_files *files);
/* Appends the text of one node's properties file.  Uses only the path of `files->dir`. */
void node_files_format(const struct node_files *files, unsigned index, struct buf *to);
/* Writes the properties file of one node.  Returns false after printing an error. */
bool node_files_write(const struct node_files *files, unsigned index);

#endif
