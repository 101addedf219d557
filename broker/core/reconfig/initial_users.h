/* Creates the SCRAM users of penstock.scram.initial.users, as kafka-storage format --add-scram does. */
#ifndef PENSTOCK_BROKER_CORE_RECONFIG_INITIAL_USERS_H
#define PENSTOCK_BROKER_CORE_RECONFIG_INITIAL_USERS_H

#include "broker/core/options/options.h"

struct arena;
struct jaas_module;
struct metadata;

/* Parses this option or penstock.scram.users: each option of *ret is a user with its password. Fails with
 * PST_INVALID or PST_NOMEM. */
MUST_CHECK enum pst_status scram_users_parse(const char *list, struct arena *arena, struct jaas_module *ret);
/* Validates both options. Fails with PST_INVALID and appends "key=[hidden]: what is wrong" to `reason`. Any
 * thread. */
MUST_CHECK enum pst_status initial_users_check(const struct broker_options *options, struct buf *reason);
/* Creates the users if the broker is standalone and has no SCRAM user yet. Otherwise logs each user whose
 * stored password differs from the configured one. Runs on the control thread during startup, and blocks.
 * `messages` explains a failure. */
MUST_CHECK enum pst_status initial_users_create(const struct broker_options *options,
                                                struct metadata *metadata, struct buf *messages);

#endif
