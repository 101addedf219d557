/* Shared by all fuzz targets: the entry point that libFuzzer and replay.c call, and helpers for inputs
 * that consist of parts.
 *
 * A target is one file fuzz_<name>.c that defines LLVMFuzzerTestOneInput. Its inputs are in corpus/<name>.
 * Targets check their invariants with BUG_ON. */
#ifndef PENSTOCK_TESTS_FUZZ_FUZZ_H
#define PENSTOCK_TESTS_FUZZ_FUZZ_H

#include "protocol/wire.h"

#include <stddef.h>
#include <stdint.h>

/* Always returns 0. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Reads the next part of an input: an int16 length and the bytes. The last part may be truncated. Returns
 * false at the end of the input. */
bool fuzz_next_part(struct wire_reader *reader, struct str *ret);

/* Corrects the CRC of every batch that the length fields lead to. Otherwise no mutation would pass a CRC
 * check. */
void fuzz_seal_batches(uint8_t *bytes, size_t length);
/* Corrects the CRC of a producer snapshot. */
void fuzz_seal_snapshot(uint8_t *bytes, size_t length);

/* Creates a directory in $TMPDIR, or in /dev/shm if that exists, so that targets do not wait for a disk. */
char *fuzz_temp_dir(void);

#endif
