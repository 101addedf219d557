#include "broker/services/schemas/rest/schema_access.h"

#include "broker/core/acl/acl_authorizer.h"
#include "broker/core/metadata/configs/topic_links.h"
#include "broker/core/metadata/metadata.h"
#include "broker/core/options/options.h"
#include "broker/core/request/env.h"
#include "broker/services/http/api_read.h"
#include "broker/services/http/context.h"
#include "broker/services/schemas/schema_resolve.h"
#include "common/array.h"
#include "common/hashmap.h"

#include <ctype.h>
#include <stdlib.h>

/* ---- subjects ---- */

/* The names whose ACLs apply to a subject. */
struct subject_topics {
    struct str own;       /* "orders" for orders-value; otherwise the subject itself */
    struct str of_record; /* "orders" for orders-shop.Created; otherwise `own` */
    bool may_be_record;   /* the end is no file name or plain word */
};

static bool looks_like_record_name(struct str name)
{
    if (str_ends_with(name, ".proto") || str_ends_with(name, ".json") || str_ends_with(name, ".avsc"))
        return false;
    return topic_name_is_valid(name) &&
           (isupper((unsigned char)name.at[0]) || memchr(name.at, '.', name.length) != NULL);
}

static struct subject_topics topics_of_subject(struct str subject)
{
    const char *dash = subject.length == 0 ? NULL : memrchr(subject.at, '-', subject.length);
    struct str topic, end;

    if (dash == NULL)
        return (struct subject_topics){.own = subject, .of_record = subject};
    topic = str_of_bytes(subject.at, (size_t)(dash - subject.at));
    end = str_of_bytes(dash + 1, subject.length - topic.length - 1);
    if (str_equal_text(end, "key") || str_equal_text(end, "value"))
        return (struct subject_topics){.own = topic, .of_record = topic};
    return (struct subject_topics){
        .own = subject, .of_record = topic, .may_be_record = looks_like_record_name(end)};
}

static bool acls_say(const struct schema_call *call, enum acl_question question, enum acl_operation operation,
                     struct str topic)
{
    return (acl_authorizer_ask(call->http->admin->api->authorizer, question, call->http->principal, ACL_TOPIC,
                               topic) &
            ACL_BIT(operation)) != 0;
}

/* Whether the subject is `topic`, a dash and the name of its record. Only the schema can tell, because both
 * names may have dashes. The oldest version decides, so that a new one cannot move the subject. */
static bool is_record_of_topic(const struct schema_call *call, struct str subject, struct str topic,
                               bool if_empty)
{
    const struct version_list *list = call->state == NULL ? NULL : schemas_of_subject(call->state, subject);
    struct str name = str_of_bytes(subject.at + topic.length + 1, subject.length - topic.length - 1);

    if (list != NULL && list->count > 0)
        return schema_is_named_after_record(call->state, list->at[0], name);
    return call->offered == NULL ? if_empty : schema_has_record_name(call->offered, name);
}

static bool is_record_after_last_dash(const struct schema_call *call, const struct subject_topics *topics)
{
    return topics->may_be_record && !call->must_be_quick &&
           is_record_of_topic(call, topics->own, topics->of_record, true);
}

/* Whether the ACLs give this answer for "orders" in a subject such as orders-my-db.Value. */
static bool acls_say_before_namespace(const struct schema_call *call, enum acl_question question,
                                      enum acl_operation operation, const struct subject_topics *topics,
                                      bool answer)
{
    size_t end = topics->may_be_record ? min_size(topics->of_record.length, TOPIC_NAME_LENGTH_MAX + 1) : 0;

    for (size_t length = 1; length < end; length++) {
        struct str topic = str_of_bytes(topics->own.at, length);

        if (topics->own.at[length] == '-' && acls_say(call, question, operation, topic) == answer &&
            (call->must_be_quick || is_record_of_topic(call, topics->own, topic, false)))
            return true;
    }
    return false;
}

static bool is_subject_denied(const struct schema_call *call, enum acl_operation operation,
                              const struct subject_topics *topics)
{
    return acls_say(call, ACL_DENIED, operation, topics->own) ||
           acls_say(call, ACL_DENIED, operation, topics->of_record) ||
           acls_say_before_namespace(call, ACL_DENIED, operation, topics, true);
}

static bool is_allowed_by_topic(const struct schema_call *call, enum acl_operation operation,
                                const struct subject_topics *topics)
{
    if (topics->may_be_record && acls_say(call, ACL_GRANTED, operation, topics->of_record) &&
        is_record_after_last_dash(call, topics))
        return true;
    if (!acls_say(call, ACL_ALLOWED, operation, topics->own))
        return false;
    /* With allow.everyone.if.no.acl.found, an ACL for any of the names closes the subject to other users. */
    return acls_say(call, ACL_GRANTED, operation, topics->own) ||
           (acls_say(call, ACL_ALLOWED, operation, topics->of_record) &&
            !acls_say_before_namespace(call, ACL_ALLOWED, operation, topics, false));
}

bool schema_may(const struct schema_call *call, enum acl_operation operation, struct str subject)
{
    /* Describe for _schemas alone does not show what the topic holds. */
    enum acl_operation for_all = operation == ACL_DESCRIBE ? ACL_READ : operation;
    const struct subject_topics topics = topics_of_subject(subject);

    if (call->http->admin->api->authorizer == NULL)
        return true;
    if (topics.own.length > 0 && is_allowed_by_topic(call, operation, &topics))
        return !is_subject_denied(call, operation, &topics);
    return acls_say(call, ACL_ALLOWED_ON_SHARED, for_all, STR_LITERAL(SCHEMAS_TOPIC)) &&
           !is_subject_denied(call, operation, &topics) && !is_subject_denied(call, for_all, &topics);
}

bool schema_refuse(struct schema_call *call, enum acl_operation operation, struct str subject)
{
    const struct subject_topics topics = topics_of_subject(subject);
    struct str topic = is_record_after_last_dash(call, &topics) ? topics.of_record : topics.own;

    if (topic.length == 0)
        topic = STR_LITERAL(SCHEMAS_TOPIC);
    api_audit_refusal(call->http, operation, ACL_TOPIC, topic);
    return schema_fail(call, SR_DENIED, "%.*s needs the permission %s for topic '%.*s'.",
                       STR_FORMAT(call->http->principal->name), acl_code_name(ACL_FIELD_OPERATION, operation),
                       STR_FORMAT(topic));
}

bool schema_require(struct schema_call *call, enum acl_operation operation, struct str subject)
{
    return schema_may(call, operation, subject) || schema_refuse(call, operation, subject);
}

/* ---- versions that a user needs. If memory runs out, some are missing, and so are refused ---- */

struct need_search {
    struct schema_call *call;
    struct hashmap *sources;               /* the topics whose records the user may read in another topic */
    const struct schema_version **pending; /* whose references are still to be followed */
    size_t count, capacity;
};

/* Returns the topic that holds records with the schemas of *ret_source because of this setting, or a null
 * string. Each setting counts only while its author has access to the source. */
static struct str find_holder_of_records(const struct api_env *api, const struct metadata_image *image,
                                         const struct extra_entry *entry, struct str *ret_source)
{
    struct str owner = extra_entry_owner(image, entry);

    if (owner.length == 0 || entry->value.length == 0)
        return str_null();
    if (entry->which == EXTRA_TOPIC_COPY_OF || entry->which == EXTRA_TOPIC_DELIVER_TO) {
        *ret_source = extra_config_text(image, entry->which, owner);
        return topic_link_state(image, api->authorizer, entry->which, owner) == LINK_ALLOWED ? owner
                                                                                             : str_null();
    }
    *ret_source = owner;
    if (entry->which != EXTRA_TOPIC_QUEUE ||
        extra_config_number(image, EXTRA_GROUP_DEAD_LETTERS_COPY, entry->value) == 0 ||
        dead_letter_link_state(image, api->authorizer, entry->value, owner) != LINK_ALLOWED)
        return str_null();
    return extra_config_text(image, EXTRA_GROUP_DEAD_LETTERS_TOPIC, entry->value);
}

static void find_readable_sources(struct need_search *search)
{
    const struct api_env *api = search->call->http->admin->api;
    const struct metadata_image *image = metadata_acquire(api->metadata);
    struct extra_entry entry;

    for (unsigned cursor = 0; extra_config_next(image, &cursor, &entry);) {
        struct str source = str_null(), holder = find_holder_of_records(api, image, &entry, &source);

        if (holder.length > 0 && source.length > 0 &&
            api_may(search->call->http, ACL_READ, ACL_TOPIC, holder) &&
            hashmap_put(search->sources, source, search) != PST_OK)
            break;
    }
    metadata_release(image);
}

static void add_needed_version(struct need_search *search, const struct schema_version *version)
{
    const uintptr_t address = (uintptr_t)version;
    const struct str key = str_of_bytes(&address, sizeof address);

    if (version != NULL && hashmap_get(search->call->needed, key) == NULL &&
        ARRAY_RESERVE(search->pending, search->capacity, search->count + 1) &&
        hashmap_put(search->call->needed, key, search->call) == PST_OK)
        search->pending[search->count++] = version;
}

static bool is_reading_denied(const struct schema_call *call, struct str subject)
{
    const struct subject_topics topics = topics_of_subject(subject);

    return is_subject_denied(call, ACL_DESCRIBE, &topics) || is_subject_denied(call, ACL_READ, &topics);
}

/* With allow.everyone.if.no.acl.found, anybody can create a source whose name fits a protected subject. So a
 * subject with two names counts only by its record, and only if it has no ACLs of its own. */
static bool is_subject_of_source(const struct need_search *search, struct str subject)
{
    const struct schema_call *call = search->call;
    const struct subject_topics topics = topics_of_subject(subject);

    if (hashmap_get(search->sources, topics.of_record) == NULL || is_reading_denied(call, subject))
        return false;
    if (str_equal(topics.own, topics.of_record))
        return true;
    return is_record_after_last_dash(call, &topics) &&
           (!OPTION_NOW(call->http->options, allow_everyone_if_no_acl_found) ||
            acls_say(call, ACL_ALLOWED, ACL_DESCRIBE, subject));
}

static bool has_referring_version(const struct version_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->at[i]->reference_count > 0)
            return true;
    return false;
}

static bool add_first_needed_versions(void *arg, void *value)
{
    struct need_search *search = arg;
    const struct version_list *list = value;

    if (is_subject_of_source(search, list->key) ||
        (has_referring_version(list) && schema_may(search->call, ACL_DESCRIBE, list->key)))
        for (size_t i = 0; i < list->count; i++)
            add_needed_version(search, list->at[i]);
    return true;
}

static void find_needed_versions(struct schema_call *call)
{
    struct need_search search = {call, hashmap_new()};

    call->needed = hashmap_new();
    if (search.sources != NULL && call->needed != NULL) {
        find_readable_sources(&search);
        persistent_map_each(&call->state->lists[SCHEMAS_BY_SUBJECT], add_first_needed_versions, &search);
    }
    while (search.count > 0) {
        const struct schema_version *version = search.pending[--search.count];

        for (size_t i = 0; i < version->reference_count; i++) {
            struct str subject = schema_plain_subject(version->references[i].subject);

            if (!is_reading_denied(call, subject))
                add_needed_version(&search,
                                   schema_state_find(call->state, subject, version->references[i].version));
        }
    }
    hashmap_free(search.sources);
    free(search.pending);
}

bool schema_may_read_elsewhere(struct http_call *http, struct str subject, const struct parsed_schema *schema)
{
    struct schema_call call = {.http = http, .offered = schema, .must_be_quick = schema == NULL};
    struct need_search search = {&call};
    bool is_needed = false;
    struct str context;

    if (str_take_prefix(&subject, ":.") && !str_take_until(&subject, ':', &context))
        return false;
    if (schema_may(&call, ACL_DESCRIBE, subject))
        return true;
    search.sources = hashmap_new();
    if (search.sources != NULL) {
        find_readable_sources(&search);
        is_needed = is_subject_of_source(&search, subject);
    }
    hashmap_free(search.sources);
    return is_needed;
}

bool schema_is_needed(struct schema_call *call, const struct schema_version *version)
{
    const uintptr_t address = (uintptr_t)version;

    if (call->needed == NULL)
        find_needed_versions(call);
    return call->needed != NULL && hashmap_get(call->needed, str_of_bytes(&address, sizeof address)) != NULL;
}

void schema_forget_needed(struct schema_call *call)
{
    hashmap_free(call->needed);
    call->needed = NULL;
}

bool schema_require_readable(struct schema_call *call, struct str subject, int32_t number)
{
    const struct schema_version *version =
        number == -1 ? version_list_latest(schemas_of_subject(call->state, subject), false)
                     : schema_state_find(call->state, subject, number);

    return schema_may(call, ACL_DESCRIBE, subject) || (version != NULL && schema_is_needed(call, version)) ||
           schema_refuse(call, ACL_DESCRIBE, subject);
}

static bool require_readable_reference(void *call, const struct schema_reference *reference)
{
    return schema_require_readable(call, reference->subject, reference->version);
}

bool schema_require_references(struct schema_call *call, const struct schema_version *version)
{
    return schema_check_references(call->state, version, require_readable_reference, call);
}
