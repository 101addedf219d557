#include "protocol/decode/record_where.h"

#include "common/json/emit.h"
#include "common/json/json_scan.h"
#include "common/text/regex.h"
#include "protocol/decode/stored_json.h"
#include "protocol/decode/where_literal.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define VALUE_COST_BYTES 64u /* for time_check_add */

#define IS_OTHER         (IS_LESS | IS_GREATER | IS_UNLIKE)

enum where_kind {
    WHERE_OR,
    WHERE_AND,
    WHERE_NOT,
    WHERE_COMPARE,
    WHERE_CONTAINS,
    WHERE_MATCHES,
    WHERE_EXISTS
};

static const struct {
    const char *text;
    enum where_kind kind;
    unsigned outcomes;
} where_operators[] = {
    {"==", WHERE_COMPARE, IS_EQUAL},
    {"=", WHERE_COMPARE, IS_EQUAL},
    {"!=", WHERE_COMPARE, IS_OTHER},
    {"<>", WHERE_COMPARE, IS_OTHER},
    {"<=", WHERE_COMPARE, IS_LESS | IS_EQUAL},
    {">=", WHERE_COMPARE, IS_GREATER | IS_EQUAL},
    {"<", WHERE_COMPARE, IS_LESS},
    {">", WHERE_COMPARE, IS_GREATER},
    {"contains", WHERE_CONTAINS},
    {"matches", WHERE_MATCHES},
    {"exists", WHERE_EXISTS},
};

struct where_term {
    enum where_kind kind;
    struct where_term *left, *right;
    struct record_field field;
    struct where_literal *literals;
    unsigned literal_count;
    bool needs_all; /* one value of the field must satisfy all literals, and not just one */
    struct regex *regex;
    bool was_absent, was_present;    /* the field, in some record */
    bool was_unlike, was_comparable; /* its value */
};

struct record_where {
    struct where_term *root;
    unsigned term_count, literal_count;
    bool is_stored; /* it keeps the meaning that its author saw: text is compared as its bytes are */
    bool has_sql_operator;
    struct str outermost[2][WHERE_TERMS_MAX + 1];
    struct decode_focus focus[2];
    struct buf scratch;
    struct time_check *check;                 /* of the running test */
    struct where_term terms[WHERE_TERMS_MAX]; /* large, so only those in use are initialized */
    struct where_literal literals[WHERE_LITERALS_MAX];
    char text[]; /* quoted literals are unescaped in place */
};

/* ---- parsing: the functions return NULL or false after setting the reason ---- */

struct where_parser {
    struct record_where *where;
    struct str rest;
    bool takes_only_properties;
    char *reason;
};

static void *refuse_where(struct where_parser *parser, const char *problem)
{
    const char *prefix = parser->takes_only_properties ? "" : "where: ";

    if (parser->rest.length == 0)
        snprintf(parser->reason, FILTER_REASON_BYTES, "%sat the end: %s", prefix, problem);
    else
        snprintf(parser->reason, FILTER_REASON_BYTES, "%sat \"%.*s\": %s", prefix,
                 (int)(parser->rest.length < 20 ? parser->rest.length : 20), parser->rest.at, problem);
    return NULL;
}

/* Also skips the spaces that follow. */
static void advance_where(struct where_parser *parser, size_t length)
{
    while (length < parser->rest.length && isspace((unsigned char)parser->rest.at[length]))
        length++;
    parser->rest = str_of_bytes(parser->rest.at + length, parser->rest.length - length);
}

/* A word matches in any case, and only as a whole. The text ends with a NUL. */
static bool accept_where(struct where_parser *parser, const char *token)
{
    size_t length = strlen(token);

    if (strncasecmp(parser->rest.at, token, length) != 0 ||
        (isalpha((unsigned char)token[0]) && strchr(" \t\r\n()\"'", parser->rest.at[length]) == NULL))
        return false;
    advance_where(parser, length);
    return true;
}

static struct where_term *new_where_term(struct where_parser *parser, enum where_kind kind)
{
    struct record_where *where = parser->where;

    if (where->term_count == WHERE_TERMS_MAX)
        return refuse_where(parser, "the filter has too many parts");
    where->terms[where->term_count] = (struct where_term){.kind = kind};
    return &where->terms[where->term_count++];
}

/* A quote inside the text is doubled, as in SQL. Backslashes stay, because patterns need them. */
static struct where_literal *parse_quoted_literal(struct where_parser *parser, struct where_literal *literal)
{
    char *at = parser->where->text + (parser->rest.at - parser->where->text);
    size_t end = 1, length = 0;

    for (; end < parser->rest.length && (at[end] != at[0] || at[end + 1] == at[0]); end++) {
        if (at[end] == at[0])
            end++;
    }
    if (end >= parser->rest.length)
        return refuse_where(parser, "the closing quote is missing");
    for (size_t i = 1; i < end; i++) {
        if (at[i] == at[0])
            i++;
        at[++length] = at[i];
    }
    literal->text = str_of_bytes(at + 1, length);
    advance_where(parser, end + 1);
    return literal;
}

static struct where_literal *parse_bare_literal(struct where_parser *parser, struct where_literal *literal)
{
    struct str word = str_of_bytes(parser->rest.at, strcspn(parser->rest.at, " \t\r\n)&|,"));
    bool is_ordering = literal->outcomes != IS_OTHER && (literal->outcomes & (IS_LESS | IS_GREATER)) != 0;
    int order;

    if (json_numbers_compare(word, word, &order))
        literal->kind = LITERAL_NUMBER;
    else if (!is_ordering &&
             (str_equal_text(word, "true") || str_equal_text(word, "false") || str_equal_text(word, "null")))
        literal->kind = LITERAL_WORD;
    else
        return refuse_where(parser, is_ordering ? "expected a number, or text in quotes"
                                                : "expected a number, text in quotes, true, false or null");
    literal->text = word;
    advance_where(parser, word.length);
    return literal;
}

/* Adds a literal to the term, which is the last one that has any. */
static struct where_term *parse_where_literal(struct where_parser *parser, struct where_term *term,
                                              unsigned outcomes)
{
    struct record_where *where = parser->where;
    struct where_literal *literal = where->literals + where->literal_count;
    bool is_quoted = parser->rest.at[0] == '"' || parser->rest.at[0] == '\'';
    struct str start = parser->rest;
    const char *flaw = NULL;

    if (where->literal_count == WHERE_LITERALS_MAX)
        return refuse_where(parser, "the filter has too many values");
    *literal = (struct where_literal){.kind = LITERAL_TEXT, .outcomes = outcomes};
    if ((is_quoted ? parse_quoted_literal : parse_bare_literal)(parser, literal) == NULL)
        return NULL;
    where->literal_count++;
    term->literals = literal - term->literal_count++;
    if (term->kind == WHERE_COMPARE && !where->is_stored) {
        where_literal_read_time(literal);
        flaw = where_literal_flaw(literal, term->field.source);
    } else if (term->kind == WHERE_CONTAINS && term->field.source == FIELD_OF_TIMESTAMP) {
        flaw = "timestamp is not text; compare it with >, < or between";
    }
    if (flaw == NULL)
        return term;
    parser->rest = start;
    return refuse_where(parser, flaw);
}

static struct where_term *parse_in_list(struct where_parser *parser, struct where_term *term, bool is_negated)
{
    parser->where->has_sql_operator = true;
    if (!accept_where(parser, "("))
        return refuse_where(parser, "expected a list, such as ('a', 'b')");
    term->needs_all = is_negated;
    do {
        if (parse_where_literal(parser, term, is_negated ? IS_OTHER : IS_EQUAL) == NULL)
            return NULL;
    } while (accept_where(parser, ","));
    return accept_where(parser, ")") ? term : refuse_where(parser, "expected a comma or )");
}

static bool is_empty_range(const struct where_term *term)
{
    const struct where_literal *low = &term->literals[0], *high = &term->literals[1];
    struct where_literal plain = {.kind = high->kind, .text = high->text};
    int order;

    if (low->is_time && high->is_time)
        return where_times_compare(&low->time, &high->time) > 0;
    /* '9' and '10' are in order for a field that is a number, and '10' and '9' for one that is text. */
    if (json_numbers_compare(low->text, high->text, &order) && order <= 0)
        return false;
    return where_literal_compare(&plain, FIELD_OF_VALUE, low->text, low->kind == LITERAL_TEXT ? '"' : '-') ==
           IS_GREATER;
}

static struct where_term *parse_between(struct where_parser *parser, struct where_term *term, bool is_negated)
{
    struct str start = parser->rest;

    parser->where->has_sql_operator = true;
    term->needs_all = !is_negated;
    if (parse_where_literal(parser, term, is_negated ? IS_LESS : IS_GREATER | IS_EQUAL) == NULL)
        return NULL;
    if (!accept_where(parser, "and"))
        return refuse_where(parser, "expected and, as in between 1 and 5");
    if (parse_where_literal(parser, term, is_negated ? IS_GREATER : IS_LESS | IS_EQUAL) == NULL)
        return NULL;
    if (!is_empty_range(term))
        return term;
    parser->rest = start;
    return refuse_where(parser, "no value lies between these; write the lower one first");
}

/* As in SQL, a field that is missing is null too. */
static struct where_term *parse_is_null(struct where_parser *parser, struct where_term *term)
{
    bool is_negated = accept_where(parser, "not");
    struct where_term *opposite;

    parser->where->has_sql_operator = true;
    if (!accept_where(parser, "null"))
        return refuse_where(parser, "expected is null or is not null");
    term->kind = WHERE_EXISTS;
    if (is_negated)
        return term;
    opposite = new_where_term(parser, WHERE_NOT);
    if (opposite != NULL)
        opposite->left = term;
    return opposite;
}

static const char *take_where_field(struct where_parser *parser, struct record_field *ret)
{
    struct str rest = parser->rest;
    const char *problem = record_field_take(&rest, ret);

    if (parser->takes_only_properties && ret->source != FIELD_OF_KEY && ret->source != FIELD_OF_HEADER)
        return "expected header.NAME or key; only a search can read other fields";
    parser->rest = rest;
    return problem;
}

static struct where_term *parse_comparison(struct where_parser *parser)
{
    struct where_term *term = new_where_term(parser, WHERE_COMPARE);
    const char *problem = term == NULL ? NULL : take_where_field(parser, &term->field);
    char fault[REGEX_ERROR_BYTES] = "out of memory";
    size_t i = 0, count = sizeof where_operators / sizeof where_operators[0];
    bool is_negated;

    if (term == NULL || problem != NULL)
        return term == NULL ? NULL : refuse_where(parser, problem);
    if (term->field.source == FIELD_OF_VALUE && term->field.path.count > 0)
        parser->where->focus[RECORD_VALUE].needs_fields = true;
    advance_where(parser, 0);
    if (accept_where(parser, "is"))
        return parse_is_null(parser, term);
    is_negated = accept_where(parser, "not");
    if (accept_where(parser, "in"))
        return parse_in_list(parser, term, is_negated);
    if (accept_where(parser, "between"))
        return parse_between(parser, term, is_negated);
    if (is_negated)
        return refuse_where(parser,
                            "expected in or between; for other comparisons, put not before the field");
    while (i < count && !accept_where(parser, where_operators[i].text))
        i++;
    if (i == count)
        return refuse_where(
            parser, "expected =, !=, <, <=, >, >=, in, between, is null, contains, matches or exists");
    if (where_operators[i].kind == WHERE_MATCHES && parser->takes_only_properties)
        return refuse_where(parser,
                            "a pattern is too expensive to run on every record; use contains, or for a "
                            "prefix key >= 'a' and key < 'b'");
    parser->where->has_sql_operator |= strcmp(where_operators[i].text, "<>") == 0;
    term->kind = where_operators[i].kind;
    if (term->kind != WHERE_EXISTS && parse_where_literal(parser, term, where_operators[i].outcomes) == NULL)
        return NULL;
    if (term->kind != WHERE_MATCHES ||
        regex_new_search(term->literals[0].text, &term->regex, fault) == PST_OK)
        return term;
    snprintf(parser->reason, FILTER_REASON_BYTES, "where: the pattern is invalid: %s", fault);
    return NULL;
}

static struct where_term *parse_where_terms(struct where_parser *parser, enum where_kind kind);

/* Parentheses use up a term too, which bounds the recursion. */
static struct where_term *parse_where_operand(struct where_parser *parser)
{
    struct where_term *term;

    if (accept_where(parser, "not")) {
        term = new_where_term(parser, WHERE_NOT);
        return term != NULL && (term->left = parse_where_operand(parser)) != NULL ? term : NULL;
    }
    if (!accept_where(parser, "("))
        return parse_comparison(parser);
    term = new_where_term(parser, WHERE_OR) == NULL ? NULL : parse_where_terms(parser, WHERE_OR);
    return term == NULL || accept_where(parser, ")") ? term : refuse_where(parser, "expected and, or or )");
}

/* Parses operands that are joined by `kind`. WHERE_AND binds more tightly than WHERE_OR. */
static struct where_term *parse_where_terms(struct where_parser *parser, enum where_kind kind)
{
    struct where_term *left =
        kind == WHERE_OR ? parse_where_terms(parser, WHERE_AND) : parse_where_operand(parser);
    struct where_term *both;

    if (left == NULL || !(accept_where(parser, kind == WHERE_OR ? "or" : "and") ||
                          accept_where(parser, kind == WHERE_OR ? "||" : "&&")))
        return left;
    both = new_where_term(parser, kind);
    if (both == NULL)
        return NULL;
    both->left = left;
    both->right = parse_where_terms(parser, kind);
    return both->right == NULL ? NULL : both;
}

static void focus_where(struct record_where *where, enum record_part part)
{
    struct str *name = where->outermost[part];

    for (const struct where_term *term = where->terms; term < where->terms + where->term_count; term++) {
        if (term->kind < WHERE_COMPARE || term->field.source != (enum field_source)part)
            continue;
        *name = record_field_outermost(&term->field.path);
        if (str_is_null(*name++))
            return;
    }
    where->focus[part].fields = where->outermost[part];
}

static enum pst_status parse_where(struct where_parser parser, struct record_where **ret)
{
    struct str text = parser.rest;
    struct record_where *where = parser.where = malloc(sizeof *where + text.length + 1);

    *ret = NULL;
    if (where == NULL)
        return PST_NOMEM;
    memset(where, 0, offsetof(struct record_where, terms));
    where->is_stored = parser.takes_only_properties;
    where->text[text.length] = '\0';
    buf_init(&where->scratch, DECODE_BYTES_MAX);
    parser.rest = str_of_bytes(memcpy(where->text, text.at, text.length), text.length);
    advance_where(&parser, 0);
    where->root = parse_where_terms(&parser, WHERE_OR);
    if (where->root != NULL && parser.rest.length > 0)
        where->root = refuse_where(&parser, "expected and, or or the end of the filter");
    if (where->root == NULL) {
        record_where_free(where);
        return PST_INVALID;
    }
    focus_where(where, RECORD_KEY);
    focus_where(where, RECORD_VALUE);
    *ret = where;
    return PST_OK;
}

enum pst_status record_where_parse(struct str text, struct record_where **ret,
                                   char reason[FILTER_REASON_BYTES])
{
    *ret = NULL;
    return text.length == 0 ? PST_OK
                            : parse_where((struct where_parser){.rest = text, .reason = reason}, ret);
}

enum pst_status record_where_parse_properties(struct str text, struct record_where **ret,
                                              char reason[FILTER_REASON_BYTES])
{
    return parse_where((struct where_parser){.rest = text, .takes_only_properties = true, .reason = reason},
                       ret);
}

bool record_where_reads_only_key(const struct record_where *where)
{
    for (unsigned i = 0; i < where->term_count; i++) {
        if (where->terms[i].kind >= WHERE_COMPARE && where->terms[i].field.source != FIELD_OF_KEY)
            return false;
    }
    return true;
}

bool record_where_has_sql_operator(const struct record_where *where)
{
    return where->has_sql_operator;
}

bool record_where_reads_header(const struct record_where *where, struct str name)
{
    for (const struct where_term *term = where->terms; term < where->terms + where->term_count; term++) {
        if (term->kind >= WHERE_COMPARE && term->field.source == FIELD_OF_HEADER &&
            str_equal(term->field.path.steps[0].name, name))
            return true;
    }
    return false;
}

void record_where_free(struct record_where *where)
{
    if (where == NULL)
        return;
    for (unsigned i = 0; i < where->term_count; i++)
        regex_free(where->terms[i].regex);
    buf_free(&where->scratch);
    free(where);
}

void record_where_set_account(struct record_where *where, struct buf_account *account)
{
    buf_set_account(&where->scratch, account);
}

/* ---- testing ---- */

struct where_test {
    struct record_where *where;
    struct where_term *term;
    bool is_undecided;
};

static bool satisfies_literals(struct where_term *term, struct str value, char kind)
{
    for (const struct where_literal *at = term->literals; at < term->literals + term->literal_count; at++) {
        unsigned outcome = where_literal_compare(at, term->field.source, value, kind);
        bool is_unlike = outcome == IS_UNLIKE && at->kind != LITERAL_WORD;

        term->was_unlike |= is_unlike && kind != 'n';
        term->was_comparable |= !is_unlike;
        if (((outcome & at->outcomes) != 0) != term->needs_all)
            return !term->needs_all;
    }
    return term->needs_all;
}

static enum pst_status find_term_text(const struct where_test *test, struct str value)
{
    struct str wanted = test->term->literals[0].text;

    if (str_is_null(value))
        return PST_FULL;
    if (test->term->kind == WHERE_MATCHES)
        return regex_search(test->term->regex, value, test->where->check);
    return memmem(value.at, value.length, wanted.at, wanted.length) != NULL ? PST_OK : PST_NOT_FOUND;
}

static bool satisfies_term(void *arg, struct str value, bool is_json)
{
    struct where_test *test = arg;
    struct record_where *where = test->where;
    struct where_term *term = test->term;
    char kind = is_json ? json_kind(value) : '\0';
    enum pst_status status;

    term->was_present = true;
    if (term->kind == WHERE_EXISTS || (kind == 'n' && term->kind != WHERE_COMPARE))
        return kind != 'n';
    if (!time_check_add(where->check, (VALUE_COST_BYTES + value.length) * term->literal_count)) {
        test->is_undecided = true;
        return true;
    }
    if (kind == '"')
        value = json_unquote_into(value, &where->scratch);
    if (term->kind == WHERE_COMPARE && !str_is_null(value))
        return satisfies_literals(term, value, kind);
    status = find_term_text(test, value);
    if (status == PST_NOT_FOUND && kind != '"' && !where->is_stored && may_have_escapes(value))
        status = find_term_text(test, copy_without_escapes(value, &where->scratch));
    test->is_undecided = status != PST_OK && status != PST_NOT_FOUND;
    return status != PST_NOT_FOUND;
}

static enum pst_status test_where_term(struct record_where *where, struct where_term *term,
                                       struct record_parts *parts)
{
    enum pst_status left, right, decisive = term->kind == WHERE_OR ? PST_OK : PST_NOT_FOUND;

    if (term->kind >= WHERE_COMPARE) {
        struct where_test test = {.where = where, .term = term};
        const struct record *record = parts->record;
        size_t bytes = term->field.source == FIELD_OF_HEADER ? record->raw_headers.length
                                                             : record->key.length + record->value.length;

        if (!time_check_add(where->check, VALUE_COST_BYTES + bytes))
            return PST_INVALID;
        left = record_field_select(&term->field, parts, satisfies_term, &test);
        term->was_absent |= left == PST_NOT_FOUND && !term->was_present;
        return test.is_undecided ? PST_INVALID : left;
    }
    left = test_where_term(where, term->left, parts);
    if (term->kind == WHERE_NOT && left == PST_OK)
        return PST_NOT_FOUND;
    if (term->kind == WHERE_NOT)
        return left == PST_NOT_FOUND ? PST_OK : left;
    if (left == decisive)
        return left;
    right = test_where_term(where, term->right, parts);
    return right == decisive || left != PST_INVALID ? right : left;
}

struct str record_where_absent_field(const struct record_where *where)
{
    for (unsigned i = 0; where != NULL && i < where->term_count; i++)
        if (where->terms[i].was_absent && !where->terms[i].was_present)
            return where->terms[i].field.text;
    return str_null();
}

struct str record_where_unlike_field(const struct record_where *where)
{
    for (unsigned i = 0; where != NULL && i < where->term_count; i++)
        if (where->terms[i].was_unlike && !where->terms[i].was_comparable)
            return where->terms[i].field.text;
    return str_null();
}

enum pst_status record_where_test(struct record_where *where, struct decoder *decoder, int32_t partition,
                                  const struct record *record, struct time_check *check)
{
    struct record_parts parts = {
        .decoder = decoder, .partition = partition, .record = record, .focus = where->focus};

    where->check = check;
    return test_where_term(where, where->root, &parts);
}
