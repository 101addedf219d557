/* library_load BROKER ACTION COUNT [WORD]...: does one row's work through the C library, and prints how many
 * items it has handled.  Exits with 1 after any error.  The actions are at the end of this file. */
#include <penstock/penstock.h>

#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAIT_MS      120000
#define STEP_RECORDS 100

static struct pst_config *config;
static struct pst_error error;
static char **words;
static size_t word_count;

static void must(pst_err_t code)
{
    if (code != PST_ERR_NONE)
        errx(1, "error %d: %s", (int)code, error.text);
}

static void *new_array(size_t count, size_t item_bytes)
{
    void *items = calloc(count, item_bytes);

    if (items == NULL)
        err(1, "calloc");
    return items;
}

static struct pst_client *new_client(void)
{
    struct pst_client *client;

    must(pst_client_new(config, &client, &error));
    return client;
}

static struct pst_producer *new_producer(bool is_transactional)
{
    struct pst_producer *producer;

    if (is_transactional)
        must(pst_config_set(config, "transactional.id", "loop", &error));
    must(pst_producer_new(new_client(), NULL, NULL, &producer, &error));
    if (is_transactional)
        must(pst_transactions_init(producer, WAIT_MS, &error));
    return producer;
}

static struct pst_consumer *new_consumer(void)
{
    struct pst_consumer *consumer;

    must(pst_config_set(config, "group.id", "loop", &error));
    must(pst_config_set(config, "enable.auto.commit", "false", &error));
    must(pst_consumer_new(new_client(), &consumer, &error));
    must(pst_consumer_assign(consumer, &(struct pst_assignment){"in", 0, 0}, 1, &error));
    return consumer;
}

/* The words are the topic, the value, and perhaps a header's name and value. */
static void send_record(struct pst_producer *producer)
{
    struct pst_record record = PST_RECORD_INIT;
    struct pst_header header;

    record.topic = words[0];
    record.value = words[1];
    record.value_bytes = strlen(words[1]);
    if (word_count == 4) {
        header = (struct pst_header){words[2], strlen(words[2]), words[3], strlen(words[3])};
        record.headers = &header;
        record.header_count = 1;
    }
    must(pst_produce(producer, &record, NULL, &error));
}

static size_t produce(size_t count)
{
    struct pst_producer *producer = new_producer(false);

    for (size_t i = 0; i < count; i++)
        send_record(producer);
    must(pst_producer_flush(producer, WAIT_MS, &error));
    return count;
}

static size_t transact(size_t count)
{
    struct pst_producer *producer = new_producer(true);

    for (size_t i = 0; i < count; i++) {
        must(pst_transaction_begin(producer, &error));
        send_record(producer);
        must(pst_transaction_commit(producer, WAIT_MS, &error));
    }
    return count;
}

static size_t commit(size_t count)
{
    struct pst_consumer *consumer = new_consumer();

    for (size_t i = 1; i <= count; i++)
        must(
            pst_consumer_commit(consumer, &(struct pst_commit){"in", 0, (int64_t)i, -1}, 1, WAIT_MS, &error));
    return count;
}

static size_t transform(size_t count)
{
    struct pst_consumer *consumer = new_consumer();
    struct pst_producer *producer = new_producer(true);
    struct pst_message message;

    for (size_t i = 0; i < count; i++) {
        must(pst_transaction_begin(producer, &error));
        for (int k = 0; k < STEP_RECORDS; k++) {
            must(pst_consumer_poll(consumer, WAIT_MS, &message, &error));
            send_record(producer);
        }
        must(pst_transaction_commit_consumed(producer, consumer, WAIT_MS, &error));
    }
    return count;
}

/* The words are the names. Each call has `count` of them. */
static size_t create_topics(size_t count)
{
    struct pst_new_topic *topics = new_array(word_count, sizeof *topics);
    struct pst_client *client = new_client();

    for (size_t i = 0; i < word_count; i++)
        topics[i] = (struct pst_new_topic){words[i], -1, -1};
    for (size_t i = 0; i < word_count; i += count)
        must(pst_create_topics(client, topics + i, count, false, WAIT_MS, &error));
    free(topics);
    return word_count;
}

static size_t delete_topics(size_t count)
{
    struct pst_topic_removal *topics = new_array(word_count, sizeof *topics);
    struct pst_client *client = new_client();

    for (size_t i = 0; i < word_count; i++)
        topics[i].name = words[i];
    for (size_t i = 0; i < word_count; i += count)
        must(pst_delete_topics(client, topics + i, count, WAIT_MS, &error));
    free(topics);
    return word_count;
}

static size_t change_users(size_t count, const char *password)
{
    struct pst_password_change *users = new_array(word_count, sizeof *users);
    struct pst_client *client = new_client();

    for (size_t i = 0; i < word_count; i++)
        users[i] = (struct pst_password_change){words[i], PST_SCRAM_SHA_256, PST_SCRAM_ITERATIONS, password};
    for (size_t i = 0; i < word_count; i += count)
        must((password != NULL ? pst_alter_users : pst_delete_passwords)(client, users + i, count, WAIT_MS,
                                                                         &error));
    free(users);
    return word_count;
}

static size_t create_users(size_t count)
{
    return change_users(count, "correct horse");
}

static size_t delete_users(size_t count)
{
    return change_users(count, NULL);
}

static struct pst_acl acl_for(const char *topic)
{
    return (struct pst_acl){PST_ACL_TOPIC, PST_ACL_LITERAL, topic,        "User:ann",
                            "*",           PST_ACL_READ,    PST_ACL_ALLOW};
}

static size_t create_acls(size_t count)
{
    struct pst_new_acl *acls = new_array(word_count, sizeof *acls);
    struct pst_client *client = new_client();

    for (size_t i = 0; i < word_count; i++)
        acls[i].acl = acl_for(words[i]);
    for (size_t i = 0; i < word_count; i += count)
        must(pst_create_acls(client, acls + i, count, WAIT_MS, &error));
    free(acls);
    return word_count;
}

static size_t delete_acls(size_t count)
{
    struct pst_acl *filters = new_array(word_count, sizeof *filters);
    struct pst_client *client = new_client();
    const struct pst_acl_deletions *deleted;

    for (size_t i = 0; i < word_count; i++)
        filters[i] = acl_for(words[i]);
    for (size_t i = 0; i < word_count; i += count)
        must(pst_delete_acls(client, filters + i, count, WAIT_MS, &deleted, &error));
    free(filters);
    return word_count;
}

static size_t list_topics(size_t count)
{
    const struct pst_topics *found;

    must(pst_describe_topics(new_client(), NULL, 0, WAIT_MS, &found, &error));
    count = 0;
    for (size_t i = 0; i < found->count; i++)
        count += !found->topics[i].internal;
    return count;
}

static size_t list_groups(size_t count)
{
    const struct pst_group_list *found;

    (void)count;
    must(pst_list_groups(new_client(), WAIT_MS, &found, &error));
    return found->count;
}

static const struct {
    const char *name;
    size_t (*run)(size_t count);
} actions[] = {
    {"produce", produce},           {"transact", transact},           {"commit", commit},
    {"transform", transform},       {"create-topics", create_topics}, {"delete-topics", delete_topics},
    {"create-users", create_users}, {"delete-users", delete_users},   {"create-acls", create_acls},
    {"delete-acls", delete_acls},   {"list-topics", list_topics},     {"list-groups", list_groups},
};

int main(int argc, char **argv)
{
    if (argc < 4)
        errx(2, "usage: library_load BROKER ACTION COUNT [WORD]...");
    words = argv + 4;
    word_count = (size_t)argc - 4;
    config = pst_config_new();
    must(pst_config_set(config, "bootstrap.servers", argv[1], &error));
    for (size_t i = 0; i < sizeof actions / sizeof actions[0]; i++)
        if (strcmp(actions[i].name, argv[2]) == 0)
            return printf("%zu\n", actions[i].run(strtoul(argv[3], NULL, 10))) < 0;
    errx(2, "unknown action %s", argv[2]);
}
