#include "tests/sim/bucket_world.h"

#include "broker/core/log/files/text_file.h"
#include "broker/services/backup/packer.h"
#include "common/crc32c.h"
#include "common/minmax.h"
#include "tests/harness/c/temp_dir.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define TAIL_BYTES 40
#define PARTS_MAX  8

static const char zeros[65536];
static struct file_ops unsynced_files;

static int skip_sync(int fd)
{
    (void)fd;
    return 0;
}

static int64_t world_time_us(const struct clock *clock)
{
    (void)clock;
    return memory.now_ms * 1000;
}

static const struct clock world_clock = {.monotonic_us = world_time_us};

/* ---- disks and runs ---- */

static void end_run(struct world_node *node)
{
    publisher_free(&node->publisher);
    peer_manifests_free(&node->peers);
}

void world_restart(struct world_node *node)
{
    end_run(node);
    dice_roll(&memory.dice, 1);
    node->publisher =
        (struct publisher){{memory.store, WORLD_CLUSTER}, &unsynced_files, node->dir, memory.dice.state};
    node->sweeper = (struct bucket_sweeper){&world_clock, node->publisher.run, .dir = node->dir};
    node->is_loaded = false;
    node->history->metadata_offset++;
}

void world_replace_disk(struct world_node *node)
{
    assert_int_equal(text_file_remove(&unsynced_files, node->dir, BUCKET_NOTE_FILE), PST_OK);
    world_restart(node);
}

void world_begin(struct world_history *history, unsigned node_count)
{
    unsynced_files = posix_files;
    unsynced_files.fsync = unsynced_files.fdatasync = skip_sync;
    *history =
        (struct world_history){.node_count = node_count, .host = "production", .period_ms = WORLD_PERIOD_MS};
    for (unsigned i = 0; i < node_count; i++) {
        history->nodes[i] = (struct world_node){history, temp_dir_make(), .published_ms = memory.now_ms};
        world_restart(&history->nodes[i]);
    }
    for (unsigned i = 0; i < WORLD_TOPICS; i++)
        world_recreate_topic(history, i);
}

static void add_objects(struct manifest_log *to, const struct manifest_log *from, int64_t above)
{
    for (size_t i = 0; i < from->object_count; i++)
        assert_true(from->objects[i].next_offset <= above || manifest_log_add_object(to, &from->objects[i]));
}

void world_clone(const struct world_history *from, struct world_history *to)
{
    struct bucket_note note;

    world_begin(to, from->node_count);
    to->host = from->host;
    to->generation = from->generation;
    to->was_silent = from->was_silent;
    to->metadata_offset = from->metadata_offset + 1;
    for (unsigned i = 0; i < from->node_count; i++) {
        to->nodes[i].published_ms = from->nodes[i].published_ms;
        if (bucket_note_load(from->nodes[i].dir, &note) != PST_OK)
            continue;
        note.dir_birth_ns = 0;
        assert_int_equal(bucket_note_save(&unsynced_files, to->nodes[i].dir, &note), PST_OK);
    }
    for (unsigned i = 0; i < WORLD_TOPICS; i++) {
        to->topics[i] = from->topics[i];
        to->topics[i].uploaded = (struct manifest_log){0};
        add_objects(&to->topics[i].uploaded, &from->topics[i].uploaded, 0);
    }
}

void world_restore(struct world_history *history, const struct bucket_manifest *round, int32_t epoch)
{
    struct world_node *node = &history->nodes[0];
    struct bucket_manifest restored = {0};

    assert_true(run_ids_raise_all(&restored.header.ancestors, &node->publisher.last.header.ancestors) &&
                run_ids_raise(&restored.header.ancestors, node->publisher.last.name.id));
    for (unsigned i = 0; i < WORLD_TOPICS; i++) {
        const struct manifest_log *log = &round->logs[i];
        struct manifest_log *entry = bucket_manifest_add_log(&restored, &log->topic_id, 0);

        manifest_log_free(&history->topics[i].uploaded);
        history->topics[i] = (struct world_topic){log->topic_id, log->start_offset, log->end_offset, epoch};
        add_objects(&history->topics[i].uploaded, log, 0);
        entry->start_offset = entry->needed_from = log->start_offset;
        entry->end_offset = log->end_offset;
        add_objects(entry, log, 0);
    }
    history->generation = max_i64(history->generation, TIER_FIRST_GENERATION) + 1;
    node->published_ms = round->name.time_ms;
    world_replace_disk(node);
    assert_int_equal(bucket_restored_save(&unsynced_files, node->dir, &restored), PST_OK);
    bucket_manifest_free(&restored);
}

void world_end(struct world_history *history)
{
    for (unsigned i = 0; i < history->node_count; i++) {
        end_run(&history->nodes[i]);
        temp_dir_remove(history->nodes[i].dir);
    }
    for (unsigned i = 0; i < WORLD_TOPICS; i++)
        manifest_log_free(&history->topics[i].uploaded);
    *history = (struct world_history){0};
}

/* ---- topics ---- */

void world_recreate_topic(struct world_history *history, unsigned index)
{
    struct world_topic *topic = &history->topics[index];

    manifest_log_free(&topic->uploaded);
    *topic = (struct world_topic){.leader = index % history->node_count};
    for (size_t i = 0; i < sizeof topic->id.bytes; i++)
        topic->id.bytes[i] = (uint8_t)dice_roll(&memory.dice, 128);
    history->metadata_offset++;
}

void world_expire(struct world_topic *topic, int64_t start)
{
    struct manifest_log remaining = {0};

    topic->start = remaining.start_offset = max_i64(topic->start, start);
    add_objects(&remaining, &topic->uploaded, topic->start);
    manifest_log_free(&topic->uploaded);
    topic->uploaded = remaining;
}

static int64_t active_base_of(const struct world_topic *topic)
{
    return max_i64(topic->start, manifest_log_saved_end(&topic->uploaded));
}

struct tier_key world_object_key(const struct uuid *topic_id, const struct tier_object *object)
{
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(object, name);
    return tier_key_of("%s%s", tier_partition_prefix(WORLD_CLUSTER, STR_LITERAL("t"), topic_id, 0).text,
                       name);
}

void world_upload(struct world_history *history, unsigned index)
{
    struct world_topic *topic = &history->topics[index];
    const struct publisher *leader = &history->nodes[topic->leader].publisher;
    struct tier_object object = {.first_offset = active_base_of(topic),
                                 .next_offset = topic->end,
                                 .size_bytes = TAIL_BYTES,
                                 .uploader_epoch = topic->epoch,
                                 .last_crc = dice_roll(&memory.dice, UINT32_MAX)};

    if (object.first_offset == topic->end || !leader->is_open ||
        !bucket_manifest_has_topic(&leader->last, &topic->id))
        return;
    memory_store_put(world_object_key(&topic->id, &object).text, str_of_bytes(zeros, TAIL_BYTES));
    assert_true(manifest_log_add_object(&topic->uploaded, &object));
}

/* ---- rounds ---- */

static unsigned id_of(const struct world_node *node)
{
    return (unsigned)(node - node->history->nodes);
}

static struct bucket_manifest describe_node(const struct world_node *node)
{
    const struct world_history *history = node->history;
    struct bucket_manifest manifest = {.name.time_ms = memory.now_ms,
                                       .metadata_offset = history->metadata_offset,
                                       .header = {.node_id = (int32_t)id_of(node),
                                                  .is_standalone = history->node_count == 1,
                                                  .has_backup = true,
                                                  .generation = history->generation,
                                                  .period_ms = history->period_ms,
                                                  .silence_ms = history->silence_ms}};

    strcpy(manifest.header.host, history->host);
    for (unsigned i = 0; i < history->node_count; i++)
        assert_true(i == id_of(node) || run_ids_add(&manifest.header.registered,
                                                    (struct run_id){history->nodes[i].publisher.run, i}));
    for (unsigned i = 0; i < WORLD_TOPICS; i++)
        assert_true(bucket_manifest_add_topic(&manifest, &history->topics[i].id));
    bucket_manifest_sort(&manifest);
    return manifest;
}

/* Takes the previous parts of the active segment, and adds one. Too many are merged. */
static void copy_topic(const struct world_topic *topic, const struct manifest_log *previous,
                       struct packer *packer, struct manifest_log *log)
{
    int64_t base = active_base_of(topic), end = base;
    struct copy_part parts[PARTS_MAX];
    struct copy_list copy = {.start_offset = topic->start,
                             .local_start = base,
                             .end_offset = topic->end,
                             .first_base = base,
                             .last_base = base,
                             .producers_offset = -1,
                             .parts = parts};
    int fd = open("/dev/zero", O_RDONLY | O_CLOEXEC);

    if (previous != NULL && previous->copy.last_base == base && previous->copy.end_offset <= topic->end &&
        previous->copy.part_count < PARTS_MAX) {
        for (; copy.part_count < previous->copy.part_count; copy.part_count++)
            parts[copy.part_count] = previous->copy.parts[copy.part_count];
        end = previous->copy.end_offset;
    }
    if (end < topic->end)
        parts[copy.part_count++] = (struct copy_part){{.kind = BACKUP_PART,
                                                       .size_bytes = topic->end - end,
                                                       .base_offset = base,
                                                       .position = end - base,
                                                       .crc = crc32c(0, zeros, (size_t)(topic->end - end))},
                                                      topic->end,
                                                      end - base};
    for (size_t i = 0; i < copy.part_count; i++)
        assert_true(packer_may_reuse(packer, &parts[i]) || packer_add(packer, &parts[i], fd) == PST_OK);
    close(fd);
    log->leader_epoch = topic->epoch;
    assert_true(manifest_log_set_copy(log, &copy));
}

static void enter_topic(struct world_node *node, const struct world_topic *topic, struct packer *packer,
                        struct manifest_log *log)
{
    const struct manifest_log *own = bucket_manifest_find(&node->publisher.last, &topic->id, 0);
    const struct peer_manifest *peer;
    const struct manifest_log *best = peer_manifests_best(&node->peers, log, true, &peer);
    bool has_own = own != NULL && own->has_copy;

    log->end_offset = topic->end;
    if (topic->leader != id_of(node) && has_own &&
        (best == NULL || best->leader_epoch <= own->leader_epoch)) {
        log->start_offset = log->needed_from = own->start_offset;
        log->leader_epoch = own->leader_epoch;
        add_objects(log, own, 0);
        assert_true(manifest_log_set_copy(log, &own->copy));
        return;
    }
    log->start_offset = log->needed_from = topic->start;
    add_objects(log, &topic->uploaded, 0);
    if (topic->leader != id_of(node))
        return;
    assert_true(has_own || best == NULL || publisher_add_source(&node->publisher, &peer->base));
    copy_topic(topic, has_own ? own : best, packer, log);
}

static enum pst_status prepare_round(struct world_node *node, struct store_error *error)
{
    struct publisher *publisher = &node->publisher;
    struct bucket_manifest own = describe_node(node);
    enum pst_status status = node->is_loaded ? PST_OK : publisher_load(publisher, error);

    node->is_loaded = status == PST_OK;
    if (status == PST_OK && (!publisher->is_open || !own.header.is_standalone))
        status = publisher_read_index(publisher, error);
    if (status == PST_OK)
        status = peer_manifests_update(&node->peers, &publisher->index, &own.header, error);
    if (status == PST_OK)
        status = peer_manifests_retire(&node->peers, publisher, error);
    if (status == PST_OK && !publisher->is_open)
        status = publisher_open(publisher, &own, error);
    bucket_manifest_free(&own);
    return status;
}

enum pst_status world_round(struct world_node *node)
{
    struct world_history *history = node->history;
    struct store_error error;
    struct packer packer = {&node->publisher, &error};
    enum pst_status status;
    struct bucket_manifest manifest;

    node->is_busy = true;
    status = prepare_round(node, &error);
    manifest = describe_node(node);
    assert_true(packer_plan(&packer, &node->publisher.last, &manifest, &(struct run_ids){0}));
    for (unsigned i = 0; i < WORLD_TOPICS && status == PST_OK; i++)
        enter_topic(node, &history->topics[i], &packer,
                    bucket_manifest_add_log(&manifest, &history->topics[i].id, 0));
    bucket_manifest_sort(&manifest);
    if (status == PST_OK)
        status = packer_finish(&packer, &manifest);
    if (status == PST_OK)
        status = publisher_publish(&node->publisher, &manifest, &error);
    if (status == PST_NOT_FOUND)
        peer_manifests_free(&node->peers);
    for (unsigned i = 0; i < history->node_count; i++)
        history->was_silent |= memory.now_ms - history->nodes[i].published_ms >= history->period_ms;
    if (status == PST_OK)
        node->published_ms = node->publisher.last.name.time_ms;
    packer_free(&packer);
    bucket_manifest_free(&manifest);
    node->is_busy = false;
    return status;
}

enum pst_status world_sweep(struct world_node *node)
{
    struct manifest_index index = {memory.store, WORLD_CLUSTER};
    struct store_error error;
    struct bucket_sweeper sweeper = node->sweeper;
    enum pst_status status = PST_AGAIN;

    sweeper.has_published = node->publisher.last.name.id.run == sweeper.run;
    sweeper.period_ms = node->history->period_ms;
    if (node->is_loaded)
        status = bucket_sweep(&sweeper, &index, &error);
    if (sweeper.run == node->sweeper.run) /* the broker may have restarted meanwhile */
        node->sweeper = sweeper;
    manifest_index_free(&index);
    return status;
}

void world_expect_whole(const struct bucket_manifest *manifest, bool with_segments)
{
    for (size_t i = 0; i < manifest->log_count; i++) {
        const struct manifest_log *log = &manifest->logs[i];
        int64_t end = log->start_offset;

        for (size_t k = 0; k < log->object_count; k++) {
            assert_true(log->objects[k].first_offset <= end);
            assert_true(!with_segments ||
                        memory_store_find(world_object_key(&log->topic_id, &log->objects[k]).text) != NULL);
            end = log->objects[k].next_offset;
        }
        for (size_t k = 0; k < log->copy.part_count; k++) {
            const struct copy_part *part = &log->copy.parts[k];
            const struct memory_object *pack =
                memory_store_find(bucket_pack_key(WORLD_CLUSTER, part->pack).text);

            assert_true(pack != NULL && (int64_t)pack->size_bytes == part->pack_bytes);
            end += part->object.size_bytes;
        }
        assert_int_equal(end, manifest_log_saved_end(log));
    }
}
