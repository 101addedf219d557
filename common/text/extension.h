/* The extensions of file names.  Any thread. */
#ifndef PENSTOCK_COMMON_TEXT_EXTENSION_H
#define PENSTOCK_COMMON_TEXT_EXTENSION_H

#include <stdbool.h>
#include <string.h>
#include <strings.h>

/* `extension` begins with its dot.  The case is ignored, as on Windows. */
static inline bool path_has_extension(const char *path, const char *extension)
{
    const char *dot = strrchr(path, '.');

    return dot != NULL && strcasecmp(dot, extension) == 0;
}

#endif
