/* A parsed Protobuf schema, and the steps that build it.
 *
 * A file is a tree of declarations, whether it came as text or as a descriptor. All files are first read and
 * declared, then linked, and then their options are interpreted. A new schema is checked last. */
#ifndef PENSTOCK_PROTOCOL_DECODE_PROTOBUF_PROTO_INTERNAL_H
#define PENSTOCK_PROTOCOL_DECODE_PROTOBUF_PROTO_INTERNAL_H

#include "common/bisect.h"
#include "protocol/decode/protobuf/proto.h"
#include "protocol/decode/protobuf/proto_numbers.h"
#include "protocol/decode/protobuf/proto_wire.h"

#define PROTO_NESTING_MAX    32u /* of messages, and of the values of options */
#define PROTO_NAME_BYTES_MAX 512u

/* The numbers are those of FieldDescriptorProto.Type. */
enum proto_kind {
    PROTO_UNRESOLVED,
    PROTO_DOUBLE,
    PROTO_FLOAT,
    PROTO_INT64,
    PROTO_UINT64,
    PROTO_INT32,
    PROTO_FIXED64,
    PROTO_FIXED32,
    PROTO_BOOL,
    PROTO_STRING,
    PROTO_GROUP,
    PROTO_MESSAGE,
    PROTO_BYTES,
    PROTO_UINT32,
    PROTO_ENUM,
    PROTO_SFIXED32,
    PROTO_SFIXED64,
    PROTO_SINT32,
    PROTO_SINT64,
};

/* Types with a JSON form of their own. */
enum proto_form {
    PROTO_AS_OBJECT,
    PROTO_AS_MAP_ENTRY,
    PROTO_AS_ITS_FIELD, /* wrappers, Struct, Value and ListValue */
    PROTO_AS_TIMESTAMP,
    PROTO_AS_DURATION,
    PROTO_AS_DECIMAL,
    PROTO_AS_NULL,
    PROTO_AS_ANY,
    PROTO_AS_FIELD_MASK, /* only when it is encoded */
};

enum proto_role {
    PROTO_IS_FILE,
    PROTO_IS_IMPORT,
    PROTO_IS_MESSAGE,
    PROTO_IS_FIELD,
    PROTO_IS_EXTENSION,
    PROTO_IS_ONEOF, /* its fields are children of the message */
    PROTO_IS_ENUM,
    PROTO_IS_VALUE,
    PROTO_IS_SERVICE,
    PROTO_IS_METHOD,
    PROTO_IS_RESERVED_NAME,
    PROTO_IS_RESERVED_RANGE,
    PROTO_IS_EXTENSION_RANGE,
};

/* The keyword before a declaration in text. The first three have the numbers
 * of FieldDescriptorProto.Label. */
enum proto_modifier {
    PROTO_PLAIN,
    PROTO_OPTIONAL,
    PROTO_REQUIRED,
    PROTO_REPEATED,
    PROTO_LOCAL,
    PROTO_EXPORT,
    PROTO_PUBLIC,
    PROTO_WEAK,
    PROTO_FOR_OPTIONS,
};

enum proto_literal {
    PROTO_WORD,    /* `text` is a name or a number, with its sign */
    PROTO_QUOTED,  /* `text` is the content of a string */
    PROTO_BRACES,  /* a message, with `members` */
    PROTO_ENCODED, /* `text` has options from a descriptor, which are not interpreted yet */
};

/* An option, a member of its value, or a default. "a.b = 1" is kept as "a = {b: 1}". */
struct proto_option {
    struct str name;
    bool is_extension;
    bool is_hidden;    /* the extension's full name needs a leading dot here */
    bool is_in_braces; /* where more spellings are allowed */
    enum proto_literal literal;
    struct str text;
    uint64_t value;                 /* of a number, as on the wire */
    const struct proto_node *field; /* NULL if the option is not understood */
    struct proto_option *members;
    struct proto_option *next; /* newest first; once interpreted, in the order of the fields' numbers */
};

struct proto_named {
    struct str name;
    const struct proto_node *node;
};

struct proto_node {
    enum proto_role role;
    enum proto_modifier modifier;
    uint32_t line;       /* 0 in a descriptor */
    uint32_t order;      /* among its siblings */
    int32_t number;      /* of a field or value; the first of a range; the lowest in a oneof */
    int32_t last_number; /* of a range */
    struct str name;     /* the path of a file or an import */
    union {
        struct str full_name; /* of a file: its package */
        struct str label;     /* fields and values have this instead: the name as a JSON string */
    };
    struct proto_node *parent, *file, *first, *last, *next;
    struct proto_option *options;
    union {
        struct {                    /* fields, extensions and methods */
            struct str type_name;   /* as it was written; of a method: its response */
            struct str target_name; /* the message that is extended; of a method: its request */
            struct str json_name;
            struct proto_node *of, *target; /* what the two names mean; NULL if an import is missing */
            struct proto_node *oneof;
            struct proto_option *default_value;
            const char *problem;  /* of PROTO_UNRESOLVED */
            enum proto_kind kind; /* a group is a delimited PROTO_MESSAGE */
            bool has_presence;    /* a missing field is left out instead of shown with its default */
            bool has_own_json_name, is_repeated, is_required, is_packed, is_delimited;
            bool streams_requests, streams_responses;
        };
        struct {                                /* files, messages and enums */
            const struct proto_node **fields;   /* or values; sorted by number */
            struct proto_named *names;          /* the same by name, and then again by JSON name */
            const struct proto_node **messages; /* those that message indexes count, and then all */
            const struct proto_node *owner;     /* the map or group that declares this message */
            const struct proto_schema *schema;  /* of a file */
            uint32_t field_count, counted_messages, message_count, oneof_count, required_count;
            enum proto_form form;
            enum proto_edition edition; /* of a file */
            bool is_implied; /* by "map<>" in text; Java's serializer does not count such a message */
        };
        struct { /* oneofs */
            uint32_t oneof_index, member_count;
        };
        bool is_missing; /* an import that is neither built in nor a reference */
    };
};

#define PROTO_FOR_EACH(child, node, wanted)                                                                  \
    for (struct proto_node *child = proto_next_with((node)->first, wanted); child != NULL;                   \
         child = proto_next_with(child->next, wanted))

static inline struct proto_node *proto_next_with(struct proto_node *node, enum proto_role role)
{
    while (node != NULL && node->role != role)
        node = node->next;
    return node;
}

struct proto_schema {
    const struct proto_node *file;
    const struct proto_node *indexed_file; /* the same, or what a file without messages imports publicly */
    struct proto_named *messages;          /* of all files, sorted by full name */
    size_t message_count;
    const struct proto_schema *built_in; /* NULL in that schema itself */
};

/* Errors are sticky: a step goes on harmlessly after one, and its loops end. */
struct proto_builder {
    struct arena *arena;
    struct proto_schema *schema;
    const struct proto_builder *built_in;
    struct proto_node files;                 /* its children */
    struct proto_node *file;                 /* the one that is being worked on */
    struct hashmap *symbols;                 /* by full name; also files by path, and extensions by number */
    struct hashmap *visible;                 /* the packages and the files that `file` may use */
    const struct proto_node *missing_import; /* one of `file`, or NULL */
    struct buf scratch;
    struct buf *reason;
    int64_t work_left;
    bool is_strict; /* about `file` */
    bool failed;
    struct proto_node spare_node; /* both are handed out when the arena is full */
    struct proto_option spare_option;
};

/* ---- proto_node.c ---- */

extern const char *const proto_kind_names[PROTO_SINT64 + 1]; /* NULL for all but scalars */
extern const char *const proto_modifier_names[PROTO_FOR_OPTIONS + 1];

/* Keeps the first problem, with the line and the name of `node`, which may be NULL. Returns false. */
bool proto_refuse(struct proto_builder *builder, const struct proto_node *node, const char *format, ...)
    PRINTF_LIKE(3, 4);
/* The same for a mistake that is tolerated in a stored schema. */
#define PROTO_REFUSE_NEW(builder, ...) ((void)((builder)->is_strict && proto_refuse(builder, __VA_ARGS__)))
/* Counts work, in about the time to hash a byte. Returns false once the builder has failed. */
bool proto_spend(struct proto_builder *builder, size_t work);
/* Returns zeroed memory, or NULL after proto_refuse. */
void *proto_alloc(struct proto_builder *builder, size_t count, size_t element_bytes);
/* Both return a NUL-terminated copy in the arena, which is empty after a failure. */
struct str proto_keep(struct proto_builder *builder, struct str text);
struct str proto_keep_scratch(struct proto_builder *builder);
/* Neither returns NULL. The name is copied. */
struct proto_node *proto_add_node(struct proto_builder *builder, struct proto_node *parent,
                                  enum proto_role role, struct str name);
struct proto_option *proto_add_option(struct proto_builder *builder, struct proto_option **list);
/* Returns my_map as MyMapEntry, or as myMap, in the scratch buffer. */
struct str proto_camel_case(struct proto_builder *builder, struct str name, bool is_entry);
bool proto_is_name(struct str name);
/* Returns how many bytes at the start can be one part of a package's name. Unlike protoc, it allows hyphens
 * and leading digits, because Debezium makes packages from topic names. */
size_t proto_package_part_length(struct str text);
/* Returns the node after `node` in a walk through its file, parents first, or NULL. */
struct proto_node *proto_walk(const struct proto_node *node);

/* Returns the index in type->fields of the first one with at least this number. */
static inline size_t proto_index_from(const struct proto_node *type, int64_t number)
{
    size_t at;

    BISECT(at, type->field_count, type->fields[at]->number < number);
    return at;
}

/* These return NULL if there is none. The first two also find the values of an enum. */
const struct proto_node *proto_field_numbered(const struct proto_node *type, int64_t number);
const struct proto_node *proto_field_named(const struct proto_node *type, struct str name);
const struct proto_node *proto_find_named(const struct proto_named *sorted, size_t count, struct str name);
/* `name` is a full name, or the type URL of an Any. */
const struct proto_node *proto_find_message(const struct proto_schema *schema, struct str name);

static inline enum proto_wire proto_wire_of(enum proto_kind kind)
{
    if (kind == PROTO_DOUBLE || kind == PROTO_FIXED64 || kind == PROTO_SFIXED64)
        return WIRE_FIXED64;
    if (kind == PROTO_FLOAT || kind == PROTO_FIXED32 || kind == PROTO_SFIXED32)
        return WIRE_FIXED32;
    return kind == PROTO_STRING || kind == PROTO_BYTES || kind == PROTO_MESSAGE ? WIRE_SIZED : WIRE_VARINT;
}

static inline bool proto_reads_wire(const struct proto_node *field, enum proto_wire wire)
{
    return field->kind == PROTO_UNRESOLVED || wire == proto_wire_of(field->kind) ||
           (wire == WIRE_GROUP && field->kind == PROTO_MESSAGE) || (wire == WIRE_SIZED && field->is_repeated);
}

/* Returns the name of a field's type, for people. */
static inline const char *proto_type_text(const struct proto_node *field)
{
    if (field->of != NULL)
        return field->of->full_name.at;
    return field->kind == PROTO_UNRESOLVED ? field->type_name.at : proto_kind_names[field->kind];
}

static inline bool proto_is_field(const struct proto_node *node)
{
    return node->role == PROTO_IS_FIELD || node->role == PROTO_IS_EXTENSION;
}

static inline bool proto_is_map(const struct proto_node *field)
{
    return field->is_repeated && field->kind == PROTO_MESSAGE && field->of->form == PROTO_AS_MAP_ENTRY;
}

static inline bool proto_is_group(const struct proto_node *field)
{
    return field->is_delimited && field->of != NULL && field->of->owner == field;
}

static inline bool proto_is_packable(const struct proto_node *field)
{
    return field->is_repeated && field->kind != PROTO_UNRESOLVED && proto_wire_of(field->kind) != WIRE_SIZED;
}

/* ---- proto_literal.c ---- */

/* Reads a decimal, octal or hexadecimal number without a sign. */
bool proto_parse_unsigned(struct str text, uint64_t *ret);
/* Gives an integer as it is on the wire. Returns false if it is outside the range of the kind. */
bool proto_fit_integer(enum proto_kind kind, bool is_negative, uint64_t magnitude, uint64_t *ret);
uint64_t proto_bits_of_real(enum proto_kind kind, double value);
/* Both handle what is between the quotes of a string. */
bool proto_unescape(struct str text, struct buf *to);
void proto_escape(struct str bytes, bool keeps_utf8, struct buf *to);
/* Sets the option's value and field. Returns false if the literal is no value of that field. */
bool proto_read_literal(struct proto_option *option, const struct proto_node *field);
/* protoc writes the exponent of 1e+06 with its plus sign, which Confluent's Java client cannot parse
 * in text. */
void proto_print_literal(const struct proto_option *option, bool has_plus_sign, struct buf *to);
void proto_print_string(struct str text, struct buf *to);

/* ---- the steps, which work on builder->file ---- */

void proto_read_text(struct proto_builder *builder, struct str text);
void proto_read_descriptor(struct proto_builder *builder, struct str bytes);
void proto_declare_file(struct proto_builder *builder);
void proto_find_imports(struct proto_builder *builder);
void proto_link_file(struct proto_builder *builder);
void proto_interpret_file(struct proto_builder *builder);
void proto_check_file(struct proto_builder *builder);

/* ---- proto_names.c: the lookups return NULL if there is no such declaration ---- */

struct proto_node *proto_find_symbol(const struct proto_builder *builder, struct str full_name);
struct proto_node *proto_find_file(struct proto_builder *builder, struct str path);
struct proto_node *proto_find_extension(struct proto_builder *builder, const struct proto_node *message,
                                        int64_t number);
void proto_declare_extension(struct proto_builder *builder, struct proto_node *extension);
/* Returns whether the extension's full name, without a leading dot, means something else in `user`. */
bool proto_is_hidden(struct proto_builder *builder, const struct proto_node *user,
                     const struct proto_node *extension);
/* Looks up a name that `user` contains: of a type, or else of an extension. */
struct proto_node *proto_resolve(struct proto_builder *builder, const struct proto_node *user,
                                 struct str name, bool is_type);

/* ---- proto_options.c ---- */

void proto_interpret_options(struct proto_builder *builder, struct proto_node *node);
/* Returns the first interpreted option with this number, or NULL. */
const struct proto_option *proto_find_option(const struct proto_option *list, int32_t number);
/* Returns 0 if the option is not set. */
uint64_t proto_option_value(const struct proto_node *node, int32_t number);
/* Returns the features that the declaration itself sets. */
const struct proto_option *proto_own_features(const struct proto_node *node);

/* ---- proto_features.c ---- */

/* Returns what "max" means in the ranges of a message or an enum. */
int32_t proto_highest_number(const struct proto_node *type);
/* Returns the value that is set, inherited, or the default of the file's edition. */
uint64_t proto_feature(const struct proto_node *node, enum proto_feature feature);

/* ---- proto_descriptor_write.c ---- */

void proto_write_options(const struct proto_option *list, struct buf *to);
void proto_write_descriptor(const struct proto_node *file, struct buf *to);

/* ---- proto_schema.c ---- */

/* Every proto_begin needs a proto_finish, which returns NULL after a failure. */
void proto_begin(struct proto_builder *builder, struct arena *arena, struct buf *reason);
void proto_add_file(struct proto_builder *builder, struct str path, struct str content, bool is_descriptor);
const struct proto_schema *proto_finish(struct proto_builder *builder);
/* `message` belongs to the schema's indexed file. */
void proto_put_indexes(const struct proto_node *message, struct buf *to);

#endif
