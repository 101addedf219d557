#include "broker/core/net/handshakes.h"

#include "broker/core/net/loop_internal.h"
#include "common/buf.h"
#include "common/os/logged_causes.h"
#include "common/os/logger.h"
#include "common/os/peer_address.h"
#include "common/os/time_slice.h"
#include "common/str.h"

#include <errno.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/resource.h>

#define PEER_MS_MAX      30000 /* caps the configured value */
#define SILENCE_MS_MAX   2000  /* applies while HANDSHAKES_MAX is reached */
#define REPLY_MS_MAX     10000 /* the same for a peer that has been answered */
#define BUSY_HANDSHAKES  64u
#define CHECK_MS         500
#define NICENESS         5 /* relative to the event loops */
#define REASON_BYTES_MAX 1000u

/* One handshake thread. */
struct handshaker {
    struct handshakes *all;
    struct loop *loop;
    struct list open; /* oldest first */
    struct loop_timer check_timer;
    struct mail start_mail;
};

struct handshakes {
    int64_t peer_us_max;
    _Atomic unsigned open;
    _Atomic unsigned next; /* selects the thread, round-robin */
    unsigned count;
    struct handshaker at[];
};

static void log_handshake_failure(struct handshaker *handshaker, const struct handshake *handshake,
                                  struct str reason)
{
    int64_t now_us = clock_monotonic_us(handshaker->loop->clock);
    char text[PEER_TEXT_BYTES];
    char host[PEER_HOST_BYTES];
    unsigned left_out;

    peer_host(handshake->peer, host);
    if (!logged_cause_is_due(str_hash(str_of(host)) * 31 + str_hash(reason), 0, now_us / 1000000, &left_out))
        return;
    peer_text(handshake->peer, text);
    LOG_WARN("conn.handshake", "peer=%s reason=\"%.*s\" left_out=%u", text, STR_FORMAT(reason), left_out);
}

static void finish(struct handshake *handshake, bool ready)
{
    event_del(&handshake->event);
    list_remove(&handshake->link);
    handshake->handshaker->all->open--;
    handshake->done(handshake, ready);
}

static void fail(struct handshake *handshake, struct str reason)
{
    log_handshake_failure(handshake->handshaker, handshake, reason);
    finish(handshake, false);
}

static void continue_handshake(evutil_socket_t fd, short what, void *arg);

static void wait_for_peer(struct handshake *handshake, enum transport_wait wait)
{
    event_assign(&handshake->event, handshake->handshaker->loop->base, handshake->transport->fd,
                 wait == TRANSPORT_WAITS_TO_SEND ? EV_WRITE : EV_READ, continue_handshake, handshake);
    event_add(&handshake->event, NULL);
}

/* Clients give up in a long queue. Answering those would delay the others until they give up too. */
static bool peer_has_left_queue(const struct handshake *handshake)
{
    struct pollfd peer = {.fd = handshake->transport->fd, .events = POLLRDHUP};

    return handshake->answered_us < 0 && handshake->handshaker->all->open > BUSY_HANDSHAKES &&
           poll(&peer, 1, 0) == 1;
}

/* Later steps do not count, or a peer could keep its place by sending single bytes. */
static void note_first_answer(struct handshake *handshake)
{
    if (handshake->answered_us >= 0)
        return;
    handshake->answered_us = clock_monotonic_us(handshake->handshaker->loop->clock);
    if (handshake->on_answer != NULL)
        handshake->on_answer(handshake, handshake->answered_us);
}

static void continue_handshake(evutil_socket_t fd, short what, void *arg)
{
    struct handshake *handshake = arg;
    enum transport_wait wait = TRANSPORT_WAITS_TO_RECEIVE;
    struct buf reason;

    (void)fd;
    (void)what;
    if (peer_has_left_queue(handshake)) {
        fail(handshake, STR_LITERAL("the client has closed the connection during the handshake"));
        return;
    }
    note_first_answer(handshake);
    buf_init(&reason, REASON_BYTES_MAX);
    if (transport_handshake(handshake->transport, &wait, &reason) == 0)
        finish(handshake, true);
    else if (errno == EAGAIN || errno == EINTR)
        wait_for_peer(handshake, wait);
    else
        fail(handshake, buf_view(&reason));
    buf_free(&reason);
    sched_yield(); /* with a lower priority alone, a loop would wait until this time slice ends */
}

/* Returns true if the socket has no unread bytes, so the delay is the peer's. A busy thread answers late, and
 * would waste all its work if the peers then had no time left to reply. */
static bool peer_is_silent(const struct handshake *handshake, int64_t now_us)
{
    int readable = 0;

    if (handshake->answered_us >= 0 && now_us - handshake->answered_us <= REPLY_MS_MAX * 1000)
        return false;
    return ioctl(handshake->transport->fd, FIONREAD, &readable) == 0 && readable == 0;
}

static void check_peers(struct loop_timer *timer)
{
    struct handshaker *handshaker = CONTAINER_OF(timer, struct handshaker, check_timer);
    int64_t now_us = clock_monotonic_us(handshaker->loop->clock);
    bool crowded = handshakes_are_full(handshaker->all);

    LIST_FOR_EACH (link, &handshaker->open) {
        struct handshake *handshake = CONTAINER_OF(link, struct handshake, link);
        int64_t taken_us = now_us - handshake->begun_us;

        if (taken_us > handshaker->all->peer_us_max)
            fail(handshake, STR_LITERAL("the TLS handshake timed out"));
        else if (!crowded || taken_us <= SILENCE_MS_MAX * 1000)
            break;
        else if (peer_is_silent(handshake, now_us))
            fail(handshake,
                 STR_LITERAL("too many TLS handshakes are in progress, and this peer has stopped sending"));
    }
    if (!list_is_empty(&handshaker->open))
        loop_timer_start(handshaker->loop, timer, CHECK_MS);
}

static void begin(struct mail *mail)
{
    struct handshake *handshake = CONTAINER_OF(mail, struct handshake, mail);
    struct handshaker *handshaker = handshake->handshaker;

    if (handshake->prepare != NULL)
        handshake->prepare(handshake);
    handshake->begun_us = clock_monotonic_us(handshaker->loop->clock);
    handshake->answered_us = -1;
    list_push_back(&handshaker->open, &handshake->link);
    wait_for_peer(handshake, TRANSPORT_WAITS_TO_RECEIVE); /* the client sends first */
    if (handshaker->loop->stopping)
        finish(handshake, false);
    else if (handshaker->check_timer.node.index == HEAP_NOWHERE)
        loop_timer_start(handshaker->loop, &handshaker->check_timer, CHECK_MS);
}

/* Names the thread and lowers its priority. On Linux, priorities are per thread. */
static void lower_handshaker_priority(struct mail *mail)
{
    struct handshaker *handshaker = CONTAINER_OF(mail, struct handshaker, start_mail);
    char name[16];

    if (handshaker->loop->stopping)
        return; /* the mail is then delivered on another thread */
    snprintf(name, sizeof name, "handshake-%u", loop_index(handshaker->loop) % 1000);
    pthread_setname_np(pthread_self(), name);
    setpriority(PRIO_PROCESS, 0, getpriority(PRIO_PROCESS, 0) + NICENESS);
    time_slice_set_short(false);
}

static enum pst_status start_handshaker(struct handshaker *handshaker, unsigned index,
                                        const struct clock *clock)
{
    enum pst_status status = loop_new(index, clock, &handshaker->loop);

    if (status != PST_OK)
        return status;
    list_init(&handshaker->open);
    loop_timer_init(&handshaker->check_timer, check_peers);
    handshaker->start_mail.deliver = lower_handshaker_priority;
    status = loop_start(handshaker->loop);
    if (status == PST_OK)
        loop_post(handshaker->loop, &handshaker->start_mail);
    return status;
}

enum pst_status handshakes_new(const struct clock *clock, unsigned thread_count, int64_t peer_ms_max,
                               struct handshakes **ret)
{
    struct handshakes *handshakes = calloc(1, sizeof *handshakes + thread_count * sizeof handshakes->at[0]);
    enum pst_status status = handshakes == NULL ? PST_NOMEM : PST_OK;

    if (handshakes == NULL)
        return status;
    handshakes->peer_us_max = 1000 * (peer_ms_max < PEER_MS_MAX ? peer_ms_max : PEER_MS_MAX);
    while (handshakes->count < thread_count && status == PST_OK) {
        struct handshaker *handshaker = &handshakes->at[handshakes->count];

        handshaker->all = handshakes;
        status = start_handshaker(handshaker, handshakes->count++, clock);
    }
    if (status != PST_OK) {
        handshakes_stop(handshakes);
        handshakes_free(handshakes);
        return status;
    }
    *ret = handshakes;
    return PST_OK;
}

bool handshakes_are_full(const struct handshakes *handshakes)
{
    return handshakes->open >= HANDSHAKES_MAX;
}

void handshakes_begin(struct handshakes *handshakes, struct handshake *handshake)
{
    handshakes->open++;
    handshake->handshaker = &handshakes->at[handshakes->next++ % handshakes->count];
    handshake->mail.deliver = begin;
    loop_post(handshake->handshaker->loop, &handshake->mail);
}

void handshakes_stop(struct handshakes *handshakes)
{
    for (unsigned i = 0; handshakes != NULL && i < handshakes->count; i++) {
        struct handshaker *handshaker = &handshakes->at[i];

        if (handshaker->loop != NULL)
            loop_stop(handshaker->loop);
        while (handshaker->loop != NULL && !list_is_empty(&handshaker->open))
            finish(CONTAINER_OF(handshaker->open.next, struct handshake, link), false);
    }
}

void handshakes_free(struct handshakes *handshakes)
{
    for (unsigned i = 0; handshakes != NULL && i < handshakes->count; i++)
        loop_free(handshakes->at[i].loop);
    free(handshakes);
}
