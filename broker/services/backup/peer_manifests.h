/* The newest manifests of a cluster's other brokers. It needs no broker. One thread at a time; blocks. */
#ifndef PENSTOCK_BROKER_SERVICES_BACKUP_PEER_MANIFESTS_H
#define PENSTOCK_BROKER_SERVICES_BACKUP_PEER_MANIFESTS_H

#include "broker/services/backup/publisher.h"

struct peer_manifest {
    struct bucket_manifest manifest;
    struct manifest_name base;
};

struct peer_manifests { /* begins zeroed */
    struct peer_manifest *at;
    size_t count;
    size_t capacity;
    bool has_old_release; /* a peer has never published anything */
};

void peer_manifests_free(struct peer_manifests *peers); /* leaves it zeroed */
/* Downloads what the index has from the runs that `own` names as registered. A cloned cluster has
 * other runs. */
MUST_CHECK enum pst_status peer_manifests_update(struct peer_manifests *peers,
                                                 const struct manifest_index *index,
                                                 const struct manifest_header *own,
                                                 struct store_error *error);
/* Returns the entry that a restore would prefer, or NULL. With `needs_copy`, only those with a copy count. */
const struct manifest_log *peer_manifests_best(const struct peer_manifests *peers,
                                               const struct manifest_log *like, bool needs_copy,
                                               const struct peer_manifest **ret_peer);
/* Makes ancestors of the heads that removed brokers and replaced disks have left, once others have their
 * records. */
MUST_CHECK enum pst_status peer_manifests_retire(const struct peer_manifests *peers,
                                                 struct publisher *publisher, struct store_error *error);

#endif
