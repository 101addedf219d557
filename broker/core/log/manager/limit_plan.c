#include "broker/core/log/manager/limit_plan.h"

#include "broker/core/log/files/journal_file.h"
#include "broker/core/log/files/trash.h"
#include "broker/core/log/manager/cleaner.h"
#include "broker/core/log/manager/log_manager_internal.h"
#include "broker/core/log/manager/log_visits.h"
#include "broker/core/log/retention.h"
#include "common/minmax.h"
#include "common/text/units.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Segments go in the order of their rank. It is the time of the newest record, or negative if the limit
 * causes no loss. */
#define RANK_EXPIRED       INT64_MIN
#define RANK_TIERED        (INT64_MIN / 2) /* plus the time */
#define RANK_FINISHED      (INT64_MIN / 4) /* likewise */

/* A seal, an upload or a slow consumer closes a deleted segment within this time. */
#define READER_WAIT_MS     5000

/* The rest are percentages of the limit. */
#define COMPACTION_PERCENT 75 /* compaction begins here, so that it can end before a burst is far above */
#define SMALL_PERCENT      1  /* all logs together may keep this much that a roll could free without loss */
#define JOURNAL_PERCENT    2  /* the journal's size follows the disk's, so it could exceed a small limit */

static void spare_above(struct limit_bound *bound, int64_t offset, const char *reason)
{
    if (offset < bound->end_offset) {
        bound->end_offset = offset;
        bound->reason = reason;
    }
}

static void add_limit_choice(struct limit_plan *plan, struct manager_log *entry)
{
    struct limit_choice *choice = &plan->choices[plan->count++];
    struct log_config config = log_config_of(entry->log);
    /* Before the size, or a round that ends in between would seem to have freed nothing. */
    int64_t dirty_bytes = plan->is_preview ? 0 : cleaner_dirty_bytes(plan->manager, entry);
    int64_t side_bytes = log_side_bytes_above(entry->log, -1);
    int64_t size_bytes = log_size_bytes(entry->log);

    if (plan->is_preview)
        config.cleanup_paused = config.is_closed;
    *choice = (struct limit_choice){
        .log = entry->log,
        .topic = str_of_bytes(entry->topic, entry->topic_length),
        .partition = entry->partition,
        .is_tiered = config.is_tiered,
        .has_floor = config.floor != LOG_FLOOR_NONE,
        .dirty_bytes = dirty_bytes,
        .bound = log_limit_bound(entry->log, &config),
        .entry = entry,
        .node.index = HEAP_NOWHERE,
        .surplus_bytes = config.retention_bytes < 0 ? -1 : size_bytes - config.retention_bytes};
    if (!plan->is_preview && !log_manager_may_retain(plan->manager, entry))
        choice->bound = (struct limit_bound){.reason = "waits until its retention is confirmed"};
    if (plan->is_preview || plan->skips_cleanup)
        choice->bound.awaited_end = 0;
    if (plan->skips_cleanup && choice->bound.is_unconfirmed)
        spare_above(&choice->bound, log_offsets(entry->log).local_start, "waits for its share coordinator");
    if (plan->skips_store)
        spare_above(&choice->bound, choice->bound.ready_offset, "waits for the object store");
    choice->spared_bytes = log_bytes_above(entry->log, choice->bound.end_offset) +
                           log_side_bytes_above(entry->log, choice->bound.end_offset);
    plan->used_bytes += size_bytes + side_bytes;
    plan->file_bytes += side_bytes;
    plan->spared_bytes += choice->spared_bytes;
}

/* Retention runs only every few minutes. What it is about to delete must not cost another topic
 * its records. */
static int64_t rank_next_segment(const struct limit_choice *choice)
{
    const struct limit_segment *next = &choice->next;

    if (next->end_offset <= log_offsets(choice->log).local_start || next->has_expired ||
        choice->chosen_bytes + next->size_bytes <= choice->surplus_bytes)
        return RANK_EXPIRED;
    if (next->is_active && next->size_bytes < choice->small_bytes)
        return next->newest_ms;
    if (choice->is_tiered)
        return RANK_TIERED + next->newest_ms;
    return choice->has_floor ? RANK_FINISHED + next->newest_ms : next->newest_ms;
}

static bool next_segment_is_a_loss(const struct limit_choice *choice)
{
    return !choice->is_tiered && !choice->has_floor && rank_next_segment(choice) >= 0;
}

static bool find_next_segment(struct limit_choice *choice, int64_t *read_bytes)
{
    int64_t end_offset = max_i64(choice->bound.end_offset, choice->bound.awaited_end);

    return choice->next_offset < end_offset &&
           log_limit_segment(choice->log, choice->next_offset, read_bytes, &choice->next) &&
           choice->next.end_offset <= end_offset;
}

/* After a start or an election, the floor of a log is 0 until its owner has found it, and below the limit it
 * lags. The segments above it stay, but count as freed for a moment, so that no records go in their place. */
static bool next_segment_awaits_floor(const struct limit_choice *choice)
{
    return choice->next.end_offset > choice->bound.end_offset;
}

/* The heap has room for all logs. */
static bool offer_next_segment(struct heap *heap, struct limit_choice *choice)
{
    return find_next_segment(choice, NULL) &&
           heap_add(heap, &choice->node, rank_next_segment(choice)) == PST_OK;
}

static void choose_next_segment(struct limit_plan *plan, struct limit_choice *choice)
{
    int64_t bytes = choice->next.is_gap ? 0 : choice->next.size_bytes + choice->next.side_bytes;

    choice->next_offset = choice->next.end_offset;
    if (next_segment_awaits_floor(choice)) {
        log_await_floor(choice->log);
        plan->awaited_bytes += bytes;
        return;
    }
    if (choice->bound.is_unconfirmed && !plan->is_preview &&
        choice->next.end_offset > log_offsets(choice->log).local_start) {
        log_await_confirmation(choice->log);
        plan->awaited_bytes += bytes;
        return;
    }
    if (!choice->next.is_gap && next_segment_is_a_loss(choice))
        choice->newest_ms = max_i64(choice->newest_ms, choice->next.newest_ms);
    choice->end_offset = choice->next.end_offset;
    choice->chosen_bytes += choice->next.size_bytes;
    if (choice->end_offset <= choice->bound.ready_offset) {
        plan->freed_bytes += bytes;
        return;
    }
    plan->awaited_bytes += bytes;
    if (plan->first_waiting == NULL)
        plan->first_waiting = choice;
}

static bool exceeds_limit(const struct limit_plan *plan, int64_t bytes)
{
    return bytes - plan->tolerated_bytes > plan->limit_bytes;
}

static void choose_compactions(struct limit_plan *plan)
{
    bool is_near = plan->used_bytes > plan->limit_bytes / 100 * COMPACTION_PERCENT;

    for (struct limit_choice *choice = plan->choices; choice < plan->choices + plan->count; choice++) {
        if (!is_near || choice->dirty_bytes < choice->small_bytes)
            choice->dirty_bytes = 0;
        if (!plan->skips_cleanup)
            plan->awaited_bytes += choice->dirty_bytes;
    }
}

static void choose_segments(struct limit_plan *plan, struct heap *heap)
{
    int64_t read_bytes = 0;

    while (exceeds_limit(plan, plan->used_bytes - plan->freed_bytes - plan->awaited_bytes) &&
           heap->count > 0 && read_bytes < CHECKED_BYTES_PER_PASS) {
        struct limit_choice *choice = CONTAINER_OF(heap_first(heap), struct limit_choice, node);
        int64_t rank = choice->node.key, read_before = read_bytes;

        if (rank >= 0 && exceeds_limit(plan, plan->spared_bytes))
            return; /* the other topics would lose everything, and the limit would still be exceeded */
        heap_remove(heap, &choice->node);
        if (!plan->is_preview && !choice->is_tiered && !find_next_segment(choice, &read_bytes))
            continue;
        /* If the time index has made the segment look older, the segment competes again. */
        if (read_bytes == read_before || rank_next_segment(choice) <= rank)
            choose_next_segment(plan, choice);
        offer_next_segment(heap, choice);
    }
}

/* An emptied log still has its producers' snapshot. */
static void count_empty_log(struct limit_plan *plan, struct log *log)
{
    int64_t bytes = log_side_bytes_above(log, -1);

    plan->used_bytes += bytes;
    plan->file_bytes += bytes;
    plan->spared_bytes += bytes;
}

static enum pst_status hold_limit_choices(struct limit_plan *plan)
{
    size_t count;
    struct manager_log **entries = log_manager_hold(plan->manager, (int)plan->dir, NULL, 0, &count);

    plan->choices = entries == NULL ? NULL : malloc((count + 1) * sizeof *plan->choices);
    for (size_t i = 0; entries != NULL && i < count; i++) {
        bool counts = plan->choices != NULL && entries[i]->dir == plan->dir;

        if (counts && log_size_bytes(entries[i]->log) > 0) {
            add_limit_choice(plan, entries[i]);
            continue;
        }
        if (counts)
            count_empty_log(plan, entries[i]->log);
        log_manager_release(plan->manager, entries[i]);
    }
    free(entries);
    return plan->choices == NULL ? PST_NOMEM : PST_OK;
}

int64_t limit_set_aside_bytes(struct log_dir *dir, int64_t limit_bytes, int64_t spared_bytes)
{
    return clamp_i64(log_dir_set_aside(dir)->bytes[SET_ASIDE_UNCERTAIN], 0,
                     max_i64(limit_bytes - spared_bytes, 0) / 2);
}

static int64_t measure_journal(const struct log_dir *dir)
{
    char path[PATH_BYTES];
    struct stat info;
    int64_t bytes = 0;

    for (unsigned i = 0; i < JOURNAL_FILE_COUNT; i++)
        if (stat(journal_path_to(path, log_dir_path(dir), i), &info) == 0)
            bytes += info.st_size;
    return bytes;
}

/* Returns what another directory must keep. What waits for a cleanup or for the store counts only beyond the
 * excess that this directory tolerates. */
static int64_t measure_kept_in_dir(const struct limit_plan *plan, unsigned dir)
{
    struct limit_plan other = {.manager = plan->manager, .dir = dir, .is_preview = plan->is_preview};
    bool has_floors = plan->is_preview || log_dir_limit(log_manager_dir(plan->manager, dir))->is_reached;
    int64_t lasting_bytes = 0, unready_bytes = 0;

    (void)!hold_limit_choices(&other); /* without memory, it has no choices */
    for (size_t i = 0; i < other.count; i++) {
        const struct limit_choice *choice = &other.choices[i];

        if (!plan->is_preview && !log_manager_may_retain(plan->manager, choice->entry))
            continue;
        unready_bytes += log_bytes_above(choice->log, choice->bound.ready_offset);
        if (!choice->has_floor || (has_floors && choice->bound.awaited_end == 0))
            lasting_bytes += max_i64(choice->spared_bytes - choice->dirty_bytes, 0);
    }
    limit_plan_free(&other);
    if (plan->is_preview)
        return lasting_bytes;
    return max_i64(lasting_bytes,
                   unready_bytes - log_manager_tolerated_bytes(plan->manager, dir, plan->limit_bytes));
}

/* The other directories give up what does not fit beside this one's spared records. */
static void count_neighbors(struct limit_plan *plan, const struct log_dir *dir)
{
    struct log_manager *manager = plan->manager;
    struct neighbor_bytes bytes;
    int64_t yielded_bytes;

    if (!log_manager_neighbor_bytes(manager, plan->dir, plan->limit_bytes, 0).is_shared)
        return;
    for (unsigned i = 0; i < manager->dir_count; i++)
        if (i != plan->dir && log_dir_shares_disk(dir, log_manager_dir(manager, i)))
            plan->neighbor_kept_bytes += measure_kept_in_dir(plan, i);
    bytes = log_manager_neighbor_bytes(manager, plan->dir, plan->limit_bytes, plan->neighbor_kept_bytes);
    yielded_bytes = clamp_i64(plan->spared_bytes + bytes.counted - plan->tolerated_bytes - plan->limit_bytes,
                              0, bytes.counted - bytes.kept);
    plan->used_bytes += bytes.counted;
    plan->spared_bytes += bytes.counted - yielded_bytes;
    plan->awaited_bytes += yielded_bytes;
}

static void count_other_files(struct limit_plan *plan, struct log_dir *dir)
{
    struct trash *trash = plan->manager->env.trash;
    int64_t journal_bytes = min_i64(measure_journal(dir), plan->limit_bytes / 100 * JOURNAL_PERCENT);
    int64_t deleted_bytes = trash_kept_bytes(trash, dir, LIMIT_OPEN_MS);
    int64_t closing_bytes =
        plan->skips_cleanup ? 0 : max_i64(deleted_bytes - trash_kept_bytes(trash, dir, READER_WAIT_MS), 0);
    int64_t bytes = journal_bytes + deleted_bytes;

    plan->file_bytes += journal_bytes;
    plan->spared_bytes += bytes - closing_bytes;
    count_neighbors(plan, dir);
    plan->used_bytes += bytes + limit_set_aside_bytes(dir, plan->limit_bytes, plan->spared_bytes);
    plan->awaited_bytes += closing_bytes;
}

enum pst_status limit_plan_make(struct limit_plan *plan)
{
    struct log_dir *dir = log_manager_dir(plan->manager, plan->dir);
    struct heap heap = {0};

    if (log_dir_is_offline(dir) || log_dir_is_stalled(dir))
        return PST_OFFLINE;
    if (hold_limit_choices(plan) != PST_OK || heap_reserve(&heap, plan->count + 1) != PST_OK)
        return PST_NOMEM;
    for (size_t i = 0; i < plan->count; i++) {
        struct limit_choice *choice = &plan->choices[i];

        choice->small_bytes =
            max_i64(plan->limit_bytes / 100 * SMALL_PERCENT / (int64_t)plan->count, LOG_CLEANUP_BYTES_MIN);
        if (offer_next_segment(&heap, choice) && next_segment_is_a_loss(choice) &&
            (plan->oldest == NULL || choice->node.key < plan->oldest->node.key))
            plan->oldest = choice;
    }
    count_other_files(plan, dir);
    choose_compactions(plan);
    choose_segments(plan, &heap);
    heap_free(&heap);
    return PST_OK;
}

void limit_plan_release(const struct limit_plan *plan, struct limit_choice *choice)
{
    if (choice->log != NULL)
        log_manager_release(plan->manager, choice->entry);
    choice->log = NULL;
}

void limit_plan_free(struct limit_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++)
        limit_plan_release(plan, &plan->choices[i]);
    free(plan->choices);
}

/* ---- what holds the space ---- */

struct spared_topic {
    const struct limit_choice *largest; /* of its partitions */
    int64_t bytes;
};

/* Without memory for the sums, the result has only the largest partition. */
static struct spared_topic find_largest_spared(const struct limit_plan *plan)
{
    struct spared_topic *sums = calloc(plan->count, sizeof *sums), found = {.largest = plan->choices};
    struct hashmap *by_name = sums == NULL ? NULL : hashmap_new();

    for (size_t i = 0; i < plan->count; i++) {
        const struct limit_choice *choice = &plan->choices[i];
        struct spared_topic alone = {0},
                            *sum = by_name == NULL ? &alone : hashmap_get(by_name, choice->topic);

        if (sum == NULL)
            sum = hashmap_put(by_name, choice->topic, &sums[i]) == PST_OK ? &sums[i] : &alone;
        sum->bytes += choice->spared_bytes;
        if (sum->largest == NULL || choice->spared_bytes > sum->largest->spared_bytes)
            sum->largest = choice;
        if (sum->bytes > found.bytes)
            found = *sum;
    }
    hashmap_free(by_name);
    free(sums);
    return found;
}

/* Names what the largest topic does not show: the dead letters of all topics, and what is in no topic. */
static void explain_other_space(const struct limit_plan *plan, const struct spared_topic *largest, char *to,
                                size_t room)
{
    int64_t dead_bytes = 0, other_bytes = plan->spared_bytes;
    char size[UNITS_TEXT_BYTES];

    for (const struct limit_choice *choice = plan->choices; choice < plan->choices + plan->count; choice++) {
        other_bytes -= choice->spared_bytes;
        if (strcmp(choice->bound.reason, LIMIT_DEAD_LETTERS_TEXT) == 0 &&
            !str_equal(choice->topic, largest->largest->topic))
            dead_bytes += choice->spared_bytes;
    }
    if (dead_bytes > plan->spared_bytes / 10)
        snprintf(to + strlen(to), room - strlen(to), ". Other topics hold %.20s of dead letters",
                 units_format_size(dead_bytes, size));
    if (other_bytes > plan->spared_bytes / 10)
        snprintf(to + strlen(to), room - strlen(to),
                 ". %.20s are in other log directories on the same disk, or in deleted files that a stopped "
                 "consumer or the backup still needs",
                 units_format_size(other_bytes, size));
}

void limit_plan_explain(const struct limit_plan *plan, char to[LIMIT_TEXT_BYTES])
{
    char spared[UNITS_TEXT_BYTES], limit[UNITS_TEXT_BYTES], size[UNITS_TEXT_BYTES];
    struct spared_topic topic;

    to[0] = '\0';
    if (!exceeds_limit(plan, plan->spared_bytes))
        return;
    topic = find_largest_spared(plan);
    snprintf(to, LIMIT_TEXT_BYTES, "%.300s cannot meet its limit of %.20s, because %.20s must be kept",
             log_dir_path(log_manager_dir(plan->manager, plan->dir)),
             units_format_size(plan->limit_bytes, limit), units_format_size(plan->spared_bytes, spared));
    if (topic.bytes > 0)
        snprintf(to + strlen(to), LIMIT_TEXT_BYTES - strlen(to),
                 ". The largest part is %.20s of the topic %.*s, which %s",
                 units_format_size(topic.bytes, size), STR_FORMAT(topic.largest->topic),
                 topic.largest->bound.reason);
    explain_other_space(plan, &topic, to, LIMIT_TEXT_BYTES);
}
