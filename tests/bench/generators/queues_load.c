/* queues_load BROKER GROUP TOPIC RECORDS MEMBERS ROOM FAIL_EVERY
 *
 * Joins a share group with this many members, each with its own thread and connections. After a line on
 * standard input they accept RECORDS records, ROOM at a time. Unless FAIL_EVERY is 0, they always release the
 * offsets that are multiples of it. Prints the seconds until the broker has confirmed the last one. */
#include <penstock/penstock.h>

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define MEMBERS_MAX 200
#define ROOM_MAX    500 /* Java's max.poll.records */

static struct pst_share_consumer *members[MEMBERS_MAX];
static _Atomic long records_left;
static long member_count;
static size_t room;
static long fail_every;

static void require_success(pst_err_t code, const struct pst_error *error)
{
    if (code == 0)
        return;
    fprintf(stderr, "%s\n", error->text);
    exit(1);
}

static void *accept_records(void *consumer)
{
    struct pst_share_message messages[ROOM_MAX];
    struct pst_error error;
    size_t count;

    while (records_left > 0) {
        pst_err_t code = pst_share_poll(consumer, 60000, messages, room, &count, &error);
        long accepted = 0;

        if (code == PST_ERR_WOKEN_UP)
            break;
        require_success(code, &error);
        for (size_t i = 0; i < count; i++) {
            bool fails = fail_every > 0 && messages[i].record.offset % fail_every == 0;

            require_success(pst_share_acknowledge(consumer, &messages[i],
                                                  fails ? PST_ACK_RELEASE : PST_ACK_ACCEPT, &error),
                            &error);
            accepted += !fails;
        }
        if ((records_left -= accepted) <= 0)
            for (long i = 0; i < member_count; i++)
                pst_share_wakeup(members[i]);
    }
    require_success(pst_share_commit(consumer, 60000, &error), &error);
    return NULL;
}

static double monotonic_seconds(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

int main(int argc, char **argv)
{
    struct pst_config *config = pst_config_new();
    pthread_t threads[MEMBERS_MAX];
    struct pst_error error;
    double began;

    if (argc != 8)
        return 2;
    member_count = strtol(argv[5], NULL, 10);
    room = strtoul(argv[6], NULL, 10);
    fail_every = strtol(argv[7], NULL, 10);
    if (member_count < 1 || member_count > MEMBERS_MAX || room > ROOM_MAX)
        return 2;
    records_left = strtol(argv[4], NULL, 10);
    require_success(pst_config_set(config, "bootstrap.servers", argv[1], &error), &error);
    require_success(pst_config_set(config, "group.id", argv[2], &error), &error);
    /* Kafka confirms a member's last acknowledgement only when the fetch that carries it has timed out. */
    require_success(pst_config_set(config, "fetch.max.wait.ms", "20", &error), &error);
    for (long i = 0; i < member_count; i++) {
        struct pst_client *client;

        require_success(pst_client_new(config, &client, &error), &error);
        require_success(pst_share_consumer_new(client, &members[i], &error), &error);
        require_success(pst_share_subscribe(members[i], (const char *const *)&argv[3], 1, &error), &error);
    }
    if (getchar() == EOF)
        return 1;
    began = monotonic_seconds();
    for (long i = 0; i < member_count; i++)
        if (pthread_create(&threads[i], NULL, accept_records, members[i]) != 0)
            return 1;
    for (long i = 0; i < member_count; i++)
        pthread_join(threads[i], NULL);
    printf("%f\n", monotonic_seconds() - began);
    fflush(stdout);
    getchar(); /* the members leave after the measurement */
    for (long i = 0; i < member_count; i++)
        pst_share_consumer_free(members[i]);
    return 0;
}
