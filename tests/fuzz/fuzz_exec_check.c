/* The input is the command of --exec. */
#include "client/cli/consume/exec_check.h"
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
    /* The check hands the text up to this word's end to a shell, so that text must not run anything. */
    program = exec_first_program(command);
    BUG_ON(!str_is_null(program) &&
           command + strcspn(command, "$`;&|()<>'\"\\") < program.at + program.length);
    free(command);
    return 0;
}
