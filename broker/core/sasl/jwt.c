#include "broker/core/sasl/jwt.h"

#include "common/base64.h"

#include <stdio.h>
#include <stdlib.h>

bool jwt_split(struct str token, struct jwt *ret)
{
    ret->signature = token;
    if (!str_take_until(&ret->signature, '.', &ret->header) ||
        !str_take_until(&ret->signature, '.', &ret->claims))
        return false;
    ret->signed_text = str_of_bytes(token.at, ret->header.length + 1 + ret->claims.length);
    return memchr(ret->signature.at, '.', ret->signature.length) == NULL;
}

uint8_t *jwt_decode(struct str text, bool lenient, size_t *ret_length)
{
    char *copy = str_is_null(text) ? NULL : malloc(text.length + 4);
    bool valid = copy != NULL;
    size_t length = 0;

    for (; valid && length < text.length; length++) {
        char c = text.at[length];

        valid = lenient || (c != '+' && c != '/' && c != '=');
        copy[length] = (char)(c == '-' ? '+' : c == '_' ? '/' : c);
    }
    while (valid && length % 4 != 0)
        copy[length++] = '=';
    if (valid && base64_decode(copy, length, ret_length))
        return (uint8_t *)copy;
    free(copy);
    return NULL;
}

/* An upper bound: every value but the outermost follows one of these characters. */
static size_t count_json_values(struct str text)
{
    size_t count = 0;

    for (size_t i = 0; i < text.length; i++)
        if (text.at[i] == ',' || text.at[i] == '[' || text.at[i] == '{')
            count++;
    return count;
}

json_t *jwt_read_object(struct str text, size_t values_max, size_t flags, json_error_t *ret_error)
{
    json_t *value;

    if (count_json_values(text) > values_max) {
        snprintf(ret_error->text, sizeof ret_error->text, "more than %zu values", values_max);
        return NULL;
    }
    value = json_loadb(text.at, text.length, flags | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, ret_error);
    if (value == NULL || json_is_object(value))
        return value;
    json_decref(value);
    snprintf(ret_error->text, sizeof ret_error->text, "expected an object");
    return NULL;
}

json_t *jwt_read_part(struct str part, size_t flags)
{
    size_t length = 0;
    uint8_t *text = jwt_decode(part, false, &length);
    json_error_t error;
    json_t *object =
        text == NULL ? NULL : jwt_read_object(str_of_bytes(text, length), JWT_VALUES_MAX, flags, &error);

    free(text);
    return object;
}

json_t *jwt_member(const json_t *object, const char *name)
{
    json_t *value = json_object_get(object, name);

    return json_is_null(value) ? NULL : value;
}

struct str jwt_string(const json_t *value)
{
    return str_of_bytes(json_string_value(value), json_string_length(value));
}
