#include "broker/core/metadata/configs/config_home.h"

static bool can_use_home(const struct config_places *places)
{
    return places->has_homes || !str_is_null(places->home);
}

/* Without a note, the extra value is from before the homes, and yields to one that Kafka has stored. */
static bool is_change_pending(const struct config_places *places)
{
    return str_is_null(places->copied) ? str_is_null(places->home)
                                       : !str_equal(places->copied, places->extra);
}

/* Below HOME_SHARE_VERSION a missing home is no deletion, because older controllers drop unknown names. */
struct str config_places_value(const struct config_places *places)
{
    return is_change_pending(places) || !can_use_home(places) ? places->extra : places->home;
}

struct str config_places_due_home(const struct config_places *places)
{
    return can_use_home(places) ? config_places_value(places) : str_null();
}

struct str config_places_change_note(const struct config_places *places)
{
    return can_use_home(places) ? STR_LITERAL(HOME_NOT_COPIED) : str_null();
}

enum home_step config_places_next_step(const struct config_places *places)
{
    if (!can_use_home(places) || str_equal(places->home, places->extra))
        return str_equal(places->copied, places->home) ? HOME_SETTLED : HOME_WRITE_NOTE;
    if (is_change_pending(places))
        return HOME_WRITE_HOME;
    return str_is_null(places->extra) ? HOME_SETTLED : HOME_DROP_EXTRA;
}
