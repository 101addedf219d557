#include "broker/core/metadata/quorum.h"

#include "broker/core/metadata/incarnation.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define TICK_US 1000000

/* ---- waiting for an image ---- */

static void end_wait(struct quorum_metadata *quorum, struct quorum_wait *wait)
{
    struct metadata_op *op = wait->op;
    enum kafka_error error = wait->error;
    const char *text = wait->text;

    list_remove(&wait->link);
    atomic_fetch_sub(&quorum->waiting_count, 1);
    if (wait->release != NULL)
        wait->release(wait);
    metadata_complete_with(&quorum->md, op, error, text);
}

void quorum_wait_for(struct quorum_metadata *quorum, struct quorum_wait *wait)
{
    list_push_back(&quorum->waiting, &wait->link);
    atomic_fetch_add(&quorum->waiting_count, 1);
    quorum_check_waits(quorum);
}

/* Returns true if the wait ends now, whether by success, failure or timeout. */
static bool wait_is_over(struct quorum_metadata *quorum, struct quorum_wait *wait)
{
    if (quorum->has_failed) {
        wait->error = KAFKA_UNKNOWN_SERVER_ERROR;
        wait->text = quorum->text;
        return true;
    }
    if (wait->is_over(quorum, wait) || clock_monotonic_us(quorum->md.settings.clock) >= wait->until_us)
        return true;
    if (quorum->has_ended) {
        wait->error = KAFKA_UNKNOWN_SERVER_ERROR;
        wait->text = "This broker is shutting down.";
    }
    return quorum->has_ended;
}

static struct quorum_wait *find_ended_wait(struct quorum_metadata *quorum)
{
    LIST_FOR_EACH (link, &quorum->waiting) {
        struct quorum_wait *wait = CONTAINER_OF(link, struct quorum_wait, link);

        if (wait_is_over(quorum, wait))
            return wait;
    }
    return NULL;
}

void quorum_check_waits(struct quorum_metadata *quorum)
{
    struct quorum_wait *wait;

    while ((wait = find_ended_wait(quorum)) != NULL) /* a completion may change the list */
        end_wait(quorum, wait);
}

void quorum_fail(struct quorum_metadata *quorum, const char *reason)
{
    if (quorum->has_failed)
        return;
    LOG_ERROR("metadata.failed", "reason=\"%s\"", reason);
    snprintf(quorum->text, sizeof quorum->text, "%s", reason);
    quorum->has_failed = true;
    lifecycle_fence(quorum->lifecycle);
    quorum_check_waits(quorum);
}

static void run_tick(struct worker_job *job)
{
    struct quorum_metadata *quorum = CONTAINER_OF(job, struct quorum_metadata, events.tick);

    quorum_check_waits(quorum);
}

static void on_quorum_timer(struct timer *timer)
{
    struct quorum_metadata *quorum = CONTAINER_OF(timer, struct quorum_metadata, timer);
    struct reactor *reactor = peers_reactor(quorum->md.settings.peers);

    if (atomic_load(&quorum->waiting_count) > 0)
        workers_submit_unless_queued(quorum->md.settings.control, &quorum->events.tick);
    reactor_arm(reactor, &quorum->timer, reactor_now_us(reactor) + TICK_US);
}

/* ---- registration ---- */

static const struct metadata_broker *own_registration(const struct quorum_metadata *quorum)
{
    const struct metadata_broker *broker =
        metadata_broker_find(quorum->md.image, quorum->md.settings.node_id);
    int64_t epoch = metadata_broker_epoch(&quorum->md);

    return broker != NULL && epoch >= 0 && broker->epoch == epoch ? broker : NULL;
}

static bool registration_is_over(struct quorum_metadata *quorum, struct quorum_wait *wait)
{
    const struct quorum_events *events = &quorum->events;
    const struct metadata_broker *broker;

    if (!quorum->has_registration_result)
        return false;
    if (events->error == KAFKA_NONE) {
        broker = own_registration(quorum);
        return quorum->is_caught_up && broker != NULL && broker->fenced;
    }
    /* The controllers do not say which feature is unsupported. Wait for the first image with features,
     * which shows it. */
    if (events->error == KAFKA_UNSUPPORTED_VERSION && metadata_feature_count(quorum->md.image) == 0)
        return false;
    wait->error = events->error;
    wait->text = events->text;
    return true;
}

static void run_registered(struct worker_job *job)
{
    struct quorum_metadata *quorum = CONTAINER_OF(job, struct quorum_metadata, events.registered);

    quorum->has_registration_result = true;
    if (quorum->events.error == KAFKA_NONE) {
        atomic_store_explicit(&quorum->md.broker_epoch, quorum->events.epoch, memory_order_relaxed);
        incarnation_save(quorum->md.settings.files, quorum->copy_dir, &quorum->lock, quorum->events.epoch);
    }
    quorum_check_waits(quorum);
}

static void run_caught_up(struct worker_job *job)
{
    struct quorum_metadata *quorum = CONTAINER_OF(job, struct quorum_metadata, events.caught_up);

    quorum->is_caught_up = true;
    quorum_check_waits(quorum);
}

static void on_caught_up(void *arg)
{
    struct quorum_metadata *quorum = arg;

    workers_submit(quorum->md.settings.control, &quorum->events.caught_up);
}

static void on_registered(void *arg, enum kafka_error error, const char *text, int64_t epoch)
{
    struct quorum_metadata *quorum = arg;

    quorum->events.error = error;
    quorum->events.text = text;
    quorum->events.epoch = epoch;
    workers_submit(quorum->md.settings.control, &quorum->events.registered);
}

static void quorum_register(struct metadata *md, const struct metadata_registration *registration,
                            struct metadata_op *op)
{
    struct quorum_metadata *quorum = quorum_metadata_of(md);
    int64_t dead_epoch =
        registration->lock.st_ino == 0 || quorum->has_registration_result
            ? -1
            : incarnation_dead_epoch(md->settings.dir, quorum->copy_dir, &registration->lock);

    /* Only one start tries to fence the predecessor, because each attempt prolongs the session that the
     * new incarnation must wait out. */
    if (dead_epoch >= 0)
        incarnation_forget(md->settings.files, quorum->copy_dir);
    quorum->lock = registration->lock;
    quorum->has_registration_result = quorum->is_caught_up = false;
    metadata_note_directories(md, registration);
    quorum->registering =
        (struct quorum_wait){.op = op, .is_over = registration_is_over, .until_us = INT64_MAX};
    lifecycle_register(quorum->lifecycle, registration, dead_epoch);
    quorum_wait_for(quorum, &quorum->registering);
}

static bool image_shows_us_serving(struct quorum_metadata *quorum, struct quorum_wait *wait)
{
    const struct metadata_broker *broker = own_registration(quorum);

    (void)wait;
    return broker != NULL && !broker->fenced;
}

void quorum_check_fencing(struct quorum_metadata *quorum)
{
    const struct metadata_broker *broker = own_registration(quorum);
    bool was_unfenced = quorum->is_unfenced;

    if (quorum->unfencing.op == NULL) /* these records describe the previous incarnation */
        return;
    quorum->is_unfenced = broker != NULL && !broker->fenced;
    if (!was_unfenced || quorum->is_unfenced || quorum->leaving != NULL || quorum->has_failed)
        return;
    LOG_WARN("cluster.fenced",
             "node=%" PRId32
             " reason=\"the controllers received no heartbeat in time, or a disk is stalled\" effect=\"other "
             "brokers lead its partitions\"",
             quorum->md.settings.node_id);
    lifecycle_unfence(quorum->lifecycle);
}

static void quorum_unfence(struct metadata *md, struct metadata_op *op)
{
    struct quorum_metadata *quorum = quorum_metadata_of(md);

    quorum->unfencing =
        (struct quorum_wait){.op = op, .is_over = image_shows_us_serving, .until_us = INT64_MAX};
    lifecycle_unfence(quorum->lifecycle);
    quorum_wait_for(quorum, &quorum->unfencing);
}

static void run_left(struct worker_job *job)
{
    struct quorum_metadata *quorum = CONTAINER_OF(job, struct quorum_metadata, events.left);

    quorum->has_ended = true;
    if (metadata_broker_epoch(&quorum->md) >= 0) /* the next start has no predecessor to fence */
        incarnation_forget(quorum->md.settings.files, quorum->copy_dir);
    quorum_check_waits(quorum);
    metadata_complete_with(&quorum->md, quorum->leaving, KAFKA_NONE, NULL);
}

static void on_left(void *arg)
{
    struct quorum_metadata *quorum = arg;

    workers_submit(quorum->md.settings.control, &quorum->events.left);
}

static void quorum_leave(struct metadata *md, int64_t timeout_ms, struct metadata_op *op)
{
    struct quorum_metadata *quorum = quorum_metadata_of(md);

    quorum->leaving = op;
    lifecycle_leave(quorum->lifecycle, timeout_ms);
}

static void quorum_note_offline_directory(struct metadata *md, const struct uuid *directory)
{
    lifecycle_note_offline(quorum_metadata_of(md)->lifecycle, directory);
}

static void quorum_note_cordoned_directories(struct metadata *md, const struct uuid *directories,
                                             unsigned count)
{
    lifecycle_note_cordoned(quorum_metadata_of(md)->lifecycle, directories, count);
}

/* ---- lifecycle ---- */

static void run_faulty(struct worker_job *job)
{
    struct quorum_metadata *quorum = CONTAINER_OF(job, struct quorum_metadata, events.faulty);

    quorum_fail(quorum, quorum->events.fault);
}

static void on_quorum_fault(void *arg, const char *text)
{
    struct quorum_metadata *quorum = arg;

    if (atomic_exchange(&quorum->events.is_faulty, true))
        return;
    snprintf(quorum->events.fault, sizeof quorum->events.fault, "%s", text);
    workers_submit(quorum->md.settings.control, &quorum->events.faulty);
}

static int64_t quorum_seen_offset(void *arg)
{
    return metadata_seen_offset(&((struct quorum_metadata *)arg)->md);
}

static bool quorum_is_offline(const struct metadata *md)
{
    return CONTAINER_OF(md, const struct quorum_metadata, md)->has_failed;
}

/* Does nothing: only the controllers begin leader epochs. */
static void quorum_raise_leader_epochs(struct metadata *md, const struct metadata_leader_epoch *epochs,
                                       unsigned count, struct metadata_op *op)
{
    (void)epochs;
    (void)count;
    metadata_complete_with(md, op, KAFKA_NONE, NULL);
}

static void quorum_close(struct metadata *md)
{
    struct quorum_metadata *quorum = quorum_metadata_of(md);
    enum pst_status status = PST_OK;

    /* other modules still use the reactor's timer heap */
    reactor_disarm(peers_reactor(md->settings.peers), &quorum->timer);
    observer_free(quorum->observer);
    lifecycle_free(quorum->lifecycle);
    if (quorum->observer != NULL && !quorum->has_failed && quorum->applied.offset > quorum->copied_offset)
        status = quorum_save_copy(md);
    if (status != PST_OK)
        LOG_WARN("metadata.copy", "dir=%s reason=\"%s\"", quorum->copy_dir, pst_status_text(status));
    quorum_feed_free(quorum);
    free(quorum->copy_dir);
    metadata_base_free(md);
    free(quorum);
}

static const struct metadata_provider quorum_provider = {
    .close = quorum_close,
    .is_offline = quorum_is_offline,
    .snapshot = quorum_save_copy,
    .register_broker = quorum_register,
    .unfence = quorum_unfence,
    .leave = quorum_leave,
    .note_offline_directory = quorum_note_offline_directory,
    .note_cordoned_directories = quorum_note_cordoned_directories,
    .create_topics = quorum_create_topics,
    .assign_directories = quorum_assign_directories,
    .raise_leader_epochs = quorum_raise_leader_epochs,
    .allocate_producer_ids = quorum_allocate_producer_ids,
    .send_credentials = quorum_alter_credentials,
    .store_configs = quorum_store_configs,
};

static void start_ticking(void *arg)
{
    on_quorum_timer(&((struct quorum_metadata *)arg)->timer);
}

/* This step comes last, so that no request is sent if the disk has failed. */
static enum pst_status join_quorum(struct quorum_metadata *quorum, char *reason)
{
    const struct metadata_settings *settings = &quorum->md.settings;
    struct lifecycle_settings lifecycle = {.peers = settings->peers,
                                           .options = settings->options,
                                           .cluster_id = settings->cluster_id,
                                           .node_id = settings->node_id,
                                           .arg = quorum,
                                           .applied_offset = quorum_seen_offset,
                                           .on_registered = on_registered,
                                           .on_caught_up = on_caught_up,
                                           .on_fault = on_quorum_fault,
                                           .on_left = on_left};
    struct observer_settings observer = {.peers = settings->peers,
                                         .options = settings->options,
                                         .cluster_id = settings->cluster_id,
                                         .node_id = settings->node_id,
                                         .directory = settings->directory,
                                         .arg = quorum,
                                         .has_room = quorum_has_room,
                                         .take_batches = quorum_take_batches,
                                         .take_snapshot = quorum_take_snapshot,
                                         .on_fault = on_quorum_fault};
    struct buf messages;
    enum pst_status status = PST_NOMEM;

    buf_init(&messages, METADATA_REASON_MAX);
    quorum->lifecycle = lifecycle_new(&lifecycle);
    if (quorum->lifecycle != NULL)
        status = observer_start(&observer, quorum->applied, &quorum->observer, &messages);
    if (status == PST_OK)
        reactor_run(peers_reactor(settings->peers), start_ticking, quorum);
    else
        snprintf(reason, METADATA_REASON_MAX, "%.*s", STR_FORMAT(buf_view(&messages)));
    buf_free(&messages);
    return status;
}

enum pst_status quorum_open(const struct metadata_settings *settings, struct metadata **ret, char **ret_text)
{
    struct quorum_metadata *quorum = calloc(1, sizeof *quorum);
    char reason[METADATA_REASON_MAX] = "";
    enum pst_status status;

    if (quorum == NULL)
        return PST_NOMEM;
    list_init(&quorum->waiting);
    timer_init(&quorum->timer, on_quorum_timer);
    quorum->events.registered.run = run_registered;
    quorum->events.caught_up.run = run_caught_up;
    quorum->events.left.run = run_left;
    quorum->events.faulty.run = run_faulty;
    quorum->events.tick.run = run_tick;
    quorum_feed_init(quorum);
    status = metadata_base_init(&quorum->md, &quorum_provider, settings);
    if (status == PST_OK && asprintf(&quorum->copy_dir, "%s/" METADATA_DIR_NAME, settings->dir) < 0)
        status = PST_NOMEM;
    if (status == PST_OK && metadata_was_standalone(settings->dir, settings->node_id)) {
        snprintf(reason, sizeof reason,
                 "%s has the metadata of a standalone broker, whose topics the controllers do not know: give "
                 "this broker other log.dirs",
                 quorum->copy_dir);
        status = PST_INVALID;
    }
    if (status == PST_OK)
        status = quorum_load_copy(quorum, reason);
    if (status == PST_OK)
        status = join_quorum(quorum, reason);
    if (status != PST_OK) {
        if (reason[0] != '\0')
            *ret_text = str_dup(str_of(reason));
        quorum_close(&quorum->md);
        return status;
    }
    *ret = &quorum->md;
    return PST_OK;
}
