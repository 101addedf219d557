#include "broker/core/request/peer_access.h"

#include "broker/core/metadata/metadata.h"
#include "broker/core/request/call_access.h"
#include "broker/core/security/audit.h"
#include "protocol/api.h"
#include "protocol/error_codes.h"
#include "protocol/groups/streams_tasks.h"
#include "protocol/message_names.h"

#include "msg/consumer_group_describe.h"
#include "msg/describe_configs.h"
#include "msg/describe_log_dirs.h"
#include "msg/list_offsets.h"
#include "msg/share_acknowledge.h"
#include "msg/share_fetch.h"
#include "msg/share_group_describe.h"

/* The fields in which an API's messages have the names that need a permission; see message_names.h. */
static const struct access_fields {
    int16_t key;
    const char *subjects;     /* request: need the row's permission */
    const char *topics_read;  /* request: topics whose offsets change, which need Read */
    const char *listed;       /* response: hidden without the row's permission */
    const char *topics_shown; /* response: hidden without Describe */
    int16_t version_of_ids; /* unless 0: it and later ones are denied, because they lack the topics' names */
    bool is_change;
} access_fields[] = {
    {API_PRODUCE, .subjects = "name", .is_change = true},
    {API_FETCH, .subjects = "topic"},
    {API_LIST_OFFSETS, .subjects = "name"},
    {API_OFFSET_COMMIT, .subjects = "groupId", .topics_read = "name", .version_of_ids = 10,
     .is_change = true},
    {API_OFFSET_FETCH, .subjects = "groupId", .topics_shown = "name", .version_of_ids = 10},
    {API_JOIN_GROUP, .subjects = "groupId"},
    {API_HEARTBEAT, .subjects = "groupId"},
    {API_LEAVE_GROUP, .subjects = "groupId"},
    {API_SYNC_GROUP, .subjects = "groupId"},
    {API_DESCRIBE_GROUPS, .subjects = "groups"},
    {API_LIST_GROUPS, .listed = "groupId"},
    {API_DELETE_RECORDS, .subjects = "name", .is_change = true},
    {API_INIT_PRODUCER_ID, .subjects = "transactionalId"}, /* the caller logs the abort */
    {API_DESCRIBE_CONFIGS},                                /* see may_describe_brokers */
    {API_ALTER_REPLICA_LOG_DIRS, .is_change = true},
    {API_DESCRIBE_LOG_DIRS, .subjects = "topic"},
    {API_DELETE_GROUPS, .subjects = "groupsNames", .is_change = true},
    {API_OFFSET_DELETE, .subjects = "groupId", .topics_read = "name", .is_change = true},
    {API_DESCRIBE_TRANSACTIONS, .subjects = "transactionalIds", .topics_shown = "topic"},
    {API_LIST_TRANSACTIONS, .listed = "transactionalId"},
    {API_CONSUMER_GROUP_DESCRIBE, .subjects = "groupIds"},
    {API_SHARE_GROUP_HEARTBEAT, .subjects = "groupId", .topics_read = "subscribedTopicNames"},
    {API_SHARE_FETCH, .subjects = "groupId"}, /* see may_read_share_topics */
    {API_SHARE_ACKNOWLEDGE, .subjects = "groupId"},
    {API_SHARE_GROUP_DESCRIBE, .subjects = "groupIds"},
    {API_STREAMS_GROUP_DESCRIBE, .subjects = "groupIds"},
    {API_DESCRIBE_SHARE_GROUP_OFFSETS, .subjects = "groupId", .topics_shown = "topicName"},
    {API_ALTER_SHARE_GROUP_OFFSETS, .subjects = "groupId", .topics_read = "topicName", .is_change = true},
    {API_DELETE_SHARE_GROUP_OFFSETS, .subjects = "groupId", .topics_read = "topicName", .is_change = true},
};

struct permission {
    const struct peer_access *access;
    enum acl_operation operation;
    enum acl_resource resource;
};

static const struct access_fields *find_access_fields(int16_t api_key)
{
    for (size_t i = 0; i < sizeof access_fields / sizeof access_fields[0]; i++) {
        if (access_fields[i].key == api_key)
            return &access_fields[i];
    }
    return NULL;
}

static bool has_permission_on(void *arg, struct str name)
{
    const struct permission *permission = arg;

    return authorize(permission->access->api->authorizer, permission->access->user, permission->operation,
                     permission->resource, name);
}

/* `field` may be NULL. */
static bool has_permission_on_all(struct permission permission, const struct message_schema *schema,
                                  const void *message, const char *field)
{
    const struct name_test test = {field, permission.access->version, has_permission_on, &permission};

    return field == NULL || permission.access->api->authorizer == NULL ||
           message_names_accepted(schema, message, &test);
}

/* Like call_operation. */
static struct permission permission_of_row(const struct peer_access *access)
{
    const struct api_row *row = access->api->find_row(access->api_key);
    struct permission instead = {access, row->instead, ACL_CLUSTER};
    bool is_waived = row->instead != 0 && has_permission_on(&instead, ACL_CLUSTER_NAME);

    return (struct permission){access, is_waived ? ACL_NOTHING : row->operation, row->resource};
}

/* ---- requests ---- */

static bool keep_first_name(void *ret, struct str name)
{
    *(struct str *)ret = name;
    return false;
}

struct str peer_access_subject(int16_t api_key, int16_t version, const void *request)
{
    const struct access_fields *fields = find_access_fields(api_key);
    struct str subject = str_null();

    if (fields != NULL && fields->subjects != NULL)
        message_names_accepted(api_find(api_key)->request, request,
                               &(struct name_test){fields->subjects, version, keep_first_name, &subject});
    return subject;
}

static bool may_read_topic_id(const struct peer_access *access, const struct uuid *id)
{
    const struct metadata_image *image = metadata_acquire(access->api->metadata);
    const struct metadata_topic *topic = metadata_topic_find_by_id(image, id);
    struct permission needed = {access, ACL_READ, ACL_TOPIC};
    bool may_read = topic != NULL && has_permission_on(&needed, metadata_topic_name(topic));

    metadata_release(image);
    return may_read;
}

/* ShareFetch and ShareAcknowledge name their topics by id. Returns true for other requests. */
static bool may_read_share_topics(const struct peer_access *access, const void *request)
{
    const struct share_fetch_request *fetch = request;
    const struct share_acknowledge_request *acks = request;

    if (access->api->authorizer == NULL)
        return true;
    for (int32_t i = 0; access->api_key == API_SHARE_FETCH && i < fetch->topics_count; i++) {
        if (!may_read_topic_id(access, &fetch->topics[i].topic_id))
            return false;
    }
    for (int32_t i = 0; access->api_key == API_SHARE_ACKNOWLEDGE && i < acks->topics_count; i++) {
        if (!may_read_topic_id(access, &acks->topics[i].topic_id))
            return false;
    }
    return true;
}

/* With WantsBacklog, the topics of ListOffsets also name groups. Returns true for other requests. */
static bool may_describe_backlogs(const struct peer_access *access, const void *request)
{
    return access->api_key != API_LIST_OFFSETS ||
           !((const struct list_offsets_request *)request)->wants_backlog ||
           has_permission_on_all((struct permission){access, ACL_DESCRIBE, ACL_GROUP},
                                 &list_offsets_request_schema, request, "name");
}

/* This broker can describe all other resources itself. */
static bool may_describe_brokers(const struct peer_access *access,
                                 const struct describe_configs_request *request)
{
    return request->resources_count == 1 && request->resources->resource_type == METADATA_RESOURCE_BROKER &&
           has_permission_on(&(struct permission){access, ACL_DESCRIBE_CONFIGS, ACL_CLUSTER},
                             ACL_CLUSTER_NAME);
}

static bool is_request_permitted(const struct peer_access *access, const struct access_fields *fields,
                                 const void *request, struct str subject)
{
    const struct message_schema *schema = api_find(access->api_key)->request;
    struct permission needed = permission_of_row(access);

    if (fields->version_of_ids != 0 && access->version >= fields->version_of_ids)
        return false;
    if (access->api_key == API_DESCRIBE_CONFIGS)
        return may_describe_brokers(access, request);
    if (needed.resource == ACL_CLUSTER) {
        if (has_permission_on(&needed, ACL_CLUSTER_NAME))
            return true;
        if (access->api_key != API_DESCRIBE_LOG_DIRS ||
            ((const struct describe_log_dirs_request *)request)->wants_mirror)
            return false;
        needed.resource = ACL_TOPIC; /* the console shows a topic's size to those who may describe it */
    }
    if (fields->subjects != NULL && str_is_null(subject))
        return false;
    return has_permission_on_all(needed, schema, request, fields->subjects) &&
           has_permission_on_all((struct permission){access, ACL_READ, ACL_TOPIC}, schema, request,
                                 fields->topics_read) &&
           may_read_share_topics(access, request) && may_describe_backlogs(access, request);
}

enum pst_status peer_access_admit(const struct peer_access *access, int32_t broker_id, const void *request)
{
    const struct access_fields *fields = find_access_fields(access->api_key);
    struct str subject = peer_access_subject(access->api_key, access->version, request);
    struct audit_text name;

    if (fields == NULL || !is_request_permitted(access, fields, request, subject))
        return PST_DENIED;
    if (acls_may_be_stale(access->api) || (fields->is_change && !access->skips_audit && audit_is_blocked()))
        return PST_AGAIN;
    /* the other broker's audit line names this broker's user */
    if (fields->is_change && !access->skips_audit)
        audit_change(access->user, "http.forwarded", "request=%s %s=\"%s\" broker=%d",
                     api_find(access->api_key)->name,
                     access->api->find_row(access->api_key)->resource == ACL_GROUP ? "group" : "topic",
                     audit_escape(subject, &name), (int)broker_id);
    return PST_OK;
}

/* ---- responses ---- */

bool may_see_group_members(const struct api_env *api, const struct principal *user,
                           const struct message_schema *schema, const void *group)
{
    const struct peer_access access = {.api = api, .user = user, .version = message_version_max(schema)};

    return has_permission_on_all((struct permission){&access, ACL_DESCRIBE, ACL_TOPIC}, schema, group,
                                 "topicName");
}

bool may_see_streams_group(const struct api_env *api, const struct principal *user,
                           const struct streams_group_describe_response_described_group *group)
{
    const struct peer_access access = {.api = api, .user = user};

    return api->authorizer == NULL || group->topology == NULL ||
           streams_topics_accepted(&streams_group_describe_response_topology_schema, group->topology,
                                   has_permission_on, &(struct permission){&access, ACL_DESCRIBE, ACL_TOPIC});
}

static void refuse_hidden_streams_groups(const struct peer_access *access,
                                         struct streams_group_describe_response *response)
{
    for (int32_t i = 0; i < response->groups_count; i++) {
        if (may_see_streams_group(access->api, access->user, &response->groups[i]))
            continue;
        response->groups[i].error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        response->groups[i].members_count = 0;
        response->groups[i].topology = NULL;
        response->groups[i].topology_description = NULL;
    }
}

static void refuse_hidden_consumer_groups(const struct peer_access *access,
                                          struct consumer_group_describe_response *response)
{
    for (int32_t i = 0; i < response->groups_count; i++) {
        if (may_see_group_members(access->api, access->user,
                                  &consumer_group_describe_response_described_group_schema,
                                  &response->groups[i]))
            continue;
        response->groups[i].error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        response->groups[i].members_count = 0;
    }
}

static void refuse_hidden_share_groups(const struct peer_access *access,
                                       struct share_group_describe_response *response)
{
    for (int32_t i = 0; i < response->groups_count; i++) {
        if (may_see_group_members(access->api, access->user,
                                  &share_group_describe_response_described_group_schema,
                                  &response->groups[i]))
            continue;
        response->groups[i].error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
        response->groups[i].members_count = 0;
    }
}

/* `field` may be NULL. */
static void hide_without_permission(struct permission permission, void *response, const char *field)
{
    const struct name_test test = {field, permission.access->version, has_permission_on, &permission};

    if (field != NULL)
        message_names_filter(api_find(permission.access->api_key)->response, response, &test);
}

void peer_access_filter(const struct peer_access *access, void *response)
{
    const struct access_fields *fields = find_access_fields(access->api_key);

    if (access->api->authorizer == NULL)
        return;
    hide_without_permission(permission_of_row(access), response, fields->listed);
    hide_without_permission((struct permission){access, ACL_DESCRIBE, ACL_TOPIC}, response,
                            fields->topics_shown);
    if (access->api_key == API_CONSUMER_GROUP_DESCRIBE)
        refuse_hidden_consumer_groups(access, response);
    else if (access->api_key == API_SHARE_GROUP_DESCRIBE)
        refuse_hidden_share_groups(access, response);
    else if (access->api_key == API_STREAMS_GROUP_DESCRIBE)
        refuse_hidden_streams_groups(access, response);
}
