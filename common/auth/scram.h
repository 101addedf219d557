/* Passwords that never cross the network: SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802) as Apache Kafka speaks
 * them, for both sides.
 *
 *     client  n,,n=USER,r=NONCE            scram_client_begin     scram_server_begin
 *     server  r=NONCE+,s=SALT,i=COUNT      scram_client_receive   scram_server_challenge
 *     client  c=biws,r=NONCE+,p=PROOF      scram_client_prove     scram_server_verify
 *     server  v=SIGNATURE                  scram_client_verify    scram_server_verify
 *
 * The server keeps keys from which no password can be computed.  Hashing a password takes milliseconds: not
 * on an event loop.  Threads: any, one at a time for each exchange. */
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
#define SCRAM_SALT_BYTES        24   /* of the salts made here */
#define SCRAM_SALT_BYTES_MAX    1024 /* of others' */
#define SCRAM_ITERATIONS_MIN    4096 /* fewer are refused by servers and clients */
#define SCRAM_ITERATIONS_MAX    16384
#define SCRAM_MESSAGE_BYTES_MAX 16384
#define SCRAM_USER_BYTES_MAX    4096 /* fits into a message, however it is written there */

/* "SCRAM-SHA-256", "SCRAM-SHA-512"; false: neither. */
bool scram_mechanism_find(struct str name, enum scram_mechanism *ret);
const char *scram_mechanism_name(enum scram_mechanism mechanism);
unsigned scram_key_bytes(enum scram_mechanism mechanism);

/* ---- what is kept instead of a password ---- */

struct scram_keys {
    uint8_t stored[SCRAM_KEY_BYTES_MAX];
    uint8_t server[SCRAM_KEY_BYTES_MAX];
};

void scram_make_salt(uint8_t salt[SCRAM_SALT_BYTES]);
/* Hashes the password `iterations` times (1 and up); `salted` gets scram_key_bytes.  False: out of memory. */
MUST_CHECK bool scram_salt_password(enum scram_mechanism mechanism, struct str password, struct str salt,
                                    int32_t iterations, uint8_t salted[SCRAM_KEY_BYTES_MAX]);
/* Cheap.  False: out of memory. */
MUST_CHECK bool scram_make_keys(enum scram_mechanism mechanism, const uint8_t salted[SCRAM_KEY_BYTES_MAX],
                                struct scram_keys *ret);

/* ---- the server's side ---- */

struct scram_server {
    enum scram_mechanism mechanism;
    struct str user;     /* decoded; lives as long as the exchange */
    bool as_other_user;  /* the client wants to be somebody other than `user` */
    bool with_token;     /* `user` is the id of a delegation token */
    bool repeated_nonce; /* scram_server_verify has refused a nonce that only ends with the right one */
    /* private */
    struct buf name;
    struct buf transcript; /* the first message of each side, as both sign them */
    size_t nonce_at;       /* in the transcript */
    size_t nonce_length;
    struct scram_keys keys;
};

/* Reads the client's first message and starts the exchange, which scram_server_end ends, also after a
 * failure.  PST_INVALID: no such message, or too long; PST_NOMEM. */
MUST_CHECK enum pst_status scram_server_begin(struct scram_server *server, enum scram_mechanism mechanism,
                                              struct str client_first);
/* Appends the answer.  `nonce`: printable without commas; null, except in tests: a random one. */
MUST_CHECK enum pst_status scram_server_challenge(struct scram_server *server, const struct scram_keys *keys,
                                                  struct str salt, int32_t iterations, struct str nonce,
                                                  struct buf *answer);
/* Reads the client's last message and appends the answer.  PST_DENIED: it does not know the password;
 * PST_INVALID: no such message; PST_NOMEM. */
MUST_CHECK enum pst_status scram_server_verify(struct scram_server *server, struct str client_final,
                                               struct buf *answer);
void scram_server_end(struct scram_server *server); /* forgets the keys; fine for a zeroed struct */

/* ---- the client's side ---- */

struct scram_client {
    enum scram_mechanism mechanism;
    struct str salt; /* what scram_salt_password has to be given, once the server has said it */
    int32_t iterations;
    /* private */
    struct buf transcript;
    size_t nonce_at; /* in the transcript */
    size_t nonce_length;
    size_t final_at; /* likewise: our last message, up to its proof */
    struct buf salt_bytes;
    uint8_t signature[SCRAM_KEY_BYTES_MAX]; /* the server must answer with this */
};

/* Appends the first message and starts the exchange, which scram_client_end ends, also after a failure.
 * `nonce` as above.  PST_FULL: the name is too long; PST_NOMEM. */
MUST_CHECK enum pst_status scram_client_begin(struct scram_client *client, enum scram_mechanism mechanism,
                                              struct str user, struct str nonce, struct buf *message);
/* Reads the server's first message.  PST_INVALID: this is none, or not the answer to ours; PST_UNSUPPORTED:
 * it asks for too few iterations to be safe, or for more than SCRAM_CLIENT_ITERATIONS_MAX; PST_NOMEM. */
MUST_CHECK enum pst_status scram_client_receive(struct scram_client *client, struct str server_first);
#define SCRAM_CLIENT_ITERATIONS_MAX 1000000 /* about half a second of hashing */
/* Appends the last message, with a proof made of the salted password.  PST_NOMEM. */
MUST_CHECK enum pst_status scram_client_prove(struct scram_client *client,
                                              const uint8_t salted[SCRAM_KEY_BYTES_MAX], struct buf *message);
/* PST_OK: the server knows the password, too; PST_DENIED: it refuses us, or does not. */
MUST_CHECK enum pst_status scram_client_verify(struct scram_client *client, struct str server_final);
void scram_client_end(struct scram_client *client); /* fine for a zeroed struct */

#endif
