/* Converts JSON, in the form that avro_read.c writes, to Avro's binary encoding. */
#include "protocol/decode/avro_internal.h"

#include "common/json/json_tree.h"
#include "common/json/json_value.h"
#include "common/utf8.h"
#include "protocol/decode/avro_branches.h"

#define BRANCH_RANKS 3

struct avro_writer {
    struct schema_walk *walk;
    struct buf *to;
    struct buf bytes; /* the content of one bytes or fixed */
    bool is_default;  /* in a default, logical types do not apply, and each character is one byte */
    struct avro_branches recorded;
    bool trusts_guesses;             /* the decoder has found nothing to record */
    struct buf *warning;             /* may be NULL */
    struct schema_walk warning_walk; /* has its own limits, so that the search for a warning fails no value */
};

static const char *const kind_forms[] = {
    [AVRO_NULL] = "null",
    [AVRO_BOOLEAN] = "true or false",
    [AVRO_INT] = "an integer of 32 bits",
    [AVRO_LONG] = "an integer of 64 bits",
    [AVRO_FLOAT] = "a number that fits a float",
    [AVRO_DOUBLE] = "a number",
    [AVRO_BYTES] = "bytes in base64",
    [AVRO_STRING] = "a string",
    [AVRO_RECORD] = "an object",
    [AVRO_ENUM] = "one of the symbols",
    [AVRO_FIXED] = "bytes in base64",
    [AVRO_ARRAY] = "an array",
    [AVRO_MAP] = "an object",
    [AVRO_UNION] = "one of the types",
};

static const char *const logical_forms[] = {
    [AVRO_DECIMAL] = "a number",
    [AVRO_BIG_DECIMAL] = "a number",
    [AVRO_VARIABLE_DECIMAL] = "a number",
    [AVRO_UUID] = "a UUID",
    [AVRO_DURATION] = "an object with months, days and milliseconds",
    [AVRO_DATE] = "a date such as \"2024-05-01\"",
    [AVRO_TIME] = "a time such as \"13:00:00\"",
    [AVRO_TIMESTAMP] = "a time such as \"2024-05-01T13:00:00Z\"",
    [AVRO_LOCAL_TIMESTAMP] = "a time such as \"2024-05-01T13:00:00\"",
};

static void describe_avro_type(const struct avro_type *type, struct buf *to)
{
    if (type->kind == AVRO_FIXED && type->logical == AVRO_PLAIN)
        buf_printf(to, "%zu ", type->count);
    buf_append_text(to, type->logical == AVRO_PLAIN ? kind_forms[type->kind] : logical_forms[type->logical]);
    if (type->logical == AVRO_DECIMAL)
        buf_printf(to, " with at most %u digits before the point and %u after it",
                   type->precision - type->decimals, type->decimals);
    else if (type->decimals > 0)
        buf_printf(to, " with at most %u decimals", type->decimals);
    for (size_t i = 0; (type->kind == AVRO_ENUM || type->kind == AVRO_UNION) && i < type->count; i++) {
        if (to->length > 200) {
            buf_append_text(to, ", ...");
            break;
        }
        buf_printf(to, "%s %.*s", i == 0 ? "" : ",", STR_BRIEF(type->members[i].name));
    }
}

/* Returns false. */
static bool expect_avro_type(struct avro_writer *it, const struct field_path *at,
                             const struct avro_type *type, const struct json_node *value)
{
    const char *quote = value->kind == '"' ? "\"" : "";

    if (it->walk->trials > 0)
        return false;
    buf_reset(&it->bytes);
    describe_avro_type(type, &it->bytes);
    return schema_walk_fail(
        it->walk, NULL, at, "expected %.*s, but %s %s%.*s%s", STR_FORMAT(buf_view(&it->bytes)),
        it->is_default ? "the schema's default is" : "found", quote, STR_BRIEF(value->text), quote);
}

/* ---- values without parts; these functions report nothing ---- */

static void put_avro_sized(struct buf *to, struct str bytes)
{
    buf_put_varint(to, (int64_t)bytes.length);
    buf_append_str(to, bytes);
}

static bool parse_avro_time(const struct avro_type *type, struct str text, int64_t *ret)
{
    struct time_value time;

    if (type->logical == AVRO_DATE)
        return json_value_date(text, ret);
    if (type->logical == AVRO_TIME ? !json_value_time_of_day(text, &time)
                                   : !json_value_timestamp(text, &time))
        return false;
    return time.has_zone == (type->logical == AVRO_TIMESTAMP) && time_value_ticks(&time, type->decimals, ret);
}

static bool put_avro_integer(struct buf *to, const struct avro_type *type, const struct json_node *value)
{
    int64_t number = 0;
    bool is_valid = value->kind == '0'
                        ? json_value_integer(value->text, &number)
                        : type->logical != AVRO_PLAIN && parse_avro_time(type, value->text, &number);

    buf_put_varint(to, number);
    return is_valid && (type->kind == AVRO_LONG || number == (int32_t)number);
}

static bool put_avro_real(struct avro_writer *it, bool is_float, const struct json_node *value)
{
    bool is_word = str_equal_text(value->text, "NaN") || str_ends_with(value->text, "Infinity");
    union {
        double real;
        uint64_t bits;
        float short_real;
        uint32_t short_bits;
    } number;
    double real;

    if ((value->kind != '0' && !is_word && !it->is_default) || !json_value_real(value->text, is_float, &real))
        return false;
    if (is_float) {
        number.short_real = (float)real;
        buf_put_be32(it->to, __builtin_bswap32(number.short_bits));
    } else {
        number.real = real;
        buf_put_be64(it->to, __builtin_bswap64(number.bits));
    }
    return true;
}

static bool put_latin1(struct buf *to, struct str text)
{
    while (text.length > 0) {
        uint32_t code = utf8_decode(&text);

        if (code > 0xff)
            return false;
        buf_put_u8(to, (uint8_t)code);
    }
    return true;
}

static bool put_avro_decimal(struct buf *to, const struct avro_type *type, struct str text)
{
    struct decimal_value value;

    if (!json_value_decimal(text, type->decimals, &value) || value.digits > type->precision)
        return false;
    for (size_t length = value.length; length < type->count && to->status == PST_OK; length++)
        buf_put_u8(to, value.bytes[0] >= 0x80 ? 0xff : 0);
    buf_append_str(to, decimal_unscaled(&value));
    return true;
}

static bool put_decimal_with_scale(struct buf *to, struct str text, bool is_scale_first)
{
    struct decimal_value value;

    if (!json_value_decimal(text, DECIMAL_OWN_SCALE, &value))
        return false;
    if (is_scale_first)
        buf_put_varint(to, value.scale);
    put_avro_sized(to, decimal_unscaled(&value));
    if (!is_scale_first)
        buf_put_varint(to, value.scale);
    return true;
}

static bool put_avro_duration(struct buf *to, const struct json_node *value)
{
    static const char *const names[] = {"months", "days", "milliseconds"};

    for (size_t i = 0; i < 3; i++) {
        const struct json_node *part = json_tree_get(value, names[i]);
        int64_t number;

        if (!json_tree_is(part, '0') || !str_parse_i64(part->text, &number) || number != (uint32_t)number)
            return false;
        buf_put_be32(to, __builtin_bswap32((uint32_t)number));
    }
    return value->count == 3;
}

static bool put_avro_content(struct buf *to, const struct avro_type *type, const struct json_node *value)
{
    switch (type->logical) {
    case AVRO_DECIMAL:
        return put_avro_decimal(to, type, value->text);
    case AVRO_BIG_DECIMAL:
        return put_decimal_with_scale(to, value->text, false);
    case AVRO_UUID:
        return json_value_uuid(value->text, to);
    case AVRO_DURATION:
        return put_avro_duration(to, value);
    default:
        return value->kind == '"' && json_value_base64(value->text, to);
    }
}

static bool put_avro_bytes(struct avro_writer *it, const struct avro_type *type,
                           const struct json_node *value)
{
    bool is_valid;

    buf_reset(&it->bytes);
    is_valid = it->is_default ? value->kind == '"' && put_latin1(&it->bytes, value->text)
                              : put_avro_content(&it->bytes, type, value);
    if (it->bytes.status != PST_OK || !schema_walk_step(it->walk, it->bytes.length))
        return schema_walk_exhaust(it->walk);
    if (type->kind == AVRO_BYTES)
        buf_put_varint(it->to, (int64_t)it->bytes.length);
    buf_append_str(it->to, buf_view(&it->bytes));
    return is_valid && (type->kind == AVRO_BYTES || it->bytes.length == type->count);
}

static bool put_avro_scalar(struct avro_writer *it, const struct avro_type *type,
                            const struct json_node *value)
{
    const struct avro_member *symbol;

    switch (type->kind) {
    case AVRO_NULL:
        return value->kind == 'n';
    case AVRO_BOOLEAN:
        buf_put_u8(it->to, value->kind == 't');
        return value->kind == 't' || value->kind == 'f';
    case AVRO_INT:
    case AVRO_LONG:
        return put_avro_integer(it->to, type, value);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return put_avro_real(it, type->kind == AVRO_FLOAT, value);
    case AVRO_BYTES:
    case AVRO_FIXED:
        return put_avro_bytes(it, type, value);
    case AVRO_STRING:
        if (value->kind == '"')
            put_avro_sized(it->to, value->text);
        return value->kind == '"';
    case AVRO_ENUM:
        symbol = value->kind == '"' ? avro_find_member(type, value->text) : NULL;
        if (symbol != NULL)
            buf_put_varint(it->to, symbol - type->members);
        return symbol != NULL;
    default:
        return type->logical == AVRO_VARIABLE_DECIMAL && put_decimal_with_scale(it->to, value->text, true);
    }
}

/* ---- records, arrays, maps and unions ---- */

static bool put_avro_value(struct avro_writer *it, const struct field_path *at, const struct avro_type *type,
                           const struct json_node *value);

static bool put_missing_field(struct avro_writer *it, const struct field_path *at,
                              const struct avro_member *field)
{
    bool was_default = it->is_default, is_valid;
    const struct json_node *value;

    if (str_is_null(field->default_json))
        return schema_walk_fail(it->walk, NULL, at, "the field is missing, and has no default");
    value = json_tree_parse(field->default_json, JSON_ALL_LEVELS, it->walk->arena);
    if (value == NULL || !schema_walk_step(it->walk, field->default_json.length))
        return schema_walk_exhaust(it->walk);
    it->is_default = true;
    is_valid = put_avro_value(it, at, field->type, value);
    it->is_default = was_default;
    return is_valid;
}

static bool is_called(const struct avro_type *type, struct str name)
{
    return str_equal(name, avro_title(type)) || str_equal(name, avro_short_name(avro_title(type)));
}

static bool put_avro_record(struct avro_writer *it, const struct field_path *at, const struct avro_type *type,
                            const struct json_node *value)
{
    for (const struct json_node *member = value->first; member != NULL && !it->is_default;
         member = member->next) {
        if (!schema_walk_step(it->walk, 0))
            return false;
        if (avro_find_member(type, member->name) != NULL)
            continue;
        if (!str_equal_text(member->name, AVRO_TYPE_MEMBER))
            return schema_walk_fail(it->walk, NULL, PATH_NAMED(at, member->name), "%.*s has no such field",
                                    STR_BRIEF(type->name));
        if (!is_called(type, member->text))
            return schema_walk_fail(it->walk, NULL, PATH_NAMED(at, member->name), "expected %.*s",
                                    STR_BRIEF(type->name));
    }
    for (const struct avro_member *field = type->members; field < type->members + type->count; field++) {
        const struct json_node *member = json_tree_find(value, field->name);
        const struct field_path path = {at, field->name};

        if (member == NULL ? !put_missing_field(it, &path, field)
                           : !put_avro_value(it, &path, field->type, member))
            return false;
    }
    return true;
}

static bool put_avro_items(struct avro_writer *it, const struct field_path *at, const struct avro_type *type,
                           const struct json_node *value)
{
    struct field_path path = {at};

    if (value->count > 0)
        buf_put_varint(it->to, value->count);
    for (const struct json_node *item = value->first; item != NULL; item = item->next, path.index++) {
        if (type->kind == AVRO_MAP) {
            path.name = item->name;
            put_avro_sized(it->to, item->name);
        }
        if (!schema_walk_step(it->walk, item->name.length) || !put_avro_value(it, &path, type->items, item))
            return false;
    }
    buf_put_u8(it->to, 0);
    return true;
}

static bool put_avro_branch(struct avro_writer *it, const struct field_path *at, const struct avro_type *type,
                            const struct avro_member *branch, const struct json_node *value)
{
    buf_put_varint(it->to, branch - type->members);
    return put_avro_value(it, at, branch->type, value);
}

/* Of the branches that fit, the lowest rank wins: 5 is a long rather than a double, and "abcd" is a string
 * rather than base64. */
static unsigned rank_avro_branch(const struct avro_type *type, const struct json_node *value)
{
    switch (type->kind) {
    case AVRO_INT:
    case AVRO_LONG:
        if (value->kind != '0')
            return 0;
        return type->logical != AVRO_PLAIN || memchr(value->text.at, '.', value->text.length) != NULL ? 2 : 0;
    case AVRO_STRING:
    case AVRO_DOUBLE:
    case AVRO_MAP:
        return 1;
    case AVRO_FLOAT:
    case AVRO_BYTES:
    case AVRO_FIXED:
        return 2;
    default:
        return 0;
    }
}

/* Reports nothing, and leaves the encoding in the output only if the value fits. */
static bool try_avro_branch(struct avro_writer *it, const struct field_path *at, const struct avro_type *type,
                            const struct avro_member *branch, const struct json_node *value)
{
    size_t from = it->to->length, warned = it->warning == NULL ? 0 : it->warning->length;
    bool fits;

    it->walk->trials++;
    fits = put_avro_branch(it, at, type, branch, value);
    it->walk->trials--;
    if (fits)
        return true;
    it->to->length = from;
    if (it->warning != NULL)
        it->warning->length = warned;
    return false;
}

/* Returns the best branch from `first` on that fits, and leaves its encoding in the output. */
static const struct avro_member *try_avro_branches(struct avro_writer *it, const struct field_path *at,
                                                   const struct avro_type *type, size_t first, unsigned ranks,
                                                   const struct json_node *value)
{
    for (unsigned rank = 0; rank < ranks; rank++) {
        for (size_t i = first; i < type->count && schema_walk_step(it->walk, 0); i++) {
            const struct avro_member *branch = &type->members[i];

            if (rank == (it->is_default ? 0 : rank_avro_branch(branch->type, value)) &&
                try_avro_branch(it, at, type, branch, value))
                return branch;
        }
    }
    return NULL;
}

/* A name without its namespace counts if only one branch has it. */
static const struct avro_member *find_avro_branch(struct avro_writer *it, const struct avro_type *type,
                                                  struct str name)
{
    const struct avro_member *found = avro_find_member(type, name);

    if (found != NULL)
        return found;
    for (size_t i = 0; i < type->count && schema_walk_step(it->walk, 0); i++) {
        if (!is_called(type->members[i].type, name))
            continue;
        if (found != NULL)
            return NULL;
        found = &type->members[i];
    }
    return found;
}

/* A guess between two records could turn one kind of event into another. */
static bool is_only_fitting_record(struct avro_writer *it, const struct field_path *at,
                                   const struct avro_type *type, const struct avro_member *branch,
                                   const struct json_node *value)
{
    const struct avro_member *other =
        try_avro_branches(it, at, type, (size_t)(branch - type->members) + 1, 1, value);

    return other == NULL ||
           schema_walk_fail(it->walk, NULL, at,
                            "the value fits both %.*s and %.*s; name one of them in \"" AVRO_TYPE_MEMBER "\"",
                            STR_BRIEF(branch->name), STR_BRIEF(other->name));
}

/* Returns the branch that the member "@type" names, or NULL. *ret_content is the value of that branch. */
static const struct avro_member *named_avro_branch(struct avro_writer *it, const struct avro_type *type,
                                                   const struct json_node *value,
                                                   const struct json_node **ret_content)
{
    const struct json_node *name = json_tree_get(value, AVRO_TYPE_MEMBER), *content;
    const struct avro_member *branch = name == NULL ? NULL : find_avro_branch(it, type, name->text);

    *ret_content = value;
    if (branch == NULL || value->count != 2)
        return branch;
    content = json_tree_get(value, AVRO_VALUE_MEMBER);
    if (content != NULL && (branch->type->kind != AVRO_MAP || content->kind == '{'))
        *ret_content = content;
    return branch;
}

/* Returns the branch that the value names in Avro's own JSON encoding, as {"string": "a"} does, or NULL. */
static const struct avro_member *wrapping_avro_branch(struct avro_writer *it, const struct avro_type *type,
                                                      const struct json_node *value)
{
    return value->kind == '{' && value->count == 1 ? find_avro_branch(it, type, value->first->name) : NULL;
}

/* Returns a writer that only tests whether values fit. The caller frees its `bytes`. */
static struct avro_writer open_avro_probe(struct schema_walk *walk, struct buf *discarded)
{
    struct avro_writer probe = {.walk = walk, .to = discarded};

    buf_init(discarded, 0);
    buf_init(&probe.bytes, DECODE_BYTES_MAX);
    return probe;
}

/* Returns another branch that the value could mean, or NULL. */
static const struct avro_member *other_fitting_branch(struct avro_writer *probe, const struct avro_type *type,
                                                      const struct avro_member *chosen,
                                                      const struct json_node *value)
{
    const struct avro_member *other = wrapping_avro_branch(probe, type, value);

    if (other != NULL && try_avro_branch(probe, NULL, type, other, value->first))
        return other;
    if (probe->trusts_guesses || !type->has_similar_branches)
        return NULL;
    for (other = type->members; other < type->members + type->count && !probe->walk->is_stopped; other++) {
        if (other != chosen && try_avro_branch(probe, NULL, type, other, value))
            return other;
    }
    return NULL;
}

/* `other` is NULL unless the caller knows a branch that may be meant. */
static void warn_of_ambiguity(struct avro_writer *it, const struct field_path *at,
                              const struct avro_type *type, const struct avro_member *chosen,
                              const struct avro_member *other, const struct json_node *value)
{
    if (it->warning == NULL || it->warning->length > 0 || it->is_default)
        return;
    if (other == NULL && (type->has_similar_branches || value->kind == '{')) {
        struct buf discarded;
        struct avro_writer probe = open_avro_probe(&it->warning_walk, &discarded);

        probe.trusts_guesses = it->trusts_guesses;
        other = other_fitting_branch(&probe, type, chosen, value);
        buf_free(&probe.bytes);
    }
    if (other == NULL)
        return;
    schema_put_path(it->warning, at);
    buf_printf(it->warning,
               "the value is ambiguous, and is stored as %.*s; to choose the union's branch, write "
               "{\"" AVRO_TYPE_MEMBER "\": \"%.*s\", \"" AVRO_VALUE_MEMBER "\": VALUE}",
               STR_BRIEF(chosen->name), STR_BRIEF(other->name));
}

/* jq and JavaScript rewrite 5.0 as 5, for which the guess is an integer. */
static bool may_become_integer(struct avro_writer *probe, const struct avro_type *type,
                               const struct avro_member *branch, const struct json_node *value)
{
    if (value->kind != '0' || branch->type->kind == AVRO_INT || branch->type->kind == AVRO_LONG)
        return false;
    for (size_t i = 0; i < type->count && schema_walk_step(probe->walk, 0); i++) {
        const struct avro_type *other = type->members[i].type;

        if ((other->kind == AVRO_INT || other->kind == AVRO_LONG) && other->logical == AVRO_PLAIN &&
            put_avro_integer(probe->to, other, value))
            return true;
    }
    return false;
}

enum avro_guess avro_try_guess(struct schema_walk *walk, const struct avro_type *type,
                               const struct avro_member *branch, const struct json_node *value)
{
    struct buf discarded;
    struct avro_writer probe = open_avro_probe(walk, &discarded);
    enum avro_guess guess = AVRO_GUESS_WRONG;
    const struct json_node *content;

    if (named_avro_branch(&probe, type, value, &content) == NULL &&
        try_avro_branches(&probe, NULL, type, 0, BRANCH_RANKS, value) == branch &&
        !may_become_integer(&probe, type, branch, value))
        guess =
            other_fitting_branch(&probe, type, branch, value) == NULL ? AVRO_GUESS_CERTAIN : AVRO_GUESS_RIGHT;
    buf_free(&probe.bytes);
    return guess;
}

/* Returns the branch that an unedited value had, or NULL. An edited object keeps its branch too, for the sake
 * of its other members, unless it now names one. */
static const struct avro_member *recorded_avro_branch(struct avro_writer *it, const struct field_path *at,
                                                      const struct avro_type *type,
                                                      const struct json_node *value)
{
    const struct avro_member *named;
    const struct json_node *content;
    struct recorded_branch found;

    if (it->recorded.by_pointer == NULL || it->is_default ||
        !(type->has_similar_branches || value->kind == '{'))
        return NULL;
    found = avro_branches_find(&it->recorded, at, value, it->walk);
    named = named_avro_branch(it, type, value, &content);
    if (found.is_edited &&
        (value->kind != '{' || content != value || (named != NULL && named->type->kind == AVRO_RECORD) ||
         wrapping_avro_branch(it, type, value) != NULL))
        return NULL;
    return str_is_null(found.name) ? NULL : avro_find_member(type, found.name);
}

static bool put_avro_union(struct avro_writer *it, const struct field_path *at, const struct avro_type *type,
                           const struct json_node *value)
{
    const struct avro_member *recorded = recorded_avro_branch(it, at, type, value), *branch;
    const struct json_node *content;

    if (recorded != NULL && try_avro_branch(it, at, type, recorded, value))
        return true;
    branch = named_avro_branch(it, type, value, &content);
    if (branch != NULL)
        return put_avro_branch(it, at, type, branch, content);
    branch = try_avro_branches(it, at, type, 0, BRANCH_RANKS, value);
    if (branch != NULL) {
        warn_of_ambiguity(it, at, type, branch, value->kind == '{' ? NULL : recorded, value);
        return branch->label.length == 0 || it->is_default ||
               is_only_fitting_record(it, at, type, branch, value);
    }
    branch = wrapping_avro_branch(it, type, value);
    if (branch != NULL)
        return put_avro_branch(it, at, type, branch, value->first);
    /* the other branch of an optional value knows best what is wrong */
    for (size_t i = 0; it->walk->trials == 0 && type->count == 2 && i < 2; i++) {
        if (type->members[i].type->kind == AVRO_NULL)
            return put_avro_branch(it, at, type, &type->members[1 - i], value);
    }
    return expect_avro_type(it, at, type, value);
}

static bool put_avro_value(struct avro_writer *it, const struct field_path *at, const struct avro_type *type,
                           const struct json_node *value)
{
    bool is_valid;

    if (!schema_walk_enter(it->walk, value->first == NULL ? value->text.length : 0))
        return false;
    if (type->kind == AVRO_UNION)
        is_valid = put_avro_union(it, at, type, value);
    else if (type->kind == AVRO_RECORD && value->kind == '{')
        is_valid = put_avro_record(it, at, type, value);
    else if (type->items != NULL && value->kind == (type->kind == AVRO_MAP ? '{' : '['))
        is_valid = put_avro_items(it, at, type, value);
    else
        is_valid = put_avro_scalar(it, type, value) || expect_avro_type(it, at, type, value);
    return schema_walk_leave(it->walk, is_valid);
}

static bool put_avro_document(struct avro_writer *it, const struct avro_type *root, struct str json)
{
    const struct json_node *value = json_tree_parse(json, JSON_ALL_LEVELS, it->walk->arena);

    if (value == NULL)
        return schema_walk_exhaust(it->walk);
    if (root->kind == AVRO_BYTES) /* Confluent's serializers leave out the length in this one case */
        return put_avro_content(it->to, root, value) || expect_avro_type(it, NULL, root, value);
    return put_avro_value(it, NULL, root, value);
}

bool avro_from_json(const struct avro_schema *schema, struct str json, const struct schema_input *input,
                    struct buf *to, struct buf *reason)
{
    struct schema_walk walk = {.reason = reason};
    struct avro_writer it = {.walk = &walk,
                             .to = to,
                             .trusts_guesses = input->is_decoded && str_is_null(input->branches),
                             .warning = input->warning};
    bool is_valid = schema_walk_begin(&walk) && avro_branches_open(&it.recorded, input->branches, &walk);

    it.warning_walk.arena = walk.arena;
    buf_init(&it.bytes, DECODE_BYTES_MAX);
    is_valid = is_valid && put_avro_document(&it, schema->root, json);
    buf_free(&it.bytes);
    avro_branches_close(&it.recorded);
    return schema_walk_end(&walk, is_valid);
}
