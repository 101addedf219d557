/* Loads MIT's Kerberos libraries at their first use, so that a program without Kerberos does not need them.
 * Threads: any. Most of their functions read files, and some wait for the KDC or for DNS. */
#ifndef PENSTOCK_COMMON_AUTH_LIBGSSAPI_H
#define PENSTOCK_COMMON_AUTH_LIBGSSAPI_H

#include "common/buf.h"

#include <gssapi/gssapi_krb5.h>

/* clang-format off */
#define LIBGSSAPI_FUNCTIONS(X) \
    X(import_name) X(display_name) X(release_name) X(acquire_cred_from) X(release_cred) X(krb5_import_cred) \
    X(init_sec_context) X(accept_sec_context) X(delete_sec_context) X(wrap) X(unwrap) X(release_buffer) \
    X(display_status)
#define LIBKRB5_FUNCTIONS(X) \
    X(set_error_message) X(parse_name) X(unparse_name) X(free_unparsed_name) X(sname_to_principal) \
    X(copy_principal) X(principal_compare) X(free_principal) X(kt_default) X(kt_resolve) X(kt_close) \
    X(kt_start_seq_get) X(kt_next_entry) X(kt_end_seq_get) X(free_keytab_entry_contents) X(cc_default) \
    X(cc_resolve) X(cc_cache_match) X(cc_new_unique) X(cc_initialize) X(cc_store_cred) X(cc_get_principal) \
    X(cc_close) X(cc_destroy) X(get_init_creds_keytab) X(get_credentials) X(free_creds) \
    X(free_cred_contents) X(kt_client_default) X(kt_have_content) \
    X(init_context) X(free_context) X(get_error_message) X(free_error_message) \
    X(get_default_realm) X(free_default_realm)
/* clang-format on */

#define LIBGSSAPI_FIELD(name) __typeof__(gss_##name) *name;
struct libgssapi {
    LIBGSSAPI_FUNCTIONS(LIBGSSAPI_FIELD)
    gss_OID mechanism;      /* Kerberos 5 */
    gss_OID principal_name; /* the type of names such as kafka/host@REALM */
};
#undef LIBGSSAPI_FIELD

#define LIBKRB5_FIELD(name) __typeof__(krb5_##name) *name;
struct libkrb5 {
    LIBKRB5_FUNCTIONS(LIBKRB5_FIELD)
};
#undef LIBKRB5_FIELD

/* Valid once libgssapi_load has succeeded. */
extern struct libgssapi libgssapi;
extern struct libkrb5 libkrb5;

/* Returns PST_UNSUPPORTED if the program is linked statically or the library is missing, and appends the
 * cause and the remedy to `reason`. */
MUST_CHECK enum pst_status libgssapi_load(struct buf *reason);

/* The program's exit tears the libraries down, and they abort if a thread still uses them. So a client puts
 * its calls between these two, which may nest. The exit waits half a second at most for such calls. After
 * that, libgssapi_enter returns false, and the caller must use neither the libraries nor libgssapi_leave. */
MUST_CHECK bool libgssapi_enter(void);
void libgssapi_leave(void);

/* Appends the library's description of a failure, without control characters. Call it on the thread that
 * got the status, because the library keeps the details for each thread. */
void libgssapi_describe(OM_uint32 major, OM_uint32 minor, struct buf *out);
/* The same for the result of a function of libkrb5. `context` may be NULL. */
void libkrb5_describe(krb5_context context, krb5_error_code code, struct buf *out);

/* Creates a private cache in memory with a copy of one ticket. The caller frees it with cc_destroy. */
krb5_error_code libkrb5_cache_of(krb5_context context, krb5_creds *ticket, krb5_ccache *ret);

static inline gss_buffer_desc libgssapi_buffer(struct str bytes)
{
    return (gss_buffer_desc){.length = bytes.length, .value = (void *)bytes.at};
}

#endif
