#include "broker/security/jwks.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>
#include <stdatomic.h>
#include <stdlib.h>

#define RSA_BITS_MIN         2048
#define COORDINATE_BYTES_MAX 66
#define KEYS_TRIED_MAX       8    /* for a token that names none */
#define SIGNATURE_BYTES_MAX  2048 /* of 16384 bits */
#define PARSE_MEMORY_BYTES   (16u << 20)

struct jwks_key {
    char *id;        /* NULL: none */
    char *algorithm; /* the only one it is for; NULL: any that fits */
    EVP_PKEY *key;
    const struct curve *curve; /* NULL: RSA */
};

struct jwks {
    _Atomic unsigned references;
    size_t count;
    struct jwks_key keys[];
};

static const struct curve {
    const char *name;
    const char *group; /* OpenSSL's name */
    size_t coordinate_bytes;
} curves[] = {
    {"P-256", "prime256v1", 32},
    {"P-384", "secp384r1", 48},
    {"P-521", "secp521r1", 66},
};

static const struct algorithm {
    const char *name;
    const EVP_MD *(*hash)(void);
    const struct curve *curve; /* NULL: RSA */
    int padding;
} algorithms[] = {
    {"RS256", EVP_sha256, NULL, RSA_PKCS1_PADDING},
    {"RS384", EVP_sha384, NULL, RSA_PKCS1_PADDING},
    {"RS512", EVP_sha512, NULL, RSA_PKCS1_PADDING},
    {"PS256", EVP_sha256, NULL, RSA_PKCS1_PSS_PADDING},
    {"PS384", EVP_sha384, NULL, RSA_PKCS1_PSS_PADDING},
    {"PS512", EVP_sha512, NULL, RSA_PKCS1_PSS_PADDING},
    {"ES256", EVP_sha256, &curves[0], 0},
    {"ES384", EVP_sha384, &curves[1], 0},
    {"ES512", EVP_sha512, &curves[2], 0},
};

/* ---- keys ---- */

static EVP_PKEY *key_of_parameters(const char *kind, OSSL_PARAM_BLD *builder)
{
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, kind, NULL);
    EVP_PKEY *key = NULL;

    if (parameters == NULL || context == NULL || EVP_PKEY_fromdata_init(context) != 1 ||
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters) != 1)
        key = NULL;
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    return key;
}

/* Null: there is none. */
static struct str bytes_member(const struct jwt_member *members, const char *name)
{
    struct str text = jwt_find_text(members, name);

    return !str_is_null(text) && jwt_decode(&text) ? text : str_null();
}

static EVP_PKEY *read_rsa_key(const struct jwt_member *members)
{
    struct str n = bytes_member(members, "n");
    struct str e = bytes_member(members, "e");
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    BIGNUM *modulus = BN_bin2bn((const uint8_t *)n.at, (int)n.length, NULL);
    BIGNUM *exponent = BN_bin2bn((const uint8_t *)e.at, (int)e.length, NULL);
    EVP_PKEY *key = NULL;

    if (!str_is_null(n) && !str_is_null(e) && builder != NULL && modulus != NULL && exponent != NULL &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, modulus) == 1 &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, exponent) == 1)
        key = key_of_parameters("RSA", builder);
    OSSL_PARAM_BLD_free(builder);
    BN_free(modulus);
    BN_free(exponent);
    if (key != NULL && EVP_PKEY_get_bits(key) < RSA_BITS_MIN) {
        EVP_PKEY_free(key);
        key = NULL;
    }
    return key;
}

static const struct curve *find_curve(struct str name)
{
    for (size_t i = 0; i < sizeof curves / sizeof curves[0]; i++) {
        if (str_equal_text(name, curves[i].name))
            return &curves[i];
    }
    return NULL;
}

static EVP_PKEY *read_curve_key(const struct jwt_member *members, const struct curve **ret_curve)
{
    const struct curve *curve = find_curve(jwt_find_text(members, "crv"));
    struct str x = bytes_member(members, "x");
    struct str y = bytes_member(members, "y");
    uint8_t point[1 + 2 * COORDINATE_BYTES_MAX] = {POINT_CONVERSION_UNCOMPRESSED};
    OSSL_PARAM_BLD *builder;
    EVP_PKEY *key = NULL;

    if (curve == NULL || x.length != curve->coordinate_bytes || y.length != curve->coordinate_bytes)
        return NULL;
    memcpy(point + 1, x.at, x.length);
    memcpy(point + 1 + x.length, y.at, y.length);
    builder = OSSL_PARAM_BLD_new();
    if (builder != NULL &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve->group, 0) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + x.length + y.length) ==
            1)
        key = key_of_parameters("EC", builder);
    OSSL_PARAM_BLD_free(builder);
    *ret_curve = curve;
    return key;
}

/* Adds the key if tokens may be signed with it.  False: out of memory. */
static bool add_key(struct jwks *keys, const struct jwt_member *members)
{
    struct str kind = jwt_find_text(members, "kty");
    struct str use = jwt_find_text(members, "use");
    struct str id = jwt_find_text(members, "kid");
    struct str algorithm = jwt_find_text(members, "alg");
    struct jwks_key *key = &keys->keys[keys->count];

    if (!str_is_null(use) && !str_equal_text(use, "sig"))
        return true;
    *key = (struct jwks_key){.curve = NULL};
    if (str_equal_text(kind, "RSA"))
        key->key = read_rsa_key(members);
    else if (str_equal_text(kind, "EC"))
        key->key = read_curve_key(members, &key->curve);
    if (key->key == NULL)
        return true;
    keys->count++;
    key->id = str_dup(id);
    key->algorithm = str_dup(algorithm);
    return (key->id != NULL || str_is_null(id)) && (key->algorithm != NULL || str_is_null(algorithm));
}

static bool read_keys(struct json_reader *reader, struct arena *arena, struct jwks *keys)
{
    const struct jwt_member *members;

    if (!json_enter(reader, '['))
        return false;
    while (json_more(reader, ']')) {
        if (keys->count == JWKS_KEYS_MAX || !jwt_read_members(reader, arena, &members) ||
            !add_key(keys, members))
            return false;
    }
    return reader->problem == NULL;
}

static bool read_set(struct json_reader *reader, struct arena *arena, struct jwks *keys)
{
    bool has_keys = false;
    struct str name;

    if (!json_enter(reader, '{'))
        return false;
    while (json_more(reader, '}')) {
        if (!json_name(reader, &name))
            return false;
        if (!(str_equal_text(name, "keys") ? read_keys(reader, arena, keys) : jwt_skip(reader)))
            return false;
        has_keys |= str_equal_text(name, "keys");
    }
    return has_keys && json_end(reader);
}

enum pst_status jwks_parse(struct str text, struct jwks **ret, struct buf *reason)
{
    struct jwks *keys = calloc(1, sizeof *keys + JWKS_KEYS_MAX * sizeof keys->keys[0]);
    struct arena *arena = arena_new(PARSE_MEMORY_BYTES);
    char *copy = str_dup(text);
    enum pst_status status = PST_NOMEM;
    struct json_reader reader;

    if (keys == NULL || arena == NULL || copy == NULL)
        goto end;
    keys->references = 1;
    reader = json_reader_of(copy, text.length);
    status = PST_OK;
    if (!read_set(&reader, arena, keys)) {
        buf_printf(reason, "no set of keys (%s)",
                   reader.problem == NULL ? "\"keys\" is missing" : reader.problem);
        status = PST_INVALID;
    }

end:
    free(copy);
    arena_free(arena);
    ERR_clear_error();
    if (status == PST_OK)
        *ret = keys;
    else
        jwks_unref(keys);
    return status;
}

size_t jwks_count(const struct jwks *keys)
{
    return keys->count;
}

struct jwks *jwks_ref(struct jwks *keys)
{
    atomic_fetch_add_explicit(&keys->references, 1, memory_order_relaxed);
    return keys;
}

void jwks_unref(struct jwks *keys)
{
    if (keys == NULL || atomic_fetch_sub(&keys->references, 1) > 1)
        return;
    for (size_t i = 0; i < keys->count; i++) {
        free(keys->keys[i].id);
        free(keys->keys[i].algorithm);
        EVP_PKEY_free(keys->keys[i].key);
    }
    free(keys);
}

/* ---- signatures ---- */

/* Two numbers of equal length side by side become what OpenSSL wants.  Returns its length; 0: failed. */
static size_t encode_points(const struct curve *curve, struct str signature, uint8_t to[SIGNATURE_BYTES_MAX])
{
    const uint8_t *at = (const uint8_t *)signature.at;
    size_t half = curve->coordinate_bytes;
    ECDSA_SIG *pair;
    BIGNUM *r, *s;
    int length = 0;

    if (signature.length != 2 * half)
        return 0;
    pair = ECDSA_SIG_new();
    r = BN_bin2bn(at, (int)half, NULL);
    s = BN_bin2bn(at + half, (int)half, NULL);
    if (pair != NULL && r != NULL && s != NULL && ECDSA_SIG_set0(pair, r, s) == 1) {
        length = i2d_ECDSA_SIG(pair, &to);
        r = s = NULL; /* the pair's */
    }
    BN_free(r);
    BN_free(s);
    ECDSA_SIG_free(pair);
    return length > 0 ? (size_t)length : 0;
}

static bool has_signed(const struct jwks_key *key, const struct algorithm *algorithm, const struct jwt *token)
{
    uint8_t encoded[SIGNATURE_BYTES_MAX];
    struct str signature = token->signature;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL; /* the context's */
    bool fits;

    if (key->curve != NULL)
        signature = str_of_bytes(encoded, encode_points(key->curve, token->signature, encoded));
    fits = context != NULL && signature.length > 0 &&
           EVP_DigestVerifyInit(context, &options, algorithm->hash(), NULL, key->key) == 1 &&
           (key->curve != NULL || EVP_PKEY_CTX_set_rsa_padding(options, algorithm->padding) == 1) &&
           (algorithm->padding != RSA_PKCS1_PSS_PADDING ||
            EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1) &&
           EVP_DigestVerify(context, (const uint8_t *)signature.at, signature.length,
                            (const uint8_t *)token->signed_text.at, token->signed_text.length) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error(); /* whoever uses TLS on this thread takes old errors for his own */
    return fits;
}

static const struct algorithm *find_algorithm(struct str name)
{
    for (size_t i = 0; i < sizeof algorithms / sizeof algorithms[0]; i++) {
        if (str_equal_text(name, algorithms[i].name))
            return &algorithms[i];
    }
    return NULL;
}

enum jwks_verdict jwks_verify(const struct jwks *keys, const struct jwt *token)
{
    const struct algorithm *algorithm = find_algorithm(jwt_find_text(token->header, "alg"));
    struct str id = jwt_find_text(token->header, "kid");
    bool known = str_is_null(id);
    unsigned tried = 0;

    /* "crit" lists what a reader must understand (RFC 7515); there is nothing we do */
    if (algorithm == NULL || jwt_find(token->header, STR_LITERAL("crit")) != NULL)
        return JWKS_REFUSED;
    for (size_t i = 0; i < keys->count && tried < KEYS_TRIED_MAX; i++) {
        const struct jwks_key *key = &keys->keys[i];

        if (!str_is_null(id) && !str_equal_text(id, key->id))
            continue;
        known = true;
        if (key->curve != algorithm->curve ||
            (key->algorithm != NULL && strcmp(key->algorithm, algorithm->name) != 0))
            continue;
        if (has_signed(key, algorithm, token))
            return JWKS_SIGNED;
        tried++;
    }
    return known ? JWKS_REFUSED : JWKS_UNKNOWN_KEY;
}
