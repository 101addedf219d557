/* The dynamic settings of one broker with which `penstock cluster drain` keeps new partitions off it. */
#ifndef PENSTOCK_PROTOCOL_DRAIN_SETTINGS_H
#define PENSTOCK_PROTOCOL_DRAIN_SETTINGS_H

#define CORDON_KEY  "cordoned.log.dirs"
#define CORDON_ALL  "*"
/* If this is set, a drain has set CORDON_KEY, and the status warns of it.  Without it, the cordon is the
 * operator's own. */
#define DRAINED_KEY "penstock.drained"

#endif
