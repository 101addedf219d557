/* Rules across options: contradictions, listener protocols, and Kafka settings that must not be ignored. */
#include "broker/core/options/listeners.h"
#include "broker/core/reconfig/option_rules.h"
#include "broker/services.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define MESSAGES_BYTES_MAX 65536

/* Returns what a daemon with these lines in its file prints before it opens anything; "" if it would start
 * silently. */
static enum pst_status check(const char *lines, char *ret_output, size_t room)
{
    char path[] = "/tmp/penstock-options-XXXXXX";
    int fd = mkstemp(path);
    FILE *file = fdopen(fd, "w");
    struct broker_options options;
    struct buf messages;
    enum pst_status status;

    assert_non_null(file);
    assert_true(fputs(lines, file) >= 0 && fclose(file) == 0);
    buf_init(&messages, MESSAGES_BYTES_MAX);
    assert_int_equal(options_init(&options), PST_OK);
    status = options_load(&options, path, &messages);
    if (status == PST_OK)
        status = node_check_options(&options, &messages);
    snprintf(ret_output, room, "%.*s", STR_FORMAT(buf_view(&messages)));
    options_free(&options);
    buf_free(&messages);
    remove(path);
    return status;
}

struct row {
    const char *lines;
    const char *output; /* a substring of the output */
};

static void assert_all(const struct row *rows, size_t count, enum pst_status expected)
{
    char output[2000];

    for (size_t i = 0; i < count; i++) {
        enum pst_status status = check(rows[i].lines, output, sizeof output);

        if (status != expected || strstr(output, rows[i].output) == NULL ||
            (rows[i].output[0] == '\0' && output[0] != '\0'))
            fail_msg("%s\ngives %s: %s", rows[i].lines, pst_status_text(status), output);
    }
}

#define COUNT(rows) (sizeof(rows) / sizeof(rows)[0])

static void contradictions_are_refused(void **state)
{
    static const struct row refused[] = {
        {"group.consumer.session.timeout.ms=3000", "group.consumer.session.timeout.ms (3000)"},
        {"group.consumer.heartbeat.interval.ms=16000", "group.consumer.max.heartbeat.interval.ms (15000)"},
        {"group.consumer.heartbeat.interval.ms=45000\ngroup.consumer.max.heartbeat.interval.ms=50000",
         "must be below group.consumer.session.timeout.ms (45000)"},
        {"group.consumer.min.session.timeout.ms=50000\ngroup.consumer.max.session.timeout.ms=46000",
         "must not be above group.consumer.max.session.timeout.ms (46000)"},
        {"group.consumer.min.assignment.interval.ms=2000", "group.consumer.assignment.interval.ms (1000)"},
        {"group.min.session.timeout.ms=2000000", "group.max.session.timeout.ms (1800000)"},
        {"log.cleaner.min.compaction.lag.ms=10\nlog.cleaner.max.compaction.lag.ms=5",
         "log.cleaner.min.compaction.lag.ms (10) must not be above"},
        {"log.cleaner.threads=3\nlog.cleaner.dedupe.buffer.size=3000000", "at least 1048576 for each of"},
        {"log.dirs=/nowhere/a,/nowhere/b,/nowhere/a", "log.dirs: /nowhere/a is named twice"},
        {"log.dirs=/tmp,/tmp/", "log.dirs: /tmp is named twice"},
        {"log.dirs=/a,/b\ncordoned.log.dirs=/a,/c,/d",
         "present in log.dirs or log.dir. Missing entries : /c, /d"},
        {"log.dirs=/a,/b\ncordoned.log.dirs=*,/a", "it must not contain other values"},
        {"penstock.http.listener=ftp://:1", "penstock.http.listener: 'ftp://:1': expected one address"},
    };
    static const struct row taken[] = {
        {"log.cleaner.min.compaction.lag.ms=5\nlog.cleaner.max.compaction.lag.ms=5", ""},
        {"group.consumer.session.timeout.ms=6000\ngroup.consumer.min.session.timeout.ms=6000", ""},
        {"log.cleaner.threads=2\nlog.cleaner.dedupe.buffer.size=2097152", ""},
        {"log.dirs=/nowhere/a,/nowhere/b", ""},
        {"log.dirs=/a,/b\ncordoned.log.dirs= /b , /a ", ""},
        {"cordoned.log.dirs=*", ""},
    };

    (void)state;
    assert_all(refused, COUNT(refused), PST_INVALID);
    assert_all(taken, COUNT(taken), PST_OK);
}

static void the_protocol_map_sets_a_listeners_protocol(void **state)
{
#define SECURE "listeners=SECURE://127.0.0.1:0\nlistener.security.protocol.map="
    static const struct row refused[] = {
        {SECURE "SECURE:PLAINTEXT,SECURE:SASL_PLAINTEXT", "SECURE is mapped to two different protocols"},
        {SECURE "SECRUE:SASL_SSL", "SECURE has no security protocol"},
        {SECURE "SECURE", "listener.security.protocol.map=SECURE: 'SECURE' names no protocol"},
        {SECURE "SECURE:PLAINTEXT,OTHER:TLS",
         "map=SECURE:PLAINTEXT,OTHER:TLS: 'OTHER:TLS' names no protocol"},
    };
    static const struct row taken[] = {
        {SECURE "SECURE:PLAINTEXT", ""},
        {SECURE "OTHER:PLAINTEXT , secure : ssl", ""},
        {"listeners=PLAINTEXT://localhost:0\nlistener.security.protocol.map=PLAINTEXT:SSL", ""},
        {"listeners=INSIDE://localhost:0", ""},
        {"listeners=PLAINTEXT://localhost:9092\nadvertised.listeners=PLAINTEXT://other:9092\n"
         "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_SSL:SASL_SSL",
         ""},
    };

    (void)state;
    assert_all(refused, COUNT(refused), PST_INVALID);
    assert_all(taken, COUNT(taken), PST_OK);
}

static void addresses_that_nobody_can_use_are_refused(void **state)
{
    static const struct row refused[] = {
        {"listeners=127.0.0.1:9092", "listeners=127.0.0.1:9092: '127.0.0.1:9092': no listener name"},
        {"listeners=PLAINTEXT://:1,PLAINTEXT://:2", "two listeners have the same name"},
        {"listeners=A://my host:1", "an invalid character"},
        {"listeners=A://:1,B://127.0.0.1:1", "A and B have the same port 1"},
        {"listeners=A://127.0.0.1:1,B://127.0.0.1:1", "A and B have the same port 1"},
        {"listeners=A://0.0.0.0:1,B://127.0.0.1:1", "A and B have the same port 1"},
        {"listeners=CONTROLLER://:9093", "every listener is in controller.listener.names"},
        {"listeners=A://:1,B://:2\ncontroller.listener.names=b,A",
         "every listener is in controller.listener.names"},
        {"advertised.listeners=PLAINTEXT://0.0.0.0:1", "clients cannot connect to '0.0.0.0'"},
        {"listeners=A://:1,B://:2\nadvertised.listeners=C://host:1",
         "no listener is named C; the listeners are A, B"},
        {"listeners=A://:1,B://:2\ninter.broker.listener.name=C",
         "inter.broker.listener.name=C: no listener is named C; the listeners are A, B"},
        {"inter.broker.listener.name=PLAINTEXT\nsecurity.inter.broker.protocol=PLAINTEXT",
         "delete one of them"},
        {"listeners=A://:1\nsecurity.inter.broker.protocol=PLAINTEXT",
         "security.inter.broker.protocol=PLAINTEXT: no listener is named PLAINTEXT; the listeners are A"},
        {"max.connections.per.ip=0", "max.connections.per.ip=0: no client could connect"},
    };
    static const struct row taken[] = {
        {"listeners=A://[::1]:1,B://127.0.0.1:1,C://127.0.0.2:1,D://[::1]:0,E://[::1]:0", ""},
        {"listeners=A://[::1]:1,B://[::1]:2\nadvertised.listeners=B://host:1\ninter.broker.listener.name=B",
         ""},
        {"listeners=A://[::1]:1,B://[::1]:2\nadvertised.listeners=A://host:1,B://host:1", ""},
        {"connections.max.idle.ms=50", ""}, /* no listener uses SASL */
        /* as Kafka ships it */
        {"process.roles=broker,controller\nnode.id=1\ncontroller.quorum.bootstrap.servers=localhost:9093\n"
         "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ninter.broker.listener.name=PLAINTEXT\n"
         "advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n"
         "controller.listener.names=CONTROLLER\nlistener.security.protocol.map=CONTROLLER:PLAINTEXT,"
         "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
         "note: listeners: CONTROLLER is ignored: this node runs no controller"},
        {"listener.name.plaintext.ssl.keystore.type=PEM\nlistener.name.plaintext.plain.connections.max."
         "reauth.ms=1\n"
         "listener.name.controller.ssl.keystore.type=PEM",
         ""},
        {"listener.name.inside.ssl.keystore.type=PEM",
         "warning: listener.name.inside.ssl.keystore.type has no effect: no listener has this name"},
        {"listener.name.PLAINTEXT.ssl.keystore.type=PEM",
         "expected in lower case: listener.name.LISTENER.ssl.keystore.type"},
        {"listener.name.plaintext.plain.ssl.keystore.type=PEM", "has no effect"},
    };

    (void)state;
    assert_all(refused, COUNT(refused), PST_INVALID);
    assert_all(taken, COUNT(taken), PST_OK);
}

static void a_cluster_is_joined_by_its_controllers(void **state)
{
    static const struct row refused[] = {
        {"controller.quorum.voters=1@a:1,2@b:1,3@c:1", "separate cluster"},
        {"process.roles=broker,controller\nnode.id=2\ncontroller.quorum.voters=1@a:1", "separate cluster"},
        {"process.roles=controller,broker\ncontroller.quorum.bootstrap.servers=localhost:1,localhost:2",
         "add CONTROLLER://HOST:9093"},
        {"process.roles=broker,controller\ncontroller.quorum.bootstrap.servers=other.invalid:1",
         "separate cluster"},
        {"controller.quorum.bootstrap.servers=localhost:9093", "set process.roles=broker"},
        {"controller.quorum.voters=3001@a:1", "set process.roles=broker"},
        {"process.roles=broker\ncontroller.quorum.bootstrap.servers=host", "'host': expected HOST:PORT"},
        {"process.roles=broker\ncontroller.quorum.bootstrap.servers=host:70000", "expected HOST:PORT"},
        {"process.roles=broker\ncontroller.quorum.voters=host:9093", "'host:9093': expected ID@HOST:PORT"},
        {"process.roles=broker\ncontroller.quorum.voters=1@h:1\nlisteners=A://:9092",
         "inter.broker.listener.name"},
    };
    static const struct row taken[] = {
        {"process.roles=broker\ncontroller.quorum.bootstrap.servers= a:1 , [::1]:2\n"
         "default.replication.factor=3",
         ""},
        {"process.roles=broker\ncontroller.quorum.voters=1@a:1,2@b:2", ""},
        {"process.roles=broker,controller\nnode.id=2\ncontroller.quorum.voters=2@a:1,", ""},
        {"process.roles=broker,controller\ncontroller.quorum.bootstrap.servers=kafka:9093\nadvertised."
         "listeners=PLAINTEXT://kafka:9092",
         ""},
        {"process.roles=broker", "this broker runs standalone"},
    };

    (void)state;
    assert_all(refused, COUNT(refused), PST_INVALID);
    assert_all(taken, COUNT(taken), PST_OK);
}

static void what_restricts_clients_is_not_dropped(void **state)
{
    static const struct row refused[] = {
        {"create.topic.policy.class.name=org.example.Policy", "delete the setting"},
        {"alter.config.policy.class.name=org.example.Policy", "delete the setting"},
        {"security.inter.broker.protocol=SASL_SSL",
         "no listener is named SASL_SSL; the listeners are PLAINTEXT"},
        {"principal.builder.class=org.example.Names", "delete the setting"},
        {"listener.name.inside.principal.builder.class=org.example.Names", "delete the setting"},
    };
    static const struct row taken[] = {
        {"authorizer.class.name=\nsuper.users= \nssl.client.auth=none", ""},
        {"security.inter.broker.protocol=PLAINTEXT", ""},
        {"process.roles=broker,controller\ncontroller.listener.names=CONTROLLER", ""},
        {"ssl.keystore.location=/k.jks\nsasl.enabled.mechanisms=SCRAM-SHA-512\nssl.provider=SunJSSE", ""},
        {"delegation.token.max.lifetime.ms=1", "delegation.token.max.lifetime.ms has no effect"},
        {"delegation.token.secret.key=x", "delegation.token.secret.key has no effect"},
        {"default.replication.factor=3", "default.replication.factor=3 is treated as 1"},
        {"log.retention.hour=5", "did you mean 'log.retention.hours'?"},
    };

    (void)state;
    assert_all(refused, COUNT(refused), PST_INVALID);
    assert_all(taken, COUNT(taken), PST_OK);
}

static void only_kafkas_authorizer_is_there(void **state)
{
    static const struct row refused[] = {
        {"authorizer.class.name=org.example.Open",
         "authorizer.class.name=org.example.Open: the only supported authorizer is org."},
        {"super.users=User:a;admin", "super.users=User:a;admin: expected TYPE:NAME"},
    };
    static const struct row taken[] = {
        {"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
         "super.users= User:CN=a,O=b ; User:c;\nallow.everyone.if.no.acl.found=true",
         ""},
        {"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", ""},
    };

    (void)state;
    assert_all(refused, COUNT(refused), PST_INVALID);
    assert_all(taken, COUNT(taken), PST_OK);
}

static void files_of_other_editors_are_read(void **state)
{
    static const struct row refused[] = {
        {"\xef\xbb\xbflog.retention.hours=0\r\n", "log.retention.hours=0: expected"},
        {"# a comment\r\n\r\nlog.retention.hours=0\r\n", ":3: log.retention.hours=0: expected"},
        {"\xff\xfel", "the text is UTF-16"},
        {"super.users=User:M\xfcller\n", ":1: super.users is not UTF-8; convert"},
        {"broker.rack=\\ud83d\n", ":1: broker.rack is not UTF-8"},
        {"controller.quorum.fetch.timeout.ms=\xfc\n", "is not UTF-8"},
    };
    static const struct row taken[] = {
        {"\xef\xbb\xbf# a comment\r\nnum.partitions = 3 \r\n", ""},
        {"# M\xfcller\nbroker.rack=M\xc3\xbcller\\ud83d\\ude00\n", ""},
    };

    (void)state;
    assert_all(refused, COUNT(refused), PST_INVALID);
    assert_all(taken, COUNT(taken), PST_OK);
}

static void an_open_broker_is_warned_of_once(void **state)
{
#define OPEN "from another machine may read, write and delete everything"
#define ACLS "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
    static const struct row taken[] = {
        {ACLS "listeners=A://:0\nallow.everyone.if.no.acl.found=true", "everything that has no ACL"},
        {"listeners=A://:0,B://10.0.0.1:0", "any client that reaches A " OPEN},
        {"listeners=A://localhost:0,B://0.0.0.0:0", "any client that reaches B " OPEN},
        {"listeners=A://localhost:0,B://127.1.2.3:0,C://[::1]:0", ""},
        {ACLS "listeners=A://:0", ""},
        {ACLS "listeners=A://:0\nsuper.users=User:admin;User:ANONYMOUS", "any client that reaches A " OPEN},
    };
    char output[2000];

    (void)state;
    assert_all(taken, COUNT(taken), PST_OK);
    assert_int_equal(check("listeners=A://:0,B://:0", output, sizeof output), PST_OK);
    assert_null(strchr(strchr(output, '\n') + 1, '\n'));
}

static void every_spelling_of_all_addresses_is_known(void **state)
{
    static const char *const all[] = {"", "0.0.0.0", "::", "0:0:0:0:0:0:0:0", "::0"};
    static const char *const single[] = {"127.0.0.1", "::1", "localhost", "0.0.0.0.example.org"};

    (void)state;
    for (size_t i = 0; i < COUNT(all); i++)
        assert_true(listener_host_is_wildcard(all[i]));
    for (size_t i = 0; i < COUNT(single); i++)
        assert_false(listener_host_is_wildcard(single[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(contradictions_are_refused),
        cmocka_unit_test(the_protocol_map_sets_a_listeners_protocol),
        cmocka_unit_test(addresses_that_nobody_can_use_are_refused),
        cmocka_unit_test(a_cluster_is_joined_by_its_controllers),
        cmocka_unit_test(what_restricts_clients_is_not_dropped),
        cmocka_unit_test(only_kafkas_authorizer_is_there),
        cmocka_unit_test(files_of_other_editors_are_read),
        cmocka_unit_test(an_open_broker_is_warned_of_once),
        cmocka_unit_test(every_spelling_of_all_addresses_is_known),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
