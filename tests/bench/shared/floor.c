/* Measures the lower bound of a broker's CPU time: only the system calls that a request needs.
 *
 *   floor produce BYTES REQUESTS FILE   receives requests of BYTES, writes each to the file, and responds;
 *                                       CLIENT_RATE limits the requests per second, to mimic a slower client
 *   floor consume BYTES REQUESTS FILE   responds to each request with BYTES of the file, using sendfile
 *   floor cold BYTES REQUESTS FILE      like consume, from a file that is not in the page cache
 *   floor relay BYTES REQUESTS FILE     like produce at 1,000 requests per second, and also sends the bytes
 *                                       to CLIENTS connections, which then request the next ones
 *   floor replicate BYTES REQUESTS FILE like produce, and two followers fetch the bytes and write them to
 *                                       FILE.1 and FILE.2; the files stay, so that the caller can sync them
 *   floor mixed BYTES REQUESTS FILE     serves REQUESTS requests in MILLISECONDS. WRITES of them have BYTES,
 *                                       which go to the file, with SYNCS syncs in all. READS of
 *                                       them get READ_BYTES from the file, and the others are small
 *
 * Prints the CPU time of the server and its followers in seconds. The clients are child processes, which run
 * on the CPU that CLIENT_CPU names. If CHECKSUM is set, produce, consume and cold also compute the CRC of the
 * bytes. If TLS_KEY names a PEM file with a key and its certificate, produce, consume and mixed use TLS. The
 * client's records then have the sizes that TLS_RECORDS lists, over and over. */
#include "common/crc32c.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum {
    ACK_BYTES = 52,
    FETCH_BYTES = 100,
    BUFFER_BYTES = 2 << 20,
    FILE_BYTES_MAX = 1 << 29,
    PIPELINE = 4, /* a producer's in-flight requests */
    RATE = 1000,
    FOLLOWERS = 2,
    CLIENTS_MAX = 64,
    TLS_STEP_BYTES = 128 << 10, /* for one system call */
    CRC_STEP_BYTES = 64 << 10,
};

static char buffer[BUFFER_BYTES];
static pid_t last_client;
static int follower_file;
static int computes_crc;
static int client_count;
static SSL *tls; /* of the only connection of this process, or NULL */

static struct {
    long writes, syncs, reads, milliseconds;
    size_t read_bytes;
} mix;

static void check(int ok, const char *what)
{
    if (ok)
        return;
    perror(what);
    exit(1);
}

static int number_of(const char *variable, int fallback)
{
    const char *text = getenv(variable);

    return text == NULL ? fallback : atoi(text);
}

static void start_tls(int fd, int is_server)
{
    const char *key = getenv("TLS_KEY");
    BIO *output;

    if (key == NULL)
        return;
    tls = SSL_new(SSL_CTX_new(TLS_method()));
    check(tls != NULL && SSL_set_ciphersuites(tls, "TLS_AES_128_GCM_SHA256") && SSL_set_fd(tls, fd), "TLS");
    if (!is_server) {
        check(SSL_connect(tls) == 1, "SSL_connect");
        return;
    }
    SSL_set_default_read_buffer_len(tls, TLS_STEP_BYTES);
    check(SSL_use_certificate_chain_file(tls, key) == 1 &&
              SSL_use_PrivateKey_file(tls, key, SSL_FILETYPE_PEM) == 1 && SSL_accept(tls) == 1,
          key);
    SSL_set_read_ahead(tls, 1);
    output = BIO_push(BIO_new(BIO_f_buffer()), BIO_new_socket(fd, BIO_NOCLOSE));
    check(BIO_set_write_buffer_size(output, 2 * TLS_STEP_BYTES) == 1, "a buffer");
    SSL_set0_wbio(tls, output);
}

static ssize_t send_encrypted(const char *from, size_t length)
{
    static char *sizes;
    ssize_t sent;

    if (!SSL_is_server(tls) && (sizes == NULL || *sizes == 0))
        sizes = getenv("TLS_RECORDS");
    if (sizes != NULL) {
        size_t size = strtoul(sizes, &sizes, 10);

        length = size < length ? size : length;
    }
    sent = SSL_write(tls, from, (int)length);
    return BIO_flush(SSL_get_wbio(tls)) == 1 ? sent : -1;
}

static void receive(int fd, size_t length)
{
    for (size_t got = 0; got < length;) {
        ssize_t n = tls != NULL ? SSL_read(tls, buffer + got, (int)(length - got))
                                : recv(fd, buffer + got, length - got, 0);

        check(n > 0, "recv");
        got += (size_t)n;
    }
}

static void deliver(int fd, size_t length)
{
    for (size_t sent = 0; sent < length;) {
        ssize_t n = tls != NULL ? send_encrypted(buffer + sent, length - sent)
                                : send(fd, buffer + sent, length - sent, MSG_NOSIGNAL);

        check(n > 0, "send");
        sent += (size_t)n;
    }
}

/* ---- clients ---- */

static double now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void produce(int fd, size_t length, long requests)
{
    const char *rate = getenv("CLIENT_RATE");
    double gap_s = rate == NULL ? 0 : 1 / atof(rate);
    double began_s = now_s();

    for (long i = 0; i < requests + PIPELINE; i++) {
        while (now_s() < began_s + (double)i * gap_s)
            continue; /* a busy client does not sleep */
        if (i < requests)
            deliver(fd, length);
        if (i >= PIPELINE)
            receive(fd, ACK_BYTES);
    }
}

static void consume(int fd, size_t length, long requests)
{
    for (long i = 0; i < requests; i++) {
        deliver(fd, FETCH_BYTES);
        receive(fd, length);
    }
}

static void produce_at_rate(int fd, size_t length, long requests)
{
    struct timespec due;

    clock_gettime(CLOCK_MONOTONIC, &due);
    for (long i = 0; i < requests; i++) {
        due.tv_nsec += 1000000000 / number_of("CLIENT_RATE", RATE);
        if (due.tv_nsec >= 1000000000) {
            due.tv_nsec -= 1000000000;
            due.tv_sec++;
        }
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
        deliver(fd, length);
        receive(fd, ACK_BYTES);
    }
}

/* The mixed load has one round for each sync. Returns how many of `total` requests fall into this round. */
static long share_of(long total, long round)
{
    return total * (round + 1) / mix.syncs - total * round / mix.syncs;
}

static void send_mixed(int fd, size_t length, long requests)
{
    double began_s = now_s();

    for (long round = 0; round < mix.syncs; round++) {
        double early_s = began_s + (double)(mix.milliseconds * round) / 1e3 / (double)mix.syncs - now_s();

        if (early_s > 0)
            usleep((useconds_t)(early_s * 1e6));
        for (long i = share_of(mix.writes, round); i > 0; i--)
            deliver(fd, length);
        receive(fd, ACK_BYTES * (size_t)share_of(mix.writes, round));
        consume(fd, mix.read_bytes, share_of(mix.reads, round));
        consume(fd, ACK_BYTES, share_of(requests - mix.writes - mix.reads, round));
    }
}

static void follow(int fd, size_t length, long requests)
{
    for (long i = 0; i < requests; i++) {
        deliver(fd, FETCH_BYTES);
        receive(fd, length);
        check(pwrite(follower_file, buffer, length, i * (off_t)length) == (ssize_t)length, "pwrite");
    }
}

static int start_client(int listener, void (*run)(int fd, size_t length, long requests), size_t length,
                        long requests)
{
    struct sockaddr_in address;
    socklen_t address_length = sizeof address;
    const char *cpu = getenv("CLIENT_CPU");
    int on = 1;
    int fd;

    last_client = fork();
    if (last_client != 0) {
        fd = accept(listener, NULL, NULL);
        check(fd >= 0, "accept");
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        start_tls(fd, 1);
        return fd;
    }
    if (cpu != NULL) {
        cpu_set_t set;

        CPU_ZERO(&set);
        CPU_SET(atoi(cpu), &set);
        sched_setaffinity(0, sizeof set, &set);
    }
    getsockname(listener, (struct sockaddr *)&address, &address_length);
    fd = socket(AF_INET, SOCK_STREAM, 0);
    check(connect(fd, (struct sockaddr *)&address, sizeof address) == 0, "connect");
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    start_tls(fd, 0);
    run(fd, length, requests);
    exit(0);
}

/* ---- server ---- */

static void wait_for(int poller)
{
    struct epoll_event event;

    if (tls != NULL && SSL_has_pending(tls))
        return;
    while (epoll_wait(poller, &event, 1, -1) < 0)
        check(errno == EINTR, "epoll_wait");
}

static void watch(int poller, int fd)
{
    struct epoll_event event = {.events = EPOLLIN};

    check(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl");
}

static void serve_produce(int poller, int fd, int file, size_t length, long requests)
{
    off_t position = 0;

    watch(poller, fd);
    for (long i = 0; i < requests; i++) {
        wait_for(poller);
        receive(fd, length);
        if (computes_crc)
            crc32c(0, buffer, length);
        check(pwrite(file, buffer, length, position) == (ssize_t)length, "pwrite");
        position += (off_t)length;
        deliver(fd, ACK_BYTES);
    }
}

static void deliver_file(int fd, int file, off_t position, size_t length)
{
    while (length > 0) {
        ssize_t sent = tls == NULL
                           ? sendfile(fd, file, &position, length)
                           : pread(file, buffer, length < TLS_STEP_BYTES ? length : TLS_STEP_BYTES, position);

        check(sent > 0, "the file");
        if (tls != NULL) {
            deliver(fd, (size_t)sent);
            position += sent;
        }
        length -= (size_t)sent;
    }
}

static void serve_consume(int poller, int fd, int file, size_t length, long requests)
{
    off_t size = lseek(file, 0, SEEK_END);
    off_t position = 0;

    watch(poller, fd);
    for (long i = 0; i < requests; i++) {
        wait_for(poller);
        receive(fd, FETCH_BYTES);
        if (position + (off_t)length > size)
            position = 0;
        for (size_t at = 0; computes_crc && at < length; at += CRC_STEP_BYTES) {
            check(pread(file, buffer, CRC_STEP_BYTES, position + (off_t)at) > 0, "pread");
            crc32c(0, buffer, CRC_STEP_BYTES);
        }
        deliver_file(fd, file, position, length);
        position += (off_t)length;
    }
}

static void serve_relay(int poller, int from, const int *to, int file, size_t length, long requests)
{
    off_t position = 0;

    watch(poller, from);
    for (int k = 0; k < client_count; k++)
        watch(poller, to[k]);
    for (long i = 0; i < requests; i++) {
        wait_for(poller);
        for (int k = 0; k < client_count; k++)
            receive(to[k], FETCH_BYTES);
        wait_for(poller);
        receive(from, length);
        check(pwrite(file, buffer, length, position) == (ssize_t)length, "pwrite");
        check(pread(file, buffer, length, position) == (ssize_t)length, "pread");
        position += (off_t)length;
        for (int k = 0; k < client_count; k++)
            deliver(to[k], length);
        deliver(from, ACK_BYTES);
    }
}

/* Returns the CPU seconds of the followers. Allocated blocks make the writes cheaper. */
static double serve_replicate(int listener, int producer, int file, const char *path, size_t length,
                              long requests)
{
    off_t size = requests * (off_t)length;
    int followers[FOLLOWERS];
    pid_t pids[FOLLOWERS];
    double seconds = 0;

    check(fallocate(file, 0, 0, size) == 0, "fallocate");
    for (int k = 0; k < FOLLOWERS; k++) {
        char name[PATH_MAX];

        snprintf(name, sizeof name, "%s.%d", path, k + 1);
        follower_file = open(name, O_WRONLY | O_CREAT | O_TRUNC, 0600);
        check(follower_file >= 0 && fallocate(follower_file, 0, 0, size) == 0, name);
        followers[k] = start_client(listener, follow, length, requests);
        pids[k] = last_client;
    }
    for (off_t position = 0; position < size; position += (off_t)length) {
        receive(producer, length);
        check(pwrite(file, buffer, length, position) == (ssize_t)length, "pwrite");
        for (int k = 0; k < FOLLOWERS; k++) {
            receive(followers[k], FETCH_BYTES);
            deliver_file(followers[k], file, position, length);
        }
        deliver(producer, ACK_BYTES);
    }
    for (int k = 0; k < FOLLOWERS; k++) {
        struct rusage used;
        int status;

        check(wait4(pids[k], &status, 0, &used) == pids[k] && status == 0, "a follower");
        seconds += (double)(used.ru_utime.tv_sec + used.ru_stime.tv_sec) +
                   (double)(used.ru_utime.tv_usec + used.ru_stime.tv_usec) / 1e6;
    }
    return seconds;
}

static void serve_mixed(int poller, int fd, int file, size_t length, long requests)
{
    off_t end = (off_t)mix.read_bytes;

    watch(poller, fd);
    for (long round = 0; round < mix.syncs; round++) {
        for (long i = share_of(mix.writes, round); i > 0; i--, end += (off_t)length) {
            wait_for(poller);
            receive(fd, length);
            check(pwrite(file, buffer, length, end) == (ssize_t)length, "pwrite");
        }
        if (share_of(mix.writes, round) == 0) /* such as a transaction's marker */
            check(pwrite(file, buffer, ACK_BYTES, end) == ACK_BYTES, "pwrite");
        check(fdatasync(file) == 0, "fdatasync");
        deliver(fd, ACK_BYTES * (size_t)share_of(mix.writes, round));
        for (long i = share_of(mix.reads, round); i > 0; i--) {
            wait_for(poller);
            receive(fd, FETCH_BYTES);
            deliver_file(fd, file, end - (off_t)mix.read_bytes, mix.read_bytes);
        }
        for (long i = share_of(requests - mix.writes - mix.reads, round); i > 0; i--) {
            wait_for(poller);
            receive(fd, FETCH_BYTES);
            deliver(fd, ACK_BYTES);
        }
    }
}

static void evict(int file)
{
    check(fdatasync(file) == 0, "fdatasync");
    posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    posix_fadvise(file, 0, 0, POSIX_FADV_SEQUENTIAL);
}

static void fill(int file)
{
    for (off_t at = 0; at < FILE_BYTES_MAX; at += BUFFER_BYTES / 2)
        check(pwrite(file, buffer, BUFFER_BYTES / 2, at) == BUFFER_BYTES / 2, "pwrite");
}

int main(int argc, char **argv)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int poller = epoll_create1(0);
    struct timespec before;
    struct timespec after;
    double followers_s = 0;
    size_t length;
    long requests;
    int file;
    int fd;

    computes_crc = number_of("CHECKSUM", 0);
    client_count = number_of("CLIENTS", 1);
    if (argc != 5 || client_count > CLIENTS_MAX || (length = strtoul(argv[2], NULL, 10)) == 0 ||
        length > BUFFER_BYTES || (requests = strtol(argv[3], NULL, 10)) <= 0) {
        fprintf(stderr, "usage: floor produce|consume|cold|relay|replicate|mixed BYTES REQUESTS FILE\n");
        return 2;
    }
    file = open(argv[4], O_RDWR | O_CREAT | O_TRUNC, 0600);
    check(file >= 0, argv[4]);
    check(bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 2) == 0,
          "listen");
    if (strcmp(argv[1], "produce") == 0) {
        fd = start_client(listener, produce, length, requests);
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &before);
        serve_produce(poller, fd, file, length, requests);
    } else if (strcmp(argv[1], "consume") == 0 || strcmp(argv[1], "cold") == 0) {
        fill(file);
        if (strcmp(argv[1], "cold") == 0)
            evict(file);
        fd = start_client(listener, consume, length, requests);
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &before);
        serve_consume(poller, fd, file, length, requests);
    } else if (strcmp(argv[1], "mixed") == 0) {
        mix.writes = number_of("WRITES", 0);
        mix.syncs = number_of("SYNCS", 1);
        mix.reads = number_of("READS", 0);
        mix.read_bytes = (size_t)number_of("READ_BYTES", 0);
        mix.milliseconds = number_of("MILLISECONDS", 0);
        check(mix.read_bytes <= BUFFER_BYTES, "READ_BYTES");
        fd = start_client(listener, send_mixed, length, requests);
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &before);
        serve_mixed(poller, fd, file, length, requests);
    } else if (strcmp(argv[1], "replicate") == 0) {
        fd = start_client(listener, produce, length, requests);
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &before);
        followers_s = serve_replicate(listener, fd, file, argv[4], length, requests);
    } else {
        int consumers[CLIENTS_MAX] = {0};

        for (int k = 0; k < client_count; k++)
            consumers[k] = start_client(listener, consume, length, requests);
        fd = start_client(listener, produce_at_rate, length, requests);
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &before);
        serve_relay(poller, fd, consumers, file, length, requests);
    }
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &after);
    printf("%.6f\n", followers_s + (double)(after.tv_sec - before.tv_sec) +
                         (double)(after.tv_nsec - before.tv_nsec) / 1e9);
    while (wait(NULL) > 0)
        continue;
    if (strcmp(argv[1], "replicate") != 0)
        unlink(argv[4]);
    return 0;
}
