/* `ottla doctor --upgrade`: reads a cluster's ACLs, links and connectors with requests that earlier versions
 * know too. What cannot be read becomes a finding, so that silence always means "checked". */
#include <stdio.h>

#include "base/err.h"
#include "cli/connector/connect_api.h"
#include "cli/manage/findings.h"
#include "cli/output.h"
#include "cli/upgrade/checks.h"
#include "cli/upgrade/upgrade.h"
#include "client/admin/access/acls.h"
#include "client/admin/links.h"
#include "kafka/wire/kerr.h"

#define ADVICE_RIGHTS "try again, as a user with Describe on the cluster"

static void add_unchecked(struct upgrade_report *report, const char *what, const char *why,
                          const char *advice) {
    const char *text = arena_printf(&report->arena, "the %s could not be checked: %s", what, why);
    vec_push(&report->findings, (struct finding){HEALTH_ADVICE, text ?: what, advice, .advice = advice,
                                                 .cause = FINDING_UNKNOWN, .node = -1});
}

/* Each of the three returns how many items it has added, or -1 if it could not read them. */

static int32_t read_rules(struct upgrade_report *report, struct admin *admin) {
    struct acl_rule *rules = NULL;
    int32_t count = 0;
    int16_t code = acl_try(admin, &ACL_EVERY_RULE, &rules, &count);
    report->cluster_lacks_authorizer = code == KERR_SECURITY_DISABLED;
    if (report->cluster_lacks_authorizer) return 0;
    if (code) {
        add_unchecked(report, "ACLs", admin_code_text(code), ADVICE_RIGHTS);
        return -1;
    }

    const struct enforcement *brokers = &report->brokers;
    if (brokers->current < 0 && brokers->older < 0 && brokers->kafka < 0)
        add_unchecked(report, "brokers' versions", "no broker answers", "try again");

    report->authorizer = authorizer_of(NULL, false, rules, count);
    for (int32_t i = 0; i < count; i++) {
        char text[ACL_TEXT];
        const char *name =
            arena_printf(&report->arena, "%s%s", rules[i].permission == ACL_DENY ? "--deny " : "",
                         acl_text(&rules[i], text));
        vec_push(&report->items, (struct upgrade_item){UPGRADE_RULE, name ?: "", .rule = &rules[i]});
    }
    return count;
}

static int32_t read_links(struct upgrade_report *report, struct admin *admin) {
    struct describe_links_response response;
    int err = links_ask(admin, NULL, false, &response);
    if (err == OE_UNSUPPORTED) return 0; /* a cluster with such a broker cannot have links */
    if (err || response.error_code) {
        const char *why = err ? client_why(admin->client) : admin_code_text(response.error_code);
        add_unchecked(report, "links", why, ADVICE_RIGHTS);
        return -1;
    }

    for (int32_t i = 0; i < response.links_n; i++) {
        const struct describe_links_response_link *link = &response.links[i];
        vec_push(&report->items,
                 (struct upgrade_item){UPGRADE_LINK, admin_cstr(admin, link->name), .link = link});
    }
    return response.links_n;
}

/* The brokers do not know of a separate web process, so finding none does not prove that there is none. */
static int32_t read_connectors(struct upgrade_report *report, struct connect_api *api) {
    const struct jvalue *all = NULL;
    if (api->url || !connect_api_locate(api))
        all = connect_api_ask(api, "GET", "/connectors?expand=info", NULL);
    if (!jvalue_is(all, J_OBJECT)) {
        add_unchecked(report, "connectors", all ? "unexpected response" : strbuf_str(&api->why),
                      "ignore this if ottla runs no connectors for this cluster");
        return -1;
    }

    const struct jmember *one;
    for (size_t i = 0; (one = jvalue_member_at(all, i)); i++) {
        const struct jvalue *config = jvalue_get(jvalue_get(&one->value, "info"), "config");
        if (!jvalue_is(config, J_OBJECT)) {
            add_unchecked(report, "connectors", "the response lacks the settings of one", "try again");
            return -1;
        }
        vec_push(&report->items,
                 (struct upgrade_item){UPGRADE_CONNECTOR, one->name.text, .connector = config});
    }
    return (int32_t)all->len;
}

static void check_and_print(struct cli *c, struct upgrade_report *report, struct connect_api *api) {
    static const char *const nouns[] = {"acls", "links", "connectors"};
    int32_t counts[3];
    report->brokers = enforcement_ask(api->admin);
    counts[0] = read_rules(report, api->admin);
    counts[1] = read_links(report, api->admin);
    counts[2] = read_connectors(report, api);
    upgrade_run_checks(report);

    if (c->json) {
        struct json json;
        json_init(&json);
        json_open(&json, '{');
        json_open_member(&json, "checked", '{');
        for (int i = 0; i < 3; i++) json_int_or_nil(&json, nouns[i], counts[i]);
        json_close(&json, '}');
        json_open_member(&json, "findings", '[');
        findings_json(&json, report->findings.at, report->findings.n);
        json_close(&json, ']');
        json_close(&json, '}');
        json_print(&json);
        return;
    }

    findings_print(report->findings.at, report->findings.n);
    puts(report->findings.n ? "" : "No ACL, link or connector needs a step before an upgrade.");
    puts(
        "Also run `ottla storage info --upgrade -c server.properties` on each machine. The guide \"Restarts\n"
        "and upgrades\" has the steps that neither command can find.");
}

int upgrade_report_cluster(struct cli *c) {
    struct admin admin;
    struct connect_api api;
    struct upgrade_report report = {0};
    int status = admin_begin(c, &admin);
    arena_init(&report.arena, SIZE_MAX);
    connect_api_init(&api, c, &admin);

    if (!status) status = connect_api_use_named(&api);
    if (!status) status = admin_done(&admin, client_reach(admin.client, false));
    if (!status) {
        check_and_print(c, &report, &api);
        status = findings_status(c, report.findings.at, report.findings.n);
    }

    upgrade_report_free(&report);
    connect_api_free(&api);
    admin_end(&admin);
    return status;
}
