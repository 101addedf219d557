#include "client/cli/core/print.h"

#include "common/utf8.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

/* Checks the first character of `text`, which must not be empty. */
static bool starts_printable(struct str text, size_t *ret_bytes)
{
    const unsigned char *at = (const unsigned char *)text.at;
    size_t length = utf8_length(at, text.length);

    *ret_bytes = length == 0 ? 1 : length;
    return utf8_is_printable(at, length);
}

bool cli_is_printable(struct str text)
{
    size_t bytes;

    for (size_t at = 0; at < text.length; at += bytes)
        if (!starts_printable(str_of_bytes(text.at + at, text.length - at), &bytes))
            return false;
    return true;
}

void cli_print_escaped(FILE *out, struct str text, const char *special)
{
    size_t start = 0, bytes;

    for (size_t at = 0; at < text.length; at += bytes) {
        bool printable = starts_printable(str_of_bytes(text.at + at, text.length - at), &bytes);

        if (printable && strchr(special, text.at[at]) == NULL)
            continue;
        fwrite(text.at + start, 1, at - start, out);
        start = at + bytes;
        if (printable)
            fprintf(out, "\\%c", text.at[at]);
        for (size_t i = at; i < start && !printable; i++)
            fprintf(out, "\\x%02x", (unsigned char)text.at[i]);
    }
    if (start < text.length)
        fwrite(text.at + start, 1, text.length - start, out);
}

void cli_vprintf(FILE *out, const char *format, va_list arguments)
{
    bool ends_line = format[0] != '\0' && format[strlen(format) - 1] == '\n';
    char *text;
    int length = vasprintf(&text, format, arguments);

    if (length < 0) {
        fputs("penstock: out of memory\n", stderr);
        exit(EXIT_FAILURE);
    }
    cli_print_escaped(out, str_of_bytes(text, (size_t)length - ends_line), "");
    if (ends_line)
        fputc('\n', out);
    free(text);
}

void cli_printf(FILE *out, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    cli_vprintf(out, format, arguments);
    va_end(arguments);
}

int cli_terminal_width(FILE *out)
{
    struct winsize size;

    return ioctl(fileno(out), TIOCGWINSZ, &size) == 0 ? size.ws_col : 0;
}

const char *cli_plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

void cli_print_shell_word(const char *word, FILE *out)
{
    if (word[0] != '\0' && word[strspn(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
                                             "._-:=,/@+%")] == '\0') {
        fputs(word, out);
        return;
    }
    if (!cli_is_printable(str_of(word))) {
        fputs("$'", out);
        cli_print_escaped(out, str_of(word), "\\'");
        fputc('\'', out);
        return;
    }
    fputc('\'', out);
    for (; *word != '\0'; word++)
        fputs(*word == '\'' ? "'\\''" : (char[]){*word, '\0'}, out);
    fputc('\'', out);
}

const char *cli_shell_word(const char *word, const char *placeholder, char room[CLI_SHELL_WORD_BYTES])
{
    FILE *out = fmemopen(room, CLI_SHELL_WORD_BYTES, "w");
    bool fits;

    if (out == NULL)
        return placeholder;
    cli_print_shell_word(word, out);
    fits = fflush(out) == 0 && !ferror(out) && ftell(out) < CLI_SHELL_WORD_BYTES - 1;
    fclose(out);
    return fits ? room : placeholder;
}
