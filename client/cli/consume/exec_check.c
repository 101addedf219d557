#include "client/cli/consume/exec_check.h"

#include "client/cli/consume/exec_process.h"
#include "common/buf.h"

#include <errno.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

struct str exec_first_program(const char *command)
{
    for (const char *at = command;;) {
        const char *word = at + strspn(at, " \t\n");
        size_t name_length = strspn(word, NAME_CHARACTERS);

        at = word + strspn(word, NAME_CHARACTERS "+,-./:=@~");
        if (at == word || strchr(" \t\n;&|", *at) == NULL || at[strspn(at, " \t")] == '(')
            return str_null();
        if (name_length == 0 || word[name_length] != '=' || (word[0] >= '0' && word[0] <= '9'))
            return str_of_bytes(word, (size_t)(at - word));
    }
}

/* Returns the status of waitpid, or -1 after printing an error. */
static int run_checking_shell(const struct cli *cli, const char *options, const char *script)
{
    pid_t pid = exec_process_start(options, script, environ, (const int[]){-1, -1, -1});
    int status;

    if (pid >= 0 && waitpid(pid, &status, 0) == pid)
        return status;
    cli_error(cli, "the command cannot be started: %s", strerror(errno));
    return -1;
}

/* The shell does the search, because it knows its own keywords and builtins.  It gets the command's
 * assignments too, which may set PATH. */
static bool check_first_program(const struct cli *cli, const char *command)
{
    struct str program = exec_first_program(command);
    bool may_fall_back = strstr(command, "||") != NULL;
    struct buf script;
    int status = -1;

    if (str_is_null(program))
        return true;
    buf_init(&script, SIZE_MAX / 2);
    buf_printf(&script, "%.*s\nset -- %.*s\n", (int)(program.at - command), command, STR_FORMAT(program));
    buf_append_text(
        &script,
        "case $1 in */*) test -f \"$1\" && test -x \"$1\";; *) command -v -- \"$1\" > /dev/null;; esac");
    buf_put_u8(&script, '\0');
    if (script.status == PST_OK)
        status = run_checking_shell(cli, "-c", (const char *)script.at);
    else
        cli_error(cli, "out of memory");
    if (status > 0)
        cli_error(cli, "%s--exec: %.*s is missing or not executable; check its path and its permissions",
                  may_fall_back ? "warning: " : "", STR_FORMAT(program));
    buf_free(&script);
    return status == 0 || (status > 0 && may_fall_back);
}

bool exec_check_command(const struct cli *cli, const char *command)
{
    int status;

    if (access(EXEC_SHELL, X_OK) != 0) {
        cli_error(cli, "--exec needs " EXEC_SHELL ": %s; in a container, use an image that has a shell",
                  strerror(errno));
        return false;
    }
    status = run_checking_shell(cli, "-nc", command);
    if (status > 0)
        cli_error(cli, "--exec: " EXEC_SHELL " cannot parse the command; correct it, or run it with bash -c");
    return status == 0 && check_first_program(cli, command);
}
