/* Reads a FileDescriptorProto. The field numbers are those of google/protobuf/descriptor.proto. */
#include "broker/decode/proto_internal.h"

enum { OF_ANY_NAME = 1 };
enum { OF_FILE_PACKAGE = 2, OF_FILE_MESSAGE = 4, OF_FILE_ENUM = 5, OF_FILE_SYNTAX = 12 };
enum { OF_MESSAGE_FIELD = 2, OF_MESSAGE_NESTED = 3, OF_MESSAGE_ENUM = 4, OF_MESSAGE_OPTIONS = 7 };
enum { OF_OPTIONS_MAP_ENTRY = 7 };
enum {
    OF_FIELD_NUMBER = 3,
    OF_FIELD_LABEL = 4,
    OF_FIELD_TYPE = 5,
    OF_FIELD_TYPE_NAME = 6,
    OF_FIELD_ONEOF = 9
};
enum { OF_ENUM_VALUE = 2, OF_VALUE_NUMBER = 2 };
enum { LABEL_REPEATED = 3 };

#define DESCRIPTOR_MALFORMED "its descriptor is malformed"

/* Returns the last item with this number. If there is none, the item's number is 0 and it is empty. */
static struct proto_item descriptor_item(struct str message, uint32_t number)
{
    struct proto_item found = {.bytes = STR_LITERAL("")}, item;

    while (proto_take_item(&message, &item)) {
        if (item.number == number)
            found = item;
    }
    return found;
}

static void read_field_descriptor(struct proto_builder *builder, struct proto_type *message, struct str bytes,
                                  bool is_proto3)
{
    struct proto_item oneof = descriptor_item(bytes, OF_FIELD_ONEOF);
    uint64_t kind = descriptor_item(bytes, OF_FIELD_TYPE).value;

    if (kind > PROTO_SINT64 || oneof.value >= UINT16_MAX) {
        proto_refuse(builder, DESCRIPTOR_MALFORMED);
        return;
    }
    proto_add_field(
        builder, message, descriptor_item(bytes, OF_ANY_NAME).bytes,
        &(struct proto_field){.number = (int64_t)descriptor_item(bytes, OF_FIELD_NUMBER).value,
                              .kind = (enum proto_kind)kind,
                              .is_repeated = descriptor_item(bytes, OF_FIELD_LABEL).value == LABEL_REPEATED,
                              .has_presence = !is_proto3,
                              .oneof = oneof.number == 0 ? 0 : (uint32_t)oneof.value + 1,
                              .type_name = descriptor_item(bytes, OF_FIELD_TYPE_NAME).bytes});
}

static void read_enum_descriptor(struct proto_builder *builder, struct proto_type *parent, struct str bytes)
{
    struct proto_type *type =
        proto_add_type(builder, parent, descriptor_item(bytes, OF_ANY_NAME).bytes, false);
    struct proto_item item;

    if (type == NULL)
        return;
    type->is_enum = true;
    while (!builder->failed && proto_take_item(&bytes, &item)) {
        if (item.number == OF_ENUM_VALUE)
            proto_add_field(
                builder, type, descriptor_item(item.bytes, OF_ANY_NAME).bytes,
                &(struct proto_field){.number = (int32_t)descriptor_item(item.bytes, OF_VALUE_NUMBER).value});
    }
}

static void read_message_descriptor(struct proto_builder *builder, struct proto_type *parent,
                                    struct str bytes, bool is_proto3, unsigned depth)
{
    struct proto_type *type =
        proto_add_type(builder, parent, descriptor_item(bytes, OF_ANY_NAME).bytes, true);
    struct proto_item item;

    if (depth > PROTO_NESTING_MAX)
        proto_refuse(builder, "its messages are nested too deeply");
    while (!builder->failed && bytes.length > 0) {
        if (!proto_take_item(&bytes, &item))
            proto_refuse(builder, DESCRIPTOR_MALFORMED);
        else if (item.number == OF_MESSAGE_FIELD)
            read_field_descriptor(builder, type, item.bytes, is_proto3);
        else if (item.number == OF_MESSAGE_NESTED)
            read_message_descriptor(builder, type, item.bytes, is_proto3, depth + 1);
        else if (item.number == OF_MESSAGE_ENUM)
            read_enum_descriptor(builder, type, item.bytes);
        else if (item.number == OF_MESSAGE_OPTIONS &&
                 descriptor_item(item.bytes, OF_OPTIONS_MAP_ENTRY).value != 0)
            type->form = PROTO_AS_MAP_ENTRY;
    }
}

struct proto_type *proto_read_descriptor(struct proto_builder *builder, struct str bytes)
{
    struct proto_type *file = proto_add_file(builder, descriptor_item(bytes, OF_FILE_PACKAGE).bytes);
    bool is_proto3 = str_equal_text(descriptor_item(bytes, OF_FILE_SYNTAX).bytes, "proto3");
    struct proto_item item;

    while (!builder->failed && bytes.length > 0) {
        if (!proto_take_item(&bytes, &item))
            proto_refuse(builder, DESCRIPTOR_MALFORMED);
        else if (item.number == OF_FILE_MESSAGE)
            read_message_descriptor(builder, file, item.bytes, is_proto3, 1);
        else if (item.number == OF_FILE_ENUM)
            read_enum_descriptor(builder, file, item.bytes);
    }
    return builder->failed ? NULL : file;
}
