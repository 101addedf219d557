#include "common/os/mailbox.h"

#include "common/list.h"
#include "common/os/mail_batch.h"

#include <pthread.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <unistd.h>

#include <cmocka.h>

#define SENDERS          4
#define PATIENCE_MS      30000
#define MAILS_PER_SENDER 5000

struct test_mail {
    struct mail mail;
    unsigned sender;
    unsigned number;
};

struct sender {
    struct mailbox *box;
    struct test_mail mails[MAILS_PER_SENDER];
};

static struct sender senders[SENDERS];
static unsigned received[SENDERS];

static void receive(struct mail *mail)
{
    struct test_mail *test = CONTAINER_OF(mail, struct test_mail, mail);

    assert_int_equal(test->number, received[test->sender]);
    received[test->sender]++;
}

static void *send_all(void *arg)
{
    struct sender *sender = arg;

    for (unsigned i = 0; i < MAILS_PER_SENDER; i++) {
        sender->mails[i] = (struct test_mail){{.deliver = receive}, (unsigned)(sender - senders), i};
        mailbox_post(sender->box, &sender->mails[i].mail);
    }
    return NULL;
}

static void every_mail_of_every_sender_arrives_once_and_in_order(void **state)
{
    pthread_t threads[SENDERS];
    struct mailbox *box;
    unsigned total = 0;

    (void)state;
    assert_int_equal(mailbox_new(&box), PST_OK);
    for (unsigned i = 0; i < SENDERS; i++) {
        senders[i].box = box;
        assert_int_equal(pthread_create(&threads[i], NULL, send_all, &senders[i]), 0);
    }
    while (total < SENDERS * MAILS_PER_SENDER) { /* a lost wake-up would end in the timeout */
        assert_true(mailbox_wait(box, 10000));
        total += mailbox_deliver(box);
    }
    for (unsigned i = 0; i < SENDERS; i++) {
        pthread_join(threads[i], NULL);
        assert_int_equal(received[i], MAILS_PER_SENDER);
    }
    assert_int_equal(mailbox_deliver(box), 0);
    mailbox_free(box, NULL);
}

/* Each sender waits for the delivery of its mail. So the mailbox is often empty, and no later mail can make
 * up for a lost wake-up. */
struct waiting_sender {
    struct mail mail;
    struct mailbox *box;
    sem_t delivered;
    pthread_t thread;
};

static void confirm(struct mail *mail)
{
    sem_post(&CONTAINER_OF(mail, struct waiting_sender, mail)->delivered);
}

static void *send_one_at_a_time(void *arg)
{
    struct waiting_sender *sender = arg;

    for (unsigned i = 0; i < MAILS_PER_SENDER; i++) {
        struct mail_batch batch;

        mail_batch_begin(&batch);
        (i % 2 == 0 ? mailbox_post : mail_batch_post)(sender->box, &sender->mail);
        mail_batch_end(&batch);
        while (sem_wait(&sender->delivered) != 0)
            continue;
    }
    return NULL;
}

/* Waits in `poller`, or in mailbox_wait if that is -1. */
static void serve_waiting_senders(struct mailbox *box, int poller, unsigned count)
{
    static struct waiting_sender waiting[SENDERS];
    struct epoll_event event;

    for (unsigned i = 0; i < count; i++) {
        waiting[i] = (struct waiting_sender){.mail = {.deliver = confirm}, .box = box};
        sem_init(&waiting[i].delivered, 0, 0);
        assert_int_equal(pthread_create(&waiting[i].thread, NULL, send_one_at_a_time, &waiting[i]), 0);
    }
    for (unsigned total = 0; total < count * MAILS_PER_SENDER; total += mailbox_deliver(box))
        assert_true(poller < 0 ? mailbox_wait(box, PATIENCE_MS)
                               : epoll_wait(poller, &event, 1, PATIENCE_MS) != 0);
    for (unsigned i = 0; i < count; i++) {
        pthread_join(waiting[i].thread, NULL);
        sem_destroy(&waiting[i].delivered);
    }
}

static void a_waiting_receiver_misses_no_wake_up(void **state)
{
    struct mailbox *box;

    (void)state;
    assert_int_equal(mailbox_new(&box), PST_OK);
    serve_waiting_senders(box, -1, 1);
    serve_waiting_senders(box, -1, SENDERS);
    assert_false(mailbox_wait(box, 1));
    mailbox_free(box, NULL);
}

static void a_receiver_in_epoll_misses_no_wake_up(void **state)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};
    int poller = epoll_create1(EPOLL_CLOEXEC);
    struct mailbox *box;

    (void)state;
    assert_int_equal(mailbox_new_with_fd(&box), PST_OK);
    assert_int_equal(epoll_ctl(poller, EPOLL_CTL_ADD, mailbox_fd(box), &event), 0);
    serve_waiting_senders(box, poller, 1);
    serve_waiting_senders(box, poller, SENDERS);
    (void)epoll_wait(poller, &event, 1, 0); /* the last mail may have been delivered before its wake-up */
    assert_int_equal(epoll_wait(poller, &event, 1, 0), 0);
    close(poller);
    mailbox_free(box, NULL);
}

static void an_empty_box_is_not_readable(void **state)
{
    struct mailbox *box;
    struct mail mail;

    (void)state;
    assert_int_equal(mailbox_new(&box), PST_OK);
    assert_false(mailbox_wait(box, 0));
    mailbox_post(box, &mail);
    assert_true(mailbox_wait(box, 0));
    mailbox_free(box, NULL); /* drops the mail */
}

static struct mailbox *box_of_reposter;
static unsigned reposts;

static void post_again(struct mail *mail)
{
    if (++reposts < 3)
        mailbox_post(box_of_reposter, mail);
}

static void mail_posted_while_delivering_waits_for_the_next_time_and_wakes(void **state)
{
    struct mail mail = {.deliver = post_again};

    (void)state;
    assert_int_equal(mailbox_new(&box_of_reposter), PST_OK);
    mailbox_post(box_of_reposter, &mail);
    for (unsigned i = 1; i <= 3; i++) {
        assert_true(mailbox_wait(box_of_reposter, 0));
        assert_int_equal(mailbox_deliver(box_of_reposter), 1);
        assert_int_equal(reposts, i);
    }
    assert_false(mailbox_wait(box_of_reposter, 0));
    mailbox_free(box_of_reposter, NULL);
}

static void a_batch_wakes_each_receiver_once_and_delays_no_other_mail(void **state)
{
    enum { BOXES = MAIL_BATCH_BOXES + 1, MAILS = 3 };
    struct test_mail mails[BOXES][MAILS], other = {.mail = {.deliver = receive}, .sender = 1};
    struct mailbox *boxes[BOXES];
    struct mail_batch batch;

    (void)state;
    for (unsigned b = 0; b < BOXES; b++)
        assert_int_equal(mailbox_new_with_fd(&boxes[b]), PST_OK);
    mail_batch_begin(&batch);
    for (unsigned i = 0; i < MAILS; i++) {
        for (unsigned b = 0; b < BOXES; b++) {
            mails[b][i] = (struct test_mail){.mail = {.deliver = receive}, .number = i};
            mail_batch_post(boxes[b], &mails[b][i].mail);
        }
    }
    received[1] = 0;
    mailbox_post(boxes[0], &other.mail);
    assert_int_equal(mailbox_deliver(boxes[0]), 1);
    mail_batch_end(&batch);
    for (unsigned b = 0; b < BOXES; b++) {
        uint64_t wake_ups;

        assert_int_equal(read(mailbox_fd(boxes[b]), &wake_ups, sizeof wake_ups), sizeof wake_ups);
        assert_int_equal(wake_ups, b == 0 ? 2 : 1);
        received[0] = 0;
        assert_int_equal(mailbox_deliver(boxes[b]), MAILS);
        mailbox_free(boxes[b], NULL);
    }
}

static unsigned discarded;

static void discard(struct mail *mail)
{
    (void)mail;
    discarded++;
}

static void freeing_hands_undelivered_mail_to_discard(void **state)
{
    struct mail mails[3];
    struct mailbox *box;

    (void)state;
    assert_int_equal(mailbox_new(&box), PST_OK);
    for (unsigned i = 0; i < 3; i++)
        mailbox_post(box, &mails[i]);
    mailbox_free(box, discard);
    assert_int_equal(discarded, 3);
    mailbox_free(NULL, discard);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_mail_of_every_sender_arrives_once_and_in_order),
        cmocka_unit_test(a_waiting_receiver_misses_no_wake_up),
        cmocka_unit_test(a_receiver_in_epoll_misses_no_wake_up),
        cmocka_unit_test(an_empty_box_is_not_readable),
        cmocka_unit_test(mail_posted_while_delivering_waits_for_the_next_time_and_wakes),
        cmocka_unit_test(a_batch_wakes_each_receiver_once_and_delays_no_other_mail),
        cmocka_unit_test(freeing_hands_undelivered_mail_to_discard),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
