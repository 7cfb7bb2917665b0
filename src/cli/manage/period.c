#include "cli/manage/period.h"

#include "base/io/clock.h"
#include "base/io/date.h"

static int read_time(const struct cli *c, const char *option, int64_t *ms) {
    const char *text = cli_get(c, option);
    if (text && date_parse(text, clock_wall_ms(), ms))
        return cli_wrong_usage("--%s %s: write a time such as 2h, 2026-01-31 or 2026-01-31T12:00:00Z", option,
                               text);

    if (*ms < 0) *ms = 0;
    return 0;
}

int period_read(const struct cli *c, int64_t *from_ms, int64_t *to_ms) {
    *from_ms = 0;
    *to_ms = INT64_MAX;
    if (read_time(c, "since", from_ms) || read_time(c, "until", to_ms)) return CLI_USAGE;
    return *from_ms <= *to_ms ? 0 : cli_wrong_usage("--since is later than --until");
}
