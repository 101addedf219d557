#include "client/cli/core/watch.h"

#include "client/cli/core/json_line.h"
#include "client/cli/core/print.h"
#include "common/os/clock.h"
#include "common/os/when.h"

#include <stdlib.h>
#include <unistd.h>

#define WATCH_PAUSE_S 2
#define CLEAR_SCREEN  "\033[H\033[2J"

/* The verb would wait for half a minute, while old figures stand on the screen. */
static bool does_broker_respond(const struct cli *cli)
{
    const struct pst_api_versions *versions = NULL;
    struct pst_error error;

    if (pst_api_versions(cli->client, -1, cli_connect_ms(cli), &versions, &error) != 0) {
        cli_error(cli, "no broker responds; trying again (%s)", error.text);
        return false;
    }
    pst_result_free(versions);
    return true;
}

/* Both streams hold a round back until it is complete. So the screen is not empty while the brokers are
 * asked, and clearing it erases no error. */
int cli_watch_verb(struct cli *cli, void *arg)
{
    static char output[1 << 18], errors[1 << 14];
    bool redraws =
        !cli->json && cli_terminal_width(stdout) > 0 && !str_equal_text(str_of(getenv("TERM")), "dumb");

    setvbuf(stdout, output, _IOFBF, sizeof output);
    setvbuf(stderr, errors, _IOFBF, sizeof errors);
    for (bool is_first = true;; is_first = false) {
        int64_t now_ms = clock_wall_ms(&real_clock);
        char when[WHEN_TEXT_BYTES];
        int code = CLI_FAILED;

        json_lines_stamp(now_ms);
        if (!cli->json)
            printf("%s%s\n", redraws ? CLEAR_SCREEN : is_first ? "" : "\n", when_format(now_ms, "", when));
        if (cli->client == NULL || does_broker_respond(cli))
            code = cli_run_verb(cli, arg);
        if (fflush(stdout) != 0)
            return CLI_FAILED;
        fflush(stderr);
        if (is_first && code != CLI_OK)
            return code;
        sleep(WATCH_PAUSE_S);
    }
}
