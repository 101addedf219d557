#include "broker/core/security/node_certificate.h"

#include "broker/core/names/principal_rules.h"
#include "broker/core/options/cluster_options.h"
#include "broker/core/options/controller_options.h"
#include "broker/core/options/listener_options.h"
#include "common/auth/tls_name.h"
#include "common/os/logger.h"
#include "common/text/severity.h"

#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define TEXT_BYTES_MAX 10000u

/* The aspects of enum tls_aspect, and then this one. */
#define ASPECT_USER    TLS_ASPECT_COUNT

/* ---- how the nodes use a certificate ---- */

static void note_advertised_host(const struct listener_addresses *advertised, const char *name,
                                 struct node_certificate_use *use)
{
    for (unsigned i = 0; i < advertised->count; i++) {
        if (strcasecmp(advertised->at[i].name, name) == 0 &&
            !listener_host_is_wildcard(advertised->at[i].host))
            snprintf(use->host, sizeof use->host, "%s", advertised->at[i].host);
    }
}

static enum pst_status read_controller_use(const struct broker_options *options, const char *name,
                                           struct node_certificate_use *use, struct buf *reason)
{
    struct controller_addresses controllers;
    struct controller_listeners listeners;

    use->to_controllers = true;
    if (!options_run_controller(options))
        return PST_OK;
    if (options_controllers(options, &controllers, reason) != PST_OK ||
        options_controller_listeners(options, &listeners, reason) != PST_OK)
        return PST_INVALID;
    use->as_server = true;
    use->in_quorum = controllers.count > 1;
    note_advertised_host(&listeners.advertised, name, use);
    return PST_OK;
}

static enum pst_status read_broker_use(const struct broker_options *options, const char *name,
                                       struct node_certificate_use *use, struct buf *reason)
{
    struct listener_addresses bound, advertised;
    enum pst_status status = listeners_check(options, &bound, &advertised, reason);

    use->as_server = true;
    if (status == PST_OK)
        note_advertised_host(&advertised, name, use);
    return status;
}

static enum pst_status read_tls_use(const struct broker_options *options,
                                    const struct listener_address *listener, struct node_certificate_use *use,
                                    struct buf *reason)
{
    bool is_lone_controller = use->to_controllers && use->as_server && !use->in_quorum;
    struct listener_tls tls;
    enum pst_status status = listener_tls_read(options, listener, false, &tls, reason);

    if (status != PST_OK)
        return status;
    use->as_client = tls.settings.client_auth != TLS_CLIENT_AUTH_NONE && !is_lone_controller;
    use->has_system_trust = !tls_store_is_set(&tls.settings.trust);
    if (tls.settings.any_host)
        use->host[0] = '\0';
    listener_tls_free(&tls);
    if (listener->protocol != LISTENER_SSL || options->authorizer_class_name[0] == '\0')
        return PST_OK;
    use->super_users = strdup(options->super_users);
    use->mapping_rules =
        strdup(listener_option(options, listener->name, NULL, "ssl.principal.mapping.rules"));
    return use->super_users != NULL && use->mapping_rules != NULL ? PST_OK : PST_NOMEM;
}

enum pst_status node_certificate_use_read(const struct broker_options *options,
                                          const struct listener_address *listener,
                                          struct node_certificate_use *ret, struct buf *reason)
{
    struct str names = str_items(str_of(options->controller_listener_names)), first;
    enum pst_status status;

    *ret = (struct node_certificate_use){0};
    if (!options_join_cluster(options))
        return PST_OK;
    if (str_next_item(&names, &first) && str_is_word(first, listener->name))
        status = read_controller_use(options, listener->name, ret, reason);
    else if (options_run_broker(options) &&
             strcasecmp(listeners_inter_broker_name(options), listener->name) == 0)
        status = read_broker_use(options, listener->name, ret, reason);
    else
        return PST_OK;
    return status == PST_OK ? read_tls_use(options, listener, ret, reason) : status;
}

void node_certificate_use_free(struct node_certificate_use *use)
{
    free(use->super_users);
    free(use->mapping_rules);
    *use = (struct node_certificate_use){0};
}

/* ---- one aspect ---- */

static bool is_listed_user(const char *users, struct str user)
{
    struct str listed;

    for (struct str rest = str_items(str_of(users)); str_next_part(&rest, ';', &listed);) {
        if (str_equal(listed, user))
            return true;
    }
    return false;
}

static enum pst_status check_node_user(const struct node_certificate_use *use, const X509 *certificate,
                                       struct buf *reason)
{
    struct principal_rules *rules = NULL;
    struct buf subject, user;
    enum pst_status status;

    if (!use->as_client || use->super_users == NULL || certificate == NULL)
        return PST_OK;
    buf_init(&subject, TEXT_BYTES_MAX);
    buf_init(&user, TEXT_BYTES_MAX);
    tls_name_append(X509_get_subject_name(certificate), &subject);
    buf_append_text(&user, "User:");
    status = principal_rules_new(use->mapping_rules, &rules, reason);
    if (status == PST_OK && principal_rules_apply(rules, buf_view(&subject), &user) != PST_OK) {
        buf_printf(reason, "ssl.principal.mapping.rules gives no user for %.*s",
                   STR_FORMAT(buf_view(&subject)));
        status = PST_DENIED;
    } else if (status == PST_OK && !is_listed_user(use->super_users, buf_view(&user))) {
        buf_printf(reason, "the certificate makes this node %.*s, who is not in super.users",
                   STR_FORMAT(buf_view(&user)));
        status = PST_DENIED;
    }
    principal_rules_free(rules);
    buf_free(&subject);
    buf_free(&user);
    return status;
}

/* Judges the certificate of `context` in each of its roles, with the trust store and the CRLs of `trust`. */
static enum pst_status check_node_aspect(const struct node_certificate_use *use, int aspect,
                                         const struct tls_context *trust, const struct tls_context *context,
                                         bool ignores_time, struct buf *reason)
{
    struct tls_peer peer = {.trust = trust,
                            .has_system_trust = use->has_system_trust && aspect == TLS_ASPECT_CHAIN,
                            .is_java = use->to_controllers,
                            .ignores_time = ignores_time,
                            .host = use->host[0] == '\0' ? NULL : use->host};
    enum pst_status status = PST_OK;

    if (aspect == ASPECT_USER)
        return check_node_user(use, tls_context_certificate(context), reason);
    if (use->as_server)
        status = tls_peer_accepts(&peer, context, (enum tls_aspect)aspect, reason);
    peer.is_server = true;
    peer.host = NULL;
    if (status == PST_OK && use->as_client)
        status = tls_peer_accepts(&peer, context, (enum tls_aspect)aspect, reason);
    return status;
}

/* ---- a renewal ---- */

static bool has_node_flaw(const struct node_certificate_use *use, int aspect,
                          const struct tls_context *context, bool ignores_time)
{
    struct buf ignored;
    enum pst_status status;

    buf_init(&ignored, TEXT_BYTES_MAX);
    status = check_node_aspect(use, aspect, context, context, ignores_time, &ignored);
    buf_free(&ignored);
    return status == PST_DENIED;
}

/* A node that is locked out already must still take new CAs and CRLs, so an unchanged certificate may have
 * expired or have been revoked. */
static enum pst_status check_renewal_in_role(const struct node_certificate_use *use,
                                             const struct tls_context *old, const struct tls_context *fresh,
                                             bool peers_have_old_trust, struct buf *reason)
{
    const X509 *before = tls_context_certificate(old), *after = tls_context_certificate(fresh);
    bool is_same = before != NULL && after != NULL && X509_cmp(before, after) == 0;
    enum pst_status status = PST_OK;

    for (int aspect = 0; aspect <= ASPECT_USER && status == PST_OK; aspect++) {
        if ((is_same && aspect == TLS_ASPECT_REVOCATION) || has_node_flaw(use, aspect, old, true))
            continue;
        status = check_node_aspect(use, aspect, fresh, fresh, is_same, reason);
        if (status == PST_DENIED && aspect == TLS_ASPECT_CHAIN)
            buf_append_text(reason, "; the listener's trust store must accept the new certificate");
    }
    if (status != PST_OK || !peers_have_old_trust || has_node_flaw(use, TLS_ASPECT_CHAIN, old, false))
        return status;
    status = check_node_aspect(use, TLS_ASPECT_CHAIN, old, fresh, false, reason);
    if (status == PST_DENIED)
        buf_append_text(reason,
                        "; add the new CA to every node's trust store before you replace a certificate");
    return status;
}

enum pst_status node_certificate_check_renewal(const struct node_certificate_use *use,
                                               const struct tls_context *old, const struct tls_context *fresh,
                                               bool peers_have_old_trust, struct buf *reason)
{
    struct node_certificate_use server = *use, client = *use;
    enum pst_status status;

    server.as_client = client.as_server = false;
    status = check_renewal_in_role(&server, old, fresh, peers_have_old_trust, reason);
    if (status == PST_OK)
        status = check_renewal_in_role(&client, old, fresh, peers_have_old_trust, reason);
    if (status == PST_DENIED)
        buf_append_text(reason, " (the other nodes would refuse this node)");
    return status;
}

/* ---- the configuration ---- */

static bool is_certain_refusal(const struct node_certificate_use *use, int aspect,
                               const struct tls_context *context)
{
    switch (aspect) {
    case TLS_ASPECT_CHAIN: /* a node with a self-signed certificate needs to trust only the others' */
        return !use->has_system_trust && X509_self_signed(tls_context_certificate(context), 0) != 1;
    case TLS_ASPECT_SIGNING:
        return use->to_controllers;
    case ASPECT_USER: /* a broker may have an ACL, but the controllers elect a leader before ACLs apply */
        return use->in_quorum;
    default:
        return true;
    }
}

static enum pst_status report_node_flaws(const struct node_certificate_use *use, const char *listener,
                                         const struct tls_context *context, struct buf *messages)
{
    enum pst_status status = PST_OK;
    struct buf reason;

    buf_init(&reason, TEXT_BYTES_MAX);
    for (int aspect = 0; aspect <= ASPECT_USER && status == PST_OK; aspect++) {
        buf_reset(&reason);
        status = check_node_aspect(use, aspect, context, context, false, &reason);
        if (status != PST_DENIED)
            continue;
        status = is_certain_refusal(use, aspect, context) ? PST_INVALID : PST_OK;
        buf_printf(messages, "%slistener %s: the other nodes %s refuse this node's certificate: %.*s\n",
                   status == PST_OK ? SEVERITY_WARNING : SEVERITY_ERROR, listener,
                   status == PST_OK ? "may" : "would", STR_FORMAT(buf_view(&reason)));
    }
    buf_free(&reason);
    return status;
}

static enum pst_status check_node_listener(const struct broker_options *options, bool of_controllers,
                                           struct buf *messages)
{
    struct node_certificate_use use = {0};
    struct tls_context *context = NULL;
    struct listener_tls tls = {0};
    struct listener_address listener;
    enum pst_status status = listener_of_peers(options, of_controllers, &listener, messages);

    if (status != PST_OK || (listener.protocol != LISTENER_SSL && listener.protocol != LISTENER_SASL_SSL))
        return status;
    status = node_certificate_use_read(options, &listener, &use, messages);
    if (status == PST_OK)
        status = listener_tls_read(options, &listener, false, &tls, messages);
    if (status == PST_OK)
        status = listener_tls_scan(&tls, messages);
    if (status == PST_OK)
        status = tls_context_new(&tls.settings, &context, messages);
    if (status == PST_OK)
        status = report_node_flaws(&use, listener.name, context, messages);
    tls_context_unref(context);
    listener_tls_free(&tls);
    node_certificate_use_free(&use);
    return status;
}

enum pst_status node_certificates_check(const struct broker_options *options, struct buf *messages)
{
    enum pst_status status = check_node_listener(options, true, messages);

    return status == PST_OK ? check_node_listener(options, false, messages) : status;
}

void node_certificates_log_refusal(const struct broker_options *options)
{
    struct buf messages;
    struct str line;

    buf_init(&messages, 4 * TEXT_BYTES_MAX);
    if (options_join_cluster(options) && node_certificates_check(options, &messages) == PST_INVALID) {
        for (struct str rest = buf_view(&messages); str_next_part(&rest, '\n', &line);)
            if (str_take_prefix(&line, SEVERITY_ERROR))
                LOG_WARN("tls.certificate", "text=\"%.*s\" help=\"give this node a new certificate\"",
                         STR_FORMAT(line));
    }
    buf_free(&messages);
}
