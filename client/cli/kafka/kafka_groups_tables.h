/* Prints the tables of kafka-consumer-groups on standard output.  Main thread. */
#ifndef PENSTOCK_CLIENT_CLI_KAFKA_KAFKA_GROUPS_TABLES_H
#define PENSTOCK_CLIENT_CLI_KAFKA_KAFKA_GROUPS_TABLES_H

#include "client/cli/groups/groups.h"

#define GROUP_COLUMN_WIDTH 15 /* unless a cell is wider */

/* These two ask the broker, and return false after printing an error. */
bool group_table_offsets(struct groups *groups, const struct pst_group_info *group);
bool group_table_state(const struct groups *groups, const struct pst_group_info *group);
void group_table_members(const struct pst_group_info *group, bool is_verbose);
/* For groups->on_done. */
void group_table_reset(const char *group, const struct offsets_plan *plan);
void group_table_deleted(const char *group, const struct offsets_plan *plan);

#endif
