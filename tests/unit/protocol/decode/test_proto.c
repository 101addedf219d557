/* Protobuf schemas. The suite `protoc` of tests/clients compares many more with protoc. */
#include "protocol/decode/protobuf/proto.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define P3       "syntax = 'proto3';"
#define M2(body) "message M {" body "}"
#define M3(body) P3 M2(body)

static struct arena *arena;
static struct buf text, reason;

static const char *taken(struct buf *buf)
{
    const char *copy = arena_str_dup(arena, buf_view(buf));

    buf_reset(buf);
    return copy;
}

static void expect_part(const char *whole, const char *part)
{
    if (strstr(whole, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", whole, part);
}

static const struct proto_schema *try_to_parse(const char *imported, const char *own, bool is_strict)
{
    const struct schema_text texts[] = {{str_of("i.proto"), str_of(imported)}, {.text = str_of(own)}};

    return proto_parse(&(struct schema_source){SCHEMA_PROTOBUF, texts, 2, is_strict}, arena, &reason);
}

static const struct proto_schema *parse(const char *own)
{
    const struct proto_schema *schema = try_to_parse("", own, true);

    assert_string_equal(taken(&reason), "");
    return schema;
}

static const char *print(const char *own, enum schema_form form)
{
    proto_print(parse(own), form, &text);
    return taken(&text);
}

static void only_a_new_schema_is_refused_for_small_mistakes(void **state)
{
    static const char *const cases[][2] = {
        {M3("int32 a = 1;\nint32 b = 1;"), "line 2: M.b: a already has the number 1"},
        {M3("int32 a = 1; message a {}"), "the name M.a is already in use"},
        {M3("Lost a = 1;"), "M.a: the type Lost is not defined"},
        {M3("google.type.Date a = 1;"), "import the file that defines google.type.Date"},
        {M3("message M {} message N {} M.N a = 1;"), "write .M.N"},
        {M2("int32 a = 1;"), "proto2 needs optional"},
        {M3("required int32 a = 1;"), "proto3 has no required"},
        {M3("int32 a = 5; reserved 2 to max;"), "M.a: its number is reserved"},
        {M3("int32 a = 5; reserved 'a';"), "M.a: its name is reserved"},
        {M3("map<float, int32> a = 1;"), "M.a: a map is written"},
        {M3("enum E { A = 1; }"), "E.A: the first value"},
        {M3("oneof o {}"), "a oneof needs"},
        {"import 'lost.proto';" M2("optional Lost a = 1;"), "add a reference for the import lost.proto"},
        {M2("optional uint32 a = 1 [default = -1];"), "its default is not a value of the type uint32"},
        {M2("extensions 5;") "extend M { optional int32 a = 6; }", "in no extension range"},
        {"import 'google/protobuf/descriptor.proto'; extend google.protobuf.FileOptions { repeated bool a = "
         "2; }",
         "a custom option needs a number"},
        {M3("option (a) = b.c; bool a = 1 [(x) = {y = [1]}];"), "line 1: expected ;"},
        {"import 'google/type/date.proto'; message google {}", "an imported package has the same name"},
        {"edition = '2023'; option features = {enum_type: 7};", "needs a known value"},
        {"edition = '2030';", "expected the edition 2023 or 2024"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_null(try_to_parse("", cases[i][0], true));
        expect_part(taken(&reason), cases[i][1]);
        assert_non_null(try_to_parse("", cases[i][0], false));
    }
}

static void a_mark_is_skipped_and_utf16_is_named(void **state)
{
    (void)state;
    assert_non_null(parse("\xef\xbb\xbfmessage M {}"));
    assert_null(try_to_parse("", "\xff\xfem", false));
    expect_part(taken(&reason), "the text is UTF-16");
}

/* A GUID is a hash of the printed text, so these forms must not change. */
static void text_and_descriptor_have_one_normal_form(void **state)
{
    const char *own = P3 "package p; import 'confluent/meta.proto'; /* gone */" M2(
        "optional M b = 0x2 [(confluent.field_meta).doc = 'd' \"e\", deprecated = true]; map<int32, M> a = "
        "1;");
    const char *start =
        "syntax = \"proto3\";\npackage p;\n\nimport \"confluent/meta.proto\";\n\nmessage M {\n";
    const char *options = "[deprecated = true, (confluent.field_meta) = {doc: \"de\"}]";
    const char *normal =
        arena_printf(arena, "%s  map<int32, .p.M> a = 1;\n  optional .p.M b = 2 %s;\n}\n", start, options);

    (void)state;
    assert_string_equal(
        print(own, SCHEMA_CANONICAL),
        arena_printf(arena, "%s  optional M b = 2 %s;\n  map<int32, M> a = 1;\n}\n", start, options));
    for (enum schema_form form = SCHEMA_CANONICAL; form <= SCHEMA_SERIALIZED; form++)
        assert_string_equal(print(print(own, form), SCHEMA_NORMAL), normal);
}

static const char *indexed(const char *own, char nested)
{
    struct str indexes = {(const char[]){4, 0, (char)(2 * nested)}, 3};

    return proto_name(proto_take_indexes(parse(own), &indexes)).at;
}

static void the_stored_text_keeps_the_message_indexes(void **state)
{
    const char *own = M3("map<int32, int32> m = 1; message B {} message A {}");
    const char *from_text = print(own, SCHEMA_CANONICAL);
    const char *from_descriptor = print(print(own, SCHEMA_SERIALIZED), SCHEMA_CANONICAL);

    (void)state;
    assert_string_equal(indexed(from_text, 1), "M.A");
    assert_string_equal(indexed(from_descriptor, 1), "M.B");
    assert_string_equal(indexed(from_text, 2), "M.A");
    assert_string_equal(indexed(from_descriptor, 0), "M.B");
}

static const char *compare(const struct proto_schema *older, const struct proto_schema *newer)
{
    bool reads = proto_reads(newer, older, &(struct schema_reasons){&text, "new", "old"});

    assert_true(reads == (text.length == 0));
    return reads ? "compatible" : taken(&text);
}

static void incompatible_changes_name_the_field(void **state)
{
    static const char *const cases[][3] = {
        {M3("int32 a = 1; M m = 2; bool gone = 3;"), M3("enum E {Z = 0;} E b = 1; M m = 2; bool c = 4;"),
         "compatible"},
        {M3("optional string a = 1; sint32 b = 2;"), M3("repeated bytes a = 1; sint64 b = 2;"), "compatible"},
        {M3("fixed32 a = 1; fixed64 b = 2;"), M3("sfixed32 a = 1; sfixed64 b = 2;"), "compatible"},
        {M3("map<int32, M> a = 1; map<bool, M> gone = 2;"), M3("map<int64, M> b = 1;"), "compatible"},
        {M3("M a = 1;"), M3("oneof o {M a = 1; M b = 2;}"), "compatible"},
        {M3("oneof o {M a = 1; M b = 2;}"), M3("oneof o {M a = 1;} M b = 2;"), "compatible"},
        {M3("oneof o {M a = 1; M b = 2;}"), M3(""), "compatible"},
        {M3("oneof o {M a = 1;}"), M3("oneof o {M b = 2;}"), "ONEOF_FIELD_REMOVED at M.a:"},
        {M3("oneof o {M a = 1; M b = 2;}"), M3("oneof p {M a = 1;}"), "ONEOF_FIELD_REMOVED at M.b:"},
        {M3("oneof o {M a = 1;} oneof p {M b = 2;}"), M3("oneof p {M a = 1; M b = 2;}"),
         "FIELD_MOVED_TO_EXISTING_ONEOF at M.a:"},
        {"package a;", "package b;", "PACKAGE_CHANGED"},
        {M3("message N {}"), M3(""), "MESSAGE_REMOVED at M.N:"},
        {M3("int32 a = 1;"), M3("sint32 a = 1;"),
         "FIELD_SCALAR_KIND_CHANGED at M.a: field 1 is sint32 in new, but int32 in old"},
        {M3("float a = 1;"), M3("fixed32 a = 1;"), "FIELD_SCALAR_KIND_CHANGED at M.a:"},
        {M3("bytes a = 1;"), M3("M a = 1;"), "FIELD_KIND_CHANGED at M.a:"},
        {M3("map<bool, M> a = 1;"), M3("repeated M a = 1;"), "FIELD_KIND_CHANGED at M.a:"},
        {M3("map<bool, M> a = 1;"), M3("map<bool, bool> a = 1;"), "FIELD_KIND_CHANGED at M.a.value:"},
        {M2("optional group A = 1 {}"), M2("message A {} optional A a = 1;"), "FIELD_KIND_CHANGED at M.a:"},
        {M3("M a = 1;"), M3("message N {} N a = 1;"), "FIELD_NAMED_TYPE_CHANGED at M.a:"},
        {M2("optional bool a = 1;"), M2("repeated bool a = 1;"), "FIELD_NUMERIC_LABEL_CHANGED at M.a:"},
        {M2(""), M2("required M a = 1;"), "REQUIRED_FIELD_ADDED at M.a:"},
        {M2("required M a = 1;"), M2(""), "REQUIRED_FIELD_REMOVED at M.a:"},
        {M3("oneof o {M a = 1; M b = 2;}"), M3("oneof o {M a = 1;}"), "ONEOF_FIELD_REMOVED at M.b:"},
        {M3("M a = 1; M b = 2;"), M3("oneof o {M a = 1; M b = 2;}"),
         "MULTIPLE_FIELDS_MOVED_TO_ONEOF at M.b:"},
        {M3("M a = 1; oneof o {M b = 2;}"), M3("oneof o {M a = 1; M b = 2;}"),
         "FIELD_MOVED_TO_EXISTING_ONEOF at M.a:"},
    };
    const char *user = P3 "import 'i.proto'; message User { M m = 1; }";

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect_part(compare(parse(cases[i][0]), parse(cases[i][1])), cases[i][2]);
    }
    expect_part(
        compare(try_to_parse(M3("bool a = 1;"), user, true), try_to_parse(M3("M a = 1;"), user, true)),
        "at M.a:");
}

/* Returns the reason, or what the decoder makes of the bytes. */
static const char *encode_and_decode(const char *fields, const char *json)
{
    const struct proto_schema *schema =
        try_to_parse("", arena_printf(arena, "package google.protobuf;" M2("%s"), fields), false);
    char *quoted = arena_str_dup(arena, str_of(json));
    const struct proto_node *message;
    struct str bytes;

    for (char *at = quoted; (at = strchr(at, '\'')) != NULL;)
        *at = '"';
    if (!proto_from_json(schema, str_null(), str_of(quoted), &text, &reason)) {
        buf_reset(&text);
        return taken(&reason);
    }
    bytes.length = text.length;
    bytes.at = taken(&text);
    message = proto_take_indexes(schema, &bytes);
    assert_null(proto_to_json(message, bytes, &reason, &text));
    buf_reset(&reason);
    for (size_t i = 0; i < text.length; i++)
        text.at[i] = text.at[i] == '"' ? '\'' : text.at[i];
    return taken(&text);
}

static void json_is_encoded_or_the_field_is_named(void **state)
{
    static const char *const cases[][3] = {
        {"uint64 a = 1; sint64 b = 2;", "{'a':18446744073709551615,'b':-9223372036854775808,'9':[1,'eA==']}"},
        {"confluent.type.Decimal a = 1; Duration b = 2;", "{'a':-12.50,'b':'-0.500s'}"},
        {"Value a = 1; Struct b = 2;", "{'a':null,'b':{'k':[1.5,false,'x',{}]}}"},
        {"repeated Any a = 1;", "{'a':[{'type_url':'x/google.protobuf.M','value':{'a':[]}},{'type_url':'x/"
                                "google.protobuf.M','value':'/w=='}]}"},
        {"Any a = 1;", "{'a':{'@type':'x/google.protobuf.Duration','value':'2s'}}",
         "'value':{'seconds':2,'nanos':0}"},
        {"FieldMask my_mask = 1; M b = 2;", "{'myMask':'aB,c','b':null}",
         "{'my_mask':{'paths':['a_b','c']}}"},
        {"repeated M a = 1; int32 n = 2;", "{'a':[{},{'n':2147483648}]}",
         "a[1].n: expected an integer in the range of int32"},
        {"map<uint32, bool> a = 1;", "{'a':{'-1':true}}", "-1: expected an integer"},
        {"sint32 a = 1;", "{'1':5}", "1: this number is the field a; use that name"},
        {"string a = 1;", "{'1':5}"},
        {"string a = 1;", "{'a':5}", "a: expected a string"},
        {"bytes a = 1;", "{'a':'?'}", "a: expected bytes in base64"},
        {"string a = 1;", "{'b':''}", "b: google.protobuf.M has no such field"},
        {"enum E {X = 0;} E a = 1;", "{'a':'Y'}", "a: expected a value of google.protobuf.M.E"},
        {"required bool a = 1;", "{'a':null}", "a: this required field is missing"},
        {"oneof o {M a = 1; M b = 2;}", "{'a':{},'b':{}}", "b: a is set too"},
        {"int32 a_1 = 1; int32 a1 = 2;", "{'a_1':1,'a1':2}"},
        {"int32 a_1 = 1; int32 a1 = 2;", "{'a1':2}"},
        {"M a_b = 1;", "{'a_b':{},'aB':{}}", "a_b: it is given under both"},
        {"Timestamp a = 1;", "{'a':'2026-01-01T00:00:00'}", "a: expected a time with its zone"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        expect_part(encode_and_decode(cases[i][0], cases[i][1]), cases[i][cases[i][2] == NULL ? 1 : 2]);
    }
}

static void depth_and_work_are_bounded(void **state)
{
    static const char *const cases[][3] = {{"", "message M {", "nested too deeply"},
                                           {"option (a) =", "{a", "nested less deeply"},
                                           {"option a", ".a", "expected ="},
                                           {"package a", ".a", "a shorter name"}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        buf_append_text(&text, cases[i][0]);
        for (int n = 0; n < 50000; n++)
            buf_append_text(&text, cases[i][1]);
        assert_null(try_to_parse("", taken(&text), true));
        expect_part(taken(&reason), cases[i][2]);
    }
    buf_append_text(&text, "message M { extensions 1");
    for (int n = 2; n < 200; n++)
        buf_printf(&text, ",%d", n);
    buf_printf(&text, "[%*s a = 1]; }", 100000, "");
    assert_null(try_to_parse("", taken(&text), false));
    expect_part(taken(&reason), "too complex");
}

static void a_full_arena_is_a_reason_at_every_step(void **state)
{
    const char *own = "import 'confluent/meta.proto';" M2(
        "map<bool, M> a = 1 [(confluent.field_meta) = {params {key: 'k'}}]; oneof o { group G = 2 {} } "
        "extensions 5, 6; enum E {A = 1;} optional E e = 3 [default = A];") "extend M { optional M x = 5; } "
                                                                            "service S { rpc R(M) returns "
                                                                            "(M); }";

    (void)state;
    for (enum schema_form form = SCHEMA_NORMAL; form <= SCHEMA_SERIALIZED; form++) {
        const struct schema_text file = {.text = str_of(print(own, form))};
        bool fits = false;

        for (size_t budget = 0; !fits; budget += 16) {
            struct arena *small = arena_new(budget);

            fits =
                proto_parse(&(struct schema_source){SCHEMA_PROTOBUF, &file, 1, true}, small, &reason) != NULL;
            assert_string_equal(taken(&reason), fits ? "" : "it is too large");
            arena_free(small);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_new_schema_is_refused_for_small_mistakes),
        cmocka_unit_test(a_mark_is_skipped_and_utf16_is_named),
        cmocka_unit_test(text_and_descriptor_have_one_normal_form),
        cmocka_unit_test(the_stored_text_keeps_the_message_indexes),
        cmocka_unit_test(incompatible_changes_name_the_field),
        cmocka_unit_test(json_is_encoded_or_the_field_is_named),
        cmocka_unit_test(depth_and_work_are_bounded),
        cmocka_unit_test(a_full_arena_is_a_reason_at_every_step),
    };
    int failed;

    arena = arena_new(SCHEMA_BYTES_MAX);
    buf_init(&text, SCHEMA_BYTES_MAX);
    buf_init(&reason, SCHEMA_BYTES_MAX);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    buf_free(&text);
    buf_free(&reason);
    arena_free(arena);
    return failed;
}
