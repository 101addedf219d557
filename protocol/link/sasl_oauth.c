/* OAUTHBEARER (RFC 7628) sends a token from an issuer that the broker trusts. */
#include "protocol/link/sasl_internal.h"

static enum pst_status oauth_client_step(struct sasl_client *sasl, struct str challenge, struct buf *out)
{
    if (challenge.length > 0) { /* an error challenge; the broker fails the authentication after this reply */
        buf_put_u8(out, 1);
        return out->status;
    }
    if (!str_is_null(challenge))
        return PST_OK;
    buf_append_text(out, "n,,\001auth=Bearer ");
    buf_append_str(out, buf_view(&sasl->token));
    buf_put_u8(out, 1);
    if (sasl->credentials->extensions != NULL)
        buf_append_text(out, sasl->credentials->extensions);
    buf_put_u8(out, 1);
    return out->status;
}

const struct sasl_client_mechanism sasl_client_oauth = {
    .name = "OAUTHBEARER",
    .respond = oauth_client_step,
    .advice = "it may have expired, or be for another cluster",
};
