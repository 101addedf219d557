/* Keeps a machine from taking the place of another one that has its node id. README.md has the rules.
 *
 * Thread: one at a time. All functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_SUCCESSION_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_SUCCESSION_H

#include "broker/services/controller/storage.h"

/* What a set of voters has for this node's id. */
enum voter_place {
    PLACE_VACANT, /* nothing */
    PLACE_OWN,    /* this node's directory id */
    PLACE_OTHER,  /* another directory id */
};

struct succession { /* begins zeroed */
    bool may_join;  /* the controller needs controller.quorum.auto.join.enable */

    /* private */
    enum voter_place logged; /* according to this node's log */
    unsigned voters_changes; /* of the storage's cursor, when `logged` was read */
    bool needs_answer;   /* this former voter was removed, and no leader has said whether its place is free */
    int64_t retry_at_us; /* succession_is_outdated does nothing until then */
    struct uuid was_voter; /* this node's directory id if that has been a voter, even if no file says so */
};

/* Waits, without a time limit, while another machine has this node's place, and then sets may_join. Call it
 * before every start of the controller. If this node was replaced and `broker_runs`, stops the daemon with
 * SIGTERM. Returns PST_CLOSED when `stop_fd` becomes readable, and otherwise PST_OK. */
MUST_CHECK enum pst_status succession_await(struct succession *succession,
                                            const struct controller_storage *storage,
                                            const struct broker_options *options, bool broker_runs,
                                            int stop_fd);
/* Follows the log of the running controller. Returns true if the quorum has removed or replaced this voter,
 * and the controller must therefore end at once. */
bool succession_is_outdated(struct succession *succession, const struct controller_storage *storage,
                            const struct broker_options *options);

#endif
