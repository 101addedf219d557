/* The state of an exchange names the token that the broker expects next:
 *
 *   TICKET           A valid ticket leads to ACKNOWLEDGEMENT if the broker has a token to return.
 *                    Otherwise the broker offers its security layers at once.
 *   ACKNOWLEDGEMENT  The client sends an empty token, and gets that offer.
 *   LAYER_CHOICE     The client answers the offer, which ends the exchange. */
#include "broker/core/sasl/sasl_gssapi.h"

#include "common/auth/libgssapi.h"
#include "common/list.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define TEXT_BYTES_MAX    4096u
#define ERRNO_MAX         4095u
#define NO_SECURITY_LAYER 1
#define LAYER_OFFER       "\1\0\0\0" /* NO_SECURITY_LAYER, for which RFC 4752 demands the buffer size 0 */
#define REPLAY_CACHE_TYPE "file2:"
#define RULES_KEY         "sasl.kerberos.principal.to.local.rules"

struct gssapi_mechanism {
    struct sasl_mechanism base;
    char *principal;
    char *keytab;       /* NULL for the default */
    gss_cred_id_t keys; /* names the keytab, which the library opens for each ticket */
    struct buf default_realm;
    struct kerberos_rules *rules;
};

struct gssapi_exchange {
    struct sasl_exchange base;
    const struct gssapi_mechanism *mechanism;
    enum { GSSAPI_AT_TICKET, GSSAPI_AT_ACKNOWLEDGEMENT, GSSAPI_AT_LAYER_CHOICE } state;
    gss_ctx_id_t context;
    struct buf principal;
    struct buf user;
    struct buf reason;
};

/* ---- the broker's credentials ---- */

/* The library's replay cache must be a file. This one is in memory, so that a full or stalled disk does not
 * lock out the operator. All listeners share it until the process ends. */
static char replay_cache[sizeof REPLAY_CACHE_TYPE "/proc/self/fd/-2147483648"];

static void create_replay_cache(void)
{
    snprintf(replay_cache, sizeof replay_cache, REPLAY_CACHE_TYPE "/proc/self/fd/%d",
             memfd_create("kerberos-replays", MFD_CLOEXEC));
}

static bool open_replay_cache(struct buf *reason)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, create_replay_cache);
    if (access(replay_cache + strlen(REPLAY_CACHE_TYPE), W_OK) == 0)
        return true;
    buf_append_text(reason, "the replay cache needs /proc and the system call memfd_create");
    return false;
}

/* Without the name, the library would accept a ticket for any service in the keytab. Without the set of
 * mechanisms, it would negotiate others than Kerberos. */
static bool acquire_service_keys(struct gssapi_mechanism *mechanism, struct buf *reason)
{
    gss_key_value_element_desc places[] = {{"rcache", replay_cache}, {"keytab", mechanism->keytab}};
    gss_key_value_set_desc store = {mechanism->keytab == NULL ? 1 : 2, places};
    gss_OID_set_desc only_kerberos = {1, libgssapi.mechanism};
    gss_buffer_desc text = libgssapi_buffer(str_of(mechanism->principal));
    gss_name_t name = GSS_C_NO_NAME;
    OM_uint32 minor;
    OM_uint32 major = libgssapi.import_name(&minor, &text, libgssapi.principal_name, &name);

    if (major == GSS_S_COMPLETE)
        major = libgssapi.acquire_cred_from(&minor, name, GSS_C_INDEFINITE, &only_kerberos, GSS_C_ACCEPT,
                                            &store, &mechanism->keys, NULL, NULL);
    if (major != GSS_S_COMPLETE) {
        buf_append_text(reason, "cannot read the broker's key: ");
        libgssapi_describe(GSS_S_FAILURE, minor, reason); /* only the minor status names the file */
        buf_append_text(reason, "; compare principal and keyTab with klist -k, as the broker's user");
    }
    libgssapi.release_name(&minor, &name);
    return major == GSS_S_COMPLETE;
}

/* Without a default realm, the rule DEFAULT applies to no principal. */
static bool read_default_realm(struct buf *to, struct buf *reason)
{
    krb5_context context;
    krb5_error_code code = libkrb5.init_context(&context);
    char *realm;

    if (code != 0) {
        buf_append_text(reason, "cannot read krb5.conf: ");
        libkrb5_describe(NULL, code, reason);
        return false;
    }
    if (libkrb5.get_default_realm(context, &realm) == 0) {
        buf_append_text(to, realm);
        libkrb5.free_default_realm(context, realm);
    }
    libkrb5.free_context(context);
    return true;
}

/* ---- the exchange ---- */

static enum sasl_outcome refuse_gssapi(struct gssapi_exchange *exchange, const char *reason)
{
    buf_append_text(&exchange->reason, reason);
    return SASL_REFUSED;
}

static bool is_system_failure(OM_uint32 major, OM_uint32 minor)
{
    return major == GSS_S_FAILURE && minor > 0 && minor <= ERRNO_MAX;
}

/* Kafka lets the client retry after the first two causes. The others are faults of the broker. */
static enum sasl_outcome fail_gssapi(struct gssapi_exchange *exchange, OM_uint32 major, OM_uint32 minor)
{
    bool is_temporary = minor == (OM_uint32)KRB5KRB_AP_ERR_REPEAT ||
                        minor == (OM_uint32)KRB5KRB_AP_ERR_TKT_NYV ||
                        minor == (OM_uint32)KRB5KRB_AP_ERR_NOKEY || is_system_failure(major, minor);

    libgssapi_describe(major, minor, &exchange->reason);
    return is_temporary ? SASL_RETRY : SASL_REFUSED;
}

static void move_gssapi_buffer(gss_buffer_t from, struct buf *to)
{
    OM_uint32 ignored;

    buf_append(to, from->value, from->length);
    libgssapi.release_buffer(&ignored, from);
}

static enum sasl_outcome map_client_name(struct gssapi_exchange *exchange, gss_name_t client)
{
    struct str realm = buf_view(&exchange->mechanism->default_realm);
    gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
    OM_uint32 minor;
    OM_uint32 major = libgssapi.display_name(&minor, client, &text, NULL);
    enum pst_status status;

    if (major != GSS_S_COMPLETE)
        return fail_gssapi(exchange, major, minor);
    move_gssapi_buffer(&text, &exchange->principal);
    if (str_starts_with(buf_view(&exchange->principal), KRB5_WELLKNOWN_NAMESTR "/"))
        return refuse_gssapi(exchange, "the ticket is anonymous");
    status = exchange->principal.status;
    if (status == PST_OK)
        status = kerberos_rules_apply(exchange->mechanism->rules, realm, buf_view(&exchange->principal),
                                      &exchange->user);
    if (status == PST_OK || status == PST_NOMEM)
        return status == PST_OK ? SASL_CONTINUE : SASL_NOMEM;
    if (status != PST_NOT_FOUND)
        return refuse_gssapi(exchange,
                             "the matching rule of " RULES_KEY " gives no name, or one with / or @");
    buf_printf(&exchange->reason,
               "no rule of " RULES_KEY " applies; the default_realm of krb5.conf is '%.*s'",
               STR_FORMAT(realm));
    return SASL_REFUSED;
}

static enum sasl_outcome offer_layers(struct gssapi_exchange *exchange, struct buf *response)
{
    gss_buffer_desc offer = libgssapi_buffer(STR_LITERAL(LAYER_OFFER)), wrapped = GSS_C_EMPTY_BUFFER;
    OM_uint32 minor;
    OM_uint32 major = libgssapi.wrap(&minor, exchange->context, 0, GSS_C_QOP_DEFAULT, &offer, NULL, &wrapped);

    if (major != GSS_S_COMPLETE)
        return fail_gssapi(exchange, major, minor);
    move_gssapi_buffer(&wrapped, response);
    exchange->state = GSSAPI_AT_LAYER_CHOICE;
    return SASL_CONTINUE;
}

/* The errors of the Kerberos protocol are negative. For others, the library may say no more
 * than "Success". */
static bool is_malformed_ticket(OM_uint32 major, OM_uint32 minor)
{
    return major == GSS_S_DEFECTIVE_TOKEN || ((int32_t)minor >= 0 && !is_system_failure(major, minor));
}

/* Only a client that asks for mutual authentication gets a token back, which it then acknowledges. */
static enum sasl_outcome accept_ticket(struct gssapi_exchange *exchange, struct str token,
                                       struct buf *response)
{
    gss_buffer_desc input = libgssapi_buffer(token), output = GSS_C_EMPTY_BUFFER;
    gss_name_t client = GSS_C_NO_NAME;
    enum sasl_outcome outcome;
    OM_uint32 major, minor;

    major = libgssapi.accept_sec_context(&minor, &exchange->context, exchange->mechanism->keys, &input,
                                         GSS_C_NO_CHANNEL_BINDINGS, &client, NULL, &output, NULL, NULL, NULL);
    if (major == GSS_S_COMPLETE)
        outcome = map_client_name(exchange, client);
    else if (is_malformed_ticket(major, minor))
        outcome = refuse_gssapi(exchange, "the token is not a Kerberos 5 ticket");
    else
        outcome = fail_gssapi(exchange, major, minor);
    exchange->state = GSSAPI_AT_ACKNOWLEDGEMENT;
    if (outcome == SASL_CONTINUE && output.length == 0)
        outcome = offer_layers(exchange, response);
    move_gssapi_buffer(&output, response);
    libgssapi.release_name(&minor, &client);
    return outcome;
}

/* An authorization id may follow the four bytes. As in Kafka, it has no effect. */
static enum sasl_outcome check_layer_choice(struct gssapi_exchange *exchange, struct str token)
{
    gss_buffer_desc wrapped = libgssapi_buffer(token), choice = GSS_C_EMPTY_BUFFER;
    enum sasl_outcome outcome = SASL_DONE;
    OM_uint32 minor;
    OM_uint32 major = libgssapi.unwrap(&minor, exchange->context, &wrapped, &choice, NULL, NULL);

    if (GSS_ERROR(major))
        outcome = fail_gssapi(exchange, major, minor);
    else if (choice.length < 4 || *(const uint8_t *)choice.value != NO_SECURITY_LAYER)
        outcome = refuse_gssapi(exchange, "the client asks for a SASL security layer; use SASL_SSL instead");
    libgssapi.release_buffer(&minor, &choice);
    return outcome;
}

static enum sasl_outcome step_gssapi(struct sasl_exchange *base, struct str token, struct sasl_step *step)
{
    struct gssapi_exchange *exchange = CONTAINER_OF(base, struct gssapi_exchange, base);
    enum sasl_outcome outcome;

    if (exchange->state == GSSAPI_AT_TICKET)
        outcome = accept_ticket(exchange, token, step->response);
    else if (exchange->state == GSSAPI_AT_LAYER_CHOICE)
        outcome = check_layer_choice(exchange, token);
    else if (token.length == 0)
        outcome = offer_layers(exchange, step->response);
    else
        outcome = refuse_gssapi(exchange, "the client's second token is not empty");
    step->user = buf_view(outcome == SASL_DONE ? &exchange->user : &exchange->principal);
    step->has_no_token = outcome == SASL_DONE;
    if (outcome == SASL_REFUSED || outcome == SASL_RETRY) {
        buf_reset(step->response);
        buf_put_u8(&exchange->reason, 0);
        step->reason = exchange->reason.status == PST_OK ? (const char *)exchange->reason.at : NULL;
    }
    return outcome;
}

static void end_gssapi(struct sasl_exchange *base)
{
    struct gssapi_exchange *exchange = CONTAINER_OF(base, struct gssapi_exchange, base);
    OM_uint32 ignored;

    if (exchange->context != GSS_C_NO_CONTEXT)
        libgssapi.delete_sec_context(&ignored, &exchange->context, GSS_C_NO_BUFFER);
    buf_free(&exchange->principal);
    buf_free(&exchange->user);
    buf_free(&exchange->reason);
    free(exchange);
}

/* ---- the mechanism ---- */

static struct sasl_exchange *begin_gssapi(struct sasl_mechanism *base)
{
    struct gssapi_exchange *exchange = calloc(1, sizeof *exchange);

    if (exchange == NULL)
        return NULL;
    exchange->base = (struct sasl_exchange){step_gssapi, end_gssapi};
    exchange->mechanism = CONTAINER_OF(base, struct gssapi_mechanism, base);
    buf_init(&exchange->principal, TEXT_BYTES_MAX);
    buf_init(&exchange->user, TEXT_BYTES_MAX);
    buf_init(&exchange->reason, TEXT_BYTES_MAX);
    return &exchange->base;
}

static void free_gssapi(struct sasl_mechanism *base)
{
    struct gssapi_mechanism *mechanism = CONTAINER_OF(base, struct gssapi_mechanism, base);
    OM_uint32 ignored;

    if (mechanism->keys != GSS_C_NO_CREDENTIAL)
        libgssapi.release_cred(&ignored, &mechanism->keys);
    kerberos_rules_free(mechanism->rules);
    buf_free(&mechanism->default_realm);
    free(mechanism->keytab);
    free(mechanism->principal);
    free(mechanism);
}

enum pst_status sasl_gssapi_new(const char *principal, const char *keytab, struct kerberos_rules *rules,
                                struct sasl_mechanism **ret)
{
    struct gssapi_mechanism *mechanism = malloc(sizeof *mechanism);

    if (mechanism == NULL) {
        kerberos_rules_free(rules);
        return PST_NOMEM;
    }
    *mechanism = (struct gssapi_mechanism){.base = {"GSSAPI", begin_gssapi, free_gssapi},
                                           .principal = strdup(principal),
                                           .keytab = keytab == NULL ? NULL : strdup(keytab),
                                           .rules = rules};
    buf_init(&mechanism->default_realm, TEXT_BYTES_MAX);
    if (mechanism->principal == NULL || (keytab != NULL && mechanism->keytab == NULL)) {
        free_gssapi(&mechanism->base);
        return PST_NOMEM;
    }
    *ret = &mechanism->base;
    return PST_OK;
}

bool sasl_gssapi_open(struct sasl_mechanism *mechanism, struct buf *reason)
{
    struct gssapi_mechanism *gssapi = CONTAINER_OF(mechanism, struct gssapi_mechanism, base);

    return libgssapi_load(reason) == PST_OK && read_default_realm(&gssapi->default_realm, reason) &&
           open_replay_cache(reason) && acquire_service_keys(gssapi, reason);
}
