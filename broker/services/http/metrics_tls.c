#include "broker/services/http/metrics_tls.h"

#include "broker/core/security/certificates.h"
#include "common/text/prometheus.h"

struct expiry_family {
    const char *name;
    const char *help;
    bool of_crls;
    const char *server_role;
    struct buf *to;
};

static void write_expiry(void *arg, const char *listener, bool outgoing, struct tls_expiry expiry)
{
    const struct expiry_family *family = arg;
    int64_t end_s = family->of_crls ? expiry.crl_s : expiry.certificate_s;

    if (end_s == INT64_MAX)
        return;
    metric_name(family->to, family->name);
    metric_label(family->to, "listener", str_of(listener));
    metric_label(family->to, "role", str_of(outgoing ? "client" : family->server_role));
    metric_value(family->to, end_s);
}

void metrics_write_tls(struct certificates *listeners, struct certificates *https, struct buf *to)
{
    struct expiry_family families[] = {
        {.name = "penstock_tls_certificate_expiry_timestamp_seconds",
         .help = "Earliest expiry time of the certificates in the key store's chains."},
        {.name = "penstock_tls_crl_expiry_timestamp_seconds",
         .help = "Earliest expiry time of the certificate revocation lists.",
         .of_crls = true},
    };

    for (size_t i = 0; i < sizeof families / sizeof families[0]; i++) {
        struct expiry_family *family = &families[i];

        metric_family(to, family->name, "gauge", family->help);
        family->to = to;
        family->server_role = "server";
        if (listeners != NULL)
            certificates_each_expiry(listeners, write_expiry, family);
        family->server_role = "http";
        if (https != NULL)
            certificates_each_expiry(https, write_expiry, family);
    }
}
