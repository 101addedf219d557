/* Parses the responses of S3 and of the services that give out keys. Any thread. */
#ifndef PENSTOCK_COMMON_STORE_S3_RESPONSE_H
#define PENSTOCK_COMMON_STORE_S3_RESPONSE_H

#include "common/store/s3_signature.h"

/* Copies the text of the first element of that name, whatever follows it. Returns false and leaves `to`
 * empty if the element is missing, malformed or too long. */
bool s3_xml_text(struct str xml, const char *name, char *to, size_t size);

struct s3_page_entry {
    struct str key; /* NUL-terminated; belongs to the page */
    bool is_folder;
    int64_t size_bytes;
    int64_t modified_ms;
    bool is_archived;
};

/* One response to ListObjectsV2. */
struct s3_page {
    struct s3_page_entry *entries; /* the objects in the server's order, and then the folders */
    size_t count;
    size_t capacity;
    char next_token[4096]; /* empty on the last page */
};

/* Returns PST_INVALID unless the page is complete, or PST_NOMEM. Free *ret after a failure too. */
MUST_CHECK enum pst_status s3_parse_page(struct str xml, struct s3_page *ret);
void s3_page_free(struct s3_page *page);

/* Returns false if a key is empty, or has a character that a header cannot carry. */
bool s3_keys_are_valid(const struct s3_keys *keys);
/* Parses temporary keys: the XML of AssumeRoleWithWebIdentity, or the JSON of a container's or an instance's
 * endpoint. Overwrites the text. */
bool s3_parse_keys(char *text, size_t length, struct s3_keys *ret);

#endif
