#include "cli/manage/period.h"

#include "cli/time_options.h"

int period_read(struct cli *c, int64_t *from_ms, int64_t *to_ms) {
    *from_ms = cli_time_from_1970(c, "since", 0);
    *to_ms = cli_time_from_1970(c, "until", INT64_MAX);
    if (c->failed) return c->failed;
    return *from_ms <= *to_ms ? 0 : cli_wrong_usage("--since is later than --until");
}
