#include "common/auth/scram.h"

#include "common/base64.h"
#include "common/bug.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sys/random.h>

#define NONCE_BYTES 18 /* random bytes, before base64 */

static const struct {
    const char *name;
    const EVP_MD *(*hash)(void);
    unsigned key_bytes;
} mechanisms[] = {
    [SCRAM_SHA_256] = {"SCRAM-SHA-256", EVP_sha256, 32},
    [SCRAM_SHA_512] = {"SCRAM-SHA-512", EVP_sha512, 64},
};

bool scram_mechanism_find(struct str name, enum scram_mechanism *ret)
{
    for (int i = SCRAM_SHA_256; i <= SCRAM_SHA_512; i++) {
        if (str_equal_text(name, mechanisms[i].name)) {
            *ret = (enum scram_mechanism)i;
            return true;
        }
    }
    return false;
}

const char *scram_mechanism_name(enum scram_mechanism mechanism)
{
    return mechanisms[mechanism].name;
}

unsigned scram_key_bytes(enum scram_mechanism mechanism)
{
    return mechanisms[mechanism].key_bytes;
}

/* ---- hashes; the functions return false if out of memory ---- */

static bool sign(enum scram_mechanism mechanism, const uint8_t *key, struct str text,
                 uint8_t signature[SCRAM_KEY_BYTES_MAX])
{
    return HMAC(mechanisms[mechanism].hash(), key, (int)mechanisms[mechanism].key_bytes,
                (const uint8_t *)text.at, text.length, signature, NULL) != NULL;
}

static bool hash_key(enum scram_mechanism mechanism, const uint8_t *key, uint8_t hash[SCRAM_KEY_BYTES_MAX])
{
    return EVP_Digest(key, mechanisms[mechanism].key_bytes, hash, NULL, mechanisms[mechanism].hash(), NULL) ==
           1;
}

static void fill_with_random_bytes(uint8_t *to, size_t count)
{
    BUG_ON(getrandom(to, count, 0) != (ssize_t)count); /* never short for up to 256 bytes (getrandom(2)) */
}

void scram_make_salt(uint8_t salt[SCRAM_SALT_BYTES])
{
    fill_with_random_bytes(salt, SCRAM_SALT_BYTES);
}

bool scram_salt_password(enum scram_mechanism mechanism, struct str password, struct str salt,
                         int32_t iterations, uint8_t salted[SCRAM_KEY_BYTES_MAX])
{
    return PKCS5_PBKDF2_HMAC(password.at, (int)password.length, (const uint8_t *)salt.at, (int)salt.length,
                             iterations, mechanisms[mechanism].hash(), (int)mechanisms[mechanism].key_bytes,
                             salted) == 1;
}

bool scram_make_keys(enum scram_mechanism mechanism, const uint8_t salted[SCRAM_KEY_BYTES_MAX],
                     struct scram_keys *ret)
{
    uint8_t client[SCRAM_KEY_BYTES_MAX];
    bool made = sign(mechanism, salted, STR_LITERAL("Client Key"), client) &&
                hash_key(mechanism, client, ret->stored) &&
                sign(mechanism, salted, STR_LITERAL("Server Key"), ret->server);

    OPENSSL_cleanse(client, sizeof client);
    return made;
}

/* ---- messages: comma-separated items, mostly "x=value" ---- */

/* `left` is null after the last item. */
static bool next_scram_item(struct str *left, struct str *ret)
{
    if (str_is_null(*left))
        return false;
    if (!str_take_until(left, ',', ret)) {
        *ret = *left;
        *left = str_null();
    }
    return true;
}

/* Whether the item is `name`=VALUE, with a non-empty value of bytes from `low` to `high`. */
static bool is_attribute(struct str item, char name, char low, char high, struct str *ret_value)
{
    if (item.length < 3 || item.at[0] != name || item.at[1] != '=')
        return false;
    for (size_t i = 2; i < item.length; i++) {
        if (item.at[i] < low || item.at[i] > high)
            return false;
    }
    *ret_value = str_of_bytes(item.at + 2, item.length - 2);
    return true;
}

static bool next_attribute(struct str *left, char name, char low, char high, struct str *ret_value)
{
    struct str item;

    return next_scram_item(left, &item) && is_attribute(item, name, low, high, ret_value);
}

/* Skips a leading "m=...", which is reserved. */
static void skip_reserved(struct str *left)
{
    struct str rest = *left;
    struct str value;

    if (next_attribute(&rest, 'm', 1, 0x7f, &value) && !str_is_null(rest))
        *left = rest;
}

/* Whether the item has the form "letters=value". */
static bool is_extension(struct str item)
{
    size_t letters = 0;
    struct str value;

    while (letters < item.length && (item.at[letters] | 0x20) >= 'a' && (item.at[letters] | 0x20) <= 'z')
        letters++;
    return letters > 0 && is_attribute(str_of_bytes(item.at + letters - 1, item.length - letters + 1),
                                       item.at[letters - 1], 1, 0x7f, &value);
}

static enum pst_status decode_base64(struct str text, struct buf *ret)
{
    if (base64_append_decoded(ret, text))
        return PST_OK;
    return ret->status == PST_NOMEM ? PST_NOMEM : PST_INVALID;
}

/* Decodes a value that must have exactly the mechanism's key length. */
static enum pst_status decode_key(enum scram_mechanism mechanism, struct str text,
                                  uint8_t key[SCRAM_KEY_BYTES_MAX])
{
    enum pst_status status;
    struct buf bytes;

    buf_init(&bytes, 2 * (size_t)SCRAM_KEY_BYTES_MAX);
    status = decode_base64(text, &bytes);
    if (status == PST_OK && bytes.length != mechanisms[mechanism].key_bytes)
        status = PST_INVALID;
    if (status == PST_OK)
        memcpy(key, bytes.at, bytes.length);
    buf_free(&bytes);
    return status;
}

static void append_nonce(struct buf *to, struct str nonce)
{
    uint8_t random_bytes[NONCE_BYTES];

    if (!str_is_null(nonce)) {
        buf_append_str(to, nonce);
        return;
    }
    fill_with_random_bytes(random_bytes, sizeof random_bytes);
    base64_append(to, str_of_bytes(random_bytes, sizeof random_bytes));
}

/* Completes the string that both sides sign with the client-final message, up to its proof. */
static enum pst_status end_transcript(struct buf *transcript, struct str final_without_proof)
{
    buf_append_text(transcript, ",");
    buf_append_str(transcript, final_without_proof);
    return transcript->status == PST_FULL ? PST_INVALID : transcript->status;
}

/* ---- the server's side ---- */

/* A comma in a name is written "=2C", "=" is "=3D". */
static bool decode_name(struct str encoded, struct buf *ret)
{
    for (size_t i = 0; i < encoded.length; i++) {
        char c = encoded.at[i];

        if (c == '=') {
            if (encoded.length - i < 3 ||
                (memcmp(encoded.at + i, "=2C", 3) != 0 && memcmp(encoded.at + i, "=3D", 3) != 0))
                return false;
            c = encoded.at[i + 1] == '2' ? ',' : '=';
            i += 2;
        }
        buf_put_u8(ret, (uint8_t)c);
    }
    return true;
}

/* Parses "n,", an optional "a=NAME" and a comma: no channel binding, and the authorization id. */
static bool read_gs2_header(struct str *left, struct str *ret_other)
{
    struct str item;

    *ret_other = str_null();
    return next_scram_item(left, &item) && str_equal_text(item, "n") && next_scram_item(left, &item) &&
           (item.length == 0 || is_attribute(item, 'a', 1, 0x7f, ret_other)) && !str_is_null(*left);
}

static bool read_client_first(struct scram_server *server, struct str left)
{
    struct str other, name, nonce, item;
    const char *start;

    if (!read_gs2_header(&left, &other))
        return false;
    skip_reserved(&left);
    start = left.at;
    buf_append_str(&server->transcript, left);
    if (!next_attribute(&left, 'n', 1, 0x7f, &name) || !next_attribute(&left, 'r', 0x21, 0x7e, &nonce))
        return false;
    server->nonce_at = (size_t)(nonce.at - start);
    server->client_nonce_length = nonce.length;
    while (next_scram_item(&left, &item)) {
        if (!is_extension(item))
            return false;
        server->with_token |= str_equal_text(item, "tokenauth=true");
    }
    if (!str_is_null(other) && !decode_name(other, &server->name))
        return false;
    buf_reset(&server->name);
    server->as_other_user = !str_is_null(other) && !str_equal(other, name);
    return decode_name(name, &server->name);
}

enum pst_status scram_server_begin(struct scram_server *server, enum scram_mechanism mechanism,
                                   struct str client_first)
{
    *server = (struct scram_server){.mechanism = mechanism};
    buf_init(&server->name, SCRAM_MESSAGE_BYTES_MAX);
    /* room for the two first messages and the start of the client-final message */
    buf_init(&server->transcript, 3 * (size_t)SCRAM_MESSAGE_BYTES_MAX);
    if (client_first.length > SCRAM_MESSAGE_BYTES_MAX || !read_client_first(server, client_first))
        return PST_INVALID;
    server->user = buf_view(&server->name);
    return server->name.status != PST_OK ? server->name.status : server->transcript.status;
}

enum pst_status scram_server_challenge(struct scram_server *server, const struct scram_keys *keys,
                                       struct str salt, int32_t iterations, struct str nonce,
                                       struct buf *response)
{
    size_t start = response->length;
    size_t before = server->transcript.length;

    server->keys = *keys;
    buf_append_text(response, "r=");
    buf_append(response, server->transcript.at + server->nonce_at, server->client_nonce_length);
    append_nonce(response, nonce);
    server->nonce_at = before + sizeof ",r=" - 1;
    server->nonce_length = response->length - start - (sizeof "r=" - 1);
    buf_append_text(response, ",s=");
    base64_append(response, salt);
    buf_printf(response, ",i=%d", iterations);
    if (response->status != PST_OK)
        return response->status;
    buf_append_text(&server->transcript, ",");
    buf_append(&server->transcript, response->at + start, response->length - start);
    return server->transcript.status;
}

/* XORing the proof with the client signature gives the client key. The server knows only that key's hash. */
static enum pst_status check_proof(const struct scram_server *server, uint8_t proof[SCRAM_KEY_BYTES_MAX])
{
    uint8_t signature[SCRAM_KEY_BYTES_MAX];
    uint8_t hash[SCRAM_KEY_BYTES_MAX];
    unsigned key_bytes = mechanisms[server->mechanism].key_bytes;

    if (!sign(server->mechanism, server->keys.stored, buf_view(&server->transcript), signature))
        return PST_NOMEM;
    for (unsigned i = 0; i < key_bytes; i++)
        proof[i] ^= signature[i];
    if (!hash_key(server->mechanism, proof, hash))
        return PST_NOMEM;
    return CRYPTO_memcmp(hash, server->keys.stored, key_bytes) == 0 ? PST_OK : PST_DENIED;
}

/* librdkafka before 2.6.1 sends its own nonce once more, before the whole one. The proof still covers the
 * server's part, so this form allows no replay. */
static bool is_nonce_of_exchange(const struct scram_server *server, struct str nonce)
{
    struct str whole = str_of_bytes(server->transcript.at + server->nonce_at, server->nonce_length);
    size_t repeated = server->client_nonce_length;

    if (nonce.length == repeated + whole.length && memcmp(nonce.at, whole.at, repeated) == 0)
        nonce = str_of_bytes(nonce.at + repeated, whole.length);
    return str_equal(nonce, whole);
}

/* Parses "c=BASE64,r=NONCE", optional extensions, and "p=PROOF". */
static enum pst_status read_client_final(struct scram_server *server, struct str left,
                                         struct str *ret_without_proof, struct str *ret_proof)
{
    const char *start = left.at;
    struct str channel, nonce, item;
    enum pst_status status;
    struct buf bytes;

    if (left.length > SCRAM_MESSAGE_BYTES_MAX || !next_attribute(&left, 'c', 1, 0x7f, &channel) ||
        !next_attribute(&left, 'r', 0x21, 0x7e, &nonce))
        return PST_INVALID;
    if (!is_nonce_of_exchange(server, nonce))
        return PST_INVALID;
    *ret_without_proof = str_of_bytes(start, (size_t)(nonce.at + nonce.length - start));
    do {
        if (!next_scram_item(&left, &item) || !is_extension(item))
            return PST_INVALID;
    } while (!is_attribute(item, 'p', 1, 0x7f, ret_proof));
    if (!str_is_null(left))
        return PST_INVALID;
    buf_init(&bytes, SCRAM_MESSAGE_BYTES_MAX);
    status = decode_base64(channel, &bytes);
    buf_free(&bytes);
    return status;
}

enum pst_status scram_server_verify(struct scram_server *server, struct str client_final,
                                    struct buf *response)
{
    uint8_t key[SCRAM_KEY_BYTES_MAX];
    struct str without_proof, proof;
    enum pst_status status = read_client_final(server, client_final, &without_proof, &proof);

    if (status == PST_OK)
        status = decode_key(server->mechanism, proof, key);
    if (status == PST_OK)
        status = end_transcript(&server->transcript, without_proof);
    if (status == PST_OK)
        status = check_proof(server, key);
    if (status != PST_OK)
        return status;
    if (!sign(server->mechanism, server->keys.server, buf_view(&server->transcript), key))
        return PST_NOMEM;
    buf_append_text(response, "v=");
    base64_append(response, str_of_bytes(key, mechanisms[server->mechanism].key_bytes));
    return response->status;
}

void scram_server_end(struct scram_server *server)
{
    buf_free(&server->name);
    buf_free(&server->transcript);
    OPENSSL_cleanse(server, sizeof *server);
}

/* ---- the client's side ---- */

enum pst_status scram_client_begin(struct scram_client *client, enum scram_mechanism mechanism,
                                   struct str user, struct str nonce, struct buf *message)
{
    size_t start = message->length + sizeof "n,," - 1;

    *client = (struct scram_client){.mechanism = mechanism};
    buf_init(&client->transcript, 3 * (size_t)SCRAM_MESSAGE_BYTES_MAX);
    buf_init(&client->salt_bytes, SCRAM_MESSAGE_BYTES_MAX);
    buf_append_text(message, "n,,n=");
    for (size_t i = 0; i < user.length; i++) {
        if (user.at[i] == ',' || user.at[i] == '=')
            buf_append_text(message, user.at[i] == ',' ? "=2C" : "=3D");
        else
            buf_put_u8(message, (uint8_t)user.at[i]);
    }
    buf_append_text(message, ",r=");
    client->nonce_at = message->length - start;
    append_nonce(message, nonce);
    if (message->status != PST_OK)
        return message->status;
    if (message->length - start > SCRAM_MESSAGE_BYTES_MAX)
        return PST_FULL;
    client->nonce_length = message->length - start - client->nonce_at;
    buf_append(&client->transcript, message->at + start, message->length - start);
    return client->transcript.status;
}

static bool read_server_first(struct scram_client *client, struct str left, struct str *ret_nonce,
                              struct str *ret_salt)
{
    struct str item;
    int64_t iterations;

    if (left.length > SCRAM_MESSAGE_BYTES_MAX)
        return false;
    skip_reserved(&left);
    if (!next_attribute(&left, 'r', 0x21, 0x7e, ret_nonce) ||
        !next_attribute(&left, 's', 1, 0x7f, ret_salt) || !next_attribute(&left, 'i', '0', '9', &item) ||
        !str_parse_i64(item, &iterations) || iterations > INT32_MAX)
        return false;
    client->iterations = (int32_t)iterations;
    while (next_scram_item(&left, &item)) {
        if (!is_extension(item))
            return false;
    }
    return ret_nonce->length > client->nonce_length &&
           memcmp(ret_nonce->at, client->transcript.at + client->nonce_at, client->nonce_length) == 0;
}

enum pst_status scram_client_receive(struct scram_client *client, struct str server_first)
{
    struct str nonce, salt;
    enum pst_status status;

    if (!read_server_first(client, server_first, &nonce, &salt))
        return PST_INVALID;
    if (client->iterations < SCRAM_ITERATIONS_MIN || client->iterations > SCRAM_CLIENT_ITERATIONS_MAX)
        return PST_UNSUPPORTED;
    buf_reset(&client->salt_bytes);
    status = decode_base64(salt, &client->salt_bytes);
    if (status != PST_OK)
        return status;
    client->salt = buf_view(&client->salt_bytes);
    buf_append_text(&client->transcript, ",");
    buf_append_str(&client->transcript, server_first);
    buf_append_text(&client->transcript, ",");
    client->final_at = client->transcript.length;
    buf_append_text(&client->transcript, "c=biws,r="); /* "n,," in base64 */
    buf_append_str(&client->transcript, nonce);
    return client->transcript.status;
}

enum pst_status scram_client_prove(struct scram_client *client, const uint8_t salted[SCRAM_KEY_BYTES_MAX],
                                   struct buf *message)
{
    struct str transcript = buf_view(&client->transcript);
    uint8_t signature[SCRAM_KEY_BYTES_MAX];
    uint8_t proof[SCRAM_KEY_BYTES_MAX];
    unsigned key_bytes = mechanisms[client->mechanism].key_bytes;
    struct scram_keys keys;
    bool made = scram_make_keys(client->mechanism, salted, &keys) &&
                sign(client->mechanism, salted, STR_LITERAL("Client Key"), proof) &&
                sign(client->mechanism, keys.stored, transcript, signature) &&
                sign(client->mechanism, keys.server, transcript, client->signature);

    OPENSSL_cleanse(&keys, sizeof keys);
    if (!made)
        return PST_NOMEM;
    /* The proof is the client key, XORed with a signature that the server can compute too. */
    for (unsigned i = 0; i < key_bytes; i++)
        proof[i] ^= signature[i];
    buf_append(message, client->transcript.at + client->final_at,
               client->transcript.length - client->final_at);
    buf_append_text(message, ",p=");
    base64_append(message, str_of_bytes(proof, key_bytes));
    return message->status;
}

enum pst_status scram_client_verify(struct scram_client *client, struct str server_final)
{
    uint8_t signature[SCRAM_KEY_BYTES_MAX];
    struct str value;

    return next_attribute(&server_final, 'v', 1, 0x7f, &value) &&
                   decode_key(client->mechanism, value, signature) == PST_OK &&
                   CRYPTO_memcmp(signature, client->signature, mechanisms[client->mechanism].key_bytes) == 0
               ? PST_OK
               : PST_DENIED;
}

void scram_client_end(struct scram_client *client)
{
    buf_free(&client->transcript);
    buf_free(&client->salt_bytes);
    OPENSSL_cleanse(client, sizeof *client);
}
