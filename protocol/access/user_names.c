#include "protocol/access/user_names.h"

#include "common/auth/scram.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

static const char *entity_name_flaw(struct str name, bool is_user)
{
    if (name.length == 0 || isspace((unsigned char)name.at[0]) ||
        isspace((unsigned char)name.at[name.length - 1]))
        return "the name is empty, or begins or ends with a space";
    if (is_user && name.length >= 5 && strncasecmp(name.at, "User:", 5) == 0)
        return "it would match no user: give the name alone, because the prefix User: is only for ACLs";
    return NULL;
}

const char *scram_user_flaw(struct str name)
{
    if (name.length > SCRAM_USER_BYTES_MAX || str_equal_text(name, "*"))
        return "a user's name has at most 4096 bytes, and is not \"*\"";
    for (size_t i = 0; i < name.length; i++)
        if ((unsigned char)name.at[i] < ' ' || (unsigned char)name.at[i] > '~')
            return "the name of a SCRAM user must be printable ASCII";
    return entity_name_flaw(name, true);
}

const char *quota_name_flaw(struct str type, struct str name)
{
    bool is_user = str_equal_text(type, "user");
    const char *flaw = str_is_null(name) ? NULL : entity_name_flaw(name, is_user);

    if (flaw != NULL || str_is_null(name) || memchr(name.at, '*', name.length) == NULL)
        return flaw;
    if (is_user && memchr(name.at, '=', name.length) != NULL) /* a certificate's subject may have a star */
        return NULL;
    return "quotas have no patterns: give an exact name, or set the default for all";
}
