/* Reads the options of Java's Krb5LoginModule. Threads: any. */
#ifndef PENSTOCK_COMMON_AUTH_JAAS_KERBEROS_H
#define PENSTOCK_COMMON_AUTH_JAAS_KERBEROS_H

#include "common/auth/jaas.h"

#define JAAS_KERBEROS_MODULE "com.sun.security.auth.module.Krb5LoginModule"

/* A text is NULL if its option is missing or empty. */
struct kerberos_settings {
    const char *service;   /* the first part of the brokers' principals */
    const char *principal; /* with or without a realm */
    bool use_keytab;
    const char *keytab; /* a path; NULL for the system's default */
    bool use_ticket_cache;
    const char *ticket_cache; /* NULL for the user's default */
};

/* `service` is the value of sasl.kerberos.service.name, and may be NULL or empty. Allocates the texts of *ret
 * in the arena. Returns PST_NOMEM, or PST_INVALID with the cause in `reason`. */
MUST_CHECK enum pst_status jaas_read_kerberos(const struct jaas_module *module, const char *service,
                                              struct arena *arena, struct kerberos_settings *ret,
                                              struct buf *reason);

#endif
