/* Keeps the static programs from loading the system's code, which would bring a second C library and crash
 * them. Only those programs link this file. */
#define OPENSSL_SUPPRESS_DEPRECATED

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdlib.h>
#ifdef __GLIBC__
#include <nss.h>
#endif

/* nsswitch.conf may name plug-ins. These two sources are part of the C library. */
static void use_built_in_lookups(void)
{
#ifdef __GLIBC__
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("services", "files");
#endif
}

/* Older PKCS12 stores use RC2, which OpenSSL takes from its legacy provider. A copy of a cipher uses the code
 * in libcrypto instead. */
static void use_built_in_rc2(void)
{
#if OPENSSL_VERSION_MAJOR == 3 && !defined(OPENSSL_NO_RC2) && !defined(OPENSSL_NO_DEPRECATED_3_0)
    EVP_add_cipher(EVP_CIPHER_meth_dup(EVP_rc2_40_cbc()));
    EVP_add_cipher(EVP_CIPHER_meth_dup(EVP_rc2_cbc()));
#endif
}

__attribute__((constructor)) static void prepare_static_program(void)
{
    use_built_in_lookups();
    /* openssl.cnf may name providers and engines. Only the first call can turn off the cleanup at the exit.
     */
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG | OPENSSL_INIT_NO_ATEXIT | OPENSSL_INIT_ADD_ALL_CIPHERS,
                        NULL);
    use_built_in_rc2();
}
