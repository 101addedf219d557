#include "tests/sim/node/tiering.h"
#include "tests/harness/c/manager_close.h"

#include "broker/core/log/files/text_file.h"
#include "broker/core/log/manager/log_manager.h"
#include "broker/core/log/upload/log_capture.h"
#include "broker/services/backup/backup_round.h"
#include "broker/services/backup/sweep.h"
#include "broker/services/tier/remote/chunk_cache.h"
#include "common/store/store_internal.h"
#include "tests/harness/c/temp_dir.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/lockstep.h"
#include "tests/sim/node/relaying.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>

#define TEXT_BYTES_MAX (1 << 20)

struct tiering tiering;

static struct tiering_parts {
    char *bucket;             /* NULL while the fixture is closed */
    struct log_manager *logs; /* has no logs, and only lends its trash; may be NULL */
    char *logs_dir;
    struct store_driver driver;
    struct tier_settings settings;
    struct backup_settings backup;
    struct backup_writer writer;
    struct bucket_sweeper sweeper;
    struct tier_key prefix;
    struct buf requests; /* one on each line */
    uint64_t runs;
    const char *awaited;
    void (*act)(void);
} parts;

/* ---- the functions that the broker calls ---- */

/* The service takes its monotonic time from the system. */
REDIRECTED(clock_gettime);

int __wrap_clock_gettime(clockid_t id, struct timespec *ret)
{
    if (parts.bucket == NULL || id != CLOCK_MONOTONIC)
        return __real_clock_gettime(id, ret);
    ret->tv_sec = node.disk.clock.now_us / 1000000;
    ret->tv_nsec = node.disk.clock.now_us % 1000000 * 1000;
    return 0;
}

REDIRECTED(log_begin_cut);

uint64_t __wrap_log_begin_cut(void)
{
    void (*act)(void) = tiering.after_cut;
    uint64_t cut = __real_log_begin_cut();

    tiering.after_cut = NULL;
    if (act != NULL)
        act();
    return cut;
}

bool metadata_is_standalone(const struct metadata *md)
{
    (void)md;
    return tiering.is_standalone;
}

void metadata_store_extra_configs(struct metadata *md, const struct metadata_config *configs, unsigned count,
                                  struct arena *arena, struct metadata_op *op)
{
    (void)md;
    (void)arena;
    if (relaying_take_notes(configs, count, op))
        return;
    assert_true(count == 1 && str_equal_text(configs->name, "penstock.log.cleanup.paused"));
    assert_true(str_equal_text(configs->value, "true"));
    assert_null(tiering.pause);
    tiering.pause = op;
}

/* ---- the broker's requests ---- */

static bool matches_pattern(const char *pattern, const char *text)
{
    return pattern != NULL && fnmatch(pattern, text, 0) == 0;
}

static enum request_fate chosen_fate(const char *verb, const char *key)
{
    return tiering.choose_fate != NULL ? tiering.choose_fate(verb, key) : REQUEST_SUCCEEDS;
}

static enum request_fate admit_request(const char *verb, const char *key)
{
    struct tier_key request = tier_key_of("%s %s", verb, key);
    bool were_allowed = faults_allow(false);

    buf_printf(&parts.requests, "%s\n", request.text);
    if (matches_pattern(parts.awaited, request.text)) {
        parts.awaited = NULL;
        node.holds_workers = true;
        parts.act();
        node.holds_workers = false;
    }
    faults_allow(were_allowed);
    return matches_pattern(tiering.failing, request.text) ? REQUEST_IS_REFUSED : chosen_fate(verb, key);
}

static enum pst_status fail_request(struct store_error *error)
{
    return store_fail(error, PST_IO, "wait", "the store is down");
}

/* The store's clock is the node's. */
static enum pst_status stamp_object(const char *key, enum pst_status status)
{
    struct timespec now = {node_wall_ms() / 1000, node_wall_ms() % 1000 * 1000000};

    utimensat(AT_FDCWD, tier_key_of("%s/%s", parts.bucket, key).text, (struct timespec[]){now, now}, 0);
    return status;
}

static enum pst_status put_if_admitted(struct store *store, const char *key, const struct store_body *body,
                                       struct store_error *error)
{
    enum request_fate fate = admit_request("PUT", key);
    enum pst_status status = fate == REQUEST_IS_REFUSED
                                 ? PST_IO
                                 : stamp_object(key, directory_driver.put(store, key, body, error));

    return fate == REQUEST_SUCCEEDS ? status : fail_request(error);
}

static enum pst_status get_if_admitted(struct store *store, const char *key, struct store_download *download,
                                       struct store_error *error)
{
    return chosen_fate("GET", key) == REQUEST_SUCCEEDS ? directory_driver.get(store, key, download, error)
                                                       : fail_request(error);
}

static enum pst_status list_if_admitted(struct store *store, const struct store_listing *listing,
                                        struct store_error *error)
{
    const char *key = listing->after[0] == '\0' ? listing->prefix : listing->after;

    return admit_request("LIST", key) == REQUEST_SUCCEEDS ? directory_driver.list(store, listing, error)
                                                          : fail_request(error);
}

static enum pst_status sync_if_admitted(struct store *store, const char *prefix, struct store_error *error)
{
    return admit_request("SYNC", prefix) == REQUEST_SUCCEEDS ? directory_driver.sync(store, prefix, error)
                                                             : fail_request(error);
}

static enum pst_status remove_if_admitted(struct store *store, const char *key, struct store_error *error)
{
    enum request_fate fate = admit_request("DELETE", key);
    enum pst_status status = fate == REQUEST_IS_REFUSED ? PST_IO : directory_driver.remove(store, key, error);

    return fate == REQUEST_SUCCEEDS ? status : fail_request(error);
}

unsigned tiering_requests(const char *pattern)
{
    char *lines = arena_str_dup(node.arena, buf_view(&parts.requests));
    unsigned count = 0;

    assert_int_equal(parts.requests.status, PST_OK);
    while (lines != NULL && *lines != '\0')
        count += matches_pattern(pattern, strsep(&lines, "\n"));
    parts.requests.length = 0;
    return count;
}

void tiering_before(const char *pattern, void (*act)(void))
{
    assert_null(parts.awaited);
    parts.awaited = pattern;
    parts.act = act;
}

/* ---- the service ---- */

static struct store *open_bucket(void)
{
    struct store_settings settings = {.url = node.options.tier_url, .files = node.disk.env.files};
    struct store_error error;
    struct store *store = NULL;

    assert_int_equal(store_open(&settings, &store, &error), PST_OK);
    return store;
}

static void attach_anew(struct partition *partition, void *arg)
{
    (void)arg;
    remote_log_free(partition->remote);
    partition->remote = NULL;
    log_set_deletable_end(partition_log(partition), -1);
    log_set_tiered_end(partition_log(partition), -1);
    assert_true(tier_attach(tiering.tier, partition));
}

static void start_tier_service(void)
{
    struct tier_settings *settings = &parts.settings;

    *settings = (struct tier_settings){.options = &node.options,
                                       .clock = node.env.clock,
                                       .files = node.disk.env.files,
                                       .store = open_bucket(),
                                       .partition_table = node.env.partition_table,
                                       .metadata = node.env.metadata,
                                       .control = node.disk.workers,
                                       .cluster_id = "c",
                                       .dir = node.disk.root};
    settings->store->driver = &parts.driver;
    assert_int_equal(
        chunk_cache_new(&node.options, settings->files, settings->store, settings->dir, &settings->cache),
        PST_OK);
    assert_int_equal(tier_new(settings, &tiering.tier), PST_OK);
    partition_table_each(node.env.partition_table, attach_anew, NULL);
    parts.backup = (struct backup_settings){.options = &node.options,
                                            .clock = node.env.clock,
                                            .tier = tiering.tier,
                                            .partition_table = node.env.partition_table,
                                            .logs = parts.logs,
                                            .log_env = &node.disk.env,
                                            .metadata = node.env.metadata,
                                            .files = settings->files,
                                            .dir = settings->dir,
                                            .urgent_topic = "",
                                            .node_id = 1};
    backup_writer_init(&parts.writer, &parts.backup, backup_logs_new(&parts.backup));
    assert_non_null(parts.writer.logs);
    parts.writer.publisher.run = parts.runs += 2; /* those of the peers are odd */
    parts.sweeper = (struct bucket_sweeper){node.env.clock, parts.runs, .dir = settings->dir};
    tiering.writer = &parts.writer;
}

static void stop_tier_service(void)
{
    backup_logs_free(parts.writer.logs);
    backup_writer_free(&parts.writer);
    chunk_cache_stop(parts.settings.cache);
    tier_stop(tiering.tier);
    tier_free(tiering.tier);
    chunk_cache_free(parts.settings.cache);
    store_close(parts.settings.store);
}

int tiering_set_up(void **state)
{
    struct uuid id;

    (void)state;
    node_open();
    tiering = (struct tiering){0};
    parts = (struct tiering_parts){.bucket = temp_dir_make(), .driver = directory_driver};
    parts.driver.put = put_if_admitted;
    parts.driver.get = get_if_admitted;
    parts.driver.list = list_if_admitted;
    parts.driver.sync = sync_if_admitted;
    parts.driver.remove = remove_if_admitted;
    buf_init(&parts.requests, TEXT_BYTES_MAX);
    free(node.options.tier_url);
    node.options.tier_url = strdup(arena_printf(node.arena, "file://%s", parts.bucket));
    node.options.remote_log_manager_task_interval_ms = TICK_MS;
    node.options.tier_delete_delay_ms = DELAY_TICKS * TICK_MS;
    tiering.view = open_bucket();
    node_add_topic("t", "1");
    node_set_topic("t", "remote.storage.enable", "true");
    id = node_topic_id("t");
    parts.prefix = tier_partition_prefix("c", STR_LITERAL("t"), &id, 0);
    start_tier_service();
    return 0;
}

int tiering_tear_down(void **state)
{
    (void)state;
    assert_null(parts.awaited);
    assert_null(tiering.pause);
    stop_tier_service();
    store_close(tiering.view);
    buf_free(&parts.requests);
    temp_dir_remove(parts.bucket);
    parts.bucket = NULL;
    node_stop();
    if (parts.logs != NULL) {
        assert_int_equal(log_manager_close(parts.logs), PST_OK);
        temp_dir_remove(parts.logs_dir);
    }
    node_close();
    return 0;
}

void tiering_restart(void)
{
    stop_tier_service();
    start_tier_service();
}

void tiering_upgrade(void)
{
    tiering_remove("c/manifests/*");
    assert_int_equal(text_file_remove(&posix_files, node.disk.root, BUCKET_NOTE_FILE), PST_OK);
    tiering_restart();
}

void tiering_restore(void)
{
    node_set_default(TIER_GENERATION_CONFIG, "2");
    tiering_restart();
}

static void mark_deleted_topics(void *arg, const struct metadata_image *image,
                                const struct metadata_delta *delta)
{
    (void)arg;
    deleted_topics_mark(&parts.writer, image, delta);
}

void tiering_save_deleted_topics(void)
{
    const char *dir = parts.logs_dir = temp_dir_make();
    const struct log_manager_settings settings = {
        .env = &node.disk.env, .dirs = &dir, .dir_count = 1, .node_id = NODE_ID, .broker_epoch = -1};
    char *text = NULL;

    assert_int_equal(log_manager_new(&settings, &parts.logs, &text), PST_OK);
    node.disk.env.trash = log_manager_trash(parts.logs);
    node.before_deletion = mark_deleted_topics;
    node.options.tier_backup = true;
    tiering_restart();
}

static void retain_replica(struct partition *partition, void *arg)
{
    (void)arg;
    log_retain(partition_log(partition));
}

static bool note_writing(enum pst_status status)
{
    if (status != PST_AGAIN)
        tier_note_outside_work(tiering.tier, TIER_PUBLISHING, status, &parts.writer.error);
    node_settle();
    return status == PST_OK;
}

/* Does what the backup's jobs would do, if they had no pauses. */
void tiering_run(void)
{
    struct manifest_index index = {parts.settings.store, "c"};
    struct store_error error;
    bool has_published = false;

    tier_tick(tiering.tier);
    node_settle();
    faults_allow(tiering.has_faulty_writer);
    for (int i = 0; i < 3 && (tier_take_wishes(tiering.tier) != 0 || i == 0); i++)
        has_published = note_writing(backup_survey(&parts.writer)) &&
                        note_writing(backup_run_round(&parts.writer, false));
    parts.sweeper.has_published |= has_published;
    parts.sweeper.period_ms = node.options.tier_delete_delay_ms;
    if ((has_published || tiering.sweeps_after_failure) && tier_may_expire(tiering.tier))
        tier_note_outside_work(tiering.tier, TIER_SWEEPING, bucket_sweep(&parts.sweeper, &index, &error),
                               &error);
    faults_allow(false);
    manifest_index_free(&index);
}

void tiering_tick(unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        node_pass_ms(TICK_MS);
        tiering_run();
        partition_table_each(node.env.partition_table, retain_replica, NULL);
    }
}

/* ---- the partition ---- */

struct log *tiering_log(void)
{
    return partition_log(node_partition("t", 0));
}

void tiering_fill(unsigned segment_count)
{
    for (unsigned i = 0; i < segment_count; i++) {
        node_produce("t", 0, "a b");
        assert_int_equal(log_roll_below(tiering_log(), INT64_MAX), PST_OK);
    }
    node_settle();
}

void tiering_release(void)
{
    node_set_topic("t", "local.retention.bytes", "0");
}

void tiering_move(unsigned segment_count)
{
    tiering_fill(segment_count);
    tiering_release();
    tiering_tick(2);
    assert_int_equal(node_offsets("t", 0).local_start, node_offsets("t", 0).end);
    node_set_topic("t", "local.retention.bytes", NULL);
}

void tiering_follow(void)
{
    node_assign("t", 0, "12", "21");
}

void tiering_lead(void)
{
    node_assign("t", 0, "12", "1");
}

void tiering_cut(int64_t offset)
{
    struct partition *partition = node_partition("t", 0);
    struct follow_response response = {.offset = node_offsets("t", 0).end,
                                       .diverging_epoch = log_epoch_at(tiering_log(), offset),
                                       .diverging_end_offset = offset};

    tiering_follow();
    response.leader_epoch = partition_leader_epoch(partition);
    partition_follow(partition, &response);
    assert_int_equal(node_offsets("t", 0).end, offset);
    tiering_lead();
}

struct tier_partition_status tiering_status(void)
{
    struct tier_partition_status status;

    assert_true(tier_partition_status(node_partition("t", 0), &status));
    return status;
}

/* ---- the test's own access to the store ---- */

struct tier_object tiering_object(int64_t first_offset, int64_t next_offset)
{
    struct tier_object object = {.first_offset = first_offset,
                                 .next_offset = next_offset,
                                 .max_timestamp_ms = node_wall_ms(),
                                 .log_bytes = 50 * (next_offset - first_offset),
                                 .size_bytes = 50 * (next_offset - first_offset) + 100,
                                 .last_epoch = log_epoch_at(tiering_log(), next_offset - 1)};
    struct log_offsets offsets = node_offsets("t", 0);

    if (first_offset >= offsets.local_start && next_offset <= offsets.end) {
        object.log_bytes = 0;
        for (int64_t offset = first_offset; offset < next_offset;) {
            struct record_batch_info batch = records_info(node_read_from("t", 0, offset));

            object.log_bytes += batch.size_bytes;
            offset = batch.last_offset + 1;
        }
        object.size_bytes = object.log_bytes + 100;
    }
    if (next_offset > offsets.local_start && next_offset <= offsets.end)
        object.last_crc = records_info(node_read_from("t", 0, next_offset - 1)).crc;
    return object;
}

const char *tiering_key(struct tier_object object)
{
    char name[TIER_OBJECT_NAME_BYTES];

    tier_object_format(&object, name);
    return arena_printf(node.arena, "%s%s", parts.prefix.text, name);
}

void tiering_put_key(const char *key, int64_t size_bytes)
{
    struct str zeros = str_of_bytes(arena_alloc_zero(node.arena, (size_t)size_bytes + 1), (size_t)size_bytes);
    struct store_error error;

    assert_int_equal(stamp_object(key, store_put_bytes(tiering.view, key, zeros, &error)), PST_OK);
}

void tiering_put(struct tier_object object)
{
    tiering_put_key(tiering_key(object), object.size_bytes);
}

void tiering_publish_peers(const struct tier_object *objects, size_t count)
{
    const struct run_ids *peers = &parts.writer.publisher.last.header.registered;
    struct uuid topic_id = node_topic_id("t");
    static int64_t number;

    assert_true(peers->count > 0);
    for (size_t i = peers->count; i-- > 0;) { /* they share one run, so the node reads only that of peer 2 */
        struct bucket_manifest manifest = {.name = {{peers->at[i].run, ++number}, .time_ms = node_wall_ms()},
                                           .header = {.node_id = (int32_t)peers->at[i].number,
                                                      .generation = 1,
                                                      .period_ms = HOUR_MS,
                                                      .silence_ms = HOUR_MS},
                                           .metadata_offset = tiering.peers_metadata_offset};
        struct manifest_log *log = bucket_manifest_add_log(&manifest, &topic_id, 0);
        struct store_error error;
        struct tier_key key;
        struct buf stored;

        manifest.name.base = number;
        key = bucket_manifest_key("c", &manifest.name);
        for (size_t k = 0; k < count; k++)
            assert_true(manifest_log_add_object(log, &objects[k]));
        assert_int_equal(bucket_manifest_store(&manifest, &stored), PST_OK);
        assert_int_equal(
            stamp_object(key.text, store_put_bytes(tiering.view, key.text, buf_view(&stored), &error)),
            PST_OK);
        buf_free(&stored);
        bucket_manifest_free(&manifest);
    }
}

void tiering_put_start(int64_t generation, int64_t leader_epoch, int64_t offset)
{
    const struct start_marker marker = {generation, leader_epoch, offset};

    tiering_put_key(tier_key_of("%sstart-%010" PRId64 "-%010" PRId64 "-%020" PRId64, parts.prefix.text,
                                marker.generation, marker.leader_epoch, marker.offset)
                        .text,
                    0);
}

struct key_search {
    const char *pattern;
    bool removes;
    unsigned count;
};

static enum pst_status visit_matching_key(void *context, const struct store_entry *entry)
{
    struct key_search *search = context;
    struct store_error error;

    if (!matches_pattern(search->pattern, entry->key.at))
        return PST_OK;
    search->count++;
    return search->removes ? store_delete(tiering.view, entry->key.at, &error) : PST_OK;
}

static unsigned search_keys(struct key_search search)
{
    const struct store_listing listing = {.prefix = "c/", .visit = visit_matching_key, .context = &search};
    struct store_error error;

    assert_int_equal(store_list(tiering.view, &listing, &error), PST_OK);
    return search.count;
}

unsigned tiering_count(const char *pattern)
{
    return search_keys((struct key_search){.pattern = pattern});
}

void tiering_remove(const char *pattern)
{
    assert_true(search_keys((struct key_search){.pattern = pattern, .removes = true}) > 0);
}

void tiering_lose(int64_t next_offset)
{
    tiering_remove(tier_key_of("%s%020" PRId64 "-*", parts.prefix.text, next_offset).text);
}

static enum pst_status describe_key(void *context, const struct store_entry *entry)
{
    struct str name = tier_key_last_part(entry->key);
    const char *kind = str_take_prefix(&name, TIER_STRAY_PREFIX) ? TIER_STRAY_PREFIX : "";
    const char **text = context;
    struct start_marker marker;
    struct tier_object object;

    if (tier_parse_start(name, &marker))
        *text = arena_printf(node.arena, "%s start-%" PRId64, *text, marker.offset);
    else if (tier_object_parse(name, &object))
        *text = arena_printf(node.arena, "%s %s%" PRId64 "-%" PRId64, *text, kind, object.first_offset,
                             object.next_offset);
    else
        return PST_CORRUPT;
    return PST_OK;
}

const char *tiering_objects(void)
{
    const char *text = "";
    const struct store_listing listing = {
        .prefix = parts.prefix.text, .visit = describe_key, .context = &text};
    struct store_error error;

    assert_int_equal(store_list(tiering.view, &listing, &error), PST_OK);
    return text + strspn(text, " ");
}
