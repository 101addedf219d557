/* penstock mirror promote: makes copies writable.
 *
 * The command keeps no state of its own. In each turn it reads every topic's stage from the cluster, and
 * takes the next step, so a second run goes on where the first has ended. */
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "client/cli/mirror/carried_settings.h"
#include "client/cli/mirror/inherited_settings.h"
#include "client/cli/mirror/mirror_command.h"
#include "client/cli/mirror/only_here.h"
#include "client/cli/mirror/promote_waits.h"
#include "client/cli/ops/cli_plans.h"

#include <inttypes.h>

#define TURN_PAUSE_US   200000
#define WAIT_REPEAT_US  10000000 /* a wait is printed again after this time */
#define FIRST_LOOK_US   3000000  /* the plan waits this long at most for the source's groups and topics */
#define SECOND_LOOK_US  30000000 /* likewise, for a run that finishes an interrupted one */
#define IDLE_DEFAULT_MS 5000

typedef struct describe_log_dirs_response_mirror_partition partition_row;

struct promotion {
    const struct mirror_command *command;
    const struct cli *cli;
    struct mirror_view view;
    struct mirror_view before;  /* the last complete view before `view` */
    struct mirror_view at_cut;  /* the view on which this run has first set `promoting`; may be empty */
    struct promote_waits waits; /* of this turn */
    int64_t began_us;
    int64_t settled_us; /* since when the copies are complete and unchanged; 0: they are not */
    int64_t printed_us[WAIT_CAUSES];
    bool has_seen_source; /* this run is not forced, and the source has shown its settings since it began */
    bool has_shown_plan;
    bool has_shown_result;
};

/* Returns how many topics are in the stage. */
static size_t choose_stage(struct mirror_view *view, enum mirror_stage stage)
{
    size_t count = 0;

    for (size_t i = 0; i < view->topic_count; i++) {
        view->topics[i].is_chosen = view->topics[i].setting.stage == stage;
        count += view->topics[i].is_chosen;
    }
    return count;
}

/* ---- output ---- */

static void print_waits(struct promotion *promotion)
{
    int64_t now_us = cli_now_us();

    for (enum wait_cause cause = 0; cause < WAIT_CAUSES && !promotion->cli->quiet; cause++) {
        size_t count = promotion->waits.by_cause[cause].count;
        const char *text = promotion->waits.by_cause[cause].text;

        if (count == 0 ||
            (promotion->printed_us[cause] != 0 && now_us - promotion->printed_us[cause] < WAIT_REPEAT_US))
            continue;
        promotion->printed_us[cause] = now_us;
        if (promotion->cli->json) {
            struct buf *json = json_line_begin();

            json_put_text(json, "waiting", str_of(wait_cause_name(cause)));
            json_put_number(json, "count", (int64_t)count);
            json_put_text(json, "text", str_of(text));
            json_line_end(stdout);
        } else if (count == 1) {
            cli_printf(stdout, "waiting: %s\n", text);
        } else {
            cli_printf(stdout, "waiting: %s (and %zu more like it)\n", text, count - 1);
        }
    }
    fflush(stdout);
}

/* `last` is the partition before the cut, and `ready` the partition after it. Either may be NULL. */
static void print_cut_json(struct str topic, int32_t index, const partition_row *last,
                           const partition_row *ready)
{
    struct buf *json = json_line_begin();
    const partition_row *now = ready != NULL ? ready : last;

    json_put_text(json, "topic", topic);
    json_put_number(json, "partition", index);
    json_put_bool(json, "is_cut", ready != NULL);
    json_put_known(json, "cut_offset",
                   ready != NULL ? ready->cut_offset
                   : now != NULL ? now->end_offset
                                 : -1);
    json_put_known(json, "source_offset", last != NULL ? last->source_high_watermark : -1);
    json_put_known(json, "source_age_ms", last != NULL ? last->source_age_ms : -1);
    json_put_known(json, "aborted",
                   ready != NULL ? ready->aborted_count
                   : now != NULL ? now->open_transactions_count
                                 : -1);
    json_open(json, "transactions", '[');
    for (int32_t i = 0; last != NULL && i < last->open_transactions_count; i++) {
        json_open(json, NULL, '{');
        json_put_number(json, "producer_id", last->open_transactions[i].producer_id);
        json_put_number(json, "first_offset", last->open_transactions[i].first_offset);
        json_close(json, '}');
    }
    json_close(json, ']');
    json_put_text(json, "problem", last != NULL && last->problem.length > 0 ? last->problem : str_null());
    json_line_end(stdout);
}

static void print_cut_text(struct str topic, int32_t index, const partition_row *last,
                           const partition_row *ready)
{
    int64_t cut = ready != NULL ? ready->cut_offset : last != NULL ? last->end_offset : -1;

    cli_printf(stdout, "  %.*s-%" PRId32 ": ", STR_FORMAT(topic), index);
    if (cut < 0) {
        puts("its leader does not report it, so the loss is not known");
        return;
    }
    printf("%s at offset %" PRId64 "; ", ready != NULL ? "was cut" : "is cut", cut);
    if (last == NULL || last->source_high_watermark < 0 || last->source_age_ms < 0)
        puts("the source's end is not known");
    else
        printf("the source was %" PRId64 " records ahead when it last responded, %" PRId64 " s %s\n",
               last->source_high_watermark > cut ? last->source_high_watermark - cut : 0,
               last->source_age_ms / 1000, ready != NULL ? "before the cut" : "ago");
    if (ready == NULL && last->state == MIRROR_PARTITION_STOPPED)
        cli_printf(stdout, "    the copy has stopped: %.*s\n", STR_FORMAT(last->problem));
    if (ready != NULL && ready->aborted_count > 0)
        printf("    aborted transactions: %" PRId32 "\n", ready->aborted_count);
    for (int32_t i = 0; last != NULL && i < last->open_transactions_count; i++)
        printf("    the transaction of producer %" PRId64 " from offset %" PRId64 " %s\n",
               last->open_transactions[i].producer_id, last->open_transactions[i].first_offset,
               ready != NULL ? "was open before the cut" : "is open, and gets aborted");
}

/* Prints what the chosen topics may lose, or may have lost. -q does not hide it. */
static void print_cuts(const struct promotion *promotion, bool is_cut)
{
    if (!promotion->cli->json)
        puts(is_cut ? "These copies have nothing that the source got after the cut:"
                    : "With --force, these copies lose whatever the source has after the cut:");
    for (size_t i = 0; i < promotion->view.topic_count; i++) {
        const struct viewed_topic *topic = &promotion->view.topics[i];
        const struct viewed_topic *earlier =
            is_cut ? mirror_view_find(&promotion->at_cut, topic->name) : topic;

        for (int32_t k = 0; topic->is_chosen && k < topic->partition_count; k++) {
            const partition_row *ready = is_cut ? topic->partitions[k].row : NULL;
            const partition_row *last =
                earlier != NULL && k < earlier->partition_count ? earlier->partitions[k].row : NULL;

            (promotion->cli->json ? print_cut_json : print_cut_text)(topic->name, k, last, ready);
        }
    }
    fflush(stdout);
}

static bool may_groups_be_hidden(const struct mirror_view *view)
{
    for (size_t i = 0; i < view->broker_count; i++)
        if (view->brokers[i].response.mirror_groups_may_be_hidden)
            return true;
    return false;
}

/* Returns whether a promoted topic has got records at the source. */
static bool warn_of_refused_topics(const struct cli *cli, const struct mirror_view *view)
{
    bool has_grown = false;

    for (size_t i = 0; i < view->broker_count; i++) {
        const struct describe_log_dirs_response *response = &view->brokers[i].response;

        for (int32_t k = 0; k < response->mirror_refused_topics_count; k++) {
            const struct describe_log_dirs_response_mirror_refused_topic *topic =
                &response->mirror_refused_topics[k];

            if (topic->name.length == 0 || !mirror_names_topic(cli, topic->name))
                continue;
            cli_error(cli, "warning: %.*s: %.*s", STR_FORMAT(topic->name), STR_FORMAT(topic->reason));
            has_grown |= topic->kind == MIRROR_REFUSAL_GROWN;
        }
    }
    return has_grown;
}

/* Warns of what the promotion does not wait for, although the operator may expect it. */
static void warn_of_omissions(const struct promotion *promotion)
{
    const struct mirror_view *view = &promotion->view;
    const struct cli *cli = promotion->cli;
    int64_t age_ms = 0;

    for (size_t i = 0; i < view->broker_count; i++) {
        const struct describe_log_dirs_response *response = &view->brokers[i].response;

        if (view->brokers[i].problem != NULL || response->mirror_groups_age_ms < 0)
            age_ms = -1;
        else if (age_ms >= 0 && response->mirror_groups_age_ms > age_ms)
            age_ms = response->mirror_groups_age_ms;
    }
    if (may_groups_be_hidden(view) && (promotion->command->force || promotion->command->allows_no_groups))
        cli_error(cli,
                  "warning: the source shows no groups, so no offsets are copied; if it has groups, give the "
                  "mirror's user DESCRIBE on them");
    if (promotion->command->force && age_ms < 0)
        cli_error(cli, "warning: it is not known when the groups' offsets were last copied; groups may read "
                       "records again");
    else if (promotion->command->force)
        cli_error(cli,
                  "warning: the groups' offsets were copied %" PRId64 " s ago; groups may read records again",
                  age_ms / 1000);
}

static void warn_of_moved_groups(const struct cli *cli, const struct mirror_view *view)
{
    for (size_t i = 0; i < view->broker_count; i++) {
        const struct describe_log_dirs_response *response = &view->brokers[i].response;

        for (int32_t k = 0; k < response->mirror_groups_count; k++) {
            const struct describe_log_dirs_response_mirror_group *group = &response->mirror_groups[k];

            if (group->repeats_records && mirror_view_find(view, group->topic) != NULL)
                cli_error(
                    cli,
                    "warning: the group %.*s has moved here and keeps its offsets in %.*s, which are below "
                    "those at the source",
                    STR_FORMAT(group->group_id), STR_FORMAT(group->topic));
        }
    }
}

static void warn_of_reset_records(const struct cli *cli, const struct mirror_view *view)
{
    struct str first = str_null();
    size_t count = 0;

    for (size_t i = 0; i < view->topic_count; i++) {
        const struct viewed_topic *topic = &view->topics[i];

        for (int32_t k = 0; topic->is_chosen && k < topic->partition_count; k++)
            if (topic->partitions[k].row != NULL && topic->partitions[k].row->needs_reset && count++ == 0)
                first = topic->name;
    }
    if (count > 0)
        cli_error(cli,
                  "warning: up to %zu of the partitions, first those of %.*s, get a marker, because "
                  "both clusters give out the same producer ids; the Reader of kafka-go and kafka-python 2.0 "
                  "give it to the application, which must skip the key 00 00 00 07, and a program that waits "
                  "for the last offset, such as Faust, hangs until you write a record to the partition",
                  count, STR_FORMAT(first));
}

static void warn_of_limited_copies(const struct cli *cli, const struct mirror_view *view)
{
    struct str *names = arena_array(view->arena, view->topic_count, sizeof *names);
    size_t count = 0;

    for (size_t i = 0; names != NULL && i < view->topic_count; i++)
        if (view->topics[i].is_chosen)
            names[count++] = view->topics[i].name;
    cli_warn_of_promotion(cli, names, count);
}

/* Lists all that the chosen topics will not have as it is at the source. */
static enum view_outcome warn_of_differences(struct promotion *promotion)
{
    const struct cli *cli = promotion->cli;
    struct mirror_view *view = &promotion->view;
    enum view_outcome outcome = carried_settings_check(cli, view, !promotion->command->force);

    if (outcome != VIEW_DONE)
        return outcome;
    inherited_settings_warn(cli, view);
    only_here_warn(cli, view);
    warn_of_refused_topics(cli, view);
    warn_of_moved_groups(cli, view);
    warn_of_reset_records(cli, view);
    warn_of_limited_copies(cli, view);
    return VIEW_DONE;
}

static void print_topic_names(const struct promotion *promotion, const char *what)
{
    for (size_t i = 0; i < promotion->view.topic_count; i++) {
        char name[256];

        snprintf(name, sizeof name, "%.*s", STR_FORMAT(promotion->view.topics[i].name));
        if (promotion->view.topics[i].is_chosen)
            cli_print_done(promotion->cli, what, "topic", name);
    }
    fflush(stdout);
}

/* ---- the steps ---- */

/* Returns false after printing an error. */
static bool check_named_topics(struct promotion *promotion)
{
    struct mirror_view *view = &promotion->view;

    for (size_t i = 0; promotion->cli->argc > 1 && i < view->topic_count; i++) {
        if (view->topics[i].setting.stage == MIRROR_STAGE_NONE) {
            cli_error(promotion->cli, "%.*s is not a copy; see penstock mirror status",
                      STR_FORMAT(view->topics[i].name));
            return false;
        }
    }
    if (choose_stage(view, MIRROR_STAGE_NONE) < view->topic_count)
        return true;
    cli_error(promotion->cli, "this cluster has no copies; see penstock mirror status");
    return false;
}

/* Returns false after printing an error. */
static bool check_stopped_copies(const struct promotion *promotion)
{
    bool has_stopped = false;

    for (size_t i = 0; i < promotion->view.topic_count; i++) {
        const struct viewed_topic *topic = &promotion->view.topics[i];

        for (int32_t k = 0; topic->is_chosen && k < topic->partition_count; k++) {
            const partition_row *row = topic->partitions[k].row;

            if (row == NULL || row->state != MIRROR_PARTITION_STOPPED)
                continue;
            cli_error(promotion->cli, "%.*s-%" PRId32 " has stopped: %.*s", STR_FORMAT(topic->name), k,
                      STR_FORMAT(row->problem));
            has_stopped = true;
        }
    }
    if (has_stopped)
        cli_error(promotion->cli,
                  "a stopped copy differs from the source; name the other topics, or promote it as "
                  "it is with --force");
    return !has_stopped;
}

/* Queues and delay topics have no copies. If the command names topics, only their own delay topics count.
 * Returns false after printing an error. */
static bool check_jobs_at_source(const struct promotion *promotion)
{
    const struct cli *cli = promotion->cli;
    bool has_jobs = false;

    for (size_t i = 0; i < promotion->view.broker_count && !promotion->command->leaves_jobs; i++) {
        const struct describe_log_dirs_response *response = &promotion->view.brokers[i].response;

        for (int32_t k = 0; k < response->mirror_refused_topics_count; k++) {
            const struct describe_log_dirs_response_mirror_refused_topic *topic =
                &response->mirror_refused_topics[k];

            if (topic->kind != MIRROR_REFUSAL_LEFT_OUT || !mirror_names_topic(cli, topic->delivers_to))
                continue;
            cli_error(cli, "%.*s: %.*s", STR_FORMAT(topic->name), STR_FORMAT(topic->reason));
            has_jobs = true;
        }
    }
    if (has_jobs)
        cli_error(cli, "the switch would leave the jobs and waiting records of these topics at the source; "
                       "once they are finished there, or if you give them up, add --leave-jobs");
    return !has_jobs;
}

/* No offset is copied after the promotion, and a group without one begins at the log's end by default. */
static void find_hidden_groups(struct promotion *promotion)
{
    if (may_groups_be_hidden(&promotion->view) && !promotion->command->allows_no_groups)
        promote_wait_add(
            &promotion->waits, WAIT_SOURCE,
            "the source shows no groups, and may hide them; give the mirror's user DESCRIBE on the "
            "groups and on the cluster, or add --allow-no-groups if there are none");
}

static void find_planned_waits(struct promotion *promotion)
{
    int64_t idle_ms = promotion->command->idle_ms < 0 ? IDLE_DEFAULT_MS : promotion->command->idle_ms;

    if (!find_copy_waits(&promotion->view, &promotion->before, &promotion->waits))
        promotion->settled_us = 0;
    else if (promotion->settled_us == 0)
        promotion->settled_us = cli_now_us();
    find_hidden_groups(promotion);
    if (promotion->waits.total == 0)
        find_stale_facts(&promotion->view,
                         (promotion->settled_us != 0 ? promotion->settled_us : cli_now_us()) + idle_ms * 1000,
                         &promotion->waits);
}

/* Ends the copying of the chosen topics, as soon as that is safe or forced. */
static enum view_outcome cut_copies(struct promotion *promotion)
{
    const struct mirror_command *command = promotion->command;
    enum view_outcome outcome;

    if (!command->force && (!check_stopped_copies(promotion) || !check_jobs_at_source(promotion)))
        return VIEW_FAILED;
    if (!promotion->has_shown_plan) {
        outcome = mirror_view_set_stage(promotion->cli, &promotion->view, MIRROR_STAGE_PROMOTING, true);
        if (outcome != VIEW_DONE)
            return outcome;
        promotion->has_shown_plan = true;
        if (command->force)
            print_cuts(promotion, false);
        warn_of_omissions(promotion);
    }
    if (!command->force)
        find_planned_waits(promotion);
    if (promotion->waits.total > 0)
        return VIEW_DONE;
    outcome = promotion->at_cut.arena == NULL ? warn_of_differences(promotion) : VIEW_DONE;
    if (outcome == VIEW_DONE)
        outcome = mirror_view_set_stage(promotion->cli, &promotion->view, MIRROR_STAGE_PROMOTING, false);
    if (outcome == VIEW_DONE && promotion->at_cut.arena == NULL) {
        promotion->at_cut = promotion->view;
        promotion->view = (struct mirror_view){0};
    }
    return outcome;
}

/* An earlier run may have cut the copies by force, so its knowledge of the source does not count. */
static void await_source_settings(struct promotion *promotion)
{
    const struct viewed_broker *planner = mirror_view_planner(&promotion->view);

    if (!promotion->command->force && !promotion->has_seen_source && planner != NULL &&
        planner->response.mirror_source.length > 0 && planner->response.mirror_source_problem.length == 0 &&
        cli_now_us() - promotion->began_us < SECOND_LOOK_US)
        promote_wait_add(&promotion->waits, WAIT_IDLE, "the source has to confirm its settings");
}

/* Makes the chosen topics writable, once all their leaders have cleared the source's producers. */
static enum view_outcome open_copies(struct promotion *promotion)
{
    struct mirror_view *view = &promotion->view;
    bool has_aborted = false;

    await_source_settings(promotion);
    for (size_t i = 0; i < view->topic_count; i++) {
        const struct viewed_topic *topic = &view->topics[i];

        for (int32_t k = 0; topic->is_chosen && k < topic->partition_count; k++) {
            const partition_row *row = topic->partitions[k].row;

            if (row != NULL && row->state == MIRROR_PARTITION_READY)
                has_aborted |= row->aborted_count > 0;
            else
                promote_wait_add(
                    &promotion->waits, WAIT_LEADERS, "%.*s-%" PRId32 " is not ready for producers%s%.*s",
                    STR_FORMAT(topic->name), k, row == NULL || row->problem.length > 0 ? ": " : " yet",
                    STR_FORMAT(row != NULL ? row->problem : STR_LITERAL("no leader reports it")));
        }
    }
    if (promotion->waits.total > 0)
        return VIEW_DONE;
    if ((promotion->command->force || has_aborted) && !promotion->has_shown_result)
        print_cuts(promotion, true);
    promotion->has_shown_result = true;
    if (carried_settings_apply(promotion->cli, view, promotion->has_seen_source) != VIEW_DONE)
        return VIEW_RETRY;
    return mirror_view_set_stage(promotion->cli, view, MIRROR_STAGE_PROMOTED, false);
}

/* A leader reports a copy until it has learned of the promotion, and refuses producers until then. */
static void find_closed_partitions(struct promotion *promotion)
{
    for (size_t i = 0; i < promotion->view.topic_count; i++) {
        const struct viewed_topic *topic = &promotion->view.topics[i];

        for (int32_t k = 0; topic->is_chosen && k < topic->partition_count; k++)
            if (topic->partitions[k].row != NULL)
                promote_wait_add(&promotion->waits, WAIT_LEADERS,
                                 "%.*s-%" PRId32 " is not ready for producers yet", STR_FORMAT(topic->name),
                                 k);
    }
}

static int preview_promotion(struct promotion *promotion)
{
    choose_stage(&promotion->view, MIRROR_STAGE_PROMOTING);
    print_topic_names(promotion, "would finish promoting");
    if (choose_stage(&promotion->view, MIRROR_STAGE_COPYING) > 0) {
        if (!promotion->command->force &&
            (!check_stopped_copies(promotion) || !check_jobs_at_source(promotion)))
            return CLI_FAILED;
        print_topic_names(promotion, "would promote");
        if (promotion->command->force) {
            print_cuts(promotion, false);
        } else {
            find_copy_waits(&promotion->view, &promotion->before, &promotion->waits);
            find_hidden_groups(promotion);
        }
        print_waits(promotion);
        warn_of_omissions(promotion);
        if (warn_of_differences(promotion) != VIEW_DONE)
            cli_error(promotion->cli, "warning: the plan is incomplete: %s", promotion->view.problem);
        if (!promotion->cli->json && !promotion->cli->quiet)
            puts("ACLs, quotas and users are not carried over; penstock mirror status lists the missing ACLs "
                 "and users.");
    }
    cli_executes(promotion->cli, false);
    return CLI_OK;
}

/* Returns the exit status, or -1 if another turn is needed. */
static int take_promotion_turn(struct promotion *promotion)
{
    struct describe_log_dirs_request request = {
        .wants_mirror = true, .refreshes_mirror = true, .wants_settings = true};
    struct mirror_view *view = &promotion->view;
    enum view_outcome outcome = mirror_view_take(promotion->cli, &request, view);

    if (outcome == VIEW_DONE) {
        if (!check_named_topics(promotion))
            return CLI_FAILED;
        promotion->has_seen_source |=
            !promotion->command->force && are_topics_compared(view, promotion->began_us);
        if (choose_stage(view, MIRROR_STAGE_PROMOTING) == 0 && !promotion->has_shown_result &&
            !promotion->has_shown_plan && cli_now_us() - promotion->began_us < FIRST_LOOK_US &&
            is_source_look_pending(view, promotion->began_us))
            return -1;
        if (choose_stage(view, MIRROR_STAGE_COPYING) + choose_stage(view, MIRROR_STAGE_PROMOTING) > 0 &&
            !promotion->command->cli.execute)
            return preview_promotion(promotion);
        if (choose_stage(view, MIRROR_STAGE_PROMOTING) > 0) {
            outcome = open_copies(promotion);
        } else if (choose_stage(view, MIRROR_STAGE_COPYING) > 0) {
            outcome = cut_copies(promotion);
        } else {
            choose_stage(view, MIRROR_STAGE_PROMOTED);
            find_closed_partitions(promotion);
            if (promotion->waits.total == 0 && !promotion->has_shown_result &&
                warn_of_refused_topics(promotion->cli, view))
                return CLI_FAILED;
            if (promotion->waits.total == 0) {
                print_topic_names(promotion, "promoted");
                return CLI_OK;
            }
        }
    }
    if (outcome == VIEW_RETRY) {
        promote_wait_add(&promotion->waits, WAIT_BROKER, "%s", view->problem);
        promotion->settled_us = 0;
    }
    return outcome == VIEW_FAILED ? CLI_FAILED : -1;
}

static int fail_waiting_promotion(const struct promotion *promotion)
{
    for (enum wait_cause cause = 0; cause < WAIT_CAUSES; cause++)
        if (promotion->waits.by_cause[cause].count > 0)
            cli_error(promotion->cli, "%s", promotion->waits.by_cause[cause].text);
    if (promotion->command->cli.execute)
        cli_error(promotion->cli, "the time is over; run the command again to go on");
    return CLI_FAILED;
}

int mirror_run_promote(void *arg)
{
    struct mirror_command *command = arg;
    struct promotion promotion = {.command = command, .cli = &command->cli};
    int code;

    if (command->force && command->idle_ms >= 0)
        return cli_usage(&command->cli, "--force does not wait for the source, so it takes no --idle");
    if (!cli_connect(&command->cli))
        return CLI_FAILED;
    promotion.began_us = cli_now_us();
    while ((code = take_promotion_turn(&promotion)) < 0) {
        bool is_late =
            command->timeout_ms > 0 && (cli_now_us() - promotion.began_us) / 1000 >= command->timeout_ms;

        if (promotion.waits.total > 0 && (is_late || !command->cli.execute)) {
            code = fail_waiting_promotion(&promotion);
            break;
        }
        print_waits(&promotion);
        promotion.waits = (struct promote_waits){0};
        mirror_view_free(&promotion.before);
        promotion.before = promotion.view;
        promotion.view = (struct mirror_view){0};
        cli_sender_wait(NULL, TURN_PAUSE_US);
    }
    if (code == CLI_OK && promotion.has_shown_result && !command->cli.quiet && !command->cli.json)
        puts("Restart your clients with this cluster's address.");
    mirror_view_free(&promotion.view);
    mirror_view_free(&promotion.before);
    mirror_view_free(&promotion.at_cut);
    return code;
}
