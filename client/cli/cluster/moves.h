/* Moves replicas and leaders, and follows the progress.  The controllers hold all state of a move, so any
 * later run can wait for it or cancel it.  Main thread.
 *
 * The functions connect, and return the exit status. */
#ifndef PENSTOCK_CLIENT_CLI_CLUSTER_MOVES_H
#define PENSTOCK_CLIENT_CLI_CLUSTER_MOVES_H

#include "client/cli/cluster/moves_plan.h"

struct move_request {
    struct cli *cli;
    char *const *words; /* as for layout_select */
    int word_count;
    bool execute;           /* otherwise only a preview is printed */
    int64_t throttle_bytes; /* per second; 0: none */
};

/* Plans, moves, waits, elects the new preferred leaders and removes the throttle.  SIGINT and SIGTERM cancel
 * the moves that have not completed.  The brokers of goal->leaving are cordoned first, and stay so unless the
 * moves are cancelled. */
int moves_run(const struct move_request *request, const struct move_goal *goal);
int moves_status(struct cli *cli);
/* Waits for the moves in progress, with a new throttle if one is given, and then removes the throttle. */
int moves_wait(const struct move_request *request);
int moves_cancel(const struct move_request *request);
int moves_elect(const struct move_request *request, bool unclean);

#endif
