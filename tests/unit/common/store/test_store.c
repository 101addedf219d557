/* A directory on a failing disk, and those parts of the S3 driver that send nothing. */
#include "common/os/file_ops.h"
#include "common/store/s3.h"
#include "tests/harness/c/temp_dir.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static char steps[32]; /* a letter for each write, sync and rename */
static size_t failing_step;
static int failure;

static bool step_fails(const char *letter)
{
    strcat(steps, letter);
    errno = failure;
    return strlen(steps) == failing_step;
}

static ssize_t watched_write(int fd, const struct iovec *parts, int count, off_t offset)
{
    return step_fails("w") ? -1 : posix_files.pwritev(fd, parts, count, offset);
}

static int watched_sync(int fd)
{
    (void)fd;
    return step_fails("s") ? -1 : 0;
}

static int watched_rename(const char *from, const char *to)
{
    return step_fails("r") ? -1 : posix_files.rename(from, to);
}

static struct store *open_directory(const char *dir, const struct file_ops *files)
{
    struct store_error error;
    struct store *store;
    char url[1024];

    snprintf(url, sizeof url, "file://%s", dir);
    assert_int_equal(store_open(&(struct store_settings){.url = url, .files = files}, &store, &error),
                     PST_OK);
    return store;
}

static enum pst_status put_failing_at(struct store *store, const char *content, size_t step)
{
    struct store_error error;

    steps[0] = '\0';
    failing_step = step;
    return store_put_bytes(store, "a/b/c", str_of(content), &error);
}

static void assert_content(struct store *store, const char *expected)
{
    struct store_error error;
    struct buf content;

    buf_init(&content, 100);
    assert_int_equal(store_get_bytes(store, "a/b/c", 0, STORE_TO_END, &content, &error), PST_OK);
    assert_true(str_equal_text(buf_view(&content), expected));
    buf_free(&content);
}

static void a_put_is_durable_or_fails(void **state)
{
    struct file_ops files = posix_files;
    char *dir = temp_dir_make();
    struct store *store = open_directory(dir, &files);

    (void)state;
    files.pwritev = watched_write;
    files.fsync = watched_sync;
    files.rename = watched_rename;
    assert_int_equal(put_failing_at(store, "old", 0), PST_OK);
    for (size_t step = 1; step <= 6; step++) {
        failure = EIO;
        assert_int_equal(put_failing_at(store, "new", step), PST_IO);
        failure = ENOSPC;
        assert_int_equal(put_failing_at(store, "new", step), PST_NOSPACE);
        assert_content(store, step <= 3 ? "old" : "new");
        assert_int_equal(dir_entry_count(path_in(dir, STORE_UPLOADS_DIR)), 0);
    }
    assert_int_equal(put_failing_at(store, "new", 0), PST_OK);
    assert_string_equal(steps, "wsrsss"); /* the file before its rename, and then each parent */
    store_close(store);
    temp_dir_remove(dir);
}

static int skip_sync(int fd)
{
    (void)fd;
    return 0;
}

/* Returns NULL after a failure. */
static void *put_and_delete(void *store)
{
    struct store_error error;
    char key[64];

    snprintf(key, sizeof key, "a/b/%lu", (unsigned long)pthread_self());
    for (int i = 0; i < 300; i++)
        if (store_put_bytes(store, key, str_of("x"), &error) != PST_OK ||
            store_delete(store, key, &error) != PST_OK)
            return NULL;
    return store;
}

static void a_put_survives_the_removal_of_its_folder(void **state)
{
    struct file_ops files = posix_files;
    char *dir = temp_dir_make();
    struct store *store = open_directory(dir, &files);
    pthread_t other;
    void *result;

    (void)state;
    files.fsync = skip_sync;
    assert_int_equal(pthread_create(&other, NULL, put_and_delete, store), 0);
    assert_non_null(put_and_delete(store));
    pthread_join(other, &result);
    assert_non_null(result);
    store_close(store);
    temp_dir_remove(dir);
}

static void the_signature_is_that_of_botocore(void **state)
{
    const struct s3_signed_request request = {
        .method = "GET",
        .host = str_of("127.0.0.1:9000"),
        .path = str_of("/b"),
        .query = str_of("list-type=2&prefix=t-A_b%2F0%2F"),
        .region = "us-east-1",
        .time = 1767225600,
    };
    struct buf headers;

    (void)state;
    buf_init(&headers, 4096);
    assert_true(s3_sign(&request, &(struct s3_keys){.id = "id", .secret = "secret"}, &headers));
    assert_true(str_ends_with(buf_view(&headers),
                              "=584bb76ac5b87d73cfd4fa46ba490077c189e5f6e6d8d54439101f500b3b9bcb\n"));
    buf_free(&headers);
}

static void addresses_follow_the_settings(void **state)
{
    static const char *const cases[][4] = {
        /* the last column is the region, if that is not "r" */
        {"b", "", "https://b.s3.eusc-r.amazonaws.eu   https://sts.eusc-r.amazonaws.eu/", "eusc-r"},
        {"b", "https://s3.eusc-r.amazonaws.eu",
         "https://s3.eusc-r.amazonaws.eu /b  https://sts.eusc-r.amazonaws.eu/", "eusc-r"},
        {"b/p/q/", "", "https://b.s3.r.amazonaws.com  p/q/ https://sts.r.amazonaws.com/"},
        {"b.c", "", "https://s3.r.amazonaws.com /b.c  https://sts.r.amazonaws.com/"},
        {"b/", "http://[::1]:9/s3/", "http://[::1]:9 /s3/b  http://[::1]:9/s3/"},
        {"b/p", "https://{bucket}.s3.invalid", "https://b.s3.invalid  p/ https://s3.invalid"},
        {"b", "https://s3.{bucket}.invalid", ""},
        {"", "", ""},
        {"id:secret@b/p", "", ""},
        {"b/../p", "", ""},
        {"b/p?region=r", "", ""},
        {"b", "127.0.0.1:9", ""},
        {"b", "http://id:secret@127.0.0.1", ""},
    };

    (void)state;
    unsetenv("AWS_ENDPOINT_URL");
    unsetenv("AWS_ENDPOINT_URL_S3");
    unsetenv("AWS_ENDPOINT_URL_STS");
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct store_settings settings = {.endpoint = cases[i][1],
                                          .region = cases[i][3] != NULL ? cases[i][3] : "r"};
        struct store_error error;
        struct s3_address address;
        char text[4096] = "";

        if (s3_address_of(cases[i][0], &settings, &address, &error) == PST_OK)
            snprintf(text, sizeof text, "%s %s %s %s", address.origin, address.bucket_path, address.prefix,
                     address.sts_url);
        assert_string_equal(text, cases[i][2]);
    }
}

static void no_part_of_a_listing_is_a_listing(void **state)
{
    static const char xml[] =
        "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>&quot;&#34;&#x22;</Key>"
        "<LastModified>2026-01-01T01:00:00.5+01:00</LastModified><Size>7</Size></Contents></"
        "ListBucketResult>";
    struct s3_page page;

    (void)state;
    for (size_t length = 0; length < strlen(xml); length++) {
        assert_int_equal(s3_parse_page(str_of_bytes(xml, length), &page), PST_INVALID);
        s3_page_free(&page);
    }
    assert_int_equal(s3_parse_page(str_of(xml), &page), PST_OK);
    assert_int_equal(page.count, 1);
    assert_string_equal(page.entries[0].key.at, "\"\"\"");
    assert_int_equal(page.entries[0].modified_ms, 1767225600000);
    s3_page_free(&page);
}

static void a_time_needs_a_zone_in_any_notation(void **state)
{
    static const struct {
        const char *time;
        enum pst_status status;
    } cases[] = {{"12:00:00Z", PST_OK},          {"14:00:00+02", PST_OK},   {"17:30:00+0530", PST_OK},
                 {"08:30:00.25-03:30", PST_OK},  {"12:00:00", PST_INVALID}, {"12:00:00+1", PST_INVALID},
                 {"12:00:00+01:60", PST_INVALID}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct s3_page page;
        char xml[256];

        snprintf(xml, sizeof xml,
                 "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>k</Key>"
                 "<LastModified>1970-01-01T%s</LastModified><Size>7</Size></Contents></ListBucketResult>",
                 cases[i].time);
        assert_int_equal(s3_parse_page(str_of(xml), &page), cases[i].status);
        if (cases[i].status == PST_OK)
            assert_int_equal(page.entries[0].modified_ms, 12 * 3600 * 1000);
        s3_page_free(&page);
    }
}

#define LISTED_OBJECT(key)                                                                                   \
    "<Contents><Key>" key "</Key><LastModified>2026-01-01T00:00:00Z</LastModified><Size>7</Size></Contents>"
#define LISTING(entries) "<ListBucketResult><IsTruncated>false</IsTruncated>" entries "</ListBucketResult>"

static void a_listing_may_use_all_of_xml(void **state)
{
    static const char xml[] =
        LISTING("<Prefix/><CommonPrefixes><Prefix>f/</Prefix></CommonPrefixes><!-- " LISTED_OBJECT(
            "gone") " -->" LISTED_OBJECT("&#228;<![CDATA[<&>]]>"));
    struct s3_page page;

    (void)state;
    assert_int_equal(s3_parse_page(str_of(xml), &page), PST_OK);
    assert_int_equal(page.count, 2);
    assert_string_equal(page.entries[0].key.at, "\u00e4<&>");
    assert_true(page.entries[1].is_folder && str_equal_text(page.entries[1].key, "f/"));
    s3_page_free(&page);
}

static void a_doubtful_listing_is_refused(void **state)
{
    static const char *const listings[] = {
        "<!DOCTYPE a [<!ENTITY b \"c\">]>" LISTING(LISTED_OBJECT("&b;")),
        LISTING(LISTED_OBJECT("a</Key><Key>b")),
        LISTING(LISTED_OBJECT("a<b/>c")),
        LISTING("<Contents><Key>a</Key></Contents>"),
        "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
        "<Error><IsTruncated>false</IsTruncated></Error>"};
    struct s3_page page;

    (void)state;
    for (size_t i = 0; i < sizeof listings / sizeof *listings; i++) {
        assert_int_equal(s3_parse_page(str_of(listings[i]), &page), PST_INVALID);
        s3_page_free(&page);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_put_is_durable_or_fails),
        cmocka_unit_test(a_put_survives_the_removal_of_its_folder),
        cmocka_unit_test(the_signature_is_that_of_botocore),
        cmocka_unit_test(addresses_follow_the_settings),
        cmocka_unit_test(a_time_needs_a_zone_in_any_notation),
        cmocka_unit_test(a_listing_may_use_all_of_xml),
        cmocka_unit_test(a_doubtful_listing_is_refused),
        cmocka_unit_test(no_part_of_a_listing_is_a_listing),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
