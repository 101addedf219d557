#include "common/auth/libgssapi.h"

#include "common/shared_library.h"

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

#define EXIT_WAIT_MS 500
#define AFTER_EXIT   (INT_MIN / 2)

struct libgssapi libgssapi;
struct libkrb5 libkrb5;

static struct shared_library library;
static atomic_int gssapi_callers; /* negative after the exit; not a lock, which a fork could copy as held */

static gss_OID find_gssapi_oid(const char *name)
{
    const gss_OID *variable = NULL;

    shared_library_find(&library, name, &variable);
    return variable == NULL ? GSS_C_NO_OID : *variable;
}

static void open_libgssapi(void)
{
    shared_library_open(&library, "libgssapi_krb5.so.2");
#define FIND_GSS(name)  shared_library_find(&library, "gss_" #name, &libgssapi.name);
#define FIND_KRB5(name) shared_library_find(&library, "krb5_" #name, &libkrb5.name);
    LIBGSSAPI_FUNCTIONS(FIND_GSS)
    LIBKRB5_FUNCTIONS(FIND_KRB5)
    libgssapi.mechanism = find_gssapi_oid("gss_mech_krb5");
    libgssapi.principal_name = find_gssapi_oid("GSS_KRB5_NT_PRINCIPAL_NAME");
}

enum pst_status libgssapi_load(struct buf *reason)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (!shared_libraries_are_loadable()) {
        buf_append_text(reason, "this program is linked statically, so it lacks Kerberos: use the programs "
                                "of a package or an image");
        return PST_UNSUPPORTED;
    }
    pthread_once(&once, open_libgssapi);
    if (library.problem[0] == '\0')
        return PST_OK;
    buf_printf(reason,
               "Kerberos needs MIT's libgssapi: install the package libgssapi-krb5-2 or krb5-libs (%s)",
               library.problem);
    return PST_UNSUPPORTED;
}

bool libgssapi_enter(void)
{
    return atomic_fetch_add(&gssapi_callers, 1) >= 0;
}

void libgssapi_leave(void)
{
    atomic_fetch_sub(&gssapi_callers, 1);
}

/* Runs after the program's exit handlers, which may still flush a producer, and before the destructors of the
 * libraries that were loaded later. */
__attribute__((destructor)) static void await_gssapi_callers(void)
{
    for (int waited_ms = 0; waited_ms < EXIT_WAIT_MS; waited_ms++) {
        int none = 0;

        if (atomic_compare_exchange_strong(&gssapi_callers, &none, AFTER_EXIT))
            return;
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
    atomic_store(&gssapi_callers, AFTER_EXIT);
}

/* The library's messages quote names that the peer has chosen. */
static void append_kerberos_message(struct str text, struct buf *out)
{
    for (size_t i = 0; i < text.length && text.at[i] != '\0'; i++)
        buf_put_u8(out, text.at[i] >= ' ' && text.at[i] <= '~' ? (uint8_t)text.at[i] : '?');
}

/* Returns false if the status has no useful text: the library numbers even a minor status of "Success". */
static bool append_gssapi_status(OM_uint32 status, int type, struct buf *out)
{
    gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
    OM_uint32 ignored, position = 0;
    bool is_useful = libgssapi.display_status(&ignored, status, type, libgssapi.mechanism, &position,
                                              &text) == GSS_S_COMPLETE &&
                     !str_equal_text(str_of_bytes(text.value, text.length), strerror(0));

    if (is_useful)
        append_kerberos_message(str_of_bytes(text.value, text.length), out);
    libgssapi.release_buffer(&ignored, &text);
    return is_useful;
}

void libgssapi_describe(OM_uint32 major, OM_uint32 minor, struct buf *out)
{
    if (minor != 0 && append_gssapi_status(minor, GSS_C_MECH_CODE, out))
        return;
    if (!append_gssapi_status(major, GSS_C_GSS_CODE, out))
        buf_printf(out, "GSSAPI status %#x, minor status %d", major, (int32_t)minor);
}

void libkrb5_describe(krb5_context context, krb5_error_code code, struct buf *out)
{
    const char *text = libkrb5.get_error_message(context, code);

    append_kerberos_message(str_of(text), out);
    libkrb5.free_error_message(context, text);
}

krb5_error_code libkrb5_cache_of(krb5_context context, krb5_creds *ticket, krb5_ccache *ret)
{
    krb5_error_code code = libkrb5.cc_new_unique(context, "MEMORY", NULL, ret);

    if (code != 0)
        return code;
    code = libkrb5.cc_initialize(context, *ret, ticket->client);
    if (code == 0)
        code = libkrb5.cc_store_cred(context, *ret, ticket);
    if (code != 0)
        libkrb5.cc_destroy(context, *ret);
    return code;
}
