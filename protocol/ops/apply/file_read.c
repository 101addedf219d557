#include "protocol/ops/apply/file.h"

#include "common/os/peer_address.h"
#include "common/text/units.h"
#include "protocol/ops/queue/names.h"
#include "protocol/ops/queue/rules.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#define VALUE_BYTES_MAX   32000 /* with "User:", it fits a string of the protocol */
#define MERGED_FIELDS_MAX 256
#define NESTING_MAX       5000
#define RESOURCE_FIELDS   "topic, group, transactional-id, cluster, delegation-token, user"
#define QUOTA_FIELDS                                                                                         \
    "producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate, "                 \
    "connection_creation_rate"

struct file_reader {
    yaml_document_t document;
    struct apply_items *items;
    struct buf *problem;
    size_t merged_count; /* of all merged fields */
    bool may_have_acls;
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

static bool merge_fields(struct file_reader *reader, int into, const yaml_node_t *source)
{
    const yaml_node_t *map = node_at(reader, into);

    if (source->type != YAML_MAPPING_NODE || source == map)
        return refuse_node(reader, map, "<<: expected an alias of other fields, such as *defaults");
    for (const yaml_node_pair_t *pair = source->data.mapping.pairs.start;
         pair < source->data.mapping.pairs.top; pair++) {
        if (++reader->merged_count > APPLY_ITEMS_MAX ||
            map->data.mapping.pairs.top - map->data.mapping.pairs.start > MERGED_FIELDS_MAX)
            return refuse_node(reader, map, "<<: there are too many fields to merge");
        if (find_pair(reader, map, scalar_of(node_at(reader, pair->key))) == NULL &&
            !yaml_document_append_mapping_pair(&reader->document, into, pair->key, pair->value))
            return refuse_node(reader, map, "out of memory");
    }
    return true;
}

/* Replaces each "<<" with the fields that it names.  An anchor precedes its aliases, so one pass
 * is enough. */
static bool expand_merges(struct file_reader *reader)
{
    yaml_node_t *map;

    for (int index = 1; (map = yaml_document_get_node(&reader->document, index)) != NULL; index++) {
        const yaml_node_pair_t *merge =
            map->type == YAML_MAPPING_NODE ? find_pair(reader, map, str_of("<<")) : NULL;
        const yaml_node_t *sources, *source;

        if (merge == NULL)
            continue;
        sources = node_at(reader, merge->value);
        map->data.mapping.pairs.start[merge - map->data.mapping.pairs.start] = *--map->data.mapping.pairs.top;
        for (int i = 0; (source = element_at(reader, sources, i)) != NULL; i++)
            if (!merge_fields(reader, index, source))
                return false;
    }
    return true;
}

/* Checks that the node is a mapping with only these fields, each at most once.  As in a Compose file, fields
 * that begin with x- are ignored, so that they can hold anchors. */
static bool check_field_names(struct file_reader *reader, const yaml_node_t *map, const char *names)
{
    if (map->type != YAML_MAPPING_NODE)
        return refuse_node(reader, map, "expected NAME: VALUE, where NAME is one of %s", names);
    for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start; pair < map->data.mapping.pairs.top;
         pair++) {
        const yaml_node_t *key = node_at(reader, pair->key);

        if (str_starts_with(scalar_of(key), "x-"))
            continue;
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

static bool read_yaml_boolean(struct file_reader *reader, const yaml_node_t *map, const char *name, bool *ret)
{
    struct str text = STR_LITERAL("false");

    if (!read_text_field(reader, map, str_of(name), &text))
        return false;
    *ret = strcasecmp(text.at, "true") == 0 || strcasecmp(text.at, "yes") == 0;
    return *ret || strcasecmp(text.at, "false") == 0 || strcasecmp(text.at, "no") == 0 ||
           refuse_node(reader, map, "%s: expected true or false", name);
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

/* Leaves a value, or a list with commas, in reader->scratch, followed by a NUL. */
static bool join_declared_values(struct file_reader *reader, const yaml_node_t *values)
{
    const yaml_node_t *value;

    buf_reset(&reader->scratch);
    for (int i = 0; (value = element_at(reader, values, i)) != NULL; i++) {
        if (!check_scalar(reader, value))
            return false;
        buf_printf(&reader->scratch, "%s%s", i > 0 ? "," : "", scalar_of(value).at);
    }
    buf_put_u8(&reader->scratch, '\0');
    if (reader->scratch.status != PST_OK)
        return refuse_node(reader, values, "the value is too long");
    return true;
}

/* `item` has the kind and the name. */
static bool read_declared_setting(struct file_reader *reader, struct apply_item item,
                                  const yaml_node_pair_t *pair)
{
    const yaml_node_t *key = node_at(reader, pair->key);
    char number[UNITS_TEXT_BYTES];

    if (!check_scalar(reader, key) || !join_declared_values(reader, node_at(reader, pair->value)))
        return false;
    item.line = line_of_node(key);
    item.key = scalar_of(key);
    item.value = str_of(units_convert_setting(item.key.at, buf_view(&reader->scratch).at, number));
    if (str_is_null(item.value))
        return refuse_node(reader, key, "%s: expected a whole number, or %s", item.key.at,
                           units_of_setting(item.key.at) == UNIT_BYTES ? UNITS_SIZE_FORMS
                                                                       : UNITS_DURATION_FORMS);
    return apply_items_add(reader->items, item, reader->problem);
}

static bool read_declared_settings(struct file_reader *reader, struct apply_item item, const yaml_node_t *map)
{
    if (is_absent(map))
        return true;
    if (map->type != YAML_MAPPING_NODE)
        return refuse_node(reader, map, "expected settings such as retention.ms: 7d");
    for (const yaml_node_pair_t *pair = map->data.mapping.pairs.start; pair < map->data.mapping.pairs.top;
         pair++)
        if (!read_declared_setting(reader, item, pair))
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
           read_declared_settings(reader, (struct apply_item){APPLY_SETTING, .topic = item.topic},
                                  field_node(reader, map, str_of("config")));
}

/* ---- queues and groups ---- */

static bool read_declared_rule(struct file_reader *reader, struct str queue, enum queue_rule rule,
                               const yaml_node_t *node)
{
    struct apply_item item = {APPLY_RULE, line_of_node(node), .topic = queue,
                              .key = str_of(queue_rule_names[rule])};
    struct queue_rules rules;
    const char *fault;

    if (!join_declared_values(reader, node))
        return false;
    fault = queue_rule_set(&rules, rule, str_of(buf_view(&reader->scratch).at));
    item.value = queue_rule_text(&rules, rule);
    return fault == NULL ? apply_items_add(reader->items, item, reader->problem)
                         : refuse_node(reader, node, "%s", fault);
}

static bool read_declared_queue(struct file_reader *reader, const yaml_node_t *map)
{
    struct apply_item item = {APPLY_QUEUE, line_of_node(map)};

    if (!check_field_names(reader, map,
                           "name, max_attempts, backoff_ms, lock_ms, ordered, retention_ms, "
                           "dead_retention_ms, partitions, replicas, finished_retention_ms, max_running") ||
        !read_text_field(reader, map, str_of("name"), &item.topic))
        return false;
    if (queue_name_fault(item.topic) != NULL)
        return refuse_node(reader, map, "%s", queue_name_fault(item.topic));
    for (enum queue_rule rule = QUEUE_MAX_ATTEMPTS; rule < QUEUE_RULE_COUNT; rule++) {
        const yaml_node_t *node = field_node(reader, map, str_of(queue_rule_names[rule]));

        if (node != NULL && !read_declared_rule(reader, item.topic, rule, node))
            return false;
    }
    return apply_items_add(reader->items, item, reader->problem);
}

static bool read_declared_group(struct file_reader *reader, const yaml_node_t *map)
{
    struct apply_item item = {APPLY_GROUP};

    if (!check_field_names(reader, map, "name, config") ||
        !read_text_field(reader, map, str_of("name"), &item.topic))
        return false;
    if (str_is_null(item.topic))
        return refuse_node(reader, map, "the group has no name");
    return read_declared_settings(reader, item, field_node(reader, map, str_of("config")));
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

/* Returns the one field of `names` that the ACL must have, which is a name or a list of names, or NULL.  The
 * field's own name gives the code. */
static const yaml_node_t *read_acl_choice(struct file_reader *reader, const yaml_node_t *map,
                                          enum acl_field field, const char *names, int8_t *ret_code)
{
    const yaml_node_t *list = NULL, *element;
    struct str rest = str_of(names), name;
    unsigned count = 0;

    while (str_next_item(&rest, &name)) {
        if (field_node(reader, map, name) == NULL)
            continue;
        list = field_node(reader, map, name);
        *ret_code = code_of_acl_word(field, name);
        count++;
    }
    if (count != 1 || list == NULL || element_at(reader, list, 0) == NULL) {
        refuse_node(reader, map, "an ACL needs exactly one of %s, with a name or a list of names", names);
        return NULL;
    }
    for (int i = 0; (element = element_at(reader, list, i)) != NULL; i++)
        if (!check_scalar(reader, element))
            return NULL;
    return list;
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

static bool add_acls_of_user(struct file_reader *reader, const yaml_node_t *map, struct apply_item item,
                             struct str user)
{
    const yaml_node_t *names = read_acl_choice(reader, map, ACL_FIELD_RESOURCE, RESOURCE_FIELDS,
                                               &item.acl.resource),
                      *name;

    if (user.length == 0)
        return refuse_node(reader, map, "the user's name is empty");
    buf_reset(&reader->scratch);
    buf_printf(&reader->scratch, "%s%s", acl_principal_has_type(user.at) ? "" : "User:", user.at);
    item.acl.principal = buf_view(&reader->scratch);
    if (reader->scratch.status != PST_OK)
        return refuse_node(reader, map, "out of memory");
    for (int i = 0; names != NULL && (name = element_at(reader, names, i)) != NULL; i++) {
        item.acl.name = scalar_of(name);
        if (!read_acl_operations(reader, map, item))
            return false;
    }
    return names != NULL;
}

static bool read_declared_acl(struct file_reader *reader, const yaml_node_t *map)
{
    struct apply_item item = {APPLY_ACL, line_of_node(map), .acl.host = STR_LITERAL(ACL_EVERYWHERE)};
    const yaml_node_t *users, *user;
    char host[PEER_HOST_BYTES];
    bool is_prefix;

    if (!check_field_names(reader, map,
                           "allow, deny, operations, " RESOURCE_FIELDS ", prefix, host, force") ||
        !read_yaml_boolean(reader, map, "prefix", &is_prefix) ||
        !read_yaml_boolean(reader, map, "force", &item.is_forced) ||
        !read_text_field(reader, map, str_of("host"), &item.acl.host))
        return false;
    item.acl.pattern = is_prefix ? ACL_PREFIXED : ACL_LITERAL;
    if (peer_host_normalize(item.acl.host.at, host))
        item.acl.host = str_of(host);
    users = read_acl_choice(reader, map, ACL_FIELD_PERMISSION, "allow, deny", &item.acl.permission);
    for (int i = 0; users != NULL && (user = element_at(reader, users, i)) != NULL; i++)
        if (!add_acls_of_user(reader, map, item, scalar_of(user)))
            return false;
    return users != NULL;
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

/* Ends the line about a mistake. */
static void count_skipped_entry(struct apply_items *items, struct buf *problem)
{
    items->skipped++;
    buf_put_u8(problem, '\n');
}

static bool has_acl_field(struct file_reader *reader, const yaml_node_t *node)
{
    return node != NULL && node->type == YAML_MAPPING_NODE &&
           (find_pair(reader, node, str_of("acls")) != NULL ||
            find_pair(reader, node, str_of("deny")) != NULL ||
            find_pair(reader, node, str_of("allow")) != NULL);
}

/* Wrong indentation can put ACLs into another section. */
static bool holds_misplaced_acls(struct file_reader *reader, const yaml_node_t *entry)
{
    return entry->type == YAML_MAPPING_NODE &&
           (has_acl_field(reader, entry) ||
            has_acl_field(reader, field_node(reader, entry, str_of("config"))));
}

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
    for (int i = 0; (entry = element_at(reader, list, i)) != NULL; i++) {
        size_t count_before = reader->items->count;

        if (read_entry(reader, entry))
            continue;
        if (kinds == APPLY_ACL || holds_misplaced_acls(reader, entry) || reader->problem->status != PST_OK)
            return false;
        reader->items->count = count_before;
        count_skipped_entry(reader->items, reader->problem);
    }
    return true;
}

static bool read_file_sections(struct file_reader *reader, const yaml_node_t *root)
{
    return expand_merges(reader) && check_field_names(reader, root, "topics, acls, quotas, queues, groups") &&
           read_file_section(reader, "queues", APPLY_QUEUE, read_declared_queue) &&
           read_file_section(reader, "groups", APPLY_GROUP | APPLY_SETTING, read_declared_group) &&
           read_file_section(reader, "topics", APPLY_TOPIC | APPLY_SETTING, read_declared_topic) &&
           read_file_section(reader, "acls", APPLY_ACL, read_declared_acl) &&
           read_file_section(reader, "quotas", APPLY_QUOTA, read_declared_quota);
}

/* libyaml's time grows with the square of the depth, and its loader cannot be stopped.  So a second parser
 * reads each document first.  It leaves all other errors to the loader. */
static bool check_document_depth(struct file_reader *reader, yaml_parser_t *ahead)
{
    yaml_event_t event;

    for (int depth = 0; yaml_parser_parse(ahead, &event);) {
        yaml_event_type_t type = event.type;
        size_t line = event.start_mark.line + 1;

        yaml_event_delete(&event);
        if (type == YAML_DOCUMENT_END_EVENT || type == YAML_NO_EVENT)
            break;
        depth += type == YAML_SEQUENCE_START_EVENT || type == YAML_MAPPING_START_EVENT;
        depth -= type == YAML_SEQUENCE_END_EVENT || type == YAML_MAPPING_END_EVENT;
        if (depth > NESTING_MAX) {
            buf_printf(reader->problem, "line %zu: invalid YAML: it is nested more than %d deep", line,
                       NESTING_MAX);
            return false;
        }
    }
    return true;
}

static bool load_yaml_document(struct file_reader *reader, yaml_parser_t *parser)
{
    if (yaml_parser_load(parser, &reader->document))
        return true;
    buf_printf(reader->problem, "line %zu: invalid YAML: %s%s", parser->problem_mark.line + 1,
               parser->problem != NULL ? parser->problem : "out of memory",
               str_ends_with(str_of(parser->context), "alias") ? "; write \"*\" with quotes" : "");
    return false;
}

static bool read_yaml_documents(struct file_reader *reader, yaml_parser_t *parser, yaml_parser_t *ahead)
{
    bool is_valid = true, has_ended = false;

    while (is_valid && !has_ended) {
        const yaml_node_t *root;

        if (!check_document_depth(reader, ahead) || !load_yaml_document(reader, parser)) {
            count_skipped_entry(reader->items, reader->problem);
            return !reader->may_have_acls;
        }
        root = yaml_document_get_root_node(&reader->document);
        has_ended = root == NULL;
        is_valid = is_absent(root) || read_file_sections(reader, root);
        yaml_document_delete(&reader->document);
    }
    return is_valid;
}

/* Returns the end of the items that stand or fall with the first: a topic's settings, and repetitions. */
static size_t end_of_declaration(const struct apply_items *items, size_t first,
                                 const struct apply_item **ret_repeated)
{
    size_t end = first + 1;

    for (*ret_repeated = NULL; end < items->count; end++) {
        if (apply_item_compare(&items->at[end - 1], &items->at[end]) == 0)
            *ret_repeated = *ret_repeated != NULL ? *ret_repeated : &items->at[end];
        else if (items->at[end].kind != APPLY_SETTING && items->at[end].kind != APPLY_RULE)
            break;
    }
    return end;
}

/* Keeps one of several equal ACLs, which cannot contradict each other.  Other repetitions are mistakes. */
static void sort_declared_items(struct apply_items *items, struct buf *problem)
{
    size_t kept = 0;

    apply_items_sort(items);
    for (size_t first = 0, end; first < items->count; first = end) {
        const struct apply_item *repeated;

        end = end_of_declaration(items, first, &repeated);
        if (repeated == NULL) {
            memmove(&items->at[kept], &items->at[first], (end - first) * sizeof *items->at);
            kept += end - first;
        } else if (repeated->kind == APPLY_ACL) {
            items->at[kept++] = items->at[first];
        } else {
            buf_printf(problem, "line %u: ", repeated->line);
            apply_item_describe(repeated, problem);
            buf_append_text(problem, " appears twice");
            count_skipped_entry(items, problem);
        }
    }
    items->count = kept;
}

/* For a text that is not valid YAML. */
static bool mentions_acls(struct str text)
{
    return text.length > 0 && (memmem(text.at, text.length, "acls", 4) != NULL ||
                               memmem(text.at, text.length, "deny", 4) != NULL);
}

static bool open_yaml_parser(yaml_parser_t *parser, struct str text, struct buf *problem)
{
    if (!yaml_parser_initialize(parser)) {
        buf_append_text(problem, "out of memory");
        return false;
    }
    yaml_parser_set_input_string(parser, (const unsigned char *)(text.length > 0 ? text.at : ""),
                                 text.length);
    return true;
}

bool apply_file_parse(struct str text, struct apply_items *ret, struct buf *problem)
{
    struct file_reader reader = {.items = ret, .problem = problem, .may_have_acls = mentions_acls(text)};
    const char *fault = input_text_check(&text);
    yaml_parser_t parser, ahead;
    bool is_valid;

    if (fault != NULL) {
        buf_append_text(problem, fault);
        return false;
    }
    if (!open_yaml_parser(&parser, text, problem))
        return false;
    if (!open_yaml_parser(&ahead, text, problem)) {
        yaml_parser_delete(&parser);
        return false;
    }
    buf_init(&reader.scratch, INT16_MAX);
    is_valid = read_yaml_documents(&reader, &parser, &ahead);
    if (is_valid)
        sort_declared_items(ret, problem);
    yaml_parser_delete(&parser);
    yaml_parser_delete(&ahead);
    buf_free(&reader.scratch);
    return is_valid;
}

bool apply_file_read(const char *path, file_read_fn *read_file, struct apply_items *ret, struct buf *problem)
{
    size_t length;
    char *text;
    enum pst_status status = read_file(path, APPLY_FILE_BYTES_MAX, &text, &length);
    bool is_valid;

    if (status != PST_OK) {
        buf_append_text(problem, status == PST_INVALID ? "expected a regular file"
                                 : status == PST_FULL  ? "the file is larger than 16 MiB"
                                                       : pst_status_text(status));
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
                   "ignoring %.*s: expected each topic once, as "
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
    apply_items_sort(ret);
    return true;
}
