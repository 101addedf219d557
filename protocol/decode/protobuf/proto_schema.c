/* Builds a Protobuf schema from its files, and finds its messages. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/base64.h"
#include "common/hashmap.h"
#include "common/varint.h"

#include <pthread.h>
#include <stdlib.h>

#define PROTO_WORK_MAX     (INT64_C(128) << 20)
#define MESSAGES_SUGGESTED 5u

/* Each file is its path, its lines, and NULL. */
static const char *const built_in_lines[] = {
#include "protocol/decode/protobuf/proto_built_in.def"
};

/* The built-in files are parsed at their first use, and never change afterwards. */
static pthread_mutex_t built_in_lock = PTHREAD_MUTEX_INITIALIZER;
static struct proto_builder built_in_files;

/* ---- building ---- */

static void init_proto_builder(struct proto_builder *builder, struct arena *arena, struct buf *reason)
{
    *builder = (struct proto_builder){
        .arena = arena, .symbols = hashmap_new(), .reason = reason, .work_left = PROTO_WORK_MAX};
    buf_init(&builder->scratch, SCHEMA_BYTES_MAX);
    /* joining two names can then never fail */
    if (arena == NULL || builder->symbols == NULL ||
        buf_reserve(&builder->scratch, 4 * PROTO_NAME_BYTES_MAX) == NULL)
        proto_refuse(builder, NULL, "out of memory");
    builder->schema = proto_alloc(builder, 1, sizeof *builder->schema);
}

void proto_add_file(struct proto_builder *builder, struct str path, struct str content, bool is_descriptor)
{
    builder->file = proto_add_node(builder, &builder->files, PROTO_IS_FILE, path);
    if (!proto_spend(builder, content.length))
        return;
    builder->file->edition = EDITION_PROTO2;
    builder->file->schema = builder->schema;
    if (is_descriptor)
        proto_read_descriptor(builder, content);
    else
        proto_read_text(builder, content);
    proto_declare_file(builder);
}

/* Only the last file can be new. */
static void run_on_proto_files(struct proto_builder *builder, void (*step)(struct proto_builder *builder))
{
    bool is_strict = builder->is_strict;

    for (struct proto_node *file = builder->files.first; file != NULL && !builder->failed;
         file = file->next) {
        builder->file = file;
        builder->is_strict = is_strict && file->next == NULL;
        proto_find_imports(builder);
        step(builder);
    }
}

/* Of several messages with one name, only the last is listed. */
static void list_proto_messages(struct proto_builder *builder)
{
    struct proto_schema *schema = builder->schema;

    schema->messages = proto_alloc(builder, schema->message_count, sizeof *schema->messages);
    if (schema->messages == NULL)
        return;
    schema->message_count = 0;
    PROTO_FOR_EACH (file, &builder->files, PROTO_IS_FILE) {
        for (const struct proto_node *node = file; node != NULL; node = proto_walk(node)) {
            if (node->role == PROTO_IS_MESSAGE && proto_find_symbol(builder, node->full_name) == node)
                schema->messages[schema->message_count++] = (struct proto_named){node->full_name, node};
        }
    }
    qsort(schema->messages, schema->message_count, sizeof *schema->messages, str_compare_elements);
}

static const struct proto_node *find_indexed_file(struct proto_builder *builder,
                                                  const struct proto_node *file)
{
    for (unsigned i = 0; file->message_count == 0 && i < SCHEMA_REFERENCES_MAX; i++) {
        const struct proto_node *imported = NULL;

        PROTO_FOR_EACH (import, file, PROTO_IS_IMPORT) {
            if (imported == NULL && import->modifier == PROTO_PUBLIC && !builder->failed)
                imported = proto_find_file(builder, import->name);
        }
        if (imported == NULL)
            break;
        file = imported;
    }
    return file;
}

/* Keeps only the builder's symbols. */
static void complete_proto_schema(struct proto_builder *builder)
{
    if (builder->files.first == NULL)
        proto_refuse(builder, NULL, "there is no .proto file");
    run_on_proto_files(builder, proto_link_file);
    if (!builder->failed)
        list_proto_messages(builder);
    run_on_proto_files(builder, proto_interpret_file);
    if (builder->is_strict)
        proto_check_file(builder);
    if (!builder->failed) {
        builder->schema->file = builder->file;
        builder->schema->indexed_file = find_indexed_file(builder, builder->file);
    }
    PROTO_FOR_EACH (file, &builder->files, PROTO_IS_FILE)
        file->parent = NULL;
    buf_free(&builder->scratch);
    hashmap_free(builder->visible);
}

static void parse_built_in_files(struct proto_builder *builder, struct buf *reason)
{
    struct buf text;

    init_proto_builder(builder, arena_new(SCHEMA_BYTES_MAX), reason);
    buf_init(&text, SCHEMA_BYTES_MAX);
    for (size_t i = 0; i < sizeof built_in_lines / sizeof built_in_lines[0]; i++) {
        const char *path = built_in_lines[i];

        buf_reset(&text);
        while (built_in_lines[++i] != NULL)
            buf_printf(&text, "%s\n", built_in_lines[i]);
        if (text.status != PST_OK)
            proto_refuse(builder, NULL, "out of memory");
        proto_add_file(builder, str_of(path), buf_view(&text), false);
    }
    buf_free(&text);
    complete_proto_schema(builder);
    builder->reason = NULL;
    if (builder->failed) {
        hashmap_free(builder->symbols);
        arena_free(builder->arena);
        builder->schema = NULL;
    }
}

void proto_begin(struct proto_builder *builder, struct arena *arena, struct buf *reason)
{
    init_proto_builder(builder, arena, reason);
    if (builder->failed)
        return;
    pthread_mutex_lock(&built_in_lock);
    if (built_in_files.schema == NULL)
        parse_built_in_files(&built_in_files, reason);
    builder->failed = built_in_files.failed;
    builder->built_in = &built_in_files;
    builder->schema->built_in = built_in_files.schema;
    pthread_mutex_unlock(&built_in_lock);
}

const struct proto_schema *proto_finish(struct proto_builder *builder)
{
    complete_proto_schema(builder);
    hashmap_free(builder->symbols);
    return builder->failed ? NULL : builder->schema;
}

/* Text that declares anything has spaces, so it is never base64. */
static void add_text_or_base64(struct proto_builder *builder, const struct schema_text *file)
{
    char *copy = str_dup(file->text);
    size_t length;

    if (copy == NULL)
        proto_refuse(builder, NULL, "out of memory");
    else if (base64_decode(copy, file->text.length, &length))
        proto_add_file(builder, file->name, str_of_bytes(copy, length), true);
    else
        proto_add_file(builder, file->name, file->text, false);
    free(copy);
}

const struct proto_schema *proto_parse(const struct schema_source *source, struct arena *arena,
                                       struct buf *reason)
{
    struct proto_builder builder;

    proto_begin(&builder, arena, reason);
    for (size_t i = 0; !builder.failed && i < source->count; i++) {
        builder.is_strict = source->is_strict && i + 1 == source->count;
        add_text_or_base64(&builder, &source->texts[i]);
    }
    return proto_finish(&builder);
}

/* ---- finding a message ---- */

static bool ends_with_proto_name(struct str full_name, struct str name)
{
    return full_name.length > name.length && str_has_suffix(full_name, name) &&
           full_name.at[full_name.length - name.length - 1] == '.';
}

/* With a null `ending`, any message is suggested. */
static void suggest_proto_messages(const struct proto_schema *schema, struct str ending, struct buf *to)
{
    for (size_t i = 0, shown = 0; i < schema->message_count && shown < MESSAGES_SUGGESTED; i++) {
        const struct proto_named *message = &schema->messages[i];

        if (str_is_null(ending) ? message->node->owner == NULL : ends_with_proto_name(message->name, ending))
            buf_printf(to, "%s%.*s", shown++ == 0 ? "; use a name such as " : ", ",
                       STR_FORMAT(message->name));
    }
}

const struct proto_node *proto_choose_message(const struct proto_schema *schema, struct str name,
                                              struct buf *reason)
{
    const struct proto_node *found;
    size_t count = 0;

    str_take_prefix(&name, ".");
    found = proto_find_message(schema, name);
    if (found != NULL)
        return found;
    for (size_t i = 0; i < schema->message_count; i++) {
        if (ends_with_proto_name(schema->messages[i].name, name)) {
            found = schema->messages[i].node;
            count++;
        }
    }
    if (count == 1)
        return found;
    buf_append_text(reason, count == 0 ? "no message is named " : "several messages are named ");
    proto_print_string(name, reason);
    suggest_proto_messages(schema, count == 0 ? str_null() : name, reason);
    return NULL;
}

const struct proto_node *proto_first_message(const struct proto_schema *schema)
{
    return schema->indexed_file->message_count == 0 ? NULL : schema->indexed_file->messages[0];
}

static bool take_message_index(struct str *bytes, int64_t *ret)
{
    const uint8_t *at = (const uint8_t *)bytes->at;
    uint64_t value = 0;
    size_t used = uvarint_load(at, at + bytes->length, VARINT32_BYTES_MAX, &value);

    *bytes = str_of_bytes(at + used, bytes->length - used);
    *ret = zigzag_decode(value);
    return used > 0 && *ret >= 0;
}

/* Serializers that work from descriptors count the entries of maps, and Java's does not. Both may use one
 * schema, so an index that makes no sense in the schema's own form is counted the other way. */
static const struct proto_node *nested_message_at(const struct proto_node *type, uint64_t index)
{
    const struct proto_node *const *all = type->messages + type->counted_messages;

    if (index >= type->counted_messages)
        return index < type->message_count && !all[index]->is_implied ? all[index] : NULL;
    if (type->messages[index]->form != PROTO_AS_MAP_ENTRY)
        return type->messages[index];
    for (size_t i = 0, left = (size_t)index; i < type->message_count; i++) {
        if (all[i]->form != PROTO_AS_MAP_ENTRY && left-- == 0)
            return all[i];
    }
    return type->messages[index];
}

/* A count of 0 is short for the first message. */
const struct proto_node *proto_take_indexes(const struct proto_schema *schema, struct str *bytes)
{
    const struct proto_node *type = schema->indexed_file;
    int64_t count, index = 0;

    if (!take_message_index(bytes, &count))
        return NULL;
    do {
        if (count > 0 && !take_message_index(bytes, &index))
            return NULL;
        type = nested_message_at(type, (uint64_t)index);
    } while (type != NULL && --count > 0);
    return type;
}

static void put_index_path(const struct proto_node *node, int64_t depth, struct buf *to)
{
    int64_t index = 0;

    if (node->role == PROTO_IS_FILE) {
        buf_put_varint(to, depth);
        return;
    }
    put_index_path(node->parent, depth + 1, to);
    while (node->parent->messages[index] != node)
        index++;
    buf_put_varint(to, index);
}

void proto_put_indexes(const struct proto_node *message, struct buf *to)
{
    if (message == message->file->messages[0])
        buf_put_u8(to, 0);
    else
        put_index_path(message, 0, to);
}
