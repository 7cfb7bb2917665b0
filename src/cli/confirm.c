#include "cli/confirm.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/terminal.h"
#include "kafka/security/own_names.h"

bool confirm_can_ask(void) { return isatty(STDIN_FILENO) && isatty(STDERR_FILENO); }

int confirm_ask(void) {
    char answer[16] = "";
    fputs("Continue? [y/N] ", stderr);
    if (fgets(answer, sizeof answer, stdin)) answer[strcspn(answer, " \r\n")] = 0;
    return !strcasecmp(answer, "y") || !strcasecmp(answer, "yes") ? 0 : cli_fail("nothing was changed");
}

int confirm_warning(const struct cli *c, const char *warning) {
    fprint_escaped(stderr, "warning: %s\n", warning);
    bool changes_nothing = cli_has(c, "validate-only");
    return changes_nothing || cli_has(c, "force") || !confirm_can_ask() ? 0 : confirm_ask();
}

int confirm_action(const struct cli *c, const char *format, ...) {
    if (cli_has(c, "force") || !confirm_can_ask()) return 0;

    va_list args;
    va_start(args, format);
    fputs("warning: ", stderr);
    vfprint_escaped(stderr, format, args);
    fputs("\n", stderr);
    va_end(args);
    return confirm_ask();
}

int confirm_internal_topic(const struct cli *c, const char *topic, const char *action) {
    int32_t len = (int32_t)strlen(topic);
    const char *holds = internal_topic_holds(topic, len);
    if (!holds || cli_has(c, "force") || cli_has(c, "validate-only")) return 0;

    if (confirm_can_ask()) {
        fprint_escaped(stderr, "warning: %s is an internal topic that holds %s; %s can lose that data\n",
                       topic, holds, action);
        return confirm_ask();
    }
    return cli_fail("%s is an internal topic that holds %s; %s can lose that data, so it needs --force",
                    topic, holds, action);
}

int confirm_records(const struct cli *c, const char *topic) {
    int32_t len = (int32_t)strlen(topic);
    if (!topic_is_guarded(topic, len) || cli_has(c, "force")) return 0;

    fprint_escaped(stderr,
                   "warning: %s is an internal topic that holds %s; new records can overwrite that data\n",
                   topic, internal_topic_holds(topic, len));
    return confirm_can_ask() ? confirm_ask() : 0;
}
