#include "cli/kafka_tools/verifiable.h"

#include <stdio.h>

#include "base/io/clock.h"

void verifiable_begin(struct json *j, const char *name) {
    json_init(j);
    json_open(j, '{');
    json_int(j, "timestamp", clock_wall_ms());
    json_text(j, "name", name);
}

void verifiable_end(struct json *j) {
    json_close(j, '}');
    json_print(j);
    fflush(stdout);
}

void verifiable_event(const char *name) {
    struct json j;
    verifiable_begin(&j, name);
    verifiable_end(&j);
}

void verifiable_place(struct json *j, struct kstr topic, int32_t partition) {
    json_open(j, '{');
    json_str(j, "topic", topic);
    json_int(j, "partition", partition);
}

bool verifiable_old(struct tool_run *r, const char *old) {
    if (!tool_has(r, old)) return true;
    if (tool_has(r, "command-config"))
        return tool_usage(r, "Options --%s and --command-config are mutually exclusive.", old);
    printf("Option --%s has been deprecated and will be removed in a future version. Use --command-config "
           "instead.\n",
           old);
    return true;
}
