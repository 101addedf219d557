/* What the verbs of `penstock mirror` share. */
#ifndef PENSTOCK_CLIENT_CLI_MIRROR_MIRROR_COMMAND_H
#define PENSTOCK_CLIENT_CLI_MIRROR_MIRROR_COMMAND_H

#include "client/cli/core/cli.h"

/* cli.argv[0] is the verb, and the other arguments are topics. Without a topic, a verb takes all copies. */
struct mirror_command {
    struct cli cli;
    const char *source_file; /* verify: the client settings for the source */
    int64_t max_lag_ms;      /* status: -1 if not given */
    int64_t timeout_ms;      /* promote: 0 if not given */
    int64_t idle_ms;         /* promote: -1 if not given */
    bool allows_no_groups;   /* promote */
    bool leaves_jobs;        /* promote */
    bool force;              /* promote and attach */
};

/* Each takes the struct mirror_command, connects, and returns the exit status. */
int mirror_run_status(void *arg);
int mirror_run_verify(void *arg);
int mirror_run_promote(void *arg);
int mirror_run_attach(void *arg);

#endif
