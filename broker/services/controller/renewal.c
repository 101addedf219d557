#include "broker/services/controller/renewal.h"

#include "broker/core/options/controller_options.h"
#include "broker/core/security/certificate_compat.h"
#include "broker/services/controller/node_query.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "protocol/health_report.h"

#define REASON_BYTES_MAX 4096u
#define PATIENCE_US      INT64_C(600000000) /* for a controller that is down */

/* ---- the stores ---- */

static enum pst_status open_renewal_listener(struct renewal_listener *listener,
                                             const struct broker_options *options, struct buf *messages)
{
    enum pst_status status =
        listener_tls_read(options, &listener->address, true, &listener->last_seen, messages);
    struct buf ignored; /* the controller reports the stores that it cannot start with */

    if (status == PST_OK)
        status = node_certificate_use_read(options, &listener->address, &listener->use, messages);
    if (status != PST_OK)
        return status;
    listener->use.as_server = true; /* also on a further listener, which the controllers do not call */
    buf_init(&ignored, REASON_BYTES_MAX);
    if (listener_tls_scan(&listener->last_seen, &ignored) != PST_OK ||
        tls_context_new(&listener->last_seen.settings, &listener->accepted, &ignored) != PST_OK)
        listener->accepted = NULL;
    buf_free(&ignored);
    return PST_OK;
}

enum pst_status renewal_open(struct renewal *renewal, const struct broker_options *options,
                             struct buf *messages)
{
    struct controller_listeners listeners;
    enum pst_status status = options_controller_listeners(options, &listeners, messages);

    renewal->node_id = (int32_t)options->node_id;
    if (status == PST_OK)
        status = options_controllers(options, &renewal->controllers, messages);
    for (unsigned i = 0; status == PST_OK && i < listeners.bound.count; i++) {
        const struct listener_address *address = &listeners.bound.at[i];

        if (address->protocol != LISTENER_SSL && address->protocol != LISTENER_SASL_SSL)
            continue;
        renewal->at[renewal->count].address = *address;
        status = open_renewal_listener(&renewal->at[renewal->count++], options, messages);
    }
    return status;
}

void renewal_close(struct renewal *renewal)
{
    for (unsigned i = 0; i < renewal->count; i++) {
        condition_clear(&renewal->at[i].refusal);
        listener_tls_free(&renewal->at[i].last_seen);
        tls_context_unref(renewal->at[i].accepted);
        node_certificate_use_free(&renewal->at[i].use);
    }
    renewal->count = 0;
}

/* All nodes may get the same bad certificate, and would then restart into a quorum that cannot form. */
static enum pst_status check_renewed_certificate(const struct renewal_listener *listener,
                                                 const struct tls_context *fresh, struct buf *reason)
{
    const struct listener_tls *next = &listener->last_seen;
    enum pst_status status;

    if (tls_context_expiry(fresh).certificate_s < clock_wall_ms(&real_clock) / 1000) {
        buf_append_text(reason, "a certificate in the key store has expired");
        return PST_INVALID;
    }
    if (listener->accepted == NULL)
        return PST_OK;
    status =
        certificate_compat_check(tls_context_certificate(listener->accepted), tls_context_certificate(fresh),
                                 next->any_subject, next->any_hosts, reason);
    if (status != PST_OK)
        return status;
    return node_certificate_check_renewal(&listener->use, listener->accepted, fresh, listener->use.in_quorum,
                                          reason);
}

/* Leaves the options unchanged if Kafka could not read the stores. */
static enum pst_status store_renewed_options(const struct renewal_listener *listener,
                                             struct broker_options *options, struct buf *reason)
{
    struct broker_options next;
    enum pst_status status = options_init(&next);

    if (status == PST_OK)
        status = options_copy(&next, options);
    if (status == PST_OK)
        status = listener_tls_store(&listener->last_seen, listener->address.name, &next, reason);
    if (status == PST_OK)
        status = controller_options_check(&next, reason);
    if (status == PST_OK)
        status = listener_tls_store(&listener->last_seen, listener->address.name, options, reason);
    options_free(&next);
    return status;
}

static enum pst_status accept_renewal(struct renewal_listener *listener, struct broker_options *options,
                                      struct buf *reason)
{
    int64_t now_s = clock_wall_ms(&real_clock) / 1000;
    struct tls_context *fresh = NULL;
    enum pst_status status = tls_context_new(&listener->last_seen.settings, &fresh, reason);

    if (status != PST_OK)
        return status;
    status = check_renewed_certificate(listener, fresh, reason);
    if (status == PST_OK)
        status = store_renewed_options(listener, options, reason);
    if (status != PST_OK) {
        if (tls_context_valid_from_s(fresh) >= now_s)
            listener->retry_at_s = tls_context_valid_from_s(fresh);
        tls_context_unref(fresh);
        return status;
    }
    tls_context_unref(listener->accepted);
    listener->accepted = fresh;
    return PST_OK;
}

static bool poll_renewal_listener(struct renewal_listener *listener, struct broker_options *options,
                                  struct buf *reason)
{
    struct listener_tls next;
    enum pst_status status;
    bool has_changed;

    if (listener_tls_copy(&listener->last_seen, &next) != PST_OK)
        return false;
    status = listener_tls_scan(&next, reason);
    has_changed = !listener_tls_same(&next, &listener->last_seen) ||
                  (listener->retry_at_s != 0 && clock_wall_ms(&real_clock) / 1000 > listener->retry_at_s);
    listener_tls_free(&listener->last_seen);
    listener->last_seen = next;
    if (!has_changed)
        return false;
    listener->retry_at_s = 0;
    if (status == PST_OK)
        status = accept_renewal(listener, options, reason);
    listener->is_refused = status != PST_OK;
    if (listener->is_refused) {
        condition_raise(&listener->refusal, CHECK_RENEWAL_REFUSED,
                        "the controller's listener %s keeps its old certificate: %.*s",
                        listener->address.name, STR_FORMAT(buf_view(reason)));
        LOG_ERROR("tls.renewal.refused",
                  "listener=%s role=controller text=\"the old certificate stays\" reason=\"%.*s\"",
                  listener->address.name, STR_FORMAT(buf_view(reason)));
    } else {
        condition_clear(&listener->refusal);
        LOG_INFO("controller.renewal", "listener=%s text=\"the controller will restart with the new stores\"",
                 listener->address.name);
    }
    return !listener->is_refused;
}

bool renewal_poll(struct renewal *renewal, struct broker_options *options)
{
    bool has_changed = false;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    for (unsigned i = 0; i < renewal->count; i++) {
        buf_reset(&reason);
        has_changed |= poll_renewal_listener(&renewal->at[i], options, &reason);
    }
    buf_free(&reason);
    return has_changed;
}

/* ---- the restart ---- */

bool renewal_is_turn(const struct controller_addresses *controllers, int32_t node_id, int64_t wall_ms)
{
    int64_t rank = 0;

    if (controllers->count <= 1)
        return true;
    for (unsigned i = 0; i < controllers->count; i++)
        rank += controllers->at[i].id < node_id;
    if (controllers->at[0].id < 0) /* controller.quorum.bootstrap.servers has no ids */
        rank = (unsigned)node_id % controllers->count;
    return wall_ms / RENEWAL_TURN_MS % controllers->count == rank &&
           wall_ms % RENEWAL_TURN_MS < RENEWAL_WINDOW_MS;
}

static bool other_controllers_run(const struct renewal *renewal)
{
    for (unsigned i = 0; i < renewal->controllers.count; i++) {
        const struct controller_address *other = &renewal->controllers.at[i];
        struct node_state state;

        if (other->id == renewal->node_id || query_node(other, QUERY_TIMEOUT_MS, &state) == QUERY_CONTROLLER)
            continue;
        LOG_INFO("controller.renewal", "text=\"the restart waits for the controller at %s:%u\"", other->host,
                 other->port);
        return false;
    }
    return true;
}

bool renewal_may_restart(const struct renewal *renewal, int64_t waited_us)
{
    for (unsigned i = 0; i < renewal->count; i++) {
        if (renewal->at[i].is_refused) /* a later change has spoiled the files */
            return false;
    }
    if (!renewal_is_turn(&renewal->controllers, renewal->node_id, clock_wall_ms(&real_clock)))
        return false;
    return waited_us >= PATIENCE_US || other_controllers_run(renewal);
}
