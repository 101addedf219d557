/* Derives the settings of a cluster's nodes from those of a single node.  Changes nothing.  Main thread. */
#ifndef PENSTOCK_BROKER_TOOLS_CLUSTER_CLUSTER_PLAN_H
#define PENSTOCK_BROKER_TOOLS_CLUSTER_CLUSTER_PLAN_H

#include "broker/core/log/files/meta_properties.h"
#include "client/cli/core/node_list.h"
#include "client/cli/core/offline.h"
#include "client/cli/core/out_dir.h"

struct cluster_plan {
    /* set by the caller */
    const struct cli *cli;
    struct buf settings; /* of the first node, with its --set arguments */
    struct meta_properties meta;
    /* set by cluster_plan_make */
    struct node_list nodes;
    char protocol[32];    /* of the clients' listener */
    char bound_host[256]; /* the one address, not loopback, on which that listener accepts connections; else
                             "" */
    char certs[PATH_MAX]; /* the directory of penstock certs; "" without TLS */
};

/* Also accepts the settings that cluster_plan_format has made for the first node.  Returns false after
 * printing why the node cannot become a cluster in this way. */
bool cluster_plan_make(struct cluster_plan *plan, const struct promote_request *request);
/* Initializes `ret` with the whole settings file of a node.  The caller frees it. */
void cluster_plan_format(const struct cluster_plan *plan, unsigned index, struct buf *ret);
/* Tells the operator what the files cannot bring to the other machines, and what becomes open. */
void cluster_plan_warn(const struct cluster_plan *plan);

#endif
