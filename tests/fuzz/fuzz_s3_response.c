/* The responses of S3 and of the services that give out its keys. */
#include "common/bug.h"
#include "common/store/s3_response.h"
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

static void check_page(const struct s3_page *page)
{
    for (size_t i = 0; i < page->count; i++) {
        const struct s3_page_entry *entry = &page->entries[i];

        BUG_ON(strlen(entry->key.at) != entry->key.length || entry->size_bytes < 0);
        BUG_ON(i > 0 && entry[-1].is_folder && !entry->is_folder);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct str input = str_of_bytes(data, size);
    char *copy = str_dup(input);
    struct s3_page page;
    struct s3_keys keys;
    char code[8];

    if (s3_parse_page(input, &page) == PST_OK)
        check_page(&page);
    s3_page_free(&page);
    if (!s3_xml_text(input, "Code", code, sizeof code))
        BUG_ON(code[0] != '\0');
    if (copy != NULL && s3_parse_keys(copy, size, &keys))
        BUG_ON(strpbrk(keys.id, "\r\n") != NULL || strpbrk(keys.token, "\r\n") != NULL);
    free(copy);
    return 0;
}
