/* Finds out whether one broker would delete or expose records that another broker keeps or protects.
 *
 * Each broker describes the topics itself, so the values are the effective ones, whichever unit, file or
 * default they come from.  A broker is asked once, when it is first compared.  Thread: the owner; the
 * functions block. */
#ifndef PENSTOCK_PROTOCOL_OPS_BROKER_COMPARISON_H
#define PENSTOCK_PROTOCOL_OPS_BROKER_COMPARISON_H

#include "common/arena.h"
#include "common/str.h"
#include "protocol/ops/sender.h"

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

/* What is compared, and how the brokers are asked.  The command line and the daemon each embed
 * this struct. */
struct compared_cluster {
    struct arena *arena; /* for the comparison and all responses */
    const int32_t *brokers;
    size_t broker_count;
    const char *const *topics;
    size_t topic_count;
    struct request_sender *sender;
    bool was_refused; /* out: the user may not read some settings */
    /* Returns false if the ACLs cannot be read.  Only a comparison of access to one topic needs it. */
    bool (*has_acls)(struct compared_cluster *cluster, const char *topic);
    /* Returns the result of mirror_status_request.  If it is NULL, copies are not checked. */
    enum kafka_error (*ask_about_copies)(struct compared_cluster *cluster, int32_t broker);
};

struct broker_comparison;

/* Borrows `cluster`, and lives in its arena.  Returns NULL if memory runs out.  If memory runs out later, the
 * broker that is being asked counts as silent. */
struct broker_comparison *broker_comparison_new(struct compared_cluster *cluster);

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

typedef void (*difference_fn)(void *arg, int32_t broker, const struct broker_difference *difference);

/* Compares the first broker with each other one, in both directions.  Calls fn at most four times for each
 * pair with a harmful difference, and for whatever could not be compared.  `broker` is the one that is
 * judged. */
void compare_all_brokers(struct broker_comparison *comparison, const int32_t *brokers, size_t count,
                         difference_fn fn, void *arg);

#endif
