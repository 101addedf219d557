"""What can happen to a single node with two drives on one bad day, and how the seed combines it."""
import random

# An accident has at most one part of each group. The groups are in the order of events, each with its chance.
GROUPS = [
    (0.5, ["backup"]),
    (0.15, ["full", "full_delete"]),
    (0.1, ["stall"]),
    (1, ["power", "power", "power_twice", "kill", "stop"]),
    (0.3, ["metadata_deleted", "metadata_damaged", "metadata_short", "metadata_lost"]),
    (0.5, ["segment_missing", "segment_empty", "segment_damaged", "table_damaged", "oldest_removed", "active_emptied", "folder_lost"]),
    (0.12, ["disk_replaced"]),
]
PARTS = list(dict.fromkeys(part for _, parts in GROUPS for part in parts))
NEED_OPERATOR = {"metadata_lost", "segment_missing", "segment_empty", "segment_damaged", "table_damaged", "active_emptied", "folder_lost", "disk_replaced"}

NAMED = {
    "power_cut": "power",
    "two_power_cuts": "stall power_twice",
    "repair_of_table": "backup stop table_damaged",
    "repair_from_backup": "backup power segment_missing",
    "cleaned_by_hand": "stop metadata_deleted oldest_removed",
    "lost_setting": "kill metadata_lost",
    "new_disk": "power disk_replaced",
    "full_disk": "full_delete power metadata_damaged",
    "emptied_files": "kill metadata_short active_emptied",
    "lost_folder": "backup stop folder_lost",
}
IN_CI = ("power_cut", "repair_of_table", "cleaned_by_hand", "lost_setting", "new_disk", "full_disk")


class Accident(frozenset):
    def __str__(self) -> str:
        return " ".join(part for part in PARTS if part in self)

    @classmethod
    def parse(cls, text: str) -> "Accident":
        """Takes a name of NAMED, or the form that str() gives."""
        accident = cls(NAMED.get(text, text).split())
        if unknown := accident - set(PARTS):
            raise ValueError("%r is not part of an accident" % min(unknown))
        return accident

    def may_need_operator(self) -> bool:
        """A start that is cut short may leave the metadata's second copy an epoch behind. It then cannot prove that it is complete."""
        return bool(self & NEED_OPERATOR or "power_twice" in self and self & {"metadata_short", "metadata_damaged", "metadata_deleted"})

    def loses_power(self) -> bool:
        return bool(self & {"power", "power_twice"})


def draw(chance: random.Random) -> Accident:
    return Accident(chance.choice(parts) for share, parts in GROUPS if chance.random() < share)
