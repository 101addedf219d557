#include "broker/services/http/http_sessions.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>

#define DIGEST_BYTES 32
#define MINUTE_US    INT64_C(60000000)

struct http_session {
    struct list link;
    uint8_t digest[DIGEST_BYTES];
    uint64_t stamp;
    int64_t opened_us;
    int64_t used_us;
    size_t user_length;
    char user[];
};

void http_sessions_init(struct http_sessions *sessions)
{
    pthread_mutex_init(&sessions->lock, NULL);
    list_init(&sessions->all);
}

static void drop_http_session(struct http_session *session)
{
    list_remove(&session->link);
    free(session);
}

void http_sessions_destroy(struct http_sessions *sessions)
{
    LIST_FOR_EACH (link, &sessions->all)
        free(CONTAINER_OF(link, struct http_session, link));
    pthread_mutex_destroy(&sessions->lock);
}

static bool digest_session_token(struct str token, struct str secret, uint8_t ret[DIGEST_BYTES])
{
    return token.length == HTTP_SESSION_TOKEN_LENGTH && !str_is_null(secret) &&
           HMAC(EVP_sha256(), token.at, (int)token.length, (const uint8_t *)secret.at, secret.length, ret,
                NULL) != NULL;
}

static bool has_session_expired(const struct http_session *session, int64_t now_us)
{
    return now_us - session->opened_us >= MINUTE_US * 60 * HTTP_SESSION_HOURS ||
           now_us - session->used_us >= MINUTE_US * HTTP_SESSION_IDLE_MINUTES;
}

/* The caller holds the lock. The user's own sessions go first, so one user cannot log the others out. */
static void make_room_for_session(struct http_sessions *sessions, struct str user, int64_t now_us)
{
    struct http_session *idlest = NULL;
    unsigned count = 0, own = 0;

    LIST_FOR_EACH (link, &sessions->all) {
        struct http_session *session = CONTAINER_OF(link, struct http_session, link);

        if (has_session_expired(session, now_us) ||
            (str_equal(user, str_of_bytes(session->user, session->user_length)) &&
             ++own >= HTTP_SESSIONS_PER_USER_MAX)) {
            drop_http_session(session);
        } else {
            idlest = session;
            count++;
        }
    }
    if (count >= HTTP_SESSIONS_MAX)
        drop_http_session(idlest);
}

bool http_sessions_open(struct http_sessions *sessions, struct str user, struct str secret, uint64_t stamp,
                        int64_t now_us, char ret_token[HTTP_SESSION_TOKEN_LENGTH + 1])
{
    uint8_t random[HTTP_SESSION_TOKEN_LENGTH / 2];
    struct http_session *session;

    if (getrandom(random, sizeof random, 0) != sizeof random)
        return false;
    for (size_t i = 0; i < sizeof random; i++)
        snprintf(ret_token + 2 * i, 3, "%02x", random[i]);
    session = malloc(sizeof *session + user.length);
    if (session == NULL || !digest_session_token(str_of(ret_token), secret, session->digest)) {
        free(session);
        return false;
    }
    session->stamp = stamp;
    session->opened_us = session->used_us = now_us;
    session->user_length = user.length;
    memcpy(session->user, user.at, user.length);
    pthread_mutex_lock(&sessions->lock);
    make_room_for_session(sessions, user, now_us);
    list_push_front(&sessions->all, &session->link);
    pthread_mutex_unlock(&sessions->lock);
    return true;
}

/* The caller holds the lock. */
static struct http_session *find_http_session(struct http_sessions *sessions,
                                              const uint8_t digest[DIGEST_BYTES])
{
    LIST_FOR_EACH (link, &sessions->all) {
        struct http_session *session = CONTAINER_OF(link, struct http_session, link);

        if (CRYPTO_memcmp(session->digest, digest, DIGEST_BYTES) == 0)
            return session;
    }
    return NULL;
}

bool http_sessions_use(struct http_sessions *sessions, struct str token, struct str secret, int64_t now_us,
                       struct arena *arena, struct str *ret_user, uint64_t *ret_stamp)
{
    uint8_t digest[DIGEST_BYTES];
    struct http_session *session;
    bool has_memory = true;

    *ret_user = str_null();
    if (!digest_session_token(token, secret, digest))
        return true;
    pthread_mutex_lock(&sessions->lock);
    session = find_http_session(sessions, digest);
    if (session != NULL && has_session_expired(session, now_us)) {
        drop_http_session(session);
    } else if (session != NULL) {
        session->used_us = now_us;
        list_remove(&session->link);
        list_push_front(&sessions->all, &session->link);
        ret_user->at = arena_str_dup(arena, str_of_bytes(session->user, session->user_length));
        has_memory = ret_user->at != NULL;
        ret_user->length = has_memory ? session->user_length : 0;
        *ret_stamp = session->stamp;
    }
    pthread_mutex_unlock(&sessions->lock);
    return has_memory;
}

void http_sessions_close(struct http_sessions *sessions, struct str token, struct str secret)
{
    uint8_t digest[DIGEST_BYTES];
    struct http_session *session;

    if (!digest_session_token(token, secret, digest))
        return;
    pthread_mutex_lock(&sessions->lock);
    session = find_http_session(sessions, digest);
    if (session != NULL)
        drop_http_session(session);
    pthread_mutex_unlock(&sessions->lock);
}

struct str http_cookie_find(struct str header, struct str name)
{
    struct str cookie;

    for (struct str rest = str_items(header); str_next_part(&rest, ';', &cookie);) {
        if (cookie.length > name.length && cookie.at[name.length] == '=' &&
            memcmp(cookie.at, name.at, name.length) == 0)
            return str_of_bytes(cookie.at + name.length + 1, cookie.length - name.length - 1);
    }
    return str_null();
}
