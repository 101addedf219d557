/* Frames sent to a broker with SASL, an authorizer and quotas, before and after authentication.
 *
 * Input: one byte, then parts, each a frame without its length. The byte selects the user who
 * authenticates first: 0 none, 1 bob (no permissions), 2 alice (may read and write "topic" and use any
 * group or transactional id, within quotas), 3 a super user. */
#include "broker/broker_internal.h"
#include "broker/core/net/listener.h"
#include "common/bug.h"
#include "common/os/logger.h"
#include "protocol/acl.h"
#include "protocol/api.h"
#include "tests/fuzz/fuzz.h"
#include "tests/harness/c/talk.h"
#include "tests/harness/c/temp_dir.h"

#include "msg/alter_client_quotas.h"
#include "msg/alter_user_scram_credentials.h"
#include "msg/create_acls.h"
#include "msg/sasl_authenticate.h"
#include "msg/sasl_handshake.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define INPUTS_PER_BROKER 200u
#define TOKEN_WAIT_MS     50

enum user { NOBODY, BOB, ALICE, ADMIN, USER_COUNT };

static const char *const settings[][2] = {
    {"listeners", "SASL_PLAINTEXT://127.0.0.1:0"},
    {"sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER"},
    {"listener.name.sasl_plaintext.plain.sasl.jaas.config",
     "org.apache.kafka.common.security.plain.PlainLoginModule required user_bob=\"b\" user_alice=\"a\" "
     "user_admin=\"x\";"},
    {"listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config",
     "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"},
    {"listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class",
     "org.apache.kafka.common.security.oauthbearer.internals.unsecured."
     "OAuthBearerUnsecuredValidatorCallbackHandler"},
    {"connections.max.reauth.ms", "3600000"},
    {"connection.failed.authentication.delay.ms", "0"},
    {"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
    {"super.users", "User:admin"},
    {"penstock.http.listener", ""},
    {"num.network.threads", "1"},
    {"num.io.threads", "2"},
    {"offsets.topic.num.partitions", "1"},
    {"transaction.state.log.num.partitions", "1"},
    {"group.initial.rebalance.delay.ms", "0"},
};

static struct broker *broker;
static struct broker_options options;
static char *root;
static unsigned inputs;

static struct talk connect_as(enum user user)
{
    const struct str tokens[USER_COUNT] = {[BOB] = STR_LITERAL("\0bob\0b"),
                                           [ALICE] = STR_LITERAL("\0alice\0a"),
                                           [ADMIN] = STR_LITERAL("\0admin\0x")};
    struct sasl_handshake_request handshake = {.mechanism = STR_LITERAL("PLAIN")};
    struct sasl_authenticate_request login = {.auth_bytes = tokens[user]};
    struct talk talk = talk_open(listener_port(broker->network.listeners[0]));

    if (user != NOBODY) {
        talk_round_trip(&talk, API_SASL_HANDSHAKE, 1, &handshake);
        talk_round_trip(&talk, API_SASL_AUTHENTICATE, 1, &login);
    }
    return talk;
}

static void allow_alice(struct talk *talk, enum acl_resource resource, const char *name,
                        enum acl_operation operation)
{
    struct create_acls_request_acl_creation creation = {.resource_type = (int8_t)resource,
                                                        .resource_name = str_of(name),
                                                        .resource_pattern_type = ACL_LITERAL,
                                                        .principal = STR_LITERAL("User:alice"),
                                                        .host = STR_LITERAL("*"),
                                                        .operation = (int8_t)operation,
                                                        .permission_type = ACL_ALLOW};
    struct create_acls_request request = {.creations = &creation, .creations_count = 1};

    talk_round_trip(talk, API_CREATE_ACLS, 1, &request);
}

/* Sets quotas low enough that some inputs are throttled. */
static void limit_alice(struct talk *talk)
{
    struct alter_client_quotas_request_entity_data alice = {STR_LITERAL("user"), STR_LITERAL("alice")};
    struct alter_client_quotas_request_op_data quotas[] = {
        {.key = STR_LITERAL("producer_byte_rate"), .value = 2000},
        {.key = STR_LITERAL("consumer_byte_rate"), .value = 2000},
        {.key = STR_LITERAL("request_percentage"), .value = 50},
        {.key = STR_LITERAL("controller_mutation_rate"), .value = 1}};
    struct alter_client_quotas_request_entry_data entry = {
        .entity = &alice, .entity_count = 1, .ops = quotas, .ops_count = 4};
    struct alter_client_quotas_request request = {.entries = &entry, .entries_count = 1};

    talk_round_trip(talk, API_ALTER_CLIENT_QUOTAS, 0, &request);
}

static void give_alice_a_scram_password(struct talk *talk)
{
    static const uint8_t salted[32];
    struct alter_user_scram_credentials_request_scram_credential_upsertion credential = {
        .name = STR_LITERAL("alice"),
        .mechanism = 1,
        .iterations = 4096,
        .salt = STR_LITERAL("salt"),
        .salted_password = str_of_bytes(salted, sizeof salted)};
    struct alter_user_scram_credentials_request request = {.upsertions = &credential, .upsertions_count = 1};

    talk_round_trip(talk, API_ALTER_USER_SCRAM_CREDENTIALS, 0, &request);
}

static void start(void)
{
    struct buf messages;
    struct talk talk;

    root = fuzz_temp_dir();
    buf_init(&messages, 4096);
    if (options.listeners == NULL)
        logger_set_fd(open("/dev/null", O_WRONLY | O_CLOEXEC));
    else
        options_free(&options);
    BUG_ON(options_init(&options) != PST_OK);
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++)
        BUG_ON(options_set(&options, settings[i][0], settings[i][1], "fuzz", &messages) != PST_OK);
    BUG_ON(options_set(&options, "log.dirs", root, "fuzz", &messages) != PST_OK);
    BUG_ON(broker_start(&options, &broker, &messages) != PST_OK);
    buf_free(&messages);
    talk = connect_as(ADMIN);
    talk_create_topic(&talk);
    allow_alice(&talk, ACL_TOPIC, "topic", ACL_READ);
    allow_alice(&talk, ACL_TOPIC, "topic", ACL_WRITE);
    allow_alice(&talk, ACL_TOPIC, "new", ACL_CREATE);
    allow_alice(&talk, ACL_GROUP, "*", ACL_READ);
    allow_alice(&talk, ACL_TXN_ID, "*", ACL_WRITE);
    limit_alice(&talk);
    give_alice_a_scram_password(&talk);
    close(talk.fd);
    inputs = 0;
}

static void stop(void)
{
    BUG_ON(broker_stop(broker) != PST_OK);
    broker = NULL;
    temp_dir_remove(root);
}

/* After SaslHandshake 0 both sides send tokens without a header. */
static bool has_bare_tokens(const struct talk *talk)
{
    for (unsigned i = 0; i < talk->sent_count; i++) {
        if (talk->sent[i].key == API_SASL_HANDSHAKE && talk->sent[i].version == 0)
            return true;
    }
    return false;
}

static void skip_responses(const struct talk *talk)
{
    struct pollfd polled = {.fd = talk->fd, .events = POLLIN};
    uint8_t bytes[4096];

    while (poll(&polled, 1, TOKEN_WAIT_MS) > 0 && recv(talk->fd, bytes, sizeof bytes, 0) > 0)
        continue;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader_of(data, size);
    enum user user = (enum user)(wire_read_u8(&reader) % USER_COUNT);
    struct talk talk;
    struct str frame;

    if (broker == NULL)
        start();
    talk = connect_as(user);
    while (talk.sent_count < TALK_FRAMES_MAX && fuzz_next_part(&reader, &frame) &&
           talk_send_frame(&talk, frame))
        continue;
    if (has_bare_tokens(&talk))
        skip_responses(&talk);
    else
        talk_take_responses(&talk);
    close(talk.fd);
    broker_tick(broker);
    if (++inputs >= INPUTS_PER_BROKER || (user != BOB && talk_changes_much(&talk)))
        stop();
    return 0;
}
