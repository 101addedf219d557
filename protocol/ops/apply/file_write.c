#include "protocol/ops/apply/file.h"

#include <stdlib.h>
#include <yaml.h>

struct file_writer {
    yaml_emitter_t emitter;
    yaml_event_t event;
    bool has_failed;
    const struct apply_item *next, *end;
};

/* Takes the result of the function that has initialized writer->event. */
static void emit_event(struct file_writer *writer, int is_initialized)
{
    if (is_initialized && writer->has_failed)
        yaml_event_delete(&writer->event);
    else if (!is_initialized || !yaml_emitter_emit(&writer->emitter, &writer->event))
        writer->has_failed = true;
}

static void emit_scalar(struct file_writer *writer, struct str text)
{
    yaml_scalar_style_t style =
        apply_file_spells_null(text) ? YAML_DOUBLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE;

    emit_event(writer, yaml_scalar_event_initialize(&writer->event, NULL, NULL, (yaml_char_t *)text.at,
                                                    (int)text.length, true, true, style));
}

static void emit_field(struct file_writer *writer, const char *name, struct str value)
{
    emit_scalar(writer, str_of(name));
    emit_scalar(writer, value);
}

static void emit_number_field(struct file_writer *writer, const char *name, double value)
{
    char text[32];

    snprintf(text, sizeof text, "%.15g", value);
    if (strtod(text, NULL) != value)
        snprintf(text, sizeof text, "%.17g", value);
    if (value > 0)
        emit_field(writer, name, str_of(text));
}

static void begin_mapping(struct file_writer *writer)
{
    emit_event(writer, yaml_mapping_start_event_initialize(&writer->event, NULL, NULL, true,
                                                           YAML_BLOCK_MAPPING_STYLE));
}

static void end_mapping(struct file_writer *writer)
{
    emit_event(writer, yaml_mapping_end_event_initialize(&writer->event));
}

static void begin_list_field(struct file_writer *writer, const char *name, yaml_sequence_style_t style)
{
    emit_scalar(writer, str_of(name));
    emit_event(writer, yaml_sequence_start_event_initialize(&writer->event, NULL, NULL, true, style));
}

static void end_list_field(struct file_writer *writer)
{
    emit_event(writer, yaml_sequence_end_event_initialize(&writer->event));
}

/* Skips internal items. */
static bool next_item_is(struct file_writer *writer, enum apply_kind kind)
{
    while (writer->next != writer->end && apply_item_is_internal(writer->next))
        writer->next++;
    return writer->next != writer->end && writer->next->kind == kind;
}

/* Returns whether the next item differs from `first` only in its operation or its key. */
static bool next_item_continues(struct file_writer *writer, struct apply_item first)
{
    if (!next_item_is(writer, first.kind))
        return false;
    first.acl.operation = writer->next->acl.operation;
    first.key = writer->next->key;
    return apply_item_compare(&first, writer->next) == 0;
}

static void emit_topic_entry(struct file_writer *writer)
{
    const struct apply_item *topic = writer->next++;

    emit_field(writer, "name", topic->topic);
    emit_number_field(writer, "partitions", topic->partitions);
    emit_number_field(writer, "replicas", topic->replicas);
    if (!next_item_is(writer, APPLY_SETTING))
        return;
    emit_scalar(writer, str_of("config"));
    begin_mapping(writer);
    for (; next_item_is(writer, APPLY_SETTING); writer->next++)
        emit_field(writer, writer->next->key.at, writer->next->value);
    end_mapping(writer);
}

static void emit_acl_entry(struct file_writer *writer)
{
    const struct apply_item *first = writer->next;
    char word[APPLY_WORD_BYTES];

    emit_field(writer, apply_acl_word(ACL_FIELD_PERMISSION, first->acl.permission, word),
               first->acl.principal);
    begin_list_field(writer, "operations", YAML_FLOW_SEQUENCE_STYLE);
    for (; next_item_continues(writer, *first); writer->next++)
        emit_scalar(writer, str_of(apply_acl_word(ACL_FIELD_OPERATION, writer->next->acl.operation, word)));
    end_list_field(writer);
    emit_field(writer, apply_acl_word(ACL_FIELD_RESOURCE, first->acl.resource, word), first->acl.name);
    if (first->acl.pattern == ACL_PREFIXED)
        emit_field(writer, "prefix", str_of("true"));
    if (!str_equal_text(first->acl.host, ACL_EVERYWHERE))
        emit_field(writer, "host", first->acl.host);
}

static void emit_quota_entry(struct file_writer *writer)
{
    const struct apply_item *first = writer->next;

    for (size_t i = 0; i < APPLY_ENTITY_PARTS; i++)
        if (!str_is_null(first->entity[i]))
            emit_field(writer, apply_entity_types[i], first->entity[i]);
    for (; next_item_continues(writer, *first); writer->next++)
        emit_number_field(writer, writer->next->key.at, writer->next->rate);
}

static void emit_queue_entry(struct file_writer *writer)
{
    emit_field(writer, "name", writer->next++->topic);
    for (; next_item_is(writer, APPLY_RULE); writer->next++) {
        if (!str_equal_text(writer->next->key, "backoff_ms")) {
            emit_field(writer, writer->next->key.at, writer->next->value);
            continue;
        }
        begin_list_field(writer, writer->next->key.at, YAML_FLOW_SEQUENCE_STYLE);
        for (struct str rest = writer->next->value, value; str_next_item(&rest, &value);)
            emit_scalar(writer, value);
        end_list_field(writer);
    }
}

static void emit_group_entry(struct file_writer *writer)
{
    const struct apply_item *first = writer->next;

    emit_field(writer, "name", first->topic);
    emit_scalar(writer, str_of("config"));
    begin_mapping(writer);
    for (; next_item_continues(writer, *first); writer->next++)
        emit_field(writer, writer->next->key.at, writer->next->value);
    end_mapping(writer);
}

static void emit_section(struct file_writer *writer, const char *name, enum apply_kind kind,
                         void (*emit_entry)(struct file_writer *))
{
    begin_list_field(writer, name, YAML_BLOCK_SEQUENCE_STYLE);
    while (next_item_is(writer, kind)) {
        begin_mapping(writer);
        emit_entry(writer);
        end_mapping(writer);
    }
    end_list_field(writer);
}

static int append_emitted(void *arg, unsigned char *bytes, size_t length)
{
    struct buf *to = arg;

    buf_append(to, bytes, length);
    return to->status == PST_OK;
}

bool apply_file_write(const struct apply_items *items, struct buf *to, struct buf *problem)
{
    struct file_writer writer = {.next = items->at,
                                 .end = items->count > 0 ? items->at + items->count : items->at};

    writer.has_failed = !yaml_emitter_initialize(&writer.emitter);
    yaml_emitter_set_output(&writer.emitter, append_emitted, to);
    yaml_emitter_set_width(&writer.emitter, -1);
    emit_event(&writer, yaml_stream_start_event_initialize(&writer.event, YAML_UTF8_ENCODING));
    emit_event(&writer, yaml_document_start_event_initialize(&writer.event, NULL, NULL, NULL, true));
    begin_mapping(&writer);
    if ((items->kinds & APPLY_TOPIC) != 0)
        emit_section(&writer, "topics", APPLY_TOPIC, emit_topic_entry);
    if ((items->kinds & APPLY_ACL) != 0)
        emit_section(&writer, "acls", APPLY_ACL, emit_acl_entry);
    if ((items->kinds & APPLY_QUOTA) != 0)
        emit_section(&writer, "quotas", APPLY_QUOTA, emit_quota_entry);
    /* Without these sections, releases that have no queues can read the file too. */
    if (next_item_is(&writer, APPLY_QUEUE))
        emit_section(&writer, "queues", APPLY_QUEUE, emit_queue_entry);
    if (next_item_is(&writer, APPLY_GROUP))
        emit_section(&writer, "groups", APPLY_GROUP, emit_group_entry);
    end_mapping(&writer);
    emit_event(&writer, yaml_document_end_event_initialize(&writer.event, true));
    emit_event(&writer, yaml_stream_end_event_initialize(&writer.event));
    yaml_emitter_delete(&writer.emitter);
    if (writer.has_failed)
        buf_append_text(problem, to->status != PST_OK
                                     ? "the file would be too large"
                                     : "a name or a value is not UTF-8, which YAML requires");
    return !writer.has_failed;
}
