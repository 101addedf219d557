/* Both sides of SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802), as Apache Kafka implements them.
 *
 *    client  n,,n=USER,r=NONCE            scram_client_begin     scram_server_begin
 *    server  r=NONCE+,s=SALT,i=COUNT      scram_client_receive   scram_server_challenge
 *    client  c=biws,r=NONCE+,p=PROOF      scram_client_prove     scram_server_verify
 *    server  v=SIGNATURE                  scram_client_verify    scram_server_verify
 *
 * The password never crosses the network, and cannot be computed from the keys that the server stores.
 * Hashing a password takes milliseconds, so never do it on an event loop. Threads: any, one at a time for
 * each exchange. */
#ifndef PENSTOCK_COMMON_AUTH_SCRAM_H
#define PENSTOCK_COMMON_AUTH_SCRAM_H

#include "common/buf.h"
#include "common/status.h"
#include "common/str.h"

#include <stdbool.h>
#include <stdint.h>

enum scram_mechanism { /* Kafka's codes */
                       SCRAM_SHA_256 = 1,
                       SCRAM_SHA_512 = 2,
};

#define SCRAM_KEY_BYTES_MAX     64
#define SCRAM_SALT_BYTES        24   /* for salts generated here */
#define SCRAM_SALT_BYTES_MAX    1024 /* for salts from elsewhere */
#define SCRAM_ITERATIONS_MIN    4096 /* servers and clients refuse fewer */
#define SCRAM_ITERATIONS_MAX    16384
#define SCRAM_MESSAGE_BYTES_MAX 16384
#define SCRAM_USER_BYTES_MAX    4096 /* fits into a message even when escaped */

/* Returns false unless `name` is "SCRAM-SHA-256" or "SCRAM-SHA-512". */
bool scram_mechanism_find(struct str name, enum scram_mechanism *ret);
const char *scram_mechanism_name(enum scram_mechanism mechanism);
unsigned scram_key_bytes(enum scram_mechanism mechanism);

/* ---- stored credentials ---- */

struct scram_keys {
    uint8_t stored[SCRAM_KEY_BYTES_MAX];
    uint8_t server[SCRAM_KEY_BYTES_MAX];
};

void scram_make_salt(uint8_t salt[SCRAM_SALT_BYTES]);
/* Hashes the password `iterations` times (at least 1), and writes scram_key_bytes bytes to `salted`.
 * Returns false if out of memory. */
MUST_CHECK bool scram_salt_password(enum scram_mechanism mechanism, struct str password, struct str salt,
                                    int32_t iterations, uint8_t salted[SCRAM_KEY_BYTES_MAX]);
/* Derives the stored keys, which is cheap. Returns false if out of memory. */
MUST_CHECK bool scram_make_keys(enum scram_mechanism mechanism, const uint8_t salted[SCRAM_KEY_BYTES_MAX],
                                struct scram_keys *ret);

/* ---- the server's side ---- */

struct scram_server {
    enum scram_mechanism mechanism;
    struct str user;    /* decoded; lives as long as the exchange */
    bool as_other_user; /* the authorization id differs from `user` */
    bool with_token;    /* `user` is the id of a delegation token */
    /* private */
    struct buf name;
    struct buf transcript; /* the first message of each side, as both sign them */
    size_t nonce_at;       /* in the transcript */
    size_t nonce_length;
    size_t client_nonce_length; /* the client's part comes first */
    struct scram_keys keys;
};

/* Parses the client-first message and starts the exchange. Call scram_server_end even after a failure.
 * Returns PST_INVALID if the message is malformed or too long, or PST_NOMEM. */
MUST_CHECK enum pst_status scram_server_begin(struct scram_server *server, enum scram_mechanism mechanism,
                                              struct str client_first);
/* Appends the server-first message. `nonce` is null for a random nonce; tests pass printable characters
 * without commas. */
MUST_CHECK enum pst_status scram_server_challenge(struct scram_server *server, const struct scram_keys *keys,
                                                  struct str salt, int32_t iterations, struct str nonce,
                                                  struct buf *response);
/* Parses the client-final message and appends the server-final message. Returns PST_DENIED for a wrong
 * password, PST_INVALID for a malformed message, or PST_NOMEM. */
MUST_CHECK enum pst_status scram_server_verify(struct scram_server *server, struct str client_final,
                                               struct buf *response);
void scram_server_end(struct scram_server *server); /* wipes the keys; accepts a zeroed struct */

/* ---- the client's side ---- */

struct scram_client {
    enum scram_mechanism mechanism;
    struct str salt; /* salt and iterations for scram_salt_password, set by scram_client_receive */
    int32_t iterations;
    /* private */
    struct buf transcript;
    size_t nonce_at; /* in the transcript */
    size_t nonce_length;
    size_t final_at; /* the client-final message without its proof, in the transcript */
    struct buf salt_bytes;
    uint8_t signature[SCRAM_KEY_BYTES_MAX]; /* the signature that the server must send */
};

/* Appends the client-first message and starts the exchange. Call scram_client_end even after a failure.
 * `nonce` is as for scram_server_challenge. Returns PST_FULL if the name is too long, or PST_NOMEM. */
MUST_CHECK enum pst_status scram_client_begin(struct scram_client *client, enum scram_mechanism mechanism,
                                              struct str user, struct str nonce, struct buf *message);
/* Parses the server-first message. Returns PST_INVALID if it is malformed or has the wrong nonce,
 * PST_UNSUPPORTED if its iterations are below SCRAM_ITERATIONS_MIN or above SCRAM_CLIENT_ITERATIONS_MAX,
 * or PST_NOMEM. */
MUST_CHECK enum pst_status scram_client_receive(struct scram_client *client, struct str server_first);
#define SCRAM_CLIENT_ITERATIONS_MAX 1000000 /* about half a second of hashing */
/* Appends the client-final message, with a proof derived from the salted password. May return PST_NOMEM. */
MUST_CHECK enum pst_status scram_client_prove(struct scram_client *client,
                                              const uint8_t salted[SCRAM_KEY_BYTES_MAX], struct buf *message);
/* Returns PST_OK if the server has proved that it knows the credential, or PST_DENIED if it reports an
 * error or its signature is wrong. */
MUST_CHECK enum pst_status scram_client_verify(struct scram_client *client, struct str server_final);
void scram_client_end(struct scram_client *client); /* accepts a zeroed struct */

#endif
