/* The findings of penstock recover, and the commands that it recommends. */
#include "broker/tools/recover/recover.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"

#include <stdarg.h>

static const char *const outcome_names[RECOVER_OUTCOME_COUNT] = {
    [RECOVER_NOTE] = "note",         [RECOVER_REPAIRED] = "repaired",
    [RECOVER_GIVEN_UP] = "given-up", [RECOVER_REPAIRABLE] = "repairable",
    [RECOVER_DAMAGED] = "damaged",   [RECOVER_BLOCKED] = "blocked",
};

void recover_report(struct recover *recover, enum recover_outcome outcome, const char *name,
                    const struct log_gap *gap, const char *format, ...)
{
    char text[3 * PATH_MAX];
    va_list arguments;
    struct buf *json;

    recover->counts[outcome]++;
    if (recover->cli.quiet && outcome == RECOVER_NOTE)
        return;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    cli_progress_end(&recover->progress);
    if (recover->cli.json) {
        json = json_line_begin();
        json_put_text(json, "partition", str_of(name));
        if (gap != NULL) {
            json_put_number(json, "firstOffset", gap->first);
            json_put_number(json, "lastOffset", gap->end - 1);
        }
        json_put_text(json, "outcome", str_of(outcome_names[outcome]));
        json_put_text(json, "text", str_of(text));
        json_line_end(stdout);
    } else {
        cli_printf(stdout, "%s: %s\n", name, text);
    }
    fflush(stdout); /* a run that is interrupted has still said what it gave up */
}

bool recover_check(struct recover *recover, enum pst_status status, const char *name)
{
    if (status == PST_OK)
        return true;
    cli_progress_end(&recover->progress);
    cli_error(&recover->cli, "%s: %s; %s, and run the command again", name, pst_status_text(status),
              status == PST_NOSPACE   ? "make room for a copy"
              : status == PST_DENIED  ? "give the owner of the data directory access to all files"
              : status == PST_INVALID ? "repair or give up the partition's other damage"
                                      : "check the disk");
    recover->has_failed = true;
    return false;
}

unsigned recover_problem_count(const struct recover *recover)
{
    return recover->counts[RECOVER_REPAIRABLE] + recover->counts[RECOVER_DAMAGED] +
           recover->counts[RECOVER_BLOCKED];
}

static void print_shell_word(const char *word)
{
    putchar(' ');
    cli_print_escaped(stdout, str_of(word), " !\"#$&'()*;<>?[\\]^`{|}~");
}

static void print_store_flags(const struct store_flags *store)
{
    const char *const flags[][2] = {{"--head", store->heads},
                                    {"--endpoint", store->settings.endpoint},
                                    {"--region", store->settings.region},
                                    {"--ca-file", store->settings.ca_file}};

    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++) {
        if (flags[i][1] == NULL)
            continue;
        print_shell_word(flags[i][0]);
        print_shell_word(flags[i][1]);
    }
    if (store->settings.asks_instance_metadata)
        print_shell_word("--instance-metadata");
}

static void print_remedy(const struct recover *recover, const char *purpose, const char *flags,
                         bool with_backups)
{
    printf("%s:\n  `penstock recover%s%s", purpose, flags, recover->lacks_metadata ? " --new-metadata" : "");
    for (unsigned i = 0; with_backups && i < recover->backup_path_count; i++) {
        fputs(" --from", stdout);
        print_shell_word(recover->backup_paths[i]);
    }
    if (with_backups)
        print_store_flags(&recover->store);
    for (int i = 0; i < recover->cli.argc; i++)
        print_shell_word(recover->cli.argv[i]);
    puts("`");
}

/* A bucket supplies metadata only through a restore. */
static void print_backup_remedy(const struct recover *recover)
{
    const char *purpose =
        "To repair from a file backup or a bucket's URL, which keeps everything that is intact";

    if (recover->lacks_metadata && recover->backup_path_count == 0) {
        puts("If your backup is in a bucket, first download it into a new directory:\n"
             "  penstock restore --download URL BACKUP");
        purpose = "To repair from that directory or a file backup, which keeps everything that is intact";
    }
    print_remedy(recover, recover->backup_path_count > 0 ? "To try another backup" : purpose,
                 " --from BACKUP", false);
}

void recover_print_remedies(const struct recover *recover)
{
    bool has_backup = recover->backup_path_count > 0;
    bool has_damage = recover->counts[RECOVER_DAMAGED] > 0;
    unsigned count = recover_problem_count(recover);

    if (recover->cli.json || recover->cli.quiet || (count == 0 && recover->has_failed))
        return;
    if (count == 0 && recover->has_emptied_folders) {
        puts("\nIf the folders without a segment file never had records, you can start the broker.");
        return;
    }
    if (count == 0 && recover->has_gaps) {
        puts("\nThe files are intact, so you can start the broker.");
        print_remedy(recover, "If a file backup or a bucket has records from a gap, this brings them back",
                     " --from BACKUP", false);
        return;
    }
    if (count == 0) {
        puts(recover->execute ? "Nothing is left to repair. You can start the broker."
                              : "Nothing needs a repair. You can start the broker.");
        return;
    }
    printf("\n%u %s.%s\n", count, count == 1 ? "problem remains" : "problems remain",
           recover->execute ? "" : " Nothing was changed.");
    if (has_damage && recover->is_member)
        puts("If another replica has the records, start the broker. It then copies them, and loses nothing.");
    if (has_damage)
        print_backup_remedy(recover);
    if (recover->counts[RECOVER_REPAIRABLE] > 0 && (has_backup || !has_damage))
        print_remedy(recover, "To make the repairs that lose nothing", has_backup ? "" : " --accept-loss",
                     true);
    if (has_damage)
        print_remedy(recover,
                     "To give up what the lines above call missing, damaged or lost, and keep the rest",
                     " --accept-loss", true);
}
