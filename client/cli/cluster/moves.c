#include "client/cli/cluster/moves.h"

#include "client/cli/cluster/cordon.h"
#include "client/cli/cluster/leaderless.h"
#include "client/cli/cluster/moves_throttle.h"
#include "client/cli/core/interrupt.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/core/table.h"
#include "common/text/units.h"
#include "protocol/error_codes.h"
#include "protocol/error_texts.h"

#include <inttypes.h>
#include <signal.h>
#include <unistd.h>

#define POLL_MIN_US      100000
#define POLL_MAX_US      2000000  /* unless a poll itself takes long */
#define PROGRESS_LINE_US 10000000 /* between lines of progress that do not go to a terminal */
#define CORDON_TRIES_MAX 50
#define REPORTED_MAX     10u /* refused partitions that are named */

static volatile sig_atomic_t stop_signal;

static void on_move_interrupt(int signal_number)
{
    if (stop_signal == signal_number)
        interrupt_die(signal_number);
    stop_signal = signal_number;
}

/* The first signal ends the wait, and the second ends the program. */
static void catch_move_interrupts(void)
{
    struct sigaction action = {.sa_handler = on_move_interrupt, .sa_flags = SA_RESTART};

    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

static void pause_unless_stopped(int64_t us)
{
    for (; us > 0 && stop_signal == 0; us -= POLL_MIN_US)
        usleep(POLL_MIN_US);
}

/* Prints "moved 3 partitions" or {"outcome":"moved","partitions":3}. */
static void print_move_outcome(const struct cli *cli, const char *outcome, const char *words, size_t count)
{
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "outcome", str_of(outcome));
        json_put_number(json, "partitions", (int64_t)count);
        json_line_end(stdout);
    } else {
        printf("%s %zu partition%s\n", words, count, count == 1 ? "" : "s");
    }
}

static void report_refused_partition(const struct cli *cli, const char *topic, int32_t partition,
                                     const struct pst_outcome *outcome, size_t *refused)
{
    if (++*refused <= REPORTED_MAX)
        cli_report_code(cli, outcome->code, outcome->text, "%s %d", topic, partition);
    else if (*refused == REPORTED_MAX + 1)
        cli_error(cli, "more partitions were refused");
}

/* ---- progress ---- */

/* Returns -1 if a size is unknown. */
static int64_t row_bytes_left(const struct layout_row *row)
{
    int64_t left = row->bytes * (int64_t)row->adding.count - row->added_bytes;

    return row->adding.count > 0 && row->bytes < 0 ? -1 : left < 0 ? 0 : left;
}

static void print_move_progress(const struct layout *layout, bool in_place)
{
    char size[UNITS_TEXT_BYTES];
    int64_t left = 0;

    for (size_t i = 0; i < layout->row_count && left >= 0; i++)
        left = row_bytes_left(&layout->rows[i]) < 0 ? -1 : left + row_bytes_left(&layout->rows[i]);
    if (layout->cli->json) {
        struct buf *json = json_line_begin();

        json_put_number(json, "moving", (int64_t)layout->moving->count);
        json_put_known(json, "bytes_left", left);
        json_line_end(stdout);
    } else {
        fprintf(in_place ? stderr : stdout, "%spartitions moving: %zu; left to copy: %s%s",
                in_place ? "\r\033[K" : "", layout->moving->count,
                left < 0 ? "unknown" : units_format_size(left, size), in_place ? "" : "\n");
    }
    fflush(stdout);
}

/* Returns true once no partition is moving, and false after an error or a signal. */
static bool await_moves(struct cli *cli)
{
    bool in_place = !cli->json && !cli->quiet && isatty(STDERR_FILENO) == 1, is_loaded = true,
         is_done = false;
    int64_t first_us = cli_now_us(), next_line_us = 0;

    while (is_loaded && !is_done && stop_signal == 0) {
        int64_t started_us = cli_now_us(), pause_us = POLL_MIN_US + (started_us - first_us) / 10;
        struct layout now;

        is_loaded = layout_load(&now, cli, NULL, 0, cli->quiet ? LAYOUT_MOVES : LAYOUT_MOVES | LAYOUT_SIZES);
        is_done = is_loaded && now.moving->count == 0;
        if (is_loaded && !is_done && !cli->quiet && (in_place || started_us >= next_line_us)) {
            print_move_progress(&now, in_place);
            next_line_us = started_us + PROGRESS_LINE_US;
        }
        layout_free(&now);
        if (is_loaded && !is_done)
            pause_unless_stopped((pause_us < POLL_MAX_US ? pause_us : POLL_MAX_US) +
                                 (cli_now_us() - started_us));
    }
    if (in_place)
        fputs("\r\033[K", stderr);
    return is_done;
}

/* Brokers show a change some time after the controllers have made it.  Loads the layout into *now until
 * `is_shown` holds for each selected row of `layout` that still exists.  Returns false after printing an
 * error.  The caller frees *now in both cases. */
static bool await_shown(const struct layout *layout, struct layout *now, const char *problem,
                        bool (*is_shown)(const struct layout_row *old, const struct layout_row *now))
{
    int64_t deadline_us = cli_now_us() + CLI_TIMEOUT_MS * INT64_C(1000);

    while (layout_load(now, layout->cli, NULL, 0, 0)) {
        const struct layout_row *lacking = NULL;

        for (size_t i = 0; i < layout->row_count && lacking == NULL; i++) {
            const struct layout_row *old = &layout->rows[i];
            struct layout_row *row =
                old->is_selected ? layout_find(now, old->topic, old->info->partition) : NULL;

            if (row != NULL && !is_shown(old, row))
                lacking = old;
            if (row != NULL)
                row->is_selected = true;
        }
        if (lacking == NULL)
            return true;
        if (cli_now_us() > deadline_us || stop_signal != 0) {
            cli_error(layout->cli, "%s %d %s", lacking->topic, lacking->info->partition, problem);
            return false;
        }
        layout_free(now);
        usleep(POLL_MIN_US);
    }
    return false;
}

/* ---- elections ---- */

static bool needs_election(const struct layout_row *row, bool unclean)
{
    const struct pst_partition_info *info = row->info;

    if (!row->is_selected || info->replica_count == 0)
        return false;
    return unclean ? info->leader < 0
                   : info->leader >= 0 && info->leader != info->replicas[0] &&
                         broker_ids_has(layout_in_sync(row), info->replicas[0]);
}

static bool has_new_leader(const struct layout_row *old, const struct layout_row *now)
{
    return now->info->leader != old->info->leader;
}

/* Narrows the selection to the partitions that need an election, and returns their number. */
static size_t select_elections(struct layout *layout, bool unclean)
{
    size_t count = 0;

    for (size_t i = 0; i < layout->row_count; i++) {
        layout->rows[i].is_selected = needs_election(&layout->rows[i], unclean);
        count += layout->rows[i].is_selected;
    }
    return count;
}

static bool run_elections(struct layout *layout, bool unclean)
{
    size_t count = select_elections(layout, unclean), at = 0, refused = 0, elected = 0;
    struct pst_election *elections = layout_array(layout, count, sizeof *elections);
    struct layout now = {0};
    struct pst_error error;
    bool is_done;

    if (count == 0)
        return true;
    for (size_t i = 0; i < layout->row_count; i++)
        if (layout->rows[i].is_selected)
            elections[at++] = (struct pst_election){layout->rows[i].topic, layout->rows[i].info->partition};
    if (pst_elect_leaders(layout->cli->client, elections, count, unclean, CLI_TIMEOUT_MS + (int64_t)count,
                          &error) != 0) {
        cli_report_error(layout->cli, "elect", &error);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (elections[i].outcome.code == 0)
            elected++;
        else if (elections[i].outcome.code != KAFKA_ELECTION_NOT_NEEDED)
            report_refused_partition(layout->cli, elections[i].topic, elections[i].partition,
                                     &elections[i].outcome, &refused);
    }
    is_done = refused == 0 &&
              await_shown(layout, &now, unclean ? "still has no leader" : "still has its old leader",
                          has_new_leader);
    layout_free(&now);
    print_move_outcome(layout->cli, "elected", "elected the leaders of", elected);
    return is_done;
}

static void print_planned_election(const struct cli *cli, const struct layout_row *row)
{
    if (cli->json) {
        struct buf *json = json_line_begin();

        json_put_text(json, "topic", str_of(row->topic));
        json_put_number(json, "partition", row->info->partition);
        json_put_known(json, "leader", row->info->leader);
        json_put_known(json, "new_leader", row->info->replicas[0]);
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%s %d  leader %d -> %d\n", row->topic, row->info->partition, row->info->leader,
                   row->info->replicas[0]);
    }
}

/* Returns false after printing an error if a forced election could take a worse replica than the best. */
static bool show_leaderless(struct layout *layout, bool unclean, struct leaderless_counts *counts)
{
    if (!unclean && layout->cli->json)
        return true;
    *counts = leaderless_print(layout);
    if (!unclean && counts->all > counts->without_candidate)
        puts("A partition without a leader waits for its absent replicas.  Start their brokers, or add "
             "--unclean.");
    if (!unclean || counts->incomparable == 0)
        return true;
    cli_error(layout->cli,
              "a replica whose log is unknown could be elected; upgrade or stop its broker, so that the best "
              "of the others leads, or stop the others' brokers, so that it leads");
    return false;
}

int moves_elect(const struct move_request *request, bool unclean)
{
    struct cli *cli = request->cli;
    struct layout layout = {0};
    struct leaderless_counts counts = {0};
    bool is_done = cli_connect(cli) && layout_load(&layout, cli, NULL, 0, 0) &&
                   layout_select(&layout, request->words, request->word_count);

    is_done = is_done && show_leaderless(&layout, unclean, &counts);
    if (is_done && select_elections(&layout, unclean) > 0) {
        for (size_t i = 0; i < layout.row_count && !unclean; i++)
            if (layout.rows[i].is_selected)
                print_planned_election(cli, &layout.rows[i]);
        is_done = !cli_executes(cli, request->execute) || run_elections(&layout, unclean);
    } else if (is_done && !cli->json && counts.without_candidate == 0) {
        puts(unclean ? "every partition that this user may describe has a leader"
                     : "every preferred leader that is in sync leads already");
    }
    if (counts.without_candidate > 0) {
        cli_error(cli,
                  "no election can help %zu of these partitions: start their brokers, or, if a broker cannot "
                  "use its log, stop it and run `penstock recover DIR`",
                  counts.without_candidate);
        is_done &= !(unclean && request->execute);
    }
    layout_free(&layout);
    return is_done ? CLI_OK : CLI_FAILED;
}

/* ---- starting and cancelling ---- */

/* The controllers learn of a cordon's end only from the broker's next heartbeat, so they can refuse a broker
 * that already shows none.  Repeating a move that they have accepted changes nothing. */
static pst_err_t request_moves(const struct cli *cli, struct pst_partition_move *moves, size_t count,
                               struct pst_error *error)
{
    for (int attempt = 1;; attempt++) {
        pst_err_t code =
            pst_alter_reassignments(cli->client, moves, count, CLI_TIMEOUT_MS + (int64_t)count, error);
        bool is_cordoned = false;

        for (size_t i = 0; code == 0 && i < count; i++)
            is_cordoned |= moves[i].outcome.code == KAFKA_INVALID_REPLICA_ASSIGNMENT &&
                           strstr(moves[i].outcome.text, CORDONED_TEXT) != NULL;
        if (!is_cordoned || attempt == CORDON_TRIES_MAX || stop_signal != 0)
            return code;
        usleep(POLL_MIN_US);
    }
}

/* Starts the planned moves, or cancels the moves of the selected rows.  *ret_count is how many the
 * controllers accepted.  A row that they refuse is no longer selected.  Returns false after printing an
 * error. */
static bool alter_moves(struct layout *layout, bool cancels, size_t *ret_count)
{
    struct pst_partition_move *moves;
    size_t count = 0, refused = 0;
    struct pst_error error;

    *ret_count = 0;
    for (size_t i = 0; i < layout->row_count; i++)
        count += layout->rows[i].is_selected;
    moves = layout_array(layout, count, sizeof *moves);
    count = 0;
    for (size_t i = 0; i < layout->row_count; i++) {
        const struct layout_row *row = &layout->rows[i];

        if (row->is_selected && (cancels || row->wanted.count > 0))
            moves[count++] = (struct pst_partition_move){row->topic, row->info->partition,
                                                         cancels ? NULL : row->wanted.at, row->wanted.count};
    }
    if (request_moves(layout->cli, moves, count, &error) != 0) {
        cli_report_error(layout->cli, cancels ? "cancel" : "move", &error);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        *ret_count += moves[i].outcome.code == 0;
        if (moves[i].outcome.code == 0 || moves[i].outcome.code == KAFKA_NO_REASSIGNMENT_IN_PROGRESS)
            continue;
        report_refused_partition(layout->cli, moves[i].topic, moves[i].partition, &moves[i].outcome,
                                 &refused);
        layout_find(layout, moves[i].topic, moves[i].partition)->is_selected = false;
    }
    return refused == 0;
}

static void report_moves_continue(const struct cli *cli)
{
    cli_error(cli, "moves that have begun continue; penstock partitions wait follows them and then removes "
                   "any throttle");
}

/* Removes the throttle unless partitions are still moving.  Returns false after printing an error. */
static bool end_throttle(const struct layout *layout, enum throttle_evidence evidence)
{
    const struct pst_reassignments *moving = NULL;
    struct pst_error error;
    bool is_ended = pst_list_reassignments(layout->cli->client, CLI_TIMEOUT_MS, &moving, &error) == 0;

    if (!is_ended)
        cli_report_error(layout->cli, "reassignments", &error);
    else if (moving->count == 0)
        is_ended = moves_throttle_remove(layout, evidence);
    if (!is_ended || moving->count > 0)
        report_moves_continue(layout->cli);
    pst_result_free(moving);
    return is_ended;
}

static bool cancel_selected_moves(struct layout *layout, enum throttle_evidence evidence)
{
    size_t count;
    bool is_cancelled = alter_moves(layout, true, &count);

    print_move_outcome(layout->cli, "cancelled", "cancelled the moves of", count);
    return end_throttle(layout, evidence) && is_cancelled;
}

static bool has_wanted_replicas(const struct layout_row *old, const struct layout_row *now)
{
    return old->wanted.count == 0 || broker_ids_equal(old->wanted, layout_replicas(now));
}

static bool execute_plan(struct layout *layout, int64_t throttle_bytes)
{
    struct layout now = {0};
    bool is_throttled = false, is_done, is_shown;
    enum throttle_evidence evidence;
    size_t count = 0;

    for (size_t i = 0; i < layout->row_count; i++)
        is_throttled |= throttle_bytes > 0 && layout->rows[i].adding.count > 0;
    evidence = is_throttled ? THROTTLE_WAS_SET : THROTTLE_LISTED;
    fflush(stdout);
    catch_move_interrupts();
    if (!is_throttled && !moves_throttle_remove(layout, evidence))
        return false;
    if ((is_throttled && !moves_throttle_set(layout, throttle_bytes)) || stop_signal != 0) {
        (void)moves_throttle_remove(layout, evidence);
        cli_error(layout->cli, "no partition was moved");
        return false;
    }
    is_done = alter_moves(layout, false, &count);
    if (!await_moves(layout->cli)) {
        for (size_t i = 0; i < layout->row_count; i++)
            layout->rows[i].is_selected &= layout->rows[i].wanted.count > 0;
        if (stop_signal != 0)
            (void)cancel_selected_moves(layout, evidence);
        else
            report_moves_continue(layout->cli);
        return false;
    }
    is_done &= !is_throttled || end_throttle(layout, evidence);
    if (!is_done && count == 0)
        return false;
    is_shown =
        await_shown(layout, &now, "does not have the planned replicas; its move was cancelled or replaced",
                    has_wanted_replicas);
    if (is_shown && count > 0)
        print_move_outcome(layout->cli, "moved", "moved", count);
    is_done &= is_shown && run_elections(&now, false);
    layout_free(&now);
    return is_done;
}

/* ---- commands ---- */

/* Dies from a signal that was caught, so that a shell script stops too. */
static int end_move_command(struct layout *layout, bool is_done)
{
    layout_free(layout);
    if (stop_signal != 0) {
        fflush(stdout);
        interrupt_die(stop_signal);
    }
    return is_done ? CLI_OK : CLI_FAILED;
}

/* Plans the moves of the selected rows and prints them.  Afterwards, the rows that need a move or an election
 * are selected.  Returns false after printing an error. */
static bool show_plan(struct layout *layout, const struct move_goal *goal, bool *ret_has_work)
{
    *ret_has_work = false;
    if (!moves_plan(layout, goal) || !moves_preview(layout))
        return false;
    for (size_t i = 0; i < layout->row_count; i++) {
        struct layout_row *row = &layout->rows[i];

        if (row->wanted.count == 0 && goal->rebalances && needs_election(row, false))
            print_planned_election(layout->cli, row);
        else
            row->is_selected = row->wanted.count > 0;
        *ret_has_work |= row->is_selected;
    }
    return true;
}

/* Moves the partitions that were created on the leaving brokers after `old` was loaded. */
static bool drain_new_partitions(const struct layout *old, const struct move_request *request,
                                 const struct move_goal *goal)
{
    struct layout now;
    bool is_done = layout_load(&now, old->cli, NULL, 0, LAYOUT_MOVES | LAYOUT_SIZES), has_work = false;

    for (size_t i = 0; i < now.row_count; i++) {
        struct layout_row *row = &now.rows[i];

        if (layout_find(old, row->topic, row->info->partition) != NULL)
            continue;
        for (size_t k = 0; k < goal->leaving.count; k++)
            row->is_selected |= broker_ids_has(layout_replicas(row), goal->leaving.at[k]);
        has_work |= row->is_selected;
    }
    if (is_done && has_work)
        is_done = show_plan(&now, goal, &has_work) && execute_plan(&now, request->throttle_bytes);
    layout_free(&now);
    return is_done;
}

int moves_run(const struct move_request *request, const struct move_goal *goal)
{
    struct cli *cli = request->cli;
    struct layout layout = {0};
    struct broker_ids cordoned;
    bool has_work, is_done;

    if (!cli_connect(cli) || !layout_load(&layout, cli, NULL, 0, LAYOUT_MOVES | LAYOUT_SIZES) ||
        !layout_select(&layout, request->words, request->word_count))
        return end_move_command(&layout, false);
    if (!show_plan(&layout, goal, &has_work))
        return end_move_command(&layout, false);
    if (has_work ? !cli_executes(cli, request->execute) : !request->execute)
        return end_move_command(&layout, true);
    cordoned = cordon_brokers(&layout, goal->leaving);
    if (has_work)
        is_done = execute_plan(&layout, request->throttle_bytes);
    else /* an earlier run may have ended before it removed its throttle */
        is_done = moves_throttle_remove(&layout, THROTTLE_LISTED);
    if (is_done && goal->leaving.count > 0)
        is_done = drain_new_partitions(&layout, request, goal);
    if (stop_signal != 0 && !is_done)
        (void)uncordon_brokers(&layout, cordoned, true);
    return end_move_command(&layout, is_done);
}

static void print_moving_rows(const struct layout *layout, bool only_selected)
{
    table_begin(layout->cli, "TOPIC:topic,>PARTITION:partition,REPLICAS,ADDING,>LEFT TO COPY:bytes_left");
    for (const struct layout_row *row = layout->rows; row < layout->rows + layout->row_count; row++) {
        if (!row->is_moving || (only_selected && !row->is_selected))
            continue;
        table_text(row->topic);
        table_number(row->info->partition);
        broker_ids_add_cell(layout_replicas(row));
        broker_ids_put(table_json(), "replicas", layout_replicas(row));
        broker_ids_add_cell(row->adding);
        broker_ids_put(table_json(), "adding", row->adding);
        table_size(row_bytes_left(row));
        table_end_row();
    }
    table_end();
}

int moves_status(struct cli *cli)
{
    struct layout layout = {0};
    size_t throttled;

    if (!cli_connect(cli) || !layout_load(&layout, cli, NULL, 0, LAYOUT_MOVES | LAYOUT_SIZES) ||
        !moves_throttle_count_topics(&layout, &throttled))
        return end_move_command(&layout, false);
    print_moving_rows(&layout, false);
    print_move_progress(&layout, false);
    if (cli->json) {
        json_put_number(json_line_begin(), "throttled_topics", (int64_t)throttled);
        json_line_end(stdout);
    } else if (throttled > 0) {
        printf("throttled topics: %zu; penstock partitions wait removes the throttle once nothing moves\n",
               throttled);
    }
    return end_move_command(&layout, true);
}

int moves_wait(const struct move_request *request)
{
    struct cli *cli = request->cli;
    struct layout layout = {0};
    bool is_throttled;

    if (!cli_connect(cli) || !layout_load(&layout, cli, NULL, 0, LAYOUT_MOVES))
        return end_move_command(&layout, false);
    if (cli->dry_run) {
        cli_print_preview(cli, "remove the throttle after the", "cluster", "moves",
                          (int64_t)layout.moving->count, "partitions");
        return end_move_command(&layout, true);
    }
    is_throttled = request->throttle_bytes > 0 && layout.moving->count > 0;
    catch_move_interrupts();
    if ((is_throttled && !moves_throttle_set(&layout, request->throttle_bytes)) || !await_moves(cli)) {
        report_moves_continue(cli);
        return end_move_command(&layout, false);
    }
    print_move_outcome(cli, "ended", "waited for", layout.moving->count);
    return end_move_command(&layout, end_throttle(&layout, is_throttled ? THROTTLE_WAS_SET : THROTTLE_LEFT));
}

int moves_cancel(const struct move_request *request)
{
    struct cli *cli = request->cli;
    struct layout layout = {0};

    if (!cli_connect(cli) || !layout_load(&layout, cli, NULL, 0, LAYOUT_MOVES | LAYOUT_SIZES) ||
        !layout_select(&layout, request->words, request->word_count))
        return end_move_command(&layout, false);
    for (size_t i = 0; i < layout.row_count; i++)
        layout.rows[i].is_selected &= layout.rows[i].is_moving;
    print_moving_rows(&layout, true);
    return end_move_command(&layout, !cli_executes(cli, request->execute) ||
                                         cancel_selected_moves(&layout, THROTTLE_LEFT));
}
