#include "common/text/json_path.h"

#include "common/text/json_reader.h"

#define UNSUPPORTED_STEP                                                                                     \
    "expected ['name'], [3] or [*]; filters, slices, unions and negative indexes are not supported"

/* ---- the path ---- */

static bool take_path_prefix(struct str *text, const char *prefix)
{
    size_t length = strlen(prefix);

    if (text->length < length || memcmp(text->at, prefix, length) != 0)
        return false;
    *text = str_of_bytes(text->at + length, text->length - length);
    return true;
}

static struct str take_path_until(struct str *text, const char *stops)
{
    struct str taken = str_of_bytes(text->at, 0);

    while (taken.length < text->length && memchr(stops, text->at[taken.length], strlen(stops)) == NULL)
        taken.length++;
    *text = str_of_bytes(text->at + taken.length, text->length - taken.length);
    return taken;
}

/* `text` starts after the opening bracket. */
static const char *parse_bracket_step(struct str *text, struct json_path_step *step)
{
    const char *quote = take_path_prefix(text, "'") ? "'" : take_path_prefix(text, "\"") ? "\"" : NULL;

    if (quote != NULL) {
        step->name = take_path_until(text, quote);
        if (memchr(step->name.at, '\\', step->name.length) != NULL)
            return "escapes in names are not supported; write the characters themselves";
        if (!take_path_prefix(text, quote))
            return "a quoted name has no closing quote";
    } else if (!take_path_prefix(text, "*") &&
               (!str_parse_i64(take_path_until(text, "]"), &step->index) || step->index < 0)) {
        return UNSUPPORTED_STEP;
    }
    return take_path_prefix(text, "]") ? NULL : UNSUPPORTED_STEP;
}

static const char *parse_path_step(struct str *text, struct json_path_step *step)
{
    bool has_dot;

    *step = (struct json_path_step){.index = -1, .at_any_depth = take_path_prefix(text, "..")};
    has_dot = step->at_any_depth || take_path_prefix(text, ".");
    if (take_path_prefix(text, "["))
        return parse_bracket_step(text, step);
    if (!has_dot)
        return "expected . or [ before each step";
    step->name = take_path_until(text, ".[");
    if (step->name.length == 0)
        return "expected a name after the dot";
    if (step->name.at[step->name.length - 1] == ')' && memchr(step->name.at, '(', step->name.length) != NULL)
        return "functions are not supported; write a name with parentheses as ['name()']";
    if (str_equal_text(step->name, "*"))
        step->name = str_null();
    return NULL;
}

const char *json_path_add_steps(struct str text, struct json_path *path)
{
    const char *problem = NULL;

    while (problem == NULL && text.length > 0)
        problem = path->count == JSON_PATH_STEPS_MAX ? "the path has too many steps"
                                                     : parse_path_step(&text, &path->steps[path->count++]);
    return problem;
}

const char *json_path_parse(struct str text, struct json_path *ret)
{
    ret->count = 0;
    return take_path_prefix(&text, "$") ? json_path_add_steps(text, ret)
                                        : "a path begins with $, as in $.items[0].sku";
}

/* ---- numbers: compared digit by digit, so nothing is rounded ---- */

/* The value is 0.DIGITS times ten to the power of `exponent`. */
struct decimal {
    bool is_negative;
    const char *first; /* the first digit that is not 0; NULL: the number is zero */
    const char *last;  /* the last such digit; a decimal point may lie between them */
    int64_t exponent;
};

static bool parse_decimal(struct str text, struct decimal *ret)
{
    bool after_point = false, has_digits = false;
    struct str digits;
    int64_t power = 0;

    *ret = (struct decimal){.is_negative = take_path_prefix(&text, "-")};
    digits = take_path_until(&text, "eE");
    if (text.length > 0 && (!str_parse_i64(str_of_bytes(text.at + 1, text.length - 1), &power) ||
                            power < INT32_MIN || power > INT32_MAX))
        return false;
    for (const char *at = digits.at; at < digits.at + digits.length; at++) {
        if (*at == '.' && !after_point) {
            after_point = true;
            continue;
        }
        if (*at < '0' || *at > '9')
            return false;
        has_digits = true;
        if (*at != '0') {
            ret->first = ret->first == NULL ? at : ret->first;
            ret->last = at;
        }
        power += ret->first == NULL ? -(int)after_point : !after_point;
    }
    ret->exponent = power;
    return has_digits;
}

/* Neither number is zero. */
static int compare_magnitudes(struct decimal a, struct decimal b)
{
    if (a.exponent != b.exponent)
        return a.exponent < b.exponent ? -1 : 1;
    for (;; a.first++, b.first++) {
        a.first += *a.first == '.';
        b.first += *b.first == '.';
        if (*a.first != *b.first)
            return *a.first < *b.first ? -1 : 1;
        if (a.first == a.last || b.first == b.last)
            return (a.first != a.last) - (b.first != b.last);
    }
}

bool json_numbers_compare(struct str left, struct str right, int *ret_order)
{
    struct decimal a, b;
    int sign_a, sign_b;

    if (left.length == 0 || right.length == 0 || !parse_decimal(left, &a) || !parse_decimal(right, &b))
        return false;
    sign_a = a.first == NULL ? 0 : a.is_negative ? -1 : 1;
    sign_b = b.first == NULL ? 0 : b.is_negative ? -1 : 1;
    *ret_order = sign_a != sign_b || sign_a == 0 ? sign_a - sign_b : sign_a * compare_magnitudes(a, b);
    return true;
}

static bool are_equal_numbers(struct str left, struct str right)
{
    int order;

    return json_numbers_compare(left, right, &order) && order == 0;
}

/* ---- the document ---- */

struct path_walk {
    const struct json_path *path;
    struct json_reader reader;
    struct str wanted;
    bool found;
    bool is_undecided;
};

static char next_json_character(struct json_reader *reader)
{
    while (reader->at < reader->end && memchr(" \t\r\n", *reader->at, 4) != NULL)
        reader->at++;
    return reader->at < reader->end ? *reader->at : '\0';
}

/* Skips an object or an array of any depth. */
static void skip_json_container(struct json_reader *reader)
{
    size_t depth = 0;
    bool in_string = false;

    do {
        char c = *reader->at++;

        if (in_string && c == '\\' && reader->at < reader->end)
            reader->at++;
        else if (c == '"')
            in_string = !in_string;
        else if (!in_string && (c == '{' || c == '['))
            depth++;
        else if (!in_string && (c == '}' || c == ']'))
            depth--;
    } while (depth > 0 && reader->at < reader->end);
    if (depth > 0)
        json_fail(reader, "unterminated object or array");
}

uint64_t json_path_child_states(const struct json_path *path, uint64_t states, struct str name, int64_t index)
{
    uint64_t next = 0;

    for (unsigned i = 0; i < path->count; i++) {
        const struct json_path_step *step = &path->steps[i];

        if ((states >> i & 1) == 0)
            continue;
        if (step->at_any_depth)
            next |= UINT64_C(1) << i;
        if (!str_is_null(step->name) ? str_equal(step->name, name) : step->index < 0 || step->index == index)
            next |= UINT64_C(2) << i;
    }
    return next;
}

static void compare_json_scalar(struct path_walk *walk, bool is_selected)
{
    struct json_reader *reader = &walk->reader;
    const char *from = reader->at;
    struct decimal number;
    struct str text;

    if (from < reader->end && *from == '"') {
        walk->found = json_text(reader, &text) && is_selected && str_equal(text, walk->wanted);
        return;
    }
    if (!json_skip(reader))
        return;
    text = str_of_bytes(from, (size_t)(reader->at - from));
    if (!str_equal_text(text, "true") && !str_equal_text(text, "false") && !str_equal_text(text, "null") &&
        !parse_decimal(text, &number))
        walk->is_undecided = true; /* NaN, for example, or plain text: the rest may still match */
    walk->found = is_selected && (str_equal(text, walk->wanted) || are_equal_numbers(text, walk->wanted));
}

static void walk_json_value(struct path_walk *walk, uint64_t states, unsigned depth)
{
    struct json_reader *reader = &walk->reader;
    bool is_selected = (states >> walk->path->count & 1) != 0;
    char open = next_json_character(reader);
    struct str name = str_null();

    if (open != '{' && open != '[') {
        compare_json_scalar(walk, is_selected);
        return;
    }
    if (is_selected && walk->wanted.length > 0 && walk->wanted.at[0] == open)
        walk->is_undecided = true;
    states &= ~(UINT64_C(1) << walk->path->count);
    if (states == 0 || depth == JSON_PATH_DEPTH_MAX) {
        walk->is_undecided = walk->is_undecided || states != 0;
        skip_json_container(reader);
        return;
    }
    json_enter(reader, open);
    for (int64_t index = 0; !walk->found && json_more(reader, open == '{' ? '}' : ']'); index++) {
        if (open == '[' || json_name(reader, &name))
            walk_json_value(walk, json_path_child_states(walk->path, states, name, open == '[' ? index : -1),
                            depth + 1);
    }
}

enum pst_status json_path_equals(const struct json_path *path, char *document, size_t length,
                                 struct str wanted)
{
    struct path_walk walk = {.path = path, .reader = json_reader_of(document, length), .wanted = wanted};

    walk_json_value(&walk, 1, 0);
    if (walk.found)
        return PST_OK;
    return json_end(&walk.reader) && !walk.is_undecided ? PST_NOT_FOUND : PST_INVALID;
}
