/* Each user's share of the requests that can wait without a thread: those of the API, the queue and the
 * registry. One user may take nearly all while nobody else needs them. */
#ifndef PENSTOCK_BROKER_SERVICES_HTTP_HTTP_USERS_H
#define PENSTOCK_BROKER_SERVICES_HTTP_HTTP_USERS_H

#include <stdbool.h>

#define API_HANDLERS_MAX 8u /* that run at once; a named user gets half */

struct http_call;
struct http_exchange;
struct http_users;

/* Returns NULL if out of memory. */
struct http_users *http_users_new(void);
void http_users_free(struct http_users *users); /* accepts NULL */
/* Returns when no request is counted. */
void http_users_await_idle(struct http_users *users);

/* ---- on the handler's thread ---- */

/* Counts what a request with long headers or a long list keeps in memory while it waits. Call it again when
 * the arena has grown. Returns false, and ends the call, if there is no room. */
bool http_count_memory(struct http_call *call);
/* Counts a request. To make room, it may end a long poll of the user who has the most. Returns false, and
 * ends the call, if there is no room. */
bool http_user_admit(struct http_exchange *exchange);
/* Calls `run` for an admitted request, and then for those of its user that have to wait meanwhile. If the
 * user has enough handlers running, returns at once, and one of their threads takes the request. */
void http_user_run(struct http_exchange *exchange,
                   void (*run)(struct http_exchange *exchange, bool has_waited));

/* ---- on the server's thread ---- */

/* Stops counting a request and its memory, if they were counted. */
void http_user_release(struct http_exchange *exchange);
/* Says whether an admitted request is a long poll, which http_report_client_input can end. */
void http_user_set_polling(struct http_exchange *exchange, bool is_polling);

#endif
