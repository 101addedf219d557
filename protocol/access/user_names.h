/* Judges the names of new SCRAM users and of quotas, for the commands, the apply file and the JSON API.
 * Callers ask only before they create or set something, because what is stored under a wrong name must
 * still be listed and deleted.
 *
 * Each function returns a static text that names the mistake and its remedy, or NULL. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_USER_NAMES_H
#define PENSTOCK_PROTOCOL_ACCESS_USER_NAMES_H

#include "common/str.h"

const char *scram_user_flaw(struct str name);
/* `type` is "user", "client-id" or "ip". A null `name` stands for the default. */
const char *quota_name_flaw(struct str type, struct str name);

#endif
