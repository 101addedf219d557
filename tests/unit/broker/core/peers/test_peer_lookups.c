/* Requests to a node whose name cannot be resolved.  The test replaces getaddrinfo. */
#include "broker/core/peers/peers.h"
#include "msg/allocate_producer_ids.h"
#include "protocol/api.h"
#include "protocol/link/resolver.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static sem_t never;

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result)
{
    (void)service;
    (void)result;
    if (strcmp(name, "slow") == 0 && (hints->ai_flags & AI_NUMERICHOST) == 0)
        sem_wait(&never);
    return EAI_NONAME;
}

struct inquiry {
    struct peer_request request;
    sem_t ended;
    char text[512];
};

static void note_inquiry(struct peer_request *request, link_err_t error, const char *text,
                         const void *response)
{
    struct inquiry *inquiry = CONTAINER_OF(request, struct inquiry, request);

    (void)error;
    (void)response;
    snprintf(inquiry->text, sizeof inquiry->text, "%s", text);
    sem_post(&inquiry->ended);
}

/* On a loaded machine, a request can expire before its connection is opened, so the timeout grows. */
static void assert_lookup_is_named(const char *host, const char *words)
{
    struct broker_options options;
    struct peers_settings settings = {.clock = &real_clock, .options = &options};
    struct allocate_producer_ids_request body = {0};
    struct inquiry inquiry = {0};
    struct buf messages;
    struct peers *peers;

    buf_init(&messages, 10000);
    assert_int_equal(options_init(&options), PST_OK);
    assert_int_equal(peers_start(&settings, &peers, &messages), PST_OK);
    sem_init(&inquiry.ended, 0, 0);
    peers_set_broker(peers, 7, host, 1);
    for (int64_t ms = 20; ms < 3000 && strstr(inquiry.text, words) == NULL; ms *= 2) {
        inquiry.request = (struct peer_request){.api_key = API_ALLOCATE_PRODUCER_IDS,
                                                .body = &body,
                                                .timeout_ms = ms,
                                                .on_response = note_inquiry};
        peers_send(peers, 7, &inquiry.request);
        sem_wait(&inquiry.ended);
    }
    peers_stop(peers);
    peers_free(peers);
    options_free(&options);
    buf_free(&messages);
    assert_non_null(strstr(inquiry.text, words));
}

static void a_request_that_expires_during_the_lookup_names_it(void **state)
{
    (void)state;
    assert_lookup_is_named("slow", RESOLVER_LOOKUP_TEXT);
}

static void a_failed_lookup_is_named(void **state)
{
    (void)state;
    assert_lookup_is_named("missing", RESOLVER_LOOKUP_TEXT ": ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_that_expires_during_the_lookup_names_it),
        cmocka_unit_test(a_failed_lookup_is_named),
    };

    sem_init(&never, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
