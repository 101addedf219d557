#include "common/auth/jks.h"

#include "common/bytes.h"

#include <openssl/evp.h>
#include <openssl/pkcs12.h>
#include <openssl/x509.h>
#include <stdlib.h>

#define JKS_MAGIC        0xFEEDFEEDu
#define JCEKS_MAGIC      0xCECECECEu
#define JCEKS_KEY_OID    "1.3.6.1.4.1.42.2.19.1" /* PBEWithMD5AndTripleDES */
#define JCEKS_ROUNDS_MAX 5000000                 /* as in Java */
#define JCEKS_SALT_BYTES 8
#define MD5_BYTES        16u
#define DES3_KEY_BYTES   24u
#define JKS_HEADER_BYTES 12u
#define SHA1_BYTES       20u
#define ALIAS_TIME_BYTES 8u
#define STORE_HASH_TEXT  "Mighty Aphrodite" /* keytool hashes this with the password */

enum entry_tag { ENTRY_KEY = 1, ENTRY_CERTIFICATE = 2 };

bool jks_is_one(struct str content)
{
    return content.length >= JKS_HEADER_BYTES + SHA1_BYTES &&
           (load_be32(content.at) == JKS_MAGIC || load_be32(content.at) == JCEKS_MAGIC);
}

/* ---- hashes ---- */

/* A password is hashed as UTF-16. */
struct password {
    unsigned char *at;
    int length;
};

static bool password_new(const char *text, struct password *ret)
{
    if (OPENSSL_utf82uni(text, -1, &ret->at, &ret->length) == NULL)
        return false;
    ret->length -= 2; /* without the terminating zeros */
    return true;
}

static void password_free(struct password *password)
{
    OPENSSL_clear_free(password->at, (size_t)password->length + 2);
}

/* Computes the SHA-1 of the password, `text` and `bytes`. */
static bool hash_with_password(const struct password *password, const char *text, const void *bytes,
                               size_t length, uint8_t ret[SHA1_BYTES])
{
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    bool done = hash != NULL && EVP_DigestInit_ex(hash, EVP_sha1(), NULL) == 1 &&
                EVP_DigestUpdate(hash, password->at, (size_t)password->length) == 1 &&
                EVP_DigestUpdate(hash, text, strlen(text)) == 1 &&
                EVP_DigestUpdate(hash, bytes, length) == 1 && EVP_DigestFinal_ex(hash, ret, NULL) == 1;

    EVP_MD_CTX_free(hash);
    return done;
}

/* ---- iterating ---- */

static enum pst_status check_hash(struct str content, const char *text)
{
    size_t hashed = content.length - SHA1_BYTES;
    enum pst_status status = PST_NOMEM;
    uint8_t hash[SHA1_BYTES];
    struct password password;

    if (!password_new(text, &password))
        return PST_NOMEM;
    if (hash_with_password(&password, STORE_HASH_TEXT, content.at, hashed, hash))
        status = memcmp(hash, content.at + hashed, SHA1_BYTES) == 0 ? PST_OK : PST_DENIED;
    password_free(&password);
    return status;
}

enum pst_status jks_open(struct str content, const char *password, struct jks *ret)
{
    enum pst_status status = PST_OK;

    if (!jks_is_one(content))
        return PST_CORRUPT;
    if (password[0] != 0)
        status = check_hash(content, password);
    if (status != PST_OK)
        return status;
    *ret = (struct jks){
        .left = str_of_bytes(content.at + JKS_HEADER_BYTES, content.length - JKS_HEADER_BYTES - SHA1_BYTES),
        .version = load_be32(content.at + 4),
        .entries = load_be32(content.at + 8),
    };
    return ret->version == 1 || ret->version == 2 ? PST_OK : PST_CORRUPT;
}

static bool take_bytes(struct jks *jks, size_t length, struct str *ret)
{
    if (length > jks->left.length)
        return false;
    *ret = str_of_bytes(jks->left.at, length);
    jks->left = str_of_bytes(jks->left.at + length, jks->left.length - length);
    return true;
}

static bool take_number(struct jks *jks, uint32_t *ret)
{
    struct str bytes;

    if (!take_bytes(jks, 4, &bytes))
        return false;
    *ret = load_be32(bytes.at);
    return true;
}

static bool take_long_bytes(struct jks *jks, struct str *ret)
{
    uint32_t length;

    return take_number(jks, &length) && take_bytes(jks, length, ret);
}

static bool take_text(struct jks *jks, struct str *ret)
{
    struct str length;

    return take_bytes(jks, 2, &length) && take_bytes(jks, load_be16(length.at), ret);
}

static bool take_certificate_item(struct jks *jks, struct jks_item *ret)
{
    struct str type;

    ret->is_key = false;
    return (jks->version == 1 || take_text(jks, &type)) && take_long_bytes(jks, &ret->bytes);
}

enum pst_status jks_next(struct jks *jks, struct jks_item *ret)
{
    struct str alias, time;
    uint32_t tag;

    ret->is_issuer = jks->chain > 0 && !jks->after_key;
    jks->after_key = false;
    if (jks->chain > 0) {
        jks->chain--;
        return take_certificate_item(jks, ret) ? PST_OK : PST_CORRUPT;
    }
    if (jks->entries == 0)
        return PST_EOF;
    jks->entries--;
    if (!take_number(jks, &tag) || !take_text(jks, &alias) || !take_bytes(jks, ALIAS_TIME_BYTES, &time))
        return PST_CORRUPT;
    if (tag == ENTRY_CERTIFICATE)
        return take_certificate_item(jks, ret) ? PST_OK : PST_CORRUPT;
    ret->is_key = jks->after_key = true;
    return tag == ENTRY_KEY && take_long_bytes(jks, &ret->bytes) && take_number(jks, &jks->chain)
               ? PST_OK
               : PST_CORRUPT;
}

/* ---- JKS keys: salt | key, XORed with a stream of hashes | hash of the key ---- */

static enum pst_status decrypt_jks_key(const struct password *password, const uint8_t *from, size_t length,
                                       uint8_t *to)
{
    const uint8_t *salt = from, *covered = from + SHA1_BYTES, *check = covered + length;
    uint8_t hash[SHA1_BYTES];

    memcpy(hash, salt, SHA1_BYTES);
    for (size_t at = 0; at < length; at++) {
        if (at % SHA1_BYTES == 0 && !hash_with_password(password, "", hash, SHA1_BYTES, hash))
            return PST_NOMEM;
        to[at] = covered[at] ^ hash[at % SHA1_BYTES];
    }
    if (!hash_with_password(password, "", to, length, hash))
        return PST_NOMEM;
    return memcmp(hash, check, SHA1_BYTES) == 0 ? PST_OK : PST_DENIED;
}

/* ---- JCEKS keys ---- */

/* Hashes each half of the salt repeatedly with the password. The two digests form the key and the IV. */
static bool derive_jceks_key(const uint8_t *salt, long rounds, const char *password,
                             uint8_t ret[2 * MD5_BYTES])
{
    EVP_MD *md5 = EVP_MD_fetch(NULL, "MD5", NULL);
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    bool done = md5 != NULL && hash != NULL;

    for (size_t half = 0; half < 2; half++) {
        uint8_t *digest = ret + half * MD5_BYTES;

        memcpy(digest, salt + half * JCEKS_SALT_BYTES / 2, JCEKS_SALT_BYTES / 2);
        for (long i = 0; i < rounds && done; i++)
            done = EVP_DigestInit_ex(hash, md5, NULL) == 1 &&
                   EVP_DigestUpdate(hash, digest, i == 0 ? JCEKS_SALT_BYTES / 2 : MD5_BYTES) == 1 &&
                   EVP_DigestUpdate(hash, password, strlen(password)) == 1 &&
                   EVP_DigestFinal_ex(hash, digest, NULL) == 1;
    }
    EVP_MD_CTX_free(hash);
    EVP_MD_free(md5);
    return done;
}

static bool decrypt_jceks_key(const uint8_t secret[2 * MD5_BYTES], const ASN1_OCTET_STRING *bytes,
                              uint8_t *to, size_t *ret_length)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    int length = 0, rest = 0;
    bool done = cipher != NULL &&
                EVP_DecryptInit_ex(cipher, EVP_des_ede3_cbc(), NULL, secret, secret + DES3_KEY_BYTES) == 1 &&
                EVP_DecryptUpdate(cipher, to, &length, ASN1_STRING_get0_data(bytes),
                                  ASN1_STRING_length(bytes)) == 1 &&
                EVP_DecryptFinal_ex(cipher, to + length, &rest) == 1;

    EVP_CIPHER_CTX_free(cipher);
    *ret_length = (size_t)length + (size_t)rest;
    return done;
}

static enum pst_status open_jceks_key(const X509_ALGOR *algorithm, const ASN1_OCTET_STRING *bytes,
                                      const char *password, uint8_t **ret, size_t *ret_length)
{
    PBEPARAM *parameters = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), algorithm->parameter);
    long rounds = parameters == NULL ? 0 : ASN1_INTEGER_get(parameters->iter);
    size_t room = (size_t)ASN1_STRING_length(bytes) + EVP_MAX_BLOCK_LENGTH;
    uint8_t secret[2 * MD5_BYTES], *opened = malloc(room);
    enum pst_status status = PST_OK;

    if (rounds < 1 || rounds > JCEKS_ROUNDS_MAX || ASN1_STRING_length(parameters->salt) != JCEKS_SALT_BYTES)
        status = PST_CORRUPT;
    else if (opened == NULL ||
             !derive_jceks_key(ASN1_STRING_get0_data(parameters->salt), rounds, password, secret))
        status = PST_NOMEM;
    else if (!decrypt_jceks_key(secret, bytes, opened, ret_length))
        status = PST_DENIED;
    OPENSSL_cleanse(secret, sizeof secret);
    PBEPARAM_free(parameters);
    if (status == PST_OK)
        *ret = opened;
    else
        free(opened);
    return status;
}

static bool is_jceks_key(const X509_ALGOR *algorithm)
{
    char oid[2 * sizeof JCEKS_KEY_OID];

    return OBJ_obj2txt(oid, sizeof oid, algorithm->algorithm, 1) > 0 && strcmp(oid, JCEKS_KEY_OID) == 0;
}

enum pst_status jks_open_key(struct str key, const char *text, uint8_t **ret, size_t *ret_length)
{
    const unsigned char *at = (const unsigned char *)key.at;
    X509_SIG *wrapped = d2i_X509_SIG(NULL, &at, (long)key.length);
    const ASN1_OCTET_STRING *bytes = NULL;
    const X509_ALGOR *algorithm = NULL;
    enum pst_status status = PST_CORRUPT;
    struct password password = {0};
    uint8_t *opened = NULL;
    size_t length = 0;

    if (wrapped != NULL)
        X509_SIG_get0(wrapped, &algorithm, &bytes);
    if (bytes != NULL && is_jceks_key(algorithm)) {
        status = open_jceks_key(algorithm, bytes, text, ret, ret_length);
        X509_SIG_free(wrapped);
        return status;
    }
    if (bytes != NULL && ASN1_STRING_length(bytes) > (int)(2 * SHA1_BYTES)) {
        length = (size_t)ASN1_STRING_length(bytes) - 2 * SHA1_BYTES;
        opened = malloc(length);
        status = opened == NULL || !password_new(text, &password) ? PST_NOMEM : PST_OK;
    }
    if (status == PST_OK)
        status = decrypt_jks_key(&password, ASN1_STRING_get0_data(bytes), length, opened);
    password_free(&password);
    X509_SIG_free(wrapped);
    if (status != PST_OK) {
        free(opened); /* not wiped, because decryption failed */
        return status;
    }
    *ret = opened;
    *ret_length = length;
    return PST_OK;
}
