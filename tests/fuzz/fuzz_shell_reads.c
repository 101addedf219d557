/* The input is the command of --exec.  Without the word "read", it gets a record's exact bytes. */
#include "client/cli/consume/shell_reads.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *command = str_dup(str_of_bytes(data, size));

    if (command != NULL)
        BUG_ON(shell_find_reads(command, false) != SHELL_READS_NO_LINES && strstr(command, "read") == NULL);
    free(command);
    return 0;
}
