/* kafka-client-metrics: org.apache.kafka.tools.ClientMetricsCommand. */
#include <stdio.h>

#include "base/io/clock.h"
#include "base/random.h"
#include "base/uuid.h"
#include "cli/kafka_tools/configs.h"
#include "cli/kafka_tools/dispatch.h"
#include "cli/terminal.h"

enum { CALL_MS = 30000 };

/* Joins the values of an option, which may be repeated or contain commas, into one list; NULL: not given. */
static const char *joined(struct tool_run *r, const char *option) {
    const char *all = NULL, *text;
    for (int at = 0; (text = tool_next(r, option, &at));)
        all = all ? arena_printf(&r->admin.arena, "%s,%s", all, text) : text;
    return all;
}

/* Sets a configuration, or removes it if the value is empty. */
static void change(struct changes *c, const char *name, const char *value) {
    if (!value) return;
    if (!*value) {
        c->removed[c->removed_n++] = name;
        return;
    }
    c->names[c->n] = name;
    c->values[c->n++] = value;
}

static bool alter(struct tool_run *r, struct changes *c) {
    const char *name = tool_get(r, "name");
    char id[UUID_TEXT];
    struct random random;
    random_seed(&random, clock_entropy());
    struct uuid made = uuid_random(&random);
    if (tool_has(r, "generate-name")) name = uuid_format(&made, id);
    change(c, "interval.ms", tool_get(r, "interval"));
    change(c, "metrics", joined(r, "metrics"));
    change(c, "match", joined(r, "match"));
    if (!configs_alter(r, CONFIG_CLIENT_METRICS, name, c)) return false;
    printf("Altered client metrics config for %s.\n", name);
    return true;
}

static bool describe_subscription(struct tool_run *r, struct kstr name,
                                  struct describe_configs_response_describe_configs_result *d) {
    struct describe_configs_response a;
    if (!configs_ask(r, CONFIG_CLIENT_METRICS, name, &a)) return false;
    *d = a.results[0];
    return true;
}

static bool remove_one(struct tool_run *r, struct changes *c) {
    const char *name = tool_get(r, "name");
    struct describe_configs_response_describe_configs_result d;
    if (!describe_subscription(r, kstr_of(name), &d)) return false;
    for (int32_t i = 0; i < d.configs_n && i < CONFIGS_MAX; i++)
        c->removed[c->removed_n++] = admin_cstr(&r->admin, d.configs[i].name);
    if (!configs_alter(r, CONFIG_CLIENT_METRICS, name, c)) return false;
    printf("Deleted client metrics config for %s.\n", name);
    return true;
}

static bool describe_one(struct tool_run *r, struct kstr name) {
    struct describe_configs_response_describe_configs_result d;
    print_escaped("Client metrics configs for %.*s are:\n", name.len, name.s);
    if (!describe_subscription(r, name, &d)) return false;

    tool_sort_by(r, d.configs, d.configs_n, name, 0);
    for (int32_t i = 0; i < d.configs_n; i++) {
        struct kstr key = d.configs[i].name, value = d.configs[i].value;
        if (value.len < 0) value = KSTR("null");
        print_escaped("  %.*s=%.*s\n", key.len, key.s, value.len, value.s);
    }
    return true;
}

static bool describe(struct tool_run *r) {
    const char *name = tool_get(r, "name");
    struct kstr *names;
    int32_t n;
    bool any = false;
    if (!configs_names(r, CONFIG_CLIENT_METRICS, &names, &n)) return false;
    for (int32_t i = 0; i < n; i++) {
        if (name && !kstr_is(names[i], name)) continue;
        any = true;
        if (!describe_one(r, names[i])) return false;
    }
    if (name && !any)
        printf("The client metric resource %s doesn't exist and doesn't have dynamic config.\n", name);
    return true;
}

static bool list(struct tool_run *r) {
    struct kstr *names;
    int32_t n;
    if (!configs_names(r, CONFIG_CLIENT_METRICS, &names, &n)) return false;
    for (int32_t i = 0; i < n; i++) print_escaped("%.*s\n", names[i].len, names[i].s);
    if (!n) putchar('\n');
    return true;
}

/* ---- the tool ---- */

static bool check(struct tool_run *r) {
    const char *interval = tool_get(r, "interval");
    int64_t v;
    if (tool_count(r, "alter delete describe list") != 1)
        return tool_usage(
            r, "Command must include exactly one action: --alter, --delete, --describe or --list.");
    if (!tool_has(r, "bootstrap-server")) return tool_fail(r, "--bootstrap-server must be specified.");
    if (!tool_excludes(r, "delete", "generate-name interval match metrics") ||
        !tool_excludes(r, "describe", "generate-name interval match metrics") ||
        !tool_excludes(r, "list", "name generate-name interval match metrics"))
        return false;
    if (tool_has(r, "alter") && tool_has(r, "name") == tool_has(r, "generate-name"))
        return tool_fail(r, "One of --name or --generate-name must be specified with --alter.");
    if (tool_has(r, "alter") && interval && *interval && cli_parse_number(interval, INT32_MIN, INT32_MAX, &v))
        return tool_fail(r, "Invalid interval value. Enter an integer, or leave empty to reset.");
    return !tool_has(r, "delete") || tool_has(r, "name") ||
           tool_fail(r, "A client metrics resource name must be specified with --delete.");
}

static bool act(struct tool_run *r) {
    struct changes *c = tool_array(r, 1, sizeof *c);
    if (tool_has(r, "alter")) return alter(r, c);
    if (tool_has(r, "delete")) return remove_one(r, c);
    return tool_has(r, "describe") ? describe(r) : list(r);
}

static bool run(struct tool_run *r) {
    if (!check(r)) return false;
    return (tool_connect(r, tool_get(r, "bootstrap-server"), CALL_MS) && act(r)) ||
           tool_complain(r, "Error while executing client metrics command : ");
}

static const struct tool_option options[] = {
    TOOL_CONNECTION,
    {"alter", TOOL_FLAG, NULL, "set what a subscription asks for"},
    {"delete", TOOL_FLAG, NULL, "remove a subscription"},
    {"describe", TOOL_FLAG, NULL, "show subscriptions"},
    {"list", TOOL_FLAG, NULL, "list the subscriptions"},
    {"name", TOOL_TEXT, "name", "the subscription"},
    {"generate-name", TOOL_FLAG, NULL, "a new one, named by a UUID"},
    {"interval", TOOL_TEXT, "ms", "how often clients push; empty: the default"},
    {"match", TOOL_TEXT, "k=v,...",
     "which clients: client_id, client_instance_id, client_software_name, client_software_version, "
     "client_source_address, client_source_port"},
    {"metrics", TOOL_TEXT, "a,b", "prefixes of names of metrics"},
    {0},
};
static const struct tool tool = {"kafka-client-metrics",
                                 "This tool helps to manipulate and describe client metrics configurations.",
                                 options};

int kafka_client_metrics_main(int argc, char **argv) { return tool_main(&tool, argc, argv, run); }
