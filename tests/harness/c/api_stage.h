/* A fixture for API handlers: an event loop that serves requests on 127.0.0.1 using `env`, without the
 * rest of the daemon. Header-only, so that other tests need not link it. Any internal failure fails the
 * test. */
#ifndef PENSTOCK_TESTS_SUPPORT_API_STAGE_H
#define PENSTOCK_TESTS_SUPPORT_API_STAGE_H

#include "broker/core/net/listener.h"
#include "broker/core/options/options.h"
#include "broker/core/partition/partition_reader.h"
#include "broker/core/request/session.h"
#include "common/bytes.h"
#include "protocol/api.h"
#include "protocol/frame.h"

#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define API_STAGE_BYTES_MAX (1 << 20) /* limit for a request or a response */

struct api_stage {
    struct api_env env; /* the test sets the parts that its handlers use before api_stage_open */
    struct broker_options options;
    struct frame_memory frame_memory;
    struct listener_context context;
    struct listener *listener;
    struct loop *loop;
    struct api_loop *api_loop;
    struct arena *arena; /* holds the responses until api_stage_close */
};

static inline void api_stage_end_turn(void *arg)
{
    struct api_loop *api_loop = arg;

    partition_readers_turn_end(&api_loop->fetches_ready);
}

static inline void api_stage_open(struct api_stage *stage)
{
    struct listener_settings settings = {
        .host = "127.0.0.1",
        .backlog = 16,
        .socket = {-1, -1, "reno"},
        .connections_max = 10,
        .limits = {API_STAGE_BYTES_MAX, 600000, 10, API_STAGE_BYTES_MAX, 600000, &stage->frame_memory},
        .owner = &api_conn_owner,
        .data = &stage->context,
        .workers = stage->env.workers};

    assert_int_equal(options_init(&stage->options), PST_OK);
    stage->env.clock = &real_clock;
    stage->env.options = &stage->options;
    stage->env.loops = &stage->api_loop;
    stage->context.env = &stage->env;
    stage->frame_memory.bytes_max = 16 << 20;
    stage->arena = arena_new(64 << 20);
    assert_non_null(stage->arena);
    assert_int_equal(loop_new(0, &real_clock, &stage->loop), PST_OK);
    assert_int_equal(api_loop_new(stage->loop, &stage->api_loop), PST_OK);
    loop_set_turn_end(stage->loop, api_stage_end_turn, stage->api_loop);
    assert_int_equal(listener_open(&settings, &stage->loop, 1, &stage->listener), PST_OK);
    assert_int_equal(listener_listen(stage->listener), PST_OK);
    assert_int_equal(loop_start(stage->loop), PST_OK);
}

static inline void api_stage_close(struct api_stage *stage)
{
    loop_stop(stage->loop);
    workers_drain(stage->env.workers);
    listener_close(stage->listener);
    loop_free(stage->loop);
    api_loop_free(stage->api_loop);
    options_free(&stage->options);
    arena_free(stage->arena);
}

/* Connects and sends the request. Returns the socket, which api_receive or the caller closes. */
static inline int api_send(struct api_stage *stage, int16_t key, int16_t version, const void *request)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(listener_port(stage->listener))};
    struct request_header header = {.api_key = key, .api_version = version};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct buf frame;

    buf_init(&frame, API_STAGE_BYTES_MAX);
    buf_append(&frame, "\0\0\0\0", FRAME_PREFIX_BYTES);
    request_header_encode(&header, &frame);
    assert_int_equal(message_encode(api_find(key)->request, version, request, &frame), PST_OK);
    store_be32(frame.at, (uint32_t)(frame.length - FRAME_PREFIX_BYTES));
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    assert_int_equal(send(fd, frame.at, frame.length, MSG_NOSIGNAL), frame.length);
    buf_free(&frame);
    return fd;
}

/* Waits for the response, closes the connection, and returns a struct of the API's response schema. */
static inline void *api_receive(struct api_stage *stage, int fd, int16_t key, int16_t version)
{
    const struct message_schema *schema = api_find(key)->response;
    void *response = arena_alloc(stage->arena, message_struct_size(schema));
    uint8_t prefix[FRAME_PREFIX_BYTES];
    struct wire_reader reader;
    int32_t correlation_id;
    uint8_t *frame;
    size_t length;

    assert_int_equal(recv(fd, prefix, sizeof prefix, MSG_WAITALL), sizeof prefix);
    length = load_be32(prefix);
    frame = arena_alloc(stage->arena, length);
    assert_true(response != NULL && frame != NULL);
    assert_int_equal(recv(fd, frame, length, MSG_WAITALL), length);
    close(fd);
    reader = wire_reader_of(frame, length);
    assert_int_equal(response_header_decode(key, version, &reader, &correlation_id), PST_OK);
    assert_int_equal(message_decode(schema, version, &reader, stage->arena, response), PST_OK);
    return response;
}

static inline void *api_round_trip(struct api_stage *stage, int16_t key, int16_t version, const void *request)
{
    return api_receive(stage, api_send(stage, key, version, request), key, version);
}

#endif
