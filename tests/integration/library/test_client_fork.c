/* libpenstock in a process that was forked after a client was created. */
#include "common/os/clock.h"
#include "tests/harness/c/stage.h"

#include <dlfcn.h>
#include <netdb.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHILD_SECONDS 120

static int open_stage(void **state)
{
    return stage_open(state, (const char *const[]){"group.initial.rebalance.delay.ms=0", NULL});
}

/* An assertion for the child, which cannot use cmocka. */
static void expect(pst_err_t code, pst_err_t wanted, const char *what)
{
    if (code == wanted)
        return;
    fprintf(stderr, "%s: %s\n", what, pst_err_name(code));
    _exit(1);
}

#define REFUSED(call) expect(call, PST_ERR_CLOSED, #call)

struct inherited {
    struct pst_client *client;
    struct pst_producer *producer;
    struct pst_consumer *consumer;
    const char *topic;
};

static void use(const struct inherited *it)
{
    struct pst_record record = PST_RECORD_INIT;
    struct pst_assignment assignment = {it->topic, 0, PST_OFFSET_BEGINNING};
    const struct pst_membership *membership;
    const struct pst_cluster *cluster;
    struct pst_producer *producer;
    struct pst_consumer *consumer;
    struct pst_message message;
    int64_t low, high;

    record.topic = it->topic;
    REFUSED(pst_client_trouble(it->client, NULL));
    REFUSED(pst_describe_cluster(it->client, 1000, &cluster, NULL));
    REFUSED(pst_watermarks(it->client, it->topic, 0, 1000, &low, &high, NULL));
    REFUSED(pst_producer_new(it->client, NULL, NULL, &producer, NULL));
    REFUSED(pst_consumer_new(it->client, &consumer, NULL));
    REFUSED(pst_transaction_begin(it->producer, NULL));
    REFUSED(pst_produce(it->producer, &record, NULL, NULL));
    REFUSED(pst_produce_wait(it->producer, &record, NULL, NULL, NULL));
    REFUSED(pst_producer_flush(it->producer, 1000, NULL));
    REFUSED(pst_transaction_commit(it->producer, 1000, NULL));
    REFUSED(pst_consumer_poll(it->consumer, 1000, &message, NULL));
    REFUSED(pst_consumer_commit(it->consumer, NULL, 0, 1000, NULL));
    REFUSED(pst_consumer_membership(it->consumer, &membership, NULL));
    REFUSED(pst_consumer_assign(it->consumer, &assignment, 1, NULL));
    REFUSED(pst_consumer_position(it->consumer, it->topic, 0, &low, NULL));
    REFUSED(pst_consumer_close(it->consumer, 1000, NULL));
}

static void a_forked_process_is_refused_what_its_parent_made_and_makes_its_own(void **state)
{
    struct inherited it;
    struct pst_error error;
    int status;
    pid_t child;

    it.client =
        client_open(*state, "group.id=g", "transactional.id=fork", "auto.offset.reset=earliest", NULL);
    it.topic = topic_make(it.client, 1, NULL);
    MUST(pst_producer_new(it.client, NULL, NULL, &it.producer, &error));
    MUST(pst_transactions_init(it.producer, STAGE_WAIT_MS, &error));
    MUST(pst_transaction_begin(it.producer, &error));
    put_values(it.producer, it.topic, 0, 0, 1, 20);
    MUST(pst_consumer_new(it.client, &it.consumer, &error));
    MUST(pst_consumer_subscribe(it.consumer, &it.topic, 1, NULL, NULL, &error));
    child = fork();
    if (child == 0) {
        alarm(CHILD_SECONDS); /* instead of hanging */
        use(&it);
        pst_consumer_free(it.consumer);
        pst_producer_free(it.producer);
        pst_client_free(it.client);
#ifndef __SANITIZE_THREAD__ /* ThreadSanitizer does not support threads after a fork */
        it.client = client_open(*state, NULL);
        expect(end_of(it.client, it.topic, 0) >= 0, true, "a client of its own");
        pst_client_free(it.client);
#endif
        _exit(0);
    }
    assert_true(child > 0);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 0);
    /* the parent is unaffected */
    MUST(pst_transaction_commit(it.producer, STAGE_WAIT_MS, &error));
    expect_values(it.consumer, 0, 1, 20, 0);
    MUST(pst_consumer_close(it.consumer, STAGE_WAIT_MS, &error));
    pst_consumer_free(it.consumer);
    pst_producer_free(it.producer);
    pst_client_free(it.client);
}

#define HELD_HOST "held.invalid"

static sem_t lookup_began, lookup_may_end;
static atomic_bool is_in_lookup, has_looked_up;

/* Replaces the C library's function.  The first lookup of HELD_HOST lasts until some time after
 * lookup_may_end. */
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **ret)
{
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);

    if (host == NULL || strcmp(host, HELD_HOST) != 0) {
        *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
        return real(host, port, hints, ret);
    }
    if ((hints->ai_flags & AI_NUMERICHOST) == 0 && !atomic_exchange(&has_looked_up, true)) {
        is_in_lookup = true;
        sem_post(&lookup_began);
        sem_wait(&lookup_may_end);
        usleep(200000); /* a fork that does not wait gets ahead */
        is_in_lookup = false;
    }
    return EAI_NONAME;
}

/* On a busy machine, even a lookup that does not hang may outlast the second for which a fork waits. */
static void fork_during_lookup(bool hangs)
{
    const struct pst_cluster *cluster;
    struct pst_config *config = pst_config_new();
    struct pst_client *client;
    struct pst_error error;
    int64_t began_us;
    int status;
    pid_t child;

    has_looked_up = false;
    MUST(pst_config_set(config, "bootstrap.servers", HELD_HOST ":1", &error));
    MUST(pst_client_new(config, &client, &error));
    while (sem_trywait(&lookup_began) != 0)
        assert_int_not_equal(pst_describe_cluster(client, 50, &cluster, NULL), 0);
    if (!hangs)
        sem_post(&lookup_may_end);
    alarm(CHILD_SECONDS);
    began_us = clock_monotonic_us(&real_clock);
    child = fork();
    if (child == 0)
        _exit(is_in_lookup && clock_monotonic_us(&real_clock) - began_us < 1000000);
    alarm(0);
    if (hangs)
        sem_post(&lookup_may_end);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    while (is_in_lookup)
        usleep(1000);
    pst_client_free(client);
    pst_config_free(config);
}

static void a_fork_waits_for_a_lookup(void **state)
{
    (void)state;
    fork_during_lookup(false);
}

static void a_lookup_that_hangs_does_not_prevent_a_fork(void **state)
{
    (void)state;
    fork_during_lookup(true);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_forked_process_is_refused_what_its_parent_made_and_makes_its_own),
        cmocka_unit_test(a_lookup_that_hangs_does_not_prevent_a_fork),
        cmocka_unit_test(a_fork_waits_for_a_lookup),
    };

    sem_init(&lookup_began, 0, 0);
    sem_init(&lookup_may_end, 0, 0);
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, open_stage, stage_close);
}
