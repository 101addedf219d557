#include "broker/broker_internal.h"

#include "broker/core/group/core/offset_requests.h"
#include "broker/core/group/kind.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/configs/extra_configs.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/partition/dir_moves.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/quota/quotas.h"
#include "broker/core/reconfig/ignored_settings.h"
#include "broker/core/reconfig/initial_users.h"
#include "broker/core/reconfig/kept_defaults.h"
#include "broker/core/reconfig/option_rules.h"
#include "broker/core/reconfig/stored_settings.h"
#include "broker/core/sasl/logins.h"
#include "broker/core/server/startup/leader_epochs.h"
#include "broker/core/server/startup/log_ends.h"
#include "broker/core/server/startup/pending_deletion.h"
#include "broker/core/service/missing_services.h"
#include "broker/core/share/shares.h"
#include "broker/core/txn/add_partitions.h"
#include "broker/core/txn/kind.h"
#include "broker/core/txn/table.h"
#include "common/os/assertions.h"
#include "common/os/completion.h"
#include "common/os/logger.h"
#include "common/text/severity.h"
#include "protocol/error_codes.h"

#include <stdlib.h>
#include <unistd.h>

/* ---- metadata ---- */

static bool logs_have_room(void *arg, unsigned partition_count)
{
    const struct broker *broker = arg;

    return log_manager_has_room(broker->api.logs, partition_count);
}

static void prepare_logs_for_topic(void *arg, struct str name)
{
    const struct broker *broker = arg;

    log_manager_prepare_topic(broker->api.logs, name);
}

static void begin_topic_deletion(void *arg, const struct metadata_deleted_topic *topics, unsigned count)
{
    const struct broker *broker = arg;

    pending_deletion_begin(&broker->api, broker->log_env.files, log_dir_path(broker->metadata_home.dir),
                           topics, count);
}

static void end_topic_deletion(void *arg)
{
    const struct broker *broker = arg;

    pending_deletion_end(broker->log_env.files, log_dir_path(broker->metadata_home.dir));
}

/* Earlier releases ran standalone whatever the options said. A directory that they wrote stays standalone,
 * so that it keeps its topics and records. */
static void stay_standalone(struct broker *broker, const char *dir)
{
    LOG_WARN("cluster.alone",
             "reason=\"%s has the metadata of a standalone broker, so this broker stays standalone\" "
             "help=\"to join the controllers, see penstock cluster promote --help; to silence this warning, "
             "remove process.roles\"",
             dir);
    cluster_stop(&broker->cluster);
    cluster_close(&broker->cluster);
    broker->cluster = (struct cluster){0};
    log_manager_set_standalone(broker->api.logs);
    broker->options->default_replication_factor = 1;
}

static enum pst_status open_broker_metadata(struct broker *broker, struct buf *messages)
{
    struct metadata_settings settings = {
        .clock = broker->log_env.clock,
        .files = broker->log_env.files,
        .syncers = broker->api.syncers,
        .cluster_id = log_manager_cluster_id(broker->api.logs),
        .node_id = broker->api.node_id,
        .default_partitions = (int32_t)broker->options->num_partitions,
        .default_replication_factor = (int16_t)broker->options->default_replication_factor,
        .snapshot_bytes = broker->options->metadata_log_max_record_bytes_between_snapshots,
        .has_room = logs_have_room,
        .prepare_topic = prepare_logs_for_topic,
        .begin_deletion = begin_topic_deletion,
        .end_deletion = end_topic_deletion,
        .logs_arg = broker,
        .control = broker->api.control,
        .options = broker->options,
    };
    char *text = NULL;
    enum pst_status status = metadata_home_open(&broker->metadata_home, broker->options, broker->api.logs,
                                                !in_cluster(broker->cluster.peers), messages);

    if (status != PST_OK)
        return status;
    settings.dir = log_dir_path(broker->metadata_home.dir);
    settings.all_dirs = broker->metadata_home.all_dirs;
    settings.directory = log_dir_id(broker->metadata_home.dir);
    if (in_cluster(broker->cluster.peers) && metadata_was_standalone(settings.dir, broker->api.node_id))
        stay_standalone(broker, settings.dir);
    settings.peers = broker->api.peers = broker->cluster.peers;
    broker->api.copy_limits = in_cluster(broker->cluster.peers) ? &broker->cluster.limits : NULL;
    broker->config_context = (struct broker_config_context){.options = broker->options,
                                                            .file_options = &broker->file_options,
                                                            .certificates = broker->api.certificates};
    config_rules_fill(&settings.rules, &broker->config_context);
    status = metadata_open(&settings, &broker->api.metadata, &text);
    if (status != PST_OK)
        buf_printf(messages, SEVERITY_ERROR "%s/%s: %s\n", settings.dir, METADATA_DIR_NAME,
                   text != NULL ? text : pst_status_text(status));
    free(text);
    return status;
}

static void report_dirs_again(void *dirs)
{
    replica_dirs_changed(dirs);
}

static enum pst_status start_moves(struct broker *broker)
{
    struct dir_moves_settings settings = {.partition_table = broker->api.partition_table,
                                          .logs = broker->api.logs,
                                          .move_failed = report_dirs_again,
                                          .arg = &broker->replicas.dirs,
                                          .metadata = broker->api.metadata,
                                          .control = broker->api.control,
                                          .options = broker->options,
                                          .clock = broker->log_env.clock};

    return dir_moves_start(&settings, &broker->api.moves);
}

/* ---- coordinators ---- */

static void coordinator_follows(void *arg, const struct metadata_image *image,
                                const struct metadata_delta *delta)
{
    coordinator_image_changed(arg, image, delta);
}

static enum pst_status start_coordinator(struct broker *broker, const struct shard_kind *kind,
                                         const void *context, int64_t thread_count, struct coordinator **ret)
{
    struct coordinator_settings settings = {.kind = kind,
                                            .context = context,
                                            .clock = broker->log_env.clock,
                                            .options = broker->options,
                                            .partition_table = broker->api.partition_table,
                                            .workers = broker->api.workers,
                                            .thread_count = (unsigned)thread_count,
                                            .deletions = broker->api.deletions,
                                            .is_clustered = in_cluster(broker->api.peers)};
    enum pst_status status = coordinator_start(&settings, ret);

    if (status == PST_OK)
        status = metadata_subscribe_early(broker->api.metadata, coordinator_image_coming, *ret);
    if (status == PST_OK)
        status = metadata_subscribe(broker->api.metadata, coordinator_follows, *ret);
    return status;
}

static enum pst_status start_shares(struct api_env *api)
{
    struct shares_settings settings = {.clock = api->clock,
                                       .options = api->options,
                                       .metadata = api->metadata,
                                       .partition_table = api->partition_table,
                                       .peers = api->peers,
                                       .workers = api->workers,
                                       .control = api->control,
                                       .authorizer = api->authorizer,
                                       .deletions = api->deletions,
                                       .node_id = api->node_id};

    return shares_start(&settings, &api->shares);
}

/* Calls the subscriber with the current image, and subscribes it to later ones. */
static enum pst_status follow_metadata(struct broker *broker, metadata_subscriber subscriber, void *arg)
{
    const struct metadata_image *image = metadata_acquire(broker->api.metadata);

    subscriber(arg, image, NULL);
    metadata_release(image);
    return metadata_subscribe(broker->api.metadata, subscriber, arg);
}

/* The two coordinators call each other, so both must exist before either begins to load. */
static enum pst_status start_coordinators(struct broker *broker)
{
    struct add_partitions_settings add_partitions = {.metadata = broker->api.metadata,
                                                     .peers = broker->api.peers,
                                                     .options = broker->options,
                                                     .node_id = broker->api.node_id};
    const struct metadata_image *image;
    enum pst_status status = start_shares(&broker->api);

    if (status == PST_OK)
        status = start_coordinator(broker, &group_shard_kind, NULL,
                                   broker->options->group_coordinator_threads, &broker->api.groups);
    if (status == PST_OK)
        status =
            start_coordinator(broker, &txn_shard_kind, &broker->marker_router.context, 1, &broker->api.txns);
    if (status != PST_OK)
        return status;
    broker->marker_router = (struct marker_router){.clock = broker->log_env.clock,
                                                   .partition_table = broker->api.partition_table,
                                                   .peers = broker->api.peers,
                                                   .node_id = broker->api.node_id,
                                                   .producer_ids = broker->api.producer_ids,
                                                   .logged = broker->logged_producers,
                                                   .txns = broker->api.txns,
                                                   .groups = broker->api.groups,
                                                   .groups_topic = OFFSETS_TOPIC,
                                                   .write_offsets_marker = offset_write_marker};
    broker->marker_router.power_loss_ends = broker->power_loss.txn_ends;
    broker->marker_router.power_loss_end_count = broker->power_loss.txn_end_count;
    broker->marker_router.may_lack_synced = broker->power_loss.may_lack_synced;
    marker_router_init(&broker->marker_router);
    add_partitions.txns = broker->api.txns;
    broker->api.add_partitions_manager = add_partitions_new(&add_partitions);
    if (broker->api.add_partitions_manager == NULL)
        return PST_NOMEM;
    image = metadata_acquire(broker->api.metadata);
    coordinator_image_changed(broker->api.groups, image, NULL);
    coordinator_image_changed(broker->api.txns, image, NULL);
    metadata_release(image);
    return txn_watch_start(&broker->txn_watch, &broker->api);
}

/* ---- the startup steps that change the metadata ---- */

/* The state of these steps. It belongs to the control thread, where each completed metadata operation
 * triggers the next step. */
struct metadata_start {
    struct broker *broker;
    struct buf *messages;
    struct worker_job job;
    struct metadata_op op;
    struct metadata_registration registration;
    struct metadata_endpoint endpoints[LISTENERS_MAX];
    struct uuid directories[LOG_DIRS_MAX];
    struct completion ended;
    enum pst_status status;
};

static void end_metadata_start(struct metadata_start *start, enum pst_status status)
{
    start->status = status;
    completion_signal(&start->ended);
}

static void broker_unfenced(struct metadata_op *op)
{
    struct metadata_start *start = CONTAINER_OF(op, struct metadata_start, op);

    if (op->error != KAFKA_NONE)
        buf_printf(start->messages, SEVERITY_ERROR "joining the cluster: %s\n", op->error_text);
    end_metadata_start(start, op->error == KAFKA_NONE ? PST_OK : PST_CLOSED);
}

static void epochs_settled(void *arg)
{
    struct metadata_start *start = arg;
    struct broker *broker = start->broker;
    enum pst_status status = start_moves(broker);

    if (status == PST_OK)
        status = start_coordinators(broker);
    if (status == PST_OK)
        status = broker_start_services(broker, SERVICE_START, start->messages);
    if (status == PST_OK)
        status = follow_metadata(broker, services_follow, &broker->services);
    if (status == PST_OK)
        status = socket_server_listen(&broker->network, start->messages);
    if (status != PST_OK) {
        end_metadata_start(start, status);
        return;
    }
    start->op.done = broker_unfenced;
    metadata_unfence(broker->api.metadata, &start->op);
}

/* The ACLs change before the image does, so that no link reaches a new topic on an old permission. */
static enum pst_status follow_acls(struct broker *broker)
{
    const struct metadata_image *image = metadata_acquire(broker->api.metadata);

    broker->authorizer->is_standalone = metadata_is_standalone(broker->api.metadata);
    acl_authorizer_follow(broker->authorizer, image, NULL);
    metadata_release(image);
    return metadata_subscribe_early(broker->api.metadata, acl_authorizer_follow, broker->authorizer);
}

static enum pst_status follow_security(struct broker *broker)
{
    enum pst_status status = follow_metadata(broker, logins_follow, broker->api.logins);

    if (status == PST_OK)
        status = follow_metadata(broker, quotas_follow, broker->api.quotas);
    if (status == PST_OK && broker->authorizer != NULL)
        status = follow_acls(broker);
    return status;
}

/* Maps the error of a failed operation to the closest status. */
static enum pst_status status_of_metadata_op(const struct broker *broker, const struct metadata_op *op)
{
    if (!metadata_is_standalone(broker->api.metadata))
        return op->error == KAFKA_REQUEST_TIMED_OUT ? PST_TIMEOUT : PST_INVALID;
    if (op->error != KAFKA_KAFKA_STORAGE_ERROR)
        return PST_NOMEM;
    return metadata_is_offline(broker->api.metadata) ? PST_OFFLINE : PST_NOSPACE;
}

static void options_follow(void *arg, const struct metadata_image *image, const struct metadata_delta *delta)
{
    if (delta_sets_broker_options(image, delta) || kept_records_changed(image, delta))
        broker_apply_options(arg, image);
}

/* Runs with the first image that describes the cluster. That image may contain dynamic broker configs too,
 * so they are applied again. */
static enum pst_status begin_replication(struct broker *broker)
{
    const struct metadata_image *image = metadata_acquire(broker->api.metadata);
    enum pst_status status = cluster_begin(&broker->cluster, &broker->api);

    broker_apply_options(broker, image);
    metadata_release(image);
    broker->replicas.partitions = &broker->cluster.partitions;
    broker->replicas.fetchers = broker->cluster.fetchers;
    return status == PST_OK ? follow_metadata(broker, cluster_follow, &broker->cluster) : status;
}

static void replicas_reported(void *arg, const char *error);

/* The registration has ended the eligibility of all replicas, so some need a mark now. */
static void registered_as_unclean(struct metadata_op *op)
{
    struct metadata_start *start = CONTAINER_OF(op, struct metadata_start, op);

    if (op->error != KAFKA_NONE) {
        buf_printf(start->messages, SEVERITY_ERROR "registering the broker: %s\n", op->error_text);
        end_metadata_start(start, status_of_metadata_op(start->broker, op));
        return;
    }
    replica_dirs_settle(&start->broker->replicas.dirs, replicas_reported, start);
}

/* Logs can be opened only with current metadata, and therefore only after a registration. That
 * registration's claim of a clean shutdown has no effect while the broker is fenced. A second incarnation
 * withdraws the claim before the broker is unfenced. */
static void register_as_unclean(struct metadata_start *start)
{
    LOG_WARN("cluster.unclean",
             "reason=\"the last shutdown was clean, but records may be missing from the logs\" effect=\"the "
             "broker registers again as after a crash, which takes one session timeout\"");
    start->registration.previous_broker_epoch = -1;
    start->op.done = registered_as_unclean;
    metadata_register(start->broker->api.metadata, &start->registration, &start->op);
}

/* The broker is still fenced, and the controllers now know which replicas they must not elect. */
static void replicas_reported(void *arg, const char *error)
{
    struct metadata_start *start = arg;

    if (error != NULL) {
        buf_printf(start->messages,
                   SEVERITY_ERROR "reporting the directories of replicas to the controllers: %s\n", error);
        end_metadata_start(start, PST_CLOSED);
        return;
    }
    if (start->broker->has_unreported_loss && start->registration.previous_broker_epoch >= 0) {
        register_as_unclean(start);
        return;
    }
    start->broker->has_unreported_loss = false;
    epochs_settled(start);
}

static enum pst_status check_stored_settings(const struct broker *broker, struct buf *messages)
{
    const struct metadata_image *image = metadata_acquire(broker->api.metadata);
    enum pst_status status = stored_settings_check(&broker->file_options, image, messages);

    if (status == PST_OK)
        ignored_settings_log(image, &broker->file_options);
    metadata_release(image);
    return status;
}

/* The file that shows a power loss is replaced only once the logs no longer depend on that knowledge. */
static enum pst_status load_logs(struct broker *broker)
{
    const char *home = log_dir_path(broker->metadata_home.dir);
    struct power_loss *loss = &broker->power_loss;
    enum pst_status status = power_loss_read(loss, &broker->api, home);
    bool has_loss = false;

    if (status != PST_OK)
        return status;
    log_manager_set_last_run(broker->api.logs, loss->is_same_boot, loss->is_copy,
                             log_ends_begin_start(&broker->api, broker->log_env.files, home));
    pending_deletion_resume(&broker->api, broker->log_env.files, home);
    status = replica_manager_load(&broker->replicas);
    broker->has_unreported_loss = status != PST_OK || broker->replicas.has_lost_records;
    if (status == PST_OK)
        status = log_ends_settle(&broker->api, loss->may_have_lost_writes, &has_loss);
    if (status == PST_OK)
        status = log_ends_finish_start(broker->log_env.files, home);
    if (has_loss)
        power_loss_note_short_log(loss, broker->api.clock);
    return status == PST_OK ? power_loss_save(loss, &broker->api, broker->log_env.files, home) : status;
}

static void broker_registered(struct metadata_op *op)
{
    struct metadata_start *start = CONTAINER_OF(op, struct metadata_start, op);
    struct broker *broker = start->broker;
    enum pst_status status;

    if (op->error != KAFKA_NONE) {
        buf_printf(start->messages, SEVERITY_ERROR "registering the broker: %s\n", op->error_text);
        end_metadata_start(start, status_of_metadata_op(broker, op));
        return;
    }
    status = check_stored_settings(broker, start->messages);
    if (status == PST_OK)
        status = missing_services_check_topics(&broker->api, start->messages);
    if (status == PST_OK)
        status = broker_start_services(broker, SERVICE_OPEN, start->messages);
    if (status != PST_OK) {
        end_metadata_start(start, status);
        return;
    }
    if (in_cluster(broker->api.peers))
        status = begin_replication(broker);
    if (status == PST_OK)
        status = load_logs(broker);
    if (status == PST_OK)
        status = missing_services_check_logs(&broker->api, start->messages);
    if (status == PST_OK)
        status = logged_producers_read(broker->api.partition_table, &broker->logged_producers);
    if (status == PST_OK)
        status = txn_watch_doubt_all(broker->api.partition_table);
    if (status == PST_OK)
        metadata_skip_producer_ids(broker->api.metadata,
                                   logged_producers_highest_id(broker->logged_producers));
    if (status == PST_OK && in_cluster(broker->api.peers))
        status = absences_open(&broker->api, broker->log_env.files, log_dir_path(broker->metadata_home.dir),
                               &broker->cluster.absences);
    broker->replicas.dirs.elections.absences = broker->cluster.absences;
    if (status == PST_OK && in_cluster(broker->api.peers))
        status = follow_metadata(broker, fetchers_follow, broker->cluster.fetchers);
    if (status == PST_OK)
        status = metadata_subscribe(broker->api.metadata, options_follow, broker);
    broker->extra_sweep = (struct extra_sweep){.metadata = broker->api.metadata,
                                               .control = broker->api.control,
                                               .options = broker->options,
                                               .node_id = broker->api.node_id};
    if (status == PST_OK)
        status = follow_metadata(broker, extra_sweep_follow, &broker->extra_sweep);
    broker->home_copier = (struct home_copier){
        .metadata = broker->api.metadata, .control = broker->api.control, .node_id = broker->api.node_id};
    if (status == PST_OK)
        status = follow_metadata(broker, home_copier_follow, &broker->home_copier);
    if (status == PST_OK)
        status = follow_security(broker);
    if (status == PST_OK)
        status = defaults_recorder_start(&broker->defaults_recorder, &broker->api);
    if (status == PST_OK && in_cluster(broker->api.peers)) { /* only the controllers begin leader epochs */
        replica_dirs_settle(&broker->replicas.dirs, replicas_reported, start);
        return;
    }
    if (status == PST_OK) {
        leader_epochs_settle(broker->api.partition_table, broker->api.metadata,
                             broker->api.hooks.remote != NULL ? broker->log_env.clock : NULL, epochs_settled,
                             start);
        return;
    }
    buf_printf(start->messages, SEVERITY_ERROR "loading the logs: %s\n", pst_status_text(status));
    end_metadata_start(start, status);
}

static void register_broker(struct metadata_start *start)
{
    struct metadata_registration *registration = &start->registration;
    struct broker *broker = start->broker;

    *registration = (struct metadata_registration){
        .endpoints = start->endpoints,
        .directories = start->directories,
        .rack = broker->options->broker_rack[0] == '\0' ? str_null() : str_of(broker->options->broker_rack),
        .unclean = !log_manager_was_closed(broker->api.logs),
        .previous_broker_epoch = log_manager_last_broker_epoch(broker->api.logs)};
    if (fstat(log_dir_descriptor(broker->metadata_home.dir), &registration->lock) != 0)
        registration->lock = (struct stat){0};
    socket_server_fill_ports(&broker->network);
    for (unsigned i = 0; i < broker->network.advertised.count; i++) {
        const struct listener_address *address = &broker->network.advertised.at[i];

        start->endpoints[registration->endpoint_count++] =
            (struct metadata_endpoint){.name = str_of(address->name),
                                       .host = str_of(address->host),
                                       .port = address->port,
                                       .security_protocol = (int16_t)address->protocol};
    }
    for (unsigned i = 0; i < log_manager_dir_count(broker->api.logs); i++) {
        struct log_dir *dir = log_manager_dir(broker->api.logs, i);

        if (!log_dir_is_offline(dir))
            start->directories[registration->directory_count++] = log_dir_id(dir);
    }
    start->op.done = broker_registered;
    metadata_register(broker->api.metadata, registration, &start->op);
}

static void run_metadata_start(struct worker_job *job)
{
    struct metadata_start *start = CONTAINER_OF(job, struct metadata_start, job);
    struct broker *broker = start->broker;
    enum pst_status status = open_broker_metadata(broker, start->messages);
    const struct metadata_image *image;

    if (status == PST_OK) {
        THREAD_OWNS(broker->api.metadata);
        status = initial_users_create(broker->options, broker->api.metadata, start->messages);
    }
    if (status != PST_OK) {
        end_metadata_start(start, status);
        return;
    }
    producer_ids_set_metadata(broker->api.producer_ids, broker->api.metadata);
    image = metadata_acquire(broker->api.metadata);
    broker_apply_options(broker, image);
    metadata_release(image);
    register_broker(start);
}

enum pst_status broker_join(struct broker *broker, struct buf *messages)
{
    struct metadata_start start = {
        .broker = broker, .messages = messages, .job = {.run = run_metadata_start}};

    completion_init(&start.ended);
    workers_submit(broker->api.control, &start.job);
    completion_wait(&start.ended);
    if (start.status == PST_OK && !in_cluster(broker->api.peers)) /* spares the first producers a retry */
        txn_watch_await(&broker->txn_watch);
    return start.status;
}

/* ---- while serving ---- */

void broker_note_failed_dirs(struct broker *broker)
{
    for (unsigned i = 0; i < log_manager_dir_count(broker->api.logs); i++) {
        const struct log_dir *dir = log_manager_dir(broker->api.logs, i);
        struct uuid id = log_dir_id(dir);

        if (!log_dir_is_offline(dir) || (broker->failed_dirs & (1ull << i)) != 0)
            continue;
        broker->failed_dirs |= 1ull << i;
        if (!uuid_is_zero(&id)) /* without an id it was never registered */
            metadata_note_offline_directory(broker->api.metadata, &id);
    }
}

void broker_cordon_dirs(struct broker *broker)
{
    struct uuid cordoned[LOG_DIRS_MAX];
    unsigned count = 0;

    log_manager_cordon(broker->api.logs, str_of(broker->options->cordoned_log_dirs));
    for (unsigned i = 0; i < log_manager_dir_count(broker->api.logs); i++) {
        const struct log_dir *dir = log_manager_dir(broker->api.logs, i);
        struct uuid id = log_dir_id(dir);

        if (log_dir_is_cordoned(dir) && !uuid_is_zero(&id))
            cordoned[count++] = id;
    }
    metadata_note_cordoned_directories(broker->api.metadata, cordoned, count);
}

/* ---- controlled shutdown ---- */

#define HANDOVER_CHECK_US 1000000

struct leaving {
    struct worker_job job;
    struct metadata_op op;
    struct broker *broker;
    int64_t timeout_ms;
    struct completion left;
};

static void broker_left(struct metadata_op *op)
{
    completion_signal(&CONTAINER_OF(op, struct leaving, op)->left);
}

static void run_leaving(struct worker_job *job)
{
    struct leaving *leaving = CONTAINER_OF(job, struct leaving, job);

    metadata_leave(leaving->broker->api.metadata, leaving->timeout_ms, &leaving->op);
}

/* The operation has a timeout, but that needs the control thread, which may hang on a stalled disk. */
static bool await_handover(struct broker *broker, int64_t timeout_ms)
{
    static struct leaving leaving; /* the control thread may still use it after a failure */
    int64_t wait_us = timeout_ms * 1000 + HANDOVER_CHECK_US;

    leaving = (struct leaving){
        .job.run = run_leaving, .op.done = broker_left, .broker = broker, .timeout_ms = timeout_ms};
    completion_init(&leaving.left);
    workers_submit(broker->api.control, &leaving.job);
    for (; !completion_wait_for(&leaving.left, wait_us); wait_us = HANDOVER_CHECK_US) {
        if (broker->health.has_stalled_dir)
            return false;
    }
    return true;
}

bool broker_leave(struct broker *broker, int64_t timeout_ms)
{
    int64_t epoch;

    if (broker->options->controlled_shutdown_enable && !await_handover(broker, timeout_ms))
        return false;
    /* A broker that has not registered has changed nothing since its last shutdown, so it keeps that
     * epoch. */
    epoch = metadata_broker_epoch(broker->api.metadata);
    if (epoch < 0)
        epoch = log_manager_last_broker_epoch(broker->api.logs);
    log_manager_set_broker_epoch(broker->api.logs, broker->has_unreported_loss ? -1 : epoch);
    return true;
}
