/* Keeps SCRAM users in step with the files in penstock.scram.users.dir: a file's name is a user, and its
 * content the password. The entries of penstock.scram.users count as further files.
 *
 * The salt of such a credential has a fixed prefix. Any broker can therefore tell which users to delete with
 * their files, even if a file was removed while no broker ran. In a cluster only one broker writes, because
 * the nodes get a changed file at different times. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_USER_FILES_H
#define PENSTOCK_BROKER_CORE_RECONFIG_USER_FILES_H

#include "broker/core/metadata/metadata.h"
#include "common/buf.h"
#include "common/os/workers.h"

struct user_files_env {
    const struct clock *clock;
    const struct broker_options *options;
    struct metadata *metadata;
    struct workers *control;
};

struct user_files {         /* begins zeroed; all fields are private */
    struct workers *thread; /* reads the files and hashes the passwords */
    int64_t next_check_us;
    _Atomic bool is_busy; /* while it is set, the check owns the fields below */
    uint64_t settled;     /* a hash of the files and the credentials when they last agreed */
    int64_t quiet_until_us;
    _Atomic bool is_starting; /* user_files_await waits */
};

/* Returns PST_IO with a reason if the option is set and names no readable directory. Any thread. */
MUST_CHECK enum pst_status user_files_check(const struct broker_options *options, struct buf *reason);
/* Starts a check if one is due. Thread: main. */
void user_files_tick(struct user_files *files, const struct user_files_env *env);
/* Waits until the users exist, or this broker has tried to store them. Gives up after ten seconds, because
 * the broker that writes may get the files only later in a rolling restart. Thread: main. */
void user_files_await(struct user_files *files, const struct user_files_env *env);
/* Ends the thread. Call it while the control thread runs. Thread: main. */
void user_files_stop(struct user_files *files);

#endif
