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
struct broker_options;

/* With allow.everyone.if.no.acl.found, an allow closes its resource to all other users. */
bool acl_takes_access_away(const struct acl *acl, const struct broker_options *options);

/* Stores this node's claims for the sorted `file`, and adds the ACLs that it must delete to the empty list
 * *ret_dropped. Call it before the file's ACLs are created. A dropped ACL stays claimed while it exists, so
 * call it again after the deletions. Returns false with a text in `problem`. The caller frees the list
 * anyway. */
MUST_CHECK bool file_acls_claim(const struct api_env *api, const struct apply_items *file,
                                struct apply_items *ret_dropped, struct buf *problem);

#endif
