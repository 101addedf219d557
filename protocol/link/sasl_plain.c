/* PLAIN (RFC 4616) sends the user name and password in clear text, so it should be used only over TLS. */
#include "protocol/link/sasl_internal.h"

static enum pst_status plain_client_step(struct sasl_client *sasl, struct str challenge, struct buf *out)
{
    if (!str_is_null(challenge))
        return PST_OK;
    buf_put_u8(out, 0); /* no authorization identity */
    buf_append_text(out, sasl->user);
    buf_put_u8(out, 0);
    buf_append_text(out, sasl->password);
    return out->status;
}

const struct sasl_client_mechanism sasl_client_plain = {
    .name = "PLAIN", .respond = plain_client_step, .advice = "check user name and password"};
