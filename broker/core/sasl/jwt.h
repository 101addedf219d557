/* JSON Web Tokens (RFC 7519) in compact form, and the JSON in them and in key sets.  jwks.h verifies
 * signatures.
 *
 * Anyone can send a token, so its JSON is bounded by JWT_VALUES_MAX before Jansson builds a tree of it.
 * Threads: any. */
#ifndef PENSTOCK_BROKER_CORE_SASL_JWT_H
#define PENSTOCK_BROKER_CORE_SASL_JWT_H

#include "common/status.h"
#include "common/str.h"

#include <jansson.h>

#define JWT_VALUES_MAX 16384u /* in the header, and in the claims; a value costs Jansson under 300 bytes */

/* Views into the token.  The three parts are still in base64url. */
struct jwt {
    struct str header;
    struct str claims;
    struct str signature;
    struct str signed_text; /* header and claims */
};

/* Returns false if the token does not have three parts. */
MUST_CHECK bool jwt_split(struct str token, struct jwt *ret);
/* Decodes the header or the claims; the caller calls json_decref. `flags` are those of json_loadb. Returns
 * NULL if the part is not a JSON object or is too large, or if out of memory. */
json_t *jwt_read_part(struct str part, size_t flags);
/* Like jwt_read_part, for plain JSON with at most `values_max` values. On failure ret_error->text says
 * why. */
json_t *jwt_read_object(struct str text, size_t values_max, size_t flags, json_error_t *ret_error);

/* Returns NULL if the field is missing or null. */
json_t *jwt_member(const json_t *object, const char *name);
/* Returns a view of a string value, or a null str for other values and for NULL. */
struct str jwt_string(const json_t *value);

static inline struct str jwt_member_string(const json_t *object, const char *name)
{
    return jwt_string(json_object_get(object, name));
}

/* Decodes base64url without padding (RFC 7515) into a block that the caller frees. With `lenient`, also
 * accepts the standard alphabet and padding. Returns NULL if `text` is null or not base64, or if out of
 * memory. */
uint8_t *jwt_decode(struct str text, bool lenient, size_t *ret_length);

#endif
