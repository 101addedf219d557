/* The input is the command of --exec.  Without the word "read", it gets a record's exact bytes. */
#include "client/cli/consume/exec_check.h"
#include "client/cli/consume/shell_reads.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *command = str_dup(str_of_bytes(data, size));
    struct str program;

    if (command == NULL)
        return 0;
    BUG_ON(shell_reads_lines(command, false) && strstr(command, "read") == NULL);
    /* The check hands the text up to this word's end to a shell, so that text must not run anything. */
    program = exec_first_program(command);
    BUG_ON(!str_is_null(program) &&
           command + strcspn(command, "$`;&|()<>'\"\\") < program.at + program.length);
    free(command);
    return 0;
}
