#include "broker/core/peers/controller_question.h"

static void send_controller_question(void *arg)
{
    struct controller_question *question = arg;

    question->connection = peer_connection_new(question->peers, PEER_CONTROLLER, question->address->host,
                                               question->address->port);
    if (question->connection == NULL) {
        question->request.on_response(&question->request, LINK_ERR_NO_MEMORY, "out of memory", NULL);
        return;
    }
    peer_connection_mute(question->connection);
    peer_connection_send(question->connection, &question->request);
}

static void end_controller_question(void *arg)
{
    struct controller_question *question = arg;

    peer_connection_free(question->connection);
}

void controller_question_ask(struct controller_question *question)
{
    completion_init(&question->done);
    reactor_run(&question->peers->reactor, send_controller_question, question);
    completion_wait(&question->done);
    reactor_run(&question->peers->reactor, end_controller_question, question);
}
