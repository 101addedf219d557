/* Finds the mistakes with which an ACL matches nothing, so that a deny would leave access open. The commands,
 * the file and the JSON API refuse to create such ACLs. CreateAcls only warns, because Kafka accepts them and
 * `--force` sends the same request. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_ACL_FLAWS_H
#define PENSTOCK_PROTOCOL_ACCESS_ACL_FLAWS_H

#include "protocol/acl.h"

/* Returns a static text that names the mistake and its remedy, or NULL. */
const char *acl_flaw(const struct acl *acl);
/* The same, but without a check of the operation. */
const char *acl_naming_flaw(const struct acl *acl);

#endif
