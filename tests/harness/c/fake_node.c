#include "tests/harness/c/fake_node.h"

#include "common/bug.h"
#include "common/bytes.h"
#include "protocol/api.h"

#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define FRAME_BYTES_MAX (1u << 20)
#define CONNECTIONS_MAX 32
#define STOP_POLL_MS    10 /* interval between checks of `stopped` */

static void fill_versions(const struct fake_node *node, int16_t version, struct buf *out)
{
    struct api_versions_response response;

    message_init(&api_versions_response_schema, &response);
    response.api_keys = (struct api_versions_response_api_version *)(uintptr_t)node->apis;
    response.api_keys_count = node->api_count;
    BUG_ON(message_encode(&api_versions_response_schema, version, &response, out) != PST_OK);
}

static void handle_frame(struct fake_node *node, int fd, uint8_t *frame, uint32_t length)
{
    struct wire_reader reader = wire_reader_of(frame, length);
    struct request_header header;
    bool has_response = true;
    struct buf out;

    BUG_ON(request_header_decode(&reader, &header) != PST_OK);
    buf_init(&out, FRAME_BYTES_MAX);
    buf_put_be32(&out, 0);
    response_header_encode(header.api_key, header.api_version, header.correlation_id, &out);
    if (header.api_key == API_API_VERSIONS) {
        fill_versions(node, header.api_version, &out);
    } else {
        has_response = node->reply(node, &header, &reader, &out);
        node->request_count++;
    }
    store_be32(out.at, (uint32_t)(out.length - FRAME_PREFIX_BYTES));
    if (has_response)
        (void)!send(fd, out.at, out.length, MSG_NOSIGNAL);
    buf_free(&out);
}

/* Returns false if the client has closed the connection. */
static bool serve_frame(struct fake_node *node, int fd)
{
    uint8_t prefix[FRAME_PREFIX_BYTES];
    uint8_t *frame;
    uint32_t length;

    if (recv(fd, prefix, sizeof prefix, MSG_WAITALL) != sizeof prefix)
        return false;
    length = load_be32(prefix);
    BUG_ON(length > FRAME_BYTES_MAX);
    frame = malloc(length);
    BUG_ON(frame == NULL || recv(fd, frame, length, MSG_WAITALL) != (ssize_t)length);
    handle_frame(node, fd, frame, length);
    free(frame);
    return true;
}

static void *run_fake_node(void *arg)
{
    struct fake_node *node = arg;
    struct pollfd fds[CONNECTIONS_MAX] = {{.fd = node->listening, .events = POLLIN}};
    unsigned count = 1;

    while (!node->stopped) {
        if (poll(fds, count, STOP_POLL_MS) <= 0)
            continue;
        for (unsigned i = count - 1; i > 0; i--) {
            if (fds[i].revents == 0 || serve_frame(node, fds[i].fd))
                continue;
            close(fds[i].fd);
            fds[i] = fds[--count];
        }
        if ((fds[0].revents & POLLIN) != 0) {
            BUG_ON(count == CONNECTIONS_MAX);
            fds[count++] = (struct pollfd){.fd = accept(node->listening, NULL, NULL), .events = POLLIN};
            node->accepted++;
        }
    }
    while (count > 0)
        close(fds[--count].fd);
    return NULL;
}

void fake_node_start(struct fake_node *node)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t length = sizeof address;

    node->listening = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    BUG_ON(bind(node->listening, (struct sockaddr *)&address, length) != 0 ||
           listen(node->listening, 8) != 0);
    BUG_ON(getsockname(node->listening, (struct sockaddr *)&address, &length) != 0);
    node->port = ntohs(address.sin_port);
    BUG_ON(pthread_create(&node->thread, NULL, run_fake_node, node) != 0);
}

void fake_node_stop(struct fake_node *node)
{
    if (!atomic_exchange(&node->stopped, true))
        pthread_join(node->thread, NULL);
}
