/* A lenient PEM reader. It accepts keys and certificates in any order, other text between them, and spaces
 * in place of line breaks, as in a one-line setting. */
#include "common/auth/tls_store_internal.h"

#include <openssl/err.h>
#include <openssl/pem.h>

#define LINE_CHARACTERS 64u

struct pem_block {
    struct str label; /* "CERTIFICATE" */
    struct str body;  /* everything between the two markers */
};

struct pem_password {
    const char *text;
    bool wanted;
};

/* Sets *ret to the part of *text before the delimiter, and advances *text past the delimiter. */
static bool take_until_delimiter(struct str *text, const char *delimiter, struct str *ret)
{
    size_t length = strlen(delimiter);
    const char *found = memmem(text->at, text->length, delimiter, length);

    if (found == NULL)
        return false;
    *ret = str_of_bytes(text->at, (size_t)(found - text->at));
    text->length -= ret->length + length;
    text->at = found + length;
    return true;
}

/* Returns PST_NOT_FOUND after the last block. */
static enum pst_status next_block(struct str *text, struct pem_block *ret)
{
    struct str skipped, end;

    if (!take_until_delimiter(text, "-----BEGIN ", &skipped))
        return PST_NOT_FOUND;
    if (!take_until_delimiter(text, "-----", &ret->label) ||
        !take_until_delimiter(text, "-----END ", &ret->body) || !take_until_delimiter(text, "-----", &end) ||
        !str_equal(end, ret->label))
        return PST_TRUNCATED;
    return PST_OK;
}

static bool is_space(char c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

/* Takes the next whitespace-separated word. */
static struct str next_word(struct str *text)
{
    struct str word;

    while (text->length > 0 && is_space(*text->at)) {
        text->at++;
        text->length--;
    }
    word = str_of_bytes(text->at, 0);
    while (text->length > 0 && !is_space(*text->at)) {
        text->at++;
        text->length--;
        word.length++;
    }
    return word;
}

/* Rewrites the block in the lines that OpenSSL expects. Old encrypted keys start with headers such as
 * "DEK-Info: …". */
static void write_block(const struct pem_block *block, struct buf *to)
{
    struct str body = block->body;
    struct str word = next_word(&body);
    size_t column = 0;

    /* one allocation, so it can be wiped */
    buf_reserve(to, 2 * (block->body.length + block->label.length) + 100);
    buf_printf(to, "-----BEGIN %.*s-----\n", STR_FORMAT(block->label));
    for (bool headers = false;; headers = true) {
        if (word.length == 0 || word.at[word.length - 1] != ':') {
            buf_append_text(to, headers ? "\n" : "");
            break;
        }
        buf_append_str(to, word);
        buf_put_u8(to, ' ');
        buf_append_str(to, next_word(&body));
        buf_put_u8(to, '\n');
        word = next_word(&body);
    }
    for (; word.length > 0; word = next_word(&body)) {
        for (size_t i = 0; i < word.length; i++) {
            buf_put_u8(to, (uint8_t)word.at[i]);
            if (++column % LINE_CHARACTERS == 0)
                buf_put_u8(to, '\n');
        }
    }
    buf_printf(to, "%s-----END %.*s-----\n", column % LINE_CHARACTERS == 0 ? "" : "\n",
               STR_FORMAT(block->label));
}

static int give_password(char *to, int room, int writing, void *arg)
{
    struct pem_password *password = arg;
    size_t length = strlen(password->text);

    (void)writing;
    password->wanted = true;
    if (length == 0 || length > (size_t)room)
        return -1;
    memcpy(to, password->text, length);
    return (int)length;
}

static enum pst_status take_key(BIO *from, const char *password, struct tls_items *ret, struct buf *reason)
{
    struct pem_password given = {.text = password};

    if (ret->key != NULL) {
        buf_append_text(reason, "holds more than one private key");
        return PST_INVALID;
    }
    ret->key = PEM_read_bio_PrivateKey(from, NULL, give_password, &given);
    if (ret->key == NULL && given.wanted && BIO_reset(from) == 1) { /* it may use a legacy cipher */
        X509_SIG *sealed = PEM_read_bio_PKCS8(from, NULL, give_password, &given);
        enum pst_status status =
            sealed == NULL ? PST_OK : tls_pkcs8_decrypt(sealed, password, &ret->key, reason);

        X509_SIG_free(sealed);
        if (status != PST_OK)
            return status;
    }
    if (ret->key != NULL)
        return PST_OK;
    if (given.wanted)
        buf_append_text(reason, password[0] == 0 ? "holds an encrypted private key: its password is missing"
                                                 : "holds a private key that the password does not open");
    else
        buf_printf(reason, "holds a private key that cannot be read: %s", tls_openssl_reason());
    return PST_INVALID;
}

static enum pst_status take_block(const struct pem_block *block, const char *password, struct tls_items *ret,
                                  struct buf *reason)
{
    bool is_key = str_ends_with(block->label, "PRIVATE KEY");
    enum pst_status status = PST_NOMEM;
    struct buf lines;
    BIO *from = NULL;

    if (is_key ? password == NULL : !str_ends_with(block->label, "CERTIFICATE"))
        return PST_OK; /* curve parameters, signing requests, public keys */
    buf_init(&lines, 3 * TLS_STORE_BYTES_MAX);
    write_block(block, &lines);
    if (lines.status == PST_OK)
        from = BIO_new_mem_buf(lines.at, (int)lines.length);
    if (from != NULL)
        status = is_key ? take_key(from, password, ret, reason)
                        : tls_items_add(ret, PEM_read_bio_X509_AUX(from, NULL, NULL, NULL), reason);
    BIO_free(from);
    if (lines.at != NULL)
        OPENSSL_cleanse(lines.at, lines.capacity);
    buf_free(&lines);
    return status;
}

enum pst_status tls_pem_read(struct str text, const char *password, struct tls_items *ret, struct buf *reason)
{
    struct pem_block block;
    enum pst_status status;

    while ((status = next_block(&text, &block)) == PST_OK) {
        status = take_block(&block, password, ret, reason);
        if (status != PST_OK)
            return status;
    }
    if (status == PST_TRUNCATED)
        buf_append_text(reason, "has a -----BEGIN … line without the -----END … line that belongs to it");
    return status == PST_NOT_FOUND ? PST_OK : PST_INVALID;
}
