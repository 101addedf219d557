/* OAUTHBEARER (RFC 7628) sends a token from an issuer that the broker trusts. */
#include "protocol/link/sasl_internal.h"

#include <stdatomic.h>

static enum pst_status fetch_token(struct signin *signin)
{
    struct account *account = signin->account;
    enum pst_status status;

    pthread_mutex_lock(&account->slow);
    status = account->tokens->get(account->tokens, atomic_exchange(&account->refused, false), &signin->token,
                                  &signin->reason);
    pthread_mutex_unlock(&account->slow);
    if (status == PST_OK && signin->token.length == 0) {
        buf_append_text(&signin->reason, "there is no token");
        status = PST_DENIED;
    }
    return status == PST_OK ? signin->token.status : status;
}

static enum pst_status answer_with_token(struct signin *signin, struct str heard, struct buf *out)
{
    if (heard.length > 0) { /* an error challenge; the broker fails the authentication after this reply */
        signin->account->refused = true;
        buf_put_u8(out, 1);
        return out->status;
    }
    if (!str_is_null(heard))
        return PST_OK;
    if (signin->token.length == 0)
        return PST_AGAIN;
    buf_append_text(out, "n,,\001auth=Bearer ");
    buf_append_str(out, buf_view(&signin->token));
    buf_put_u8(out, 1);
    if (signin->account->extensions != NULL)
        buf_append_text(out, signin->account->extensions);
    buf_put_u8(out, 1);
    return out->status;
}

const struct signin_mechanism signin_oauth = {
    .name = "OAUTHBEARER",
    .respond = answer_with_token,
    .prepare = fetch_token,
    .advice = "it may have expired, or be for another cluster",
};
