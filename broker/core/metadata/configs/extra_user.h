/* The note that says who has set an extra setting (EXTRA_NOTE_USER). Thread: any.
 *
 * Its form is "VALUE,checked,HOST,User:NAME". VALUE is what the user has set, so that the note does not pass
 * to a value that an earlier release has stored since. The second field is "unchecked" if the broker had no
 * authorizer. The fields are percent-encoded, because Kafka resolves references in a broker setting.
 * A fifth field, "scram", says that the user had a SCRAM password, whose deletion then stops a link. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_CONFIGS_EXTRA_USER_H
#define PENSTOCK_BROKER_CORE_METADATA_CONFIGS_EXTRA_USER_H

#include "common/arena.h"
#include "protocol/access/principal.h"

struct metadata_image;

#define EXTRA_USER_BYTES_MAX 2048 /* of a principal's host, type and name together */

struct extra_user { /* its strings point into it, so it cannot be copied */
    struct principal principal;
    struct str full_name; /* "User:alice" */
    bool was_checked;     /* an authorizer has allowed the change */
    bool had_password;
    char text[EXTRA_USER_BYTES_MAX];
};

/* Whether the principal is a user with a SCRAM password. */
bool extra_user_has_password(const struct metadata_image *image, const struct principal *principal);
/* Returns the note, in the arena. Returns a null string if the principal is too long, or out of memory. */
struct str extra_user_format(struct arena *arena, struct str value, const struct principal *principal,
                             bool was_checked, bool has_password);
/* Returns false if the note is null, malformed, or about another value. */
bool extra_user_parse(struct str note, struct str value, struct extra_user *ret);
/* Returns the user's name as the note spells it, or a null string for a null note. */
struct str extra_user_encoded_name(struct str note);

#endif
