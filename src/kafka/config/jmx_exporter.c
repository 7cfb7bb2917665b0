#include "kafka/config/jmx_exporter.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/arena.h"
#include "base/log.h"
#include "base/secret.h"
#include "kafka/config/jvm_options.h"
#include "kafka/config/outside.h"
#include "kafka/config/text.h"

struct arguments {
    const char *host; /* an IPv6 address keeps its brackets */
    int64_t port;
    const char *file;
};

/* The jar is often renamed, or has the name only in its folder. */
static bool is_exporter(struct arena *a, const struct jvm_agent *agent) {
    const char *option = text_lower(a, agent->option);
    return !strncmp(option, "-javaagent:", 11) && strstr(option, "jmx") &&
           (strstr(option, "prometheus") || strstr(option, "exporter"));
}

/* text: PORT:FILE */
static bool parse_port_and_file(struct arena *a, const char *text, struct arguments *out) {
    size_t digits = strspn(text, "0123456789");
    if (text[digits] != ':' || !text[digits + 1]) return false;

    out->file = text + digits + 1;
    return text_integer(text_copy_n(a, text, digits), 1, 65535, &out->port);
}

/* Source: the exporter's class Arguments. */
static bool parse_arguments(struct arena *a, const char *text, struct arguments *out) {
    const char *colon = strchr(text + (*text == '[' ? strcspn(text, "]") : 0), ':');
    if (colon && colon > text && parse_port_and_file(a, colon + 1, out)) {
        out->host = text_copy_n(a, text, (size_t)(colon - text));
        return true;
    }

    out->host = "0.0.0.0";
    return parse_port_and_file(a, text, out);
}

/* TLS and logins are in the section httpServer. This is no parser of YAML, so any mention of that section
 * counts, except in a line that is a comment. Returns why the port must stay closed, or NULL. */
static const char *check_rules_file(const struct config_outside *outside, const char *path) {
    char *text, *rest;
    size_t n;
    if (outside->read(path, &text, &n)) return "cannot be read, and may ask for TLS or a login";

    bool has_section = false;
    for (char *line = strtok_r(text, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest))
        has_section |= line[strspn(line, " \t")] != '#' && strstr(line, "httpServer");
    explicit_bzero(text, n);
    free(text);
    return has_section ? "has a section httpServer, and ottla has no TLS or login for metrics" : NULL;
}

static bool has_port(struct arena *a, const char *listeners, int64_t wanted) {
    struct config_list list = text_entries(a, listeners);
    const char *host;
    int32_t port;
    for (int32_t i = 0; i < list.n; i++)
        if (text_host_port(a, list.items[i], &host, &port) && port == wanted) return true;
    return false;
}

/* Returns why ottla does not stand in for the agent, or NULL. */
static const char *stand_in(const struct config_outside *outside, struct arena *a,
                            const struct jvm_agent *agent, const char *own_listeners,
                            struct jmx_exporter *chosen) {
    struct arguments arguments;
    if (!is_exporter(a, agent)) return "ottla has no JVM, and stands in only for Prometheus' JMX exporter";
    if (!own_listeners) return "only a node opens that port; scrape /metrics on this process's listeners";
    if (!parse_arguments(a, agent->arguments, &arguments)) return "expected JAR=[HOST:]PORT:FILE";
    if (*chosen->listener) return "ottla stands in for one JMX exporter only";
    if (has_port(a, own_listeners, arguments.port))
        return text_format(a, "port %d is one of ottla's own listeners", (int)arguments.port);

    const char *why = check_rules_file(outside, arguments.file);
    if (why) return text_format(a, "port %d stays closed: %s %s", (int)arguments.port, arguments.file, why);

    snprintf(chosen->listener, sizeof chosen->listener, "HTTP://%s:%d", arguments.host, (int)arguments.port);
    return NULL;
}

struct jmx_exporter jmx_exporter_choose(const struct config_outside *outside, const char *own_listeners) {
    struct jmx_exporter chosen = {""};
    struct arena a;
    secret_arena_init(&a);

    /* An agent's arguments stay out of the log: they may have a password. */
    for (const struct jvm_agent *agent = jvm_options_read(outside, &a).agents; agent; agent = agent->next) {
        const char *why = stand_in(outside, &a, agent, own_listeners, &chosen);
        if (why) LOG_WARN("config", "%s in %s is ignored: %s", agent->option, agent->source, why);
    }
    secret_arena_free(&a);
    return chosen;
}
