/* Finds the mistakes with which an ACL matches nothing, so that a deny would leave access open. The commands,
 * the file and the JSON API refuse to create such ACLs. CreateAcls, which `--force` sends too,
 * refuses only those of acl_deny_flaw. Thread: any. */
#ifndef PENSTOCK_PROTOCOL_ACCESS_ACL_FLAWS_H
#define PENSTOCK_PROTOCOL_ACCESS_ACL_FLAWS_H

#include "protocol/acl.h"

/* Returns a static text that names the mistake and its remedy, or NULL. */
const char *acl_flaw(const struct acl *acl);
/* The same, but without a check of the operation. */
const char *acl_naming_flaw(const struct acl *acl);
/* Like acl_flaw, but returns NULL for an allow, and for a comma or an outer space in the name of a user, a
 * group or a transactional id, which can be right. */
const char *acl_deny_flaw(const struct acl *acl);

/* Returns a static text if the name of a user, a group or another resource has an invisible character, a
 * typographic quote or a variable that nothing has replaced, or else NULL.  Such a name can be right, so it
 * only deserves a warning.  Accepts a null string. */
const char *acl_name_doubt(struct str name);
/* The same for the principal and the resource of an ACL. */
const char *acl_doubt(const struct acl *acl);
/* Returns the flaw of an existing ACL, or else the doubt about it, or NULL. */
const char *acl_warning(const struct acl *acl);

#endif
