/* The parts of the daemon, for the two files that join them: broker.c, and startup.c. */
#ifndef PENSTOCK_BROKER_BROKER_INTERNAL_H
#define PENSTOCK_BROKER_BROKER_INTERNAL_H

#include "broker/broker.h"
#include "broker/http/context.h"
#include "broker/reconfig/config_rules.h"
#include "broker/security/acl/acl_authorizer.h"
#include "broker/server/cluster.h"
#include "broker/server/health.h"
#include "broker/server/metadata_home.h"
#include "broker/server/replica_manager.h"
#include "broker/server/socket_server.h"
#include "broker/txn/marker_router.h"

struct broker {
    struct broker_options *options;     /* in force */
    struct broker_options file_options; /* as file and command line have them; control thread */
    struct broker_config_context config_context;
    struct log_env log_env;
    struct api_env api;
    struct network network;
    struct metadata_home metadata_home;
    struct cluster cluster;
    struct acl_authorizer *authorizer; /* NULL: everybody may do everything */
    struct txn_outside txn_outside;
    struct replicas replicas;
    struct health health;
    struct admin admin;
    struct http_server *http; /* NULL: not configured */
    bool has_unreported_loss; /* the logs have lost records, and the controllers may not know */
    uint64_t failed_dirs;     /* that the controllers know of, a bit for each */
};

/* Everything that follows from options which may change.  Thread: control. */
void broker_apply_options(struct broker *broker, const struct metadata_image *image);

/* Opens the metadata, registers, opens the logs and coordinators, and tells everybody that we serve.  Blocks
 * until all is there. */
MUST_CHECK enum pst_status broker_join(struct broker *broker, struct buf *messages);
/* Tells the controllers which log directories have failed: others lead what those hold.  To be called often.
 */
void broker_note_failed_dirs(struct broker *broker);
/* Obeys cordoned.log.dirs, and tells the metadata which directories those are.  Thread: control. */
void broker_cordon_dirs(struct broker *broker);
/* Beside controllers: clients are served until others lead what we have led, or the time is over.  Blocks. */
void broker_leave(struct broker *broker, int64_t timeout_ms);

#endif
