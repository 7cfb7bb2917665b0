/* ottla client-metrics list|describe|set|delete: which metrics clients push (KIP-714). Kafka keeps a
 * subscription as a configuration; these commands give its keys names of their own. */
#include <stdio.h>

#include "api/incremental_alter_configs.h"
#include "api/list_config_resources.h"
#include "cli/admin.h"
#include "cli/cli.h"
#include "cli/manage/config.h"
#include "cli/output.h"
#include "cli/terminal.h"
#include "cli/names.h"

enum { KEYS = 3 };

static const struct {
    const char *key, *option;
} keys[KEYS] = {{"interval.ms", "interval"}, {"match", "match"}, {"metrics", "metrics"}};

/* The names of all subscriptions. */
static int ask_names(struct admin *a, struct kstr **names, int *n) {
    struct list_config_resources_response r;
    int status = admin_done(a, config_try_list(a, CONFIG_CLIENT_METRICS, &r));
    if (!status && r.error_code) status = admin_refused("client-metrics list", r.error_code, KSTR_NULL);
    if (status) return status;
    *names = arena_calloc(&a->arena, (size_t)r.config_resources_n + 1, sizeof **names);
    if (!*names) return cli_fail("too many subscriptions");
    for (*n = 0; *n < r.config_resources_n; ++*n) (*names)[*n] = r.config_resources[*n].resource_name;
    return 0;
}

static int client_metrics_list(struct cli *c, struct admin *a) {
    struct kstr *names;
    int n = 0;
    int status = ask_names(a, &names, &n);
    if (!status && c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '[');
        for (int i = 0; i < n; i++) json_str(&j, NULL, names[i]);
        json_close(&j, ']');
        json_print(&j);
    }
    for (int i = 0; i < n && !status && !c->json; i++) print_escaped("%.*s\n", names[i].len, names[i].s);
    return status;
}

static struct kstr value_of(const struct describe_configs_response_describe_configs_result *r,
                            const char *key) {
    for (int32_t i = 0; i < r->configs_n; i++)
        if (kstr_is(r->configs[i].name, key)) return r->configs[i].value;
    return KSTR_NULL;
}

static void show(const struct cli *c, const struct describe_configs_response *r) {
    static const char *const headings[] = {"subscription", "-interval.ms", "match", "metrics"};

    struct listing l;
    listing_init(&l, headings, KEYS + 1);
    for (int32_t i = 0; i < r->results_n; i++) {
        listing_begin_row(&l);
        listing_str(&l, "subscription", r->results[i].resource_name);
        for (int k = 0; k < KEYS; k++) listing_str(&l, keys[k].key, value_of(&r->results[i], keys[k].key));
    }
    listing_print(&l, c->json);
}

static int client_metrics_describe(struct cli *c, struct admin *a) {
    struct kstr *names = NULL;
    struct describe_configs_response r = {0};
    int n = 0, status = 0;
    if (c->args_n) {
        names = arena_calloc(&a->arena, (size_t)c->args_n, sizeof *names);
        if (!names) return cli_fail("too many names");
        for (; n < c->args_n; n++) names[n] = kstr_of(c->args[n]);
    } else {
        status = ask_names(a, &names, &n);
    }
    if (!status && n) status = config_ask(a, CONFIG_CLIENT_METRICS, names, n, false, &r);
    for (int32_t i = 0; i < r.results_n && !status; i++)
        if (r.results[i].error_code)
            status =
                admin_refused("client-metrics describe", r.results[i].error_code, r.results[i].error_message);
    if (!status) show(c, &r);
    for (int i = 0; i < c->args_n && !status; i++) cli_name_note(a, NAME_SUBSCRIPTION, c->args[i]);
    return status;
}

/* A broker accepts the deletion of any name. *is_missing is false if it refuses to list its subscriptions. */
static int ask_if_missing(struct admin *a, const char *name, bool *is_missing) {
    struct list_config_resources_response r;
    int err = config_try_list(a, CONFIG_CLIENT_METRICS, &r);

    *is_missing = !err && !r.error_code;
    for (int32_t i = 0; *is_missing && i < r.config_resources_n; i++)
        if (kstr_is(r.config_resources[i].resource_name, name)) *is_missing = false;

    bool is_old_broker = err == OE_UNSUPPORTED || err == OE_INVALID; /* it lacks the API, or its types */
    return is_old_broker ? 0 : admin_done(a, err);
}

static int change(struct cli *c, bool remove) {
    struct admin a;
    config_change v[KEYS];
    config_resource resource = {CONFIG_CLIENT_METRICS, kstr_of(c->args[0]), v};

    char interval[24];
    snprintf(interval, sizeof interval, "%lld", (long long)cli_number(c, "interval", 0, INT32_MAX, 0));
    if (c->failed) return c->failed;

    for (int i = 0; i < KEYS; i++) {
        const char *value = remove ? NULL : cli_get(c, keys[i].option);
        if (value && !strcmp(keys[i].option, "interval")) value = interval;
        if (remove || value)
            v[resource.configs_n++] =
                (config_change){kstr_of(keys[i].key), remove ? CONFIG_DELETE : CONFIG_SET, kstr_of(value)};
    }
    if (!resource.configs_n) return cli_wrong_usage("one of --metrics, --interval and --match");

    struct incremental_alter_configs_request q = {.resources = &resource, .resources_n = 1};
    struct incremental_alter_configs_response r = {0};
    int status = admin_connect(c, &a);
    const char *doubt = NULL;
    if (!status) doubt = (remove ? cli_name_doubt : cli_name_doubt_new)(&a, NAME_SUBSCRIPTION, c->args[0]);

    bool is_missing = false;
    if (!status && remove && !c->json) status = ask_if_missing(&a, c->args[0], &is_missing);
    if (!status) status = admin_ask(&a, API_INCREMENTAL_ALTER_CONFIGS, &q, &r);
    if (!status && r.responses_n && r.responses[0].error_code)
        status = admin_refused(c->args[0], r.responses[0].error_code, r.responses[0].error_message);

    if (!status) cli_note(doubt);
    const char *done = remove ? "deleted" : "set";
    if (!status && !c->json) printf("subscription %s %s\n", c->args[0], is_missing ? "does not exist" : done);
    if (!status && c->json) {
        struct json j;
        json_init(&j);
        json_open(&j, '{');
        json_text(&j, "subscription", c->args[0]);
        json_bool(&j, remove ? "deleted" : "changed", true);
        json_close(&j, '}');
        json_print(&j);
    }
    admin_end(&a);
    return status;
}

static int client_metrics_set(struct cli *c) { return change(c, false); }
static int client_metrics_delete(struct cli *c) { return change(c, true); }

/* ---- tables ---- */

static const struct cli_option set_options[] = {
    {'m', "metrics", "PREFIXES", "names or prefixes of metrics, separated by commas; * for all"},
    {'i', "interval", "MS", "how often clients push, in milliseconds: 100 to 3600000"},
    {0, "match", "NAME=REGEX,...", "selects the clients; every condition must match"},
    {0},
};
static const char *const details =
    "Clients match by client_instance_id, client_id, client_software_name, client_software_version,\n"
    "client_source_address and client_source_port.";
static const struct cli_example examples[] = {
    {"ottla client-metrics set slow -m org.apache.kafka.consumer. -i 10000 --match client_id=app-.*",
     "collect the consumer metrics of matching clients every ten seconds"},
    {"ottla client-metrics list", "the names of all subscriptions"},
    {"ottla client-metrics describe slow", "its metrics, interval and clients"},
    {"ottla client-metrics delete slow", "clients stop pushing these metrics"},
    {0},
};
static const struct cli_command commands[] = {
    {"list", "", "list the subscriptions", admin_run, NULL, NULL, examples, NULL, CLI_CLIENT | CLI_JSON,
     .with_admin = client_metrics_list},
    {"describe", "[NAME...]", "show subscriptions", admin_run, NULL, NULL, examples, NULL,
     CLI_CLIENT | CLI_JSON, .most = -1, .with_admin = client_metrics_describe},
    {"set", "NAME", "create or change a subscription", client_metrics_set, NULL, set_options, examples,
     details, CLI_CLIENT | CLI_JSON, .least = 1, .most = 1},
    {"delete", "NAME", "delete a subscription", client_metrics_delete, NULL, NULL, examples, NULL,
     CLI_CLIENT | CLI_JSON, .least = 1, .most = 1},
    {0},
};
const struct cli_command cli_client_metrics_command = {
    "client-metrics", .summary = "choose which metrics clients push", .commands = commands};
