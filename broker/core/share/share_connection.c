#include "broker/core/share/share_connection.h"

#include "broker/core/share/share_request.h"
#include "broker/core/share/share_session.h"

#include <stdlib.h>

struct share_hurry {
    struct mail mail;
    struct share_connection *connection;
};

struct share_lock_search {
    struct mail mail;
    struct share_connection *connection;
    int64_t active_us;
};

static void share_connection_closed(struct mail *mail)
{
    struct share_connection *connection = CONTAINER_OF(mail, struct share_connection, closed);

    while (!list_is_empty(&connection->sessions)) {
        struct share_session *session = CONTAINER_OF(connection->sessions.next, struct share_session, link);

        share_request_unpark(session);
        session->is_lost = true;
        share_session_close(session);
    }
    free(connection);
}

struct share_connection *share_connection_new(struct shares *shares)
{
    struct share_connection *connection = malloc(sizeof *connection);

    if (connection == NULL)
        return NULL;
    *connection = (struct share_connection){.shares = shares, .closed.deliver = share_connection_closed};
    list_init(&connection->sessions);
    return connection;
}

void share_connection_close(struct share_connection *connection)
{
    if (connection != NULL)
        shares_post_result(connection->shares, &connection->closed);
}

static void share_connection_hurried(struct mail *mail)
{
    struct share_hurry *hurry = CONTAINER_OF(mail, struct share_hurry, mail);

    LIST_FOR_EACH (link, &hurry->connection->sessions)
        share_request_hurry(CONTAINER_OF(link, struct share_session, link));
    free(hurry);
}

/* Each call has its own mail, which must arrive after the request that it concerns. */
void share_connection_hurry(struct share_connection *connection)
{
    struct share_hurry *hurry = connection == NULL ? NULL : malloc(sizeof *hurry);

    if (hurry == NULL)
        return;
    *hurry = (struct share_hurry){.mail.deliver = share_connection_hurried, .connection = connection};
    if (!shares_post(connection->shares, &hurry->mail))
        free(hurry);
}

/* A silent member keeps a lock until it ends, so the search is not repeated before that. */
static void search_share_locks(struct mail *mail)
{
    struct share_lock_search *search = CONTAINER_OF(mail, struct share_lock_search, mail);
    struct share_connection *connection = search->connection;

    if (connection->searched_active_us != search->active_us ||
        connection->lock_end_ms <= shares_time_ms(connection->shares))
        connection->lock_end_ms = 0;
    connection->searched_active_us = search->active_us;
    LIST_FOR_EACH (link, &connection->sessions) {
        if (connection->lock_end_ms == 0)
            connection->lock_end_ms =
                share_session_lock_end_ms(CONTAINER_OF(link, struct share_session, link));
    }
    if (connection->lock_end_ms == 0)
        atomic_store(&connection->unlocked_active_us, search->active_us);
    free(search);
}

bool share_connection_may_hold_locks(struct share_connection *connection, int64_t active_us)
{
    struct share_lock_search *search;

    if (connection == NULL || atomic_load(&connection->unlocked_active_us) == active_us)
        return false;
    search = malloc(sizeof *search);
    if (search == NULL)
        return true;
    *search = (struct share_lock_search){
        .mail.deliver = search_share_locks, .connection = connection, .active_us = active_us};
    if (!shares_post(connection->shares, &search->mail))
        free(search);
    return true;
}
