/* Decides whether one Protobuf schema reads the data of another, with the verdicts of Confluent's registry.
 * Messages are matched by name and fields by number. Each pair of messages is compared once. */
#include "protocol/decode/protobuf/proto_internal.h"

#include "common/hashmap.h"

#include <stdio.h>
#include <stdlib.h>

struct message_pair {
    const struct proto_node *reader, *writer;
};

struct proto_comparison {
    struct schema_reasons *reasons;
    struct hashmap *seen; /* the pairs that were queued */
    struct buf pairs;     /* struct message_pair */
    bool lacks_memory;
    char path[2 * PROTO_NAME_BYTES_MAX + 2];
};

static struct str path_of_member(struct proto_comparison *it, const struct proto_node *node)
{
    const struct proto_node *parent = node->parent;

    if (parent->form == PROTO_AS_MAP_ENTRY && parent->owner != NULL)
        snprintf(it->path, sizeof it->path, "%s.%s.%s", parent->parent->full_name.at, parent->owner->name.at,
                 node->name.at);
    else
        snprintf(it->path, sizeof it->path, "%s.%s", parent->full_name.at, node->name.at);
    return str_of(it->path);
}

static void queue_message_pair(struct proto_comparison *it, const struct proto_node *reader,
                               const struct proto_node *writer)
{
    const struct message_pair pair = {.reader = reader, .writer = writer};
    struct str key = str_of_bytes(&pair, sizeof pair);

    if (reader == writer || it->lacks_memory || hashmap_get(it->seen, key) != NULL)
        return;
    buf_append_str(&it->pairs, key);
    it->lacks_memory = it->pairs.status != PST_OK || hashmap_put(it->seen, key, it) != PST_OK;
}

/* Returns one kind for all that can replace each other. */
static enum proto_kind interchangeable_kind(enum proto_kind kind)
{
    if (kind == PROTO_SINT32 || kind == PROTO_SINT64)
        return PROTO_SINT64;
    if (kind == PROTO_SFIXED32)
        return PROTO_FIXED32;
    if (kind == PROTO_SFIXED64)
        return PROTO_FIXED64;
    if (kind == PROTO_STRING)
        return PROTO_BYTES;
    return proto_wire_of(kind) == WIRE_VARINT ? PROTO_INT64 : kind;
}

static struct str name_within_package(const struct proto_node *message)
{
    size_t skipped = message->file->full_name.length + (message->file->full_name.length > 0);

    return str_of_bytes(message->full_name.at + skipped, message->full_name.length - skipped);
}

static bool is_same_message_name(const struct proto_node *a, const struct proto_node *b)
{
    return str_equal(a->full_name, b->full_name) || str_equal(name_within_package(a), name_within_package(b));
}

/* Returns the code of an incompatible change, or NULL. A stored schema may lack an import. */
static const char *change_of_field_type(const struct proto_node *reader, const struct proto_node *writer)
{
    if (reader->kind == PROTO_UNRESOLVED || writer->kind == PROTO_UNRESOLVED)
        return str_equal(reader->type_name, writer->type_name) ? NULL : "FIELD_NAMED_TYPE_CHANGED";
    if ((reader->kind == PROTO_MESSAGE) != (writer->kind == PROTO_MESSAGE))
        return "FIELD_KIND_CHANGED";
    if (reader->kind != PROTO_MESSAGE)
        return interchangeable_kind(reader->kind) == interchangeable_kind(writer->kind)
                   ? NULL
                   : "FIELD_SCALAR_KIND_CHANGED";
    if (proto_is_map(reader) != proto_is_map(writer) || reader->is_delimited != writer->is_delimited)
        return "FIELD_KIND_CHANGED";
    return proto_is_map(reader) || is_same_message_name(reader->of, writer->of) ? NULL
                                                                                : "FIELD_NAMED_TYPE_CHANGED";
}

static const char *type_in_reason(const struct proto_node *field, const struct proto_node *other)
{
    if (field->is_delimited && !other->is_delimited)
        return "a group";
    return proto_is_map(field) ? "a map" : proto_type_text(field);
}

static void compare_field_pair(struct proto_comparison *it, const struct proto_node *reader,
                               const struct proto_node *writer)
{
    struct schema_reasons *reasons = it->reasons;
    const char *code = change_of_field_type(reader, writer);
    bool has_labels = reader->modifier != PROTO_PLAIN && writer->modifier != PROTO_PLAIN;

    if (code != NULL)
        schema_add_reason(reasons, code, path_of_member(it, reader),
                          "field %d is %s in %s, but %s in %s; give it a new number", reader->number,
                          type_in_reason(reader, writer), reasons->reader, type_in_reason(writer, reader),
                          reasons->writer);
    else if (reader->kind == PROTO_MESSAGE && writer->kind == PROTO_MESSAGE)
        queue_message_pair(it, reader->of, writer->of);
    else if (proto_wire_of(reader->kind) != WIRE_SIZED && has_labels && reader->modifier != writer->modifier)
        schema_add_reason(reasons, "FIELD_NUMERIC_LABEL_CHANGED", path_of_member(it, reader),
                          "field %d is %s in %s, but %s in %s", reader->number,
                          proto_modifier_names[reader->modifier], reasons->reader,
                          proto_modifier_names[writer->modifier], reasons->writer);
}

/* Fields that the writer may set together must not replace each other in the reader. */
static void find_moves_into_oneofs(struct proto_comparison *it, struct message_pair pair)
{
    const struct proto_node *oneof = NULL, *earlier = NULL; /* the writer's field for an earlier member */

    PROTO_FOR_EACH (field, pair.reader, PROTO_IS_FIELD) {
        const struct proto_node *written = proto_field_numbered(pair.writer, field->number);

        if (field->oneof == NULL || written == NULL)
            continue;
        if (field->oneof == oneof && (written->oneof == NULL || written->oneof != earlier->oneof))
            schema_add_reason(it->reasons,
                              written->oneof == earlier->oneof ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
                                                               : "FIELD_MOVED_TO_EXISTING_ONEOF",
                              path_of_member(it, written->oneof == NULL ? written : earlier),
                              "%s can set both %s and %s, but %s has them in the oneof %s",
                              it->reasons->writer, earlier->name.at, written->name.at, it->reasons->reader,
                              oneof->name.at);
        oneof = field->oneof;
        earlier = written;
    }
}

/* Marks each oneof of the writer whose name or one of whose fields the reader has. */
static bool mark_kept_oneofs(struct message_pair pair, bool *is_kept)
{
    size_t count = pair.writer->oneof_count;
    struct proto_named *oneofs = calloc(count, sizeof *oneofs);

    if (oneofs == NULL)
        return false;
    PROTO_FOR_EACH (oneof, pair.writer, PROTO_IS_ONEOF)
        oneofs[oneof->oneof_index] = (struct proto_named){oneof->name, oneof};
    qsort(oneofs, count, sizeof *oneofs, str_compare_elements);
    PROTO_FOR_EACH (oneof, pair.reader, PROTO_IS_ONEOF) {
        const struct proto_node *written = proto_find_named(oneofs, count, oneof->name);

        if (written != NULL)
            is_kept[written->oneof_index] = true;
    }
    PROTO_FOR_EACH (field, pair.writer, PROTO_IS_FIELD) {
        if (field->oneof != NULL && proto_field_numbered(pair.reader, field->number) != NULL)
            is_kept[field->oneof->oneof_index] = true;
    }
    free(oneofs);
    return true;
}

/* A field may leave its oneof, and a whole oneof may be removed. */
static void find_removals_from_oneofs(struct proto_comparison *it, struct message_pair pair)
{
    bool *is_kept = calloc(pair.writer->oneof_count, sizeof *is_kept);

    if (is_kept == NULL || !mark_kept_oneofs(pair, is_kept)) {
        it->lacks_memory = true;
        free(is_kept);
        return;
    }
    PROTO_FOR_EACH (field, pair.writer, PROTO_IS_FIELD) {
        if (field->oneof != NULL && is_kept[field->oneof->oneof_index] &&
            proto_field_numbered(pair.reader, field->number) == NULL)
            schema_add_reason(it->reasons, "ONEOF_FIELD_REMOVED", path_of_member(it, field),
                              "field %d is in the oneof %s in %s, but not in %s", field->number,
                              field->oneof->name.at, it->reasons->writer, it->reasons->reader);
    }
    free(is_kept);
}

static void compare_message_pair(struct proto_comparison *it, struct message_pair pair)
{
    struct schema_reasons *reasons = it->reasons;

    PROTO_FOR_EACH (field, pair.reader, PROTO_IS_FIELD) {
        const struct proto_node *written = proto_field_numbered(pair.writer, field->number);

        if (written != NULL)
            compare_field_pair(it, field, written);
        else if (field->is_required)
            schema_add_reason(reasons, "REQUIRED_FIELD_ADDED", path_of_member(it, field),
                              "%s requires field %d, which %s lacks", reasons->reader, field->number,
                              reasons->writer);
    }
    PROTO_FOR_EACH (field, pair.writer, PROTO_IS_FIELD) {
        if (field->is_required && proto_field_numbered(pair.reader, field->number) == NULL)
            schema_add_reason(reasons, "REQUIRED_FIELD_REMOVED", path_of_member(it, field),
                              "%s requires field %d, which %s lacks", reasons->writer, field->number,
                              reasons->reader);
    }
    if (pair.reader->oneof_count > 0)
        find_moves_into_oneofs(it, pair);
    if (pair.writer->oneof_count > 0)
        find_removals_from_oneofs(it, pair);
}

static void queue_written_messages(struct proto_comparison *it, const struct proto_schema *reader,
                                   const struct proto_node *parent)
{
    PROTO_FOR_EACH (written, parent, PROTO_IS_MESSAGE) {
        const struct proto_node *read = proto_find_message(reader, written->full_name);

        if (written->form == PROTO_AS_MAP_ENTRY)
            continue;
        if (read == NULL) {
            schema_add_reason(it->reasons, "MESSAGE_REMOVED", written->full_name,
                              "%s has this message, but %s does not", it->reasons->writer,
                              it->reasons->reader);
            continue;
        }
        queue_message_pair(it, read, written);
        queue_written_messages(it, reader, written);
    }
}

bool proto_reads(const struct proto_schema *reader, const struct proto_schema *writer,
                 struct schema_reasons *reasons)
{
    struct proto_comparison it = {.reasons = reasons};
    size_t count_before = reasons->count;

    if (!str_equal(reader->file->full_name, writer->file->full_name)) {
        schema_add_reason(reasons, "PACKAGE_CHANGED", STR_LITERAL(""),
                          "the package is \"%s\" in %s, but \"%s\" in %s", reader->file->full_name.at,
                          reasons->reader, writer->file->full_name.at, reasons->writer);
        return false;
    }
    it.seen = hashmap_new();
    it.lacks_memory = it.seen == NULL;
    buf_init(&it.pairs, SCHEMA_BYTES_MAX);
    queue_written_messages(&it, reader, writer->indexed_file);
    for (size_t i = 0; i < it.pairs.length / sizeof(struct message_pair); i++)
        compare_message_pair(&it, ((const struct message_pair *)(void *)it.pairs.at)[i]);
    if (it.lacks_memory)
        schema_add_reason(reasons, "TOO_COMPLEX", STR_LITERAL(""), "the comparison ran out of memory");
    buf_free(&it.pairs);
    hashmap_free(it.seen);
    return reasons->count == count_before;
}

/* ---- message indexes ---- */

static enum proto_positions compare_nested_positions(struct message_pair pair, bool skips_entries)
{
    enum proto_positions result = PROTO_POSITIONS_EQUAL;
    size_t skipped = 0;

    for (size_t i = 0; i < pair.writer->counted_messages; i++) {
        const struct proto_node *written = pair.writer->messages[i];
        const struct proto_node *read =
            i - skipped < pair.reader->counted_messages ? pair.reader->messages[i - skipped] : NULL;

        if (written->form == PROTO_AS_MAP_ENTRY)
            skipped += skips_entries;
        else if (read == NULL || read->form == PROTO_AS_MAP_ENTRY)
            result = PROTO_POSITIONS_SHIFTED;
        else if (!str_equal(read->name, written->name))
            return PROTO_POSITIONS_CONFLICT;
    }
    return result;
}

enum proto_positions proto_compare_positions(const struct proto_schema *reader,
                                             const struct proto_schema *writer, bool skips_entries)
{
    enum proto_positions worst = PROTO_POSITIONS_EQUAL;

    for (const struct proto_node *node = writer->file; node != NULL; node = proto_walk(node)) {
        const struct proto_node *read =
            node->role == PROTO_IS_MESSAGE ? proto_find_message(reader, node->full_name) : NULL;
        enum proto_positions result =
            read == NULL ? worst
                         : compare_nested_positions((struct message_pair){.reader = read, .writer = node},
                                                    skips_entries);

        if (result > worst)
            worst = result;
    }
    return worst;
}
