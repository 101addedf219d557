/* Creates the SCRAM users of penstock.scram.initial.users, as kafka-storage format --add-scram does. */
#ifndef PENSTOCK_BROKER_RECONFIG_INITIAL_USERS_H
#define PENSTOCK_BROKER_RECONFIG_INITIAL_USERS_H

#include "broker/options/options.h"

struct metadata;

/* PST_INVALID, with "key=[hidden]: what is wrong" appended to `reason`.  Any thread. */
MUST_CHECK enum pst_status initial_users_check(const struct broker_options *options, struct buf *reason);
/* Creates the users if the broker is standalone and has no SCRAM user.  Otherwise it logs each user whose
 * stored password is not the configured one.  Control thread, during the start; blocks.  A failure is
 * explained in `messages`. */
MUST_CHECK enum pst_status initial_users_create(const struct broker_options *options,
                                                struct metadata *metadata, struct buf *messages);

#endif
