/* Shares the EXTRA_CONFIGS_MAX extra settings among the users. Thread: control, unless noted otherwise.
 *
 * A limited user may hold at most as many as remain free. So one user gets half of the table, the next one
 * half of the rest, and so on. A request reserves its room before it changes anything. Each broker of a
 * cluster knows only its own reservations, so it grants only its part of the room. */
#ifndef PENSTOCK_BROKER_CORE_METADATA_EXTRA_ROOM_H
#define PENSTOCK_BROKER_CORE_METADATA_EXTRA_ROOM_H

#include "broker/core/metadata/metadata.h"

#define EXTRA_ROOM_SPARE 1000

struct extra_reservation;

/* Begins an empty reservation, which ends when the arena is cleared, at the latest. `user` is the result of
 * extra_user_encoded_name, in the arena, or null for a user who is not limited. Returns NULL if out of
 * memory. */
struct extra_reservation *extra_reservation_new(struct metadata *md, struct str user, struct arena *arena);
/* Adds room for `count` new extra settings. Returns NULL, or why there is none. Call it before the control
 * thread applies another image. */
const char *extra_reserve(struct extra_reservation *reservation, unsigned count);
/* Call it once the image has the extra settings, or never will. Accepts NULL, and a second call.
 * Any thread. */
void extra_reservation_end(struct extra_reservation *reservation);
/* Returns how many settings must go so that each limited user can add EXTRA_ROOM_SPARE more; 0 if none. It
 * assumes that they are those of the user with the most. Any thread. */
unsigned extra_room_shortage(const struct metadata_image *image);

#endif
