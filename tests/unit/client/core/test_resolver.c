/* Clients with host names that resolve slowly or not at all.  The test replaces getaddrinfo. */
#include "client/include/penstock/penstock.h"

#include <netdb.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static sem_t begun; /* lookups of "slow" */
static sem_t may_end;

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **result)
{
    (void)service;
    (void)result;
    if (strcmp(name, "slow") == 0 && (hints->ai_flags & AI_NUMERICHOST) == 0) {
        sem_post(&begun);
        sem_wait(&may_end);
    }
    return EAI_NONAME;
}

static struct pst_client *client_of(const char *addresses)
{
    struct pst_config *config = pst_config_new();
    struct pst_client *client = NULL;

    assert_int_equal(pst_config_set(config, "bootstrap.servers", addresses, NULL), 0);
    assert_int_equal(pst_config_set(config, "request.timeout.ms", "10", NULL), 0);
    assert_int_equal(pst_client_new(config, &client, NULL), 0);
    pst_config_free(config);
    return client;
}

/* Sends requests until the client reports this connection error. */
static void await_error(struct pst_client *client, const char *words)
{
    const struct pst_api_versions *versions;
    struct pst_error error = {0};

    while (pst_client_trouble(client, &error) == 0 || strstr(error.text, words) == NULL)
        assert_int_not_equal(pst_api_versions(client, -1, 5, &versions, &error), 0);
}

static void a_client_ends_while_a_name_is_looked_up(void **state)
{
    struct pst_client *client = client_of("slow:1");
    const struct pst_api_versions *versions;

    (void)state;
    await_error(client, "slow:1: its name is not resolved yet");
    sem_wait(&begun);
    assert_int_equal(pst_api_versions(client, -1, 300, &versions, NULL), PST_ERR_TIMED_OUT);
    assert_int_equal(sem_trywait(&begun), -1); /* further attempts wait for the same lookup */
    pst_client_free(client);                   /* returns although the lookup is still blocked */
}

static void a_slow_name_does_not_hold_up_the_others(void **state)
{
    struct pst_client *client = client_of("slow:1,missing:2");

    (void)state;
    await_error(client, "missing:2: ");
    sem_wait(&begun); /* the lookup has started and is still blocked */
    pst_client_free(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_ends_while_a_name_is_looked_up),
        cmocka_unit_test(a_slow_name_does_not_hold_up_the_others),
    };

    sem_init(&begun, 0, 0);
    sem_init(&may_end, 0, 0);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
