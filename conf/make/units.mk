# Most of the time that a small file takes to compile goes into its headers. So the product's files are compiled one folder at a time,
# as one translation unit each, and the linker drops what a program does not use. UNITS=no compiles each file separately.
# The files in these lists are always compiled separately.

# The build compiles these again with other flags, or links them into only some of the programs.
VARIANTS := $(wildcard broker/*.c) client/cli/main.c common/crc32c.c common/static_program.c

# A test wraps or replaces a function in each of these, or includes the file. The linker cannot redirect calls within a unit.
REPLACED := $(addprefix broker/core/coordinator/,deletion_records.c for_each_shard.c) broker/core/log/files/log_dir.c \
            common/arena.c $(addprefix common/os/,logger.c mailbox.c memory.c page_cache.c reserve.c workers.c) protocol/access/principal.c \
    $(addprefix broker/core/api/data/,produce.c produce_outcome.c produce_txn.c) \
    $(addprefix broker/core/log/,files/segment.c files/sync_batch.c upload/log_capture.c) \
    $(addprefix broker/core/metadata/,files/last_boot.c image/image.c image/image_entries.c metadata.c own_topics.c quorum.c quorum_state.c) \
    $(addprefix broker/core/peers/,connection.c controller.c peers.c) \
    $(addprefix broker/core/request/,call.c call_access.c forward.c) \
    broker/core/partition/partition_following.c broker/core/txn/producer_ids.c common/text/disk_limit.c \
    $(addprefix broker/services/admin/,access/api_listeners.c rest/api_overview.c stats/series.c) \
    $(addprefix broker/services/,apply/apply_at_start.c lookup/key_indexer.c schemas/schema_log.c schemas/schema_store.c)

# Each command has static variables of the same names: usage, examples, flags and syntax.
COMMANDS := $(shell grep -lE '^static const (char usage|struct [a-z_]+ (flags|syntax))\b' $(CLI_SRC))

# These define a name that their folder uses otherwise, or a macro that configures a header.
CLASHING := $(addprefix common/,auth/libgssapi.c base64.c codec/zstd_context.c) \
    $(addprefix broker/core/api/,data/fetch_session.c group/groups_admin.c group/share_offsets_describe.c group/share_groups.c txn/txns.c) \
    $(addprefix broker/core/,log/files/index_cache.c metadata/files/local_scan.c net/heap_trim.c options/kafka_keys.c options/options.c) \
    broker/core/sasl/logins_setup.c $(addprefix broker/services/,admin/rest/api_settings.c http/http_connections.c http/http_request.c) \
    $(addprefix client/cli/core/,json_line.c port.c registry_settings.c)

# With the functions of their folder inlined, gcc warns of cases that cannot occur.
MISJUDGED := broker/services/mirror/report.c broker/tools/cluster/node_settings.c

SEPARATE := $(if $(filter no,$(UNITS)),%,$(VARIANTS) $(REPLACED) $(COMMANDS) $(CLASHING) $(MISJUDGED) $(PGO_MESSAGES:%=$(GEN)/msg/%.c))

# These two take a list of sources. The unit of broker/core/log is $(BUILD)/units/unit-broker-core-log.o.
unit_of = $(patsubst %-,$(BUILD)/units/unit-%.o,$(subst /,-,$(sort $(dir $(1:$(GEN)/%=%)))))
product_objects = $(patsubst %.c,%.o,$(filter $(GEN)/%,$(filter $(SEPARATE),$(1)))) $(call objects,$(filter-out $(GEN)/%,$(filter $(SEPARATE),$(1)))) \
                  $(call unit_of,$(filter-out $(SEPARATE),$(1)))

# A file can join or leave a unit without being newer than it. The first line of a unit's source lists its files.
differ = $(filter-out $(1),$(2))$(filter-out $(2),$(1))
define unit_rule
$(1): private UNIT_FILES := $(2)
$(1): $(2) $(if $(call differ,$(notdir $(2)),$(notdir $(filter %.c,$(file <$(1:.o=.c))))),FORCE)
endef
JOINED := $(filter-out $(SEPARATE),$(COMMON_SRC) $(PROTOCOL_SRC) $(GEN_SOURCES) $(BROKER_SRC) $(CLIENT_SRC) $(CLI_SRC))
files_in = $(filter $(addprefix $(1),$(notdir $(filter $(1)%,$(JOINED)))),$(filter $(1)%,$(JOINED)))
$(foreach folder,$(sort $(dir $(JOINED))),$(eval $(call unit_rule,$(call unit_of,$(folder)),$(call files_in,$(folder)))))
