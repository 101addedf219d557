#include "broker/options/cluster_options.h"
#include "broker/peers/peers_internal.h"
#include "common/os/logger.h"
#include "msg/describe_cluster.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"

#include <inttypes.h>
#include <semaphore.h>
#include <unistd.h>

#define ATTEMPT_MS           2000
#define PAUSE_US             100000 /* after a round over all controllers */
#define ENDPOINT_CONTROLLERS 2

/* A DescribeCluster request to one controller. The calling thread waits while the peers thread does the
 * I/O. */
struct cluster_question {
    struct peer_request request;
    struct peers *peers;
    struct describe_cluster_request body;
    const struct controller_address *address;
    struct peer_line *line;
    sem_t done;
    bool found;
    bool has_our_id;        /* the active controller has this broker's node.id */
    unsigned too_old_count; /* controllers in this round that do not support the request */
    char *ret;
    size_t ret_size;
    struct buf *messages;
};

static void refuse_controller(struct cluster_question *question, const char *why)
{
    buf_printf(question->messages, "%s:%u: %s\n", question->address->host, question->address->port, why);
}

static void note_cluster(struct peer_request *request, link_err_t error, const char *text,
                         const void *message)
{
    struct cluster_question *question = CONTAINER_OF(request, struct cluster_question, request);
    const struct describe_cluster_response *response = message;

    if (error != LINK_ERR_NONE) {
        question->too_old_count += error == LINK_ERR_UNSUPPORTED;
        buf_printf(question->messages, "%s\n", text);
    } else if (response->error_code != KAFKA_NONE) {
        refuse_controller(question, kafka_error_text(response->error_code));
    } else if (response->controller_id == question->peers->options->node_id) {
        question->has_our_id = true;
        buf_printf(question->messages,
                   "error: node.id=%" PRId32 " is the id of a controller: give this broker a node.id that no "
                   "controller and no other broker has\n",
                   response->controller_id);
    } else if (response->cluster_id.length == 0 || response->cluster_id.length >= question->ret_size) {
        refuse_controller(question, "the response has no valid cluster id");
    } else {
        memcpy(question->ret, response->cluster_id.at, response->cluster_id.length);
        question->ret[response->cluster_id.length] = '\0';
        question->found = true;
    }
    sem_post(&question->done);
}

static void begin_question(void *arg)
{
    struct cluster_question *question = arg;

    question->line =
        peer_line_new(question->peers, PEER_CONTROLLER, question->address->host, question->address->port);
    if (question->line == NULL) {
        note_cluster(&question->request, LINK_ERR_NO_MEMORY, "out of memory", NULL);
        return;
    }
    peer_line_hush(question->line);
    peer_line_send(question->line, &question->request);
}

static void end_question(void *arg)
{
    struct cluster_question *question = arg;

    peer_line_free(question->line);
}

static bool ask_for_cluster(struct cluster_question *question, int64_t timeout_ms)
{
    question->request = (struct peer_request){.api_key = API_DESCRIBE_CLUSTER,
                                              .version_min = 1,
                                              .version_max = 2,
                                              .body = &question->body,
                                              .timeout_ms = timeout_ms < ATTEMPT_MS ? timeout_ms : ATTEMPT_MS,
                                              .answered = note_cluster};
    sem_init(&question->done, 0, 0);
    reactor_run(&question->peers->reactor, begin_question, question);
    while (sem_wait(&question->done) != 0) /* interrupted by a signal */
        ;
    reactor_run(&question->peers->reactor, end_question, question);
    sem_destroy(&question->done);
    return question->found;
}

enum pst_status peers_find_cluster(struct peers *peers, int64_t timeout_ms, char *ret, size_t ret_size,
                                   struct buf *messages)
{
    struct cluster_question question = {
        .peers = peers, .ret = ret, .ret_size = ret_size, .messages = messages};
    int64_t until_us = peers_deadline_us(peers, timeout_ms);
    size_t said = messages->length;
    struct controller_addresses controllers;
    bool told = false;
    int64_t left_us;

    if (options_controllers(peers->options, &controllers, messages) != PST_OK)
        return PST_INVALID;
    if (controllers.count == 0) {
        buf_append_text(messages,
                        "controller.quorum.bootstrap.servers: set it to the addresses of the controllers\n");
        return PST_INVALID;
    }
    message_init(&describe_cluster_request_schema, &question.body);
    question.body.endpoint_type = ENDPOINT_CONTROLLERS;
    for (unsigned i = 0; (left_us = until_us - reactor_now_us(&peers->reactor)) > 0; i++) {
        if (i == controllers.count) {
            if (left_us <= PAUSE_US || question.too_old_count == controllers.count)
                break;
            question.too_old_count = 0;
            if (!told) /* the first controller's error is enough */
                LOG_WARN("peers.no_controller", "reason=\"%.*s\"",
                         (int)strcspn((const char *)messages->at + said, "\n"),
                         (const char *)messages->at + said);
            told = true;
            usleep(PAUSE_US);
            messages->length = said; /* keep only the errors of the last round */
            i = 0;
        }
        question.address = &controllers.at[i];
        if (ask_for_cluster(&question, left_us / 1000 + 1))
            return PST_OK;
        if (question.has_our_id) /* fail before the node id is written into the new log directories */
            return PST_INVALID;
    }
    return PST_NOT_FOUND;
}
