/* Decides whether one JSON Schema accepts every document that another accepts. Whatever it cannot prove is
 * incompatible. As in other registries, there are two exceptions: a property with a default may become
 * required, and the branches of a oneOf are assumed not to overlap.
 *
 * The lenient policy is that of Confluent's registry. Optional properties may then come and go, and an object
 * may be closed. */
#include "protocol/decode/json_schema_internal.h"

struct json_pair {
    struct schema_walk *walk;
    const struct field_path *at;
    const struct json_node *reader;
    const struct json_node *writer;
    unsigned types; /* only the writer's values of these types are compared */
    bool is_lenient;
    /* With is_lenient: the schema of which `writer` is only a part, or NULL. */
    const struct json_node *whole_writer;
};

#define READER(it)            ((it)->walk->reasons->reader)
#define WRITER(it)            ((it)->walk->reasons->writer)
#define DIFFER(it, code, ...) schema_walk_fail((it)->walk, (code), (it)->at, __VA_ARGS__)

static bool json_pair_reads(struct json_pair it);

/* Compares other schemas of the same value. */
static bool reads_in_place(const struct json_pair *it, const struct json_node *reader,
                           const struct json_node *writer)
{
    struct json_pair other = *it;

    other.reader = reader;
    other.writer = writer;
    return json_pair_reads(other);
}

static bool reads_child(const struct json_pair *it, const struct field_path *at,
                        const struct json_node *reader, const struct json_node *writer)
{
    return json_pair_reads((struct json_pair){.walk = it->walk,
                                              .at = at,
                                              .reader = reader,
                                              .writer = writer,
                                              .types = JSON_TYPE_ANY,
                                              .is_lenient = it->is_lenient});
}

static bool would_read(const struct json_pair *it, const struct json_node *reader,
                       const struct json_node *writer, unsigned types)
{
    bool reads;

    it->walk->trials++;
    reads = json_pair_reads((struct json_pair){.walk = it->walk,
                                               .at = it->at,
                                               .reader = reader,
                                               .writer = writer,
                                               .types = types,
                                               .is_lenient = it->is_lenient});
    it->walk->trials--;
    return reads;
}

static bool report_stricter(const struct json_pair *it, struct str keyword)
{
    return DIFFER(it, "CONSTRAINT_NARROWED", "\"%.*s\" in %s may refuse values that %s allows",
                  STR_FORMAT(keyword), READER(it), WRITER(it));
}

static bool has_equal_keyword(const struct json_pair *it, const char *name)
{
    const struct json_node *ours = keyword_of(it->reader, name), *theirs = keyword_of(it->writer, name);

    if (ours == NULL || theirs == NULL)
        return ours == theirs;
    return schema_walk_step(it->walk, 8 * ours->text.length) && json_tree_compare(ours, theirs) == 0;
}

static bool keeps_keyword(const struct json_pair *it, const char *name)
{
    return keyword_of(it->reader, name) == NULL || has_equal_keyword(it, name) ||
           report_stricter(it, str_of(name));
}

static bool keeps_subschema(const struct json_pair *it, const char *name)
{
    const struct json_node *ours = keyword_of(it->reader, name), *theirs = keyword_of(it->writer, name);

    return (theirs != NULL && would_read(it, ours, theirs, JSON_TYPE_ANY) &&
            would_read(it, theirs, ours, JSON_TYPE_ANY)) ||
           report_stricter(it, str_of(name));
}

static bool counts_read(const struct json_pair *it, const char *min_name, const char *max_name,
                        int64_t usual_min)
{
    if (json_schema_count(it->reader, min_name, usual_min) >
        json_schema_count(it->writer, min_name, usual_min))
        return report_stricter(it, str_of(min_name));
    if (json_schema_count(it->reader, max_name, INT64_MAX) <
        json_schema_count(it->writer, max_name, INT64_MAX))
        return report_stricter(it, str_of(max_name));
    return true;
}

static bool numbers_read(const struct json_pair *it)
{
    const struct json_node *ours = keyword_of(it->reader, "multipleOf"),
                           *theirs = keyword_of(it->writer, "multipleOf");

    for (int sign = -1; sign <= 1; sign += 2) {
        struct json_bound bound = json_schema_bound(it->reader, sign);

        if (!json_bound_contains(bound, json_schema_bound(it->writer, sign), sign))
            return report_stricter(it, bound.value->name);
    }
    return ours == NULL || (theirs != NULL && json_is_multiple(theirs, ours)) ||
           report_stricter(it, ours->name);
}

static bool strings_read(const struct json_pair *it)
{
    return counts_read(it, "minLength", "maxLength", 0) && keeps_keyword(it, "pattern");
}

/* Returns whether other keywords than the schema's own properties and items can evaluate a value's parts. */
static bool combines_schemas(const struct json_node *schema)
{
    static const char *const names[] = {"allOf",   "anyOf", "oneOf", "if", "dependencies", "dependentSchemas",
                                        "contains"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (keyword_of(schema, names[i]) != NULL)
            return true;
    }
    return json_schema_reference(schema) != NULL;
}

/* In a schema that combines no others, unevaluatedProperties means additionalProperties. */
static const struct json_node *or_unevaluated(const struct json_node *rest, const struct json_node *schema,
                                              const char *name)
{
    return rest != NULL || keyword_of(schema, name) == NULL || combines_schemas(schema)
               ? rest
               : keyword_of(schema, name);
}

/* Otherwise it depends on every schema that is combined, so none of them may change. */
static bool unevaluated_reads(const struct json_pair *it, const char *name)
{
    if (accepts_everything(keyword_of(it->reader, name)) || !combines_schemas(it->reader))
        return true;
    FOR_EACH_JSON (keyword, it->writer) {
        const struct json_node *ours = json_tree_find(it->reader, keyword->name);

        if (!schema_walk_step(it->walk, 8 * keyword->text.length))
            return false;
        if ((keyword->flags & NODE_IS_KEYWORD) != 0 &&
            (ours == NULL || json_tree_compare(ours, keyword) != 0))
            return report_stricter(it, str_of(name));
    }
    return keeps_subschema(it, name) &&
           (would_read(it, it->writer, it->reader, it->types) || report_stricter(it, str_of(name)));
}

static bool arrays_read(const struct json_pair *it)
{
    const struct json_node *our_rest, *ours = json_schema_positions(it->reader, &our_rest);
    const struct json_node *their_rest, *theirs = json_schema_positions(it->writer, &their_rest);

    our_rest = or_unevaluated(our_rest, it->reader, "unevaluatedItems");
    their_rest = or_unevaluated(their_rest, it->writer, "unevaluatedItems");
    for (int64_t index = 0; ours != NULL || theirs != NULL; index++) {
        if (!reads_child(it, PATH_ITEM(it->at, index), ours != NULL ? ours : our_rest,
                         theirs != NULL ? theirs : their_rest))
            return false;
        ours = ours == NULL ? NULL : ours->next;
        theirs = theirs == NULL ? NULL : theirs->next;
    }
    if (json_tree_is(keyword_of(it->reader, "uniqueItems"), 't') && !keeps_keyword(it, "uniqueItems"))
        return false;
    if (keyword_of(it->reader, "contains") != NULL &&
        !(keeps_subschema(it, "contains") && counts_read(it, "minContains", "maxContains", 1)))
        return false;
    return reads_child(it, PATH_ITEM(it->at, -1), our_rest, their_rest) &&
           counts_read(it, "minItems", "maxItems", 0) && unevaluated_reads(it, "unevaluatedItems");
}

/* ---- objects ---- */

static const struct json_node *other_properties(const struct json_node *schema)
{
    return or_unevaluated(keyword_of(schema, "additionalProperties"), schema, "unevaluatedProperties");
}

/* Returns one of the schemas that apply to a property which `schema` does not declare. */
static const struct json_node *schema_of_undeclared(const struct json_pair *it,
                                                    const struct json_node *schema, struct str name)
{
    FOR_EACH_JSON (pattern, keyword_of(schema, "patternProperties")) {
        if (json_pattern_finds(it->walk, it->at, pattern->name, name))
            return pattern;
    }
    return other_properties(schema);
}

/* Returns whether other schemas than the writer's own may restrict the properties that it does
 * not declare. */
static bool may_be_closed_elsewhere(const struct json_node *writer)
{
    return !accepts_everything(keyword_of(writer, "unevaluatedProperties")) && combines_schemas(writer);
}

static bool report_added_property(const struct json_pair *it, const struct field_path *at)
{
    if (may_be_closed_elsewhere(it->writer) || keyword_of(it->writer, "allOf") != NULL ||
        json_schema_reference(it->writer) != NULL)
        return schema_walk_fail(
            it->walk, "CONSTRAINT_NARROWED", at,
            "%s restricts this property, which cannot be proved safe, because %s combines several schemas",
            READER(it), WRITER(it));
    return schema_walk_fail(it->walk, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", at,
                            "only %s declares this property, and %s allows any value for it, because it "
                            "lacks \"additionalProperties\": false%s",
                            READER(it), WRITER(it),
                            it->walk->reasons->is_lenient
                                ? ""
                                : "; the compatibility policy LENIENT allows a new optional property");
}

/* In the order in which one part of an allOf overrides another. */
enum declaration { NOT_DECLARED, DECLARATION_DIFFERS, DECLARATION_READS };

/* Looks for the reader's property in a schema of the writer, and in all schemas that it combines. */
static enum declaration compare_declarations(const struct json_pair *it, const struct json_node *ours,
                                             const struct json_node *schema)
{
    static const char *const names[] = {"allOf", "anyOf", "oneOf"};
    const struct json_node *theirs = json_tree_find(keyword_of(schema, "properties"), ours->name);
    const struct json_node *reference = json_schema_reference(schema);
    enum declaration best = theirs == NULL ? NOT_DECLARED : DECLARATION_DIFFERS, one;

    if (theirs != NULL && would_read(it, ours, theirs, JSON_TYPE_ANY))
        return DECLARATION_READS;
    if (!schema_walk_enter(it->walk, SCHEMA_VISIT_COST))
        return DECLARATION_DIFFERS;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        FOR_EACH_JSON (part, keyword_of(schema, names[i])) {
            one = compare_declarations(it, ours, part);
            /* one branch of several proves nothing about the others */
            if (one > best && (i == 0 || one == DECLARATION_DIFFERS))
                best = one;
        }
    }
    one = reference == NULL ? NOT_DECLARED : compare_declarations(it, ours, reference->link);
    schema_walk_leave(it->walk, true);
    return one > best ? one : best;
}

/* `rest` is the writer's schema for a property that it does not declare. In Confluent's registry,
 * "additionalProperties": {} is a type like any other, which must not change. */
static bool may_restrict_undeclared(const struct json_pair *it, const struct json_node *rest)
{
    return it->is_lenient && it->writer != NULL && accepts_everything(rest) &&
           (!json_tree_is(rest, '{') || rest == keyword_of(it->writer, "unevaluatedProperties"));
}

static bool may_forbid_undeclared(const struct json_pair *it)
{
    return it->is_lenient && json_tree_is(other_properties(it->reader), 'f');
}

static bool declared_property_reads(const struct json_pair *it, const struct json_node *ours)
{
    const struct json_node *theirs = json_tree_find(keyword_of(it->writer, "properties"), ours->name);
    const struct field_path at = {it->at, ours->name};

    if (theirs != NULL)
        return reads_child(it, &at, ours, theirs);
    theirs = schema_of_undeclared(it, it->writer, ours->name);
    if (!accepts_everything(theirs))
        return reads_child(it, &at, ours, theirs);
    if (may_restrict_undeclared(it, theirs) &&
        compare_declarations(it, ours, it->whole_writer != NULL ? it->whole_writer : it->writer) !=
            DECLARATION_DIFFERS)
        return true;
    return would_read(it, ours, NULL, JSON_TYPE_ANY) || report_added_property(it, &at);
}

static bool written_property_reads(const struct json_pair *it, const struct json_node *theirs)
{
    bool is_covered = json_tree_find(keyword_of(it->reader, "properties"), theirs->name) != NULL;
    const struct field_path at = {it->at, theirs->name};

    FOR_EACH_JSON (pattern, keyword_of(it->reader, "patternProperties")) {
        bool is_shared = json_tree_find(keyword_of(it->writer, "patternProperties"), pattern->name) != NULL;

        if (!schema_walk_step(it->walk, pattern->name.length))
            return false;
        if ((is_shared && is_covered) || !json_pattern_finds(it->walk, it->at, pattern->name, theirs->name))
            continue;
        is_covered = true;
        if (!is_shared && !reads_child(it, &at, pattern, theirs))
            return false;
    }
    if (is_covered || may_forbid_undeclared(it))
        return true;
    if (json_tree_is(other_properties(it->reader), 'f') && theirs->kind != 'f')
        return schema_walk_fail(it->walk, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", &at,
                                "only %s declares this property, and %s allows no additional properties",
                                WRITER(it), READER(it));
    return reads_child(it, &at, other_properties(it->reader), theirs);
}

/* A new pattern may match the same names as any pattern of the writer. */
static bool reader_pattern_reads(const struct json_pair *it, const struct json_node *ours)
{
    const struct json_node *patterns = keyword_of(it->writer, "patternProperties");
    const struct json_node *same = json_tree_find(patterns, ours->name);
    const struct field_path at = {it->at, ours->name};

    if (same != NULL)
        return reads_child(it, &at, ours, same);
    FOR_EACH_JSON (theirs, patterns) {
        if (!reads_child(it, &at, ours, theirs))
            return false;
    }
    return may_restrict_undeclared(it, other_properties(it->writer)) ||
           reads_child(it, &at, ours, other_properties(it->writer));
}

static bool writer_pattern_reads(const struct json_pair *it, const struct json_node *theirs)
{
    return json_tree_find(keyword_of(it->reader, "patternProperties"), theirs->name) != NULL ||
           may_forbid_undeclared(it) ||
           reads_child(it, PATH_NAMED(it->at, theirs->name), other_properties(it->reader), theirs);
}

static bool declares_only_others(const struct json_node *schema, struct str name)
{
    const struct json_node *properties = keyword_of(schema, "properties");

    return properties != NULL && json_tree_find(properties, name) == NULL && !combines_schemas(schema);
}

static bool required_name_reads(const struct json_pair *it, const struct json_node *name)
{
    const struct json_node *property = json_tree_find(keyword_of(it->reader, "properties"), name->text);

    if (json_tree_get(property, "default") != NULL ||
        json_list_has(it->walk, keyword_of(it->writer, "required"), name))
        return true;
    /* Confluent's registry ignores a required name that is no declared property. */
    if (it->is_lenient && it->whole_writer == NULL && declares_only_others(it->reader, name->text) &&
        declares_only_others(it->writer, name->text))
        return true;
    return schema_walk_fail(it->walk, "REQUIRED_ATTRIBUTE_ADDED", PATH_NAMED(it->at, name->text),
                            "%s requires this property and has no default for it, and %s does not require it",
                            READER(it), WRITER(it));
}

static bool dependency_reads(const struct json_pair *it, const struct json_node *ours)
{
    const struct json_node *theirs = json_tree_find(
        keyword_of(it->writer, ours->kind == '[' ? "dependentRequired" : "dependentSchemas"), ours->name);
    bool reads;

    if (theirs == NULL)
        theirs = json_tree_find(keyword_of(it->writer, "dependencies"), ours->name);
    reads = ours->kind == '[' || would_read(it, ours, theirs, JSON_TYPE_OBJECT);
    for (const struct json_node *name = ours->first; reads && ours->kind == '[' && name != NULL;
         name = name->next)
        reads = json_tree_is(theirs, '[') && json_list_has(it->walk, theirs, name);
    return reads ||
           schema_walk_fail(it->walk, "DEPENDENCY_ADDED", PATH_NAMED(it->at, ours->name),
                            "if this property is present, %s demands more than %s", READER(it), WRITER(it));
}

/* Calls `compare` with each item or member of a keyword, which may be NULL. */
static bool each_reads(const struct json_pair *it, const struct json_node *keyword,
                       bool (*compare)(const struct json_pair *it, const struct json_node *item))
{
    bool reads = true;

    FOR_EACH_JSON (item, keyword) {
        if (!schema_walk_goes_on(it->walk, reads) || !schema_walk_step(it->walk, item->name.length))
            return false;
        reads &= compare(it, item);
    }
    return reads;
}

static bool properties_read(const struct json_pair *it)
{
    static const struct {
        const char *keyword;
        bool (*compare)(const struct json_pair *it, const struct json_node *item);
        bool is_writers;
    } steps[] = {
        {"properties", declared_property_reads},
        {"properties", written_property_reads, true},
        {"required", required_name_reads},
        {"patternProperties", reader_pattern_reads},
        {"patternProperties", writer_pattern_reads, true},
        {"dependencies", dependency_reads},
        {"dependentRequired", dependency_reads},
        {"dependentSchemas", dependency_reads},
    };
    bool reads = true;

    for (size_t i = 0; i < sizeof steps / sizeof steps[0] && schema_walk_goes_on(it->walk, reads); i++)
        reads &= each_reads(it, keyword_of(steps[i].is_writers ? it->writer : it->reader, steps[i].keyword),
                            steps[i].compare);
    return reads;
}

static bool other_properties_read(const struct json_pair *it, const struct json_node *ours,
                                  const struct json_node *theirs)
{
    if (may_restrict_undeclared(it, theirs) || (it->is_lenient && json_tree_is(ours, 'f')))
        return true;
    if (!json_tree_is(ours, 'f') || json_tree_is(theirs, 'f'))
        return reads_child(it, PATH_NAMED(it->at, STR_LITERAL("*")), ours, theirs);
    if (may_be_closed_elsewhere(it->writer))
        return report_stricter(it, ours->name);
    return DIFFER(it, "ADDITIONAL_PROPERTIES_REMOVED", "%s allows additional properties, and %s does not",
                  WRITER(it), READER(it));
}

static bool objects_read(const struct json_pair *it)
{
    const struct json_node *names = keyword_of(it->reader, "propertyNames");
    const char *unevaluated = "unevaluatedProperties";

    if (!would_read(it, names, keyword_of(it->writer, "propertyNames"), JSON_TYPE_STRING))
        return report_stricter(it, STR_LITERAL("propertyNames"));
    if (!other_properties_read(it, other_properties(it->reader), other_properties(it->writer)) ||
        !counts_read(it, "minProperties", "maxProperties", 0))
        return false;
    if (it->is_lenient && combines_schemas(it->reader))
        return other_properties_read(
            it, keyword_of(it->reader, unevaluated),
            keyword_of(it->whole_writer != NULL ? it->whole_writer : it->writer, unevaluated));
    return unevaluated_reads(it, unevaluated);
}

/* ---- combinations ---- */

static bool reader_part_reads(const struct json_pair *it, const struct json_node *part)
{
    return reads_in_place(it, part, it->writer);
}

static bool writer_branch_reads(const struct json_pair *it, const struct json_node *branch)
{
    struct json_pair part = *it;

    if (it->is_lenient && it->whole_writer == NULL)
        part.whole_writer = it->writer;
    return reads_in_place(&part, it->reader, branch);
}

/* `likely`, which may be NULL, is tried first. */
static bool some_branch_reads(const struct json_pair *it, const struct json_node *branches,
                              const struct json_node *likely, const struct json_node *writer, unsigned types)
{
    if (likely != NULL && would_read(it, likely, writer, types))
        return true;
    for (const struct json_node *branch = branches->first; branch != NULL && !it->walk->is_stopped;
         branch = branch->next) {
        if (would_read(it, branch, writer, types))
            return true;
    }
    return false;
}

/* Returns NULL unless the schema allows exactly one value. */
static const struct json_node *only_allowed_value(const struct json_node *schema)
{
    const struct json_node *values = keyword_of(schema, "enum");

    return values != NULL && values->count == 1 ? values->first : keyword_of(schema, "const");
}

/* Returns the value of a property that is constant in both branches, unless they differ in such
 * a property. */
static const struct json_node *shared_discriminator(struct schema_walk *walk, const struct json_node *reader,
                                                    const struct json_node *writer)
{
    const struct json_node *written = keyword_of(referenced_or_own(writer), "properties"), *shared = NULL;

    FOR_EACH_JSON (property, keyword_of(referenced_or_own(reader), "properties")) {
        const struct json_node *ours = only_allowed_value(property);
        const struct json_node *theirs = only_allowed_value(json_tree_find(written, property->name));

        if (!schema_walk_step(walk, property->text.length))
            return NULL;
        if (ours == NULL || theirs == NULL)
            continue;
        if (json_tree_compare(ours, theirs) != 0)
            return NULL;
        shared = ours;
    }
    return shared;
}

static bool report_missing_branch(const struct json_pair *it, const struct json_node *branches,
                                  const struct json_node *writer, unsigned type)
{
    const struct json_node *closest = NULL;
    size_t of_that_type = 0;

    if (it->walk->trials > 0)
        return false;
    FOR_EACH_JSON (branch, branches) {
        const struct json_node *tag = shared_discriminator(it->walk, branch, writer);

        if (tag != NULL) {
            DIFFER(it, "SUM_TYPE_NARROWED", "the branch %.*s of \"%.*s\" accepts less in %s than in %s",
                   STR_BRIEF(tag->text), STR_FORMAT(branches->name), READER(it), WRITER(it));
            (void)json_pair_reads((struct json_pair){.walk = it->walk,
                                                     .at = it->at,
                                                     .reader = branch,
                                                     .writer = writer,
                                                     .types = type,
                                                     .is_lenient = it->is_lenient});
            return false;
        }
        if ((json_schema_types(branch) & type) != 0) {
            closest = branch;
            of_that_type++;
        }
    }
    if (of_that_type == 1) /* names the field inside the branch */
        return json_pair_reads((struct json_pair){.walk = it->walk,
                                                  .at = it->at,
                                                  .reader = closest,
                                                  .writer = writer,
                                                  .types = type,
                                                  .is_lenient = it->is_lenient});
    return DIFFER(it, "SUM_TYPE_NARROWED", "no branch of \"%.*s\" in %s accepts every %s that %s allows",
                  STR_FORMAT(branches->name), READER(it), json_type_name(type), WRITER(it));
}

/* Each type of the writer may be read by another branch. */
static bool branches_read_one(const struct json_pair *it, const struct json_node *branches,
                              const struct json_node *likely, const struct json_node *writer)
{
    unsigned types = it->types & json_schema_types(writer);

    if (some_branch_reads(it, branches, likely, writer, types))
        return true;
    for (unsigned type = 1; type <= types; type <<= 1) {
        if ((types & type) != 0 && !some_branch_reads(it, branches, NULL, writer, type))
            return report_missing_branch(it, branches, writer, type);
    }
    return true;
}

static bool branches_read(const struct json_pair *it, const char *name)
{
    const struct json_node *ours = keyword_of(it->reader, name), *theirs = keyword_of(it->writer, name);
    const struct json_node *likely = json_tree_first(ours);

    if (ours == NULL)
        return true;
    if (theirs == NULL)
        theirs = keyword_of(it->writer, "oneOf");
    if (theirs == NULL)
        return branches_read_one(it, ours, NULL, it->writer);
    FOR_EACH_JSON (branch, theirs) {
        if (!branches_read_one(it, ours, likely, branch))
            return false;
        likely = likely == NULL ? NULL : likely->next;
    }
    return true;
}

static bool conditions_read(const struct json_pair *it)
{
    const struct json_node *ours = keyword_of(it->reader, "not"), *theirs = keyword_of(it->writer, "not");

    if (ours != NULL && (theirs == NULL || !would_read(it, theirs, ours, it->types)))
        return report_stricter(it, ours->name);
    if (keyword_of(it->reader, "if") == NULL)
        return true;
    return keeps_subschema(it, "if") &&
           reads_in_place(it, keyword_of(it->reader, "then"), keyword_of(it->writer, "then")) &&
           reads_in_place(it, keyword_of(it->reader, "else"), keyword_of(it->writer, "else"));
}

static bool combinations_read(const struct json_pair *it)
{
    const struct json_node *reference = json_schema_reference(it->reader);

    if (reference != NULL && reference->link == NULL && !keeps_keyword(it, "$ref"))
        return false;
    if (reference != NULL && !reader_part_reads(it, reference->link))
        return false;
    return each_reads(it, keyword_of(it->reader, "allOf"), reader_part_reads) && branches_read(it, "anyOf") &&
           branches_read(it, "oneOf");
}

/* Compares each keyword of the reader with the same keyword of the writer. */
static bool keywords_read(const struct json_pair *it)
{
    static const struct {
        unsigned types;
        bool (*compare)(const struct json_pair *it);
    } steps[] = {{JSON_TYPE_NUMBER, numbers_read},  {JSON_TYPE_STRING, strings_read},
                 {JSON_TYPE_ARRAY, arrays_read},    {JSON_TYPE_OBJECT, properties_read},
                 {JSON_TYPE_OBJECT, objects_read},  {JSON_TYPE_ANY, conditions_read},
                 {JSON_TYPE_ANY, combinations_read}};
    unsigned lost = it->types & ~json_schema_types(it->reader);
    bool reads;

    if (lost != 0)
        return DIFFER(it, lost == it->types ? "TYPE_CHANGED" : "TYPE_NARROWED",
                      "%s allows the type %s, and %s does not", WRITER(it), json_type_name(lost), READER(it));
    reads = keeps_keyword(it, "enum") && keeps_keyword(it, "const");
    for (size_t i = 0; i < sizeof steps / sizeof steps[0] && schema_walk_goes_on(it->walk, reads); i++) {
        if ((it->types & steps[i].types) != 0)
            reads &= steps[i].compare(it);
    }
    return reads;
}

static bool listed_value_reads(const struct json_pair *it, const struct json_node *value)
{
    if ((json_type_of(value) & it->types) == 0 || json_schema_accepts(it->walk, it->reader, value) ||
        !json_schema_accepts(it->walk, it->writer, value))
        return true;
    return DIFFER(it, "ENUM_ARRAY_NARROWED", "%s allows the value %.*s, and %s does not", WRITER(it),
                  STR_BRIEF(value->text), READER(it));
}

/* A value of the writer satisfies all its keywords, so one of them is enough for a proof. */
static bool some_writer_keyword_reads(const struct json_pair *it)
{
    const struct json_node *any = keyword_of(it->writer, "anyOf"), *one = keyword_of(it->writer, "oneOf");
    const struct json_node *reference = json_schema_reference(it->writer);

    FOR_EACH_JSON (part, keyword_of(it->writer, "allOf")) {
        if (writer_branch_reads(it, part))
            return true;
        if (it->walk->is_stopped)
            return false;
    }
    return (reference != NULL && writer_branch_reads(it, reference->link)) ||
           (any != NULL && each_reads(it, any, writer_branch_reads)) ||
           (one != NULL && each_reads(it, one, writer_branch_reads));
}

static const struct json_node *branches_of(const struct json_node *schema)
{
    return keyword_of(schema, keyword_of(schema, "oneOf") != NULL ? "oneOf" : "anyOf");
}

/* One for each branch of the reader. */
struct branch_match {
    const struct json_node *writer;
    const struct json_node *visited_for;
};

/* Finds an augmenting path of a bipartite matching. `added` is the writer's branch at which the
 * path begins. */
static bool match_json_branch(const struct json_pair *it, struct branch_match *matches,
                              const struct json_node *writer, const struct json_node *added)
{
    struct branch_match *match = matches;

    if (!schema_walk_enter(it->walk, 0))
        return false;
    for (const struct json_node *ours = branches_of(it->reader)->first; ours != NULL;
         ours = ours->next, match++) {
        if (match->visited_for == added || !would_read(it, ours, writer, it->types))
            continue;
        match->visited_for = added;
        if (match->writer == NULL || match_json_branch(it, matches, match->writer, added)) {
            match->writer = writer;
            return schema_walk_leave(it->walk, true);
        }
    }
    return schema_walk_leave(it->walk, false);
}

/* With the lenient policy, almost any object reads any other, which would hide a removed branch. So the
 * policy applies only if each branch of the writer has a branch of its own in the reader, as in Confluent's
 * registry. */
static bool keeps_each_branch(const struct json_pair *it)
{
    const struct json_node *ours = branches_of(it->reader), *theirs = branches_of(it->writer);
    struct branch_match *matches;

    if (theirs == NULL || theirs->count < 2)
        return true;
    if (ours == NULL) /* the reader may stand for the keywords beside the writer's branches */
        return keyword_of(it->writer, "properties") != NULL || keyword_of(it->writer, "allOf") != NULL;
    matches = arena_alloc_zero(it->walk->arena, (ours->count + 1) * sizeof *matches);
    if (matches == NULL)
        return schema_walk_exhaust(it->walk);
    FOR_EACH_JSON (branch, theirs) {
        if (!match_json_branch(it, matches, branch, branch))
            return false;
    }
    return true;
}

static bool prove_json_pair(const struct json_pair *it)
{
    const struct json_node *values = keyword_of(it->writer, "enum"),
                           *constant = keyword_of(it->writer, "const");
    const struct json_node *branches = branches_of(it->writer);
    bool reads;

    it->walk->trials++;
    reads = keywords_read(it) || some_writer_keyword_reads(it);
    it->walk->trials--;
    if (reads)
        return true;
    if (constant != NULL)
        return listed_value_reads(it, constant);
    if (values != NULL)
        return each_reads(it, values, listed_value_reads);
    if (it->walk->trials > 0)
        return false;
    /* repeats the attempt that gives the best reasons */
    if (branches != NULL && keyword_of(it->writer, "type") == NULL)
        return each_reads(it, branches, writer_branch_reads);
    return keywords_read(it);
}

/* Skips the schemas that are only a $ref. */
static const struct json_node *referred_schema(struct schema_walk *walk, const struct json_node *schema)
{
    while (schema != NULL && (schema->flags & NODE_HAS_OWN_RULES) == 0 &&
           schema_walk_step(walk, SCHEMA_VISIT_COST)) {
        const struct json_node *reference = json_schema_reference(schema);

        if (reference == NULL || reference->link == NULL)
            break;
        schema = reference->link;
    }
    return schema;
}

static bool json_pair_reads(struct json_pair it)
{
    struct schema_pair *pair;
    const void *writer_key;
    bool reads;

    it.reader = referred_schema(it.walk, it.reader);
    it.writer = referred_schema(it.walk, it.writer);
    it.types &= json_schema_types(it.writer);
    if (!schema_walk_step(it.walk, SCHEMA_VISIT_COST))
        return false;
    if (it.types == 0 || accepts_everything(it.reader))
        return true;
    /* a lenient result also depends on the whole writer; no pair has the variant 0 */
    writer_key = it.is_lenient ? schema_walk_slot(it.walk, it.writer, it.whole_writer, 0, 1) : it.writer;
    pair = schema_pair_begin(it.walk, it.reader, writer_key, it.types, &reads);
    if (pair == NULL)
        return reads;
    it.is_lenient = it.is_lenient && keeps_each_branch(&it);
    return schema_pair_end(it.walk, pair, prove_json_pair(&it));
}

static bool json_root_reads(const struct json_schema *reader, const struct json_schema *writer,
                            struct schema_reasons *reasons)
{
    struct schema_walk walk = {.reasons = reasons};
    const struct json_pair roots = {.walk = &walk,
                                    .reader = reader->root,
                                    .writer = writer->root,
                                    .types = JSON_TYPE_ANY,
                                    .is_lenient = reasons->is_lenient};

    return schema_walk_end(&walk, schema_walk_begin(&walk) && json_pair_reads(roots));
}

/* The lenient comparison needs more steps, and must not refuse what the strict one accepts. */
bool json_schema_reads(const struct json_schema *reader, const struct json_schema *writer,
                       struct schema_reasons *reasons)
{
    struct schema_reasons strict = {.reader = reasons->reader, .writer = reasons->writer};

    return (reasons->is_lenient && json_root_reads(reader, writer, &strict)) ||
           json_root_reads(reader, writer, reasons);
}
