/* What the recorded verdicts of test_schema_pairs.c leave out: messages, references, limits and encoding.
 * JSON is written with ' for ". */
#include "protocol/decode/avro.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define RECORD(name, fields) "{'type':'record','name':'" name "','fields':[" fields "]}"
#define FIELD(name, type)    "{'name':'" name "','type':" type "}"
#define LOGICAL(type, name)  "{'type':'" type "','logicalType':'" name "'}"
#define MONEY                "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}"
#define EVENTS               "[" RECORD("a.Paid", FIELD("id", "'int'")) "," RECORD("a.Sent", FIELD("id", "'int'")) "]"
#define CLOSED(properties)   "{'additionalProperties':false,'properties':{" properties "}}"
#define COUNT(rows)          (sizeof(rows) / sizeof(rows)[0])

static struct arena *arena;
static struct buf out, bytes;

static const char *replaced(struct str text, char from, char to)
{
    char *copy = arena_str_dup(arena, text);

    for (char *at = copy; (at = strchr(at, from)) != NULL;)
        *at = to;
    return copy;
}

static struct str json(const char *text)
{
    return str_of(replaced(str_of(text), '\'', '"'));
}

static const char *output(void)
{
    const char *text = replaced(buf_view(&out), '"', '\'');

    buf_reset(&out);
    return text;
}

/* An empty `start` expects nothing. */
static void assert_starts(const char *text, const char *start)
{
    if (start[0] == '\0' || !text_starts_with(text, start))
        assert_string_equal(text, start);
}

static struct parsed_schema parse_with(enum schema_kind kind, const char *reference, const char *text)
{
    const struct schema_text texts[] = {{STR_LITERAL("other.json"), json(reference)}, {.text = json(text)}};
    struct parsed_schema schema;

    if (!schema_parse(&(struct schema_source){kind, texts, 2, true}, arena, &schema, &out))
        fail_msg("%s: %s", text, output());
    return schema;
}

static struct parsed_schema parse(enum schema_kind kind, const char *text)
{
    return parse_with(kind, kind == SCHEMA_AVRO ? "'int'" : "{}", text);
}

static const char *reasons_of(struct parsed_schema newer, struct parsed_schema older)
{
    bool reads = schema_reads(&newer, &older, &(struct schema_reasons){&out, "new", "old"});

    assert_int_equal(reads, out.length == 0);
    return output();
}

/* Returns the reason, or for Avro what the decoder shows. */
static const char *encoded(struct parsed_schema schema, const char *value)
{
    buf_reset(&bytes);
    if (schema_encode(&schema, &(struct schema_input){json(value)}, &bytes, &out) &&
        schema.kind == SCHEMA_AVRO)
        assert_null(avro_to_json(schema.avro, buf_view(&bytes), NULL, &out));
    return output();
}

static void only_new_schemas_must_be_valid(void **state)
{
    static const char *const rows[][2] = {
        {RECORD("A", FIELD("n", "'int','default':null")), "n: the default null does not fit the type int"},
        {RECORD("A", FIELD("n", "['int','int']")), "n: the union has int twice"},
        {"{'properties':{'n':{'type':'int'}}}", "properties.n.type: expected null, boolean"},
        {"{'$ref':'missing.json'}", "a $ref names neither"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct schema_source source = {i < 2 ? SCHEMA_AVRO : SCHEMA_JSON,
                                       &(struct schema_text){.text = json(rows[i][0])}, 1};
        struct parsed_schema schema;

        assert_true(schema_parse(&source, arena, &schema, &out));
        assert_string_equal(reasons_of(schema, schema), "");
        source.is_strict = true;
        assert_false(schema_parse(&source, arena, &schema, &out));
        assert_starts(output(), rows[i][1]);
    }
}

static void references_are_compared_but_not_printed(void **state)
{
    const char *order = RECORD("a.O", FIELD("to", "['null','P'],'z':1,'b':2"));
    const char *list = "{'$id':'urn:x','items':{'$ref':'other.json#/$defs/n'}}";
    struct parsed_schema older = parse_with(SCHEMA_AVRO, RECORD("a.P", ""), order);

    (void)state;
    schema_print(&older, SCHEMA_NORMAL, &out);
    assert_string_equal(output(), RECORD("a.O", FIELD("to", "['null','a.P'],'b':2,'z':1")));
    assert_starts(
        reasons_of(parse_with(SCHEMA_AVRO, RECORD("a.P", FIELD("zip", "'int'")), order), older),
        "READER_FIELD_MISSING_DEFAULT_VALUE at to.zip: old lacks this field, and new has no default");
    assert_starts(reasons_of(parse(SCHEMA_JSON, "{}"), older), "SCHEMA_TYPE_CHANGED");
    assert_starts(reasons_of(parse_with(SCHEMA_JSON, "{'$defs':{'n':{'type':'integer'}}}", list),
                             parse_with(SCHEMA_JSON, "{'$defs':{'n':{'type':'number'}}}", list)),
                  "TYPE_NARROWED at [*]");
    assert_starts(
        encoded(parse_with(SCHEMA_JSON, "{'$id':'x:/a/n','$defs':{'d':{'$anchor':'top','maximum':1}}}",
                           "{'$id':'x:/a/b/c','items':{'$ref':'../n#top'}}"),
                "[1,2]"),
        "[1]: expected at most 1");
}

static void avro_keeps_its_units(void **state)
{
#define MILLIS         LOGICAL("long", "timestamp-millis")
#define MICROS         LOGICAL("long", "timestamp-micros")
#define DECIMAL(sizes) "{'type':'bytes','logicalType':'decimal'," sizes "}"
#define MISMATCH       "LOGICAL_TYPE_MISMATCH"
    static const char *const rows[][3] = {
        {MILLIS, MICROS, MISMATCH},
        {RECORD("A", FIELD("at", "['null'," MICROS "]")), RECORD("A", FIELD("at", "['null'," MILLIS "]")),
         MISMATCH " at at"},
        {MILLIS, "['double'," MICROS "]", MISMATCH},
        {LOGICAL("int", "time-millis"), LOGICAL("long", "time-micros"), MISMATCH},
        {LOGICAL("int", "date"), "[" MILLIS ",'double']", MISMATCH},
        {"{'type':'long','connect.name':'io.debezium.time.MicroTimestamp'}", MILLIS, MISMATCH},
        {MONEY, DECIMAL("'precision':4,'scale':3"), MISMATCH},
        {MONEY, DECIMAL("'precision':9,'scale':2"), ""},
        {MILLIS, LOGICAL("long", "local-timestamp-millis"), ""},
        {MILLIS, "['null'," MILLIS "]", ""},
        {"'long'", MICROS, ""},
        {MICROS, "'long'", ""},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_starts(reasons_of(parse(SCHEMA_AVRO, rows[i][1]), parse(SCHEMA_AVRO, rows[i][0])), rows[i][2]);
}

static void json_schema_may_only_be_loosened(void **state)
{
    /* the wider schema, the narrower one, and why the narrower cannot read the wider */
    static const char *const rows[][3] = {
        {"{'type':'number'}", "{'type':'integer'}", "TYPE_NARROWED"},
        {"{'maximum':5}", "{'maximum':5,'exclusiveMaximum':true}", "CONSTRAINT_NARROWED: 'maximum'"},
        {"{'multipleOf':0.01}", "{'multipleOf':0.07}", "CONSTRAINT_NARROWED: 'multipleOf'"},
        {"{'enum':[1,'a']}", "{'enum':[1.0]}", "ENUM_ARRAY_NARROWED: old allows the value a"},
        {"{'title':'a'}", "{'properties':{'n':{'type':'null'}}}",
         "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL at n"},
        {CLOSED("'n':{'type':'null'}"), CLOSED(""), "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at n"},
        {"{}", CLOSED(""), "ADDITIONAL_PROPERTIES_REMOVED"},
        {"{'required':['a']}", "{'required':['b','a']}", "REQUIRED_ATTRIBUTE_ADDED at b"},
        {"{}", "{'required':['a'],'properties':{'a':{'default':1}}}", ""},
        {"{'type':['null','string']}", "{'oneOf':[{'type':'null'},{'type':'string'}]}", ""},
        {"{'oneOf':[{'type':'null'},{'type':'array'}]}", "{'oneOf':[{'type':'array'}]}", "SUM_TYPE_NARROWED"},
        {"{'allOf':[{'minimum':1}]}", "{'allOf':[{'maximum':2},{'minimum':1}]}", "CONSTRAINT_NARROWED"},
        {"{'items':[{}]}", "{'items':[{},{'type':'null'}]}", "TYPE_NARROWED at [1]"},
        {"{'dependencies':{'a':['b']}}", "{'dependencies':{'a':['b','c']}}", "DEPENDENCY_ADDED at a"},
        {"{'items':{'$ref':'#'}}", "{'items':{'$ref':'#'},'pattern':'(?=a)'}",
         "CONSTRAINT_NARROWED: 'pattern'"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct parsed_schema wider = parse(SCHEMA_JSON, rows[i][0]),
                             narrower = parse(SCHEMA_JSON, rows[i][1]);

        assert_string_equal(reasons_of(wider, narrower), "");
        assert_starts(reasons_of(narrower, wider), rows[i][2]);
    }
}

static void avro_is_encoded_exactly_or_refused(void **state)
{
    static const char *const rows[][3] = {
        {"'int'", "2147483648", "expected an integer of 32 bits, but found 2147483648"},
        {"'long'", "-5.0e3", "-5000"},
        {"'long'", "1.5", "expected an integer"},
        {"'float'", "1e39", "expected a number that fits a float"},
        {MONEY, "-1.280", "-1.28"},
        {MONEY, "1.285", "expected a number with at most 2 digits before the point and 2 after it"},
        {MONEY, "100", "expected a number with"},
        {LOGICAL("bytes", "big-decimal"), "1.280", "1.280"},
        {LOGICAL("int", "date"), "'2023-02-29'", "expected a date"},
        {LOGICAL("long", "timestamp-millis"), "'2024-05-01T01:00:00.5+02:00'", "'2024-04-30T23:00:00.500Z'"},
        {LOGICAL("long", "timestamp-millis"), "'2024-05-01T01:00:00'", "expected a time"},
        {LOGICAL("int", "time-millis"), "'01:00:00.0001'", "expected a time"},
        {"['float','double','long']", "9007199254740993", "9007199254740993"},
        {"['float','double','long']", "0.123456789012", "0.123456789012"},
        {"['null','string']", "{'string':'a'}", "'a'"},
        {EVENTS, "{'id':1}", "the value fits both a.Paid and a.Sent"},
        {EVENTS, "{'id':1,'@type':'Sent'}", "{'@type':'a.Sent','id':1}"},
        {EVENTS, "{'a.Sent':{'id':1}}", "{'@type':'a.Sent','id':1}"},
        {EVENTS, "{'@type':'Lost','id':1}", "expected one of the types a.Paid, a.Sent"},
        {RECORD("A", FIELD("m", MONEY ",'default':'\\u00ff'")), "{}", "{'m':-0.01}"},
        {RECORD("A", FIELD("n", "['null','A']")), "{'n':{}}", "n.n: the field is missing"},
        {"{'type':'array','items':" RECORD("A", "") "}", "[{},{'x':1}]", "[1].x: A has no such field"},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_starts(encoded(parse(SCHEMA_AVRO, rows[i][0]), rows[i][1]), rows[i][2]);
}

static void small_schemas_cannot_cost_much(void **state)
{
    struct parsed_schema doubling;

    (void)state;
    assert_starts(encoded(parse(SCHEMA_JSON, "{'not':{'$ref':'#'}}"), "1"), "it is too large, or nested");
    assert_starts(encoded(parse(SCHEMA_JSON, "{'not':{'pattern':'(a'}}"), "'a'"), "the schema has a pattern");
    buf_append_text(&out, "{'$ref':'#/0'");
    for (int i = 0; i < 60; i++)
        buf_printf(&out, ",'%d':{'allOf':[{'$ref':'#/%d'},{'$ref':'#/%d'}]}", i, i + 1, i + 1);
    buf_append_text(&out, ",'60':{'type':'null'}}");
    doubling = parse(SCHEMA_JSON, output());
    assert_starts(encoded(doubling, "null"), "it is too large, or nested");
    assert_string_equal(reasons_of(doubling, doubling), "");
}

static void slow_steps_are_limited_too(void **state)
{
    const char *zeros = arena_printf(arena, "%0400000d", 0);

    (void)state;
    assert_starts(encoded(parse(SCHEMA_JSON, "{'uniqueItems':true}"), arena_printf(arena, "[1%s,2]", zeros)),
                  "it is too large");
    assert_starts(encoded(parse(SCHEMA_JSON, "{'pattern':'0{900}[ab]'}"), arena_printf(arena, "'%s'", zeros)),
                  "it is too large");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_new_schemas_must_be_valid),
        cmocka_unit_test(references_are_compared_but_not_printed),
        cmocka_unit_test(avro_keeps_its_units),
        cmocka_unit_test(json_schema_may_only_be_loosened),
        cmocka_unit_test(avro_is_encoded_exactly_or_refused),
        cmocka_unit_test(small_schemas_cannot_cost_much),
        cmocka_unit_test(slow_steps_are_limited_too),
    };
    int failures;

    arena = arena_new(SCHEMA_BYTES_MAX);
    buf_init(&out, 1u << 20);
    buf_init(&bytes, 1u << 20);
    failures = cmocka_run_group_tests(tests, NULL, NULL);
    buf_free(&out);
    buf_free(&bytes);
    arena_free(arena);
    return failures;
}
