/* JSON Web Key Sets (RFC 7517), and verification of token signatures with their keys.
 *
 * A set is immutable and reference-counted. Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_SASL_JWKS_H
#define PENSTOCK_BROKER_CORE_SASL_JWKS_H

#include "broker/core/sasl/jwt.h"
#include "common/buf.h"

#define JWKS_BYTES_MAX (1u << 20)
#define JWKS_KEYS_MAX  1000u

struct jwks;

/* Ignores keys that could never verify a token: other types, other uses, or too short. Does not keep
 * `text`. Returns PST_INVALID with a `reason`, or PST_NOMEM. */
MUST_CHECK enum pst_status jwks_parse(struct str text, struct jwks **ret, struct buf *reason);
size_t jwks_count(const struct jwks *keys);          /* may be 0 */
size_t jwks_count_unusable(const struct jwks *keys); /* signing keys that were ignored */
struct jwks *jwks_ref(struct jwks *keys);
void jwks_unref(struct jwks *keys); /* accepts NULL */

enum jwks_verdict {
    JWKS_SIGNED,
    JWKS_UNKNOWN_KEY, /* the token names a key that is not in the set, perhaps a new one */
    JWKS_BAD_HEADER,  /* an algorithm or a "crit" extension that is not supported */
    JWKS_BAD_SIGNATURE,
};
/* Supports RS, PS and ES with 256, 384 and 512 bits, and EdDSA. `header` is the token's parsed header. */
enum jwks_verdict jwks_verify(const struct jwks *keys, const struct jwt *token, const json_t *header);

#endif
