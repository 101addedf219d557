/* PLAIN (RFC 4616) sends the user name and password in clear text, so it should be used only over TLS. */
#include "protocol/link/sasl_internal.h"

static enum pst_status answer_plainly(struct signin *signin, struct str heard, struct buf *out)
{
    if (!str_is_null(heard))
        return PST_OK;
    buf_put_u8(out, 0); /* no authorization identity */
    buf_append_text(out, signin->account->user);
    buf_put_u8(out, 0);
    buf_append_text(out, signin->account->password);
    return out->status;
}

const struct signin_mechanism signin_plain = {
    .name = "PLAIN", .respond = answer_plainly, .advice = "check user name and password"};
