/* Loads libcurl at its first use, so that a broker without a bucket does not pay for it. Any thread. */
#ifndef PENSTOCK_COMMON_STORE_LIBCURL_H
#define PENSTOCK_COMMON_STORE_LIBCURL_H

#include "common/shared_library.h"

#include <curl/curl.h>

/* clang-format off */
#define LIBCURL_FUNCTIONS(X) \
    X(global_init) X(easy_init) X(easy_cleanup) X(easy_reset) X(easy_setopt) X(easy_getinfo) X(easy_strerror) \
    X(multi_init) X(multi_cleanup) X(multi_add_handle) X(multi_remove_handle) X(multi_perform) X(multi_wait) \
    X(multi_info_read) X(slist_append) X(slist_free_all)
/* clang-format on */

#define LIBCURL_FIELD(name) __typeof__(curl_##name) *name;
struct libcurl {
    LIBCURL_FUNCTIONS(LIBCURL_FIELD)
};
#undef LIBCURL_FIELD

/* Valid once libcurl_load has succeeded. The library is never unloaded. */
extern struct libcurl libcurl;

/* Returns NULL, or a static text that says why the library cannot be loaded. Check
 * shared_libraries_are_loadable first. */
const char *libcurl_load(void);

#endif
