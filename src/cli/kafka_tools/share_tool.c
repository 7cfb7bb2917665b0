#include "cli/kafka_tools/share_tool.h"

#include "kafka/config/properties.h"

enum { CALL_MS = 60000 };

const char *share_tool_group(struct tool_run *r, const char *property, const char *standard) {
    const char *given[3] = {tool_get(r, "group"), property, NULL}, *path = tool_get(r, "command-config"),
               *group = NULL;
    struct properties p = {0};
    if (!path && !(path = tool_get(r, "consumer-config"))) path = tool_get(r, "consumer.config");
    if (path) {
        if (!tool_properties(r, path, &p)) return NULL;
        const char *text = properties_get(&p, "group.id");
        if (text) given[2] = arena_strndup(&r->admin.arena, text, strlen(text));
    }
    properties_free(&p);
    for (int i = 0; i < 3; i++) {
        if (group && given[i] && strcmp(group, given[i]) != 0) {
            tool_usage(
                r, "The group ids provided in different places do not match. Detected group ids: '%s', '%s'",
                group, given[i]);
            return NULL;
        }
        if (given[i]) group = given[i];
    }
    return group ? group : standard;
}

bool share_tool_open(struct tool_run *r, struct share_consumer *c, const char *group) {
    if (!tool_connect_with(r, tool_get(r, "bootstrap-server"), tool_get(r, "command-config"), CALL_MS))
        return false;
    share_open(c, r->admin.client, group, tool_get(r, "topic"));
    return true;
}
