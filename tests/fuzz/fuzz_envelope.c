/* A controller's responses to forwarded requests.  The broker opens the envelope, writes its audit lines, and
 * must send the client a well-formed response or close the connection.
 *
 * Input: two parts: the client's frame without its length, and the response inside the envelope (header and
 * body).  A byte after them is the envelope's error code. */
#include "broker/core/api/dispatch.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/peers/peers.h"
#include "common/bug.h"
#include "common/os/logger.h"
#include "protocol/error_codes.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/api_stage.h"
#include "tests/harness/c/fake_node.h"
#include "tests/harness/c/retry.h"
#include "tests/harness/c/talk.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/envelope.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

static const struct api_versions_response_api_version apis[] = {{API_API_VERSIONS, 0, 4},
                                                                {API_ENVELOPE, 0, 0}};

static struct api_stage stage;
static struct fake_node controller;
static char *root; /* the metadata directory */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct envelope_response envelope; /* protected by `lock`; points into the input */

static bool send_envelope(struct fake_node *node, const struct request_header *header,
                          struct wire_reader *body, struct buf *out)
{
    (void)node;
    (void)body;
    BUG_ON(header->api_key != API_ENVELOPE);
    pthread_mutex_lock(&lock);
    BUG_ON(message_encode(&envelope_response_schema, 0, &envelope, out) != PST_OK);
    pthread_mutex_unlock(&lock);
    return true;
}

static void set_envelope(struct str response, enum kafka_error error)
{
    pthread_mutex_lock(&lock);
    envelope = (struct envelope_response){.response_data = response, .error_code = error};
    pthread_mutex_unlock(&lock);
}

static void stop_fixture(void)
{
    peers_stop(stage.env.peers);
    api_stage_close(&stage);
    workers_free(stage.env.workers);
    peers_free(stage.env.peers);
    metadata_close(stage.env.metadata);
    temp_dir_remove(root);
    fake_node_stop(&controller);
}

static void start(void)
{
    struct peers_settings peers = {.clock = &real_clock, .options = &stage.options};
    struct metadata_settings metadata = {
        .clock = &real_clock, .files = &posix_files, .cluster_id = "abcdefghijklmnopqrstuv", .node_id = 1};
    struct buf messages;
    char *text;

    logger_set_fd(open("/dev/null", O_WRONLY | O_CLOEXEC));
    metadata.dir = root = fuzz_temp_dir();
    controller = (struct fake_node){.apis = apis, .api_count = 2, .reply = send_envelope};
    fake_node_start(&controller);
    stage.env.node_id = 1;
    BUG_ON(metadata_open(&metadata, &stage.env.metadata, &text) != PST_OK);
    BUG_ON(workers_new("fuzz", 1, &stage.env.workers) != PST_OK);
    stage.env.control = stage.env.workers;
    api_stage_open(&stage);
    buf_init(&messages, 1000);
    BUG_ON(peers_start(&peers, &stage.env.peers, &messages) != PST_OK);
    buf_free(&messages);
    peers_set_controller(stage.env.peers, 3001, "127.0.0.1", controller.port);
    atexit(stop_fixture);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    const struct api_row *row;
    struct str frame, response;
    struct talk talk;
    enum kafka_error error;

    if (!fuzz_next_part(&reader, &frame) || !fuzz_next_part(&reader, &response) || frame.length < 8)
        return 0;
    error = wire_read_u8(&reader);
    row = dispatch_find((int16_t)load_be16(frame.at));
    /* After NOT_CONTROLLER the broker looks for another controller for a minute. */
    if (row == NULL || (row->flags & (API_FORWARDED | API_CHECKED)) == 0 || error == KAFKA_NOT_CONTROLLER)
        return 0;
    if (root == NULL)
        start();
    set_envelope(response, error);
    talk = talk_open(listener_port(stage.listener));
    BUG_ON(!talk_send_frame(&talk, frame));
    BUG_ON(TEMP_FAILURE_RETRY(poll(&(struct pollfd){.fd = talk.fd, .events = POLLIN}, 1, -1)) != 1);
    talk_take_responses(&talk);
    close(talk.fd);
    set_envelope(str_null(), KAFKA_NONE);
    return 0;
}
