#include "client/cli/consume/shell_reads.h"

#include "common/str.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define SHELL_OPERATORS  ";&|()<>\n"
#define SHELL_NAMES      "sh ash bash dash ksh zsh . source"
#define SHELL_WRAPPERS   "env exec flock ionice nice nohup setsid stdbuf sudo time timeout"
#define SCRIPT_BYTES_MAX (64u << 10)
#define SCRIPTS_MAX      32
#define NESTING_MAX      3
#define READERS_MAX      32

/* What the scans of a command and of its scripts share. */
struct shell_search {
    int scripts_left;
    uint64_t readers[READERS_MAX]; /* hashes of the names of functions that read their input's lines */
    size_t reader_count;
};

struct shell_scan {
    struct shell_search *search;
    const char *at;
    int depth;
    struct str directory; /* of the script, or of its last cd; may be empty */
    bool found;
    int blocks;          /* loops, conditionals and braces that are open */
    int piped_block;     /* the value of `blocks` in the outermost one that reads a pipe, or 0 */
    int function_block;  /* the value of `blocks` in the body of `function`, or 0 */
    struct str function; /* whose definition is being scanned */
    struct str document; /* the word that ends a here-document, which begins on the next line */
    bool is_piped;       /* the current command reads another command's own output */

    /* of the current command */
    struct str name; /* empty: not reached yet */
    bool is_condition, runs_shell;
};

static bool scan_shell_text(struct shell_search *search, const char *text, int depth, struct str directory);

static bool is_shell_word(struct str word, const char *choices)
{
    struct str list = str_of(choices), item;

    while (str_next_part(&list, ' ', &item))
        if (str_equal(word, item))
            return true;
    return false;
}

static const char *skip_shell_blanks(const char *at)
{
    while (*at == ' ' || *at == '\t' || text_starts_with(at, "\\\n"))
        at += *at == '\\' ? 2 : 1;
    return at;
}

/* Returns an operator, a comment, or a word with its quotes.  The result is empty at the end. */
static struct str next_shell_token(const char **text)
{
    const char *start = skip_shell_blanks(*text), *at = start;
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

static struct str peek_shell_token(const char *at)
{
    return next_shell_token(&at);
}

static struct str trim_shell_quotes(struct str word)
{
    return word.length >= 2 && (word.at[0] == '\'' || word.at[0] == '"')
               ? str_of_bytes(word.at + 1, word.length - 2)
               : word;
}

static bool is_reading_function(const struct shell_search *search, struct str name)
{
    for (size_t i = 0; i < search->reader_count; i++)
        if (search->readers[i] == str_hash(name))
            return true;
    return false;
}

/* A function's input depends on its caller, so the search only remembers its name. */
static void note_shell_reads(struct shell_scan *scan, bool reads, bool has_input)
{
    struct shell_search *search = scan->search;

    if (!reads || !has_input || scan->is_piped || scan->piped_block > 0)
        return;
    if (scan->function_block == 0)
        scan->found = true;
    else if (search->reader_count < READERS_MAX && !is_reading_function(search, scan->function))
        search->readers[search->reader_count++] = str_hash(scan->function);
}

/* Returns whether the rest of the command at `at` gives it another standard input. */
static bool is_input_redirected(const char *at)
{
    struct str token;

    while ((token = next_shell_token(&at)).length > 0 && strchr(";&|\n<", token.at[0]) == NULL)
        continue;
    if (!str_equal_text(token, "<"))
        return false;
    token = next_shell_token(&at);
    return memmem(token.at, token.length, "/dev/stdin", strlen("/dev/stdin")) == NULL;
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
    return is_input_redirected(at);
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
        note_shell_reads(scan, true, has_input && !is_loop_redirected(at));
}

static bool is_file_in(struct str directory, const char *name, char path[PATH_MAX])
{
    struct stat info;

    return snprintf(path, PATH_MAX, "%.*s%s%s", STR_FORMAT(directory), directory.length > 0 ? "/" : "",
                    name) < PATH_MAX &&
           stat(path, &info) == 0 && S_ISREG(info.st_mode);
}

/* Returns the value of `~`, `$NAME` or `${NAME}`, or NULL. */
static const char *expand_shell_variable(const char *text)
{
    char name[64];

    if (text[0] == '~')
        return getenv("HOME");
    return text[0] == '$' && sscanf(text + 1 + (text[1] == '{'), "%63[A-Za-z0-9_]", name) == 1 ? getenv(name)
                                                                                               : NULL;
}

/* Finds the file that the shell would run for `name`.  An unknown expansion before a slash usually stands for
 * the script's own directory, as in $(dirname "$0")/other.sh. */
static bool find_shell_program(const struct shell_scan *scan, const char *name, char path[PATH_MAX])
{
    const char *slash = strchr(name, '/'), *value = expand_shell_variable(name);
    struct str list = str_of(getenv("PATH")), directory;

    if (slash != NULL && value != NULL)
        return is_file_in(str_of(value), slash + 1, path);
    if (slash != NULL && name[0] == '$')
        return is_file_in(scan->directory, slash + 1, path);
    if (value != NULL) {
        name = value;
        slash = strchr(name, '/');
    }
    if ((slash != NULL || scan->runs_shell) &&
        (is_file_in(str_of(""), name, path) || is_file_in(scan->directory, name, path)))
        return true;
    while (slash == NULL && str_next_part(&list, ':', &directory))
        if (is_file_in(directory, name, path))
            return true;
    return false;
}

static bool scan_script_file(struct shell_scan *scan, const char *path)
{
    const char *slash = strrchr(path, '/');
    bool reads = false;
    FILE *file = fopen(path, "re");
    char *text;

    if (file == NULL)
        return reads;
    text = calloc(1, SCRIPT_BYTES_MAX + 1);
    if (text != NULL && fread(text, 1, SCRIPT_BYTES_MAX, file) > 0 &&
        (text_starts_with(text, "#!") ? memmem(text, strcspn(text, "\n"), "sh", 2) != NULL
                                      : scan->runs_shell || text_ends_with(path, ".sh"))) {
        scan->search->scripts_left--;
        reads = scan_shell_text(scan->search, text, scan->depth + 1,
                                str_of_bytes(path, slash == NULL ? 0 : (size_t)(slash - path)));
    }
    free(text);
    fclose(file);
    return reads;
}

/* The word may name a script, or be a command in quotes as after `bash -c`.  Any path in the user's own
 * command counts, because it may follow an unknown wrapper. */
static void scan_shell_word(struct shell_scan *scan, struct str word)
{
    struct str bare = trim_shell_quotes(word);
    char *text = scan->depth < NESTING_MAX ? str_dup(bare) : NULL, path[PATH_MAX];
    bool is_name = word.at == scan->name.at, is_found;
    bool is_run = is_name || scan->runs_shell || is_shell_word(scan->name, SHELL_WRAPPERS);
    const char *slash;

    if (text == NULL)
        return;
    slash = strrchr(text, '/');
    is_found = scan->search->scripts_left > 0 && (is_run || (slash != NULL && scan->depth == 0)) &&
               find_shell_program(scan, text, path);
    if (is_found)
        note_shell_reads(scan, scan_script_file(scan, path), !is_input_redirected(scan->at));
    else if (bare.length < word.length && (scan->runs_shell || scan->depth == 0))
        note_shell_reads(scan, scan_shell_text(scan->search, text, scan->depth + 1, scan->directory),
                         scan->runs_shell);
    if (is_name || text[0] != '.')
        scan->runs_shell |= is_shell_word(str_of(slash != NULL ? slash + 1 : text), SHELL_NAMES);
    free(text);
}

/* The document's text is no shell code, and may have a single quote. */
static void skip_here_document(struct shell_scan *scan)
{
    struct str rest = str_of(scan->at), line;

    while (str_next_part(&rest, '\n', &line)) {
        if (str_equal(line, scan->document)) {
            scan->at = line.at + line.length;
            break;
        }
    }
    scan->document = str_null();
}

static void skip_redirection(struct shell_scan *scan)
{
    bool has_document = scan->at[0] == '<' && scan->at[1] != '<';

    scan->at += strspn(scan->at, "<-");
    if (has_document)
        scan->document = trim_shell_quotes(peek_shell_token(scan->at));
    next_shell_token(&scan->at);
}

static void end_shell_command(struct shell_scan *scan, struct str separator)
{
    if (str_equal_text(separator, "|")) /* these filters pass a missing newline on */
        scan->is_piped |= !is_shell_word(scan->name, "cat sed tr");
    else if (scan->name.length > 0)
        scan->is_piped = false;
    scan->name = str_of("");
    scan->is_condition = scan->runs_shell = false;
    if (scan->document.length > 0 && str_equal_text(separator, "\n"))
        skip_here_document(scan);
}

/* `token` begins a command.  The end of a piped subshell is not looked for. */
static void count_shell_blocks(struct shell_scan *scan, struct str token)
{
    if (is_shell_word(token, "{ while until if for case") || (scan->is_piped && str_equal_text(token, "("))) {
        scan->blocks++;
        if (scan->is_piped && scan->piped_block == 0)
            scan->piped_block = scan->blocks;
    } else if (is_shell_word(token, "} done fi esac") && scan->blocks > 0) {
        if (scan->piped_block == scan->blocks)
            scan->piped_block = 0;
        if (scan->function_block == scan->blocks)
            scan->function_block = 0;
        scan->blocks--;
    }
}

static void scan_command_name(struct shell_scan *scan, struct str token)
{
    bool is_keyword = str_equal_text(token, "function");

    if (is_keyword || text_starts_with(skip_shell_blanks(scan->at), "()")) {
        scan->function = is_keyword ? next_shell_token(&scan->at) : token;
        if (scan->function_block == 0)
            scan->function_block = scan->blocks + 1;
        return;
    }
    scan->name = token;
    if (str_equal_text(token, "read"))
        scan_read_command(scan);
    else if (is_reading_function(scan->search, token))
        note_shell_reads(scan, true, !is_input_redirected(scan->at));
    else
        scan_shell_word(scan, token);
}

static void scan_shell_token(struct shell_scan *scan, struct str token)
{
    bool is_first = scan->name.length == 0;

    if (is_first)
        count_shell_blocks(scan, token);
    if (token.at[0] == '<' || token.at[0] == '>')
        skip_redirection(scan);
    else if (strchr(SHELL_OPERATORS, token.at[0]) != NULL)
        end_shell_command(scan, token);
    else if (str_equal_text(scan->name, "cd") && memchr(token.at, '$', token.length) == NULL)
        scan->directory = trim_shell_quotes(token);
    else if (!is_first)
        scan_shell_word(scan, token);
    else if (is_shell_word(token, "while until if elif"))
        scan->is_condition = true;
    else if (!is_shell_word(token, "{ ! do then else") && memchr(token.at, '=', token.length) == NULL)
        scan_command_name(scan, token);
}

static bool scan_shell_text(struct shell_search *search, const char *text, int depth, struct str directory)
{
    struct shell_scan scan = {
        .search = search, .at = text, .depth = depth, .directory = directory, .name = str_of("")};

    for (struct str token; (token = next_shell_token(&scan.at)).length > 0;)
        if (token.at[0] != '#')
            scan_shell_token(&scan, token);
    return scan.found;
}

/* A function may call one that is defined later, so the scan repeats while it finds new ones that read. */
bool shell_reads_lines(const char *command, bool opens_scripts)
{
    struct shell_search search = {0};
    bool reads;
    size_t known;

    do {
        known = search.reader_count;
        search.scripts_left = opens_scripts ? SCRIPTS_MAX : 0;
        reads = scan_shell_text(&search, command, 0, str_of(""));
    } while (search.reader_count > known);
    return reads;
}
