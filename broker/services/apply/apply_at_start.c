#include "broker/services/apply/apply_at_start.h"

#include "broker/core/metadata/configs/config_rows.h"
#include "broker/core/options/options.h"
#include "broker/core/peers/in_cluster.h"
#include "broker/core/request/env.h"
#include "broker/core/security/audit.h"
#include "broker/core/server/broker_client.h"
#include "broker/core/server/socket_server.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "common/os/ticker.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/ops/apply/file.h"
#include "protocol/ops/apply/target.h"

#include <stdlib.h>
#include <unistd.h>

#define STANDALONE_TIMEOUT_MS 60000
#define CLUSTER_TIMEOUT_MS    5000 /* a shutdown may wait this long */
#define FIRST_PAUSE_US        250000
#define LONGEST_PAUSE_US      8000000
#define ATTEMPTS_MAX          80 /* about ten minutes */
#define ACL_ATTEMPTS_MAX      20 /* five seconds if the controllers refuse, 105 if they do not respond */
#define IDLE_US               INT64_C(86400000000)

/* Belongs to the ticker's thread while that runs. */
struct start_apply {
    struct apply_target target;
    struct request_sender sender;
    struct broker_client client;
    struct apply_items file, list;   /* emptied once they are applied */
    struct apply_items restrictions; /* the file's ACLs that take access away */
    struct ticker ticker;
    int64_t pause_us;
    unsigned attempts;
    _Atomic bool is_stopping;
};

/* The broker forwards to the controller what is meant for it. */
static enum kafka_error send_to_own_broker(struct request_sender *sender,
                                           const struct outgoing_request *outgoing)
{
    struct start_apply *apply = CONTAINER_OF(sender, struct start_apply, sender);
    const struct api_env *api = apply->client.api;
    enum pst_status status = PST_CLOSED;

    if (!apply->is_stopping)
        status = send_to_broker(&apply->client, api->node_id, outgoing->api_key, outgoing->version,
                                outgoing->request, outgoing->response);
    sender->problem = status == PST_OK
                          ? NULL
                          : arena_printf(outgoing->arena, "%s: %s", api_find(outgoing->api_key)->name,
                                         pst_status_text(status));
    return error_of_send(api, outgoing->api_key, status);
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
    if (change->action == APPLY_CONFLICT)
        LOG_WARN("apply.conflict", "item=\"%s\"", item.text);
    else if (error != 0)
        LOG_WARN("apply.failed", "item=\"%s\" error=%s reason=\"%s\"", item.text, kafka_error_name(error),
                 audit_escape(buf_view(&target->problem), &reason));
    else
        LOG_INFO("apply.changed", "action=%s item=\"%s\"", apply_action_name(change->action), item.text);
}

/* Returns true if every change has succeeded.  *ret_count is the number of planned changes. */
static bool make_missing_changes(struct apply_target *target, const struct apply_items *wanted,
                                 size_t *ret_count)
{
    struct apply_items found = {0};
    struct apply_plan plan = {0};
    struct audit_text reason;
    bool is_done = apply_target_read(target, wanted->kinds, wanted, &found);

    if (!is_done)
        LOG_WARN("apply.failed", "reason=\"%s\"", audit_escape(buf_view(&target->problem), &reason));
    is_done = is_done && apply_plan_make(wanted, &found, 0, &plan);
    if (is_done) {
        /* an operator may have raised the retention since the last start */
        apply_plan_keep_records(&plan, config_keeps_fewer_records);
        is_done = apply_target_change(target, &plan);
    }
    for (size_t i = 0; is_done && i < plan.conflict_count; i++)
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
static bool collect_restrictions(struct start_apply *apply, const struct broker_options *options)
{
    for (size_t i = 0; i < apply->file.count; i++) {
        const struct apply_item *item = &apply->file.at[i];
        bool restricts = item->acl.permission == ACL_DENY || options->allow_everyone_if_no_acl_found;

        if (item->kind != APPLY_ACL || !restricts)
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
        usleep(FIRST_PAUSE_US);
    }
    return false;
}

static bool apply_file_and_list(struct start_apply *apply)
{
    if (!try_to_apply(&apply->target, &apply->file) || !try_to_apply(&apply->target, &apply->list))
        return false;
    LOG_INFO("apply.done", "attempts=%u", apply->attempts + 1);
    return true;
}

/* Every attempt plans anew, so it does no harm that other nodes make the same changes. */
static int64_t apply_in_cluster(void *arg)
{
    struct start_apply *apply = arg;

    if (apply->pause_us == IDLE_US || apply_file_and_list(apply)) {
        apply->pause_us = IDLE_US;
    } else if (++apply->attempts == ATTEMPTS_MAX) {
        LOG_ERROR("apply.abandoned",
                  "help=\"correct what apply.failed reports, then run penstock apply or restart this node\"");
        apply->pause_us = IDLE_US;
    } else if (apply->pause_us < LONGEST_PAUSE_US) {
        apply->pause_us *= 2;
    }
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
    struct audit_text reason;

    if (!apply_options_read(options->apply_file, options->create_topics, &apply->file, &apply->list, lines)) {
        buf_append(messages, lines->at, lines->length);
        return PST_INVALID;
    }
    for (struct str rest = buf_view(lines), line; str_next_part(&rest, '\n', &line);)
        if (line.length > 0)
            LOG_WARN("apply.failed", "reason=\"%s\"", audit_escape(line, &reason));
    return collect_restrictions(apply, options) ? PST_OK : PST_NOMEM;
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
    apply->sender.send = send_to_own_broker;
    apply->target =
        (struct apply_target){&apply->sender, log_applied_change, .arena = arena_new(APPLY_ARENA_BYTES)};
    buf_init(&apply->target.problem, APPLY_TEXT_BYTES);
    apply->client = (struct broker_client){
        .user = new_applying_principal(options), .client_id = "penstock-apply", .arena = apply->target.arena};
    if (apply->client.user == NULL || apply->client.arena == NULL)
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
    if (!is_standalone && enforce_restrictions(apply)) {
        apply->pause_us = FIRST_PAUSE_US;
        apply->ticker = (struct ticker){.tick = apply_in_cluster, .arg = apply};
        return ticker_start(&apply->ticker, "apply") ? PST_OK : PST_NOMEM;
    }
    if (is_standalone && (apply_file_and_list(apply) || apply->file.count == 0))
        return PST_OK;
    buf_append_text(
        messages,
        "error: penstock.apply.file: a change has failed; see apply.failed above. With an authorizer, "
        "the broker makes the changes as the first of super.users\n");
    return PST_INVALID;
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
    buf_free(&apply->target.problem);
    arena_free(apply->target.arena);
    principal_unref(apply->client.user);
    free(apply);
}
