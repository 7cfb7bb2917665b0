/* ottla cluster compare: the options and the output. The work is in client/compare/. */
#include "client/compare/compare.h"

#include <stdio.h>

#include "base/java/regex.h"
#include "base/mem.h"
#include "cli/admin.h"
#include "cli/client_config.h"
#include "cli/input.h"
#include "cli/login.h"
#include "cli/manage/cluster.h"
#include "cli/output.h"
#include "cli/pattern_option.h"
#include "cli/outside.h"
#include "cli/terminal.h"
#include "client/security.h"

enum { WAIT_SECONDS = 15, SENTENCE_MAX = 8 << 10 };

/* ---- the second cluster ---- */

/* It takes nothing from the first cluster's options or variables, so no password goes to the wrong one. */
struct second_cluster {
    const char *bootstrap;
    struct client_config *config;
    struct client_security *security;
};

static const struct second_login with_login = {.option = "with-login",
                                               .file_option = "with-login-file",
                                               .variable = "OTTLA_WITH_PASSWORD",
                                               .cluster = "the other cluster"};

static int add_short_forms(struct cli *c, struct second_cluster *cluster) {
    const char *authority = cli_get(c, "with-ca"), *user = cli_get(c, "with-login");
    if (authority) {
        client_config_set(cluster->config, "ssl.truststore.type", "PEM", false);
        client_config_set(cluster->config, "ssl.truststore.location", authority, false);
        if (!client_config_get(cluster->config, "security.protocol"))
            client_config_set(cluster->config, "security.protocol", user ? "SASL_SSL" : "SSL", false);
    }
    if (!user)
        return cli_has(c, "with-login-file") ? cli_wrong_usage("--with-login-file needs --with-login") : 0;

    char password[INPUT_SECRET_MAX];
    int status = login_read_second_password(c, &with_login, password);
    if (!status)
        status = login_add_password(cluster->config, cluster->bootstrap, "with-login", user, password);
    explicit_bzero(password, sizeof password);
    return status;
}

static int check_address(const char *bootstrap) {
    struct client *client = NULL;
    int err = client_create(&(struct client_options){.bootstrap = bootstrap, .client_id = "ottla-compare"},
                            &client);
    int status = err ? cli_wrong_usage("--with: %s", client_why(client)) : 0;
    client_destroy(client);
    return status;
}

/* Call second_cluster_free in any case. */
static int second_cluster_read(struct cli *c, struct second_cluster *cluster) {
    const char *path = cli_get(c, "with-config");
    *cluster = (struct second_cluster){cli_get(c, "with"), xcalloc(1, sizeof *cluster->config)};
    int status = path ? client_config_read_file(cluster->config, "--with-config", path) : 0;
    if (status) return status;

    if (!cluster->bootstrap) cluster->bootstrap = client_config_get(cluster->config, "bootstrap.servers");
    if (!cluster->bootstrap) return cli_wrong_usage("specify the other cluster: --with HOST:PORT");
    status = check_address(cluster->bootstrap);
    if (!status) status = add_short_forms(c, cluster);
    if (status) return status;

    struct strbuf error;
    strbuf_init(&error, SENTENCE_MAX);
    if (client_security_read(&cluster->security, client_config_get, cluster->config, cli_outside(), &error))
        status = cli_wrong_usage("the cluster of --with: %s", strbuf_str(&error));
    strbuf_free(&error);
    return status;
}

static void second_cluster_free(struct second_cluster *cluster) {
    client_security_free(cluster->security);
    client_config_free(cluster->config);
}

/* ---- output ---- */

static void warn(void *progress, const char *line) {
    progress_end(progress);
    fprint_escaped(stderr, "ottla: warning: %s\n", line);
}

static void show_progress(void *progress, const char *step, double fraction) {
    if (progress_due(progress)) progress_show(progress, "%s: %.0f %%", step, 100 * fraction);
}

static bool is_equal(const struct compare_report *report) {
    return !report->differences.n && !report->unchecked.n;
}

static void add_findings(struct json *j, const char *key, const struct compare_findings *findings,
                         bool with_values) {
    json_open_member(j, key, '[');
    for (int i = 0; i < findings->n; i++) {
        const struct compare_finding *finding = &findings->at[i];
        json_open(j, '{');
        json_text(j, "part", compare_part_name(finding->subject.part));
        json_text(j, "topic", finding->subject.topic);
        json_int_or_nil(j, "partition", finding->subject.partition);
        json_text(j, "name", finding->subject.name);
        if (with_values) {
            json_text(j, "a", finding->values[COMPARE_A]);
            json_text(j, "b", finding->values[COMPARE_B]);
        }
        json_text(j, "message", finding->message);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void print_json(const struct compare_options *options, const struct compare_report *report) {
    struct json j;
    json_init(&j);
    json_open(&j, '{');
    json_bool(&j, "equal", is_equal(report));
    for (int side = 0; side < COMPARE_SIDES; side++) {
        json_open_member(&j, side == COMPARE_A ? "a" : "b", '{');
        json_text(&j, "address", options->clusters[side].bootstrap);
        json_text(&j, "cluster_id", report->cluster_ids[side]);
        json_close(&j, '}');
    }
    add_findings(&j, "differences", &report->differences, true);
    add_findings(&j, "unchecked", &report->unchecked, false);

    json_open_member(&j, "found_equal", '{');
    for (int part = 0; part < COMPARE_PARTS; part++)
        json_int_or_nil(&j, compare_part_name(part), report->parts & 1u << part ? report->equal[part] : -1);
    json_close(&j, '}');
    json_int(&j, "lag", report->lag);
    json_close(&j, '}');
    json_print(&j);
}

static void print_findings(const char *heading, const struct compare_findings *findings) {
    if (findings->n) printf("\n%s:\n", heading);

    for (int i = 0; i < findings->n; i++) {
        const struct compare_subject *subject = &findings->at[i].subject;
        printf("  %-9s ", compare_part_name(subject->part));
        if (subject->topic) print_escaped("%s", subject->topic);
        if (subject->partition >= 0) printf(":%d", subject->partition);
        if (subject->name) print_escaped("%s%s", subject->topic ? ", " : "", subject->name);
        print_escaped("%s%s\n", subject->topic || subject->name ? ": " : "", findings->at[i].message);
    }
}

static void print_totals(const struct compare_report *report) {
    static const char *const nouns[COMPARE_PARTS] = {
        [COMPARE_TOPICS] = "topic",
        [COMPARE_SETTINGS] = "setting",
        [COMPARE_RECORDS] = "record",
        [COMPARE_GROUPS] = "group offset",
        [COMPARE_SCHEMAS] = "schema item",
        [COMPARE_ACLS] = "ACL",
        [COMPARE_USERS] = "user",
        [COMPARE_QUOTAS] = "quota",
        [COMPARE_SERVICES] = "service item",
    };
    char count[COUNT_TEXT];
    const char *before = "\nEqual: ";
    for (int part = 0; part < COMPARE_PARTS; part++) {
        if (!(report->parts & 1u << part)) continue;
        printf("%s%s", before, format_count(count, report->equal[part], nouns[part]));
        before = ", ";
    }

    before = ".\nLeft out: ";
    for (int part = 0; part < COMPARE_PARTS; part++) {
        if (report->parts & 1u << part) continue;
        printf("%s%s", before, compare_part_name(part));
        before = ", ";
    }
    puts(".");
    if (report->lag)
        printf("A link had yet to copy the newest %s.\n", format_count(count, report->lag, "offset"));
}

static void print_text(const struct compare_options *options, const struct compare_report *report) {
    for (int side = 0; side < COMPARE_SIDES; side++)
        print_escaped("%s: %s (cluster %s)\n", side == COMPARE_A ? "A" : "B",
                      options->clusters[side].bootstrap, report->cluster_ids[side]);

    print_findings("Different", &report->differences);
    print_findings("Could not be read", &report->unchecked);
    print_totals(report);
    if (is_equal(report)) puts("No difference was found.");
}

static int print_report(const struct cli *c, const struct compare_options *options,
                        const struct compare_report *report) {
    if (c->json)
        print_json(options, report);
    else
        print_text(options, report);
    if (is_equal(report)) return CLI_DONE;

    char count[COUNT_TEXT];
    fflush(stdout);
    if (report->differences.n)
        return cli_fail("found %s", format_count(count, report->differences.n, "difference"));
    return cli_fail("the clusters may differ: %s could not be read",
                    format_count(count, report->unchecked.n, "item"));
}

/* ---- the command ---- */

static int read_options(struct cli *c, struct compare_options *options) {
    const char *value;
    for (int at = 0; (value = cli_next(c, "without", &at));)
        for (int part = 0; part < COMPARE_PARTS; part++)
            if (!strcmp(value, compare_part_name(part))) options->without |= 1u << part;

    options->wait_ms = 1000 * cli_number(c, "wait", 0, INT32_MAX, WAIT_SECONDS);
    if (c->failed || !options->topics) return c->failed;

    struct regex *regex;
    char why[REGEX_WHY] = "it is too long";
    if (regex_compile(options->topics, strlen(options->topics), &regex, why))
        return cli_wrong_usage("--topics: '%s' is not a regular expression: %s", options->topics, why);
    regex_free(regex);
    return 0;
}

static int run_comparison(const struct cli *c, struct compare_options options) {
    struct progress progress;
    progress_init(&progress);
    options.warn = warn;
    options.show_progress = show_progress;
    options.ctx = &progress;

    struct compare_report report;
    char error[COMPARE_ERROR_MAX];
    bool has_report = compare_clusters(&options, &report, error);
    progress_end(&progress);

    int status = has_report ? print_report(c, &options, &report) : cli_fail("%s", error);
    compare_report_free(&report);
    return status;
}

int cluster_compare(struct cli *c) {
    char *topics = cli_pattern(c, "topics");
    struct compare_options options = {.topics = topics};
    struct second_cluster second = {0};
    struct admin admin = {0};
    int status = read_options(c, &options);
    if (!status) status = second_cluster_read(c, &second);
    if (!status) status = admin_begin(c, &admin);

    if (!status) {
        struct client_options *a = &options.clusters[COMPARE_A], *b = &options.clusters[COMPARE_B];
        *a = *b = *client_options_of(admin.client);
        b->bootstrap = second.bootstrap;
        b->security = second.security;
        status = run_comparison(c, options);
    }

    admin_end(&admin);
    second_cluster_free(&second);
    free(topics);
    return status;
}

const struct cli_option cluster_compare_options[] = {
    {0, "with", "HOST:PORT", "the other cluster's address (default: from --with-config)"},
    {0, "topics", "REGEX",
     "only the topics whose whole name matches, with their groups' offsets and their ACLs"},
    {0, "without", "PART", "skip this kind of data; may be repeated",
     "settings records groups schemas acls users quotas services"},
    {0, "wait", "SECONDS", "how long to wait for a running link that comes no closer (default: 15)"},
    {0, "with-config", "FILE", "client settings for the other cluster, such as its TLS and login", NULL,
     HINT_FILE},
    {0, "with-ca", "FILE", "use TLS for the other cluster, and trust the CA in this PEM file", NULL,
     HINT_FILE},
    {0, "with-login", "USER", "log in there as this user, with $OTTLA_WITH_PASSWORD or a prompt"},
    {0, "with-login-file", "FILE", "read that password from the first line of this file", NULL, HINT_FILE},
    {0},
};
