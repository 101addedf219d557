"""Bugs that each undo one rule or one fix, with the test that must catch them."""
from typing import NamedTuple


class Chaos(NamedTuple):
    """A run of tests/cluster/run with a single fault."""
    fault: str
    symptom: str  # a regular expression: any other violation does not count
    loads: str = ""
    is_accident: bool = False
    options: tuple[str, ...] = ()  # of an accident run


class Bug(NamedTuple):
    test: str | Chaos
    source: str
    old: str
    new: str
    also: tuple[str, str] | None = None  # a second change in the same file, as old and new


def of_fault(fault, source, old, new, symptom, also=None):
    return Bug(Chaos(fault, symptom), source, old, new, also)


def of_share_rules(source, old, new, symptom):
    return Bug(Chaos("kill_several", symptom, loads="rules"), source, old, new)


def of_accident(accident, source, old, new, symptom, *options):
    return Bug(Chaos(accident, symptom, is_accident=True, options=options), source, old, new)


# description: (original code, mutated code)
ISR_BUGS = {
    "an ISR shrink counts before the controller has accepted it": (
        "follower->proposed = members[i];", "follower->proposed = members[i]; follower->in_sync &= members[i];"),
    "an ISR expansion is ignored until the controller has accepted it": (
        "return follower->in_sync || follower->proposed ||", "return follower->in_sync ||"),
    "the high watermark moves below min.insync.replicas": (
        "replication->role != REPLICA_LEADER || isr_is_under_min(replication)", "replication->role != REPLICA_LEADER"),
    "a follower below the epoch start may join the ISR": ("follower->end_offset >= replication->epoch_start &&", ""),
    "a follower below the high watermark may join the ISR": (
        "!follower->in_sync && follower->end_offset >= replication->high_watermark &&", "!follower->in_sync &&"),
    "a new incarnation joins the ISR with the previous one's offset": (
        "follower->proposed_epoch = follower->broker_epoch;", "follower->proposed_epoch = -1;"),
    "old metadata takes back a proposal": (
        "begins || assigned->partition_epoch > replication->partition_epoch", "true"),
    "a follower truncates by the leader's epoch end only": ("return ours->epoch >= 0 && ours->end_offset <", "return false && ours->end_offset <"),
    "a follower truncates by its own end only": (
        "= min_i64(leaders->end_offset, end_offset)", "= end_offset"),
    "a follower's high watermark exceeds its log end": (
        "min_i64(high_watermark, end_offset)", "high_watermark"),
    "a rejection for an old epoch counts as not applied": (
        "case KAFKA_NEW_LEADER_ELECTED: replication->isr_state = ISR_IN_DOUBT;",
        "case KAFKA_NEW_LEADER_ELECTED: for (int32_t i = 0; i < replication->follower_count; i++) replication->followers[i].proposed = false;"
        "replication->isr_state = ISR_COMMITTED;"),
    "responses for another fetch offset are accepted": ("->offset != end_offset)", "->offset != end_offset && false)"),
    "a longer log of the same epoch does not diverge": ("|| log->last.end_offset < fetch->offset", ""),
    "a response to an earlier proposal is accepted": ("||\n        proposal->change != replication->isr_change)", ")"),
    "lagging followers never leave the ISR": ("if (lag)", "if (false)"),
}
# description: (source file, original code, mutated code)
ELIGIBILITY, COMPARISON = "broker/core/partition/leader_eligibility.c", "protocol/replica_log.c"
ABSENCE = "broker/core/partition/absence.c"
ELECTION_BUGS = {
    "the last leader is elected without a comparison": (ELIGIBILITY, "return condition->verdict == VERDICT_WAIT;", "return false;"),
    "an election does not wait for an absent replica": (ELIGIBILITY, "!is_forced && replica_awaited", "false && replica_awaited"),
    "an election waits for every absent replica": (ELIGIBILITY, "&& !reports[i].is_covered", ""),
    "an absence is covered by a log that has lost its end": (ABSENCE, "log, absence->end_offset, absence->last_epoch", "log, 0 * absence->end_offset, -1"),
    "an absence outlasts the broker's return": (ABSENCE, "absent->changed_offset <= absence->metadata_offset", "true"),
    "a replica outside the ISR notes an absence": (ABSENCE, "partition->isr, partition->isr_count", "partition->replicas, partition->replica_count"),
    "an absence is noted at the high watermark": (ABSENCE, ".end_offset = log->end_offset", ".end_offset = log->high_watermark"),
    "an eligible leader replica counts as gone": (ABSENCE, "!replica_is_eligible(partition, absent->id)", "partition != NULL"),
    "an election does not wait for a silent replica": (ELIGIBILITY, "if (has_replica_in_state(partition, reports, REPLICA_SILENT) ||", "if ("),
    "logs are compared by length alone": (COMPARISON, "replica_log_last_epoch(log),", "0,"),
    "logs are compared by epoch alone": (COMPARISON, "replica_log_last_epoch(log), log->end_offset,", "replica_log_last_epoch(log), 0,"),
}
# description: (simulation, source file, original code, mutated code)
BUCKET_BUGS = {
    "a manifest is sent before it is noted": (
        "test_bucket_model", "broker/services/backup/publisher.c",
        "explain_note(publisher, save_publisher_note(publisher, note), error)", "explain_note(publisher, PST_OK, error)"),
    "a first pack has no manifest before it": (
        "test_bucket_model", "broker/services/backup/sweep.c",
        "    if (series != NULL &&\n", "    if (series != NULL && !series->header.is_empty &&\n"),
    "a manifest's sources are not checked": (
        "test_bucket_model", "broker/services/backup/publisher.c",
        "i < publisher->source_count && status == PST_OK", "i < publisher->source_count && status != PST_OK"),
    "a peer's packs begin no series": (
        "test_bucket_model", "broker/services/backup/publisher.c", "publisher->source_count > 1 ||", "false ||"),
    "a truncation begins no series": (
        "test_bucket_model", "broker/services/backup/publisher.c", "log->end_offset >= before->end_offset", "true"),
    "a clone replaces its original's later manifests": (
        "test_bucket_model", "broker/services/backup/manifest_index.c", " && earlier->last->name.id.number <= ancestors->at[i].number", ""),
    "the heads of a cluster and its clone are combined": (
        "test_bucket_model", "broker/services/backup/manifest_index.c", "return manifest_series_is_head(known);", "return false;"),
    "a head expires": (
        "test_bucket_model", "broker/services/backup/sweep.c",
        "series->replaced_ms > sweep->horizon_ms ||", "false ||"),
    "the sweeping broker's period applies": (
        "test_bucket_model", "broker/services/backup/sweep.c", "max_i64(left_ms, index->series[i].header.period_ms)", "max_i64(left_ms, 0)"),
    "a jump of the store's clock counts in full": (
        "test_bucket_model", "broker/services/backup/sweep.c", "left_ms / GAPS_PER_PERIOD", "left_ms"),
    "a clock that was behind replaces all rounds": (
        "test_bucket_model", "broker/services/backup/sweep.c", "!has_period_passed(sweep, series, listed->stored_ms) &&", "false &&"),
    "time stands still in a full store": (
        "test_bucket_model", "broker/services/backup/sweep.c", "(now_us - sweeper->anchor_us) / 1000", "0"),
    "a clone replaces its silent original": (
        "test_bucket_model", "broker/services/backup/publisher.c", "noted_ns != birth_ns) ||", "noted_ns != birth_ns) &&"),
    "a sweep before the first round ignores what the broker has begun from": (
        "test_bucket_model", "broker/services/backup/sweep.c", "sweeper->has_published || count", "true || count"),
    "a lowered period applies to the earlier rounds": (
        "test_bucket_model", "broker/services/backup/sweep.c", "series->header.period_ms - sweep->period_ms", "series->header.period_ms * 0"),
    "a kept manifest expires": (
        "test_bucket_model", "broker/services/backup/sweep.c", "series->is_kept || series->status", "series->status"),
    "a forgotten head returns": (
        "test_bucket_model", "broker/services/backup/sweep.c", "i < ancestors->count; i++", "i < ancestors->count && false; i++"),
    "the sweep ignores its second reading": (
        "test_bucket_model", "broker/services/backup/sweep.c", "count_needs(sweep, true)", "PST_OK"),
    "the sweep ignores its first reading": (
        "test_bucket_model", "broker/services/backup/sweep.c", "series != NULL && !is_series_expired(sweep, series)", "series != NULL && false"),
    "the sweep skips an unreadable manifest": (
        "test_bucket_model", "broker/services/backup/sweep.c",
        "status = count_series(sweep, series);", "status = series->status == PST_OK ? count_series(sweep, series) : PST_OK;"),
    "an upload after the last manifest is swept": (
        "test_bucket_model", "broker/services/backup/sweep.c", "may_still_upload(sweep, series) ?", "may_still_upload(sweep, series) && false ?"),
    "an unknown topic is swept": (
        "test_bucket_model", "broker/services/backup/bucket_needs.c", " && topic_set_has(needs->dropped, topic_id)", ""),
    "an earlier release's objects are swept at once": (
        "test_bucket_model", "broker/services/backup/old_layout.c", "layout->written_ms != 0", "false"),
    "an earlier release's kept copy is swept": (
        "test_bucket_model", "broker/services/backup/old_layout.c", "named.kind == BACKUP_KEEP", "false"),
    "an earlier release's only copy is swept": (
        "test_bucket_model", "broker/services/backup/old_layout.c", "bucket_needs_has_copy(needs, &object->place)", "true"),
    "an earlier release's next report is not awaited": (
        "test_bucket_model", "broker/services/backup/old_layout.c", "< silence_ms", "< 0"),
    "a lost disk's head goes with its records": (
        "test_bucket_model", "broker/services/backup/peer_manifests.c", "manifest_log_saved_end(log) > log->start_offset", "false"),
    "ancestors are never dropped": (
        "test_bucket_model", "broker/services/backup/publisher.c", "size_t i = ancestors->count;", "size_t i = 0;"),
    "a cut includes later appends": (
        "node/test_backup_rounds", "broker/core/log/upload/log_capture.c", "log->cut == cut ?", "false ?"),
    "a cut ignores compaction": (
        "node/test_backup_rounds", "broker/core/log/upload/log_capture.c", "cut != LOG_NO_CUT &&", "false &&"),
    "compaction relies on a marker after the cut": (
        "node/test_backup_rounds", "broker/core/log/compaction/compaction.c", "cleaning_end, log->end_offset", "cleaning_end, round.end"),
    "a series goes on after its base is damaged": (
        "node/test_backup_rounds", "broker/services/backup/publisher.c", "note->checked.id.run == publisher->run", "false"),
    "a start reads every series": (
        "test_bucket_model", "broker/services/backup/publisher.c", "skips_replaced = true", "skips_replaced = false"),
    "a cut ignores a log that has just opened": (
        "node/test_backup_rounds", "broker/services/backup/cut.c", "census.count == round->count", "true"),
    "a cut ignores deleted records": (
        "node/test_backup_rounds", "broker/services/backup/cut.c", "log->capture.offsets.start == offsets->start", "true"),
    "a cut ignores new metadata": (
        "node/test_backup_rounds", "broker/services/backup/cut.c", "return is_current;", "return is_current || true;"),
    "a deposed leader drops its copy": (
        "node/test_backup_rounds", "broker/services/backup/log_entry.c",
        "!needs_copy && earlier->object_count == 0", "earlier->object_count == 0"),
    "a loss keeps no manifest": (
        "node/test_tier_deletion", "broker/services/backup/log_entry.c", "if (id.run == 0)", "if (id.run != 0)"),
    "a deleted topic's folders go although their upload has failed": (
        "node/test_store_faults", "broker/services/backup/deleted_topics.c",
        "i < count && status == PST_OK; i++) release_unsaved_folder(", "i < count; i++) release_unsaved_folder("),
    "a segment leaves before its manifest": (
        "node/test_tier_uploads", "broker/services/tier/remote/catalog.c",
        "end_of_adjoining(entries, offset, true)", "end_of_adjoining(entries, offset, false)"),
    "a clone's object fills a gap": (
        "node/test_tier_uploads", "broker/services/tier/listing.c", "(catalog_named_end(", "(catalog_covered_end("),
}

UNSYNCED_MOVE = "broker/core/log/retention.c", "count > 0 && log_flush(log) == PST_OK", "count > 0"
# description: (source file, original code, mutated code)
HISTORY_BUGS = {
    "a fetch lists no aborted transactions": (
        "broker/core/api/data/fetch.c", "data->aborted_transactions_count = (int32_t)read->aborted_count;", "data->aborted_transactions_count = 0;"),
    "a repeated batch gets another offset": (
        "broker/core/log/append.c", "append->base_offset = duplicate.base_offset;", "append->base_offset = duplicate.last_offset;"),
    "paused cleanup deletes by size": (
        "broker/core/log/retention.c", "!config->cleanup_paused ? config->retention_bytes", "true ? config->retention_bytes"),
    "a tombstone goes in the first compaction": (
        "broker/core/log/compaction/batch_filter.c", "!str_is_null(record->value) || !horizon_passed(filter, info)", "!str_is_null(record->value)"),
    "a synced transaction does not sync its other topics": (
        "broker/core/txn/txn.c", "is_synced = txn_topic_is_synced(shard, items[i].topic);", "is_synced = shard == NULL;"),
    "the relay repeats a sequence number": (
        "broker/services/relay/delivery.c", "batch->base_sequence += delivery->sent_count;", "batch->base_sequence += 0;"),
    "a job gets one attempt too many": (
        "broker/core/share/spans/in_flight.c", "|| span->delivery_count < rules->delivery_count_limit",
        "|| span->delivery_count <= rules->delivery_count_limit"),
    "a new segment's name is not synced": ("broker/core/log/roll.c", "log->dir_dirty = true;", "log->dir_dirty |= false;"),
    "a delayed record goes before its moved copy is synced": UNSYNCED_MOVE,
    "a sync reveals the batches that have arrived during it": (
        "broker/core/log/flusher.c", "log->awaited_end > end ?", "log->awaited_end < 0 ?"),
}
SIMULATION_BUGS = {
    **{"histories: " + name: ("broker/test_histories", *change) for name, change in HISTORY_BUGS.items()},
    **{"bucket: " + name: change for name, change in BUCKET_BUGS.items()},
    **{name: ("test_replication", "broker/core/partition/isr.c", *change) for name, change in ISR_BUGS.items()},
    **{name: ("test_replication", *change) for name, change in ELECTION_BUGS.items()},
    "a flush skips a leader's mapped segment": (
        "test_crash_log", "broker/core/log/flusher.c", "fd >= 0 && log->env.files->fdatasync",
        "fd >= 0 && !log_is_mapped(log) && log->env.files->fdatasync"),
    "a flush skips a follower's mapped segment": (
        "test_crash_follower", "broker/core/log/flusher.c", "fd >= 0 && log->env.files->fdatasync",
        "fd >= 0 && !log_is_mapped(log) && log->env.files->fdatasync"),
    "a mapped window outlives the truncation of its log": (
        "test_crash_follower", "broker/core/log/window.c", "WINDOW_ALLOCATED || window->segment != log_active(log)", "WINDOW_ALLOCATED"),
    "preallocation for writes zeroes the last page of a segment": (
        "test_crash_log", "broker/core/log/window.c", "if (window->kind == WINDOW_ALLOCATED) {",
        "if (window->kind == WINDOW_ALLOCATED) { fallocate(window->segment->fd, 3, tail - tail % 4096, 4096);"),
    "a quiet segment is trimmed at a page boundary": (
        "test_crash_log", "broker/core/log/window.c", "segment_trim_unsynced(segment, size_bytes)", "segment_trim_unsynced(segment, size_bytes & ~4095)"),
}

HAS_FOLLOWERS = "atomic_load(&partition->has_followers)"
FIND_LOSS = "log_manager_loss(replicas->env->logs, topic, partition->index);"
NOTES, FILTER = "broker/core/share/record_notes.c", "bool passes ="
LOSS = r"error 45|were acknowledged|was committed|doubled: |reordered: |invented: "
CLUSTER_BUGS = {
    "Produce reads the role after the append": of_fault(
        "move_leaders_delayed", "broker/core/api/data/produce.c", "&& waits_for_followers(produce);",
        "&& waits_for_followers(produce) && %s;" % HAS_FOLLOWERS, LOSS),
    "a coordinator reads the role after the append": of_fault(
        "move_leaders_delayed", "broker/core/coordinator/slot_log.c", "ack = pending_ack_of(append);",
        "ack = pending_ack_of(append); ack.replicated &= %s;" % HAS_FOLLOWERS, LOSS + "|torn: |transaction is open"),
    "a marker reads the role after the append": of_fault(
        "move_leaders_in_markers", "broker/core/coordinator/marker.c", "*ret_ack = pending_ack_of(&append);",
        "*ret_ack = pending_ack_of(&append); ret_ack->replicated &= %s;" % HAS_FOLLOWERS,
        LOSS + "|aborted: |transaction is open|read_committed returns"),
    "coordinators get a new image late": of_fault(
        "new_topics", "broker/startup.c", "_early(broker->api.metadata, coordinator_image_coming",
        "(broker->api.metadata, coordinator_image_coming", "read_committed returns"),
    "a restart keeps its incarnation": of_fault(
        "outage_old_disk", "broker/core/metadata/quorum_lifecycle.c", "lifecycle->incarnation = uuid_random();",
        "lifecycle->incarnation = (struct uuid){{1, (uint8_t)lifecycle->settings.node_id}};", LOSS,
        ("body->want_shut_down = lifecycle->is_leaving;", "body->want_fence |= lifecycle->is_leaving;")),  # otherwise it could never rejoin
    "a new disk stays empty": of_fault(
        "empty_disk", "broker/core/log/manager/log_loading.c", "(is_absent_dir(manager, directory) && log_manager_is_complete(manager) &&", "(false &&",
        "to be in sync"),
    "a clean shutdown counts although the logs are shorter": of_fault(
        "outage_damaged_after_stop", "broker/core/server/replicas/replica_manager.c", FIND_LOSS, "LOG_LOSS_NONE;", LOSS),
    "a clean shutdown counts although partitions are missing": of_fault(
        "outage_removed_partitions", "broker/core/server/replicas/replica_manager.c", FIND_LOSS,
        FIND_LOSS + " if (loss == LOG_LOSS_FOLDER) loss = LOG_LOSS_NONE;", LOSS),
    "a replica leads although it cannot be opened": of_fault(
        "outage_unreadable_partitions", ELIGIBILITY, "if (condition->is_unopened ||", "if (", "cannot open"),
    "a leader with a full disk stays": of_fault(
        "full_disk", ELIGIBILITY, "if (condition->is_full && must_leave_when_full(", "if (false && must_leave_when_full(", "are full"),
    "a damaged batch is not repaired": of_fault(
        "damaged_batch", "broker/core/partition/partition_verify.c", "log_verify_slice(log, fetch);", "PST_OK;", "the repair of"),
    "accidents: any replica leads": of_accident(
        "stale_replica", ELIGIBILITY, "best->broker_id == broker_id", "broker_id == 3", "missing: "),
    "accidents: an election does not wait for an absent replica": of_accident(
        "power=123 late=3", ELIGIBILITY, "!is_forced && replica_awaited(partition, reports) != NULL", "false", "missing: ", "--not-durable"),
    "accidents: a forced election destroys records": of_accident(
        "forced_stale_replica", "broker/core/log/truncation.c", "status = truncation_save_write(ret);",
        "ret->kind = SET_ASIDE_NOTHING; status = truncation_save_write(ret);", "missing: ", "--not-durable"),
    "accidents: nothing is scrubbed": of_accident(
        "damaged_batch", "broker/core/log/manager/scrub.c", "return min_i64(interval_ms, SCRUB_START_MS);", "return 3600000;",
        "is damaged|not repaired"),
    "share: the filter passes everything": of_share_rules(NOTES, FILTER, FILTER + " true ||", "fails the filter"),
    "share: the filter drops matching records": of_share_rules(NOTES, FILTER, FILTER + " record->offset % 10 != 9 &&", "is no dead letter"),
    "share: records do not expire": of_share_rules(NOTES, "note->expires_ms <= wall_ms", "false", "had expired"),
    "share: records expire early": of_share_rules(NOTES, "note->expires_ms <= wall_ms", "note->expires_ms < INT64_MAX", "without a cause"),
    "share: keys are not ordered": of_share_rules(
        NOTES, "notes->at[notes->count - 1].previous != NO_NOTE", "false", "of its key was finished"),
    "share: a release has no back-off": of_share_rules("broker/core/share/spans/in_flight.c", "return step == 0 ||", "return true ||", "in its back-off"),
    "share: dead letters are dropped": of_share_rules(
        "broker/core/share/dead_letters.c", "internal_produce(&producer, &batch->produce);", "end_dead_letters(mail);", "is no dead letter"),
    "share: a new leader starts again": of_share_rules(
        "broker/core/share/persister.c", "item->start_offset, sorted.at, sorted.count, share->log_end);",
        "0, NULL, 0, share->log_end);", "delivered again"),
    "share: a lookup misses records": of_share_rules(
        "broker/core/log/lookup/lookup.c", "if (record.offset >= lookup->offset &&", "if (record.offset % 5 && record.offset >= lookup->offset &&",
        "the lookup of"),
}

ENDLESS_ABORT = "protocol/aborted_filter.c", "entry->has_ended = true;", "entry->has_ended = false;"
NODE_BUGS = {
    "a streams task moves before its owner has given it up": Bug(
        "tests/unit/broker/core/group/streams/test_streams_records.c", "broker/core/group/streams/streams_group.c",
        "hold_tasks(member, &member->revoking.of[role], role);", ""),
    "a repair from the bucket undoes a compaction": Bug(
        "tests/integration/tier/test_bucket_repairs.py", "broker/core/replication/partition_repair.c", "!log_repair_is_same_state(repair)", "false"),
    "a fetch under another leader epoch counts": Bug(
        "tests/sim/node/test_leader.c", "broker/core/partition/isr.c",
        "if (error != KAFKA_NONE) return error; if (follower == NULL)", "if (follower == NULL)"),
    "an abort never ends for a filtered topic": Bug("tests/integration/relay/test_derived_topics.py", *ENDLESS_ABORT),
    "an abort never ends for a search": Bug("tests/integration/http/test_record_search.py", *ENDLESS_ABORT),
    "a record is delivered before its cancellation is read": Bug(
        "tests/sim/node/test_scheduling.c", "broker/services/relay/delivery.c", "min_i64(now_ms, delivery->cleared_ms)", "now_ms"),
    "an ordered acquisition does not wait for its write": Bug(
        "tests/sim/node/test_queue.c", "broker/core/share/share_request.c",
        "must_write || part->share->group->records.is_ordered", "must_write"),
    "a user worker's batch is acknowledged before its sync": Bug(
        "tests/integration/storage/test_produce_syncs.py", "broker/core/api/data/produce.c",
        "&& pending_ack_must_wait(&wanted)", "&& append->budget != NULL && pending_ack_must_wait(&wanted)"),
}

REPEATS, LOG_SCRIPTS = "tests/integration/storage/test_repeats_during_sync.py", "tests/sim/node/test_log_scripts.c"
RULE_BUGS = {
    "a repeated batch is acknowledged before the sync of the first attempt": Bug(
        REPEATS, "broker/core/log/append.c", "log->hidden_from < append->end_offset", "false"),
    "a repeated batch is acknowledged before the followers have the first attempt": Bug(
        "tests/sim/node/test_repeats.c", "broker/core/partition/partition.c", "wait_for_replicas = partition->env != NULL",
        "wait_for_replicas = partition->env != NULL && appends[i].outcome == APPEND_OK"),
    "a repeated request to a coordinator does not wait for the earlier records": Bug(
        "tests/sim/node/test_shard_writes.c", "broker/core/coordinator/outbox.c", "if (shard->awaited_end == NOTHING_AWAITED)", "if (!shard->wants_sync)"),
    "a repeated request is confirmed by a coordinator whose sync has failed": Bug(
        "tests/sim/node/test_repeats.c", "broker/core/coordinator/slot.c", "offsets.readable_end < offsets.end", "false"),
    "a repeated DeleteRecords succeeds although the start is not stored": Bug(
        LOG_SCRIPTS, "broker/core/log/log_start.c", "must_store && status == PST_OK", "must_store && status == PST_OK && offset > offsets.start"),
    "a flush without a descriptor forgets the folder": Bug(
        "tests/sim/test_crash_roll.c", "broker/core/log/flusher.c", "log->dir_dirty |= sync_dir;", "log->dir_dirty |= false;"),
    "recovery seals a segment without a sync": Bug(
        "tests/sim/test_crash_roll.c", "broker/core/log/recovery.c", "log->env.files->fdatasync(segment->fd) != 0", "false"),
    "the name of a recovered segment is not synced": Bug(
        "tests/sim/test_crash_roll.c", "broker/core/log/recovery.c", "log->dir_dirty |= !scan->opening->clean;", "log->dir_dirty |= false;"),
    "a new segment's name is not synced": Bug(
        "tests/sim/test_crash_log.c", "broker/core/log/roll.c", "log->dir_dirty = true;", "log->dir_dirty |= false;"),
    "a synced append does not wait for the ISR": Bug(
        "tests/sim/node/test_leader.c", "broker/core/partition/partition_acks.c", "else if (ack->replicated &&", "else if (false &&"),
    "a delayed record goes before its moved copy is synced": Bug("tests/integration/relay/test_moved_records.py", *UNSYNCED_MOVE),
    "unfinished jobs expire in the bucket": Bug(
        "tests/integration/groups/test_queue_disks.py", "broker/services/tier/expiry.c", "walk.offset <= kept_from", "kept_from >= 0"),
    "a filtered topic skips the records of a failed append": Bug(
        "tests/sim/node/test_copying.c", "broker/services/relay/copy.c", "problem == NULL && (batch->count", "batch->status == PST_OK && (batch->count"),
    "a receive does not check the login again after waiting": Bug(
        "tests/integration/http/test_http_queue_access.py", "broker/services/queue/api_receive.c",
        "receive->has_waited && !http_admit_again(call)", "false && !http_admit_again(call)"),
    "a log that has grown past a truncation replaces its backup": Bug(
        "tests/sim/node/test_tier_deletion.c", "broker/services/backup/log_entry.c", " && epoch_end >= end", ""),
    "a send that fails still cancels the delayed job": Bug(
        "tests/integration/http/test_queue_jobs.py", "broker/services/queue/api_send.c",
        "step != SEND_MARKS && sent->record->error", "step == SEND_READY_JOBS && sent->record->error"),
    "paused cleanup deletes by size": Bug(
        "tests/unit/broker/core/log/test_retention.c", "broker/core/log/retention.c",
        "config->delete_expired && !config->cleanup_paused", "config->delete_expired"),
    "a broker without a retention takes the shortest of the others": Bug(
        "tests/sim/node/test_kept_limits.c", "broker/core/reconfig/kept_defaults.c", "!is_first && limit <=", "!is_first && limit >="),
    "a purge does not wait for the jobs that are falling due": Bug(
        "tests/sim/node/test_purge.c", "broker/core/api/data/delete_records.c", "if (atomic_exchange(&partition->is_outlet_held, true))", "if (false)"),
    "jobs are forwarded with acks=1": Bug(
        "tests/sim/node/test_queue_forwarding.c", "broker/services/queue/produce_attempt.c", ".acks = -1", ".acks = 1"),
    "a transaction commits although a worker fails during the wait": Bug(
        "tests/integration/library/test_exactly_once.c", "client/consumer/consumer_transaction.c",
        "if (code == PST_ERR_NONE) code = check_pending(producer, consumer, error);", ""),
    "the ACL cache ignores the host": Bug(
        "tests/unit/broker/core/acl/test_acl_authorizer.c", "broker/core/acl/acl_cache.c", "key->principal->host", "key->principal->name"),
    "a produce response is matched without its topic id": Bug(
        "tests/integration/library/test_producer_responses.c", "client/producer/producer_send.c",
        "if (by_id ? !uuid_equal(&queue->topic_state->topic->id, id)", "if (by_id ? id == NULL"),
    "an explicit commit finishes the record at its offset": Bug(
        "tests/integration/library/test_client_progress.c", "client/consumer/consumer_marks.c",
        "commits[i].offset - 1, GENERATION_ANY", "commits[i].offset, GENERATION_ANY"),
}

LIMIT_UNIT, LIMIT_BROKER = "tests/unit/broker/core/log/manager/test_disk_limit.c", "tests/integration/storage/test_disk_limit_rules.py"
LIMIT_CLEANUP = "tests/unit/broker/core/log/manager/test_limit_cleanup.c"
LOG_LIMIT, LIMIT_PLAN = "broker/core/log/log_limit.c", "broker/core/log/manager/limit_plan.c"
LIMIT_WATCH = "broker/core/log/manager/limit_watch.c"
DISK_LIMIT_BUGS = {
    "deletes compacted records": Bug(LIMIT_UNIT, LOG_LIMIT, "if (config->compact)", "if (false)"),
    "deletes records without retention": Bug(LIMIT_UNIT, LOG_LIMIT, "disk_limit_spares(config->retention_ms, config->retention_bytes)", "false"),
    "ignores a pause": Bug(LIMIT_UNIT, LOG_LIMIT, "config->cleanup_paused", "false"),
    "ignores an unconfirmed retention": Bug(LIMIT_UNIT, LIMIT_PLAN, "log_manager_may_retain(plan->manager, entry)", "true"),
    "deletes from a short log": Bug(LIMIT_UNIT, LOG_LIMIT, "log_is_in(log, LOG_SHORT)", "false"),
    "counts on a moving log": Bug(LIMIT_UNIT, LOG_LIMIT, "log_may(log, LOG_REWRITE)", "true"),
    "deletes unfinished jobs": Bug(LIMIT_UNIT, LOG_LIMIT, "log_kept_from(log)", "INT64_MAX"),
    "trusts a floor that is ahead of the follower": Bug(LIMIT_UNIT, LOG_LIMIT, "log->end_offset >= high_watermark", "high_watermark > 0"),
    "trusts an earlier leader's floor": Bug(LIMIT_UNIT, LOG_LIMIT, "log->leader_floor = 0;", ""),
    "deletes dead letters": Bug(LIMIT_BROKER, LOG_LIMIT, "config->limit_exemption == LIMIT_EXEMPTS_DEAD_LETTERS", "false"),
    "deletes an open transaction": Bug(LIMIT_UNIT, LOG_LIMIT, "offsets.last_stable", "INT64_MAX"),
    "does not wait for the backup": Bug(LIMIT_UNIT, LOG_LIMIT, "log_tiered_end(log)", "INT64_MAX"),
    "takes tiered segments in their turn": Bug(LIMIT_UNIT, LIMIT_PLAN, "RANK_TIERED + next->newest_ms", "next->newest_ms + 1"),
    "drops the remote part": Bug(LIMIT_UNIT, "broker/core/log/retention.c", "limit_end <= 0 || log->config.is_tiered", "limit_end <= 0"),
    "deletes from a mirror's copy": Bug(LIMIT_UNIT, LOG_LIMIT, "config->writer != LOG_WRITER_CLIENTS", "false"),
    "deletes although it cannot be met": Bug(LIMIT_UNIT, LIMIT_PLAN, "rank >= 0 && exceeds_limit(plan, plan->spared_bytes)", "false"),
    "does not wait for a compaction": Bug(LIMIT_CLEANUP, LIMIT_PLAN, "plan->awaited_bytes += choice->dirty_bytes", "(void)0"),
    "takes finished jobs in their turn": Bug(LIMIT_CLEANUP, LIMIT_PLAN, "RANK_FINISHED + next->newest_ms", "next->newest_ms + 1"),
    "does not wait for the floors": Bug(LIMIT_CLEANUP, LOG_LIMIT, "now_us < log_dir_limit(log->dir)->floors_due_us", "false"),
    "lets no delayed record move": Bug(LIMIT_CLEANUP, LOG_LIMIT, "log_dir_limit(log->dir)->is_reached", "false"),
    "does not count open segments": Bug(LIMIT_CLEANUP, "broker/core/log/files/trash.c", "bytes += open->segment->size_bytes", "(void)0"),
    "does not count snapshots": Bug(LIMIT_CLEANUP, "broker/core/log/files/segment.c", '".txnindex", ".snapshot", KEY', '".txnindex", KEY'),
    "cuts small tiered segments": Bug(LIMIT_CLEANUP, LIMIT_PLAN, "next->size_bytes < choice->small_bytes", "false"),
    "trusts times from before the clock was set back": Bug(LIMIT_UNIT, LOG_LIMIT, "while (newest_ms > now_ms", "while (newest_ms == INT64_MAX"),
}
# Bugs that only show on a disk whose free space follows from its files.
LIMITED_DISK_BUGS = {
    "does not add up the directories of a disk": (LIMIT_WATCH, "if (!disk->is_shared)", "if (true)"),
    "ignores what another directory must keep": (LIMIT_PLAN, "+= measure_kept_in_dir(plan, i)", "+= 0 * measure_kept_in_dir(plan, i)"),
    "waits for the store without room": (LIMIT_WATCH, "log_dir_spare_bytes(own->dir)", "INT64_MAX"),
    "measures the room only once a second": ("broker/core/log/files/log_dir.c", "log_dir_room_bytes(dir) <= COUNTED_ROOM_BYTES &&", "false &&"),
}
# The simulations must find these bugs too.
LIMIT_HISTORY_BUGS = ["deletes compacted records", "deletes records without retention", "ignores a pause", "deletes unfinished jobs",
                      "deletes dead letters", "deletes an open transaction"]
LIMIT_CRASH_BUGS = [*LIMIT_HISTORY_BUGS, "ignores an unconfirmed retention", "does not wait for the backup", "takes tiered segments in their turn",
                    "drops the remote part", "deletes from a mirror's copy", "does not wait for a compaction", "takes finished jobs in their turn",
                    "does not wait for the floors", "lets no delayed record move", "does not count open segments", "does not count snapshots",
                    "cuts small tiered segments", "trusts times from before the clock was set back"]

JOURNAL_CASES, HISTORIES = "tests/sim/test_crash_journal.c", "tests/sim/broker/test_histories.c"
FLUSHER, TICKET, ROUND, CHECKPOINT, REPLAY, RECOVERY = (
    "broker/core/log/%s.c" % name for name in ("flusher", "ticket", "journal_round", "journal_checkpoint", "files/journal_replay", "recovery"))
ROUND_END, SEGMENT_OPEN = "reveals = reveal_records(log, point->end_offset);", "files->open(segment->path, O_WRONLY, 0);"
# description: (file, original code, mutated code, and perhaps a second change)
JOURNAL_BUGS = {
    "nothing is replayed": (REPLAY, "status = restore_segments(&found, target, ret);", "status = PST_OK;"),
    "a round is not synced": ("broker/core/log/files/journal_file.c", "files->fdatasync(file->fd) == 0", "true"),
    "a checkpoint syncs nothing": (CHECKPOINT, ": log_flush(log);", ": PST_OK;"),
    "a ticket's name is not synced": (FLUSHER, "sync->results[step] = sync_log_folder(log);", "{}"),
    "a round raises the recovery point": (FLUSHER, ROUND_END, ROUND_END + " log->recovery_point = point->end_offset;"),
    "a round acknowledges up to the present end": (FLUSHER, "take_waiters(log, point->end_offset)", "take_waiters(log, log->end_offset)"),
    "a round shows readers the present end": (FLUSHER, ROUND_END, "reveals = reveal_records(log, log->end_offset);"),
    "an old ticket stays": (TICKET, "file_unlink(log->env.files, ticket_path_to(path, log->path, &log->ticket.name));", "PST_OK;"),
    "the replay is not synced": (REPLAY, "syncs && files->fdatasync(fd) != 0", "false"),
    "the names of its files are not synced": (ROUND, "file_sync_dir(log_dir_files(journal->dir), log_dir_path(journal->dir));", "PST_OK;"),
    "a flush takes its shortcut past an old ticket": (FLUSHER, "&& !ticket_is_outdated(log)", ""),
    "the replay ignores the CRC": ("broker/core/log/files/journal_format.c", "load_be32(&header.crc) != crc_of_round(bytes, length)", "false"),
    "a truncation keeps its ticket": (
        "broker/core/log/truncation.c", "status = log_flush_and_revoke(log);", "", ("BUG_ON(ticket_is_below(log, INT64_MAX));", "")),
    "a truncation removes its ticket before the sync": (
        FLUSHER, "status = sync_to_end_locked(log, false, &end);", "status = ticket_revoke(log); status = sync_to_end_locked(log, false, &end);"),
    "a round completes after its ticket has changed": (TICKET, "log->ticket.serial != point->serial", "false"),
    "a closing log leaves the checkpoint before its flush": (
        "broker/core/log/log.c", "status = log_flush_and_revoke(log);", "journal_forget(log); status = log_flush_and_revoke(log);"),
    "a file is reused before its checkpoint ends": (ROUND, "journal->old_state = OLD_FILE_SYNCING;", "journal->old_state = OLD_FILE_SYNCED;"),
    "a file is reused after its checkpoint has failed": (CHECKPOINT, "is_complete ? OLD_FILE_SYNCED : OLD_FILE_UNSYNCED", "OLD_FILE_SYNCED"),
    "the replay stops at a bad round": ("broker/core/log/files/journal_format.c", "if (length > 0) {", "if (length == 0) break; else {"),
    "the replay creates a file": (
        REPLAY, SEGMENT_OPEN, "files->open(segment->path, O_WRONLY | O_CREAT, 0644);", ("access(ret->path, F_OK) != 0 && errno == ENOENT", "false")),
    "the replay cuts a segment": (
        REPLAY, "if (status == PST_OK && syncs", "files->ftruncate(fd, segment->ranges[segment->count - 1].position + "
        "(off_t)segment->ranges[segment->count - 1].bytes.length); if (status == PST_OK && syncs"),
    "the hole of a bad round passes for a torn page": (RECOVERY, "&& !opening->has_damaged_journal", ""),
}
JOURNAL_HISTORY_BUGS = ["nothing is replayed", "a round is not synced", "a round raises the recovery point", "a truncation keeps its ticket"]
FOLLOWING_CASES, FETCHER = "tests/unit/broker/core/partition/test_following.c", "broker/core/replication/fetcher.c"
OVERLAP_BUGS = {
    "the high watermark passes the leader's durable end": Bug(
        FOLLOWING_CASES, "broker/core/partition/partition_leading.c", "log_offsets(log).readable_end,", "log_offsets(log).end,"),
    "the end of the leader's sync commits nothing": Bug(
        FOLLOWING_CASES, "broker/core/partition/partition.c", "partition_advance_high_watermark(partition); /* the followers", "{} /*"),
    "an append wakes no follower before its sync": Bug(
        FOLLOWING_CASES, "broker/core/partition/partition.c", "else if (has_hidden &&", "else if (false &&"),
    "a follower fetches before its round ends": Bug(
        "tests/sim/test_fetcher.c", FETCHER, "if (!sync_wait_start(&fetcher->syncs))",
        "if (!sync_wait_start(&fetcher->syncs) || sync_wait_give_up(&fetcher->syncs))", ("follows && ret->is_syncing", "false")),
    "a follower fetches although its sync hangs": Bug("tests/sim/test_fetcher.c", FETCHER, "follows && ret->is_syncing", "false"),
    "a follower's position hides its sync": Bug(
        FOLLOWING_CASES, "broker/core/partition/partition_following.c", "offsets.readable_end < offsets.end", "false"),
    "the backup reads past the readable end": Bug(
        LOG_SCRIPTS, "broker/core/log/upload/log_capture.c", "return log_offsets(log).high_watermark;", "return log_offsets(log).end;"),
    "a second unclean election hides the first": Bug(
        FOLLOWING_CASES, "broker/core/partition/replica_history.c", "history->earlier_unclean_epoch <= last_epoch &&", ""),
}
# The model has its own code around isr.c, so these show that its judge notices the same mistakes.
MODEL_OVERLAP_BUGS = {
    "the high watermark passes the leader's durable end": (
        "isr_advance_high_watermark(&broker->replication, &broker->env, readable_end(broker),",
        "isr_advance_high_watermark(&broker->replication, &broker->env, broker->log.end_offset,"),
    "a follower fetches before its round ends": ("if (readable_end(broker) < broker->log.end_offset)", "if (false)"),
}
CREATION_BUGS = {
    "a replica's folder is not synced": ("broker/core/log/manager/log_loading.c", ".syncs_folders = manager->env.replicated", ".syncs_folders = false"),
    "the first record's segment is not synced": (FLUSHER, "sync->results[step] = sync_segments(log, sync->end, false);", "{}"),
    "the first record's folder is not synced": (FLUSHER, "sync->results[step] = sync_log_folder(log);", "{}"),
}
START_BUGS = {
    "the batch is not finished": ("broker/core/log/manager/log_loading.c",
                                  "status = sync_batch_finish(", "status = true ? PST_OK : sync_batch_finish("),
    "a failed sync is ignored": ("broker/core/log/manager/log_loading.c", 'log_dir_fail(home->dir, "syncing the recovered partitions failed");', "{}"),
    "the epochs are renamed before their sync": ("broker/core/log/files/sync_batch.c", "batch->later.rename = note_file_change;", ""),
    "the epochs are not saved": (FLUSHER, "status = raise_recovery_point(log, log->end_offset);",
                                 "status = PST_OK, log->recovery_point = log->end_offset;"),
}
UNSYNCED_SIGNS = RECOVERY, "return log_flush_messages(&scan->log->config) == 1 &&", "return false &&"
BUGS = {
    **{"rule: overlap: " + name: bug for name, bug in OVERLAP_BUGS.items()},
    **{"sim: overlap: " + name: Bug("tests/sim/test_replication.c", "tests/sim/model_broker.c", *change) for name, change in MODEL_OVERLAP_BUGS.items()},
    **{"sim: creation: " + name: Bug("tests/sim/test_crash_creation.c", *change) for name, change in CREATION_BUGS.items()},
    **{"sim: start: " + name: Bug("tests/sim/test_crash_start.c", *change) for name, change in START_BUGS.items()},
    **{"sim: journal: " + name: Bug(JOURNAL_CASES, *change) for name, change in JOURNAL_BUGS.items()},
    **{"sim: histories: journal: " + name: Bug(HISTORIES, *JOURNAL_BUGS[name]) for name in JOURNAL_HISTORY_BUGS},
    "sim: histories: journal: recovery reports a torn page as a loss": Bug(HISTORIES, *UNSYNCED_SIGNS),
    "rule: journal: recovery reports a torn page as a loss": Bug("tests/unit/broker/core/log/test_lost_end.c", *UNSYNCED_SIGNS),
    **{"sim: the disk limit " + name: DISK_LIMIT_BUGS[name]._replace(test="tests/sim/test_crash_limit.c") for name in LIMIT_CRASH_BUGS},
    **{"sim: the disk limit " + name: Bug("tests/sim/test_limited_disk.c", *bug) for name, bug in LIMITED_DISK_BUGS.items()},
    **{"sim: histories: the disk limit " + name: DISK_LIMIT_BUGS[name]._replace(test="tests/sim/broker/test_histories.c") for name in LIMIT_HISTORY_BUGS},
    **{"rule: the disk limit " + name: bug for name, bug in DISK_LIMIT_BUGS.items()},
    **{"node: " + name: bug for name, bug in NODE_BUGS.items()},
    **{"rule: " + name: bug for name, bug in RULE_BUGS.items()},
    **{"sim: " + name: Bug("tests/sim/%s.c" % test, *change) for name, (test, *change) in SIMULATION_BUGS.items()},
    **{"cluster: " + name: bug for name, bug in CLUSTER_BUGS.items()},
}
