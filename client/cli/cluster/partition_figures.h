/* The records and sizes of many partitions, for the table of topics.  A table must not fail or
 * hang for a figure, so each leader is asked once, and not again if it has been slow.  Main thread; cli must
 * be connected.  The functions print nothing. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_PARTITION_FIGURES_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_PARTITION_FIGURES_H

#include "client/cli/cluster/layout.h"

#define FIGURES_TIMEOUT_MS 2000 /* for each request */
#define FIGURES_HINT       "a dash stands for a figure that was denied, or that no broker gave in time"

struct partition_figures {
    int64_t records, bytes; /* on the leader; -1 if unknown */
};

/* Returns one entry for each row, in the layout's memory. */
const struct partition_figures *partition_figures_fetch(const struct layout *layout);

#endif
