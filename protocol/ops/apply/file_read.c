#include "protocol/ops/apply/file.h"

#include "common/os/file_ops.h"
#include "common/os/peer_address.h"
#include "common/text/units.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#define VALUE_BYTES_MAX 32000 /* with "User:", it fits a string of the protocol */
#define LIST_OPTION     "penstock.create.topics (KAFKA_CREATE_TOPICS)"
#define RESOURCE_FIELDS "topic, group, transactional-id, cluster, delegation-token, user"
#define QUOTA_FIELDS                                                                                         \
    "producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate, "                 \
    "connection_creation_rate"

struct file_reader {
    yaml_document_t document;
    struct apply_items *items;
    struct buf *problem;
    struct buf scratch; /* a principal, or the joined values of a setting */
};

/* ---- YAML nodes ---- */

static unsigned line_of_node(const yaml_node_t *node)
{
    return (unsigned)node->start_mark.line + 1;
}

PRINTF_LIKE(3, 4)
static bool refuse_node(struct file_reader *reader, const yaml_node_t *node, const char *format, ...)
{
    va_list arguments;
    char text[512];

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    buf_printf(reader->problem, "line %u: %s", line_of_node(node), text);
    return false;
}

static const yaml_node_t *node_at(struct file_reader *reader, int index)
{
    return yaml_document_get_node(&reader->document, index);
}

/* Returns a NUL-terminated string, which is empty unless the node is a scalar. */
static struct str scalar_of(const yaml_node_t *node)
{
    return node->type == YAML_SCALAR_NODE ? str_of_bytes(node->data.scalar.value, node->data.scalar.length)
                                          : STR_LITERAL("");
}

bool apply_file_spells_null(struct str text)
{
    return text.length == 0 || str_list_has(STR_LITERAL("~,null,Null,NULL"), text);
}

static bool is_absent(const yaml_node_t *node)
{
    return node == NULL ||
           (node->type == YAML_SCALAR_NODE && node->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
            apply_file_spells_null(scalar_of(node)));
}

/* A node that is no sequence counts as a list of itself.  Returns NULL after the last element. */
static const yaml_node_t *element_at(struct file_reader *reader, const yaml_node_t *list, ptrdiff_t index)
{
    if (list->type != YAML_SEQUENCE_NODE)
        return index == 0 ? list : NULL;
    if (index == list->data.sequence.items.top - list->data.sequence.items.start)
        return NULL;
    return node_at(reader, list->data.sequence.items.start[index]);
}

static const yaml_node_pair_t *find_pair(struct file_reader *reader, const yaml_node_t *map, struct str name)
{
    for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start; pair < map->data.mapping.pairs.top;
         pair++)
        if (str_equal(scalar_of(node_at(reader, pair->key)), name))
            return pair;
    return NULL;
}

/* Returns NULL if the mapping has no such field. */
static const yaml_node_t *field_node(struct file_reader *reader, const yaml_node_t *map, struct str name)
{
    const yaml_node_pair_t *pair = find_pair(reader, map, name);

    return pair == NULL ? NULL : node_at(reader, pair->value);
}

/* Checks that the node is a mapping with only these fields, each at most once. */
static bool check_field_names(struct file_reader *reader, const yaml_node_t *map, const char *names)
{
    if (map->type != YAML_MAPPING_NODE)
        return refuse_node(reader, map, "expected NAME: VALUE, where NAME is one of %s", names);
    for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start; pair < map->data.mapping.pairs.top;
         pair++) {
        const yaml_node_t *key = node_at(reader, pair->key);

        if (!str_list_has(str_of(names), scalar_of(key)))
            return refuse_node(reader, key, "unknown field '%.100s'; expected one of %s", scalar_of(key).at,
                               names);
        if (find_pair(reader, map, scalar_of(key)) != pair)
            return refuse_node(reader, key, "the field %s appears twice", scalar_of(key).at);
    }
    return true;
}

static bool check_scalar(struct file_reader *reader, const yaml_node_t *node)
{
    struct str text = scalar_of(node);

    if (node->type != YAML_SCALAR_NODE || is_absent(node))
        return refuse_node(reader, node, "expected one value");
    if (text.length > VALUE_BYTES_MAX || strlen(text.at) != text.length)
        return refuse_node(reader, node, "expected at most %d bytes, and no NUL", VALUE_BYTES_MAX);
    return true;
}

/* Leaves *ret unchanged if the field is missing.  An empty one is an error: a template may have lost it. */
static bool read_text_field(struct file_reader *reader, const yaml_node_t *map, struct str name,
                            struct str *ret)
{
    const yaml_node_t *node = field_node(reader, map, name);

    if (node == NULL)
        return true;
    *ret = scalar_of(node);
    return check_scalar(reader, node) &&
           (ret->length > 0 || refuse_node(reader, node, "%.*s is empty", STR_FORMAT(name)));
}

/* ---- topics ---- */

/* An empty text gives -1. */
static bool parse_topic_count(struct str text, int32_t max, int32_t *ret)
{
    int64_t count = -1;

    if (text.length > 0 && (!str_parse_i64(text, &count) || count < 1 || count > max))
        return false;
    *ret = (int32_t)count;
    return true;
}

static bool read_count_field(struct file_reader *reader, const yaml_node_t *map, const char *name,
                             int32_t max, int32_t *ret)
{
    struct str text = str_null();

    return read_text_field(reader, map, str_of(name), &text) &&
           (parse_topic_count(text, max, ret) ||
            refuse_node(reader, map, "%s: expected a number from 1 to %d", name, max));
}

static bool read_declared_setting(struct file_reader *reader, struct str topic, const yaml_node_pair_t *pair)
{
    const yaml_node_t *key = node_at(reader, pair->key), *values = node_at(reader, pair->value), *value;
    struct apply_item item = {APPLY_SETTING, line_of_node(key), .topic = topic, .key = scalar_of(key)};
    char number[UNITS_TEXT_BYTES];

    if (!check_scalar(reader, key))
        return false;
    buf_reset(&reader->scratch);
    for (int i = 0; (value = element_at(reader, values, i)) != NULL; i++) {
        if (!check_scalar(reader, value))
            return false;
        buf_printf(&reader->scratch, "%s%s", i > 0 ? "," : "", scalar_of(value).at);
    }
    buf_put_u8(&reader->scratch, '\0');
    if (reader->scratch.status != PST_OK)
        return refuse_node(reader, key, "the value is too long");
    item.value = str_of(units_convert_setting(item.key.at, buf_view(&reader->scratch).at, number));
    if (str_is_null(item.value))
        return refuse_node(reader, key, "%s: expected a whole number, or %s", item.key.at,
                           units_of_setting(item.key.at) == UNIT_BYTES ? UNITS_SIZE_FORMS
                                                                       : UNITS_DURATION_FORMS);
    return apply_items_add(reader->items, item, reader->problem);
}

static bool read_declared_settings(struct file_reader *reader, struct str topic, const yaml_node_t *map)
{
    if (is_absent(map))
        return true;
    if (map->type != YAML_MAPPING_NODE)
        return refuse_node(reader, map, "expected settings such as retention.ms: 7d");
    for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start; pair < map->data.mapping.pairs.top;
         pair++)
        if (!read_declared_setting(reader, topic, pair))
            return false;
    return true;
}

static bool read_declared_topic(struct file_reader *reader, const yaml_node_t *map)
{
    struct apply_item item = {APPLY_TOPIC, line_of_node(map)};

    if (!check_field_names(reader, map, "name, partitions, replicas, config") ||
        !read_text_field(reader, map, str_of("name"), &item.topic) ||
        !read_count_field(reader, map, "partitions", INT32_MAX, &item.partitions) ||
        !read_count_field(reader, map, "replicas", INT16_MAX, &item.replicas))
        return false;
    if (str_is_null(item.topic))
        return refuse_node(reader, map, "the topic has no name");
    return apply_items_add(reader->items, item, reader->problem) &&
           read_declared_settings(reader, item.topic, field_node(reader, map, str_of("config")));
}

/* ---- ACLs ---- */

/* Returns 0 unless an ACL can have this code. */
static int8_t code_of_acl_word(enum acl_field field, struct str word)
{
    char name[APPLY_WORD_BYTES] = "";
    int code;

    for (size_t i = 0; i < word.length && i + 1 < sizeof name; i++)
        name[i] = word.at[i] == '-' ? '_' : (char)toupper((unsigned char)word.at[i]);
    code = acl_code_of(field, str_of(name));
    return code > ACL_ANY ? (int8_t)code : 0;
}

/* Reads the one field of `names` that the ACL must have.  The field's name gives the code. */
static bool read_acl_choice(struct file_reader *reader, const yaml_node_t *map, enum acl_field field,
                            const char *names, int8_t *ret_code, struct str *ret_text)
{
    struct str rest = str_of(names), name;
    unsigned count = 0;

    while (str_next_item(&rest, &name)) {
        if (field_node(reader, map, name) == NULL)
            continue;
        if (!read_text_field(reader, map, name, ret_text))
            return false;
        *ret_code = code_of_acl_word(field, name);
        count++;
    }
    return count == 1 || refuse_node(reader, map, "an ACL needs exactly one of %s", names);
}

static bool read_acl_principal(struct file_reader *reader, const yaml_node_t *map, struct acl *acl)
{
    struct str name = STR_LITERAL("");

    if (!read_acl_choice(reader, map, ACL_FIELD_PERMISSION, "allow, deny", &acl->permission, &name))
        return false;
    if (strncasecmp(name.at, "User:", strlen("User:")) == 0 && !str_starts_with(name, "User:"))
        return refuse_node(reader, map, "%s would match no user: write User:NAME, or the name alone",
                           name.at);
    buf_reset(&reader->scratch);
    buf_printf(&reader->scratch, "%s%s", acl_principal_has_type(name.at) ? "" : "User:", name.at);
    acl->principal = buf_view(&reader->scratch);
    return reader->scratch.status == PST_OK || refuse_node(reader, map, "out of memory");
}

/* Refuses names that match nothing, because such a deny would leave access open. */
static bool read_acl_resource(struct file_reader *reader, const yaml_node_t *map, struct acl *acl)
{
    struct str prefix = STR_LITERAL("false");
    bool has_useless_star;

    if (!read_acl_choice(reader, map, ACL_FIELD_RESOURCE, RESOURCE_FIELDS, &acl->resource, &acl->name) ||
        !read_text_field(reader, map, str_of("prefix"), &prefix))
        return false;
    if (!str_list_has(STR_LITERAL("true,false"), prefix))
        return refuse_node(reader, map, "prefix: expected true or false");
    acl->pattern = str_equal_text(prefix, "true") ? ACL_PREFIXED : ACL_LITERAL;
    if (acl->resource == ACL_CLUSTER && !str_equal(acl->name, ACL_CLUSTER_NAME))
        return refuse_node(reader, map, "the cluster's name is always kafka-cluster");
    if (str_equal_text(acl->name, ACL_EVERY_NAME))
        has_useless_star = acl->pattern == ACL_PREFIXED;
    else
        has_useless_star = acl->resource == ACL_TOPIC && strchr(acl->name.at, '*') != NULL;
    return !has_useless_star ||
           refuse_node(reader, map,
                       "names have no wildcards; use \"*\" alone, or prefix: true without a star");
}

static bool read_acl_operations(struct file_reader *reader, const yaml_node_t *map, struct apply_item item)
{
    const yaml_node_t *list = field_node(reader, map, str_of("operations")), *operation;

    if (list == NULL || element_at(reader, list, 0) == NULL)
        return refuse_node(reader, map, "an ACL needs operations, such as [read, describe]");
    for (int i = 0; (operation = element_at(reader, list, i)) != NULL; i++) {
        item.acl.operation = code_of_acl_word(ACL_FIELD_OPERATION, scalar_of(operation));
        if (item.acl.operation == 0)
            return refuse_node(reader, operation,
                               "unknown operation '%.100s'; penstock acls --help lists them",
                               scalar_of(operation).at);
        if (!apply_items_add(reader->items, item, reader->problem))
            return false;
    }
    return true;
}

static bool read_declared_acl(struct file_reader *reader, const yaml_node_t *map)
{
    struct apply_item item = {APPLY_ACL, line_of_node(map), .acl.host = STR_LITERAL(ACL_EVERYWHERE)};
    char host[PEER_HOST_BYTES];

    if (!check_field_names(reader, map, "allow, deny, operations, " RESOURCE_FIELDS ", prefix, host") ||
        !read_acl_principal(reader, map, &item.acl) || !read_acl_resource(reader, map, &item.acl) ||
        !read_text_field(reader, map, str_of("host"), &item.acl.host))
        return false;
    if (peer_host_normalize(item.acl.host.at, host))
        item.acl.host = str_of(host);
    else if (!str_equal_text(item.acl.host, ACL_EVERYWHERE) && strchr(item.acl.host.at, '/') == NULL)
        return refuse_node(reader, map, "host: expected an address such as 10.0.0.1, not a host name");
    return read_acl_operations(reader, map, item);
}

/* ---- quotas ---- */

static bool read_quota_rates(struct file_reader *reader, const yaml_node_t *map, struct apply_item item)
{
    size_t count_before = reader->items->count;

    for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start; pair < map->data.mapping.pairs.top;
         pair++) {
        const yaml_node_t *value = node_at(reader, pair->value);
        char number[UNITS_TEXT_BYTES];
        const char *text;

        item.key = scalar_of(node_at(reader, pair->key));
        if (!str_list_has(STR_LITERAL(QUOTA_FIELDS), item.key))
            continue;
        text = units_convert_or_keep(item.key.at, scalar_of(value).at, number);
        if (!str_parse_double(str_of(text), &item.rate) || item.rate <= 0)
            return refuse_node(reader, value, "%s: expected a number above 0", item.key.at);
        if (!apply_items_add(reader->items, item, reader->problem))
            return false;
    }
    return reader->items->count > count_before ||
           refuse_node(reader, map, "a quota needs one of " QUOTA_FIELDS);
}

static bool read_declared_quota(struct file_reader *reader, const yaml_node_t *map)
{
    struct apply_item item = {APPLY_QUOTA, line_of_node(map)};
    bool has_entity = false;

    if (!check_field_names(reader, map, "user, client-id, ip, " QUOTA_FIELDS))
        return false;
    for (size_t i = 0; i < APPLY_ENTITY_PARTS; i++) {
        if (!read_text_field(reader, map, str_of(apply_entity_types[i]), &item.entity[i]))
            return false;
        has_entity |= !str_is_null(item.entity[i]);
    }
    return has_entity ? read_quota_rates(reader, map, item)
                      : refuse_node(reader, map, "a quota needs a user, a client-id or an ip");
}

/* ---- the file ---- */

static bool read_file_section(struct file_reader *reader, const char *name, unsigned kinds,
                              bool (*read_entry)(struct file_reader *, const yaml_node_t *))
{
    const yaml_node_t *list =
                          field_node(reader, yaml_document_get_root_node(&reader->document), str_of(name)),
                      *entry;

    if (is_absent(list))
        return true;
    if (list->type != YAML_SEQUENCE_NODE)
        return refuse_node(reader, list, "%s: expected a list, in which each entry begins with a dash", name);
    reader->items->kinds |= kinds;
    for (int i = 0; (entry = element_at(reader, list, i)) != NULL; i++)
        if (!read_entry(reader, entry))
            return false;
    return true;
}

static bool read_file_sections(struct file_reader *reader, const yaml_node_t *root)
{
    return check_field_names(reader, root, "topics, acls, quotas") &&
           read_file_section(reader, "topics", APPLY_TOPIC | APPLY_SETTING, read_declared_topic) &&
           read_file_section(reader, "acls", APPLY_ACL, read_declared_acl) &&
           read_file_section(reader, "quotas", APPLY_QUOTA, read_declared_quota);
}

static bool read_yaml_documents(struct file_reader *reader, yaml_parser_t *parser)
{
    bool is_valid = true, has_ended = false;

    while (is_valid && !has_ended) {
        const yaml_node_t *root;

        if (!yaml_parser_load(parser, &reader->document)) {
            buf_printf(reader->problem, "line %zu: invalid YAML: %s%s", parser->problem_mark.line + 1,
                       parser->problem != NULL ? parser->problem : "out of memory",
                       str_ends_with(str_of(parser->context), "alias") ? "; write \"*\" with quotes" : "");
            return false;
        }
        root = yaml_document_get_root_node(&reader->document);
        has_ended = root == NULL;
        is_valid = is_absent(root) || read_file_sections(reader, root);
        yaml_document_delete(&reader->document);
    }
    return is_valid;
}

/* Drops repeated ACLs, which cannot contradict each other, and refuses other repetitions. */
static bool sort_declared_items(struct apply_items *items, struct buf *problem)
{
    size_t kept = 0;

    apply_items_sort(items);
    for (size_t i = 0; i < items->count; i++) {
        if (kept == 0 || apply_item_compare(&items->at[kept - 1], &items->at[i]) != 0) {
            items->at[kept++] = items->at[i];
        } else if (items->at[i].kind != APPLY_ACL) {
            if (items->at[i].line > 0)
                buf_printf(problem, "line %u: ", items->at[i].line);
            apply_item_describe(&items->at[i], problem);
            buf_append_text(problem, " appears twice");
            return false;
        }
    }
    items->count = kept;
    return true;
}

bool apply_file_parse(struct str text, struct apply_items *ret, struct buf *problem)
{
    struct file_reader reader = {.items = ret, .problem = problem};
    yaml_parser_t parser;
    bool is_valid;

    if (!yaml_parser_initialize(&parser)) {
        buf_append_text(problem, "out of memory");
        return false;
    }
    buf_init(&reader.scratch, INT16_MAX);
    yaml_parser_set_input_string(&parser, (const unsigned char *)(text.length > 0 ? text.at : ""),
                                 text.length);
    is_valid = read_yaml_documents(&reader, &parser) && sort_declared_items(ret, problem);
    yaml_parser_delete(&parser);
    buf_free(&reader.scratch);
    return is_valid;
}

bool apply_file_read(const char *path, struct apply_items *ret, struct buf *problem)
{
    size_t length;
    char *text;
    enum pst_status status = file_read_all(path, APPLY_FILE_BYTES_MAX, &text, &length);
    bool is_valid;

    if (status != PST_OK) {
        buf_append_text(problem, status == PST_INVALID ? "expected a regular file" : pst_status_text(status));
        return false;
    }
    is_valid = apply_file_parse(str_of_bytes(text, length), ret, problem);
    free(text);
    return is_valid;
}

/* ---- KAFKA_CREATE_TOPICS ---- */

static bool has_listed_topic(const struct apply_items *items, struct str name)
{
    for (size_t i = 0; i < items->count; i++)
        if (str_equal(items->at[i].topic, name))
            return true;
    return false;
}

/* Lists for other images may hold flags of kafka-topics, such as --config, which are not topics. */
static bool parse_listed_topic(struct str entry, struct apply_items *items, struct buf *problem)
{
    struct apply_item topic = {APPLY_TOPIC}, policy = {APPLY_SETTING, .key = STR_LITERAL("cleanup.policy")};
    struct str rest = entry, partitions = str_null(), replicas = str_null();

    (void)str_next_part(&rest, ':', &topic.topic);
    (void)str_next_part(&rest, ':', &partitions);
    (void)str_next_part(&rest, ':', &replicas);
    if (topic.topic.length == 0 || str_starts_with(entry, "--") || has_listed_topic(items, topic.topic) ||
        !parse_topic_count(partitions, INT32_MAX, &topic.partitions) ||
        !parse_topic_count(replicas, INT16_MAX, &topic.replicas)) {
        buf_printf(problem,
                   "warning: " LIST_OPTION ": ignoring %.*s: expected each topic once, as "
                   "NAME[:PARTITIONS[:REPLICAS[:CLEANUP.POLICY]]]\n",
                   STR_FORMAT(entry));
        return true;
    }
    policy.topic = topic.topic;
    policy.value = rest;
    return apply_items_add(items, topic, problem) &&
           (rest.length == 0 || apply_items_add(items, policy, problem));
}

bool apply_topic_list_parse(const char *text, struct apply_items *ret, struct buf *problem)
{
    static const char separators[] = ",; \t\r\n\"'"; /* compose files often keep their quotes */

    ret->kinds = APPLY_TOPIC;
    for (text += strspn(text, separators); *text != '\0'; text += strspn(text, separators)) {
        struct str entry = str_of_bytes(text, strcspn(text, separators));

        if (!parse_listed_topic(entry, ret, problem))
            return false;
        text += entry.length;
    }
    return sort_declared_items(ret, problem);
}

bool apply_options_read(const char *path, const char *list, struct apply_items *ret_file,
                        struct apply_items *ret_list, struct buf *messages)
{
    struct buf problem;
    bool is_valid = false;

    buf_init(&problem, APPLY_TEXT_BYTES);
    if (path[0] != '\0' && !apply_file_read(path, ret_file, &problem))
        buf_printf(messages, "error: penstock.apply.file: %s: %.*s\n", path, STR_FORMAT(buf_view(&problem)));
    else if (list[0] != '\0' && !apply_topic_list_parse(list, ret_list, &problem))
        buf_printf(messages, "error: " LIST_OPTION ": %.*s\n", STR_FORMAT(buf_view(&problem)));
    else
        is_valid = true;
    if (is_valid && problem.length > 0)
        buf_append(messages, problem.at, problem.length);
    buf_free(&problem);
    return is_valid;
}
