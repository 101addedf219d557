/* Connections over real sockets on 127.0.0.1. The first byte of each frame tells the owner what to do. */
#include "broker/core/net/conn.h"
#include "broker/core/net/conn_internal.h"
#include "broker/core/net/listener.h"
#include "common/bytes.h"
#include "common/list.h"
#include "common/os/clock.h"
#include "common/os/logger.h"
#include "tests/harness/c/heap.h"
#include "tests/harness/c/manual_clock.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cmocka.h>

#define FRAME_BYTES_MAX  (64 * 1024 * 1024)
#define UNSENT_BYTES_MAX (1024u * 1024)
#define SLOTS_MAX        64u
#define IDLE_MS          60000
#define STALL_MS         30000
#define FILE_BYTES       (3u * 1024 * 1024)
#define HELD_MAX         16u
#define PATIENCE_MS      20000

struct net {
    struct manual_clock clock;
    struct loop *loop;
    struct workers *workers;
    struct listener *listener;
    struct frame_memory frame_memory;
    struct admission *admission;
    int file; /* FILE_BYTES of pattern() */
};

/* What the owner has seen.  `held` belongs to the loop. */
static struct seen {
    _Atomic unsigned frames;
    _Atomic unsigned closes;
    _Atomic unsigned released;
    _Atomic unsigned waits;
    _Atomic unsigned big_responses;
    _Atomic unsigned sends;
    _Atomic size_t next_send_bytes; /* 0: no limit */
    _Atomic bool wait_over;
    struct response_slot *held[HELD_MAX];
    unsigned held_count;
    struct conn *waiting_conn;
    struct defer_frame {
        struct response_slot *slot;
        const uint8_t *bytes;
        size_t length;
    } deferred[HELD_MAX]; /* held until all frames of a read were offered */
    _Atomic unsigned deferred_count;
} seen;

static struct net net;

static uint8_t pattern(size_t at)
{
    return (uint8_t)(at * 31 + (at >> 8) * 7 + (at >> 16));
}

/* ---- the owner ---- */

static void count_release(void *owner)
{
    (void)owner;
    seen.released++;
}

static void respond(struct response_slot *slot, const void *bytes, size_t length)
{
    struct buf buf;

    buf_init(&buf, FRAME_BYTES_MAX);
    buf_append(&buf, bytes, length);
    conn_slot_send(slot, &buf, NULL, 0);
    buf_free(&buf);
}

static uint64_t sum_of(const uint8_t *bytes, size_t length)
{
    uint64_t total = 0;

    for (size_t i = 0; i < length; i++)
        total = total * 131 + bytes[i];
    return total;
}

static void respond_with_sum(struct response_slot *slot, const uint8_t *bytes, size_t length)
{
    uint8_t sum[8];

    store_be64(sum, sum_of(bytes, length));
    respond(slot, sum, sizeof sum);
}

/* The request is "F", hot, position, length. The response is "<<", the range, "><", its first half again,
 * ">>". */
static void respond_with_file(struct response_slot *slot, const uint8_t *frame)
{
    uint32_t position = load_be32(frame + 2);
    uint32_t length = load_be32(frame + 6);
    struct response_slice slices[2] = {
        {2, net.file, position, length, frame[1] != 0, count_release, NULL},
        {4, net.file, position, length / 2, frame[1] != 0, count_release, NULL},
    };
    struct buf buf;

    buf_init(&buf, FRAME_BYTES_MAX);
    buf_append_text(&buf, "<<><>>");
    conn_slot_send(slot, &buf, slices, length / 2 > 0 ? 2 : 1);
    buf_free(&buf);
}

static void respond_big(struct response_slot *slot, uint32_t length)
{
    struct buf buf;

    buf_init(&buf, FRAME_BYTES_MAX);
    memset(buf_reserve(&buf, length), 'b', length);
    buf.length = length;
    seen.big_responses++;
    conn_slot_send(slot, &buf, NULL, 0);
    buf_free(&buf);
}

static void release_held_backwards(void)
{
    while (seen.held_count > 0) {
        char text[16];
        struct response_slot *slot = seen.held[--seen.held_count];

        respond(slot, text, (size_t)snprintf(text, sizeof text, "held %u", seen.held_count));
    }
}

static ssize_t send_with_limit(struct transport *transport, const struct iovec *parts, int count, bool more)
{
    struct transport plain = transport_plain(transport->fd);
    struct iovec first = {parts->iov_base, seen.next_send_bytes};

    seen.next_send_bytes = 0;
    seen.sends++;
    if (first.iov_len > 0 && first.iov_len < parts->iov_len)
        return transport_send(&plain, &first, 1, more);
    return transport_send(&plain, parts, count, more);
}

static bool always_reads_files(const struct transport *transport)
{
    (void)transport;
    return true;
}

/* Like TLS, the connection then lacks sendfile. */
static void stop_using_sendfile(struct conn *conn)
{
    static struct transport_kind kind;

    kind = *conn->transport.kind;
    kind.send = send_with_limit;
    kind.send_file = NULL;
    kind.reads_files = always_reads_files;
    conn->transport.kind = &kind;
}

static enum frame_verdict wait_or_not(struct conn *conn)
{
    if (seen.wait_over)
        return FRAME_TAKEN;
    seen.waiting_conn = conn;
    seen.waits++;
    return FRAME_WAIT;
}

static enum frame_verdict on_frame(struct conn *conn, uint8_t *frame, size_t length)
{
    struct response_slot *slot;

    if (length > 0 && frame[0] == 'W' && wait_or_not(conn) == FRAME_WAIT)
        return FRAME_WAIT;
    seen.frames++;
    if (length > 0 && frame[0] == 'C')
        return FRAME_CLOSE;
    slot = conn_slot_open(conn);
    assert_non_null(slot);
    switch (length == 0 ? 'E' : frame[0]) {
    case 'c':
        conn_close(conn, NULL);
        conn_close(conn, NULL);
        break;
    case 'S':
        conn_slot_skip(slot);
        break;
    case 'T':
        stop_using_sendfile(conn);
        conn_slot_skip(slot);
        break;
    case 'D':
        assert_true(seen.held_count < HELD_MAX);
        seen.held[seen.held_count++] = slot;
        break;
    case 'P':
        assert_true(seen.deferred_count < HELD_MAX);
        seen.deferred[seen.deferred_count++] = (struct defer_frame){slot, frame, length};
        break;
    case 'R':
        release_held_backwards();
        respond(slot, "released", 8);
        break;
    case 'F':
        respond_with_file(slot, frame);
        break;
    case 'B':
        respond_big(slot, load_be32(frame + 1));
        break;
    case 'L':
        respond_with_sum(slot, frame, length);
        break;
    default:
        respond(slot, frame, length);
    }
    return FRAME_TAKEN;
}

static void on_frames_end(struct conn *conn)
{
    (void)conn;
    while (seen.deferred_count > 0) {
        const struct defer_frame *deferred = &seen.deferred[--seen.deferred_count];

        respond(deferred->slot, deferred->bytes, deferred->length);
    }
}

static void on_close(struct conn *conn)
{
    if (seen.waiting_conn == conn)
        seen.waiting_conn = NULL;
    seen.held_count = 0; /* each test holds slots of only one connection */
    seen.closes++;
}

static const struct conn_owner owner = {on_frame, on_frames_end, on_close};

/* ---- the fixture ---- */

static int setup_with(uint32_t connections_max, uint32_t per_ip_max)
{
    struct listener_settings settings = {
        .host = "127.0.0.1",
        .backlog = 1024,
        .socket = {-1, -1, NULL},
        .connections_max = connections_max,
        .per_second_max = UINT32_MAX,
        .limits = {FRAME_BYTES_MAX, IDLE_MS, SLOTS_MAX, UNSENT_BYTES_MAX, STALL_MS, &net.frame_memory},
        .owner = &owner,
    };
    struct admission_limits limits = {UINT32_MAX, per_ip_max, UINT32_MAX, NULL, 0};
    struct rate_window window = {11, 1000};
    const char *unknown;
    char path[] = "/tmp/penstock-test-conn-XXXXXX";
    uint8_t *bytes = malloc(FILE_BYTES);

    memset(&seen, 0, sizeof seen);
    logger_set_level(LOGGER_ERROR);
    manual_clock_init(&net.clock, 0);
    manual_clock_advance_ms(&net.clock, 1000);
    net.file = mkstemp(path);
    assert_true(net.file >= 0);
    unlink(path);
    for (size_t i = 0; i < FILE_BYTES; i++)
        bytes[i] = pattern(i);
    assert_int_equal(pwrite(net.file, bytes, FILE_BYTES, 0), FILE_BYTES);
    free(bytes);
    assert_int_equal(workers_new("test", 1, &net.workers), PST_OK);
    settings.workers = net.workers;
    assert_int_equal(admission_new(&net.clock.clock, &window, &net.admission), PST_OK);
    assert_int_equal(admission_set_limits(net.admission, &limits, &unknown), PST_OK);
    settings.admission = net.admission;
    assert_int_equal(loop_new(0, &net.clock.clock, &net.loop), PST_OK);
    assert_int_equal(loop_start(net.loop), PST_OK);
    assert_int_equal(listener_open(&settings, &net.loop, 1, &net.listener), PST_OK);
    assert_int_equal(listener_listen(net.listener), PST_OK);
    return 0;
}

static int setup(void **state)
{
    (void)state;
    return setup_with(5000, 5000);
}

#define FRAME_MEMORY_BYTES (1024 * 1024)

static int setup_short_of_memory(void **state)
{
    net.frame_memory.bytes_max = FRAME_MEMORY_BYTES;
    return setup(state);
}

static void stop_fixture(void)
{
    if (net.loop == NULL)
        return;
    loop_stop(net.loop);
    workers_drain(net.workers);
    assert_int_equal(listener_connections(net.listener), 0);
    listener_close(net.listener);
    loop_free(net.loop);
    workers_free(net.workers);
    admission_free(net.admission);
    close(net.file);
    memset(&net, 0, sizeof net);
}

static int teardown(void **state)
{
    (void)state;
    stop_fixture();
    return 0;
}

/* ---- the client side: blocking, with a deadline that fails the test ---- */

static int client_socket(void)
{
    struct timeval patience = {PATIENCE_MS / 1000, 0};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int one = 1;

    assert_true(fd >= 0);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    return fd;
}

static void client_connect_fd(int fd)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(listener_port(net.listener))};

    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
}

static int client_connect(void)
{
    int fd = client_socket();

    client_connect_fd(fd);
    return fd;
}

static void send_all(int fd, const void *bytes, size_t length)
{
    const uint8_t *at = bytes;

    while (length > 0) {
        ssize_t sent = send(fd, at, length, MSG_NOSIGNAL);

        assert_true(sent > 0);
        at += sent;
        length -= (size_t)sent;
    }
}

static void send_frame(int fd, const void *bytes, size_t length)
{
    uint8_t prefix[4];

    store_be32(prefix, (uint32_t)length);
    send_all(fd, prefix, sizeof prefix);
    send_all(fd, bytes, length);
}

static void receive_all(int fd, void *to, size_t length)
{
    uint8_t *at = to;

    while (length > 0) {
        ssize_t got = recv(fd, at, length, 0);

        assert_true(got > 0);
        at += got;
        length -= (size_t)got;
    }
}

/* The caller frees the result. */
static uint8_t *receive_frame(int fd, size_t *ret_length)
{
    uint8_t prefix[4];
    uint8_t *bytes;

    receive_all(fd, prefix, sizeof prefix);
    *ret_length = load_be32(prefix);
    assert_true(*ret_length <= FRAME_BYTES_MAX);
    bytes = malloc(*ret_length + 1);
    receive_all(fd, bytes, *ret_length);
    bytes[*ret_length] = 0;
    return bytes;
}

static void expect_frame(int fd, const void *bytes, size_t length)
{
    size_t got_length;
    uint8_t *got = receive_frame(fd, &got_length);

    assert_int_equal(got_length, length);
    assert_memory_equal(got, bytes, length);
    free(got);
}

static void expect_text(int fd, const char *text)
{
    expect_frame(fd, text, strlen(text));
}

static void expect_closed(int fd)
{
    uint8_t byte;
    ssize_t got = recv(fd, &byte, 1, 0);

    assert_true(got == 0 || (got < 0 && errno == ECONNRESET));
    close(fd);
}

/* Returns this process's descriptor for the other end of the client's connection. */
static int server_side_of(int client)
{
    struct sockaddr_in local, peer;
    socklen_t length = sizeof local;

    assert_int_equal(getsockname(client, (struct sockaddr *)&local, &length), 0);
    for (int fd = 3; fd < 1024; fd++) {
        length = sizeof peer;
        if (getpeername(fd, (struct sockaddr *)&peer, &length) == 0 && peer.sin_family == AF_INET &&
            peer.sin_port == local.sin_port)
            return fd;
    }
    return -1;
}

static int queued_bytes(int fd, int request)
{
    int bytes = 0;

    assert_int_equal(ioctl(fd, request, &bytes), 0);
    return bytes;
}

/* A read counts as the peer's activity, so a test waits for the loop's last one before it moves the clock. */
static void wait_until_read(int client)
{
    int server = server_side_of(client);

    for (int ms = 0; queued_bytes(client, TIOCOUTQ) > 0 || queued_bytes(server, FIONREAD) > 0; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
}

static void still_serves(void)
{
    int fd = client_connect();

    send_frame(fd, "Ealive", 6);
    expect_text(fd, "Ealive");
    close(fd);
}

static void wait_until(_Atomic unsigned *count, unsigned value)
{
    for (int ms = 0; *count < value; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
}

struct resume_mail {
    struct mail mail;
    _Atomic unsigned done;
};

static void resume(struct mail *mail)
{
    struct resume_mail *resume_mail = CONTAINER_OF(mail, struct resume_mail, mail);

    if (seen.waiting_conn != NULL)
        conn_resume(seen.waiting_conn);
    resume_mail->done = 1;
}

static void resume_waiting(void)
{
    struct resume_mail mail = {.mail.deliver = resume};

    loop_post(net.loop, &mail.mail);
    wait_until(&mail.done, 1);
}

static uint8_t *body_of(char mark, size_t length)
{
    uint8_t *body = malloc(length);

    for (size_t i = 0; i < length; i++)
        body[i] = pattern(i);
    body[0] = (uint8_t)mark;
    return body;
}

static void expect_sum(int fd, const uint8_t *bytes, size_t length)
{
    uint8_t sum[8];

    store_be64(sum, sum_of(bytes, length));
    expect_frame(fd, sum, sizeof sum);
}

/* ---- bad peers ---- */

static void invalid_lengths_close_the_connection(void **state)
{
    static const uint8_t starts[][4] = {
        {0xff, 0xff, 0xff, 0xff}, {0x80, 0, 0, 0},      {0x04, 0, 0, 1},
        {0x7f, 0xff, 0xff, 0xff}, {'G', 'E', 'T', ' '}, {0x16, 0x03, 1, 2},
    };

    (void)state;
    for (size_t i = 0; i < sizeof starts / sizeof starts[0]; i++) {
        int fd = client_connect();

        send_all(fd, starts[i], sizeof starts[i]);
        expect_closed(fd);
    }
    assert_int_equal(seen.frames, 0);
    still_serves();
}

/* Counts only writable memory: a thread's first malloc reserves 64 MB of address space, which uses no
 * memory. */
static size_t data_bytes(void)
{
    size_t pages = 0;
    FILE *file = fopen("/proc/self/statm", "r");

    assert_non_null(file);
    assert_int_equal(fscanf(file, "%*u %*u %*u %*u %*u %zu", &pages), 1);
    fclose(file);
    return pages * (size_t)sysconf(_SC_PAGESIZE);
}

static void a_claimed_length_takes_no_memory_before_bytes_come(void **state)
{
    static const uint8_t claim[] = {0x03, 0xff, 0xff, 0xff, 'E', 'x'};
    size_t before;
    int fds[16];

    (void)state;
    still_serves();
    before = data_bytes();
    for (size_t i = 0; i < 16; i++) {
        fds[i] = client_connect();
        send_all(fds[i], claim, sizeof claim);
    }
    still_serves();
    assert_true(data_bytes() < before + FRAME_BYTES_MAX);
    for (size_t i = 0; i < 16; i++)
        close(fds[i]);
    wait_until(&seen.closes, 18);
}

static void a_peer_that_leaves_in_the_middle_of_a_body_holds_nothing(void **state)
{
    uint8_t *body = body_of('E', 100000);
    uint8_t prefix[4];
    int fd = client_connect();

    (void)state;
    store_be32(prefix, 100000);
    send_all(fd, prefix, 4);
    send_all(fd, body, 50000);
    close(fd);
    free(body);
    wait_until(&seen.closes, 1);
    assert_int_equal(seen.frames, 0);
    still_serves();
}

static void a_peer_that_reads_nothing_stops_being_read_and_is_closed(void **state)
{
    uint8_t frame[5] = {'B'};
    int small = 4096;
    int fd = client_socket();

    (void)state;
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    client_connect_fd(fd);
    store_be32(frame + 1, 100000);
    for (unsigned i = 0; i < 1000; i++)
        send_frame(fd, frame, sizeof frame);
    for (unsigned last = 0; last == 0 || last != seen.big_responses; poll(NULL, 0, 100))
        last = seen.big_responses;
    for (int ms = 0; seen.closes == 0; ms += 10) { /* the check runs once a second */
        assert_true(ms < PATIENCE_MS);
        manual_clock_advance_ms(&net.clock, STALL_MS + 1000);
        poll(NULL, 0, 10);
    }
    assert_true(seen.big_responses < 400); /* one megabyte plus the socket buffers, not 100 MB */
    close(fd);
    still_serves();
}

static void an_idle_connection_is_closed_unless_a_request_is_being_served(void **state)
{
    int silent = client_connect();
    int served = client_connect();

    (void)state;
    send_frame(silent, "Eone", 4);
    expect_text(silent, "Eone");
    send_frame(served, "D", 1);
    wait_until(&seen.frames, 2);
    manual_clock_advance_ms(&net.clock, IDLE_MS + 1000);
    expect_closed(silent);
    assert_int_equal(seen.closes, 1);
    close(served);
}

/* ---- the shared memory of large frames ---- */

#define HOG_BYTES     (3u * FRAME_MEMORY_BYTES) /* exceeds the limit, but must still get through */
#define HOG_SENT      (FRAME_MEMORY_BYTES / 2)
#define STARVED_BYTES 600000u
#define STARVED_SENT  300000u /* more than a small frame's buffer, less than the sockets hold */

/* Two connections in the middle of large frames: the first has the memory, the second waits for it. */
static void start_hog_and_starved(uint8_t *hog_body, uint8_t *starved_body, int *hog, int *starved)
{
    uint8_t prefix[4];

    *hog = client_connect();
    store_be32(prefix, HOG_BYTES);
    send_all(*hog, prefix, sizeof prefix);
    send_all(*hog, hog_body, HOG_SENT);
    for (int ms = 0; net.frame_memory.bytes_held < HOG_BYTES; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
    *starved = client_connect();
    store_be32(prefix, STARVED_BYTES);
    send_all(*starved, prefix, sizeof prefix);
    send_all(*starved, starved_body, STARVED_SENT);
    wait_until(&net.frame_memory.waiting, 1);
}

static void finish_starved(int fd, const uint8_t *body)
{
    for (int ms = 0; net.frame_memory.waiting > 0; ms++) {
        assert_true(ms < PATIENCE_MS);
        manual_clock_advance_ms(&net.clock, 10);
        poll(NULL, 0, 1);
    }
    send_all(fd, body + STARVED_SENT, STARVED_BYTES - STARVED_SENT);
    expect_sum(fd, body, STARVED_BYTES);
    assert_int_equal(net.frame_memory.bytes_held, 0);
    close(fd);
}

static void large_frames_wait_for_each_other_when_memory_is_short(void **state)
{
    uint8_t *hog_body = body_of('L', HOG_BYTES);
    uint8_t *starved_body = body_of('L', STARVED_BYTES);
    int hog;
    int starved;

    (void)state;
    start_hog_and_starved(hog_body, starved_body, &hog, &starved);
    still_serves();
    assert_int_equal(net.frame_memory.waiting, 1);
    send_all(hog, hog_body + HOG_SENT, HOG_BYTES - HOG_SENT);
    expect_sum(hog, hog_body, HOG_BYTES);
    finish_starved(starved, starved_body);
    close(hog);
    free(hog_body);
    free(starved_body);
}

static void a_stalled_peer_is_closed_while_others_wait_for_its_memory(void **state)
{
    uint8_t *hog_body = body_of('L', HOG_BYTES);
    uint8_t *starved_body = body_of('L', STARVED_BYTES);
    int hog;
    int starved;

    (void)state;
    start_hog_and_starved(hog_body, starved_body, &hog, &starved);
    wait_until_read(hog);
    manual_clock_advance_ms(&net.clock, STALL_MS + 1000);
    expect_closed(hog);
    finish_starved(starved, starved_body);
    free(hog_body);
    free(starved_body);
}

#define HALVES     60
#define HALF_BYTES 200000u /* a frame that fits the loop's buffer */
#define HALF_SENT  120000u

static void halves_of_small_frames_stay_in_their_sockets_when_memory_is_short(void **state)
{
    uint8_t *body = body_of('L', HALF_BYTES);
    uint8_t prefix[4];
    int fds[HALVES];

    (void)state;
    store_be32(prefix, HALF_BYTES);
    for (unsigned i = 0; i < HALVES; i++) {
        fds[i] = client_connect();
        send_all(fds[i], prefix, sizeof prefix);
        send_all(fds[i], body, HALF_SENT);
        still_serves();
    }
    assert_true(net.frame_memory.bytes_held <= HALVES * HALF_SENT / 2);
    assert_true(net.frame_memory.bytes_held >= FRAME_MEMORY_BYTES);
    for (unsigned i = HALVES; i-- > 0;) {
        send_all(fds[i], body + HALF_SENT, HALF_BYTES - HALF_SENT);
        expect_sum(fds[i], body, HALF_BYTES);
        close(fds[i]);
    }
    wait_until(&seen.closes, 2 * HALVES);
    assert_int_equal(net.frame_memory.bytes_held, 0);
    free(body);
}

/* ---- frames ---- */

static void frames_split_at_every_byte_arrive_whole(void **state)
{
    uint8_t bytes[64];
    size_t length = 0;
    int fd = client_connect();

    (void)state;
    for (unsigned n = 0; n < 3; n++) {
        store_be32(bytes + length, n * 7);
        memset(bytes + length + 4, 'E', n * 7);
        length += 4 + n * 7;
    }
    for (size_t cut = 1; cut < length; cut++) {
        unsigned frames = seen.frames;

        send_all(fd, bytes, cut);
        if (cut >= 4)
            wait_until(&seen.frames, frames + 1); /* the first part has been read */
        send_all(fd, bytes + cut, length - cut);
        for (unsigned n = 0; n < 3; n++)
            expect_frame(fd, "EEEEEEEEEEEEEE", n * 7);
    }
    for (size_t i = 0; i < length; i++)
        send_all(fd, bytes + i, 1);
    for (unsigned n = 0; n < 3; n++)
        expect_frame(fd, "EEEEEEEEEEEEEE", n * 7);
    close(fd);
}

static void frames_of_every_size_are_echoed_unchanged(void **state)
{
    static const size_t lengths[] = {0,      1,      16383,  16384,  32767,  32768,   65536,  131072,
                                     262139, 262140, 262141, 262144, 262145, 1048576, 5000000};
    int fd = client_connect();

    (void)state;
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        uint8_t *body = body_of('E', lengths[i] + 1);

        send_frame(fd, body, lengths[i]);
        send_frame(fd, "Esmall", 6);
        expect_frame(fd, body, lengths[i]);
        expect_text(fd, "Esmall");
        free(body);
    }
    close(fd);
}

static void many_frames_in_one_write_get_their_responses_in_order(void **state)
{
    enum { COUNT = 5000 };
    static uint8_t bytes[COUNT * 9];
    int fd = client_connect();

    (void)state;
    for (uint32_t i = 0; i < COUNT; i++) {
        store_be32(bytes + i * 9, 5);
        bytes[i * 9 + 4] = 'E';
        store_be32(bytes + i * 9 + 5, i);
    }
    send_all(fd, bytes, sizeof bytes);
    for (uint32_t i = 0; i < COUNT; i++)
        expect_frame(fd, bytes + i * 9 + 4, 5);
    close(fd);
}

static void responses_are_sent_in_request_order_however_they_complete(void **state)
{
    int fd = client_connect();

    (void)state;
    send_frame(fd, "D", 1);
    send_frame(fd, "Ebetween", 8);
    send_frame(fd, "S", 1);
    send_frame(fd, "D", 1);
    send_frame(fd, "S", 1);
    send_frame(fd, "D", 1);
    send_frame(fd, "R", 1);
    expect_text(fd, "held 0");
    expect_text(fd, "Ebetween");
    expect_text(fd, "held 1");
    expect_text(fd, "held 2");
    expect_text(fd, "released");
    close(fd);
}

/* The first frame gets its response last, so its bytes must still be in place then. */
static void frames_received_together_stay_in_place_until_all_were_offered(void **state)
{
    static const size_t lengths[] = {5, 30000, 1};
    uint8_t *bodies[3];
    uint8_t *all = malloc(40000);
    size_t total = 0;
    int fd = client_connect();

    (void)state;
    assert_non_null(all);
    for (unsigned i = 0; i < 3; i++) {
        bodies[i] = body_of('P', lengths[i]);
        store_be32(all + total, (uint32_t)lengths[i]);
        memcpy(all + total + 4, bodies[i], lengths[i]);
        total += 4 + lengths[i];
    }
    store_be32(all + total, 7);
    send_all(fd, all, total + 4); /* and the start of another */
    for (unsigned i = 0; i < 3; i++)
        expect_frame(fd, bodies[i], lengths[i]);
    send_all(fd, "Eafter!", 7);
    expect_text(fd, "Eafter!");
    send_all(fd, "\0\0\0\1P\0\0\0\1C", 10);
    wait_until(&seen.closes, 1);
    assert_int_equal(seen.deferred_count, 0); /* also when the connection is closing */
    close(fd);
    for (unsigned i = 0; i < 3; i++)
        free(bodies[i]);
    free(all);
}

static void a_half_closed_peer_still_gets_its_responses(void **state)
{
    int fd = client_connect();
    int other = client_connect();

    (void)state;
    send_frame(fd, "D", 1);
    send_frame(fd, "Elast", 5);
    assert_int_equal(shutdown(fd, SHUT_WR), 0);
    wait_until(&seen.frames, 2);
    send_frame(other, "Eturn", 5);
    expect_text(other, "Eturn"); /* the end of input has been read by now */
    assert_int_equal(seen.closes, 0);
    send_frame(other, "R", 1);
    expect_text(other, "released");
    expect_text(fd, "held 0");
    expect_text(fd, "Elast");
    expect_closed(fd);
    close(other);
}

static void a_frame_that_must_wait_is_offered_again_and_keeps_its_place(void **state)
{
    int fd = client_connect();

    (void)state;
    send_frame(fd, "Ebefore", 7);
    send_frame(fd, "Wait", 4);
    send_frame(fd, "Ebehind", 7);
    expect_text(fd, "Ebefore");
    wait_until(&seen.waits, 1);
    resume_waiting();
    wait_until(&seen.waits, 2);
    assert_int_equal(seen.frames, 1);
    seen.wait_over = true;
    resume_waiting();
    expect_text(fd, "Wait");
    expect_text(fd, "Ebehind");
    close(fd);
}

static void closing_inside_a_callback_drops_later_frames(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        unsigned before = seen.frames;
        int fd = client_connect();

        send_all(fd, "\0\0\0\1", 4);
        send_all(fd, i == 0 ? "C\0\0\0\1E" : "c\0\0\0\1E", 6);
        expect_closed(fd);
        assert_int_equal(seen.frames, before + 1);
    }
    still_serves();
}

/* The size of one frame determines how the next is read, whatever size that one has. */
static void frames_of_all_sizes_follow_each_other(void **state)
{
    static const size_t sizes[] = {300000, 300000, 10,     1000000, 1000005, 262140, 262141,
                                   1,      700000, 300000, 5,       5,       5,      2000000};
    enum { COUNT = sizeof sizes / sizeof sizes[0] };
    uint8_t *bodies[COUNT];
    int fd = client_connect();

    (void)state;
    for (int i = 0; i < COUNT; i++) {
        bodies[i] = body_of('L', sizes[i]);
        bodies[i][sizes[i] - 1] = i == 7 ? 'L' : (uint8_t)i;
    }
    for (int pause_ms = 0; pause_ms < 3; pause_ms++) { /* all at once, then one by one */
        for (int i = 0; i < COUNT; i++) {
            send_frame(fd, bodies[i], sizes[i]);
            poll(NULL, 0, pause_ms);
        }
        for (int i = 0; i < COUNT; i++)
            expect_sum(fd, bodies[i], sizes[i]);
    }
    for (int i = 0; i < COUNT; i++)
        free(bodies[i]);
    close(fd);
}

/* ---- files ---- */

static void check_file_response(int fd, uint32_t position, uint32_t length)
{
    size_t got_length;
    uint8_t *got = receive_frame(fd, &got_length);
    const uint8_t *at = got;

    assert_int_equal(got_length, 6 + length + length / 2);
    assert_memory_equal(at, "<<", 2);
    at += 2;
    for (uint32_t i = 0; i < length; i++)
        assert_true(at[i] == pattern(position + i));
    at += length;
    assert_memory_equal(at, "><", 2);
    at += 2;
    for (uint32_t i = 0; i < length / 2; i++)
        assert_true(at[i] == pattern(position + i));
    assert_memory_equal(at + length / 2, ">>", 2);
    free(got);
}

static void request_file(int fd, bool hot, uint32_t position, uint32_t length)
{
    uint8_t frame[10] = {'F', hot};

    store_be32(frame + 2, position);
    store_be32(frame + 6, length);
    send_frame(fd, frame, sizeof frame);
}

static void file_ranges_arrive_between_their_bytes_hot_or_cold(void **state)
{
    static const uint32_t lengths[] = {1, 2, 100, 2730, 2731, 4096, 4097, 65536, 1048576, 1048577, 2500000};
    int fd = client_connect();
    unsigned expected = 0;

    (void)state;
    for (unsigned round = 0; round < 2; round++) {
        for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
            if (round == 1) { /* evict the file from the page cache */
                assert_int_equal(fdatasync(net.file), 0);
                assert_int_equal(posix_fadvise(net.file, 0, 0, POSIX_FADV_DONTNEED), 0);
            }
            request_file(fd, round == 0, 4099, lengths[i]);
            send_frame(fd, "Enext", 5);
            check_file_response(fd, 4099, lengths[i]);
            expect_text(fd, "Enext");
            expected += lengths[i] > 1 ? 2 : 1;
        }
    }
    assert_int_equal(seen.released, expected);
    close(fd);
}

static void a_response_that_is_read_takes_one_send_which_may_end_anywhere(void **state)
{
    static const size_t ends[] = {1, 4, 5, 6, 7, 6005, 6006, 6007, 6008, 6009, 9007, 9008, 9009};
    static uint8_t rest[10000];
    int fd = client_connect();

    (void)state;
    send_frame(fd, "T", 1);
    request_file(fd, true, 99, 6000);
    check_file_response(fd, 99, 6000);
    assert_int_equal(seen.sends, 1);
    for (unsigned i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        seen.next_send_bytes = ends[i];
        request_file(fd, true, i, 6000);
        check_file_response(fd, i, 6000);
        wait_until(&seen.released, 2 * (i + 2));
    }
    request_file(fd, true, FILE_BYTES - 50, 6000); /* as after a truncation */
    assert_int_equal(recv(fd, rest, sizeof rest, MSG_WAITALL), 4 + 2 + 50);
    wait_until(&seen.closes, 1);
    close(fd);
}

/* The requests arrive in one read, so their responses are candidates for sharing a copy. */
static void small_ranges_of_one_turn_keep_their_own_bytes(void **state)
{
    static const uint32_t ranges[][2] = {{7, 100},  {7, 100}, {8, 100}, {8, 102},
                                         {8, 5000}, {8, 102}, {8, 1},   {8, 1}};
    enum { COUNT = sizeof ranges / sizeof ranges[0] };
    int fd = client_connect();

    (void)state;
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_CORK, &(int){1}, sizeof(int)), 0);
    for (size_t i = 0; i < COUNT; i++)
        request_file(fd, true, ranges[i][0], ranges[i][1]);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_CORK, &(int){0}, sizeof(int)), 0);
    for (size_t i = 0; i < COUNT; i++)
        check_file_response(fd, ranges[i][0], ranges[i][1]);
    close(fd);
}

static _Atomic bool disk_is_slow;

/* Before Linux 6.5 the broker probes the page cache with this call, and the kernel fills a hole at once. */
ssize_t preadv2(int fd, const struct iovec *parts, int count, off_t position, int flags)
{
    if (disk_is_slow && (flags & RWF_NOWAIT) != 0 && position >= FILE_BYTES) {
        errno = EAGAIN;
        return -1;
    }
    return syscall(SYS_preadv2, fd, parts, count, position, 0L, flags);
}

static void wait_for_disk(struct worker_job *job)
{
    (void)job;
    while (disk_is_slow)
        poll(NULL, 0, 1);
}

static void a_slow_disk_does_not_close_the_connection(void **state)
{
    enum { LENGTH = 2000000, CACHED = 1200000, RESPONSE_BYTES = 4 + 6 + LENGTH + LENGTH / 2 };
    struct worker_job job = {.run = wait_for_disk};
    uint8_t *bytes = malloc(RESPONSE_BYTES);
    int silent = client_connect();
    int fd = client_connect();
    size_t got = 0;

    (void)state;
    assert_non_null(bytes);
    assert_int_equal(ftruncate(net.file, FILE_BYTES + LENGTH), 0); /* a hole is never in the page cache */
    disk_is_slow = true;
    workers_submit(net.workers, &job);
    request_file(fd, false, FILE_BYTES - CACHED, LENGTH);
    /* part is sent, and the rest must be read from disk */
    for (int ms = 0; workers_backlog(net.workers) < 2; ms++) {
        ssize_t here = recv(fd, bytes + got, RESPONSE_BYTES - got, MSG_DONTWAIT);

        assert_true(ms < PATIENCE_MS);
        got += here > 0 ? (size_t)here : 0;
        poll(NULL, 0, 1);
    }
    manual_clock_advance_ms(&net.clock, IDLE_MS + STALL_MS);
    expect_closed(silent); /* the idle check has run */
    disk_is_slow = false;
    receive_all(fd, bytes + got, RESPONSE_BYTES - got);
    for (uint32_t i = 0; i < LENGTH; i++)
        assert_int_equal(bytes[6 + i], i < CACHED ? pattern(FILE_BYTES - CACHED + i) : 0);
    assert_int_equal(seen.closes, 1);
    close(fd);
    free(bytes);
}

static void a_worker_reads_a_small_cold_range_without_sendfile_too(void **state)
{
    enum { LENGTH = 6000, HOLE = FILE_BYTES + (4 << 20) };
    static struct worker_job job = {.run = wait_for_disk};
    static uint8_t response[4 + 6 + LENGTH + LENGTH / 2];
    int fd = client_connect();
    bool is_queued = false;

    (void)state;
    assert_int_equal(ftruncate(net.file, HOLE + LENGTH), 0);
    disk_is_slow = true;
    workers_submit(net.workers, &job);
    send_frame(fd, "T", 1);
    request_file(fd, false, HOLE, LENGTH);
    for (int ms = 0; ms < PATIENCE_MS && !is_queued && seen.released == 0; ms++) {
        poll(NULL, 0, 1);
        is_queued = workers_backlog(net.workers) == 2;
    }
    disk_is_slow = false;
    assert_true(is_queued);
    receive_all(fd, response, sizeof response);
    close(fd);
}

static void a_truncated_file_closes_the_connection(void **state)
{
    static const uint32_t lengths[] = {100, 100000};

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        uint8_t byte;
        ssize_t got;
        int fd = client_connect();

        request_file(fd, i == 0, FILE_BYTES - 50, lengths[i]);
        do
            got = recv(fd, &byte, 1, 0);
        while (got > 0);
        assert_true(got == 0 || errno == ECONNRESET); /* not a timeout */
        close(fd);
        wait_until(&seen.released, 2 * (i + 1));
        assert_int_equal(seen.closes, i + 1);
    }
    still_serves();
}

/* ---- connection counts ---- */

#define DESCRIPTORS 8192 /* this process has both ends of each connection */

static rlim_t files_max(void)
{
    struct rlimit limit;

    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    return limit.rlim_cur;
}

/* A listener derives its descriptor limit from RLIMIT_NOFILE when it is created. */
static void raise_files_max(void)
{
    struct rlimit limit;

    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = limit.rlim_max < DESCRIPTORS ? limit.rlim_max : DESCRIPTORS;
    setrlimit(RLIMIT_NOFILE, &limit);
}

static void an_idle_connection_takes_less_than_a_kilobyte(void **state)
{
    static int fds[1500];
    unsigned count = files_max() < DESCRIPTORS ? 300 : 1500;
    struct heap_size before;
    struct heap_size after;

    (void)state;
    still_serves();
    before = measure_heap();
    for (unsigned i = 0; i < count; i++) {
        fds[i] = client_connect();
        send_frame(fds[i], "Ehello", 6);
        expect_text(fds[i], "Ehello");
    }
    after = measure_heap();
    assert_true(after.used_bytes < before.used_bytes + count * 1024ul);
    for (unsigned i = 0; i < count; i++)
        close(fds[i]);
    wait_until(&seen.closes, count + 1);
}

static void running_out_of_descriptors_delays_connections_only(void **state)
{
    struct rlimit limit;
    struct rlimit tight;
    int fds[8];
    int lowest;

    (void)state;
    getrlimit(RLIMIT_NOFILE, &limit);
    for (unsigned i = 0; i < 8; i++)
        fds[i] = client_socket();
    lowest = dup(0);
    close(lowest);
    tight = limit;
    tight.rlim_cur = (rlim_t)lowest;
    logger_set_fd(-1); /* hide the expected log line */
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &tight), 0);
    for (unsigned i = 0; i < 8; i++) {
        client_connect_fd(fds[i]);
        send_frame(fds[i], "Elate", 5);
    }
    poll(NULL, 0, 150); /* at least one pause passes */
    assert_int_equal(seen.frames, 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
    for (unsigned i = 0; i < 8; i++) {
        manual_clock_advance_ms(&net.clock, 200);
        expect_text(fds[i], "Elate");
        close(fds[i]);
    }
    logger_set_fd(2);
}

static int setup_few(void **state)
{
    (void)state;
    return setup_with(100, 3);
}

static void connections_over_the_limit_of_an_address_are_closed_until_others_leave(void **state)
{
    int fds[4];

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        fds[i] = client_connect();
        send_frame(fds[i], "Ein", 3);
        expect_text(fds[i], "Ein");
    }
    fds[3] = client_connect();
    expect_closed(fds[3]);
    close(fds[0]);
    for (int ms = 0; listener_connections(net.listener) > 2; ms++) {
        assert_true(ms < PATIENCE_MS);
        poll(NULL, 0, 1);
    }
    still_serves();
    close(fds[1]);
    close(fds[2]);
}

static void internal_connections_are_served_and_not_counted(void **state)
{
    int fds[2];

    (void)state;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds), 0);
    assert_int_equal(listener_connect_internal(net.listener, fds[0], &net), PST_OK);
    send_frame(fds[1], "Einside", 7);
    expect_text(fds[1], "Einside");
    assert_int_equal(listener_connections(net.listener), 0);
    manual_clock_advance_ms(&net.clock, 100 * (int64_t)IDLE_MS);
    still_serves();
    poll(NULL, 0, 1100); /* the idle check runs once a second */
    send_frame(fds[1], "C", 1);
    expect_closed(fds[1]);
}

static int option_of(int fd, int level, int option)
{
    int value = 0;
    socklen_t length = sizeof value;

    assert_int_equal(getsockopt(fd, level, option, &value, &length), 0);
    return value;
}

static void connections_have_nodelay_and_keepalive(void **state)
{
    int fd = client_connect();

    (void)state;
    send_frame(fd, "E", 1);
    expect_text(fd, "E");
    assert_int_equal(option_of(server_side_of(fd), IPPROTO_TCP, TCP_NODELAY), 1);
    assert_int_equal(option_of(server_side_of(fd), SOL_SOCKET, SO_KEEPALIVE), 1);
    close(fd);
}

static void clients_on_this_machine_are_not_paced(void **state)
{
    char name[16] = "";
    socklen_t length = sizeof name - 1;
    int fd = client_connect();

    (void)state;
    send_frame(fd, "E", 1);
    expect_text(fd, "E");
    assert_int_equal(getsockopt(server_side_of(fd), IPPROTO_TCP, TCP_CONGESTION, name, &length), 0);
    assert_string_not_equal(name, "");
    assert_null(strstr(name, "bbr"));
    close(fd);
}

static int setup_two(void **state)
{
    (void)state;
    return setup_with(2, 100);
}

static void connections_over_the_limit_wait_until_others_leave(void **state)
{
    struct pollfd third = {.events = POLLIN};
    int fds[2];

    (void)state;
    for (unsigned i = 0; i < 2; i++) {
        fds[i] = client_connect();
        send_frame(fds[i], "Ein", 3);
        expect_text(fds[i], "Ein");
    }
    third.fd = client_connect();
    send_frame(third.fd, "Eout", 4);
    send_frame(fds[0], "Ein", 3);
    expect_text(fds[0], "Ein");
    assert_int_equal(poll(&third, 1, 50), 0); /* neither served nor closed */
    close(fds[0]);
    for (int ms = 0; poll(&third, 1, 1) == 0; ms++) {
        assert_true(ms < PATIENCE_MS);
        manual_clock_advance_ms(&net.clock, 10);
    }
    expect_text(third.fd, "Eout");
    close(third.fd);
    close(fds[1]);
}

static void stopping_ends_everything_in_progress(void **state)
{
    uint8_t *body = body_of('L', 100000);
    uint8_t prefix[4];
    int fds[5];

    (void)state;
    for (unsigned i = 0; i < 5; i++)
        fds[i] = client_connect();
    send_frame(fds[0], "D", 1);
    send_frame(fds[1], "Wait", 4);
    store_be32(prefix, 100000);
    send_all(fds[2], prefix, 4);
    send_all(fds[2], body, 50000);
    fdatasync(net.file);
    posix_fadvise(net.file, 0, 0, POSIX_FADV_DONTNEED);
    request_file(fds[3], false, 0, 2000000);
    wait_until(&seen.waits, 1);
    wait_until(&seen.frames, 2);
    stop_fixture();
    assert_int_equal(seen.closes, 5);
    assert_int_equal(seen.released, 2);
    for (unsigned i = 0; i < 5; i++)
        close(fds[i]);
    free(body);
}

#define NET_TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        NET_TEST(invalid_lengths_close_the_connection),
        NET_TEST(a_claimed_length_takes_no_memory_before_bytes_come),
        NET_TEST(a_peer_that_leaves_in_the_middle_of_a_body_holds_nothing),
        NET_TEST(a_peer_that_reads_nothing_stops_being_read_and_is_closed),
        NET_TEST(an_idle_connection_is_closed_unless_a_request_is_being_served),
        cmocka_unit_test_setup_teardown(large_frames_wait_for_each_other_when_memory_is_short,
                                        setup_short_of_memory, teardown),
        cmocka_unit_test_setup_teardown(halves_of_small_frames_stay_in_their_sockets_when_memory_is_short,
                                        setup_short_of_memory, teardown),
        cmocka_unit_test_setup_teardown(a_stalled_peer_is_closed_while_others_wait_for_its_memory,
                                        setup_short_of_memory, teardown),
        NET_TEST(frames_split_at_every_byte_arrive_whole),
        NET_TEST(frames_of_every_size_are_echoed_unchanged),
        NET_TEST(many_frames_in_one_write_get_their_responses_in_order),
        NET_TEST(responses_are_sent_in_request_order_however_they_complete),
        NET_TEST(frames_received_together_stay_in_place_until_all_were_offered),
        NET_TEST(a_half_closed_peer_still_gets_its_responses),
        NET_TEST(a_frame_that_must_wait_is_offered_again_and_keeps_its_place),
        NET_TEST(closing_inside_a_callback_drops_later_frames),
        NET_TEST(frames_of_all_sizes_follow_each_other),
        NET_TEST(a_response_that_is_read_takes_one_send_which_may_end_anywhere),
        NET_TEST(file_ranges_arrive_between_their_bytes_hot_or_cold),
        NET_TEST(small_ranges_of_one_turn_keep_their_own_bytes),
        NET_TEST(a_slow_disk_does_not_close_the_connection),
        NET_TEST(a_worker_reads_a_small_cold_range_without_sendfile_too),
        NET_TEST(a_truncated_file_closes_the_connection),
        NET_TEST(an_idle_connection_takes_less_than_a_kilobyte),
        NET_TEST(running_out_of_descriptors_delays_connections_only),
        cmocka_unit_test_setup_teardown(
            connections_over_the_limit_of_an_address_are_closed_until_others_leave, setup_few, teardown),
        cmocka_unit_test_setup_teardown(internal_connections_are_served_and_not_counted, setup, teardown),
        NET_TEST(connections_have_nodelay_and_keepalive),
        NET_TEST(clients_on_this_machine_are_not_paced),
        cmocka_unit_test_setup_teardown(connections_over_the_limit_wait_until_others_leave, setup_two,
                                        teardown),
        NET_TEST(stopping_ends_everything_in_progress),
    };

    raise_files_max();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
