#include "broker/tools/backup/bucket_report.h"
#include "broker/tools/undelete/topic_import.h"
#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "common/os/output.h"

/* Only the producers know in which of the old partitions a new record belongs. */
static void explain_stranded_keys(const struct topic_import *import)
{
    char old_id[UUID_TEXT_LENGTH + 1], new_id[UUID_TEXT_LENGTH + 1];
    const char *name = import->name, *file = import->sources->flags.file;
    const char *flag = file != NULL ? "-c " : "", *bucket = file != NULL ? file : import->cli->argv[0];

    uuid_format(&import->sources->topic->id, old_id);
    uuid_format(&import->live.id, new_id);
    cli_error(import->cli,
              "the compacted topic %s had %d partitions, and the new one has %d, so a merge would leave "
              "values where no tombstone reaches them. Stop its producers, and send the new records again "
              "with their partitioner (-X partitioner=NAME):",
              name, import->sources->topic->partition_count, import->live.partition_count);
    cli_printf(stderr, "  penstock topics delete %s\n", name);
    cli_printf(stderr, "  penstock undelete --id %s --as %s-newer %s%s %s\n", new_id, name, flag, bucket,
               name);
    cli_printf(stderr, "  penstock undelete %s %s --as %s %s%s %s\n",
               import->sources->flags.at != NULL ? "--at" : "--id",
               import->sources->flags.at != NULL ? import->sources->flags.at : old_id, name, flag, bucket,
               import->sources->topic->name);
    cli_printf(stderr, "  penstock consume %s-newer -o beginning -e -J | penstock produce -J -t %s -p any\n",
               name, name);
    cli_printf(stderr, "  # Then delete %s-newer, and erase it from the bucket: it is a second copy.\n",
               name);
}

bool plan_report_refusal(const struct topic_import *import)
{
    char needed[UNITS_TEXT_BYTES], usable[UNITS_TEXT_BYTES];
    enum plan_step step = import->plan.step;
    const struct cli *cli = import->cli;

    if (step == REFUSE_TAKEN_NAME)
        cli_error(cli, "the topic %s exists; choose another name with --as", import->name);
    else if (step == REFUSE_REPEATING)
        cli_error(cli,
                  "the topic %s exists with %s, which would repeat records; delete that %s, or choose "
                  "another name with --as",
                  import->name, import->plan.repeating,
                  import->live.own[TOPIC_QUEUE] != NULL ? "queue" : "setting");
    else if (step == REFUSE_STRANDED_KEYS)
        explain_stranded_keys(import);
    else if (step == REFUSE_NEW_RECORDS)
        cli_error(
            cli,
            "the topic %s exists, and has new records; the safe way is another name, with --as. The "
            "experimental --merge puts "
            "them after the old ones, and --merge --dry-run shows what each group would then repeat or skip",
            import->name);
    else if (step == REFUSE_FILTERED)
        cli_error(cli,
                  "the filtered topic %s would get all records a second time; delete that topic or its "
                  "penstock.copy.of, or choose another name with --as",
                  import->facts.filtered_topic);
    else if (step == REFUSE_NO_SPACE)
        cli_error(cli,
                  "%s needs %s, and the disks have %s of free space; make room, or wait until the deleted "
                  "topic's files are gone",
                  import_is_of_queue(import) ? "the queue" : import->name,
                  units_format_size(import->plan.disk_bytes, needed),
                  units_format_size(import->facts.free_bytes, usable));
    return step < REFUSE_TAKEN_NAME;
}

void plan_report_steps(const struct topic_import *import)
{
    static const char *const texts[][2] = {
        [STEP_CREATE] = {"create", "would be created and filled"},
        [STEP_FILL] = {"fill", "is empty, and would be filled"},
        [STEP_REPLACE] = {"replace", "is empty, and would be created again with fewer partitions"},
        [STEP_MERGE] = {"merge", "would be saved, deleted and filled with both topics; --as is safer"},
        [STEP_CONTINUE] = {"continue", "would get what an earlier attempt has not sent"},
        [STEP_NOTHING] = {"nothing", "is already back"}};

    if (import->cli->json) {
        struct buf *json = bucket_report_line("plan");

        json_put_text(json, "topic", str_of(import->name));
        json_put_text(json, "step", str_of(texts[import->plan.step][0]));
        json_line_end(stdout);
        return;
    }
    cli_printf(stdout, "%s %s\n", import->name, texts[import->plan.step][1]);
    for (enum config_id id = 0; id < CONFIG_COUNT; id++) {
        const struct planned_setting *setting = &import->plan.settings[id];

        if (setting->value != NULL || setting->is_deferred)
            cli_printf(stdout, "  with %s=%s\n", config_rows[id].name,
                       setting->is_deferred ? import->facts.old[id] : setting->value);
    }
}

void plan_report_lost_settings(const struct topic_import *import)
{
    for (enum config_id id = 0; id < CONFIG_COUNT; id++)
        if (import->plan.settings[id].is_lost)
            cli_error(import->cli,
                      "warning: the new topic %s loses its setting %s=%s, which the deleted one did not "
                      "have; if you need it, run penstock configs set afterwards",
                      import->name, config_rows[id].name, import->live.own[id]);
}

static void print_withheld_setting(const struct topic_import *import, enum config_id id)
{
    const char *name = config_rows[id].name, *old = import->facts.old[id],
               *value = import->plan.settings[id].value;

    if (import->cli->json) {
        struct buf *json = bucket_report_line("withheld");

        json_put_text(json, "name", str_of(name));
        json_put_text(json, "value", str_of(old));
        if (import_is_of_queue(import))
            json_put_text(json, "topic", str_of(import->name));
        json_line_end(stdout);
        return;
    }
    printf("%s %s %s, %s. To put it back:\n", name, import->cli->dry_run ? "would be" : "is",
           value != NULL ? value : "left out",
           value != NULL ? "so that no old record expires yet" : "because it would repeat records");
    cli_printf(stdout, "  penstock configs %s -t %s %s%s", old != NULL ? "set" : "delete", import->name, name,
               old != NULL ? "=" : "");
    if (old != NULL)
        cli_print_shell_word(old, stdout);
    putchar('\n');
}

/* The broker accepts a local retention or a maximum lag only once the limit that it is tied to is back. */
void plan_report_withheld_settings(const struct topic_import *import)
{
    for (int is_tied = 0; is_tied <= 1; is_tied++)
        for (enum config_id id = 0; id < CONFIG_COUNT; id++)
            if (import->plan.settings[id].is_withheld &&
                is_tied == (id == TOPIC_LOCAL_RETENTION_BYTES || id == TOPIC_LOCAL_RETENTION_MS ||
                            id == TOPIC_MAX_COMPACTION_LAG_MS))
                print_withheld_setting(import, id);
    output_flush();
}
