/* Signed bearer tokens, and the keys that verify them.
 *
 * Input: one letter, then
 *   t  a token as a client sends it
 *   s  a header, a newline, claims: the target signs them, so that mutations reach the checks of claims
 *   k  a key set, a newline, a token */
#include "broker/core/sasl/oauth_tokens.h"
#include "common/base64.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define NOW_MS     INT64_C(1800000000000)
#define TEXT_BYTES (4u << 20)

static EVP_PKEY *signer;
static struct oauth_tokens *validator;

static void free_validator(void)
{
    validator->free(validator);
    EVP_PKEY_free(signer);
}

static void make_validator(void)
{
    static const uint8_t seed[32] = {1};
    static const struct oauth_settings settings = {"kafka,brokers", "us", "sub", "scope", 30000};
    int fd = memfd_create("jwks", MFD_CLOEXEC);
    struct jwks_source *keys;
    uint8_t public[32];
    size_t length = sizeof public;
    struct buf text;
    char url[64];

    signer = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, sizeof seed);
    BUG_ON(EVP_PKEY_get_raw_public_key(signer, public, &length) != 1);
    buf_init(&text, TEXT_BYTES);
    buf_append_text(&text, "{\"keys\":[{\"kty\":\"OKP\",\"crv\":\"Ed25519\",\"kid\":\"k\",\"x\":\"");
    base64_append_url(&text, str_of_bytes(public, length));
    buf_append_text(&text, "\"}]}");
    BUG_ON(write(fd, text.at, text.length) != (ssize_t)text.length);
    buf_reset(&text);
    snprintf(url, sizeof url, "file:/proc/self/fd/%d", fd);
    BUG_ON(jwks_source_new(&(struct jwks_source_settings){.url = url, .refresh_ms = 1000}, &keys, &text) !=
           PST_OK);
    BUG_ON(jwks_source_start(keys, &text) != PST_OK);
    BUG_ON(oauth_signed_new(&settings, keys, &validator) != PST_OK);
    buf_free(&text);
    atexit(free_validator);
}

static void check_token(struct str token)
{
    struct arena *arena = arena_new(TEXT_BYTES);
    struct oauth_grant grant;

    if (validator->check(validator, token, NOW_MS, arena, &grant))
        BUG_ON(grant.user.length == 0 || grant.valid_to_ms <= NOW_MS);
    else
        BUG_ON(grant.refusal == NULL || arena_used_bytes(arena) > 4096);
    arena_free(arena);
}

static void sign_and_check(struct str header, struct str claims)
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    uint8_t signature[64];
    size_t length = sizeof signature;
    struct buf token;

    buf_init(&token, TEXT_BYTES);
    base64_append_url(&token, header);
    buf_put_u8(&token, '.');
    base64_append_url(&token, claims);
    BUG_ON(EVP_DigestSignInit(context, NULL, NULL, NULL, signer) != 1);
    BUG_ON(EVP_DigestSign(context, signature, &length, token.at, token.length) != 1);
    buf_put_u8(&token, '.');
    base64_append_url(&token, str_of_bytes(signature, length));
    check_token(buf_view(&token));
    buf_free(&token);
    EVP_MD_CTX_free(context);
}

static void verify_with(struct str set, struct str text)
{
    struct jwks *keys = NULL;
    struct buf reason;
    struct jwt token;
    json_t *header = jwt_split(text, &token) ? jwt_read_part(token.header, 0) : NULL;

    buf_init(&reason, 1000);
    if (jwks_parse(set, &keys, &reason) == PST_OK && header != NULL)
        BUG_ON(jwks_verify(keys, &token, header) == JWKS_SIGNED && jwks_count(keys) == 0);
    json_decref(header);
    jwks_unref(keys);
    buf_free(&reason);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *newline = size == 0 ? NULL : memchr(data + 1, '\n', size - 1);

    if (validator == NULL)
        make_validator();
    if (size > 0 && data[0] == 't') {
        check_token(str_of_bytes(data + 1, size - 1));
    } else if (newline != NULL) {
        struct str first = str_of_bytes(data + 1, (size_t)(newline - data - 1));
        struct str second = str_of_bytes(newline + 1, size - first.length - 2);

        (data[0] == 's' ? sign_and_check : verify_with)(first, second);
    }
    return 0;
}
