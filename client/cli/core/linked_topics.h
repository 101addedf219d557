/* Asks a broker for the links between topics, and warns when a source outgrows its filtered topics. */
#ifndef PENSTOCK_CLIENT_CLI_CORE_LINKED_TOPICS_H
#define PENSTOCK_CLIENT_CLI_CORE_LINKED_TOPICS_H

#include "client/cli/core/cli.h"
#include "client/core/call.h"
#include "protocol/ops/apply/items.h"

#define LINKED_TOPICS_PER_REQUEST 500u

/* Takes at most LINKED_TOPICS_PER_REQUEST topics. Returns whether there is a reply, which the
 * caller frees. */
bool ask_for_topic_links(const struct cli *cli, const char *const *topics, size_t count, struct reply *ret);
/* Returns 0 if the broker does not tell. */
size_t topics_partition_count(const struct cli *cli, const char *name);
/* Warns on standard error of each filtered topic of `topic` that has fewer than `count` partitions.
 * `planned` is NULL, or the file of an apply that only shows its plan, in which those topics may grow too. */
void topics_links_warn_of_growth(const struct cli *cli, const char *topic, size_t count,
                                 const struct apply_items *planned);
/* Prints a line with the number of partitions for each topic that has a link with `topic`. */
void topics_links_print_counts(const struct cli *cli, const char *topic);

#endif
