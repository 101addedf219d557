#include "broker/services/apply/apply_at_start.h"

#include "broker/core/api/admin/node_health.h"
#include "broker/core/metadata/acls.h"
#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/options/options.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/env.h"
#include "broker/core/security/audit.h"
#include "broker/core/server/network/broker_client.h"
#include "broker/core/server/network/socket_server.h"
#include "broker/services/apply/file_acls.h"
#include "broker/services/apply/file_check.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/os/logger.h"
#include "common/os/ticker.h"
#include "common/text/severity.h"
#include "protocol/access/acl_flaws.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/ops/apply/check.h"
#include "protocol/ops/apply/file.h"
#include "protocol/ops/apply/target.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define STANDALONE_TIMEOUT_MS 60000
#define CLUSTER_TIMEOUT_MS    5000 /* a shutdown may wait this long */
#define FIRST_PAUSE_US        250000
#define LONGEST_PAUSE_US      8000000
#define ATTEMPTS_MAX          80 /* about ten minutes */
#define ACL_ATTEMPTS_MAX      20 /* five seconds if the controllers refuse, 105 if they do not respond */
#define LONGEST_RECHECK_US    32000000
#define PROBLEM_BYTES         1024
#define IDLE_US               INT64_C(86400000000)

/* Belongs to the ticker's thread while that runs. */
struct start_apply {
    struct apply_target target;
    struct request_sender sender;
    struct broker_client client;
    struct apply_items file, list;   /* emptied once they are applied */
    struct apply_items restrictions; /* the file's ACLs that must precede the first client */
    struct apply_items dropped;      /* the ACLs that the file has created, and no longer lists */
    struct ticker ticker;
    int64_t pause_us;
    unsigned attempts;
    bool has_ended;    /* no more changes are made */
    bool has_mistakes; /* entries of the file were left out */
    char *path;
    _Atomic bool is_stopping;
    pthread_mutex_t lock;        /* guards the next */
    char problem[PROBLEM_BYTES]; /* why the file is not applied; empty if it is */
};

static void set_file_problem(struct start_apply *apply, const char *item, const char *reason)
{
    pthread_mutex_lock(&apply->lock);
    snprintf(apply->problem, sizeof apply->problem, "%.400s%s%.600s", item, item[0] != '\0' ? ": " : "",
             reason);
    pthread_mutex_unlock(&apply->lock);
}

void start_apply_health(struct start_apply *apply, struct node_health *health)
{
    pthread_mutex_lock(&apply->lock);
    if (apply->problem[0] != '\0')
        node_problem_add(health, CHECK_APPLY_FAILED, "%s: %s", apply->path, apply->problem);
    pthread_mutex_unlock(&apply->lock);
}

/* Logs each line of the target's problem, and empties it. */
static void log_problem_lines(struct start_apply *apply, bool is_of_file)
{
    struct audit_text reason;

    for (struct str rest = buf_view(&apply->target.problem), line; str_next_part(&rest, '\n', &line);) {
        if (line.length == 0)
            continue;
        audit_escape(line, &reason);
        LOG_WARN("apply.failed", "option=%s reason=\"%s\"",
                 is_of_file ? "penstock.apply.file" : "penstock.create.topics", reason.text);
        if (is_of_file)
            set_file_problem(apply, "", reason.text);
    }
    buf_reset(&apply->target.problem);
}

/* The broker forwards to the controller what is meant for it. */
static enum kafka_error send_for_start_apply(struct request_sender *sender,
                                             const struct outgoing_request *outgoing)
{
    struct start_apply *apply = CONTAINER_OF(sender, struct start_apply, sender);
    const struct api_env *api = apply->client.api;
    struct broker_client client = apply->client;
    enum pst_status status = PST_CLOSED;

    client.arena = outgoing->arena;
    if (!apply->is_stopping)
        status = send_to_broker(&client, outgoing->broker < 0 ? api->node_id : outgoing->broker,
                                outgoing->api_key, outgoing->version, outgoing->request, outgoing->response);
    sender->problem = status == PST_OK
                          ? NULL
                          : arena_printf(outgoing->arena, "%s: %s", api_find(outgoing->api_key)->name,
                                         pst_status_text(status));
    return error_of_send(api, outgoing->api_key, status);
}

static bool pause_start_apply(struct request_sender *sender, int64_t wait_us)
{
    usleep((useconds_t)wait_us);
    return !CONTAINER_OF(sender, struct start_apply, sender)->is_stopping;
}

static void log_applied_change(struct apply_target *target, const struct apply_change *change,
                               enum kafka_error error)
{
    struct audit_text item, reason;
    struct buf text;

    buf_init(&text, APPLY_TEXT_BYTES);
    apply_change_describe(change, &text);
    audit_escape(buf_view(&text), &item);
    buf_free(&text);
    audit_escape(buf_view(&target->problem), &reason);
    if (error != 0 && change->item->line > 0) /* the list has no lines */
        set_file_problem(CONTAINER_OF(target, struct start_apply, target), item.text, reason.text);
    if (change->action == APPLY_CONFLICT)
        LOG_WARN("apply.conflict", "item=\"%s\"", item.text);
    else if (error != 0)
        LOG_WARN("apply.failed", "item=\"%s\" error=%s reason=\"%s\"", item.text, kafka_error_name(error),
                 reason.text);
    else
        LOG_INFO("apply.changed", "action=%s item=\"%s\"", apply_action_name(change->action), item.text);
}

/* Returns true if every change has succeeded.  *ret_count is the number of planned changes. */
static bool make_missing_changes(struct apply_target *target, const struct apply_items *wanted,
                                 size_t *ret_count)
{
    struct apply_items found = {0};
    struct apply_plan plan = {0};
    struct start_apply *apply = CONTAINER_OF(target, struct start_apply, target);
    bool is_done = apply_target_read(target, wanted->kinds, wanted, &found);

    if (!is_done)
        log_problem_lines(apply, wanted != &apply->list);
    is_done = is_done && apply_plan_make(wanted, &found, 0, &plan);
    if (is_done) {
        /* an operator may have raised the retention since the last start */
        apply_plan_keep_records(&plan, config_keeps_fewer_records);
        is_done = apply_target_change(target, &plan);
    }
    for (size_t i = 0; (is_done || apply->attempts == 0) && i < plan.conflict_count; i++)
        log_applied_change(target, &plan.changes[i], 0);
    *ret_count = plan.count;
    free(plan.changes);
    apply_items_free(&found);
    arena_clear(target->arena);
    return is_done;
}

/* Empties `wanted` and returns true if every change has succeeded. */
static bool try_to_apply(struct apply_target *target, struct apply_items *wanted)
{
    size_t count;

    if (!make_missing_changes(target, wanted, &count))
        return false;
    apply_items_free(wanted);
    return true;
}

/* With allow.everyone.if.no.acl.found, an allow closes its resource to all other users. */
static bool acl_takes_access_away(const struct acl *acl, const struct broker_options *options)
{
    return acl->permission == ACL_DENY || options->allow_everyone_if_no_acl_found;
}

/* An ACL that an earlier release has created leaves no more open than before, so it must not stop
 * an upgrade. */
static bool newly_leaves_access_open(const struct api_env *api, struct acl acl)
{
    const struct metadata_image *image = metadata_acquire(api->metadata);
    bool is_open = acl_takes_access_away(&acl, api->options) && acl_naming_flaw(&acl) != NULL &&
                   !metadata_has_acl(image, &acl);

    metadata_release(image);
    return is_open;
}

/* Takes the ACLs that match nothing out of the file.  Returns false if the broker must not serve
 * without one. */
static bool drop_flawed_acls(struct start_apply *apply)
{
    size_t kept = 0;
    bool is_safe = true;

    for (size_t i = 0; i < apply->file.count; i++) {
        const struct apply_item item = apply->file.at[i];
        const char *flaw = apply_acl_flaw(&item);

        if (flaw != NULL) {
            apply_item_complain(&item, str_of(flaw), &apply->target.problem);
            apply->has_mistakes = true;
            is_safe = is_safe && !newly_leaves_access_open(apply->client.api, item.acl);
        }
        /* One with a useless operation stays, because it may still close its resource to other users. */
        if (flaw == NULL || acl_naming_flaw(&item.acl) == NULL)
            apply->file.at[kept++] = item;
    }
    apply->file.count = kept;
    log_problem_lines(apply, true);
    return is_safe;
}

static bool collect_restrictions(struct start_apply *apply, const struct broker_options *options,
                                 bool takes_all_acls)
{
    for (size_t i = 0; i < apply->file.count; i++) {
        const struct apply_item *item = &apply->file.at[i];

        if (item->kind != APPLY_ACL || !(takes_all_acls || acl_takes_access_away(&item->acl, options)))
            continue;
        apply->restrictions.kinds = APPLY_ACL;
        if (!apply_items_add(&apply->restrictions, *item, &apply->target.problem))
            return false;
    }
    return true;
}

/* ACLs need no other broker, only the controllers, which this node has just joined.  They are in force here
 * once its own metadata has them, which an empty plan shows. */
static bool enforce_restrictions(struct start_apply *apply)
{
    for (unsigned i = 0; i < ACL_ATTEMPTS_MAX; i++) {
        size_t count;

        if (make_missing_changes(&apply->target, &apply->restrictions, &count) && count == 0)
            return true;
        pause_start_apply(&apply->sender, FIRST_PAUSE_US);
    }
    return false;
}

static bool claim_file_acls(struct start_apply *apply)
{
    const struct api_env *api = apply->client.api;

    apply_items_free(&apply->dropped);
    buf_reset(&apply->target.problem);
    if (apply->path[0] == '\0' || api->authorizer == NULL ||
        file_acls_claim(api, &apply->file, &apply->dropped, &apply->target.problem))
        return true;
    log_problem_lines(apply, true);
    return false;
}

static bool keep_resources_closed(struct start_apply *apply)
{
    const struct api_env *api = apply->client.api;
    struct apply_items guards = {.kinds = APPLY_ACL};
    bool is_done;

    if (!api->options->allow_everyone_if_no_acl_found)
        return true;
    is_done = file_acls_list_guards(api, &apply->dropped, &guards, &apply->target.problem);
    if (!is_done)
        log_problem_lines(apply, true);
    is_done = is_done && try_to_apply(&apply->target, &guards);
    apply_items_free(&guards);
    return is_done;
}

static bool delete_dropped_acls(struct start_apply *apply)
{
    struct apply_plan plan = {0};
    bool is_done;

    if (!claim_file_acls(apply) || !keep_resources_closed(apply))
        return false;
    is_done = apply_plan_make(&(struct apply_items){.kinds = APPLY_ACL}, &apply->dropped, APPLY_ACL, &plan) &&
              apply_target_change(&apply->target, &plan);
    free(plan.changes);
    arena_clear(apply->target.arena);
    return is_done && claim_file_acls(apply) && apply->dropped.count == 0;
}

/* A step can fail in a cluster while the controllers elect a leader, or this node's metadata is behind. */
static bool repeat_acl_step(struct start_apply *apply, bool (*step)(struct start_apply *apply))
{
    for (unsigned i = 1; !step(apply); i++) {
        if (i == ACL_ATTEMPTS_MAX || !in_cluster(apply->client.api->peers))
            return false;
        pause_start_apply(&apply->sender, FIRST_PAUSE_US);
    }
    return true;
}

/* A new allow may replace a dropped one, so it must exist before that is deleted. */
static bool apply_acls_before_clients(struct start_apply *apply, bool is_standalone)
{
    return repeat_acl_step(apply, claim_file_acls) &&
           collect_restrictions(apply, apply->client.api->options,
                                is_standalone || apply->dropped.count > 0) &&
           (is_standalone ? try_to_apply(&apply->target, &apply->restrictions)
                          : enforce_restrictions(apply)) &&
           (apply->dropped.count == 0 || repeat_acl_step(apply, delete_dropped_acls));
}

/* The list must not create a topic without the settings that the file has for it. */
static void drop_listed_topics_of_file(struct start_apply *apply)
{
    size_t kept = 0;

    for (size_t i = 0; i < apply->list.count; i++)
        if (apply_items_find_topic(&apply->file, apply->list.at[i].topic) == NULL)
            apply->list.at[kept++] = apply->list.at[i];
    apply->list.count = kept;
}

static bool apply_file_and_list(struct start_apply *apply)
{
    bool is_file_done = try_to_apply(&apply->target, &apply->file);

    if (is_file_done && !apply->has_mistakes)
        set_file_problem(apply, "", "");
    drop_listed_topics_of_file(apply);
    if (!try_to_apply(&apply->target, &apply->list) || !is_file_done)
        return false;
    if (!apply->has_mistakes)
        LOG_INFO("apply.done", "attempts=%u", apply->attempts + 1);
    return true;
}

/* Reads the file again, and changes nothing. */
static bool cluster_matches_file(struct start_apply *apply)
{
    struct buf *problem = &apply->target.problem;
    struct apply_items wanted = {0}, found = {0};
    struct apply_plan plan = {0};
    bool matches;

    buf_reset(problem);
    matches = apply_file_read(apply->path, file_read_all, &wanted, problem) && wanted.skipped == 0 &&
              apply_items_check(&wanted, &(struct apply_items){.kinds = APPLY_ACL}, problem, problem) == 0 &&
              apply_target_read(&apply->target, wanted.kinds, &wanted, &found) &&
              apply_plan_make(&wanted, &found, 0, &plan) && plan.count == plan.conflict_count;
    free(plan.changes);
    apply_items_free(&wanted);
    apply_items_free(&found);
    arena_clear(apply->target.arena);
    return matches;
}

/* Every attempt plans anew, so it does no harm that other nodes make the same changes. */
static void apply_in_cluster(struct start_apply *apply)
{
    if (apply->has_ended || apply_file_and_list(apply)) {
        apply->has_ended = true;
    } else if (++apply->attempts == ATTEMPTS_MAX) {
        LOG_ERROR("apply.abandoned",
                  "help=\"correct what apply.failed reports, then run penstock apply or restart this node\"");
        apply->has_ended = true;
    } else if (apply->pause_us < LONGEST_PAUSE_US) {
        apply->pause_us *= 2;
    }
}

/* Only this thread writes the problem, so it reads it without the lock. */
static int64_t continue_applying(void *arg)
{
    struct start_apply *apply = arg;

    if (apply->problem[0] != '\0' && cluster_matches_file(apply)) {
        apply_items_free(&apply->file);
        apply->has_mistakes = false;
        set_file_problem(apply, "", "");
    }
    apply_in_cluster(apply);
    if (apply->has_ended && apply->problem[0] == '\0')
        apply->pause_us = IDLE_US;
    else if (apply->has_ended && apply->pause_us < LONGEST_RECHECK_US)
        apply->pause_us *= 2;
    return clock_monotonic_us(&real_clock) + apply->pause_us;
}

/* The controllers authorize the changes, and links between topics keep running in their creator's name, so
 * the principal must be one that the whole cluster knows: the first super user. */
static struct principal *new_applying_principal(const struct broker_options *options)
{
    struct str users = str_of(options->super_users), name, type;

    while (str_next_part(&users, ';', &name))
        if (str_next_part(&name, ':', &type) && name.length > 0)
            return principal_new(type, name, STR_LITERAL("127.0.0.1"));
    return principal_new(principal_anonymous.type, principal_anonymous.name, STR_LITERAL("127.0.0.1"));
}

/* Warnings go to the log, because only a start that fails prints `messages`. */
static enum pst_status read_start_items(struct start_apply *apply, const struct broker_options *options,
                                        struct buf *messages)
{
    struct buf *lines = &apply->target.problem;

    if (apply->path[0] != '\0' && !apply_file_read(apply->path, file_read_all, &apply->file, lines)) {
        apply_file_complain(apply->path, lines, messages);
        return PST_INVALID;
    }
    apply->has_mistakes = apply->file.skipped > 0;
    log_problem_lines(apply, true);
    if (options->create_topics[0] != '\0' &&
        !apply_topic_list_parse(options->create_topics, &apply->list, lines))
        return PST_NOMEM;
    log_problem_lines(apply, false);
    return PST_OK;
}

enum pst_status start_apply_new(const struct broker_options *options, struct start_apply **ret,
                                struct buf *messages)
{
    struct start_apply *apply;

    if (options->apply_file[0] == '\0' && options->create_topics[0] == '\0')
        return PST_OK;
    apply = *ret = calloc(1, sizeof *apply);
    if (apply == NULL)
        return PST_NOMEM;
    pthread_mutex_init(&apply->lock, NULL);
    apply->path = strdup(options->apply_file);
    apply->sender.send = send_for_start_apply;
    apply->sender.wait = pause_start_apply;
    apply->target =
        (struct apply_target){&apply->sender, log_applied_change, .arena = arena_new(APPLY_ARENA_BYTES)};
    buf_init(&apply->target.problem, APPLY_TEXT_BYTES);
    apply->client = (struct broker_client){
        .user = new_applying_principal(options), .client_id = "penstock-apply", .arena = apply->target.arena};
    if (apply->path == NULL || apply->client.user == NULL || apply->client.arena == NULL)
        return PST_NOMEM;
    return read_start_items(apply, options, messages);
}

enum pst_status start_apply_run(struct start_apply *apply, struct socket_server *network,
                                struct buf *messages)
{
    bool is_standalone = !in_cluster(network->api->peers);

    if (apply == NULL)
        return PST_OK;
    apply->client.api = network->api;
    apply->client.network = network;
    apply->client.timeout_ms = is_standalone ? STANDALONE_TIMEOUT_MS : CLUSTER_TIMEOUT_MS;
    apply->target.timeout_ms = apply->client.timeout_ms;
    if (!drop_flawed_acls(apply)) {
        buf_append_text(messages, SEVERITY_ERROR
                        "penstock.apply.file: an ACL that matches nothing would leave access open; "
                        "see apply.failed above. If its names are right, add force: true to it\n");
        return PST_INVALID;
    }
    if (!apply_acls_before_clients(apply, is_standalone)) {
        buf_append_text(messages,
                        SEVERITY_ERROR "penstock.apply.file: an ACL has failed; see apply.failed above. "
                                       "The broker creates and deletes ACLs as the first of super.users\n");
        return PST_INVALID;
    }
    apply->has_ended = is_standalone;
    if (is_standalone)
        apply_file_and_list(apply);
    if (is_standalone && apply->problem[0] == '\0')
        return PST_OK;
    apply->pause_us = FIRST_PAUSE_US;
    apply->ticker = (struct ticker){.tick = continue_applying, .arg = apply};
    return ticker_start(&apply->ticker, "apply") ? PST_OK : PST_NOMEM;
}

void start_apply_stop(struct start_apply *apply)
{
    apply->is_stopping = true;
    ticker_stop(&apply->ticker);
}

void start_apply_free(struct start_apply *apply)
{
    if (apply == NULL)
        return;
    apply_items_free(&apply->file);
    apply_items_free(&apply->list);
    apply_items_free(&apply->restrictions);
    apply_items_free(&apply->dropped);
    buf_free(&apply->target.problem);
    arena_free(apply->target.arena);
    principal_unref(apply->client.user);
    pthread_mutex_destroy(&apply->lock);
    free(apply->path);
    free(apply);
}
