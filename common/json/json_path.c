#include "common/json/json_path.h"

#define UNSUPPORTED_STEP                                                                                     \
    "expected ['name'], [3] or [*]; filters, slices, unions and negative indexes are not supported"

/* ---- the path ---- */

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
    const char *quote = str_take_prefix(text, "'") ? "'" : str_take_prefix(text, "\"") ? "\"" : NULL;

    if (quote != NULL) {
        step->name = take_path_until(text, quote);
        if (memchr(step->name.at, '\\', step->name.length) != NULL)
            return "escapes in names are not supported; write the characters themselves";
        if (!str_take_prefix(text, quote))
            return "a quoted name has no closing quote";
    } else if (!str_take_prefix(text, "*") &&
               (!str_parse_i64(take_path_until(text, "]"), &step->index) || step->index < 0)) {
        return UNSUPPORTED_STEP;
    }
    return str_take_prefix(text, "]") ? NULL : UNSUPPORTED_STEP;
}

static const char *parse_path_step(struct str *text, struct json_path_step *step)
{
    bool has_dot;

    *step = (struct json_path_step){.index = -1, .at_any_depth = str_take_prefix(text, "..")};
    has_dot = step->at_any_depth || str_take_prefix(text, ".");
    if (str_take_prefix(text, "["))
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
    return str_take_prefix(&text, "$") ? json_path_add_steps(text, ret)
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

    *ret = (struct decimal){.is_negative = str_take_prefix(&text, "-")};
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
        if (ret->first == NULL && after_point)
            power--;
        else if (ret->first != NULL && !after_point)
            power++;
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
        if (*a.first == '.')
            a.first++;
        if (*b.first == '.')
            b.first++;
        if (*a.first != *b.first)
            return *a.first < *b.first ? -1 : 1;
        if (a.first == a.last || b.first == b.last)
            return (a.first != a.last) - (b.first != b.last);
    }
}

static int sign_of_decimal(struct decimal number)
{
    if (number.first == NULL)
        return 0;
    return number.is_negative ? -1 : 1;
}

bool json_numbers_compare(struct str left, struct str right, int *ret_order)
{
    struct decimal a, b;
    int sign_a, sign_b;

    if (left.length == 0 || right.length == 0 || !parse_decimal(left, &a) || !parse_decimal(right, &b))
        return false;
    sign_a = sign_of_decimal(a);
    sign_b = sign_of_decimal(b);
    *ret_order = sign_a != sign_b || sign_a == 0 ? sign_a - sign_b : sign_a * compare_magnitudes(a, b);
    return true;
}

/* ---- walking a document ---- */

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
