#include "broker/core/options/kafka_keys.h"

#include "common/array_length.h"
#include "common/text/severity.h"

#include <fnmatch.h>

#define NO_POLICY                                                                                            \
    "Penstock has no policies, so clients could give topics any settings. If that is acceptable, delete "    \
    "the setting"
#define NO_CLASSES                                                                                           \
    "Penstock cannot load Java classes, so users could get other names or permissions. If that is "          \
    "acceptable, delete the setting"
#define NO_PROVIDERS                                                                                         \
    "Penstock uses OpenSSL, so the checks of this Java provider would not apply. If that is acceptable, "    \
    "delete the setting"
#define CONFLUENT_TIER                                                                                       \
    "Penstock cannot read or write Confluent's tiered storage. Copy the topics with MirrorMaker to a "       \
    "broker without this setting"
#define ADVERTISED                       "use advertised.listeners instead"
#define BROKER_LOGIN                     "Penstock authenticates to other nodes with PLAIN, SCRAM or a certificate"
#define CONFLUENT                        "the setting belongs to Confluent's broker"
#define CONTROLLERS                      "only a node that runs a controller uses it"
#define FIXED                            "Penstock chooses this itself"
#define INTERNAL                         "the setting tunes a part of Kafka that Penstock does not have"
#define METRICS                          "Penstock serves its metrics to Prometheus, at /metrics"
#define NO_TIER_PLUGINS                  "Penstock loads no plug-ins for tiered storage; set penstock.tier.url instead"
#define REMOVED                          "Kafka 4 has removed the setting"

#define NOTE(pattern, reason)            {pattern, KAFKA_KEY_NOTE, "", reason, KAFKA_KEY_ALWAYS},
#define WARN(pattern, reason)            {pattern, KAFKA_KEY_WARN, "", reason, KAFKA_KEY_ALWAYS},
#define REFUSE(pattern, allowed, reason) REFUSE_IF(ALWAYS, pattern, allowed, reason)
#define REFUSE_IF(condition, pattern, allowed, reason)                                                       \
    {pattern, KAFKA_KEY_REFUSE, allowed, reason, KAFKA_KEY_##condition},
static const struct kafka_key keys[] = {
#include "broker/core/options/kafka_keys.def"
};

const struct kafka_key *kafka_key_find(const char *key)
{
    for (size_t i = 0; i < ARRAY_LENGTH(keys); i++) {
        if (fnmatch(keys[i].pattern, key, 0) == 0)
            return &keys[i];
    }
    return NULL;
}

bool kafka_key_refuses(const struct kafka_key *row, struct str value)
{
    return row->verdict == KAFKA_KEY_REFUSE && value.length > 0 && !str_list_has(str_of(row->allowed), value);
}

void kafka_key_explain_refusal(const struct kafka_key *row, const char *key, struct str value,
                               struct buf *out)
{
    buf_printf(out, "%s=%.*s: %s", key, STR_FORMAT(value), row->reason);
    if (row->allowed[0] != '\0')
        buf_printf(out, " (accepted: %s)", row->allowed);
}

enum pst_status kafka_key_report(const struct kafka_key *row, const char *key, struct str value,
                                 const char *where, struct buf *messages)
{
    if (row->verdict != KAFKA_KEY_REFUSE) {
        buf_printf(messages, "%s%s: %s has no effect: %s\n",
                   row->verdict == KAFKA_KEY_WARN ? SEVERITY_WARNING : SEVERITY_NOTE, where, key,
                   row->reason);
        return PST_OK;
    }
    if (!kafka_key_refuses(row, value))
        return PST_OK; /* the value describes what Penstock does anyway */
    if (row->condition != KAFKA_KEY_ALWAYS) {
        buf_printf(messages, SEVERITY_WARNING "%s: %s has no effect: %s\n", where, key,
                   row->condition == KAFKA_KEY_WITH_TLS
                       ? "Penstock uses OpenSSL, and refuses this setting if a listener uses TLS"
                       : "use listeners instead; Penstock refuses this setting unless listeners is set");
        return PST_OK;
    }
    buf_printf(messages, SEVERITY_ERROR "%s: ", where);
    kafka_key_explain_refusal(row, key, value, messages);
    buf_put_u8(messages, '\n');
    return PST_INVALID;
}

/* AlterConfigs stores the other keys of the table, because Kafka's brokers in the same cluster may
 * use them. */
bool kafka_key_is_static(const char *key)
{
    static const char read_only[] =
        "queued.max.requests,num.recovery.threads.per.data.dir,transaction.state.log.load.buffer.size,"
        "transaction.abort.timed.out.transaction.cleanup.interval.ms,"
        "share.coordinator.state.topic.replication.factor,share.coordinator.state.topic.min.isr,"
        "group.coordinator.rebalance.protocols,early.start.listeners,ssl.protocol,"
        "ssl.secure.random.implementation";
    const struct kafka_key *row = kafka_key_find(key);

    return row != NULL && (row->verdict == KAFKA_KEY_REFUSE || str_list_has(str_of(read_only), str_of(key)));
}

bool kafka_key_is_for_controllers(const struct kafka_key *row)
{
    return strcmp(row->reason, CONTROLLERS) == 0;
}

void kafka_keys_withdraw_controller_notes(struct buf *messages)
{
    static const char ending[] = ": " CONTROLLERS "\n";
    uint8_t *found;

    while (messages->length > 0 &&
           (found = memmem(messages->at, messages->length, ending, strlen(ending))) != NULL) {
        uint8_t *before = memrchr(messages->at, '\n', (size_t)(found - messages->at));
        uint8_t *line = before == NULL ? messages->at : before + 1;
        const uint8_t *next = found + strlen(ending);

        memmove(line, next, messages->length - (size_t)(next - messages->at));
        messages->length -= (size_t)(next - line);
    }
}
