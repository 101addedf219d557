/* Every store format that tests/vectors/tls/make.sh generates. */
#include "common/auth/tls_store.h"

#include "common/auth/tls_name.h"
#include "tests/harness/c/temp_dir.h"

#include <openssl/pem.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define VECTORS "tests/vectors/tls/"

static char *vector(const char *name)
{
    char path[200];
    size_t length;

    snprintf(path, sizeof path, VECTORS "%s", name);
    return file_get(path, &length);
}

struct reading {
    struct tls_store store;
    const char *subject;   /* of the first certificate */
    int certificates;      /* the number of certificates */
    const char *complaint; /* part of the expected error; NULL for success */
};

static void expect_reading(const struct reading *reading,
                           enum pst_status (*read)(const struct tls_store *, struct tls_items *,
                                                   struct buf *))
{
    struct tls_items items;
    struct buf text;
    enum pst_status status;

    buf_init(&text, 2000);
    status = read(&reading->store, &items, &text);
    buf_put_u8(&text, 0);
    if (status != PST_OK) {
        if (reading->complaint == NULL || strstr((char *)text.at, reading->complaint) == NULL)
            fail_msg("\"%s\" in place of \"%s\"", (char *)text.at, reading->complaint);
        assert_null(items.certificates);
    } else {
        if (reading->complaint != NULL)
            fail_msg("%s: no complaint \"%s\"", reading->store.location, reading->complaint);
        assert_string_equal((char *)text.at, "");
        if (sk_X509_num(items.certificates) != reading->certificates)
            fail_msg("%s: %d certificates", reading->store.location, sk_X509_num(items.certificates));
        buf_reset(&text);
        tls_name_append(X509_get_subject_name(sk_X509_value(items.certificates, 0)), &text);
        buf_put_u8(&text, 0);
        assert_string_equal((char *)text.at, reading->subject);
    }
    tls_items_free(&items);
    buf_free(&text);
}

#define STORE_SECRET .password = "store-secret"

static void key_stores_of_every_kind_are_read(void **state)
{
    static const struct reading readings[] = {
        {.store = {"JKS", VECTORS "ec-key.jks", STORE_SECRET, .key_password = "key-secret"},
         "CN=EC broker,O=Example",
         2},
        {.store = {"JKS", VECTORS "rsa-key.jks", STORE_SECRET, .key_password = "key-secret"},
         "CN=RSA broker,O=Example",
         2},
        {.store = {"PKCS12", VECTORS "rsa-key.jks", STORE_SECRET, .key_password = "key-secret"},
         "CN=RSA broker,O=Example",
         2},
        {.store = {NULL, VECTORS "ec-key.p12", STORE_SECRET}, "CN=EC broker,O=Example", 2},
        {.store = {"JKS", VECTORS "ec-key.p12", STORE_SECRET, .key_password = "store-secret"},
         "CN=EC broker,O=Example",
         2},
        {.store = {"PKCS12", VECTORS "ec-key-old.p12", STORE_SECRET}, "CN=EC broker,O=Example", 2},
        {.store = {"PKCS12", VECTORS "two-keys.p12", STORE_SECRET, .key_password = "key-secret"},
         "CN=EC broker,O=Example",
         2},
        {.store = {"JCEKS", VECTORS "two-keys.jceks", STORE_SECRET, .key_password = "key-secret"},
         "CN=EC broker,O=Example",
         2},
        {.store = {"PEM", VECTORS "ec-key.pem"}, "CN=EC broker,O=Example", 2},
        {.store = {"pem", VECTORS "ec-key.pem", STORE_SECRET}, "CN=EC broker,O=Example", 2},
    };

    (void)state;
    for (size_t i = 0; i < sizeof readings / sizeof *readings; i++)
        expect_reading(&readings[i], tls_keys_read);
}

static void key_store_errors_are_explained(void **state)
{
    static const struct reading readings[] = {
        {.store = {"JKS", VECTORS "ec-key.jks", .password = "other"},
         .complaint = "ec-key.jks cannot be opened: the password is wrong"},
        {.store = {"JKS", VECTORS "ec-key.jks", STORE_SECRET}, .complaint = "see ssl.key.password"},
        {.store = {"JKS", VECTORS "ec-key.p12", .password = "other"},
         .complaint = "cannot be opened: the password is wrong"},
        {.store = {"JKS", VECTORS "ec-key.p12"}, .complaint = "needs a password: none is set"},
        {.store = {"PKCS12", VECTORS "two-keys.p12", STORE_SECRET}, .complaint = "see ssl.key.password"},
        {.store = {"JCEKS", VECTORS "two-keys.jceks", STORE_SECRET}, .complaint = "see ssl.key.password"},
        {.store = {"JKS", VECTORS "make.sh"}, .complaint = "is neither PEM nor PKCS12 nor JKS"},
        {.store = {"JKS", VECTORS "nowhere"},
         .complaint = "ssl.keystore.location: " VECTORS "nowhere cannot be read: not found"},
        {.store = {"JKS", VECTORS}, .complaint = "cannot be read"},
        {.store = {"BKS", VECTORS "ec-key.jks"}, .complaint = "store type BKS is unknown"},
        {.store = {"PEM", VECTORS "rsa-ca.pem"}, .complaint = "holds no private key"},
        {.store = {"PEM", VECTORS "ec-sec1.pem"}, .complaint = "belongs to none of its certificates"},
        {.store = {"JKS", VECTORS "trust.jks", STORE_SECRET}, .complaint = "holds no private key"},
        {.store = {"PEM", VECTORS "ec-key.pem", .certificates = "x"}, .complaint = "are both set"},
        {.store = {"PEM", .certificates = "-----BEGIN CERTIFICATE-----\nMIIB", .key = "x"},
         .complaint = "-----END"},
        {.store = {"PEM", .certificates = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----",
                   .key = "x"},
         .complaint = "holds a certificate that cannot be read"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof readings / sizeof *readings; i++)
        expect_reading(&readings[i], tls_keys_read);
}

static void trust_stores_of_every_kind_are_read(void **state)
{
    static const struct reading readings[] = {
        {.store = {"JKS", VECTORS "trust.jks", STORE_SECRET}, "CN=EC CA,O=Example", 2},
        {.store = {"JKS", VECTORS "trust.jks"},
         "CN=EC CA,O=Example",
         2}, /* the password only checks the store's integrity */
        {.store = {"JKS", VECTORS "trust.p12", STORE_SECRET}, "CN=EC CA,O=Example", 2},
        {.store = {"PKCS12", VECTORS "trust-openssl.p12", STORE_SECRET}, "CN=EC CA,O=Example", 1},
        /* the CA in a key's chain is not trusted; only ec-key.jks also has it as a trusted entry */
        {.store = {"JKS", VECTORS "ec-key.jks", STORE_SECRET}, "CN=EC CA,O=Example", 2},
        {.store = {"PKCS12", VECTORS "ec-key.p12", STORE_SECRET}, "CN=EC broker,O=Example", 1},
        {.store = {"PKCS12", VECTORS "two-keys.p12", STORE_SECRET}, "CN=EC broker,O=Example", 2},
        {.store = {"PEM", VECTORS "rsa-ca.pem"}, "CN=RSA CA,O=Example", 1},
        {.store = {"PEM", VECTORS "ec-key.pem"}, "CN=EC broker,O=Example", 2}, /* the key is skipped */
        {.store = {"JKS", VECTORS "rsa-key.jks", STORE_SECRET}, "CN=RSA CA,O=Example", 2},
        {.store = {"JKS", VECTORS "trust.jks", .password = "other"},
         .complaint = "cannot be opened: the password is wrong"},
        {.store = {"PEM", VECTORS "ec-sec1.pem"},
         .complaint = "ssl.truststore.location: " VECTORS "ec-sec1.pem holds no certificate"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof readings / sizeof *readings; i++)
        expect_reading(&readings[i], tls_trust_read);
}

/* ---- PEM ---- */

static void expect_keys_text(const char *key, const char *certificates, const char *password,
                             const char *subject)
{
    struct reading reading = {
        .store = {"PEM", .key = key, .certificates = certificates, .key_password = password}, subject, 1};

    if (strstr(certificates, "EC CA") != NULL)
        reading.certificates = 2;
    expect_reading(&reading, tls_keys_read);
}

static void keys_are_read_in_every_form_that_openssl_writes(void **state)
{
    static const char *const ec[][2] = {{"ec-sec1.pem", ""},
                                        {"ec-pkcs8-encrypted.pem", "key-secret"},
                                        {"ec-pkcs8-encrypted-old.pem", "key-secret"},
                                        {"ec-pkcs8-encrypted-des.pem", "key-secret"}};
    static const char *const rsa[][2] = {{"rsa-pkcs1.pem", ""}, {"rsa-pkcs1-encrypted.pem", "key-secret"}};
    char *ec_chain = vector("ec-key.pem"), *rsa_chain = vector("rsa-ca.pem");

    (void)state;
    expect_keys_text(ec_chain, ec_chain, "", "CN=EC broker,O=Example"); /* one file for both settings */
    memset(strstr(ec_chain, "PRIVATE KEY"), 'x', 7);                    /* leaves the certificates */
    memset(strstr(ec_chain, "END PRIVATE KEY") + 4, 'x', 7);
    for (size_t i = 0; i < sizeof ec / sizeof *ec; i++) {
        char *key = vector(ec[i][0]);

        expect_keys_text(key, ec_chain, ec[i][1], "CN=EC broker,O=Example");
        free(key);
    }
    for (size_t i = 0; i < 2; i++) {
        char *key = vector(rsa[i][0]);

        expect_keys_text(key, rsa_chain, rsa[i][1], "CN=RSA CA,O=Example");
        for (char *at = key; *at != 0; at++) /* as in a one-line setting */
            *at = *at == '\n' ? ' ' : *at;
        expect_keys_text(key, rsa_chain, rsa[i][1], "CN=RSA CA,O=Example");
        free(key);
    }
    free(ec_chain);
    free(rsa_chain);
}

static void an_encrypted_key_needs_its_password(void **state)
{
    char *key = vector("rsa-pkcs1-encrypted.pem"), *certificate = vector("rsa-ca.pem");
    struct reading readings[] = {
        {.store = {"PEM", .key = key, .certificates = certificate}, .complaint = "its password is missing"},
        {.store = {"PEM", .key = key, .certificates = certificate, .key_password = "other"},
         .complaint = "holds a private key that the password does not open"},
    };

    (void)state;
    expect_reading(&readings[0], tls_keys_read);
    expect_reading(&readings[1], tls_keys_read);
    free(key);
    free(certificate);
}

static void two_keys_in_one_text_are_refused(void **state)
{
    char *key = vector("ec-sec1.pem"), *certificate = vector("ec-key.pem");
    char both[8192];
    const struct reading reading = {.store = {"PEM", .key = both, .certificates = certificate},
                                    .complaint = "holds more than one private key"};

    (void)state;
    snprintf(both, sizeof both, "%s%s", key, certificate);
    expect_reading(&reading, tls_keys_read);
    free(key);
    free(certificate);
}

static void the_certificate_setting_overrides_a_certificate_beside_the_key(void **state)
{
    char *combined = vector("ec-key.pem"), *unrelated = vector("rsa-ca.pem"), *renewed;
    struct reading reading = {
        .store = {"PEM", .key = combined, .certificates = unrelated}, "CN=EC broker,O=Example", 2};
    BIO *pem = BIO_new(BIO_s_mem());
    X509_NAME *name = X509_NAME_new();
    struct tls_items old;
    struct buf reason;
    X509 *certificate;

    (void)state;
    expect_reading(&reading, tls_keys_read); /* the setting has no certificate of this key */
    buf_init(&reason, 2000);
    assert_int_equal(tls_keys_read(&reading.store, &old, &reason), PST_OK);
    certificate = sk_X509_value(old.certificates, 0);
    assert_true(X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)"renewed", -1, -1, 0));
    assert_true(X509_set_subject_name(certificate, name));
    for (int days_left = -1; days_left <= 3; days_left += 2) { /* expired, valid, not yet valid */
        assert_non_null(X509_time_adj_ex(X509_getm_notBefore(certificate), days_left - 2, 0, NULL));
        assert_non_null(X509_time_adj_ex(X509_getm_notAfter(certificate), days_left, 0, NULL));
        assert_true(X509_sign(certificate, old.key, EVP_sha256()) && BIO_reset(pem) == 1);
        assert_true(PEM_write_bio_X509(pem, certificate) && BIO_write(pem, "", 1) == 1);
        BIO_get_mem_data(pem, &renewed);
        reading.store.certificates = renewed;
        reading.subject = days_left != 1 ? "CN=EC broker,O=Example" : "CN=renewed";
        expect_reading(&reading, tls_keys_read); /* the issuer still comes from the key's text */
    }
    X509_NAME_free(name);
    BIO_free(pem);
    tls_items_free(&old);
    buf_free(&reason);
    free(unrelated);
    free(combined);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(key_stores_of_every_kind_are_read),
        cmocka_unit_test(key_store_errors_are_explained),
        cmocka_unit_test(trust_stores_of_every_kind_are_read),
        cmocka_unit_test(keys_are_read_in_every_form_that_openssl_writes),
        cmocka_unit_test(an_encrypted_key_needs_its_password),
        cmocka_unit_test(two_keys_in_one_text_are_refused),
        cmocka_unit_test(the_certificate_setting_overrides_a_certificate_beside_the_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
