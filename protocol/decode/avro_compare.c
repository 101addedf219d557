/* Decides whether one Avro schema reads the data of another, by the specification's rules of schema
 * resolution. The codes are those of Apache Avro's Java library, except for LOGICAL_TYPE_MISMATCH. */
#include "protocol/decode/avro_internal.h"

#include "protocol/decode/base/schema_walk.h"

static bool avro_type_reads(struct schema_walk *walk, const struct field_path *at,
                            const struct avro_type *reader, const struct avro_type *writer);

static bool avro_kind_reads(enum avro_kind reader, enum avro_kind writer)
{
    if (writer >= AVRO_INT && writer <= AVRO_DOUBLE)
        return reader >= writer && reader <= AVRO_DOUBLE;
    if (writer == AVRO_BYTES || writer == AVRO_STRING)
        return reader == AVRO_BYTES || reader == AVRO_STRING;
    return reader == writer;
}

/* The types are of kinds that match. */
static bool avro_name_reads(const struct avro_type *reader, const struct avro_type *writer)
{
    return str_is_null(reader->name) ||
           str_equal(avro_short_name(reader->name), avro_short_name(writer->name)) ||
           avro_find_alias(reader->aliases, writer->name) != NULL;
}

static bool is_avro_timestamp(const struct avro_type *type)
{
    return type->logical == AVRO_TIMESTAMP || type->logical == AVRO_LOCAL_TIMESTAMP;
}

/* A reader converts no value from the writer's unit or scale. A plain type says nothing about either. */
static bool avro_unit_reads(const struct avro_type *reader, const struct avro_type *writer)
{
    if (reader->logical == AVRO_PLAIN || writer->logical == AVRO_PLAIN)
        return true;
    return reader->decimals == writer->decimals &&
           (reader->logical == writer->logical || (is_avro_timestamp(reader) && is_avro_timestamp(writer)));
}

/* Returns the branch that a decoder takes for a primitive: that of its own kind, or else the first one that
 * it can be promoted to, or NULL. */
static const struct avro_type *avro_branch_for_primitive(const struct avro_type *reader, enum avro_kind kind)
{
    const struct avro_type *promoted = NULL;

    for (size_t i = 0; i < reader->count; i++) {
        const struct avro_type *branch = reader->members[i].type;

        if (branch->kind == kind)
            return branch;
        if (promoted == NULL && avro_kind_reads(branch->kind, kind))
            promoted = branch;
    }
    return promoted;
}

static bool avro_field_reads(struct schema_walk *walk, const struct field_path *at,
                             const struct avro_member *field, const struct avro_type *writer)
{
    const struct avro_member *written = avro_find_member(writer, field->name);

    for (size_t i = 0; field->aliases != NULL && i < field->aliases->count && schema_walk_step(walk, 0);
         i++) {
        const struct avro_member *other = avro_find_member(writer, field->aliases->names[i]);

        if (other != NULL && written != NULL && other != written)
            return schema_walk_fail(walk, "AMBIGUOUS_ALIAS", at,
                                    "the field of %s matches both %.*s and %.*s of %s", walk->reasons->reader,
                                    STR_BRIEF(written->name), STR_BRIEF(other->name), walk->reasons->writer);
        if (other != NULL)
            written = other;
    }
    if (written != NULL)
        return avro_type_reads(walk, at, field->type, written->type);
    if (!str_is_null(field->default_json))
        return true;
    return schema_walk_fail(walk, "READER_FIELD_MISSING_DEFAULT_VALUE", at,
                            "%s lacks this field, and %s has no default for it", walk->reasons->writer,
                            walk->reasons->reader);
}

static bool avro_record_reads(struct schema_walk *walk, const struct field_path *at,
                              const struct avro_type *reader, const struct avro_type *writer)
{
    bool reads = true;

    for (size_t i = 0; i < reader->count && schema_walk_goes_on(walk, reads); i++) {
        const struct avro_member *field = &reader->members[i];

        reads &= schema_walk_step(walk, field->name.length) &&
                 avro_field_reads(walk, PATH_NAMED(at, field->name), field, writer);
    }
    return reads;
}

static bool avro_enum_reads(struct schema_walk *walk, const struct field_path *at,
                            const struct avro_type *reader, const struct avro_type *writer)
{
    bool reads = true;

    for (size_t i = 0; !reader->has_default && i < writer->count && schema_walk_goes_on(walk, reads); i++) {
        struct str symbol = writer->members[i].name;

        if (!schema_walk_step(walk, symbol.length) || avro_find_member(reader, symbol) == NULL)
            reads =
                schema_walk_fail(walk, "MISSING_ENUM_SYMBOLS", at,
                                 "%s has the symbol %.*s, and the enum of %s has neither that nor a default",
                                 walk->reasons->writer, STR_BRIEF(symbol), walk->reasons->reader);
    }
    return reads;
}

static bool avro_union_reads(struct schema_walk *walk, const struct field_path *at,
                             const struct avro_type *reader, const struct avro_type *writer)
{
    const struct avro_type *closest = NULL;
    bool reads = false;

    if (writer->logical != AVRO_PLAIN && writer->kind < AVRO_RECORD &&
        schema_walk_step(walk, reader->count) &&
        (closest = avro_branch_for_primitive(reader, writer->kind)) != NULL)
        return avro_type_reads(walk, at, closest, writer);
    walk->trials++;
    for (size_t i = 0; !reads && !walk->is_stopped && i < reader->count; i++) {
        const struct avro_type *branch = reader->members[i].type;

        reads = avro_type_reads(walk, at, branch, writer);
        if (branch->kind == writer->kind && avro_name_reads(branch, writer))
            closest = branch;
    }
    walk->trials--;
    if (reads || walk->trials > 0)
        return reads;
    if (closest != NULL) {
        avro_type_reads(walk, at, closest, writer); /* names the field inside the branch */
        return false;
    }
    return schema_walk_fail(walk, "MISSING_UNION_BRANCH", at,
                            "%s has the type %.*s, which the union of %s lacks", walk->reasons->writer,
                            STR_BRIEF(avro_title(writer)), walk->reasons->reader);
}

static bool avro_named_reads(struct schema_walk *walk, const struct field_path *at,
                             const struct avro_type *reader, const struct avro_type *writer)
{
    struct schema_pair *pair;
    bool reads;

    if (!avro_name_reads(reader, writer))
        return schema_walk_fail(
            walk, "NAME_MISMATCH", at, "%s calls the type %.*s, and %s calls it %.*s without that alias",
            walk->reasons->writer, STR_BRIEF(writer->name), walk->reasons->reader, STR_BRIEF(reader->name));
    if (reader->kind == AVRO_FIXED)
        return reader->count == writer->count ||
               schema_walk_fail(walk, "FIXED_SIZE_MISMATCH", at, "the size is %zu in %s, and %zu in %s",
                                writer->count, walk->reasons->writer, reader->count, walk->reasons->reader);
    pair = schema_pair_begin(walk, reader, writer, 0, &reads);
    if (pair == NULL)
        return reads;
    reads = reader->kind == AVRO_ENUM ? avro_enum_reads(walk, at, reader, writer)
                                      : avro_record_reads(walk, at, reader, writer);
    return schema_pair_end(walk, pair, reads);
}

static bool avro_type_reads(struct schema_walk *walk, const struct field_path *at,
                            const struct avro_type *reader, const struct avro_type *writer)
{
    bool reads = true;

    if (!schema_walk_enter(walk, writer->name.length))
        return false;
    if (writer->kind == AVRO_UNION) {
        for (size_t i = 0; i < writer->count && schema_walk_goes_on(walk, reads); i++)
            reads &= avro_type_reads(walk, at, reader, writer->members[i].type);
    } else if (reader->kind == AVRO_UNION) {
        reads = avro_union_reads(walk, at, reader, writer);
    } else if (!avro_kind_reads(reader->kind, writer->kind)) {
        reads = schema_walk_fail(walk, "TYPE_MISMATCH", at, "%s has the type %s, which %s cannot read as %s",
                                 walk->reasons->writer, avro_kind_names[writer->kind], walk->reasons->reader,
                                 avro_kind_names[reader->kind]);
    } else if (!avro_unit_reads(reader, writer)) {
        reads = schema_walk_fail(walk, "LOGICAL_TYPE_MISMATCH", at,
                                 "%s has another unit, scale or logical type than %s, so it would read "
                                 "wrong values; add a new field instead",
                                 walk->reasons->reader, walk->reasons->writer);
    } else if (reader->items != NULL) {
        reads = avro_type_reads(walk, PATH_ITEM(at, -1), reader->items, writer->items);
    } else if (!str_is_null(reader->name)) {
        reads = avro_named_reads(walk, at, reader, writer);
    }
    return schema_walk_leave(walk, reads);
}

bool avro_reads(const struct avro_schema *reader, const struct avro_schema *writer,
                struct schema_reasons *reasons)
{
    struct schema_walk walk = {.reasons = reasons};
    bool reads = schema_walk_begin(&walk) && avro_type_reads(&walk, NULL, reader->root, writer->root);

    return schema_walk_end(&walk, reads);
}
