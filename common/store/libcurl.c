#include "common/store/libcurl.h"

#include <pthread.h>

struct libcurl libcurl;

static struct shared_library library;

static void load(void)
{
    shared_library_open(&library, "libcurl.so.4");
#define FIND(name) shared_library_find(&library, "curl_" #name, &libcurl.name);
    LIBCURL_FUNCTIONS(FIND)
#undef FIND
    if (library.problem[0] == '\0' && libcurl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        snprintf(library.problem, sizeof library.problem, "curl_global_init failed");
}

const char *libcurl_load(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, load);
    return library.problem[0] == '\0' ? NULL : library.problem;
}
