#include "cli/pattern_option.h"

#include <stdlib.h>

#include "base/mem.h"
#include "cli/command.h"

char *cli_pattern(const struct cli *c, const char *option) {
    char *pattern = NULL;
    const char *value;
    for (int at = 0; (value = cli_next(c, option, &at));) {
        char *joined = pattern ? xasprintf("%s|%s", pattern, value) : xstrdup(value);
        free(pattern);
        pattern = joined;
    }
    return pattern;
}
