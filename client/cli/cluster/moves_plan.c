#include "client/cli/cluster/moves_plan.h"

#include "client/cli/cluster/cli_comparison.h"
#include "client/cli/cluster/cordon.h"
#include "client/cli/cluster/placement.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/topic_settings.h"
#include "common/bisect.h"
#include "common/minmax.h"
#include "common/text/disk_limit.h"
#include "common/text/units.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#define LISTED_MAX          50 /* partitions in a text preview */
#define COMPARISONS_MAX     4
#define COMPARISON_PAUSE_US 400000

/* The brokers that are online or have replicas, sorted by id. */
struct broker_index {
    int32_t ids[PLACEMENT_BROKERS_MAX];
    uint32_t count;
};

static uint32_t broker_position(const struct broker_index *index, int32_t id)
{
    size_t at;

    BISECT(at, index->count, index->ids[at] < id);
    return (uint32_t)at;
}

static bool index_broker(struct broker_index *index, int32_t id)
{
    uint32_t at = broker_position(index, id);

    if (at < index->count && index->ids[at] == id)
        return true;
    if (index->count == PLACEMENT_BROKERS_MAX)
        return false;
    memmove(&index->ids[at + 1], &index->ids[at], (index->count++ - at) * sizeof *index->ids);
    index->ids[at] = id;
    return true;
}

/* Returns false after printing an error. */
static bool index_brokers(const struct layout *layout, struct broker_index *index)
{
    bool fits = true;

    index->count = 0;
    for (size_t i = 0; i < layout->cluster->broker_count; i++)
        fits = fits && index_broker(index, layout->cluster->brokers[i].id);
    for (size_t i = 0; i < layout->row_count; i++)
        for (size_t k = 0; k < layout->rows[i].info->replica_count; k++)
            fits = fits && index_broker(index, layout->rows[i].info->replicas[k]);
    if (!fits)
        cli_error(layout->cli, "the cluster has more than %u brokers", PLACEMENT_BROKERS_MAX);
    return fits;
}

/* ---- planning ---- */

static bool is_leaving_broker(const struct move_goal *goal, int32_t id)
{
    return broker_ids_has(goal->leaving, id) || (goal->only.count > 0 && !broker_ids_has(goal->only, id));
}

/* Brokers without a rack share one, as in Kafka. */
static struct placement_broker *describe_plan_brokers(const struct layout *layout,
                                                      const struct broker_index *index,
                                                      const struct move_goal *goal)
{
    struct placement_broker *brokers = layout_array(layout, index->count, sizeof *brokers);
    struct str *racks = layout_array(layout, index->count, sizeof *racks);

    for (uint32_t i = 0; i < index->count; i++) {
        const struct pst_broker_info *info = layout_broker(layout, index->ids[i]);

        racks[i] = str_of(info == NULL ? NULL : info->rack);
        while (!str_equal(racks[brokers[i].rack], racks[i]))
            brokers[i].rack++;
        brokers[i].role = is_leaving_broker(goal, index->ids[i])                       ? PLACEMENT_LEAVING
                          : info == NULL || is_cordoned_broker(layout->dirs, info->id) ? PLACEMENT_CORDONED
                                                                                       : PLACEMENT_OPEN;
    }
    return brokers;
}

static struct placement_partition describe_plan_partition(const struct layout *layout,
                                                          const struct broker_index *index,
                                                          const struct move_goal *goal,
                                                          const struct layout_row *row)
{
    uint32_t count = (uint32_t)row->info->replica_count,
             *before = layout_array(layout, count, sizeof *before);
    struct placement_partition partition = {.topic = row->topic_index,
                                            .is_fixed = !row->is_selected,
                                            .before = before,
                                            .before_count = count,
                                            .after_count = count};

    for (uint32_t i = 0; i < count; i++) {
        before[i] = broker_position(index, row->info->replicas[i]);
        if (i < 32 && !broker_ids_has(layout_in_sync(row), row->info->replicas[i]))
            partition.lagging |= 1u << i;
    }
    if (row->is_selected && goal->factor > (goal->keeps_higher_factor ? count : 0))
        partition.after_count = (uint32_t)goal->factor;
    partition.after = layout_array(layout, count + partition.after_count, sizeof *partition.after);
    return partition;
}

static void want_replicas(const struct layout *layout, struct layout_row *row, struct broker_ids wanted)
{
    int32_t *adding;

    if (broker_ids_equal(wanted, layout_replicas(row)))
        return;
    adding = layout_array(layout, wanted.count, sizeof *adding);
    row->wanted = wanted;
    row->adding = (struct broker_ids){adding, 0};
    for (size_t i = 0; i < wanted.count; i++)
        if (!broker_ids_has(layout_replicas(row), wanted.at[i]))
            adding[row->adding.count++] = wanted.at[i];
}

/* Controllers of Kafka 4.4 refuse a move that keeps a replica on a cordoned broker. */
static bool has_cordoned_replica(const struct layout *layout, const struct broker_index *index,
                                 const struct placement *plan, const struct placement_partition *partition)
{
    for (uint32_t i = 0; i < partition->before_count; i++)
        if (plan->brokers[partition->before[i]].role == PLACEMENT_CORDONED &&
            layout_broker(layout, index->ids[partition->before[i]]) != NULL)
            return true;
    return false;
}

static bool run_placement(struct layout *layout, const struct move_goal *goal)
{
    struct placement plan = {.partitions = layout_array(layout, layout->row_count, sizeof *plan.partitions),
                             .partition_count = layout->row_count,
                             .topic_count = (uint32_t)layout->topics->count,
                             .rebalances = goal->rebalances};
    enum placement_result result;
    struct broker_index index;
    size_t failed;

    if (!index_brokers(layout, &index))
        return false;
    plan.brokers = describe_plan_brokers(layout, &index, goal);
    plan.broker_count = index.count;
    for (size_t i = 0; i < layout->row_count; i++) {
        plan.partitions[i] = describe_plan_partition(layout, &index, goal, &layout->rows[i]);
        plan.partitions[i].is_fixed |=
            goal->rebalances && has_cordoned_replica(layout, &index, &plan, &plan.partitions[i]);
    }
    result = placement_plan(&plan, &failed);
    if (result == PLACEMENT_NO_MEMORY)
        cli_error(layout->cli, "out of memory");
    if (result == PLACEMENT_TOO_FEW_BROKERS)
        cli_error(layout->cli,
                  "%s %d: too few brokers are available for %u replicas; add a broker, or choose a lower "
                  "replication factor",
                  layout->rows[failed].topic, layout->rows[failed].info->partition,
                  plan.partitions[failed].after_count);
    for (size_t i = 0; result == PLACEMENT_DONE && i < layout->row_count; i++) {
        int32_t *wanted = layout_array(layout, plan.partitions[i].after_count, sizeof *wanted);

        for (uint32_t k = 0; k < plan.partitions[i].after_count; k++)
            wanted[k] = index.ids[plan.partitions[i].after[k]];
        want_replicas(layout, &layout->rows[i], (struct broker_ids){wanted, plan.partitions[i].after_count});
    }
    return result == PLACEMENT_DONE;
}

/* ---- safety ---- */

static bool are_brokers_online(const struct layout *layout, struct broker_ids ids)
{
    for (size_t i = 0; i < ids.count; i++) {
        if (layout_broker(layout, ids.at[i]) == NULL) {
            cli_error(layout->cli, "broker %d is not online; penstock cluster status lists the brokers",
                      ids.at[i]);
            return false;
        }
    }
    return true;
}

/* A move can only complete if its source and all its targets are online. */
static bool can_move_complete(const struct layout *layout, const struct layout_row *row)
{
    if (row->info->leader < 0) {
        cli_error(layout->cli,
                  "%s %d has no leader to copy from; start one of its brokers, or see penstock partitions "
                  "elect --unclean",
                  row->topic, row->info->partition);
        return false;
    }
    for (size_t i = 0; i < row->wanted.count; i++) {
        if (layout_broker(layout, row->wanted.at[i]) == NULL) {
            cli_error(layout->cli,
                      "%s %d would keep a replica on broker %d, which is not online; start that broker, or "
                      "drain it",
                      row->topic, row->info->partition, row->wanted.at[i]);
            return false;
        }
    }
    return true;
}

/* Kafka lowers min.insync.replicas to the replication factor without a word. */
static bool keeps_min_in_sync(const struct layout *layout, const struct layout_row *row)
{
    int64_t minimum;

    if (!topic_settings_number(layout->cli, row->topic, "min.insync.replicas", &minimum))
        return false;
    if ((int64_t)row->wanted.count < minimum)
        cli_error(layout->cli,
                  "%s would have fewer replicas than its min.insync.replicas=%" PRId64
                  "; lower that setting first",
                  row->topic, minimum);
    return (int64_t)row->wanted.count >= minimum;
}

static bool is_plan_safe(const struct layout *layout)
{
    const struct layout_row *checked = NULL;

    for (size_t i = 0; i < layout->row_count; i++) {
        const struct layout_row *row = &layout->rows[i];

        if (row->wanted.count == 0)
            continue;
        if (!can_move_complete(layout, row))
            return false;
        if (row->wanted.count >= row->info->replica_count ||
            (checked != NULL && checked->topic_index == row->topic_index))
            continue;
        if (!keeps_min_in_sync(layout, row))
            return false;
        checked = row;
    }
    return true;
}

/* Returns whether the plan gives this wanted replica more say over the records than it has now: it is new,
 * or it becomes the preferred leader, or it may take over from a leader that leaves. */
static bool gains_from_move(const struct layout_row *row, size_t index)
{
    int32_t id = row->wanted.at[index];

    return id != row->info->leader &&
           (broker_ids_has(row->adding, id) || (index == 0 && id != row->info->replicas[0]) ||
            !broker_ids_has(row->wanted, row->info->leader));
}

/* Compares with the leader, because the leader's settings decide what consumers can read today.  Sets *ret
 * to the first difference that is certain, or else to the first one that is unknown. */
static void compare_move_targets(const struct layout *layout, struct broker_comparison *comparison,
                                 compare_brokers_fn compare, struct broker_difference *ret)
{
    struct broker_difference difference;

    ret->kind = DIFFERENCE_NONE;
    for (const struct layout_row *row = layout->rows; row < layout->rows + layout->row_count; row++) {
        for (size_t i = 0; i < row->wanted.count && ret->kind <= DIFFERENCE_UNKNOWN; i++) {
            if (!gains_from_move(row, i))
                continue;
            compare(comparison, row->topic_index, row->info->leader, row->wanted.at[i], &difference);
            if (difference.kind > ret->kind)
                *ret = difference;
        }
    }
}

/* Returns false if the difference stops the moves. */
static bool report_move_difference(const struct cli *cli, const struct broker_difference *difference,
                                   bool is_forced)
{
    if (difference->kind == DIFFERENCE_NONE)
        return true;
    if (difference->kind != DIFFERENCE_UNKNOWN)
        cli_error(cli, "nothing is moved: %s", difference->text);
    else if (is_forced)
        cli_error(cli, "warning: not checked: %s", difference->text);
    else
        cli_error(cli,
                  "nothing is moved: cannot check %s; get the missing permission, or compare the brokers' "
                  "files yourself and add --force",
                  difference->text);
    return difference->kind == DIFFERENCE_UNKNOWN && is_forced;
}

/* Brokers learn of a new topic or setting at slightly different times, so such a difference counts only if it
 * lasts. */
static bool keeps_records_and_access(const struct layout *layout, bool is_forced)
{
    struct broker_difference access, cleanup;
    bool keeps_access;

    for (int attempt = 1;; attempt++) {
        struct cli_comparison asking = {.cli = layout->cli, .timeout_ms = CLI_TIMEOUT_MS};
        struct broker_comparison *comparison = cli_comparison_begin(&asking, layout->cluster, layout->topics);

        compare_move_targets(layout, comparison, compare_broker_access, &access);
        compare_move_targets(layout, comparison, compare_broker_cleanup, &cleanup);
        cli_comparison_end(&asking);
        if (access.kind > DIFFERENCE_UNKNOWN || cleanup.kind <= DIFFERENCE_UNKNOWN ||
            attempt == COMPARISONS_MAX)
            break;
        usleep(COMPARISON_PAUSE_US);
    }
    keeps_access = report_move_difference(layout->cli, &access, is_forced);
    return access.kind != DIFFERENCE_SILENT && report_move_difference(layout->cli, &cleanup, is_forced) &&
           keeps_access;
}

static void note_cordoned_brokers(const struct layout *layout, const struct move_goal *goal)
{
    for (size_t i = 0; i < layout->cluster->broker_count; i++) {
        int32_t id = layout->cluster->brokers[i].id;
        bool is_wanted =
            goal->exactly.count > 0 ? broker_ids_has(goal->exactly, id) : !is_leaving_broker(goal, id);

        if (is_wanted && is_cordoned_broker(layout->dirs, id))
            cli_error(
                layout->cli,
                "note: broker %d has no directory for new replicas; if you have drained or cordoned it, "
                "`penstock cluster drain %d --undo --execute` ends that",
                id, id);
    }
}

bool moves_plan(struct layout *layout, const struct move_goal *goal)
{
    if (layout->moving->count > 0) {
        cli_error(layout->cli,
                  "partitions are being moved already (%zu); run penstock partitions wait, or penstock "
                  "partitions cancel",
                  layout->moving->count);
        return false;
    }
    if (goal->leaving.count > 0 && !layout_check_complete(layout))
        return false;
    if (!are_brokers_online(layout, goal->only) || !are_brokers_online(layout, goal->exactly))
        return false;
    note_cordoned_brokers(layout, goal);
    for (size_t i = 0; goal->exactly.count > 0 && i < layout->row_count; i++)
        if (layout->rows[i].is_selected)
            want_replicas(layout, &layout->rows[i], goal->exactly);
    return (goal->exactly.count > 0 || run_placement(layout, goal)) && is_plan_safe(layout) &&
           keeps_records_and_access(layout, goal->is_forced);
}

/* ---- the preview ---- */

struct broker_change {
    int64_t replicas[2], leaders[2]; /* before and after; leaders are preferred leaders */
    int64_t incoming_bytes;
};

static void count_broker_changes(const struct layout_row *row, const struct broker_index *index,
                                 struct broker_change *changes)
{
    const struct broker_ids sides[2] = {layout_replicas(row),
                                        row->wanted.count > 0 ? row->wanted : layout_replicas(row)};

    for (int side = 0; side < 2; side++) {
        for (size_t i = 0; i < sides[side].count; i++) {
            struct broker_change *change = &changes[broker_position(index, sides[side].at[i])];

            change->replicas[side]++;
            change->leaders[side] += i == 0;
        }
    }
    for (size_t i = 0; row->bytes > 0 && i < row->adding.count; i++)
        changes[broker_position(index, row->adding.at[i])].incoming_bytes += row->bytes;
}

static void print_planned_move(const struct cli *cli, const struct layout_row *row)
{
    char size[UNITS_TEXT_BYTES];

    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", str_of(row->topic));
        json_put_number(json, "partition", row->info->partition);
        broker_ids_put(json, "from", layout_replicas(row));
        broker_ids_put(json, "to", row->wanted);
        json_put_known(json, "bytes", row->bytes);
        json_line_end(stdout);
        return;
    }
    cli_printf(stdout, "%s %d  ", row->topic, row->info->partition);
    broker_ids_print(layout_replicas(row));
    printf(" -> ");
    broker_ids_print(row->wanted);
    printf("  %s\n", row->adding.count == 0 ? "no copy"
                     : row->bytes < 0       ? "size unknown"
                                            : units_format_size(row->bytes, size));
}

static void print_broker_change(const struct cli *cli, int32_t id, const struct broker_change *change)
{
    char size[UNITS_TEXT_BYTES];

    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_number(json, "broker", id);
        json_put_number(json, "replicas_before", change->replicas[0]);
        json_put_number(json, "replicas_after", change->replicas[1]);
        json_put_number(json, "leaders_before", change->leaders[0]);
        json_put_number(json, "leaders_after", change->leaders[1]);
        json_line_end(stdout);
        return;
    }
    printf("broker %d  replicas %" PRId64 " -> %" PRId64 "  preferred leaders %" PRId64 " -> %" PRId64, id,
           change->replicas[0], change->replicas[1], change->leaders[0], change->leaders[1]);
    printf("%s%s\n", change->incoming_bytes > 0 ? "  receives " : "",
           change->incoming_bytes > 0 ? units_format_size(change->incoming_bytes, size) : "");
}

/* Replicas that fit only beside the spared records push out others, which the plan then says.  Also true
 * without a limit. */
static bool fits_disk_limit(const struct layout *layout, int32_t broker, int64_t bytes)
{
    char wanted[UNITS_TEXT_BYTES], room[UNITS_TEXT_BYTES];
    int64_t room_bytes = 0, unused_bytes = 0;
    bool has_limit = false;

    for (size_t i = 0; layout->dirs != NULL && i < layout->dirs->count; i++) {
        const struct pst_log_dir *dir = &layout->dirs->dirs[i];
        const struct pst_dir_limit_use *use = &layout->dirs->limit_uses[i];
        int64_t limit_bytes = layout->dirs->limits[i].limit_bytes, record_bytes = 0;

        if (dir->broker != broker || dir->code != 0 || limit_bytes <= 0)
            continue;
        for (size_t k = 0; k < dir->replica_count; k++)
            record_bytes += dir->replicas[k].size_bytes;
        has_limit = true;
        unused_bytes += max_i64(limit_bytes - max_i64(use->used_bytes, record_bytes), 0);
        room_bytes += max_i64(limit_bytes - (use->used_bytes > 0 ? use->spared_bytes : record_bytes), 0);
    }
    if (!has_limit || bytes <= unused_bytes)
        return true;
    if (bytes <= room_bytes) {
        cli_error(
            layout->cli,
            "warning: to stay under its disk limit, broker %d would delete about %s of its oldest records, "
            "which can include those that it receives",
            broker, units_format_size(bytes - unused_bytes, wanted));
        return true;
    }
    cli_error(
        layout->cli,
        "broker %d would receive %s, but has only %s left under its disk limit, beside the records that "
        "must stay; raise " DISK_LIMIT_KEY ", delete records, or move fewer partitions",
        broker, units_format_size(bytes, wanted), units_format_size(room_bytes, room));
    return false;
}

/* Also true if the free space is unknown. */
static bool has_room_for(const struct layout *layout, int32_t broker, int64_t bytes)
{
    char wanted[UNITS_TEXT_BYTES], free_text[UNITS_TEXT_BYTES];
    int64_t free_bytes = -1;

    for (size_t i = 0; layout->dirs != NULL && i < layout->dirs->count; i++)
        if (layout->dirs->dirs[i].broker == broker && layout->dirs->dirs[i].usable_bytes >= 0)
            free_bytes = (free_bytes < 0 ? 0 : free_bytes) + layout->dirs->dirs[i].usable_bytes;
    if (free_bytes < 0 || bytes <= free_bytes)
        return fits_disk_limit(layout, broker, bytes);
    cli_error(layout->cli,
              "broker %d would receive %s, but has only %s free; free some space, or move fewer partitions",
              broker, units_format_size(bytes, wanted), units_format_size(free_bytes, free_text));
    return false;
}

static void print_plan_total(const struct cli *cli, int64_t partitions, int64_t copies, int64_t bytes)
{
    char size[UNITS_TEXT_BYTES];

    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_number(json, "planned", partitions);
        json_put_number(json, "copies", copies);
        json_put_known(json, "bytes", bytes);
        json_line_end(stdout);
    } else if (partitions == 0) {
        puts("no replica needs to move");
    } else {
        printf("partitions to change: %" PRId64 "; replicas to copy: %" PRId64 " (%s)\n", partitions, copies,
               bytes < 0 ? "size unknown" : units_format_size(bytes, size));
    }
}

bool moves_preview(const struct layout *layout)
{
    const struct cli *cli = layout->cli;
    int64_t partitions = 0, copies = 0, bytes = 0;
    struct broker_change *changes;
    struct broker_index index;
    bool is_size_known = true, fits = true;

    if (!index_brokers(layout, &index))
        return false;
    changes = layout_array(layout, index.count, sizeof *changes);
    for (size_t i = 0; i < layout->row_count; i++) {
        const struct layout_row *row = &layout->rows[i];

        count_broker_changes(row, &index, changes);
        copies += (int64_t)row->adding.count;
        is_size_known &= row->adding.count == 0 || row->bytes >= 0;
        if (row->wanted.count > 0 && (++partitions <= LISTED_MAX || cli->json))
            print_planned_move(cli, row);
    }
    if (partitions > LISTED_MAX && !cli->json)
        printf("and %" PRId64 " more, which -J lists\n", partitions - LISTED_MAX);
    for (uint32_t i = 0; partitions > 0 && i < index.count; i++) {
        print_broker_change(cli, index.ids[i], &changes[i]);
        bytes += changes[i].incoming_bytes;
        fits &= has_room_for(layout, index.ids[i], changes[i].incoming_bytes);
    }
    print_plan_total(cli, partitions, copies, is_size_known ? bytes : -1);
    return fits;
}
