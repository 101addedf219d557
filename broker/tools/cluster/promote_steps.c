#include "broker/tools/cluster/promote_steps.h"

#include "broker/core/metadata/export.h"
#include "client/cli/core/node_files.h"
#include "client/cli/core/print.h"

#define LINES_BYTES_MAX 65536u

void promote_steps_print_word(const char *text)
{
    bool is_plain =
        text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./:,@")] == '\0';

    fputs(is_plain ? " " : " \"", stdout);
    cli_print_escaped(stdout, str_of(text), is_plain ? "" : "\"$`\\");
    fputs(is_plain ? "" : "\"", stdout);
}

/* Prints the lines indented, and empties the buffer. */
static void print_step_lines(struct buf *lines)
{
    struct str rest = buf_view(lines), line;

    while (str_next_part(&rest, '\n', &line) && line.length > 0)
        cli_printf(stdout, "     %.*s\n", STR_FORMAT(line));
    buf_reset(lines);
}

static void print_plain_steps(const struct promote_steps *steps, struct buf *lines)
{
    puts("1. Copy this node's settings file to the other nodes, and add these lines to the end of every copy "
         "and the original:");
    node_list_put_shared_settings(&steps->nodes, steps->cluster_id, lines);
    print_step_lines(lines);
    for (unsigned i = 0; i < steps->nodes.count; i++) {
        printf("   Then add on %s%s:\n", steps->nodes.at[i].host, i == 0 ? ", which is this node" : "");
        node_list_put_own_settings(&steps->nodes, i, "PLAINTEXT", lines);
        print_step_lines(lines);
    }
    puts("   These listeners have no authentication, so keep them on a trusted network.\n"
         "2. Start penstockd on all nodes, the others with an empty data directory.  Each needs the package "
         "penstock-controller.");
}

static void print_secured_steps(const struct promote_steps *steps, struct buf *lines)
{
    const char *certs = steps->certs != NULL ? steps->certs : "CERTS";
    char name[NODE_FILES_NAME_BYTES];

    for (unsigned i = 0; i < steps->nodes.count; i++) {
        buf_printf(lines, "%s%d@", i == 0 ? "" : ",", steps->nodes.at[i].id);
        node_list_put_address(&steps->nodes.at[i], 0, lines);
    }
    buf_put_u8(lines, 0);
    printf("1. Write a certificate and a settings file for each node, with the CA of penstock certs%s:\n"
           "     penstock certs",
           steps->certs != NULL ? "" : " in CERTS");
    promote_steps_print_word(certs);
    printf(" --nodes");
    promote_steps_print_word(lines->status == PST_OK ? (const char *)lines->at : "");
    printf(" --cluster-id");
    promote_steps_print_word(steps->cluster_id);
    for (struct str rest = str_of(steps->settings_files != NULL ? steps->settings_files : ""), path;
         str_next_part(&rest, '\n', &path) && path.length > 0;) {
        char word[PATH_MAX];

        snprintf(word, sizeof word, "%.*s", STR_FORMAT(path));
        printf(" --settings");
        promote_steps_print_word(word);
    }
    if (steps->settings_files == NULL)
        printf("\n   Add --settings FILE with the file that this node ran with, or the nodes get only the "
               "settings of broker.properties.");
    puts("\n   If this node ran with --set, add those settings to the nodes' files."
         "\n   With certificates from another source, follow \"Secure a cluster with your own CA\" in "
         "controller.md instead.\n"
         "2. Copy ca.pem and each node's two files to the same directory on that node.  Start all nodes with "
         "their file, the\n"
         "   others with an empty data directory.  Each needs the package penstock-controller.");
    for (unsigned i = 0; i < steps->nodes.count; i++) {
        buf_reset(lines);
        buf_printf(lines, "%s/%s.properties%c", certs, node_files_name(&steps->nodes.at[i], name), 0);
        printf("     penstockd -c");
        promote_steps_print_word(lines->status == PST_OK ? (const char *)lines->at : "");
        printf("    # on %s\n", steps->nodes.at[i].host);
    }
}

/* Since Kafka 4.4, formatting writes a snapshot at offset 0, which a controller prefers to BOOTSTRAP_FILE. */
static void print_external_steps(const struct promote_steps *steps, struct buf *lines)
{
    printf("1. Give each controller (Kafka 4.0 or later) a node.id that no broker has, an empty LOG_DIR as "
           "log.dirs, and\n"
           "   controller.quorum.voters with all of them.  Copy " BOOTSTRAP_FILE
           " to each controller's machine, and run there:\n"
           "     kafka-storage.sh format --cluster-id");
    promote_steps_print_word(steps->cluster_id);
    puts(" --config controller.properties\n"
         "     rm -f LOG_DIR/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint    # Kafka 4.4 "
         "would start from it\n"
         "     cp " BOOTSTRAP_FILE " LOG_DIR/\n"
         "     kafka-server-start.sh controller.properties\n"
         "2. Copy this broker's settings file to two more machines, and add these lines to the end of every "
         "copy and the original:");
    buf_printf(lines, "process.roles=broker\ncontroller.quorum.bootstrap.servers=%s\n" NODE_LIST_REPLICATION,
               steps->controllers);
    print_step_lines(lines);
    puts("   Give the new brokers their own node.id and an empty data directory, and give every broker "
         "listeners that the\n"
         "   others can reach.  Then start all three.");
    if (steps->is_secured)
        puts("   The nodes must also authenticate to each other; see \"Secure a cluster with your own CA\" "
             "in controller.md.");
}

void promote_steps_print(const struct promote_steps *steps)
{
    struct buf lines;

    buf_init(&lines, LINES_BYTES_MAX);
    puts("\nThen:");
    if (steps->controllers != NULL)
        print_external_steps(steps, &lines);
    else if (steps->is_secured)
        print_secured_steps(steps, &lines);
    else
        print_plain_steps(steps, &lines);
    buf_free(&lines);
    printf("3. When penstock cluster status shows all brokers, %sgive every topic three replicas:\n"
           "     penstock cluster upgrade --execute\n"
           "     penstock partitions replicate --all -r 3 --execute\n"
           "     penstock partitions rebalance --execute\n"
           "     penstock cluster defaults min.insync.replicas=2 --execute\n",
           steps->is_secured ? "add a super user's -F FILE to these commands, which " : "");
    for (unsigned i = 0; i < PROMOTE_OWN_MINIMUM_COUNT; i++)
        if (steps->has_topic[i])
            printf("     penstock configs set -t %s min.insync.replicas=2\n", promote_own_minimum_topics[i]);
}
