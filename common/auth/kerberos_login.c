#include "common/auth/kerberos_login.h"

#include "common/auth/kerberos_ticket.h"
#include "common/minmax.h"
#include "common/os/monotonic_cond.h"
#include "common/os/thread.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define SETTINGS_BYTES_MAX (64u * 1024u)
#define REASON_BYTES_MAX   1000u
#define PAUSE_US           1000000 /* between two fetches for one host */
#define WAIT_US            3000000 /* for one fetch; later logins fail at once, with an error that names the KDC */
#define CLOSE_WAIT_US      250000

struct kerberos_host {
    struct kerberos_host *next;
    struct kerberos_ticket *ticket; /* may be NULL or expired */
    bool is_refused;
    unsigned waiters;
    int64_t due_us;         /* of the next or the running fetch; INT64_MAX for none */
    int64_t not_before_us;  /* the end of the pause after the last fetch */
    enum pst_status status; /* of the last fetch */
    struct buf reason;
    char name[];
};

struct kerberos_login {
    struct arena *arena; /* holds the texts of the settings */
    struct kerberos_settings settings;

    pthread_mutex_t lock; /* guards the rest, and is never held during a fetch */
    pthread_cond_t changed;
    struct kerberos_host *hosts;
    pthread_t thread;
    bool has_thread;
    bool is_fetching;
    bool is_closed;
    bool is_detached; /* the thread frees the login */
};

static void free_kerberos_host(struct kerberos_host **link)
{
    struct kerberos_host *host = *link;

    *link = host->next;
    kerberos_ticket_unref(host->ticket);
    buf_free(&host->reason);
    free(host);
}

static void destroy_kerberos_login(struct kerberos_login *login)
{
    while (login->hosts != NULL)
        free_kerberos_host(&login->hosts);
    pthread_cond_destroy(&login->changed);
    pthread_mutex_destroy(&login->lock);
    arena_free(login->arena);
    free(login);
}

/* ---- the login's thread ---- */

/* Releases the lock meanwhile. After a failure, the old ticket stays. */
static void replace_host_ticket(struct kerberos_login *login, struct kerberos_host *host)
{
    struct kerberos_ticket *ticket = NULL;
    enum pst_status status = PST_IO;
    int64_t now_us, left_us;
    struct buf reason;

    buf_init(&reason, REASON_BYTES_MAX);
    login->is_fetching = true;
    pthread_mutex_unlock(&login->lock);
    if (libgssapi_enter()) {
        status = kerberos_ticket_fetch(&login->settings, host->name, &ticket, &reason);
        libgssapi_leave();
    }
    pthread_mutex_lock(&login->lock);
    login->is_fetching = false;
    if (status == PST_OK) {
        kerberos_ticket_unref(host->ticket);
        host->ticket = ticket;
    }
    buf_free(&host->reason);
    host->reason = reason;
    host->status = status;
    host->is_refused = false;
    now_us = clock_monotonic_us(&real_clock);
    left_us = kerberos_ticket_left_us(host->ticket);
    host->not_before_us = now_us + PAUSE_US;
    host->due_us = left_us == 0 ? INT64_MAX : now_us + max_i64(left_us / 2, PAUSE_US);
    pthread_cond_broadcast(&login->changed);
}

static void forget_unused_hosts(struct kerberos_login *login, int64_t now_us)
{
    for (struct kerberos_host **link = &login->hosts; *link != NULL;) {
        if ((*link)->due_us == INT64_MAX && (*link)->waiters == 0 && now_us >= (*link)->not_before_us)
            free_kerberos_host(link);
        else
            link = &(*link)->next;
    }
}

static struct kerberos_host *find_next_due_host(const struct kerberos_login *login)
{
    struct kerberos_host *first = NULL;

    for (struct kerberos_host *host = login->hosts; host != NULL; host = host->next)
        if (first == NULL || host->due_us < first->due_us)
            first = host;
    return first;
}

static void *run_kerberos_login(void *arg)
{
    struct kerberos_login *login = arg;
    bool is_detached;

    pthread_setname_np(pthread_self(), "pst-kerberos");
    pthread_mutex_lock(&login->lock);
    while (!login->is_closed) {
        int64_t now_us = clock_monotonic_us(&real_clock);
        struct kerberos_host *host;

        forget_unused_hosts(login, now_us);
        host = find_next_due_host(login);
        if (host != NULL && host->due_us <= now_us)
            replace_host_ticket(login, host);
        else
            monotonic_cond_wait(&login->changed, &login->lock, host == NULL ? INT64_MAX : host->due_us);
    }
    is_detached = login->is_detached;
    pthread_mutex_unlock(&login->lock);
    if (is_detached)
        destroy_kerberos_login(login);
    return NULL;
}

/* ---- getting a ticket ---- */

static struct kerberos_host *find_kerberos_host(const struct kerberos_login *login, const char *name)
{
    struct kerberos_host *host = login->hosts;

    while (host != NULL && strcmp(host->name, name) != 0)
        host = host->next;
    return host;
}

/* Returns NULL if there is no memory or no thread. */
static struct kerberos_host *add_kerberos_host(struct kerberos_login *login, const char *name)
{
    struct kerberos_host *host;

    if (!login->has_thread)
        login->has_thread = thread_start_without_signals(&login->thread, run_kerberos_login, login);
    host = login->has_thread ? calloc(1, sizeof *host + strlen(name) + 1) : NULL;
    if (host == NULL)
        return NULL;
    memcpy(host->name, name, strlen(name));
    host->due_us = INT64_MAX;
    host->next = login->hosts;
    login->hosts = host;
    return host;
}

/* Returns false if the fetch has not ended. During the pause, the result of the last one counts. */
static bool await_ticket_fetch(struct kerberos_login *login, struct kerberos_host *host,
                               const bool *cancelled)
{
    int64_t now_us = clock_monotonic_us(&real_clock), deadline_us;

    if (now_us < host->not_before_us)
        return true;
    host->due_us = min_i64(host->due_us, now_us);
    deadline_us = host->due_us + WAIT_US;
    host->waiters++;
    pthread_cond_broadcast(&login->changed);
    while (host->due_us <= now_us && !*cancelled && clock_monotonic_us(&real_clock) < deadline_us)
        monotonic_cond_wait(&login->changed, &login->lock, deadline_us);
    host->waiters--;
    host->is_refused = false; /* without the KDC, the old ticket gets another try */
    return host->due_us > now_us;
}

static enum pst_status get_host_ticket(struct kerberos_login *login, struct kerberos_host *host,
                                       const bool *cancelled, struct kerberos_ticket **ret,
                                       struct buf *reason)
{
    bool needs_fetch = host->is_refused || kerberos_ticket_left_us(host->ticket) == 0;
    bool has_result = needs_fetch && await_ticket_fetch(login, host, cancelled);

    if (kerberos_ticket_left_us(host->ticket) > 0) {
        *ret = kerberos_ticket_ref(host->ticket);
        return PST_OK;
    }
    if (has_result && host->status != PST_OK) {
        buf_append_str(reason, buf_view(&host->reason));
        return host->status;
    }
    buf_append_text(reason, "still waiting for a ticket: check that the KDC in krb5.conf responds, and DNS");
    return PST_TIMEOUT;
}

enum pst_status kerberos_login_get(struct kerberos_login *login, const char *host, const bool *cancelled,
                                   struct kerberos_ticket **ret, struct buf *reason)
{
    struct kerberos_host *found;
    enum pst_status status;

    pthread_mutex_lock(&login->lock);
    found = find_kerberos_host(login, host);
    if (found == NULL)
        found = add_kerberos_host(login, host);
    status = found == NULL ? PST_NOMEM : get_host_ticket(login, found, cancelled, ret, reason);
    pthread_mutex_unlock(&login->lock);
    return status;
}

void kerberos_login_cancel(struct kerberos_login *login, bool *cancelled)
{
    pthread_mutex_lock(&login->lock);
    *cancelled = true;
    pthread_cond_broadcast(&login->changed);
    pthread_mutex_unlock(&login->lock);
}

void kerberos_login_refused(struct kerberos_login *login, const char *host)
{
    struct kerberos_host *found;

    pthread_mutex_lock(&login->lock);
    found = find_kerberos_host(login, host);
    if (found != NULL)
        found->is_refused = true;
    pthread_mutex_unlock(&login->lock);
}

/* ---- creating and freeing ---- */

static bool copy_kerberos_settings(struct kerberos_login *login, const struct kerberos_settings *settings)
{
    struct kerberos_settings *copy = &login->settings;
    const char **texts[] = {&copy->service, &copy->principal, &copy->keytab, &copy->ticket_cache};

    *copy = *settings;
    if (copy->service == NULL)
        copy->service = "kafka";
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (*texts[i] != NULL && (*texts[i] = arena_str_dup(login->arena, str_of(*texts[i]))) == NULL)
            return false;
    return true;
}

static bool check_login_keytab(const struct kerberos_settings *settings, struct buf *reason)
{
    struct str path = str_of(settings->keytab);

    (void)str_take_prefix(&path, "FILE:");
    if (settings->use_ticket_cache || str_is_null(path) || eaccess(path.at, R_OK) == 0)
        return true;
    buf_printf(reason, "the keytab %.200s cannot be read: %s", path.at, strerror(errno));
    return false;
}

enum pst_status kerberos_login_new(const struct kerberos_settings *settings, struct kerberos_login **ret,
                                   struct buf *reason)
{
    struct kerberos_login *login;

    if (libgssapi_load(reason) != PST_OK || !check_login_keytab(settings, reason))
        return PST_INVALID;
    login = calloc(1, sizeof *login);
    if (login == NULL)
        return PST_NOMEM;
    pthread_mutex_init(&login->lock, NULL);
    monotonic_cond_init(&login->changed);
    login->arena = arena_new(SETTINGS_BYTES_MAX);
    if (login->arena == NULL || !copy_kerberos_settings(login, settings)) {
        destroy_kerberos_login(login);
        return PST_NOMEM;
    }
    *ret = login;
    return PST_OK;
}

/* A fetch gets some time to end, so that usually no thread outlives the login. */
void kerberos_login_free(struct kerberos_login *login)
{
    int64_t deadline_us = clock_monotonic_us(&real_clock) + CLOSE_WAIT_US;
    bool is_detached;

    if (login == NULL)
        return;
    pthread_mutex_lock(&login->lock);
    login->is_closed = true;
    pthread_cond_broadcast(&login->changed);
    while (login->is_fetching && clock_monotonic_us(&real_clock) < deadline_us)
        monotonic_cond_wait(&login->changed, &login->lock, deadline_us);
    is_detached = login->is_detached = login->is_fetching;
    if (is_detached)
        pthread_detach(login->thread);
    pthread_mutex_unlock(&login->lock);
    if (is_detached)
        return;
    if (login->has_thread)
        pthread_join(login->thread, NULL);
    destroy_kerberos_login(login);
}
