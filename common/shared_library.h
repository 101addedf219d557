/* Loads a shared library at run time, so that only its users pay for it. Threads: any. */
#ifndef PENSTOCK_COMMON_SHARED_LIBRARY_H
#define PENSTOCK_COMMON_SHARED_LIBRARY_H

#include <stdbool.h>

/* Start with a zeroed one. The library is never unloaded. */
struct shared_library {
    void *handle;
    char problem[256]; /* the first failure; empty if there was none */
};

/* Returns false in a statically linked program, which must not call shared_library_open. */
bool shared_libraries_are_loadable(void);
/* Reads files. */
void shared_library_open(struct shared_library *library, const char *soname);
/* Stores the address of a symbol of the library, or of one of its dependencies, in the pointer at `field`.
 * Does nothing after a failure. */
void shared_library_find(struct shared_library *library, const char *name, void *field);

#endif
