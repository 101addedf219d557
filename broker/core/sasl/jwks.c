#include "broker/core/sasl/jwks.h"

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
#define KEYS_TRIED_MAX       8    /* for a token without a key id */
#define SIGNATURE_BYTES_MAX  2048 /* for a key of 16384 bits */
#define SET_VALUES_MAX       (32 * JWKS_KEYS_MAX)

struct jwks_key {
    char *id;        /* NULL if the key has no id */
    char *algorithm; /* the only algorithm that the key is for; NULL allows any that fits */
    EVP_PKEY *key;
    const struct curve *curve; /* NULL for RSA */
};

struct jwks {
    _Atomic unsigned references;
    size_t count;
    size_t unusable;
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

/* Stands for Ed25519 and Ed448, which share the algorithm name EdDSA. */
static const struct curve edwards = {.name = "OKP", .group = NULL, .coordinate_bytes = 0};

static const struct algorithm {
    const char *name;
    const EVP_MD *(*hash)(void); /* NULL if the signature scheme includes the hash */
    const struct curve *curve;   /* NULL for RSA */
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
    {"EdDSA", NULL, &edwards, 0},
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

/* Returns NULL if the field is missing or not base64. */
static BIGNUM *number_member(const json_t *jwk, const char *name)
{
    size_t length = 0;
    uint8_t *bytes = jwt_decode(jwt_member_string(jwk, name), true, &length);
    BIGNUM *number = bytes == NULL ? NULL : BN_bin2bn(bytes, (int)length, NULL);

    free(bytes);
    return number;
}

static EVP_PKEY *read_rsa_key(const json_t *jwk)
{
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    BIGNUM *modulus = number_member(jwk, "n");
    BIGNUM *exponent = number_member(jwk, "e");
    EVP_PKEY *key = NULL;

    if (builder != NULL && modulus != NULL && exponent != NULL &&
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

static bool read_coordinate(const json_t *jwk, const char *name, const struct curve *curve, uint8_t *to)
{
    BIGNUM *number = number_member(jwk, name);
    bool fits = number != NULL && BN_bn2binpad(number, to, (int)curve->coordinate_bytes) > 0;

    BN_free(number);
    return fits;
}

static EVP_PKEY *read_curve_key(const json_t *jwk, const struct curve **ret_curve)
{
    const struct curve *curve = find_curve(jwt_member_string(jwk, "crv"));
    uint8_t point[1 + 2 * COORDINATE_BYTES_MAX] = {POINT_CONVERSION_UNCOMPRESSED};
    OSSL_PARAM_BLD *builder;
    EVP_PKEY *key = NULL;

    if (curve == NULL || !read_coordinate(jwk, "x", curve, point + 1) ||
        !read_coordinate(jwk, "y", curve, point + 1 + curve->coordinate_bytes))
        return NULL;
    builder = OSSL_PARAM_BLD_new();
    if (builder != NULL &&
        OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve->group, 0) == 1 &&
        OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, point,
                                         1 + 2 * curve->coordinate_bytes) == 1)
        key = key_of_parameters("EC", builder);
    OSSL_PARAM_BLD_free(builder);
    *ret_curve = curve;
    return key;
}

static EVP_PKEY *read_edwards_key(const json_t *jwk, const struct curve **ret_curve)
{
    struct str curve = jwt_member_string(jwk, "crv");
    size_t length = 0;
    uint8_t *x = jwt_decode(jwt_member_string(jwk, "x"), true, &length);
    EVP_PKEY *key = NULL;

    if (x != NULL && (str_equal_text(curve, "Ed25519") || str_equal_text(curve, "Ed448")))
        key = EVP_PKEY_new_raw_public_key_ex(NULL, curve.at, NULL, x, length);
    free(x);
    *ret_curve = &edwards;
    return key;
}

/* "use" and "key_ops" restrict a key only where they are present. */
static bool is_for_signatures(const json_t *jwk)
{
    struct str use = jwt_member_string(jwk, "use");
    const json_t *operations = jwt_member(jwk, "key_ops");
    bool verifies = operations == NULL;

    for (size_t i = 0; i < json_array_size(operations); i++)
        verifies |= str_equal_text(jwt_string(json_array_get(operations, i)), "verify");
    return verifies && (str_is_null(use) || str_equal_text(use, "sig"));
}

/* Adds the key if it can verify tokens. Returns false if out of memory. */
static bool add_key(struct jwks *keys, const json_t *jwk)
{
    struct str kind = jwt_member_string(jwk, "kty");
    struct str id = jwt_member_string(jwk, "kid");
    struct str algorithm = jwt_member_string(jwk, "alg");
    struct jwks_key *key = &keys->keys[keys->count];

    if (!is_for_signatures(jwk))
        return true;
    *key = (struct jwks_key){.curve = NULL};
    if (str_equal_text(kind, "RSA"))
        key->key = read_rsa_key(jwk);
    else if (str_equal_text(kind, "EC"))
        key->key = read_curve_key(jwk, &key->curve);
    else if (str_equal_text(kind, "OKP"))
        key->key = read_edwards_key(jwk, &key->curve);
    if (key->key == NULL) {
        keys->unusable++;
        return true;
    }
    keys->count++;
    key->id = str_dup(id);
    key->algorithm = str_dup(algorithm);
    return (key->id != NULL || str_is_null(id)) && (key->algorithm != NULL || str_is_null(algorithm));
}

static enum pst_status read_keys(const json_t *list, struct jwks **ret)
{
    struct jwks *keys = calloc(1, sizeof *keys + json_array_size(list) * sizeof keys->keys[0]);

    if (keys == NULL)
        return PST_NOMEM;
    keys->references = 1;
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (!add_key(keys, json_array_get(list, i))) {
            jwks_unref(keys);
            return PST_NOMEM;
        }
    }
    *ret = keys;
    return PST_OK;
}

enum pst_status jwks_parse(struct str text, struct jwks **ret, struct buf *reason)
{
    json_error_t error;
    json_t *set = jwt_read_object(text, SET_VALUES_MAX, 0, &error);
    const json_t *list = json_object_get(set, "keys");
    enum pst_status status = PST_INVALID;

    if (!json_is_array(list))
        buf_printf(reason, "not a JSON Web Key Set (%s)",
                   set == NULL ? error.text : "the array keys is missing");
    else if (json_array_size(list) > JWKS_KEYS_MAX)
        buf_printf(reason, "the set has more than %u keys", JWKS_KEYS_MAX);
    else
        status = read_keys(list, ret);
    json_decref(set);
    ERR_clear_error();
    return status;
}

size_t jwks_count_unusable(const struct jwks *keys)
{
    return keys->unusable;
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

/* Converts the concatenated numbers r and s to the DER form that OpenSSL expects. Returns its length, or 0
 * on failure. */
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
        r = s = NULL; /* `pair` owns them now */
    }
    BN_free(r);
    BN_free(s);
    ECDSA_SIG_free(pair);
    return length > 0 ? (size_t)length : 0;
}

static bool has_signed(const struct jwks_key *key, const struct algorithm *algorithm, struct str text,
                       struct str signature)
{
    uint8_t encoded[SIGNATURE_BYTES_MAX];
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL; /* owned by `context` */
    bool fits;

    if (key->curve != NULL && key->curve != &edwards)
        signature = str_of_bytes(encoded, encode_points(key->curve, signature, encoded));
    fits = context != NULL && signature.length > 0 &&
           EVP_DigestVerifyInit(context, &options, algorithm->hash == NULL ? NULL : algorithm->hash(), NULL,
                                key->key) == 1 &&
           (key->curve != NULL || EVP_PKEY_CTX_set_rsa_padding(options, algorithm->padding) == 1) &&
           (algorithm->padding != RSA_PKCS1_PSS_PADDING ||
            EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1) &&
           EVP_DigestVerify(context, (const uint8_t *)signature.at, signature.length,
                            (const uint8_t *)text.at, text.length) == 1;
    EVP_MD_CTX_free(context);
    ERR_clear_error(); /* a TLS call on this thread would take leftover errors for its own */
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

static enum jwks_verdict find_signer(const struct jwks *keys, const struct algorithm *algorithm,
                                     struct str id, struct str text, struct str signature)
{
    bool known = str_is_null(id);
    unsigned tried = 0;

    for (size_t i = 0; i < keys->count && tried < KEYS_TRIED_MAX; i++) {
        const struct jwks_key *key = &keys->keys[i];

        if (!str_is_null(id) && !str_equal_text(id, key->id))
            continue;
        known = true;
        if (key->curve != algorithm->curve ||
            (key->algorithm != NULL && strcmp(key->algorithm, algorithm->name) != 0))
            continue;
        if (has_signed(key, algorithm, text, signature))
            return JWKS_SIGNED;
        tried++;
    }
    return known ? JWKS_BAD_SIGNATURE : JWKS_UNKNOWN_KEY;
}

enum jwks_verdict jwks_verify(const struct jwks *keys, const struct jwt *token, const json_t *header)
{
    const struct algorithm *algorithm = find_algorithm(jwt_member_string(header, "alg"));
    enum jwks_verdict verdict = JWKS_BAD_SIGNATURE;
    size_t length = 0;
    uint8_t *signature;

    /* "crit" lists extensions that a reader must understand (RFC 7515); we support none */
    if (algorithm == NULL || jwt_member(header, "crit") != NULL)
        return JWKS_BAD_HEADER;
    signature = jwt_decode(token->signature, false, &length);
    if (signature != NULL)
        verdict = find_signer(keys, algorithm, jwt_member_string(header, "kid"), token->signed_text,
                              str_of_bytes(signature, length));
    free(signature);
    return verdict;
}
