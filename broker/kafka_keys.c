#include "broker/kafka_keys.h"

/* Kafka's own sample files have them: ignored without a warning. */
static const char *const ignored[] = {
    "queued.max.requests",
    "num.recovery.threads.per.data.dir",
    "transaction.state.log.load.buffer.size",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms", /* they are aborted at once */
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
    "group.coordinator.rebalance.protocols",
    "early.start.listeners",
    /* of a JVM */
    "security.providers",
    "ssl.protocol",
    "ssl.provider",
    "ssl.secure.random.implementation",
    "ssl.keymanager.algorithm",
    "ssl.trustmanager.algorithm",
};

#define NO_POLICY                                                                                            \
    "there are no policies: whoever reaches a listener may give topics any settings. If that is meant, "     \
    "delete the line"
#define NO_CLASSES                                                                                           \
    "there are no classes of your own here, and users would get other names or permissions than with it. "   \
    "If that is meant, delete the line"

/* They restrict clients, except with the values in `harmless` or an empty one.  Options that are here are not
 * enforced yet: the line goes with the commit that does. */
static const struct {
    const char *key;
    const char *harmless;
    const char *reason;
} restricting[] = {
    {"create.topic.policy.class.name", "", NO_POLICY},
    {"alter.config.policy.class.name", "", NO_POLICY},
    {"principal.builder.class", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
     NO_CLASSES},
    {"ssl.engine.factory.class", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory", NO_CLASSES},
    {"sasl.oauthbearer.jwt.validator.class",
     "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator,"
     "org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator",
     NO_CLASSES},
};

/* Beginnings of keys. */
static const struct {
    const char *start;
    const char *reason; /* NULL: it needs no warning */
} idle[] = {
    /* how brokers log in with each other */
    {"sasl.login.", NULL},
    {"sasl.client.", NULL},
    {"sasl.oauthbearer.assertion.", NULL},
    {"sasl.oauthbearer.client.credentials.", NULL},
    {"sasl.oauthbearer.header.urlencode", NULL},
    {"sasl.oauthbearer.jwt.retriever.class", NULL},
    {"sasl.oauthbearer.scope", NULL},
    {"sasl.oauthbearer.token.endpoint.url", NULL},

    {"metadata.log.dir", "without effect: __cluster_metadata-0 must be in one of log.dirs"},
    {"sasl.kerberos.", "without effect: there is no GSSAPI"},
    {"delegation.token.", "without effect: there are no delegation tokens"},
};

enum kafka_key_use kafka_key_use(const char *key, struct str value, const char **ret_reason)
{
    for (size_t i = 0; i < sizeof ignored / sizeof ignored[0]; i++) {
        if (strcmp(key, ignored[i]) == 0)
            return KAFKA_KEY_IGNORED;
    }
    for (size_t i = 0; i < sizeof restricting / sizeof restricting[0]; i++) {
        if (strcmp(key, restricting[i].key) != 0)
            continue;
        *ret_reason = restricting[i].reason;
        return value.length == 0 || str_list_has(str_of(restricting[i].harmless), value) ? KAFKA_KEY_IGNORED
                                                                                         : KAFKA_KEY_REFUSED;
    }
    for (size_t i = 0; i < sizeof idle / sizeof idle[0]; i++) {
        *ret_reason = idle[i].reason;
        if (strncmp(key, idle[i].start, strlen(idle[i].start)) == 0)
            return idle[i].reason == NULL ? KAFKA_KEY_IGNORED : KAFKA_KEY_IDLE;
    }
    return KAFKA_KEY_UNKNOWN;
}

bool kafka_key_is_static(const char *key)
{
    for (size_t i = 0; i < sizeof ignored / sizeof ignored[0]; i++) {
        if (strcmp(key, ignored[i]) == 0)
            return true;
    }
    for (size_t i = 0; i < sizeof restricting / sizeof restricting[0]; i++) {
        if (strcmp(key, restricting[i].key) == 0)
            return true;
    }
    return false;
}
