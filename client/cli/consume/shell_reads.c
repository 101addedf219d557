#include "client/cli/consume/shell_reads.h"

#include "common/str.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define SHELL_OPERATORS  ";&|()<>\n"
#define SCRIPT_BYTES_MAX (64u << 10)
#define NESTING_MAX      3

struct shell_scan {
    const char *at;
    int depth;
    bool opens_scripts;
    enum shell_reads found;
    bool has_other_input; /* a piped block has begun, whose end is not looked for */
    int braces;           /* that are open; they usually enclose a function, whose input is unknown */
    bool is_piped;        /* the current command reads another command's own output */

    /* of the current command */
    struct str name; /* empty: not reached yet */
    bool is_condition, runs_shell;
};

static enum shell_reads scan_shell_text(const char *text, int depth, bool opens_scripts);

static bool is_shell_word(struct str word, const char *choices)
{
    struct str list = str_of(choices), item;

    while (str_next_part(&list, ' ', &item))
        if (str_equal(word, item))
            return true;
    return false;
}

/* Returns an operator, a comment, or a word with its quotes.  The result is empty at the end. */
static struct str next_shell_token(const char **text)
{
    const char *start = *text + strspn(*text, " \t"), *at = start;
    char quote = '\0';

    if (*at == '#') {
        at += strcspn(at, "\n");
    } else if (*at != '\0' && strchr(SHELL_OPERATORS, *at) != NULL) {
        at += is_shell_word(str_of_bytes(at, 2), "&& || >> >&") ? 2 : 1;
    } else {
        for (; *at != '\0' && (quote != '\0' || strchr(SHELL_OPERATORS " \t", *at) == NULL); at++) {
            if (*at == '\\' && quote != '\'' && at[1] != '\0')
                at++;
            else if (*at == quote)
                quote = '\0';
            else if (quote == '\0' && (*at == '\'' || *at == '"'))
                quote = *at;
        }
    }
    *text = at;
    return str_of_bytes(start, (size_t)(at - start));
}

static void note_shell_reads(struct shell_scan *scan, enum shell_reads reads, bool has_input)
{
    if (reads == SHELL_READS_INPUT_LINES &&
        (!has_input || scan->is_piped || scan->has_other_input || scan->braces > 0))
        reads = SHELL_READS_SOME_LINES;
    if (reads > scan->found)
        scan->found = reads;
}

/* `at` is in the condition of a loop. */
static bool is_loop_redirected(const char *at)
{
    struct str token;
    int depth = 0;

    while ((token = next_shell_token(&at)).length > 0) {
        depth += str_equal_text(token, "do");
        if (str_equal_text(token, "done") && --depth <= 0)
            break;
    }
    while ((token = next_shell_token(&at)).length > 0 && strchr(";&|\n<", token.at[0]) == NULL)
        continue;
    if (!str_equal_text(token, "<"))
        return false;
    token = next_shell_token(&at);
    return memmem(token.at, token.length, "/dev/stdin", strlen("/dev/stdin")) == NULL;
}

static void scan_read_command(struct shell_scan *scan)
{
    const char *at = scan->at;
    bool has_input = true;
    struct str token;

    while ((token = next_shell_token(&at)).length > 0 && strchr(";&|)\n", token.at[0]) == NULL)
        if (token.at[0] == '<' || (token.at[0] == '-' && strcspn(token.at, "dunN") < token.length))
            has_input = false; /* it reads another descriptor, or no lines */
    if (scan->is_condition || is_shell_word(token, "&& ||"))
        note_shell_reads(scan, SHELL_READS_INPUT_LINES, has_input && !is_loop_redirected(at));
}

static void scan_script_file(struct shell_scan *scan, const char *path)
{
    struct stat info;
    FILE *file = stat(path, &info) == 0 && S_ISREG(info.st_mode) ? fopen(path, "re") : NULL;
    char *text;

    if (file == NULL)
        return;
    text = calloc(1, SCRIPT_BYTES_MAX + 1);
    if (text != NULL && fread(text, 1, SCRIPT_BYTES_MAX, file) > 0 &&
        (text_starts_with(text, "#!") ? memmem(text, strcspn(text, "\n"), "sh", 2) != NULL
                                      : scan->runs_shell || text_ends_with(path, ".sh")))
        note_shell_reads(scan, scan_shell_text(text, scan->depth + 1, false), true);
    free(text);
    fclose(file);
}

/* The word may be the path of a script, or a command in quotes as after `bash -c`. */
static void scan_shell_word(struct shell_scan *scan, struct str word)
{
    bool is_quoted = word.length >= 2 && (word.at[0] == '\'' || word.at[0] == '"');
    char *text = is_quoted ? strndup(word.at + 1, word.length - 2) : strndup(word.at, word.length);
    const char *slash;

    if (text == NULL)
        return;
    slash = strrchr(text, '/');
    if (is_quoted && scan->depth < NESTING_MAX)
        note_shell_reads(scan, scan_shell_text(text, scan->depth + 1, scan->opens_scripts), scan->runs_shell);
    if (scan->opens_scripts && (scan->runs_shell || slash != NULL))
        scan_script_file(scan, text);
    scan->runs_shell |= is_shell_word(str_of(slash != NULL ? slash + 1 : text), "sh ash bash dash ksh zsh");
    free(text);
}

static void end_shell_command(struct shell_scan *scan, struct str separator)
{
    if (str_equal_text(separator, "|")) /* these filters pass a missing newline on */
        scan->is_piped |= !is_shell_word(scan->name, "cat sed tr");
    else if (scan->name.length > 0)
        scan->is_piped = false;
    scan->name = str_of("");
    scan->is_condition = scan->runs_shell = false;
}

static void scan_shell_token(struct shell_scan *scan, struct str token)
{
    bool is_first = scan->name.length == 0;

    scan->has_other_input |= is_first && scan->is_piped && is_shell_word(token, "( while until if for");
    scan->braces += str_equal_text(token, "{") - str_equal_text(token, "}");
    if (token.at[0] == '<' || token.at[0] == '>') {
        next_shell_token(&scan->at);
    } else if (strchr(SHELL_OPERATORS, token.at[0]) != NULL) {
        end_shell_command(scan, token);
    } else if (!is_first) {
        scan_shell_word(scan, token);
    } else if (is_shell_word(token, "while until if elif")) {
        scan->is_condition = true;
    } else if (!is_shell_word(token, "{ ! do then else \\\n") &&
               memchr(token.at, '=', token.length) == NULL) {
        scan->name = token;
        if (str_equal_text(token, "read"))
            scan_read_command(scan);
        else
            scan_shell_word(scan, token);
    }
}

static enum shell_reads scan_shell_text(const char *text, int depth, bool opens_scripts)
{
    struct shell_scan scan = {.at = text, .depth = depth, .opens_scripts = opens_scripts, .name = str_of("")};

    for (struct str token; (token = next_shell_token(&scan.at)).length > 0;)
        if (token.at[0] != '#')
            scan_shell_token(&scan, token);
    return scan.found;
}

enum shell_reads shell_find_reads(const char *command, bool opens_scripts)
{
    return scan_shell_text(command, 0, opens_scripts);
}
