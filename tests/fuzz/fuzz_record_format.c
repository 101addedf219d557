/* A format of -f, and input for `penstock produce`: a record is the same whether its bytes arrive at once or
 * one by one, and a refusal has a reason.
 *
 * Input: the format, a newline, and the bytes of a record. */
#include "client/cli/records/scanner.h"
#include "common/bug.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

struct format_trial {
    struct scanner scanner;
    char *bytes;
    size_t used;
    enum scanner_result result;
};

static void run_format_trial(struct format_trial *trial, const char *format, struct str input, bool at_once)
{
    *trial = (struct format_trial){.bytes = malloc(input.length), .result = SCANNER_INVALID};
    BUG_ON(trial->bytes == NULL);
    memcpy(trial->bytes, input.at, input.length);
    if (scanner_open(&trial->scanner, format))
        trial->result = SCANNER_INCOMPLETE;
    /* The first three bytes come together, because they may be a byte order mark. */
    for (size_t length = at_once || trial->scanner.by_line || input.length < 3 ? input.length : 3;
         length <= input.length && trial->result == SCANNER_INCOMPLETE; length++)
        trial->result = scanner_read(&trial->scanner, trial->bytes, length, &trial->used);
    BUG_ON(trial->result == SCANNER_DONE && (trial->used == 0 || trial->used > input.length));
    BUG_ON(trial->result == SCANNER_INCOMPLETE && trial->scanner.by_line);
    BUG_ON(trial->result == SCANNER_INVALID && strcmp(trial->scanner.problem, "out of memory") == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size == 0 ? NULL : memchr(data, '\n', size - 1);
    struct format_trial trials[2] = {0};
    const struct pst_record *a = &trials[0].scanner.record, *b = &trials[1].scanner.record;
    char *format;

    if (end == NULL)
        return 0;
    format = str_dup(str_of_bytes(data, (size_t)(end - data)));
    BUG_ON(format == NULL);
    for (size_t i = 0; i < 2; i++)
        run_format_trial(&trials[i], format, str_of_bytes(end + 1, size - (size_t)(end + 1 - data)), i == 0);
    BUG_ON(trials[0].result != trials[1].result || trials[0].used != trials[1].used);
    if (trials[0].result == SCANNER_DONE) {
        BUG_ON(!str_equal(str_of_bytes(a->key, a->key_bytes), str_of_bytes(b->key, b->key_bytes)));
        BUG_ON(!str_equal(str_of_bytes(a->value, a->value_bytes), str_of_bytes(b->value, b->value_bytes)));
    }
    for (size_t i = 0; i < 2; i++) {
        scanner_free(&trials[i].scanner);
        free(trials[i].bytes);
    }
    free(format);
    return 0;
}
