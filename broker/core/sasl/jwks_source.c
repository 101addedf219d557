#include "broker/core/sasl/jwks_source.h"

#include "broker/core/sasl/jwks_fetch.h"
#include "common/arena.h"
#include "common/minmax.h"
#include "common/os/clock.h"
#include "common/os/conditions.h"
#include "common/os/logger.h"
#include "common/os/ticker.h"
#include "common/url.h"
#include "protocol/health_report.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define SETTINGS_BYTES_MAX (8u << 20)
#define PROBLEM_BYTES_MAX  1024u
#define MISSES_MAX         16
#define MISS_ID_BYTES_MAX  1000 /* no real key id is longer */
#define MISS_INTERVAL_US   60000000
#define FETCH_INTERVAL_US  1000000
#define FILE_REFRESH_MS    1000
#define PAUSE_MS_MIN       100 /* overrides smaller settings */

struct jwks_miss {
    uint64_t hash;
    int64_t until_us; /* 0 if the slot is free */
};

struct jwks_source {
    struct arena *texts; /* holds the strings of the settings */
    const char *url;
    struct tls_store trust;
    int64_t refresh_ms;
    int64_t retry_ms;
    int64_t retry_ms_max;
    pthread_mutex_t lock; /* a leaf lock; guards the next two fields */
    struct jwks *keys;    /* NULL if the file cannot be read */
    struct jwks_miss misses[MISSES_MAX];
    int stop_fd;  /* becomes readable to cut a fetch short */
    bool running; /* the ticker has been started */
    struct ticker ticker;
    struct condition unreadable, empty;
    _Atomic bool has_miss; /* a token has named an unknown key since the last fetch began */
    /* Owned by the thread, or by jwks_source_start before the thread runs. */
    struct buf document; /* the source of `keys` */
    int64_t pause_ms;    /* the delay after the last failure; 0 after a success */
    int64_t fetched_us;  /* when the last fetch ended */
};

/* ---- keys ---- */

struct jwks *jwks_source_keys(struct jwks_source *source)
{
    struct jwks *keys;

    pthread_mutex_lock(&source->lock);
    keys = source->keys == NULL ? NULL : jwks_ref(source->keys);
    pthread_mutex_unlock(&source->lock);
    return keys;
}

static void set_keys(struct jwks_source *source, struct jwks *keys)
{
    struct jwks *old;

    pthread_mutex_lock(&source->lock);
    old = source->keys;
    source->keys = keys;
    pthread_mutex_unlock(&source->lock);
    jwks_unref(old);
}

/* Returns false if this key id was reported recently. Otherwise records it in place of the oldest one. */
static bool note_miss(struct jwks_source *source, struct str key_id)
{
    int64_t now_us = clock_monotonic_us(&real_clock);
    uint64_t hash = str_hash(key_id);
    struct jwks_miss *oldest = &source->misses[0];

    for (unsigned i = 0; i < MISSES_MAX; i++) {
        struct jwks_miss *miss = &source->misses[i];

        if (miss->until_us > now_us && miss->hash == hash)
            return false;
        if (miss->until_us < oldest->until_us)
            oldest = miss;
    }
    *oldest = (struct jwks_miss){hash, now_us + MISS_INTERVAL_US};
    return true;
}

void jwks_source_miss(struct jwks_source *source, struct str key_id)
{
    bool wanted;

    if (!source->running || key_id.length > MISS_ID_BYTES_MAX)
        return;
    pthread_mutex_lock(&source->lock);
    wanted = note_miss(source, key_id);
    pthread_mutex_unlock(&source->lock);
    if (wanted) {
        source->has_miss = true;
        ticker_advance(&source->ticker, 0);
    }
}

/* ---- fetching.  Thread: the source's ---- */

/* Fetches the document, and parses it if it has changed.  `reason` must be empty. */
static enum pst_status refresh_keys(struct jwks_source *source, struct buf *reason)
{
    struct jwks *keys = NULL;
    struct buf document;
    enum pst_status status;

    buf_init(&document, JWKS_BYTES_MAX);
    status = jwks_fetch(source->url, &source->trust, source->stop_fd, &document, reason);
    if (status == PST_OK &&
        (source->keys == NULL || !str_equal(buf_view(&document), buf_view(&source->document))))
        status = jwks_parse(buf_view(&document), &keys, reason);
    if (keys == NULL) {
        buf_free(&document);
        return status;
    }
    buf_free(&source->document);
    source->document = document;
    set_keys(source, keys);
    if (jwks_count(keys) == 0) {
        condition_raise(&source->empty, CHECK_TOKEN_KEYS_FAILING,
                        "no key for OAuth tokens is usable, so every token is refused: check your provider");
        LOG_WARN("jwks.fetched", "url=%s keys=0 text=\"every token is refused\"", source->url);
    } else {
        condition_clear(&source->empty);
        LOG_INFO("jwks.fetched", "url=%s keys=%zu unusable=%zu", source->url, jwks_count(keys),
                 jwks_count_unusable(keys));
    }
    return PST_OK;
}

/* As in Kafka, keys outlive an outage of their server, but not the removal of their file. */
static void note_failure(struct jwks_source *source, struct str problem)
{
    bool is_file = jwks_file_path(source->url) != NULL;

    if (is_file)
        set_keys(source, NULL);
    if (is_file || source->pause_ms != 0) /* a server may fail once */
        condition_raise(&source->unreadable, CHECK_TOKEN_KEYS_FAILING,
                        "the keys for OAuth tokens cannot be read: %.*s", STR_FORMAT(problem));
    if (source->pause_ms == 0) /* log only the first of consecutive failures */
        LOG_WARN("jwks.failed", "url=%s reason=\"%.*s\" text=\"%s\"", source->url, STR_FORMAT(problem),
                 is_file ? "every token is refused until the file is repaired" : "the old keys stay in use");
    source->pause_ms = source->pause_ms == 0 ? source->retry_ms : source->pause_ms * 2;
    if (source->pause_ms < PAUSE_MS_MIN)
        source->pause_ms = PAUSE_MS_MIN;
    if (source->pause_ms > source->retry_ms_max)
        source->pause_ms = source->retry_ms_max;
}

/* An unknown key brings the next fetch forward. */
static int64_t next_refresh_us(const struct jwks_source *source)
{
    int64_t pause_us = (source->pause_ms != 0 ? source->pause_ms : source->refresh_ms) * 1000;

    return source->fetched_us + (source->has_miss ? min_i64(pause_us, FETCH_INTERVAL_US) : pause_us);
}

static int64_t refresh_keys_if_due(void *arg)
{
    struct jwks_source *source = arg;
    enum pst_status status;
    struct buf reason;

    if (clock_monotonic_us(&real_clock) < next_refresh_us(source))
        return next_refresh_us(source);
    source->has_miss = false;
    buf_init(&reason, PROBLEM_BYTES_MAX);
    status = refresh_keys(source, &reason);
    if (status == PST_OK) {
        source->pause_ms = 0;
        condition_clear(&source->unreadable);
    } else {
        note_failure(source, reason.length > 0 ? buf_view(&reason) : str_of(pst_status_text(status)));
    }
    buf_free(&reason);
    source->fetched_us = clock_monotonic_us(&real_clock);
    return next_refresh_us(source);
}

/* ---- lifecycle ---- */

enum pst_status jwks_source_start(struct jwks_source *source, struct buf *reason)
{
    enum pst_status status;

    source->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (source->stop_fd < 0)
        return PST_NOMEM;
    status = refresh_keys(source, reason);
    if (status != PST_OK)
        return status;
    if (jwks_count(source->keys) == 0) {
        buf_append_text(reason,
                        "none of its keys can be used; expected RSA of 2048 bits or more, EC or EdDSA");
        return PST_INVALID;
    }
    source->fetched_us = clock_monotonic_us(&real_clock);
    source->ticker = (struct ticker){.tick = refresh_keys_if_due, .arg = source};
    source->running = ticker_start(&source->ticker, "jwks");
    return source->running ? PST_OK : PST_NOMEM;
}

const char *jwks_source_url(const struct jwks_source *source)
{
    return source->url;
}

/* Java does not send the "user:password@" of a URL either.  Without it the URL can be logged. */
static const char *without_userinfo(struct arena *arena, const char *url)
{
    struct str rest = str_of(url), scheme = url_take_scheme(&rest), authority = url_take_authority(&rest);

    if (jwks_file_path(url) != NULL || str_is_null(scheme))
        return arena_str_dup(arena, str_of(url));
    url_take_login(&authority);
    return arena_printf(arena, "%.*s://%s", STR_FORMAT(scheme), authority.at);
}

static int64_t clamp_pause_ms(int64_t pause_ms, const char *url)
{
    if (jwks_file_path(url) != NULL && pause_ms > FILE_REFRESH_MS)
        return FILE_REFRESH_MS;
    return max_i64(pause_ms, PAUSE_MS_MIN);
}

/* Replaces *text, unless it is NULL, with a copy. Returns false if out of memory. */
static bool keep_setting(struct jwks_source *source, const char **text)
{
    const char *from = *text;

    *text = arena_str_dup(source->texts, str_of(from));
    return *text != NULL || from == NULL;
}

enum pst_status jwks_source_new(const struct jwks_source_settings *settings, struct jwks_source **ret,
                                struct buf *reason)
{
    struct jwks_source *source = calloc(1, sizeof *source);
    enum pst_status status = PST_NOMEM;

    if (source == NULL)
        return PST_NOMEM;
    pthread_mutex_init(&source->lock, NULL);
    buf_init(&source->document, JWKS_BYTES_MAX);
    source->stop_fd = -1;
    source->texts = arena_new(SETTINGS_BYTES_MAX);
    source->url = source->texts == NULL ? NULL : without_userinfo(source->texts, settings->url);
    source->trust = settings->trust;
    source->refresh_ms = clamp_pause_ms(settings->refresh_ms, settings->url);
    source->retry_ms = settings->retry_ms;
    source->retry_ms_max = clamp_pause_ms(settings->retry_ms_max, settings->url);
    if (source->url != NULL && !jwks_is_url(source->url)) {
        buf_append_text(reason, "expected https://HOST[:PORT]/PATH, http:// or file:///PATH");
        status = PST_INVALID;
    } else if (source->url != NULL && keep_setting(source, &source->trust.type) &&
               keep_setting(source, &source->trust.location) &&
               keep_setting(source, &source->trust.password) &&
               keep_setting(source, &source->trust.certificates)) {
        *ret = source;
        return PST_OK;
    }
    jwks_source_free(source);
    return status;
}

void jwks_source_free(struct jwks_source *source)
{
    if (source == NULL)
        return;
    if (source->running) {
        eventfd_write(source->stop_fd, 1);
        ticker_stop(&source->ticker);
    }
    condition_clear(&source->unreadable);
    condition_clear(&source->empty);
    if (source->stop_fd >= 0)
        close(source->stop_fd);
    jwks_unref(source->keys);
    buf_free(&source->document);
    pthread_mutex_destroy(&source->lock);
    arena_free(source->texts);
    free(source);
}
