#include "tests/bench/client/load.h"

#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    struct client_load load;
    uint64_t arrived;

    if (argc < 6 || argc % 2 != 0)
        errx(2, "arguments: produce|consume TOPIC PARTITIONS RECORDS BYTES [KEY VALUE]... < SAMPLE");
    load = (struct client_load){.topic = argv[2],
                                .partitions = atoi(argv[3]),
                                .records = strtoull(argv[4], NULL, 10),
                                .value_bytes = strtoul(argv[5], NULL, 10),
                                .settings = argv + 6,
                                .sample =
                                    mmap(NULL, LOAD_SAMPLE_BYTES, PROT_READ, MAP_PRIVATE, STDIN_FILENO, 0)};
    if (load.sample == MAP_FAILED)
        err(1, "standard input");
    arrived = strcmp(argv[1], "produce") == 0 ? load_produce(&load) : load_consume(&load);
    fflush(stdout);
    _exit(arrived == load.records ? 0 : 1); /* closing the client is not measured */
}
