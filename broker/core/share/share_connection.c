#include "broker/core/share/share_connection.h"

#include "broker/core/share/share_request.h"
#include "broker/core/share/share_session.h"

#include <stdlib.h>

struct share_hurry {
    struct mail mail;
    struct share_connection *connection;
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
