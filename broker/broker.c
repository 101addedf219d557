/* The broker's health.state begins as STARTING, and becomes RECOVERING if the loading of the logs reports
 * progress. It is SERVING once the broker accepts clients, and FAILED when a tick finds no log directory
 * online. broker_stop sets STOPPING, and runs the stages of run_stop_stage in their order. If a disk hangs
 * in one of them, stop_beside_stalled_disk takes over. */
#include "broker/broker_internal.h"

#include "broker/core/api/data/fetch_session.h"
#include "broker/core/api/dispatch.h"
#include "broker/core/api/group/share_change_run.h"
#include "broker/core/coordinator/coordinator.h"
#include "broker/core/coordinator/deletion_records.h"
#include "broker/core/log/files/log_dir.h"
#include "broker/core/log/files/open_files.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/limit_watch.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/metadata/files/settings_files.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/metadata/quorum_state.h"
#include "broker/core/options/cluster_options.h"
#include "broker/core/partition/dir_moves.h"
#include "broker/core/partition/partition_pins.h"
#include "broker/core/partition/partition_table.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/quota/quotas.h"
#include "broker/core/quota/user_workers.h"
#include "broker/core/reconfig/dynamic_options.h"
#include "broker/core/reconfig/option_rules.h"
#include "broker/core/sasl/logins.h"
#include "broker/core/security/certificates.h"
#include "broker/core/server/cluster/readiness.h"
#include "broker/core/server/replicas/kafka_remote_logs.h"
#include "broker/core/server/retention/old_records.h"
#include "broker/core/server/startup/takeover.h"
#include "broker/core/share/queue_floors.h"
#include "broker/core/share/queue_keeper.h"
#include "broker/core/share/shares.h"
#include "broker/core/txn/add_partitions.h"
#include "broker/services.h"
#include "common/minmax.h"
#include "common/os/logger.h"
#include "common/os/notify.h"
#include "common/os/ticker.h"
#include "common/text/severity.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/resource.h>
#include <unistd.h>

#define STORE_CANCEL_US      20000000

#define OPEN_FILES_MAX       65536u
#define OWN_DESCRIPTORS      24u /* listeners, locks, the metadata log, and the loops that serve no clients */
#define DESCRIPTORS_PER_LOOP 5u
/* for a larger batch, write(2) is cheaper than a copy into the mapping */
#define MAPPED_BATCH_BYTES   (100 << 10)

/* ---- log directories ---- */

struct dir_list {
    char *text; /* the names point into it */
    const char *at[LOG_DIRS_MAX];
    unsigned count;
};

char *broker_default_dir(void)
{
    const char *data = getenv("XDG_DATA_HOME");
    const char *home = getenv("HOME");
    char *path = NULL;
    int length;

    if (geteuid() == 0)
        return strdup("/var/lib/penstock");
    if (data != NULL && data[0] == '/')
        length = asprintf(&path, "%s/penstock", data);
    else
        length = asprintf(&path, "%s/.local/share/penstock", home != NULL ? home : ".");
    return length < 0 ? NULL : path;
}

static enum pst_status split_dirs(const struct broker_options *options, struct dir_list *ret,
                                  struct buf *messages)
{
    char *save = NULL;

    ret->count = 0;
    ret->text = options->log_dirs[0] != '\0' ? strdup(options->log_dirs) : broker_default_dir();
    if (ret->text == NULL)
        return PST_NOMEM;
    for (char *dir = strtok_r(ret->text, ",", &save); dir != NULL && ret->count < LOG_DIRS_MAX;
         dir = strtok_r(NULL, ",", &save))
        ret->at[ret->count++] = dir;
    if (ret->count == 0) {
        buf_append_text(messages, SEVERITY_ERROR "log.dirs: no directory\n");
        return PST_INVALID;
    }
    return PST_OK;
}

static void report_dir(void *arg, struct log_dir *dir, const char *text)
{
    (void)arg;
    LOG_WARN("log.dir", "dir=%s text=\"%s\"", dir == NULL ? "-" : log_dir_path(dir), text);
}

static struct cleaner_settings cleaner_options(const struct broker_options *options)
{
    return (struct cleaner_settings){
        .threads = (unsigned)options->log_cleaner_threads,
        .key_map_bytes = (uint64_t)options->log_cleaner_dedupe_buffer_size,
        .key_map_load = options->log_cleaner_io_buffer_load_factor,
        .io_buffer_bytes = (uint64_t)options->log_cleaner_io_buffer_size,
        .io_bytes_per_second = options->log_cleaner_io_max_bytes_per_second,
        .backoff_ms = options->log_cleaner_backoff_ms,
    };
}

/* Segments get half of the descriptors that the broker does not need for itself, and connections get the
 * rest. There is an upper limit, because each open file pins a kilobyte of kernel memory. */
static void bound_open_files(const struct broker_options *options)
{
    size_t own = OWN_DESCRIPTORS + DESCRIPTORS_PER_LOOP * socket_server_loops_wanted(options);
    size_t max = OPEN_FILES_MAX;
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        max = min_size(max, (limit.rlim_cur - min_size(own, limit.rlim_cur / 2)) / 2);
    open_files_set_max((unsigned)max);
}

/* The rest of the start depends on other machines, for which a boot or a package upgrade must not wait. */
static void notify_before_joining(void)
{
    notify_service("READY=1\nSTATUS=Waiting for the cluster's controllers");
}

static bool wait_for_cluster_id(void *cluster, char *to, size_t size)
{
    notify_before_joining();
    return cluster_find_id(cluster, to, size);
}

static enum pst_status open_logs(struct broker *broker, struct buf *messages)
{
    const struct broker_options *options = broker->options;
    struct cleaner_settings cleaner = cleaner_options(options);
    struct log_manager_settings settings = {
        .env = &broker->log_env,
        .node_id = (int32_t)options->node_id,
        .broker_epoch = -1,
        .retention_check_interval_ms = options->log_retention_check_interval_ms,
        .recovery_point_interval_ms = options->log_flush_offset_checkpoint_interval_ms,
        .start_offset_interval_ms = options->log_flush_start_offset_checkpoint_interval_ms,
        .high_watermark_interval_ms = options->replica_high_watermark_checkpoint_interval_ms,
        .sync_all = sync_all,
        .cleaner = options->log_cleaner_enable ? &cleaner : NULL,
        .reserve_bytes = options->log_dirs_reserve_bytes,
        .scrub_bytes_per_second = options->log_scrub_bytes_per_second,
        .scrub_interval_ms = options->log_scrub_interval_ms,
        .set_aside_retention_ms = -1, /* until broker_apply_options */
        .may_retain = old_records_may_retain,
        .may_retain_arg = &broker->api,
        .report = report_dir,
        .find_cluster_id = in_cluster(broker->cluster.peers) ? wait_for_cluster_id : NULL,
        .find_cluster_id_arg = &broker->cluster,
    };
    struct dir_list dirs;
    char *text = NULL;
    enum pst_status status = split_dirs(options, &dirs, messages);

    bound_open_files(options);
    if (status == PST_OK)
        status = kafka_remote_logs_check_dirs(dirs.at, dirs.count, messages);
    if (status == PST_OK)
        status = takeover_check(options, dirs.at, dirs.count, messages);
    if (status == PST_OK) {
        settings.dirs = dirs.at;
        settings.dir_count = dirs.count;
        settings.cluster_id = metadata_home_cluster_id(&broker->metadata_home, options, dirs.at, dirs.count);
        status = log_manager_new(&settings, &broker->api.logs, &text);
        if (status != PST_OK)
            buf_printf(messages, SEVERITY_ERROR "log.dirs: %s\n",
                       text != NULL ? text : pst_status_text(status));
    }
    for (size_t i = 0; status == PST_OK && i < dirs.count; i++)
        LOG_INFO("daemon.data", "dir=%s", dirs.at[i]);
    free(text);
    free(dirs.text);
    return status;
}

/* ---- options ---- */

/* One request can change the disk limit and also pause or resume the cleanup. Neither the old limit nor the
 * new one may meet the other's settings. */
static void reconfigure_logs(struct broker *broker, const struct metadata_image *image)
{
    struct disk_limit limit;

    (void)disk_limit_parse(str_of(broker->options->disk_limit), &limit);
    if (limit.bytes != broker->disk_limit.bytes || limit.percent != broker->disk_limit.percent)
        log_manager_set_limit(broker->api.logs, (struct disk_limit){0});
    replica_manager_reconfigure(&broker->replicas, image);
    broker->disk_limit = limit;
    log_manager_set_limit(broker->api.logs, limit);
}

void broker_apply_options(struct broker *broker, const struct metadata_image *image)
{
    struct cleaner_settings cleaner;

    dynamic_options_apply(broker->options, &broker->file_options, image, broker->api.node_id);
    cleaner = cleaner_options(broker->options);
    log_manager_set_cleaner(broker->api.logs, &cleaner);
    log_manager_keep_set_aside(broker->api.logs, broker->options->set_aside_days < 0
                                                     ? -1
                                                     : broker->options->set_aside_days * 86400000);
    broker_cordon_dirs(broker);
    if (workers_resize(broker->api.workers, (unsigned)broker->options->num_io_threads) != PST_OK ||
        workers_resize(broker->api.syncers, (unsigned)broker->options->background_threads) != PST_OK)
        LOG_ERROR("workers.threads", "wanted=%" PRId64 "+%" PRId64, broker->options->num_io_threads,
                  broker->options->background_threads);
    socket_server_adjust(&broker->network);
    certificates_reload(broker->api.certificates, broker->options);
    services_apply_options(&broker->services, broker->options);
    reconfigure_logs(broker, image);
}

/* ---- authentication, authorization and quotas ---- */

static enum pst_status make_security(struct broker *broker, struct buf *messages)
{
    enum pst_status status =
        logins_new(broker->options, &broker->network.listen, &broker->api.logins, messages);

    if (status == PST_OK)
        status = logins_start(broker->api.logins, messages);
    if (status == PST_OK)
        status = quotas_new(broker->options, broker->log_env.clock, &broker->api.quotas);
    if (status == PST_OK)
        status = acl_authorizer_new(broker->options, &broker->authorizer);
    if (status == PST_OK && broker->authorizer != NULL)
        broker->api.authorizer = &broker->authorizer->base;
    return status;
}

/* ---- lifecycle ---- */

enum pst_status broker_start_services(struct broker *broker, enum service_start step, struct buf *messages)
{
    const struct log_dir *home = broker->metadata_home.dir;
    const struct service_host host = {.api = &broker->api,
                                      .log_env = &broker->log_env,
                                      .network = &broker->network,
                                      .metadata_dir = home == NULL ? NULL : log_dir_path(home),
                                      .messages = messages};

    return services_start(&broker->services, step, &host);
}

static enum pst_status watch_disks(struct broker *broker)
{
    const struct disk_watch_settings settings = {.api = &broker->api,
                                                 .files = broker->log_env.files,
                                                 .network = &broker->network,
                                                 .replica_dirs = &broker->replicas.dirs,
                                                 .metadata_dir = broker->metadata_home.separate};

    return disk_watch_start(&settings, &broker->disk_watch);
}

/* A single node lets its clients wait for the users. A cluster's broker may already lead partitions, so it
 * delays only its readiness. */
static enum pst_status accept_clients(struct broker *broker)
{
    const struct user_files_env env = {broker->api.clock, broker->options, broker->api.metadata,
                                       broker->api.control};
    enum pst_status status;

    if (!in_cluster(broker->cluster.peers))
        user_files_await(&broker->user_files, &env);
    status = socket_server_start(&broker->network);
    if (status == PST_OK && in_cluster(broker->cluster.peers))
        user_files_await(&broker->user_files, &env);
    return status;
}

static enum pst_status start_parts(struct broker *broker, struct buf *messages)
{
    enum pst_status status = broker_start_services(broker, SERVICE_CREATE, messages);

    if (status == PST_OK)
        status = options_init(&broker->file_options);
    if (status == PST_OK)
        status = options_copy(&broker->file_options, broker->options);
    if (status == PST_OK)
        status = workers_new("worker", (unsigned)broker->options->num_io_threads, &broker->api.workers);
    if (status == PST_OK)
        status = user_workers_new(user_workers_share(), &broker->api.user_workers);
    if (status == PST_OK)
        status = workers_new("syncer", (unsigned)broker->options->background_threads, &broker->api.syncers);
    if (status == PST_OK)
        status = workers_new("control", 1, &broker->api.control);
    if (status == PST_OK)
        status = partition_table_new(&broker->api.partition_table);
    if (status == PST_OK)
        status = fetch_sessions_new(broker->log_env.clock,
                                    (unsigned)broker->options->max_incremental_fetch_session_cache_slots,
                                    &broker->api.fetch_sessions);
    broker->api.producer_ids = producer_ids_new(broker->api.control);
    if (status == PST_OK && broker->api.producer_ids == NULL)
        status = PST_NOMEM;
    broker->log_env.workers = broker->api.workers;
    broker->log_env.syncers = broker->api.syncers;
    if (status == PST_OK)
        status = socket_server_open(&broker->network, &broker->api, messages);
    if (status == PST_OK)
        status = make_security(broker, messages);
    if (status == PST_OK)
        status = cluster_open(&broker->cluster, broker->options, broker->api.certificates,
                              broker->log_env.clock, messages);
    /* standalone: clients have no other broker, so let them wait */
    if (status == PST_OK && !in_cluster(broker->cluster.peers))
        status = socket_server_listen(&broker->network, messages);
    if (status == PST_OK)
        status = open_logs(broker, messages);
    if (status == PST_OK)
        old_records_begin(&broker->api);
    if (status == PST_OK && in_cluster(broker->cluster.peers))
        notify_before_joining();
    if (status == PST_OK)
        status = broker_join(broker, messages);
    if (status == PST_OK)
        status = socket_server_start_loops(&broker->network);
    if (status == PST_OK)
        status = broker_start_services(broker, SERVICE_PREPARE, messages);
    if (status == PST_OK)
        status = accept_clients(broker);
    if (status == PST_OK)
        status = watch_disks(broker);
    if (status != PST_OK)
        return status;
    readiness_update(&broker->api, &broker->health);
    broker->health.state = HEALTH_SERVING;
    return broker_start_services(broker, SERVICE_SERVE, messages);
}

enum pst_status broker_start(struct broker_options *options, struct broker **ret, struct buf *messages)
{
    struct broker *broker = calloc(1, sizeof *broker);
    bool map_always = strcasecmp(options->log_append_mode, "mmap") == 0;
    bool map_auto = strcasecmp(options->log_append_mode, "auto") == 0;
    enum pst_status status;

    if (broker == NULL)
        return PST_NOMEM;
    cluster_options_normalize(options);
    broker->options = options;
    broker->log_env =
        (struct log_env){.clock = &real_clock,
                         .files = &posix_files,
                         .map_appends = map_always || map_auto,
                         .map_always = map_always,
                         .verifies_every_read = strcasecmp(options->log_verify_reads, "always") == 0,
                         .mapped_batch_max = MAPPED_BATCH_BYTES};
    broker->api.clock = &real_clock;
    broker->api.options = options;
    broker->api.creation = &broker->replicas.progress;
    broker->api.node_id = (int32_t)options->node_id;
    broker->api.file_options = &broker->file_options;
    broker->api.health = &broker->health;
    broker->services.rows = service_table;
    broker->api.services = &broker->services;
    broker->api.find_row = dispatch_find;
    broker->api.dispatch = dispatch_call;
    replica_manager_init(&broker->replicas, &broker->api);
    status = start_parts(broker, messages);
    if (status != PST_OK) {
        enum pst_status stopped = broker_stop(broker);

        (void)stopped; /* report why the start failed, not how the cleanup went */
        return status;
    }
    *ret = broker;
    return PST_OK;
}

void broker_note_settings_files(const struct broker *broker, const struct buf *paths)
{
    if (!in_cluster(broker->api.peers) && broker->metadata_home.dir != NULL)
        settings_files_save(log_dir_path(broker->metadata_home.dir), paths);
}

void broker_announce(const struct broker *broker)
{
    services_announce(&broker->services);
    for (unsigned i = 0; i < broker->network.listen.count; i++) {
        const struct listener_address *address = &broker->network.listen.at[i];
        bool six = strchr(address->host, ':') != NULL;

        LOG_INFO("daemon.ready", "version=%s listener=%s address=%s%s%s:%u protocol=%s loops=%u",
                 PENSTOCK_VERSION, address->name, six ? "[" : "", address->host, six ? "]" : "",
                 listener_port(broker->network.listeners[i]), listener_protocol_name(address->protocol),
                 broker->network.loop_count);
    }
}

/* Fails the acks that still wait for other replicas. */
static void fail_pending_acks(struct partition *partition, void *arg)
{
    (void)arg;
    partition_cancel_all_acks(partition);
}

static void forget_partition(struct partition *partition, void *arg)
{
    (void)arg;
    (void)partition_exchange_log(partition, NULL); /* the log manager closes the log */
}

static void deliver_late_mail(struct broker *broker)
{
    for (unsigned i = 0; i < broker->network.loop_count; i++)
        loop_deliver_late(broker->network.loops[i]);
}

/* Drains the control thread, including the jobs that wait for a log to be unpinned. Requests end on
 * their loops, which have stopped, so this function delivers the loops' mail, which may submit
 * further jobs. */
static void finish_metadata_ops(struct broker *broker)
{
    if (broker->api.control == NULL)
        return;
    do {
        workers_drain(broker->api.control);
        pin_waits_drain();
        deliver_late_mail(broker);
    } while (workers_backlog(broker->api.control) > 0 || !pin_waits_are_done());
    deliver_late_mail(broker); /* requests that waited for the last operation */
}

/* Drains the pools. Calls and cold reads post to their loops when they end. Some of them wait for a sync
 * and then continue on a worker, so one round is not enough. */
static void finish_work(const struct api_env *api)
{
    if (api->syncers == NULL)
        return;
    do {
        user_workers_stop(api->user_workers);
        workers_drain(api->workers);
        workers_drain(api->syncers);
    } while (workers_backlog(api->workers) + workers_backlog(api->syncers) +
                 user_workers_backlog(api->user_workers) >
             0);
}

#define SHUTDOWN_TICK_US 250000

/* Takes over partition_table_tick from the main thread, which is busy with the shutdown. Without it, writes
 * that wait for a lost follower would never time out, and neither would the threads that wait for those
 * writes. */
static int64_t tick_during_shutdown(void *partition_table)
{
    partition_table_tick(partition_table);
    return clock_monotonic_us(&real_clock) + SHUTDOWN_TICK_US;
}

#define LEAVE_MS 60000 /* for the controlled shutdown; service managers wait 90 s */

/* Hands over the leaderships while everything still runs, so that clients are served until then. Returns
 * false if a disk does not respond. */
static bool begin_broker_stop(struct broker *broker)
{
    broker->shutdown_ticker =
        (struct ticker){.tick = tick_during_shutdown, .arg = broker->api.partition_table};
    if (in_cluster(broker->api.peers) && broker->api.partition_table != NULL)
        (void)ticker_start(&broker->shutdown_ticker, "shutdown"); /* the shutdown goes on without it */
    shares_store_locks(broker->api.shares);
    if (in_cluster(broker->api.peers) && broker->api.metadata != NULL) {
        services_stop(&broker->services, SERVICE_LEAVE);
        if (!broker_leave(broker, broker->has_served ? LEAVE_MS : 0))
            return false;
    }
    if (broker->api.logs != NULL)
        log_manager_begin_shutdown(broker->api.logs); /* cuts long work on the logs short */
    return disk_watch_stop(broker->disk_watch);
}

static void stop_request_sources(struct broker *broker)
{
    unused_settings_stop(&broker->unused_settings);
    user_files_stop(&broker->user_files);
    shares_begin_stop(broker->api.shares);
    socket_server_stop(&broker->network);
    user_workers_stop(broker->api.user_workers);
}

/* Stops the parts of the core that submit work to the control thread: directory moves, share groups, the
 * transaction coordinator (for producer ids) and the peers thread. The add-partitions manager sends through
 * the peers thread, so it stops before that thread. */
static void end_metadata_changes(struct broker *broker)
{
    txn_watch_stop(&broker->txn_watch);
    dir_moves_stop(broker->api.moves);
    shares_stop(broker->api.shares);
    coordinator_stop(broker->api.txns);
    add_partitions_stop(broker->api.add_partitions_manager);
    ticker_stop(&broker->shutdown_ticker);
    cluster_stop(&broker->cluster);
    finish_metadata_ops(broker);
}

/* No follower fetches any more, so acks that wait for the ISR must fail. This takes two rounds, because an
 * ack that was waiting for a sync begins to wait for the ISR during finish_work. */
static void end_log_writes(struct broker *broker)
{
    coordinator_stop(broker->api.groups);
    if (broker->api.partition_table != NULL)
        partition_table_each(broker->api.partition_table, fail_pending_acks, NULL);
    finish_work(&broker->api);
    if (broker->api.partition_table != NULL)
        partition_table_each(broker->api.partition_table, fail_pending_acks, NULL);
}

/* Ends the parts that still hold requests, whose threads have ended. The group coordinator returns requests
 * to the transaction coordinator, so it goes first. All of them post their last responses to the loops, which
 * go last. */
static void end_held_requests(struct broker *broker)
{
    workers_close(broker->api.control);
    finish_work(&broker->api); /* the reads that waited for a service have continued on workers */
    dir_moves_free(broker->api.moves);
    shares_drain(broker->api.shares);
    coordinator_free(broker->api.groups);
    coordinator_free(broker->api.txns);
    add_partitions_free(broker->api.add_partitions_manager);
    socket_server_close(&broker->network);
}

/* Closing the logs writes the clean shutdown markers, and is the last work of the pools. The metadata uses
 * the peers' reactor until it is closed. */
static enum pst_status close_broker_data(struct broker *broker)
{
    enum pst_status status = PST_OK;

    if (broker->api.partition_table != NULL)
        partition_table_each(broker->api.partition_table, forget_partition, NULL);
    if (broker->api.logs != NULL)
        status = log_manager_shut_down(broker->api.logs);
    metadata_close(broker->api.metadata);
    cluster_close(&broker->cluster);
    user_workers_free(broker->api.user_workers);
    workers_close(broker->api.workers);
    workers_close(broker->api.syncers);
    return status;
}

static void free_broker_parts(struct broker *broker)
{
    /* The first two end the last threads: those that refresh OAuth keys, and the idle probes. */
    logins_free(broker->api.logins);
    disk_watch_free(broker->disk_watch);
    if (broker->api.logs != NULL)
        log_manager_free(broker->api.logs);
    metadata_home_close(&broker->metadata_home);
    workers_free(broker->api.control);
    workers_free(broker->api.workers);
    workers_free(broker->api.syncers);
    partition_table_free(broker->api.partition_table);
    replica_manager_free(&broker->replicas);
    shares_free(broker->api.shares);
    deletion_records_free(broker->api.deletions);
    fetch_sessions_free(broker->api.fetch_sessions);
    acl_authorizer_free(broker->authorizer);
    quotas_free(broker->api.quotas);
    free(broker->power_loss.txn_ends);
    logged_producers_free(broker->logged_producers);
    producer_ids_free(broker->api.producer_ids);
    services_stop(&broker->services, SERVICE_FREE);
    options_free(&broker->file_options);
    free(broker);
}

/* A part stops before the parts to which it submits work. */
static void run_stop_stage(void *arg)
{
    struct broker *broker = arg;

    switch (broker->stop_stage) {
    case STOP_SERVICES:
        services_stop(&broker->services, SERVICE_STOP);
        break;
    case STOP_WRITES:
        stop_request_sources(broker);
        end_metadata_changes(broker);
        end_log_writes(broker);
        break;
    case STOP_FLUSH:
        if (broker->has_served)
            services_stop(&broker->services, SERVICE_FLUSH);
        break;
    case STOP_CANCEL:
        services_stop(&broker->services, SERVICE_CLOSE);
        break;
    case STOP_CLOSE:
        end_held_requests(broker);
        broker->stop_status = close_broker_data(broker);
        services_stop(&broker->services, SERVICE_EXIT);
        break;
    }
}

/* Returns false if a disk does not respond. The current stage may then still run. */
static bool run_stop_stages(struct broker *broker)
{
    /* A call to a store in a directory cannot be cancelled, so the stop gives up on it. */
    bool may_hang = text_starts_with(broker->options->tier_url, "file:");

    for (; disk_watch_run_stop(broker->disk_watch, run_stop_stage, broker,
                               may_hang && broker->stop_stage == STOP_CANCEL ? STORE_CANCEL_US : INT64_MAX);
         broker->stop_stage++) {
        if (broker->stop_stage == STOP_CLOSE)
            return true;
    }
    return false;
}

/* This function also cleans up after a failed start, so any part may be missing. */
enum pst_status broker_stop(struct broker *broker)
{
    enum pst_status status;

    broker->has_served = broker->health.state == HEALTH_SERVING;
    broker->health.state = HEALTH_STOPPING;
    if (!begin_broker_stop(broker) || !run_stop_stages(broker)) {
        stop_beside_stalled_disk(&broker->network, broker->stop_stage);
        return PST_TIMEOUT;
    }
    status = broker->stop_status;
    if (status == PST_OK && services_have_unfinished_work(&broker->services))
        status = PST_AGAIN;
    free_broker_parts(broker);
    return status;
}

struct reload {
    struct worker_job job;
    struct broker *broker;
    struct broker_options fresh;
};

static void tick_broker_parts(struct broker *broker)
{
    replica_manager_tick(&broker->replicas);
    defaults_recorder_tick(&broker->defaults_recorder);
    if (in_cluster(broker->api.peers)) {
        broker_note_failed_dirs(broker);
        partition_table_tick(broker->api.partition_table);
    }
    readiness_update(&broker->api, &broker->health);
    services_tick(&broker->services, &broker->api);
    queue_floors_tick(broker->api.shares, broker->api.logs);
    queue_keeper_tick(broker->api.shares, broker->api.logs, broker->api.syncers);
    unused_settings_tick(
        &broker->unused_settings,
        &(struct unused_settings_env){broker->api.clock,
                                      broker->options,
                                      broker->api.metadata,
                                      broker->api.control,
                                      {broker->api.groups, share_change_evict, &broker->api}});
    user_files_tick(&broker->user_files, &(struct user_files_env){broker->api.clock, broker->options,
                                                                  broker->api.metadata, broker->api.control});
    certificates_watch(broker->api.certificates, broker->api.workers, broker->log_env.clock);
    if (!log_manager_is_online(broker->api.logs))
        broker->health.state = HEALTH_FAILED;
}

/* A disk limit can ask for ten ticks a second, which the other parts do not need. */
int64_t broker_tick(struct broker *broker)
{
    int64_t now_us = clock_monotonic_us(broker->log_env.clock);

    if (!log_manager_limit_is_urgent(broker->api.logs) || now_us - broker->tick_us >= 900000) {
        broker->tick_us = now_us;
        tick_broker_parts(broker);
    }
    return log_manager_tick(broker->api.logs);
}

static void run_reload(struct worker_job *job)
{
    struct reload *reload = CONTAINER_OF(job, struct reload, job);
    struct broker *broker = reload->broker;
    const struct metadata_image *image = metadata_acquire(broker->api.metadata);
    const struct option_row *rows;
    unsigned count;

    rows = options_rows(&count);
    for (unsigned i = 0; i < count; i++) {
        if ((rows[i].flags & RELOADABLE) != 0 &&
            options_copy_row(&broker->file_options, &reload->fresh, &rows[i]) != PST_OK)
            LOG_ERROR("daemon.reload", "key=%s reason=\"out of memory\"", rows[i].key);
    }
    if (options_reload_listeners(&broker->file_options, &reload->fresh) != PST_OK)
        LOG_ERROR("daemon.reload", "reason=\"out of memory\"");
    broker_apply_options(broker, image);
    metadata_release(image);
    defaults_recorder_update(&broker->defaults_recorder);
    options_free(&reload->fresh);
    free(reload);
}

void broker_reload(struct broker *broker, struct broker_options *fresh)
{
    struct reload *reload = calloc(1, sizeof *reload);

    if (reload == NULL) {
        options_free(fresh);
        return;
    }
    reload->job.run = run_reload;
    reload->broker = broker;
    reload->fresh = *fresh;
    workers_submit(broker->api.control, &reload->job);
}

const char *broker_failure(const struct broker *broker)
{
    if (!log_manager_is_online(broker->api.logs))
        return "every log directory has failed; the next start checks them";
    return quorum_failure(broker->api.metadata);
}
