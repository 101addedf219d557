#include "protocol/settings/tokens.h"

#include "common/base64.h"
#include "common/json/json_escape.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/file_ops.h"
#include "common/os/input_file.h"
#include "common/text/properties.h"

#include <openssl/crypto.h>
#include <stdlib.h>

#define TOKEN_BYTES_MAX       (256u * 1024u)
#define UNSECURED_SECONDS     3600
#define UNSECURED_SECONDS_MAX (100ll * 365 * 86400)

/* ---- a fixed token, or a token file ---- */

struct stored_token {
    struct token_source source;
    char *text; /* the token, or the file's path */
};

static void stored_token_free(struct token_source *source)
{
    struct stored_token *stored = CONTAINER_OF(source, struct stored_token, source);

    OPENSSL_cleanse(stored->text, strlen(stored->text));
    free(stored->text);
    free(stored);
}

static enum pst_status get_fixed(struct token_source *source, bool refused, struct buf *token,
                                 struct buf *reason)
{
    (void)refused;
    (void)reason;
    buf_append_text(token, CONTAINER_OF(source, struct stored_token, source)->text);
    return token->status;
}

static enum pst_status read_token_file(struct token_source *source, bool refused, struct buf *token,
                                       struct buf *reason)
{
    const char *path = CONTAINER_OF(source, struct stored_token, source)->text;
    enum pst_status status;
    char *content;
    size_t length;

    (void)refused;
    status = file_read_all(path, TOKEN_BYTES_MAX, &content, &length);
    if (status != PST_OK) {
        buf_printf(reason, "the token cannot be read from %s: %s", path, file_read_failure(status));
        return status == PST_NOMEM ? status : PST_DENIED;
    }
    buf_append_str(token, properties_trim(str_of_bytes(content, length)));
    OPENSSL_cleanse(content, length);
    free(content);
    if (token->length > 0)
        return token->status;
    buf_printf(reason, "%s holds no token", path);
    return PST_DENIED;
}

static struct token_source *store_token(const char *text, enum pst_status (*get)(struct token_source *, bool,
                                                                                 struct buf *, struct buf *))
{
    struct stored_token *stored = calloc(1, sizeof *stored);

    if (stored == NULL)
        return NULL;
    stored->source = (struct token_source){.get = get, .free = stored_token_free};
    stored->text = strdup(text);
    if (stored->text != NULL)
        return &stored->source;
    free(stored);
    return NULL;
}

struct token_source *token_fixed(const char *token)
{
    return store_token(token, get_fixed);
}

struct token_source *token_file(const char *path)
{
    return store_token(path, read_token_file);
}

/* ---- unsecured JSON Web Tokens: {"alg":"none"} . claims . empty signature ---- */

struct unsecured {
    struct token_source source;
    struct buf claims; /* ,"name":value ... */
    int64_t seconds;
};

static enum pst_status get_unsecured(struct token_source *source, bool refused, struct buf *token,
                                     struct buf *reason)
{
    const struct unsecured *unsecured = CONTAINER_OF(source, struct unsecured, source);
    int64_t now_s = clock_wall_ms(&real_clock) / 1000;
    enum pst_status status;
    struct buf claims;

    (void)refused;
    (void)reason;
    buf_init(&claims, TOKEN_BYTES_MAX);
    buf_printf(&claims, "{\"iat\":%lld,\"exp\":%lld", (long long)now_s,
               (long long)(now_s + unsecured->seconds));
    buf_append_str(&claims, buf_view(&unsecured->claims));
    buf_put_u8(&claims, '}');
    status = claims.status;
    base64_append_url(token, STR_LITERAL("{\"alg\":\"none\"}"));
    buf_put_u8(token, '.');
    base64_append_url(token, buf_view(&claims));
    buf_put_u8(token, '.');
    buf_free(&claims);
    return status == PST_OK ? token->status : status;
}

static void unsecured_free(struct token_source *source)
{
    struct unsecured *unsecured = CONTAINER_OF(source, struct unsecured, source);

    buf_free(&unsecured->claims);
    free(unsecured);
}

/* In a list such as "|a|b", the first character is the separator. */
static void append_list(struct buf *out, struct str value)
{
    const char *end = value.at + value.length;
    char comma = '[';

    for (const char *at = value.at; at < end; comma = ',') {
        const char *next = memchr(at + 1, *value.at, (size_t)(end - at - 1));

        if (next == NULL)
            next = end;
        buf_put_u8(out, (uint8_t)comma);
        json_append_text(out, str_of_bytes(at + 1, (size_t)(next - at - 1)));
        at = next;
    }
    buf_append_text(out, comma == '[' ? "[]" : "]");
}

/* Returns the rest of an option's name after `prefix`, or null if the prefix differs or nothing follows
 * it. */
static struct str name_after(struct str name, const char *prefix)
{
    return str_take_prefix(&name, prefix) && name.length > 0 ? name : str_null();
}

static bool add_claim(struct unsecured *unsecured, const struct jaas_option *option)
{
    struct str text = name_after(option->name, "unsecuredLoginStringClaim_");
    struct str number = name_after(option->name, "unsecuredLoginNumberClaim_");
    struct str list = name_after(option->name, "unsecuredLoginListClaim_");
    struct str claim = text.length > 0 ? text : number.length > 0 ? number : list;
    double value;

    if (claim.length == 0)
        return !str_equal_text(option->name, "unsecuredLoginLifetimeSeconds") ||
               (str_parse_i64(option->value, &unsecured->seconds) && unsecured->seconds > 0 &&
                unsecured->seconds <= UNSECURED_SECONDS_MAX);
    if (str_equal_text(claim, "iat") || str_equal_text(claim, "exp"))
        return false; /* these claims come from the clock */
    buf_put_u8(&unsecured->claims, ',');
    json_append_text(&unsecured->claims, claim);
    buf_put_u8(&unsecured->claims, ':');
    if (text.length > 0)
        json_append_text(&unsecured->claims, option->value);
    else if (list.length > 0)
        append_list(&unsecured->claims, option->value);
    else if (str_parse_double(option->value, &value))
        buf_append_double(&unsecured->claims, value);
    else
        return false;
    return true;
}

enum pst_status token_unsecured(const struct jaas_module *module, struct token_source **ret,
                                struct buf *reason)
{
    struct unsecured *unsecured = calloc(1, sizeof *unsecured);
    enum pst_status status = PST_OK;

    if (unsecured == NULL)
        return PST_NOMEM;
    unsecured->source = (struct token_source){.get = get_unsecured, .free = unsecured_free};
    unsecured->seconds = UNSECURED_SECONDS;
    buf_init(&unsecured->claims, TOKEN_BYTES_MAX);
    for (size_t i = 0; i < module->option_count && status == PST_OK; i++)
        if (!add_claim(unsecured, &module->options[i])) {
            buf_printf(reason, "%.*s has an invalid value", STR_FORMAT(module->options[i].name));
            status = PST_INVALID;
        }
    if (status == PST_OK)
        status = unsecured->claims.status;
    if (status == PST_OK)
        *ret = &unsecured->source;
    else
        unsecured_free(&unsecured->source);
    return status;
}
