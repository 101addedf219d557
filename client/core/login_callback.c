#include "client/core/login_callback.h"

#include <stdlib.h>

struct login_callback {
    struct token_source source;
    pst_login_fn on_login;
    void *arg;
    bool wants_token;
};

struct pst_login {
    bool wants_token;
    enum pst_status status; /* PST_DENIED until the callback has given a valid answer */
    struct buf *secret;
    struct buf *reason;
};

void pst_login_password(struct pst_login *login, const char *user, const char *password)
{
    if (login->wants_token || str_of(user).length == 0 || str_of(password).length == 0)
        return;
    buf_reset(login->secret);
    buf_append(login->secret, user, strlen(user) + 1);
    buf_append(login->secret, password, strlen(password) + 1);
    login->status = PST_OK;
}

void pst_login_token(struct pst_login *login, const char *token)
{
    if (!login->wants_token || str_of(token).length == 0)
        return;
    buf_reset(login->secret);
    buf_append_text(login->secret, token);
    login->status = PST_OK;
}

void pst_login_fail(struct pst_login *login, const char *reason)
{
    buf_reset(login->reason);
    buf_printf(login->reason, "%.200s", reason == NULL ? "the login callback failed" : reason);
    login->status = PST_IO;
}

static enum pst_status run_login_callback(struct token_source *source, bool refused, struct buf *token,
                                          struct buf *reason)
{
    const struct login_callback *callback = CONTAINER_OF(source, struct login_callback, source);
    struct pst_login login = {
        .wants_token = callback->wants_token, .status = PST_DENIED, .secret = token, .reason = reason};

    callback->on_login(&login, refused, callback->arg);
    if (login.status == PST_DENIED)
        buf_printf(reason, "the login callback must pass %s",
                   login.wants_token ? "a token to pst_login_token"
                                     : "a user name and a password to pst_login_password");
    return login.status;
}

static void free_login_callback(struct token_source *source)
{
    free(CONTAINER_OF(source, struct login_callback, source));
}

enum pst_status login_callback_open(const struct pst_config *config, struct token_source **ret,
                                    struct config_error *error)
{
    static const enum option_id replaced[] = {OPTION_USERNAME, OPTION_PASSWORD, OPTION_JAAS,
                                              OPTION_OAUTH_TOKEN, OPTION_OAUTH_URL};
    struct login_callback *callback;

    for (size_t i = 0; i < sizeof replaced / sizeof replaced[0]; i++)
        if (config->text[replaced[i]][0] != '\0')
            return config_refuse(error, "%s and a login callback are both set: remove one",
                                 config_key(replaced[i]));
    callback = malloc(sizeof *callback);
    if (callback == NULL)
        return PST_NOMEM;
    *callback = (struct login_callback){
        .source = {.get = run_login_callback, .free = free_login_callback, .is_awaited = true},
        .on_login = config->on_login,
        .arg = config->login_arg,
        .wants_token = strcmp(config->text[OPTION_MECHANISM], "OAUTHBEARER") == 0,
    };
    *ret = &callback->source;
    return PST_OK;
}
