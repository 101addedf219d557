#include "common/store/s3_signature.h"

#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>

#define ALGORITHM "AWS4-HMAC-SHA256"
#define PAYLOAD   "UNSIGNED-PAYLOAD"

struct signing {
    char date[sizeof "20260101T000000Z"];
    char scope[S3_REGION_MAX + 32];
    char names[128];
    struct buf text;
};

static void append_digest(struct buf *to, const uint8_t digest[SHA256_DIGEST_LENGTH])
{
    for (int i = 0; i < SHA256_DIGEST_LENGTH; i++)
        buf_printf(to, "%02x", digest[i]);
}

static void add_signed_header(struct signing *signing, struct buf *headers, const char *name,
                              struct str value)
{
    size_t used = strlen(signing->names);

    if (value.length == 0)
        return;
    buf_printf(headers, "%s:%.*s\n", name, STR_FORMAT(value));
    buf_printf(&signing->text, "%s:%.*s\n", name, STR_FORMAT(value));
    snprintf(signing->names + used, sizeof signing->names - used, "%s%s", used > 0 ? ";" : "", name);
}

static void write_canonical_request(struct signing *signing, const struct s3_signed_request *request,
                                    const struct s3_keys *keys, struct buf *headers)
{
    buf_printf(&signing->text, "%s\n%.*s\n", request->method, STR_FORMAT(request->path));
    buf_append_str(&signing->text, request->query);
    buf_put_u8(&signing->text, '\n');
    add_signed_header(signing, headers, "content-md5", str_of(request->md5));
    add_signed_header(signing, headers, "host", request->host);
    add_signed_header(signing, headers, "x-amz-checksum-crc32c", str_of(request->crc));
    add_signed_header(signing, headers, "x-amz-content-sha256", str_of(PAYLOAD));
    add_signed_header(signing, headers, "x-amz-date", str_of(signing->date));
    add_signed_header(signing, headers, "x-amz-security-token", str_of(keys->token));
    buf_printf(&signing->text, "\n%s\n" PAYLOAD, signing->names);
}

/* Replaces the canonical request with the text to sign. */
static bool write_text_to_sign(struct signing *signing)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];

    if (signing->text.status != PST_OK || SHA256(signing->text.at, signing->text.length, digest) == NULL)
        return false;
    buf_reset(&signing->text);
    buf_printf(&signing->text, ALGORITHM "\n%s\n%s\n", signing->date, signing->scope);
    append_digest(&signing->text, digest);
    return signing->text.status == PST_OK;
}

static bool append_signature(const struct signing *signing, const char *region, const struct s3_keys *keys,
                             struct buf *to)
{
    const struct str parts[] = {
        {signing->date, 8}, str_of(region), str_of("s3"), str_of("aws4_request"), buf_view(&signing->text)};
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char key[sizeof keys->secret + 4];
    int key_bytes = snprintf(key, sizeof key, "AWS4%s", keys->secret);

    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (HMAC(EVP_sha256(), key, key_bytes, (const uint8_t *)parts[i].at, parts[i].length, digest, NULL) ==
            NULL)
            return false;
        memcpy(key, digest, sizeof digest);
        key_bytes = sizeof digest;
    }
    append_digest(to, digest);
    return true;
}

bool s3_sign(const struct s3_signed_request *request, const struct s3_keys *keys, struct buf *headers)
{
    struct signing signing = {0};
    struct tm parts;
    bool is_signed;

    strftime(signing.date, sizeof signing.date, "%Y%m%dT%H%M%SZ", gmtime_r(&request->time, &parts));
    snprintf(signing.scope, sizeof signing.scope, "%.8s/%s/s3/aws4_request", signing.date, request->region);
    buf_init(&signing.text, 1 << 20);
    write_canonical_request(&signing, request, keys, headers);
    buf_printf(headers,
               "Authorization:" ALGORITHM " Credential=%s/%s, SignedHeaders=%s, Signature=", keys->id,
               signing.scope, signing.names);
    is_signed = write_text_to_sign(&signing) && append_signature(&signing, request->region, keys, headers);
    buf_put_u8(headers, '\n');
    buf_free(&signing.text);
    return is_signed && headers->status == PST_OK;
}
