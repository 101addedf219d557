/* Finds out whether one broker would delete or expose records that another broker keeps or protects.
 *
 * Each broker describes the topics itself, so the values are the effective ones, whichever unit, file or
 * default they come from.  A broker is asked once, when it is first compared.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_BROKER_COMPARISON_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_BROKER_COMPARISON_H

#include "client/cli/core/cli.h"

#define DIFFERENCE_TEXT_BYTES 768
#define ANY_TOPIC             SIZE_MAX

/* Ordered from least to most severe. */
enum difference_kind {
    DIFFERENCE_NONE,
    DIFFERENCE_UNKNOWN, /* the user may not read a setting, or a broker hides it */
    DIFFERENCE_SILENT,  /* a broker is offline or does not respond */
    DIFFERENCE_HARMFUL,
};

struct broker_difference {
    enum difference_kind kind;
    const char *setting;              /* static; only for DIFFERENCE_HARMFUL */
    char text[DIFFERENCE_TEXT_BYTES]; /* a sentence with the remedy; not set for DIFFERENCE_NONE */
};

struct broker_comparison;

/* Borrows all arguments.  `timeout_ms` is for each request.  Exits with status 1 if memory runs out, as the
 * other functions do. */
struct broker_comparison *broker_comparison_new(const struct cli *cli, const struct pst_cluster *cluster,
                                                const struct pst_topics *topics, int64_t timeout_ms);
void broker_comparison_free(struct broker_comparison *comparison);

/* Both functions judge a replica on broker `to` against one on broker `from`.  `topic` is an index into the
 * topics. */
typedef void (*compare_brokers_fn)(struct broker_comparison *comparison, size_t topic, int32_t from,
                                   int32_t to, struct broker_difference *ret);

/* Also finds a broker that would let clients write to a mirror's copy. */
void compare_broker_cleanup(struct broker_comparison *comparison, size_t topic, int32_t from, int32_t to,
                            struct broker_difference *ret);
/* Also accepts ANY_TOPIC, which stands for a topic without ACLs. */
void compare_broker_access(struct broker_comparison *comparison, size_t topic, int32_t from, int32_t to,
                           struct broker_difference *ret);

#endif
