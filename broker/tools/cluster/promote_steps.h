/* Prints what the operator does after penstock cluster promote. tests/cluster/scenarios/test_promote_steps.py
 * follows the printed text. */
#ifndef PENSTOCK_BROKER_TOOLS_CLUSTER_PROMOTE_STEPS_H
#define PENSTOCK_BROKER_TOOLS_CLUSTER_PROMOTE_STEPS_H

#include "client/cli/cluster/promote_finish.h"
#include "client/cli/core/node_list.h"

struct promote_steps {
    const char *cluster_id;
    struct node_list nodes;  /* the promoted node is the first */
    const char *controllers; /* the addresses of external controllers; NULL: the nodes run them */
    const char *certs;       /* the directory of penstock certs; NULL if it is unknown */
    char *settings_files;    /* the paths that the node last ran with, one on each line; NULL if they
                              * are unknown */
    bool is_secured;         /* a listener has TLS or SASL */
    bool has_topic[PROMOTE_OWN_MINIMUM_COUNT]; /* for each of promote_own_minimum_topics */
};

void promote_steps_print(const struct promote_steps *steps);
/* Prints a space and the text as one word for a shell. */
void promote_steps_print_word(const char *text);

#endif
