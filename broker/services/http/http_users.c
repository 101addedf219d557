#include "broker/services/http/http_users.h"

#include "broker/services/http/http_internal.h"
#include "common/os/memory.h"

#include <stdlib.h>

#define UNCOUNTED_BYTES (16u << 10) /* of each request; the limit on connections allows for them */

struct http_user {
    struct principal *principal; /* a reference, for the name */
    unsigned requests;
    unsigned receives;   /* among the requests */
    unsigned handlers;   /* threads in http_user_run */
    size_t bytes;        /* the sum of the requests' counted_bytes */
    struct list waiting; /* requests that wait for one of those threads */
    struct list polls;   /* oldest first */
};

struct http_users {
    pthread_mutex_t lock;    /* guards all of this, the users, and the exchanges' user_link */
    pthread_cond_t idle;     /* signalled when `requests` becomes 0 */
    struct hashmap *by_name; /* the users who have a request or a handler */
    unsigned requests;
    unsigned receives;
    size_t bytes; /* also of requests that have no user yet */
    size_t bytes_max;
    struct list evicted; /* polls that `mail` is going to end */
    struct mail mail;
    bool is_mail_posted;
};

struct http_users *http_users_new(void)
{
    struct http_users *users = calloc(1, sizeof *users);

    if (users == NULL)
        return NULL;
    pthread_mutex_init(&users->lock, NULL);
    pthread_cond_init(&users->idle, NULL);
    list_init(&users->evicted);
    users->bytes_max = memory_size_bytes() / 4;
    users->by_name = hashmap_new();
    if (users->by_name != NULL)
        return users;
    http_users_free(users);
    return NULL;
}

void http_users_free(struct http_users *users)
{
    if (users == NULL)
        return;
    hashmap_free(users->by_name);
    pthread_cond_destroy(&users->idle);
    pthread_mutex_destroy(&users->lock);
    free(users);
}

void http_users_await_idle(struct http_users *users)
{
    pthread_mutex_lock(&users->lock);
    while (users->requests > 0)
        pthread_cond_wait(&users->idle, &users->lock);
    pthread_mutex_unlock(&users->lock);
}

/* ---- the table; the caller holds the lock ---- */

/* Returns NULL if out of memory. */
static struct http_user *find_or_add_http_user(struct http_users *users, struct principal *principal)
{
    struct http_user *user = hashmap_get(users->by_name, principal->name);

    if (user != NULL)
        return user;
    user = calloc(1, sizeof *user);
    if (user == NULL || hashmap_put(users->by_name, principal->name, user) != PST_OK) {
        free(user);
        return NULL;
    }
    user->principal = principal_ref(principal);
    list_init(&user->waiting);
    list_init(&user->polls);
    return user;
}

static void forget_http_user_if_idle(struct http_users *users, struct http_user *user)
{
    if (user->requests > 0 || user->handlers > 0)
        return;
    hashmap_remove(users->by_name, user->principal->name);
    principal_unref(user->principal);
    free(user);
}

/* Anonymous clients cannot be told apart, so together they get all. */
static unsigned share_of_http_user(const struct http_user *user, unsigned all, unsigned part)
{
    return str_equal(user->principal->name, principal_anonymous.name) ? all : part;
}

static struct http_exchange *take_first_exchange(struct list *list)
{
    struct list *link = list->next;

    if (list_is_empty(list))
        return NULL;
    list_remove(link);
    return CONTAINER_OF(link, struct http_exchange, user_link);
}

/* ---- long polls ---- */

void http_user_set_polling(struct http_exchange *exchange, bool is_polling)
{
    struct http_users *users = exchange->server->users;

    pthread_mutex_lock(&users->lock);
    if (is_polling)
        list_push_back(&exchange->user->polls, &exchange->user_link);
    else
        list_remove(&exchange->user_link);
    pthread_mutex_unlock(&users->lock);
}

static void end_evicted_polls(struct mail *mail)
{
    struct http_users *users = CONTAINER_OF(mail, struct http_users, mail);

    for (;;) {
        struct http_exchange *exchange;

        pthread_mutex_lock(&users->lock);
        exchange = take_first_exchange(&users->evicted);
        users->is_mail_posted = exchange != NULL;
        pthread_mutex_unlock(&users->lock);
        if (exchange == NULL)
            return;
        http_report_client_input(exchange);
    }
}

/* Ends the oldest poll of the user with the most receives. Returns false unless one has more than `receives`.
 * The caller holds the lock. */
static bool evict_poll(struct http_server *server, unsigned receives)
{
    struct http_users *users = server->users;
    struct http_user *largest = NULL;
    size_t cursor = 0;
    void *value;

    while (hashmap_next(users->by_name, &cursor, NULL, &value)) {
        struct http_user *user = value;

        if (user->receives > receives && !list_is_empty(&user->polls)) {
            largest = user;
            receives = user->receives;
        }
    }
    if (largest == NULL)
        return false;
    list_push_back(&users->evicted, &take_first_exchange(&largest->polls)->user_link);
    if (!users->is_mail_posted) {
        users->is_mail_posted = true;
        users->mail.deliver = end_evicted_polls;
        http_server_post(server, &users->mail);
    }
    return true;
}

/* ---- memory ---- */

/* A user gets three quarters. The caller holds the lock. */
static bool add_counted_bytes(struct http_exchange *exchange, size_t bytes)
{
    struct http_users *users = exchange->server->users;
    struct http_user *user = exchange->user;

    if (users->bytes + bytes > users->bytes_max ||
        (user != NULL && user->bytes + bytes > users->bytes_max / 4 * 3))
        return false;
    exchange->counted_bytes += bytes;
    users->bytes += bytes;
    if (user != NULL)
        user->bytes += bytes;
    return true;
}

bool http_count_memory(struct http_call *call)
{
    struct http_exchange *exchange = CONTAINER_OF(call, struct http_exchange, call);
    struct http_users *users = exchange->server->users;
    size_t bytes = exchange->header_bytes + arena_used_bytes(call->arena);
    bool fits;

    if (call->body.length <= HTTP_SMALL_BODY_BYTES) /* http_connections counts a larger one */
        bytes += call->body.length;
    if (bytes < UNCOUNTED_BYTES + exchange->counted_bytes)
        return true;
    pthread_mutex_lock(&users->lock);
    fits = add_counted_bytes(exchange, bytes - UNCOUNTED_BYTES - exchange->counted_bytes);
    pthread_mutex_unlock(&users->lock);
    if (fits)
        return true;
    http_header(call, "Retry-After", "1");
    http_problem(call, 429, NULL, NULL,
                 "too many requests with long headers or lists are open; send fewer at once, or give the "
                 "broker more memory");
    return false;
}

/* ---- admission ---- */

static bool is_receive_request(const struct http_exchange *exchange)
{
    return exchange->call.route->executor == HTTP_ON_QUEUE &&
           exchange->call.route->traffic == HTTP_READS_RECORDS;
}

/* The last eighth of the requests is for users who have few. Receives may wait for long, so they take at most
 * three quarters. The caller holds the lock. */
static bool make_room_for_request(const struct http_exchange *exchange, const struct http_user *user)
{
    const struct http_users *users = exchange->server->users;
    unsigned all = exchange->pool->requests_max;
    unsigned receives_max = all - all / 4;
    unsigned few = share_of_http_user(user, all, all / 16);
    bool is_crowded = users->requests >= all - all / 8;

    if (!is_receive_request(exchange))
        return !is_crowded || evict_poll(exchange->server, 0) || user->requests < few;
    if (user->receives >= share_of_http_user(user, receives_max, receives_max / 2))
        return false;
    if (users->receives < receives_max && (!is_crowded || user->receives < few))
        return true;
    return evict_poll(exchange->server, user->receives + 1);
}

static void count_user_request(struct http_exchange *exchange, struct http_user *user)
{
    struct http_users *users = exchange->server->users;

    exchange->user = user;
    user->bytes += exchange->counted_bytes;
    user->requests++;
    users->requests++;
    user->receives += is_receive_request(exchange);
    users->receives += is_receive_request(exchange);
}

bool http_user_admit(struct http_exchange *exchange)
{
    struct http_users *users = exchange->server->users;
    struct http_user *user;
    unsigned own = 0;

    pthread_mutex_lock(&users->lock);
    user = find_or_add_http_user(users, exchange->call.principal);
    if (user != NULL) {
        own = user->requests;
        if (make_room_for_request(exchange, user))
            count_user_request(exchange, user);
        forget_http_user_if_idle(users, user);
    }
    pthread_mutex_unlock(&users->lock);
    if (exchange->user != NULL)
        return http_count_memory(&exchange->call);
    http_header(&exchange->call, "Retry-After", "1");
    http_problem(&exchange->call, 429, NULL, NULL,
                 "%u of your requests are open, which is your share of this broker; %s, or use more brokers",
                 own, is_receive_request(exchange) ? "use fewer workers" : "send fewer at once");
    return false;
}

void http_user_release(struct http_exchange *exchange)
{
    struct http_users *users = exchange->server->users;
    struct http_user *user = exchange->user;

    pthread_mutex_lock(&users->lock);
    users->bytes -= exchange->counted_bytes;
    if (user != NULL) {
        user->bytes -= exchange->counted_bytes;
        user->receives -= is_receive_request(exchange);
        users->receives -= is_receive_request(exchange);
        user->requests--;
        forget_http_user_if_idle(users, user);
        if (--users->requests == 0)
            pthread_cond_broadcast(&users->idle);
    }
    pthread_mutex_unlock(&users->lock);
    exchange->user = NULL;
    exchange->counted_bytes = 0;
}

/* ---- handlers that block ---- */

void http_user_run(struct http_exchange *exchange,
                   void (*run)(struct http_exchange *exchange, bool has_waited))
{
    struct http_users *users = exchange->server->users;
    struct http_user *user = exchange->user;

    pthread_mutex_lock(&users->lock);
    list_push_back(&user->waiting, &exchange->user_link);
    if (user->handlers < share_of_http_user(user, API_HANDLERS_MAX, API_HANDLERS_MAX / 2)) {
        user->handlers++;
        for (bool has_waited = false; (exchange = take_first_exchange(&user->waiting)) != NULL;
             has_waited = true) {
            pthread_mutex_unlock(&users->lock);
            run(exchange, has_waited);
            pthread_mutex_lock(&users->lock);
        }
        user->handlers--;
        forget_http_user_if_idle(users, user);
    }
    pthread_mutex_unlock(&users->lock);
}
