/* The controller's directory, and the identity under which the controller votes. README.md has the rules.
 *
 * Thread: one at a time. All functions block. */
#ifndef PENSTOCK_BROKER_SERVICES_CONTROLLER_STORAGE_H
#define PENSTOCK_BROKER_SERVICES_CONTROLLER_STORAGE_H

#include "broker/core/log/files/meta_properties.h"
#include "broker/core/options/options.h"
#include "broker/services/controller/raft_log.h"
#include "common/os/logger.h"

#include <limits.h>

#define CONTROLLER_PATH_BYTES (PATH_MAX - 128) /* leaves room for the names of the files inside */

#define OLD_LOG_PREFIX        "old-log-" /* of the folders with logs that the controller has given up */

/* What a node has that bears on the founding of a cluster. */
enum node_past {
    NODE_NEW,       /* nothing */
    NODE_PROMOTED,  /* the exported metadata of a single node */
    NODE_MEMBER,    /* partitions or an old log of a cluster, but no metadata log */
    NODE_RECOVERED, /* a request for a new quorum; used only between nodes */
    NODE_VOTER,     /* a metadata log, or the voters of a quorum that it has founded */
};

struct controller_storage {
    const struct file_ops *files;
    char dir[CONTROLLER_PATH_BYTES];
    char exported[PATH_MAX]; /* what `penstock cluster promote` has written, or "" */
    int lock_fd;
    struct meta_properties meta;
    enum node_past past;
    bool is_log_pending; /* the controller has not written to its log yet */
    struct raft_log_cursor cursor;
    struct snapshot_id reached;     /* the furthest that the log has ever been */
    char reached_in[PATH_MAX];      /* the segment in which this process has seen that, or "" */
    struct raft_batch_place voters; /* as controller_storage_check has last found them */
};

/* Finds or creates the directory, locks it, and gives it a new identity if it has lost its log. `log_dirs` is
 * the comma-separated list in effect. Call it before the broker opens those. `messages` explains every
 * failure, after which nothing needs closing. */
MUST_CHECK enum pst_status controller_storage_open(struct controller_storage *storage,
                                                   const struct file_ops *files,
                                                   const struct broker_options *options, const char *log_dirs,
                                                   struct buf *messages);
void controller_storage_close(struct controller_storage *storage);

/* Durably replaces the file `name` of the directory with one of mode 0600. */
MUST_CHECK enum pst_status controller_storage_put(const struct controller_storage *storage, const char *name,
                                                  struct str content);
/* Makes this node the founder. `snapshot` names the voters. A promoted node's exported metadata becomes the
 * content of the new log. May be repeated after a failure. */
MUST_CHECK enum pst_status controller_storage_found(struct controller_storage *storage, struct str snapshot);
/* Notes how far the controller has written its log. From then on, a shorter log means a lost one. */
void controller_storage_watch(struct controller_storage *storage);
/* Returns true if the file with the end of the log is gone, and no later one follows. That is also so for a
 * moment when a snapshot replaces the log. */
bool controller_storage_lacks_end(const struct controller_storage *storage);
/* Returns true if the log, which the caller has read, is damaged or shorter than it has been. */
bool controller_storage_lacks_part(const struct controller_storage *storage,
                                   const struct raft_log_summary *log);
/* Reads the whole log, while no controller runs. Returns PST_CORRUPT and a static *ret_reason if the log is
 * lost, so that the identity must end. Any other failure says nothing about the log. */
MUST_CHECK enum pst_status controller_storage_check(struct controller_storage *storage,
                                                    const char **ret_reason);
/* Moves the log into a folder with OLD_LOG_PREFIX, logs the reason, and takes a new identity. The node is
 * then a NODE_MEMBER. May be repeated after a failure. */
MUST_CHECK enum pst_status controller_storage_renew(struct controller_storage *storage,
                                                    enum logger_level level, const char *reason);

#endif
