/* Decides whether one JSON Schema accepts every document that another accepts. Whatever it cannot prove is
 * incompatible. As in other registries, there are two exceptions: a property with a default may become
 * required, and the branches of a oneOf are assumed not to overlap. */
#include "protocol/decode/json_schema_internal.h"

struct json_pair {
    struct schema_walk *walk;
    const struct field_path *at;
    const struct json_node *reader;
    const struct json_node *writer;
    unsigned types; /* only the writer's values of these types are compared */
};

#define READER(it)            ((it)->walk->reasons->reader)
#define WRITER(it)            ((it)->walk->reasons->writer)
#define DIFFER(it, code, ...) schema_walk_fail((it)->walk, (code), (it)->at, __VA_ARGS__)

static bool json_pair_reads(struct json_pair it);

/* Compares other schemas of the same value. */
static bool reads_in_place(const struct json_pair *it, const struct json_node *reader,
                           const struct json_node *writer)
{
    return json_pair_reads((struct json_pair){
        .walk = it->walk, .at = it->at, .reader = reader, .writer = writer, .types = it->types});
}

static bool reads_child(const struct json_pair *it, const struct field_path *at,
                        const struct json_node *reader, const struct json_node *writer)
{
    return json_pair_reads((struct json_pair){
        .walk = it->walk, .at = at, .reader = reader, .writer = writer, .types = JSON_TYPE_ANY});
}

static bool would_read(const struct json_pair *it, const struct json_node *reader,
                       const struct json_node *writer, unsigned types)
{
    bool reads;

    it->walk->trials++;
    reads = json_pair_reads((struct json_pair){
        .walk = it->walk, .at = it->at, .reader = reader, .writer = writer, .types = types});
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

static bool declared_property_reads(const struct json_pair *it, const struct json_node *ours)
{
    const struct json_node *theirs = json_tree_find(keyword_of(it->writer, "properties"), ours->name);
    const struct field_path at = {it->at, ours->name};

    if (theirs != NULL)
        return reads_child(it, &at, ours, theirs);
    theirs = schema_of_undeclared(it, it->writer, ours->name);
    if (!accepts_everything(theirs))
        return reads_child(it, &at, ours, theirs);
    return would_read(it, ours, NULL, JSON_TYPE_ANY) ||
           schema_walk_fail(it->walk, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", &at,
                            "only %s declares this property, and %s allows any value for it, because it "
                            "lacks \"additionalProperties\": false",
                            READER(it), WRITER(it));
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
    if (!is_covered && json_tree_is(other_properties(it->reader), 'f') && theirs->kind != 'f')
        return schema_walk_fail(it->walk, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", &at,
                                "only %s declares this property, and %s allows no additional properties",
                                WRITER(it), READER(it));
    return is_covered || reads_child(it, &at, other_properties(it->reader), theirs);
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
    return reads_child(it, &at, ours, other_properties(it->writer));
}

static bool writer_pattern_reads(const struct json_pair *it, const struct json_node *theirs)
{
    return json_tree_find(keyword_of(it->reader, "patternProperties"), theirs->name) != NULL ||
           reads_child(it, PATH_NAMED(it->at, theirs->name), other_properties(it->reader), theirs);
}

static bool required_name_reads(const struct json_pair *it, const struct json_node *name)
{
    const struct json_node *property = json_tree_find(keyword_of(it->reader, "properties"), name->text);

    if (json_tree_get(property, "default") != NULL ||
        json_list_has(it->walk, keyword_of(it->writer, "required"), name))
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

static bool objects_read(const struct json_pair *it)
{
    const struct json_node *ours = other_properties(it->reader), *theirs = other_properties(it->writer);
    const struct json_node *names = keyword_of(it->reader, "propertyNames");

    if (!would_read(it, names, keyword_of(it->writer, "propertyNames"), JSON_TYPE_STRING))
        return report_stricter(it, STR_LITERAL("propertyNames"));
    if (json_tree_is(ours, 'f') && !json_tree_is(theirs, 'f'))
        return DIFFER(it, "ADDITIONAL_PROPERTIES_REMOVED", "%s allows additional properties, and %s does not",
                      WRITER(it), READER(it));
    return reads_child(it, PATH_NAMED(it->at, STR_LITERAL("*")), ours, theirs) &&
           counts_read(it, "minProperties", "maxProperties", 0) &&
           unevaluated_reads(it, "unevaluatedProperties");
}

/* ---- combinations ---- */

static bool reader_part_reads(const struct json_pair *it, const struct json_node *part)
{
    return reads_in_place(it, part, it->writer);
}

static bool writer_branch_reads(const struct json_pair *it, const struct json_node *branch)
{
    return reads_in_place(it, it->reader, branch);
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

static const struct json_node *referenced_or_own(const struct json_node *schema)
{
    const struct json_node *reference = json_schema_reference(schema);

    return reference == NULL ? schema : reference->link;
}

/* Returns NULL unless the schema allows exactly one value. */
static const struct json_node *only_allowed_value(const struct json_node *schema)
{
    const struct json_node *values = keyword_of(schema, "enum");

    return values != NULL && values->count == 1 ? values->first : keyword_of(schema, "const");
}

/* Returns the value of a property that is constant in both branches, unless they differ in such a property.
 */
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
            (void)json_pair_reads((struct json_pair){
                .walk = it->walk, .at = it->at, .reader = branch, .writer = writer, .types = type});
            return false;
        }
        if ((json_schema_types(branch) & type) != 0) {
            closest = branch;
            of_that_type++;
        }
    }
    if (of_that_type == 1) /* names the field inside the branch */
        return json_pair_reads((struct json_pair){
            .walk = it->walk, .at = it->at, .reader = closest, .writer = writer, .types = type});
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

static bool prove_json_pair(const struct json_pair *it)
{
    const struct json_node *values = keyword_of(it->writer, "enum"),
                           *constant = keyword_of(it->writer, "const");
    const struct json_node *branches =
        keyword_of(it->writer, keyword_of(it->writer, "oneOf") != NULL ? "oneOf" : "anyOf");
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
    bool reads;

    it.reader = referred_schema(it.walk, it.reader);
    it.writer = referred_schema(it.walk, it.writer);
    it.types &= json_schema_types(it.writer);
    if (!schema_walk_step(it.walk, SCHEMA_VISIT_COST))
        return false;
    if (it.types == 0 || accepts_everything(it.reader))
        return true;
    pair = schema_pair_begin(it.walk, it.reader, it.writer, it.types, &reads);
    return pair == NULL ? reads : schema_pair_end(it.walk, pair, prove_json_pair(&it));
}

bool json_schema_reads(const struct json_schema *reader, const struct json_schema *writer,
                       struct schema_reasons *reasons)
{
    struct schema_walk walk = {.reasons = reasons};
    bool reads = schema_walk_begin(&walk) && json_pair_reads((struct json_pair){.walk = &walk,
                                                                                .at = NULL,
                                                                                .reader = reader->root,
                                                                                .writer = writer->root,
                                                                                .types = JSON_TYPE_ANY});

    return schema_walk_end(&walk, reads);
}
