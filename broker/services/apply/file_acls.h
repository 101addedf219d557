/* Records which ACLs penstock.apply.file has created, so that a start can delete those that the file no
 * longer lists, and no others.
 *
 * A node claims each ACL of its file that does not exist yet, or that another node has claimed. It stores the
 * hashes of these ACLs in the cluster-wide settings "penstock.config.topic.applied.acls.<node>.<part>". The
 * claims of a node that has left the cluster pass to the next node that starts.
 *
 * The nodes of a cluster get a changed file at different times. So the first node that drops an allow deletes
 * it, and the last one that drops a deny. Thread: main, while the control thread runs. */
#ifndef PENSTOCK_BROKER_SERVICES_APPLY_FILE_ACLS_H
#define PENSTOCK_BROKER_SERVICES_APPLY_FILE_ACLS_H

#include "protocol/ops/apply/items.h"

struct api_env;

/* Stores this node's claims for the sorted `file`, and adds the ACLs that it must delete to the empty list
 * *ret_dropped, sorted. Call it before the file's ACLs are created. A dropped ACL stays claimed while it
 * exists, so call it again after the deletions. Returns false with a text in `problem`. The caller frees the
 * list anyway. */
MUST_CHECK bool file_acls_claim(const struct api_env *api, const struct apply_items *file,
                                struct apply_items *ret_dropped, struct buf *problem);
/* With allow.everyone.if.no.acl.found, a resource opens to everybody when its last ACL goes. Adds a guard to
 * the empty list *ret for each resource that would open by losing an allow: a deny for a user whom nobody is.
 * Only a command deletes a guard. Fails like file_acls_claim. */
MUST_CHECK bool file_acls_list_guards(const struct api_env *api, const struct apply_items *dropped,
                                      struct apply_items *ret, struct buf *problem);

#endif
