/* Finds the keys for S3, in the order of Amazon's libraries, and renews temporary ones. */
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/store/s3.h"
#include "common/url.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define RENEW_AHEAD_MS   (15 * 60 * 1000)
#define RENEW_AGAIN_MS   10000 /* after a failed renewal, or one that a refusal has caused */
#define TOKEN_FILE_MAX   32768
#define CONTAINER_ORIGIN "http://169.254.170.2"
#define INSTANCE_ORIGIN  "http://169.254.169.254"

struct key_source {
    const char *name;
    const char *advice;
    /* Fills the request whose response has the keys. */
    enum pst_status (*prepare)(struct s3_credentials *credentials, struct s3_exchange *exchange,
                               struct store_error *error);
};

/* All times are by the wall clock. */
struct s3_credentials {
    const struct key_source *source; /* NULL: the keys are permanent */
    struct s3_http *http;
    char url[2048];

    pthread_mutex_t renewal_lock; /* held during a renewal; taken before `lock` */
    struct buf form;
    struct store_body body;
    struct store_error outcome; /* of the last renewal */
    _Atomic uint64_t renewals;

    pthread_mutex_t lock;
    struct s3_keys keys;
    int64_t renew_ms;
    int64_t refused_ms;
};

static const char *variable(const char *name)
{
    return s3_setting(NULL, name);
}

static struct str first_line(struct str text)
{
    size_t length = 0;

    while (length < text.length && (unsigned char)text.at[length] >= ' ')
        length++;
    return str_of_bytes(text.at, length);
}

/* The platform replaces a token file from time to time. The caller frees *ret. */
static enum pst_status read_identity_token(const char *path, char **ret, struct store_error *error)
{
    size_t length;
    enum pst_status status = file_read_all(path, TOKEN_FILE_MAX, ret, &length);

    return status == PST_OK
               ? PST_OK
               : store_fail(error, status, "", "cannot read %s: %s", path, pst_status_text(status));
}

/* The error quotes only the response's code, since its message may repeat a token. */
static enum pst_status ask(struct s3_credentials *credentials, struct s3_exchange *exchange,
                           struct store_error *error)
{
    enum pst_status status = s3_http_send(credentials->http, exchange, error);
    char code[48];

    if (status != PST_OK || exchange->code == 200)
        return status;
    s3_xml_text(buf_view(&exchange->response), "Code", code, sizeof code);
    return store_fail(error, PST_DENIED, "", "HTTP %ld%s%s", exchange->code, code[0] == '\0' ? "" : " ",
                      code);
}

static void add_field(struct buf *form, const char *name, const char *value)
{
    if (value == NULL)
        return;
    buf_printf(form, "&%s=", name);
    url_escape(form, first_line(str_of(value)), "");
}

static enum pst_status prepare_web_identity(struct s3_credentials *credentials, struct s3_exchange *exchange,
                                            struct store_error *error)
{
    const char *session = variable("AWS_ROLE_SESSION_NAME");
    struct buf *form = &credentials->form;
    char *token;

    if (read_identity_token(variable("AWS_WEB_IDENTITY_TOKEN_FILE"), &token, error) != PST_OK)
        return PST_DENIED;
    buf_append_text(form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15");
    add_field(form, "RoleArn", variable("AWS_ROLE_ARN"));
    add_field(form, "RoleSessionName", session != NULL ? session : "penstock");
    add_field(form, "WebIdentityToken", token);
    free(token);
    credentials->body.tail = buf_view(form);
    exchange->method = "POST";
    exchange->body = &credentials->body;
    buf_append_text(&exchange->url, credentials->url);
    buf_append_text(&exchange->headers, "Content-Type:application/x-www-form-urlencoded\n");
    return form->status == PST_OK ? PST_OK : store_fail_with(error, PST_NOMEM);
}

static enum pst_status prepare_container(struct s3_credentials *credentials, struct s3_exchange *exchange,
                                         struct store_error *error)
{
    const char *path = variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    char *content = NULL;
    struct str token;

    if (path != NULL && read_identity_token(path, &content, error) != PST_OK)
        return PST_DENIED;
    token = first_line(str_of(s3_setting(content, "AWS_CONTAINER_AUTHORIZATION_TOKEN")));
    if (token.length > 0)
        buf_printf(&exchange->headers, "Authorization:%.*s\n", STR_FORMAT(token));
    free(content);
    exchange->avoids_proxy = true;
    buf_append_text(&exchange->url, credentials->url);
    return PST_OK;
}

static void address_instance(const struct s3_credentials *credentials, const char *path,
                             struct s3_exchange *exchange)
{
    exchange->avoids_proxy = true;
    buf_printf(&exchange->url, "%s%slatest/%s", credentials->url,
               text_ends_with(credentials->url, "/") ? "" : "/", path);
}

static void address_roles(const struct s3_credentials *credentials, const struct s3_exchange *session,
                          struct s3_exchange *exchange)
{
    struct str token = first_line(buf_view(&session->response));

    address_instance(credentials, "meta-data/iam/security-credentials/", exchange);
    buf_printf(&exchange->headers, "x-aws-ec2-metadata-token:%.*s\n", STR_FORMAT(token));
}

static enum pst_status prepare_instance(struct s3_credentials *credentials, struct s3_exchange *exchange,
                                        struct store_error *error)
{
    struct s3_exchange session;
    struct s3_exchange role;
    enum pst_status status;

    s3_exchange_init(&session, "PUT");
    s3_exchange_init(&role, "GET");
    session.body = &credentials->body;
    address_instance(credentials, "api/token", &session);
    buf_append_text(&session.headers, "x-aws-ec2-metadata-token-ttl-seconds:21600\n");
    status = ask(credentials, &session, error);
    if (status == PST_OK) {
        address_roles(credentials, &session, &role);
        status = ask(credentials, &role, error);
    }
    address_roles(credentials, &session, exchange);
    url_escape(&exchange->url, first_line(buf_view(&role.response)), "+=,@");
    s3_exchange_free(&session);
    s3_exchange_free(&role);
    return status;
}

static const struct key_source web_identity = {
    .name = "the web identity",
    .advice = "check AWS_ROLE_ARN, AWS_WEB_IDENTITY_TOKEN_FILE and the role's trust policy",
    .prepare = prepare_web_identity};
static const struct key_source container = {
    .name = "the container's endpoint",
    .advice = "check the role of the task or pod, and the variables AWS_CONTAINER_*",
    .prepare = prepare_container};
static const struct key_source instance = {
    .name = "the instance metadata",
    .advice = "check that the instance has a role, and for a container a hop limit of 2",
    .prepare = prepare_instance};

/* --- the choice of a source --- */

static enum pst_status use_permanent_keys(struct s3_keys *keys, const char *id, const char *secret,
                                          const char *token, struct store_error *error)
{
    const struct str texts[] = {first_line(str_of(id)), first_line(str_of(secret)),
                                first_line(str_of(token))};
    const size_t sizes[] = {sizeof keys->id, sizeof keys->secret, sizeof keys->token};
    char *const fields[] = {keys->id, keys->secret, keys->token};
    bool fits = true;

    for (size_t i = 0; i < 3 && fits; i++) {
        fits = texts[i].length < sizes[i];
        if (fits && texts[i].length > 0)
            memcpy(fields[i], texts[i].at, texts[i].length);
    }
    if (fits && s3_keys_are_valid(keys))
        return PST_OK;
    return store_fail(error, PST_INVALID,
                      "give both its id and its secret, in the settings or in the environment",
                      "the store's access key is incomplete or malformed");
}

static bool is_local_host(struct str authority)
{
    struct in_addr address;
    struct str host, port;
    char name[256];

    url_split_address(authority, &host, &port);
    snprintf(name, sizeof name, "%.*s", STR_FORMAT(host));
    return str_list_has(STR_LITERAL("localhost,::1,169.254.170.2,169.254.170.23,fd00:ec2::23"), host) ||
           (inet_pton(AF_INET, name, &address) == 1 && ntohl(address.s_addr) >> 24 == IN_LOOPBACKNET);
}

static enum pst_status use_source(struct s3_credentials *credentials, const struct key_source *source,
                                  const char *url, const char *path, struct store_error *error)
{
    size_t length = (size_t)snprintf(credentials->url, sizeof credentials->url, "%s%s", url, path);
    struct str host = s3_host_of(credentials->url);

    credentials->source = source;
    if (length >= sizeof credentials->url || str_is_null(host))
        return store_fail(error, PST_INVALID, "write http://HOST/PATH or https://HOST/PATH",
                          "the URL of %s is not valid", source->name);
    if (source == &container && !text_starts_with(url, "https://") && !is_local_host(host))
        return store_fail(error, PST_INVALID,
                          "use https or a loopback address in AWS_CONTAINER_CREDENTIALS_FULL_URI",
                          "%s would send keys over the network unencrypted", source->name);
    return PST_OK;
}

static enum pst_status choose_source(struct s3_credentials *credentials,
                                     const struct store_settings *settings, const struct s3_address *address,
                                     struct store_error *error)
{
    const char *container_path = variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *container_url = variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    const char *instance_url = variable("AWS_EC2_METADATA_SERVICE_ENDPOINT");
    const char *instance_disabled = variable("AWS_EC2_METADATA_DISABLED");

    if (str_of(settings->access_key_id).length > 0 || str_of(settings->secret_access_key).length > 0)
        return use_permanent_keys(&credentials->keys, settings->access_key_id, settings->secret_access_key,
                                  NULL, error);
    if (variable("AWS_ACCESS_KEY_ID") != NULL)
        return use_permanent_keys(&credentials->keys, variable("AWS_ACCESS_KEY_ID"),
                                  variable("AWS_SECRET_ACCESS_KEY"), variable("AWS_SESSION_TOKEN"), error);
    if (variable("AWS_WEB_IDENTITY_TOKEN_FILE") != NULL)
        return use_source(credentials, &web_identity, address->sts_url, "", error);
    if (container_path != NULL)
        return use_source(credentials, &container, CONTAINER_ORIGIN, container_path, error);
    if (container_url != NULL)
        return use_source(credentials, &container, container_url, "", error);
    if (settings->asks_instance_metadata &&
        (instance_disabled == NULL || strcasecmp(instance_disabled, "true") != 0))
        return use_source(credentials, &instance, instance_url != NULL ? instance_url : INSTANCE_ORIGIN, "",
                          error);
    return store_fail(error, PST_INVALID,
                      "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or for a broker "
                      "penstock.tier.access.key.id and penstock.tier.secret.access.key; an instance's role "
                      "needs penstock.tier.instance.metadata.enable or --instance-metadata",
                      "there are no credentials for the store");
}

enum pst_status s3_credentials_new(const struct store_settings *settings, const struct s3_address *address,
                                   struct s3_http *http, struct s3_credentials **ret,
                                   struct store_error *error)
{
    struct s3_credentials *credentials = calloc(1, sizeof *credentials);

    *ret = credentials;
    if (credentials == NULL)
        return store_fail_with(error, PST_NOMEM);
    credentials->http = http;
    pthread_mutex_init(&credentials->renewal_lock, NULL);
    pthread_mutex_init(&credentials->lock, NULL);
    return choose_source(credentials, settings, address, error);
}

void s3_credentials_free(struct s3_credentials *credentials)
{
    if (credentials == NULL)
        return;
    pthread_mutex_destroy(&credentials->renewal_lock);
    pthread_mutex_destroy(&credentials->lock);
    explicit_bzero(credentials, sizeof *credentials);
    free(credentials);
}

/* --- renewal --- */

static enum pst_status fetch_keys(struct s3_credentials *credentials, struct s3_keys *ret,
                                  struct store_error *error)
{
    const struct key_source *source = credentials->source;
    struct s3_exchange exchange;
    enum pst_status status;

    s3_exchange_init(&exchange, "GET");
    buf_init(&credentials->form, 4 * TOKEN_FILE_MAX);
    status = source->prepare(credentials, &exchange, error);
    if (status == PST_OK)
        status = ask(credentials, &exchange, error);
    if (status == PST_OK && !s3_parse_keys((char *)exchange.response.at, exchange.response.length, ret))
        status = store_fail(error, PST_DENIED, "", "the response has no valid keys");
    buf_free(&credentials->form);
    s3_exchange_free(&exchange);
    if (status == PST_OK || status == PST_CLOSED)
        return status;
    return store_fail(error, PST_DENIED, source->advice, "%s gave no credentials: %s", source->name,
                      error->text);
}

static void renew(struct s3_credentials *credentials)
{
    struct s3_keys keys = {0};
    enum pst_status status = fetch_keys(credentials, &keys, &credentials->outcome);
    int64_t now_ms = clock_wall_ms(&real_clock);

    credentials->outcome.status = status;
    pthread_mutex_lock(&credentials->lock);
    if (status == PST_OK) {
        credentials->keys = keys;
        credentials->renew_ms = keys.expires_ms - min_i64(RENEW_AHEAD_MS, (keys.expires_ms - now_ms) / 2);
    } else {
        credentials->renew_ms = now_ms + RENEW_AGAIN_MS;
    }
    credentials->renewals++;
    pthread_mutex_unlock(&credentials->lock);
}

/* Returns the time at which they should be renewed. */
static int64_t copy_current_keys(struct s3_credentials *credentials, struct s3_keys *ret)
{
    int64_t renew_ms;

    pthread_mutex_lock(&credentials->lock);
    *ret = credentials->keys;
    renew_ms = min_i64(credentials->renew_ms, ret->expires_ms);
    pthread_mutex_unlock(&credentials->lock);
    return renew_ms;
}

/* While the old keys are valid, only one thread waits for new ones, and a failed renewal does no harm. */
enum pst_status s3_credentials_get(struct s3_credentials *credentials, struct s3_keys *ret,
                                   struct store_error *error)
{
    uint64_t renewals = credentials->renewals;
    int64_t renew_ms = copy_current_keys(credentials, ret);
    int64_t now_ms = clock_wall_ms(&real_clock);
    bool has_expired = now_ms >= ret->expires_ms;

    if (credentials->source == NULL || now_ms < renew_ms)
        return PST_OK;
    if (has_expired)
        pthread_mutex_lock(&credentials->renewal_lock);
    else if (pthread_mutex_trylock(&credentials->renewal_lock) != 0)
        return PST_OK;
    if (credentials->renewals == renewals)
        renew(credentials);
    *error = credentials->outcome;
    pthread_mutex_unlock(&credentials->renewal_lock);
    copy_current_keys(credentials, ret);
    return has_expired ? error->status : PST_OK;
}

bool s3_credentials_refused(struct s3_credentials *credentials, const struct s3_keys *keys)
{
    int64_t now_ms = clock_wall_ms(&real_clock);
    bool may_differ;

    if (credentials->source == NULL)
        return false;
    pthread_mutex_lock(&credentials->lock);
    may_differ = strcmp(credentials->keys.id, keys->id) != 0 || credentials->renew_ms == 0;
    if (!may_differ && llabs(now_ms - credentials->refused_ms) >= RENEW_AGAIN_MS) {
        credentials->refused_ms = now_ms;
        credentials->renew_ms = 0;
        may_differ = true;
    }
    pthread_mutex_unlock(&credentials->lock);
    return may_differ;
}
