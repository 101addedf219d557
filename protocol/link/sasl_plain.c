/* PLAIN (RFC 4616): name and password as they are, so over TLS only. */
#include "protocol/link/sasl_internal.h"

static enum pst_status answer_plainly(struct signin *signin, struct str heard, struct buf *out)
{
    if (!str_is_null(heard))
        return PST_OK;
    buf_put_u8(out, 0); /* nobody else's name */
    buf_append_text(out, signin->account->user);
    buf_put_u8(out, 0);
    buf_append_text(out, signin->account->password);
    return out->status;
}

const struct signin_mechanism signin_plain = {
    .name = "PLAIN", .answer = answer_plainly, .advice = "check user name and password"};
