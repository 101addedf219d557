/* The metadata with which a surviving node founds a new quorum. `penstock cluster recover-quorum` leaves it
 * as a request in the controller's directory, and founding.c carries that out. README.md has the reasoning.
 *
 * Thread: one at a time. All functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_NEW_QUORUM_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_NEW_QUORUM_H

#include "broker/core/metadata/image/image.h"
#include "broker/core/options/cluster_options.h"
#include "broker/services/controller/storage.h"

#define NEW_QUORUM_DIR "new-quorum" /* in the controller's directory */

/* The metadata in one folder. */
struct metadata_source {
    const struct metadata_image *image; /* for metadata_release */
    struct raft_log_summary log;
    int64_t timestamp_ms; /* of the last record */
};

/* Reads a controller's log, or a broker's copy, as far as it is intact. Fails with PST_NOT_FOUND if the
 * folder has no metadata. Otherwise `reason` (METADATA_REASON_MAX bytes) explains a failure. */
MUST_CHECK enum pst_status metadata_source_read(const char *folder, struct metadata_source *ret,
                                                char *reason);

struct new_quorum_request {
    struct snapshot_id source; /* how far the metadata reaches in the old log */
    bool is_alone;             /* the node waits for no other */
};

/* Durably replaces the request in the controller's directory `dir`. After a failure or a crash there is none,
 * or a whole one. Changes no other file. `reason` may explain a failure. */
MUST_CHECK enum pst_status new_quorum_request(const struct file_ops *files, const char *dir,
                                              const struct metadata_source *source, bool is_alone,
                                              int64_t now_ms, struct buf *reason);
/* Fails with PST_NOT_FOUND if there is no request, or with PST_CORRUPT or the error of the read. */
MUST_CHECK enum pst_status new_quorum_find(const char *dir, struct new_quorum_request *ret);
/* Durably removes the request, if there is one. */
MUST_CHECK enum pst_status new_quorum_cancel(const struct file_ops *files, const char *dir);

/* Sets the old log aside, takes a new identity, begins the new log with this node as the only voter, and
 * removes the request. The controller must not start before that has succeeded. May be repeated. */
MUST_CHECK enum pst_status new_quorum_found(struct controller_storage *storage,
                                            const struct controller_address *address, const char *listener);

#endif
