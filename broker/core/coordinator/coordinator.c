#include "broker/core/coordinator/coordinator_internal.h"
#include "broker/core/coordinator/deletion_records.h"
#include "broker/core/metadata/image/image.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_log.h"
#include "broker/core/partition/partition_table.h"
#include "common/minmax.h"
#include "common/os/assertions.h"
#include "common/os/logger.h"
#include "common/os/thread.h"
#include "protocol/error_codes.h"

#include <stdio.h>
#include <stdlib.h>

#define BATCH_BYTES_MIN   1048588  /* Kafka's default of max.message.bytes */
#define BATCH_BYTES_MAX   16777216 /* enough for a group with tens of thousands of members */
#define WAIT_MS_MAX       60000
#define TASK_ORDERING_KEY UINT64_MAX /* tasks run one at a time, because workers have other jobs */

/* ---- tasks ---- */

static void task_done(struct mail *mail)
{
    struct shard_task *task = CONTAINER_OF(mail, struct shard_task, mail);
    struct slot *slot = coordinator_slot(task->thread->coordinator, task->partition);

    if (slot == NULL || slot->shard == NULL) {
        task->done(NULL, task);
        return;
    }
    slot->touched = true;
    shard_end_task(slot->shard, task);
}

static void run_task(struct worker_job *job)
{
    struct shard_task *task = CONTAINER_OF(job, struct shard_task, job);

    if (!atomic_load_explicit(&task->thread->coordinator->stopping, memory_order_relaxed))
        task->run(task);
    mailbox_post(task->thread->box, &task->mail);
}

static bool has_partition_reached(void *arg, const struct uuid *topic_id, int32_t index, int64_t offset)
{
    const struct coordinator *coordinator = arg;
    struct partition *partition;
    struct log_offsets offsets;
    bool has_reached;

    if (partition_table_find_by_id(coordinator->settings.partition_table, topic_id, index, &partition) !=
        PST_OK)
        return false;
    has_reached = partition_offsets(partition, &offsets) && offset <= offsets.end;
    partition_unref(partition);
    return has_reached;
}

static void start_task(void *arg, int32_t partition, struct shard_task *task)
{
    struct coordinator *coordinator = arg;

    task->thread = &coordinator->threads[(unsigned)partition % coordinator->settings.thread_count];
    task->partition = partition;
    task->job = (struct worker_job){.run = run_task, .ordering_key = TASK_ORDERING_KEY};
    task->mail = (struct mail){.deliver = task_done};
    workers_submit(coordinator->settings.workers, &task->job);
}

/* ---- requests ---- */

static void run_request(struct mail *mail)
{
    struct shard_request *request = CONTAINER_OF(mail, struct shard_request, mail);
    struct slot *slot = coordinator_slot(request->thread->coordinator, request->partition);
    enum kafka_error error = slot == NULL ? KAFKA_COORDINATOR_NOT_AVAILABLE : slot_status(slot);

    if (error != KAFKA_NONE) {
        request->sent(request, error);
        return;
    }
    slot->touched = true;
    shard_run(slot->shard, request);
    if (shard_is_full(slot->shard))
        slot_flush(slot);
}

enum kafka_error coordinator_submit(struct coordinator *coordinator, int32_t partition,
                                    struct shard_request *request)
{
    if (partition < 0 || !coordinator_run(coordinator))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    request->partition = partition;
    request->thread = &coordinator->threads[(unsigned)partition % coordinator->settings.thread_count];
    request->mail.deliver = run_request;
    mailbox_post(request->thread->box, &request->mail);
    return KAFKA_NONE;
}

void coordinator_post(struct coordinator *coordinator, struct mail *mail)
{
    mailbox_post(coordinator->threads[0].box, mail);
}

int32_t coordinator_partition_count(const struct coordinator *coordinator)
{
    return atomic_load_explicit(&coordinator->partition_count, memory_order_acquire);
}

int32_t coordinator_partition_among(struct str id, int32_t partition_count)
{
    int32_t hash = java_string_hash(id);

    return hash == INT32_MIN ? 0 : abs(hash) % partition_count;
}

int32_t coordinator_broker_of(struct metadata *metadata, const char *topic, struct str id)
{
    const struct metadata_image *image = metadata_acquire(metadata);
    const struct metadata_topic *found = metadata_topic_find(image, str_of(topic));
    int32_t leader = METADATA_NO_LEADER;

    if (found != NULL && found->partition_count > 0)
        leader = found->partitions[coordinator_partition_among(id, found->partition_count)]->leader;
    metadata_release(image);
    return leader;
}

int32_t coordinator_partition_of(const struct coordinator *coordinator, struct str id)
{
    int32_t count = coordinator_partition_count(coordinator);

    return count == 0 ? -1 : coordinator_partition_among(id, count);
}

struct coordinator_counts coordinator_count(const struct coordinator *coordinator)
{
    struct coordinator_counts counts = {.topic = coordinator->settings.kind->topic,
                                        .loading = coordinator->loading};

    for (unsigned i = 0; i < coordinator->settings.thread_count; i++)
        duration_sums_add(&counts.writes, &coordinator->threads[i].writes);
    return counts;
}

/* ---- metadata ---- */

/* Mail to one thread with a new image and the deleted topics. */
struct image_update {
    struct mail mail;
    struct shard_thread *thread;
    const struct metadata_image *image; /* a reference */
    bool is_applied; /* the partition table has applied the image, so slots may be assigned */
    uint32_t deleted_count;
    struct str deleted[]; /* topic names, stored in the same allocation */
};

/* Creates one slot for each partition of this thread. */
static void add_slots(struct shard_thread *thread, int32_t partition_count)
{
    unsigned threads = thread->coordinator->settings.thread_count;
    uint32_t count = ((uint32_t)partition_count + threads - 1 - thread->index) / threads;
    struct slot **slots;

    if (count <= thread->slot_count)
        return;
    slots = realloc(thread->slots, count * sizeof(struct slot *));
    if (slots == NULL)
        return;
    thread->slots = slots;
    while (thread->slot_count < count) {
        struct slot *slot = slot_new(thread, (int32_t)(thread->slot_count * threads + thread->index));

        if (slot == NULL)
            return;
        slots[thread->slot_count++] = slot;
    }
}

static void assign_slots(struct shard_thread *thread, const struct metadata_topic *topic)
{
    if (topic == NULL || !uuid_equal(&topic->id, &thread->topic_id)) {
        for (uint32_t i = 0; i < thread->slot_count; i++)
            slot_forget(thread->slots[i]);
    }
    if (topic == NULL)
        return;
    thread->topic_id = topic->id;
    add_slots(thread, topic->partition_count);
    for (uint32_t i = 0; i < thread->slot_count; i++) {
        struct slot *slot = thread->slots[i];

        if (slot->partition < topic->partition_count)
            slot_assign(slot, topic->partitions[slot->partition]);
    }
}

/* A shard never sees an image from after its leader epoch. So everything it writes refers to topics that
 * the next leader also knows. */
static void resign_slots(struct shard_thread *thread, const struct metadata_topic *topic)
{
    for (uint32_t i = 0; topic != NULL && i < thread->slot_count; i++) {
        struct slot *slot = thread->slots[i];

        if (slot->partition < topic->partition_count)
            slot_resign(slot, topic->partitions[slot->partition]);
    }
}

static void record_deleted_topics(const struct image_update *update)
{
    const struct shard_thread *thread = update->thread;
    struct deletion_records *deletions = thread->coordinator->settings.deletions;
    bool has_state = false;

    for (uint32_t i = 0; i < thread->slot_count && update->deleted_count > 0; i++) {
        struct shard *shard = thread->slots[i]->shard;

        if (shard != NULL && shard->image != update->image)
            has_state |= deletion_records_add(deletions, shard, update->image);
    }
    if (has_state)
        deletion_records_await_file(deletions);
    deletion_records_expect(deletions, -1);
}

static void take_update(struct mail *mail)
{
    struct image_update *update = CONTAINER_OF(mail, struct image_update, mail);
    struct shard_thread *thread = update->thread;
    const struct coordinator_hooks *hooks = thread->coordinator->settings.hooks;
    const struct metadata_image *before = thread->image;
    const struct metadata_topic *topic =
        metadata_topic_find(update->image, internal_topic(thread->coordinator));

    thread->image = update->image;
    resign_slots(thread, topic);
    if (update->is_applied && !atomic_load(&thread->coordinator->stopping))
        assign_slots(thread, topic);
    record_deleted_topics(update);
    for (uint32_t i = 0; i < thread->slot_count; i++) {
        struct slot *slot = thread->slots[i];

        if (slot->shard == NULL || slot->shard->image == update->image)
            continue;
        slot->touched = true;
        shard_set_image(slot->shard, update->image);
        if (update->deleted_count > 0)
            shard_topics_deleted(slot->shard, update->deleted, update->deleted_count);
    }
    if (hooks != NULL && update->is_applied)
        hooks->image_changed(hooks->arg);
    metadata_release(before);
    free(update);
}

/* Returns NULL if out of memory. */
static struct image_update *update_new(struct shard_thread *thread, const struct metadata_image *image,
                                       const struct metadata_delta *delta)
{
    unsigned count = delta == NULL ? 0 : delta->topic_count;
    size_t size = sizeof(struct image_update) + count * sizeof(struct str);
    struct image_update *update;
    char *names;

    for (unsigned i = 0; i < count; i++) {
        if (delta->topics[i].after == NULL)
            size += delta->topics[i].before->name_length;
    }
    update = calloc(1, size);
    if (update == NULL)
        return NULL;
    *update = (struct image_update){.mail.deliver = take_update, .thread = thread, .image = image};
    metadata_hold(image);
    names = (char *)&update->deleted[count];
    for (unsigned i = 0; i < count; i++) {
        const struct metadata_topic *gone = delta->topics[i].before;

        if (delta->topics[i].after != NULL)
            continue;
        update->deleted[update->deleted_count++] =
            str_of_bytes(memcpy(names, gone->name, gone->name_length), gone->name_length);
        names += gone->name_length;
    }
    return update;
}

static int64_t setting_of_topic(const struct coordinator *coordinator, const struct metadata_image *image,
                                struct str name, int64_t otherwise)
{
    struct str text = metadata_config_get(
        metadata_configs_find(image, METADATA_RESOURCE_TOPIC, internal_topic(coordinator)), name);
    int64_t value;

    return str_parse_i64(text, &value) ? value : otherwise;
}

/* Derived from the topic's max.message.bytes, which can be raised for very large groups. */
static uint32_t batch_bytes_max(const struct coordinator *coordinator, const struct metadata_image *image)
{
    const struct broker_options *options = coordinator->settings.options;
    int64_t value = setting_of_topic(coordinator, image, STR_LITERAL("max.message.bytes"),
                                     OPTION_NOW(options, message_max_bytes));
    int64_t segment = setting_of_topic(coordinator, image, STR_LITERAL("segment.bytes"),
                                       OPTION_NOW(options, log_segment_bytes));

    value = clamp_i64(value, BATCH_BYTES_MIN, BATCH_BYTES_MAX);
    return (uint32_t)(segment > 0 && segment < value ? segment : value);
}

static void post_updates(struct coordinator *coordinator, const struct metadata_image *image,
                         const struct metadata_delta *delta, bool is_applied)
{
    if (!atomic_load(&coordinator->is_running) &&
        (metadata_topic_find(image, internal_topic(coordinator)) == NULL || !coordinator_run(coordinator)))
        return;
    for (unsigned i = 0; i < coordinator->settings.thread_count; i++) {
        struct image_update *update = update_new(&coordinator->threads[i], image, delta);

        if (update == NULL) {
            LOG_ERROR("coordinator.metadata", "reason=\"out of memory\"");
            continue;
        }
        update->is_applied = is_applied;
        deletion_records_expect(coordinator->settings.deletions, 1);
        mailbox_post(coordinator->threads[i].box, &update->mail);
    }
}

void coordinator_image_coming(void *arg, const struct metadata_image *image,
                              const struct metadata_delta *delta)
{
    post_updates(arg, image, delta, false);
}

void coordinator_image_changed(struct coordinator *coordinator, const struct metadata_image *image,
                               const struct metadata_delta *delta)
{
    const struct metadata_topic *topic = metadata_topic_find(image, internal_topic(coordinator));

    post_updates(coordinator, image, delta, true);
    atomic_store_explicit(&coordinator->env.batch_bytes_max, batch_bytes_max(coordinator, image),
                          memory_order_relaxed);
    atomic_store_explicit(&coordinator->partition_count, topic == NULL ? 0 : topic->partition_count,
                          memory_order_release);
}

/* ---- threads ---- */

static void *thread_main(void *arg)
{
    struct shard_thread *thread = arg;
    struct coordinator *coordinator = thread->coordinator;
    const struct coordinator_hooks *hooks = coordinator->settings.hooks;

    THREAD_OWNS(thread);
    /* The hooks and the shards know only these two, which all threads of the coordinator own. */
    THREAD_OWNS(coordinator);
    THREAD_OWNS(&coordinator->env);
    while (!atomic_load(&coordinator->stopping)) {
        int64_t now_ms = coordinator_time_ms(coordinator);
        int64_t due_ms = now_ms + WAIT_MS_MAX;

        for (uint32_t i = 0; i < thread->slot_count; i++) {
            int64_t slot_due_ms = slot_serve(thread->slots[i], now_ms);

            due_ms = min_i64(slot_due_ms, due_ms);
        }
        if (hooks != NULL) {
            int64_t hooks_due_ms = hooks->serve(hooks->arg, now_ms);

            due_ms = min_i64(hooks_due_ms, due_ms);
        }
        mailbox_wait(thread->box, due_ms <= now_ms ? 0 : (int)(due_ms - now_ms));
        mailbox_deliver(thread->box);
    }
    for (uint32_t i = 0; coordinator->settings.kind->stopping != NULL && i < thread->slot_count; i++) {
        struct slot *slot = thread->slots[i];

        if (slot->shard != NULL) {
            coordinator->settings.kind->stopping(slot->shard);
            slot_flush(slot);
        }
    }
    THREAD_OWNS(NULL);
    return NULL;
}

static enum pst_status start_shard_thread(struct shard_thread *thread)
{
    char name[16];

    if (!thread_start(&thread->id, thread_main, thread))
        return PST_IO;
    thread->started = true;
    snprintf(name, sizeof name, "%.10s-%u", thread->coordinator->settings.kind->name, thread->index % 1000);
    pthread_setname_np(thread->id, name);
    return PST_OK;
}

bool coordinator_run(struct coordinator *coordinator)
{
    if (!atomic_load(&coordinator->is_running)) {
        pthread_mutex_lock(&coordinator->start_lock);
        if (!atomic_load(&coordinator->is_running) && !atomic_load(&coordinator->stopping))
            atomic_store(&coordinator->is_running, start_shard_thread(&coordinator->threads[0]) == PST_OK);
        pthread_mutex_unlock(&coordinator->start_lock);
    }
    return atomic_load(&coordinator->is_running) && !atomic_load(&coordinator->stopping);
}

enum pst_status coordinator_start(const struct coordinator_settings *settings, struct coordinator **ret)
{
    struct coordinator *coordinator = calloc(1, sizeof *coordinator);
    enum pst_status status = PST_OK;

    if (coordinator == NULL)
        return PST_NOMEM;
    coordinator->settings = *settings;
    coordinator->is_running = settings->hooks == NULL;
    pthread_mutex_init(&coordinator->start_lock, NULL);
    coordinator->env = (struct shard_env){.kind = settings->kind,
                                          .clock = settings->clock,
                                          .options = settings->options,
                                          .write = slot_write,
                                          .is_writable = slot_is_writable,
                                          .has_reached = has_partition_reached,
                                          .start_task = start_task,
                                          .write_marker = slot_write_marker,
                                          .context = settings->context,
                                          .arg = coordinator,
                                          .batch_bytes_max = BATCH_BYTES_MIN};
    coordinator->threads = calloc(settings->thread_count, sizeof *coordinator->threads);
    if (coordinator->threads == NULL)
        status = PST_NOMEM;
    for (unsigned i = 0; i < settings->thread_count && status == PST_OK; i++) {
        coordinator->threads[i].coordinator = coordinator;
        coordinator->threads[i].index = i;
        status = mailbox_new(&coordinator->threads[i].box);
        if (status == PST_OK && settings->hooks == NULL)
            status = start_shard_thread(&coordinator->threads[i]);
    }
    if (status != PST_OK) {
        coordinator_stop(coordinator);
        coordinator_free(coordinator);
        return status;
    }
    *ret = coordinator;
    return PST_OK;
}

static void wake_shard_thread(struct mail *mail)
{
    (void)mail;
}

void coordinator_stop(struct coordinator *coordinator)
{
    if (coordinator == NULL || coordinator->threads == NULL)
        return;
    pthread_mutex_lock(&coordinator->start_lock);
    atomic_store(&coordinator->stopping, true);
    pthread_mutex_unlock(&coordinator->start_lock);
    for (unsigned i = 0; i < coordinator->settings.thread_count; i++) {
        struct shard_thread *thread = &coordinator->threads[i];

        if (!thread->started)
            continue;
        thread->stop = (struct mail){.deliver = wake_shard_thread};
        mailbox_post(thread->box, &thread->stop);
        pthread_join(thread->id, NULL);
    }
    /* This thread takes the shards over once all their owners have ended. */
    for (unsigned i = 0; i < coordinator->settings.thread_count; i++) {
        struct shard_thread *thread = &coordinator->threads[i];

        if (!thread->started)
            continue;
        for (uint32_t k = 0; k < thread->slot_count; k++) {
            slot_unload(thread->slots[k]);
            slot_cancel_commit(thread->slots[k]);
        }
        mailbox_deliver(thread->box); /* rejects late requests, some of which hold partitions */
        thread->started = false;
    }
}

/* Delivers mail that arrived after the thread ended: requests are rejected, and finished loads and image
 * updates are freed. */
static void discard_mail(struct mail *mail)
{
    mail->deliver(mail);
}

void coordinator_free(struct coordinator *coordinator)
{
    if (coordinator == NULL)
        return;
    for (unsigned i = 0; coordinator->threads != NULL && i < coordinator->settings.thread_count; i++) {
        struct shard_thread *thread = &coordinator->threads[i];

        mailbox_free(thread->box, discard_mail);
        for (uint32_t k = 0; k < thread->slot_count; k++)
            free(thread->slots[k]);
        free(thread->slots);
        metadata_release(thread->image);
    }
    free(coordinator->threads);
    pthread_mutex_destroy(&coordinator->start_lock);
    free(coordinator);
}
