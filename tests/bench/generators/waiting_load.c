/* waiting_load PORT SECONDS REQUEST_FILE...
 *
 * Opens a connection to 127.0.0.1 for each file. Each sends the bytes of its file, waits for the response,
 * and repeats that. The program knows no protocol, so it costs every server's client the same. A response
 * must be small enough to arrive in one piece, and the caller checks what the server has stored.
 *
 * Prints the number of responses, the seconds, and the median and the 99th percentile of the waits in ms. */
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { CLIENTS_MAX = 64, REQUEST_BYTES_MAX = 1 << 20, RESPONSES_MAX = 1 << 24, PATIENCE_MS = 60000 };

struct waiting_client {
    int fd;
    double sent_s;
    ssize_t request_bytes;
    char request[REQUEST_BYTES_MAX];
};

static struct waiting_client clients[CLIENTS_MAX];
static float waits_ms[RESPONSES_MAX];

static void require(int is_true, const char *what)
{
    if (is_true)
        return;
    perror(what);
    exit(1);
}

static double monotonic_seconds(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void open_client(struct waiting_client *client, int poller, int port, const char *path)
{
    struct sockaddr_in server = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
    int on = 1;

    client->request_bytes = read(open(path, O_RDONLY), client->request, sizeof client->request);
    require(client->request_bytes > 0, path);
    client->fd = socket(AF_INET, SOCK_STREAM, 0);
    require(connect(client->fd, (struct sockaddr *)&server, sizeof server) == 0, "connect");
    require(setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0, "setsockopt");
    require(epoll_ctl(poller, EPOLL_CTL_ADD, client->fd, &event) == 0, "epoll_ctl");
}

static void send_request(struct waiting_client *client)
{
    client->sent_s = monotonic_seconds();
    require(send(client->fd, client->request, (size_t)client->request_bytes, 0) == client->request_bytes,
            "send");
}

static int compare_waits(const void *a, const void *b)
{
    return (*(const float *)a > *(const float *)b) - (*(const float *)a < *(const float *)b);
}

int main(int argc, char **argv)
{
    int waiting = argc - 3, poller = epoll_create1(0);
    double began_s, now_s, seconds;
    size_t count = 0;

    if (waiting < 1 || waiting > CLIENTS_MAX)
        return 2;
    seconds = atof(argv[2]);
    for (int i = 0; i < waiting; i++)
        open_client(&clients[i], poller, atoi(argv[1]), argv[3 + i]);
    began_s = now_s = monotonic_seconds();
    for (int i = 0; i < waiting; i++)
        send_request(&clients[i]);
    while (waiting > 0) {
        struct epoll_event events[CLIENTS_MAX];
        int ready = epoll_wait(poller, events, CLIENTS_MAX, PATIENCE_MS);

        require(ready > 0, "no response");
        for (int i = 0; i < ready; i++) {
            struct waiting_client *client = events[i].data.ptr;
            char response[1024];

            require(recv(client->fd, response, sizeof response, 0) > 0, "recv");
            now_s = monotonic_seconds();
            waits_ms[count++] = (float)((now_s - client->sent_s) * 1000);
            if (now_s < began_s + seconds && count < RESPONSES_MAX - CLIENTS_MAX)
                send_request(client);
            else
                waiting--;
        }
    }
    qsort(waits_ms, count, sizeof *waits_ms, compare_waits);
    printf("%zu %f %f %f\n", count, now_s - began_s, waits_ms[count / 2], waits_ms[count * 99 / 100]);
    return 0;
}
