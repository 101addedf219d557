/* The parts of the daemon, for the two files that connect them: broker.c and startup.c. */
#ifndef PENSTOCK_BROKER_BROKER_INTERNAL_H
#define PENSTOCK_BROKER_BROKER_INTERNAL_H

#include "broker/broker.h"
#include "broker/core/acl/acl_authorizer.h"
#include "broker/core/reconfig/config_rules.h"
#include "broker/core/reconfig/extra_sweep.h"
#include "broker/core/reconfig/home_copier.h"
#include "broker/core/reconfig/unused_settings.h"
#include "broker/core/reconfig/user_files.h"
#include "broker/core/request/health.h"
#include "broker/core/server/cluster/cluster.h"
#include "broker/core/server/disks/disk_watch.h"
#include "broker/core/server/disks/stalled_stop.h"
#include "broker/core/server/network/socket_server.h"
#include "broker/core/server/replicas/replica_manager.h"
#include "broker/core/server/retention/defaults_recorder.h"
#include "broker/core/server/startup/metadata_home.h"
#include "broker/core/server/startup/power_loss.h"
#include "broker/core/server/txn/txn_watch.h"
#include "broker/core/service/service.h"
#include "broker/core/txn/marker_router.h"
#include "common/os/ticker.h"
#include "common/text/disk_limit.h"

struct broker {
    struct broker_options *options;     /* the effective options */
    struct broker_options file_options; /* from the file and command line only; control thread */
    struct broker_config_context config_context;
    struct log_env log_env;
    struct api_env api;
    struct socket_server network;
    struct metadata_home metadata_home;
    struct cluster cluster;
    struct acl_authorizer *authorizer; /* NULL: every request is allowed */
    struct logged_producers *logged_producers;
    struct power_loss power_loss;
    struct txn_watch txn_watch;
    struct marker_router marker_router;
    struct replica_manager replicas;
    struct extra_sweep extra_sweep;
    struct home_copier home_copier;
    struct defaults_recorder defaults_recorder;
    struct unused_settings unused_settings;
    struct user_files user_files;
    struct health health;
    struct disk_watch *disk_watch;
    struct ticker shutdown_ticker;
    struct services services;
    struct disk_limit disk_limit; /* as the log manager has it; control thread */
    int64_t tick_us;              /* monotonic; of the last tick of all parts */
    enum stop_stage stop_stage;
    enum pst_status stop_status;
    bool has_served;          /* set when the stop begins */
    bool has_unreported_loss; /* the logs have lost records, and the controllers may not know */
    uint64_t failed_dirs;     /* a bit for each failed log directory that was reported */
};

MUST_CHECK enum pst_status broker_start_services(struct broker *broker, enum service_start step,
                                                 struct buf *messages);
/* Recomputes the effective options and applies them to all parts. Thread: control. */
void broker_apply_options(struct broker *broker, const struct metadata_image *image);

/* Opens the metadata, registers the broker, opens the logs, starts the coordinators and unfences the
 * broker. Blocks until all of that is done. */
MUST_CHECK enum pst_status broker_join(struct broker *broker, struct buf *messages);
/* Reports newly failed log directories to the controllers, so that other brokers take over their
 * partitions. Call it periodically. */
void broker_note_failed_dirs(struct broker *broker);
/* Applies cordoned.log.dirs and reports those directories to the metadata. Thread: control. */
void broker_cordon_dirs(struct broker *broker);
/* The controlled shutdown of a broker with controllers. Blocks, while clients are still served, until
 * other brokers have taken over the leaderships or the timeout has passed. Returns false if a stalled disk
 * keeps the control thread from ending it. */
MUST_CHECK bool broker_leave(struct broker *broker, int64_t timeout_ms);

#endif
