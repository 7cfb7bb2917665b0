/* ottla acl why: decides as a broker does, from the cluster's rules and the broker's settings, and says what
 * decided, or the command that would change it. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/input.h"
#include "cli/manage/acl.h"
#include "cli/output.h"
#include "kafka/config/properties.h"
#include "kafka/security/authorizer.h"

/* What the brokers hide, from a broker's server.properties. */
static int read_settings(struct admin *a, const char *path, struct acl_settings *s) {
    struct properties p;
    int status = input_settings(path, &p);
    const char *users = properties_get(&p, ACL_SUPER_USERS),
               *allows = properties_get(&p, ACL_ALLOW_IF_NO_RULE);
    s->super_users = users ? admin_cstr(a, kstr_of(users)) : NULL;
    s->allow_if_no_rule = authorizer_allows_everyone(allows);
    s->hides = false;
    properties_free(&p);
    return status;
}

static void show(const struct cli *c, const struct acl_answer *w, bool hides) {
    struct json j;
    if (!c->json) {
        printf("%s: %s\n", w->allowed ? "yes" : "no", w->why);
        if (w->change) printf("to allow it: %s\n", w->change);
        if (hides && !w->allowed)
            puts("note: the user may still be in super.users, which the brokers do not report; pass "
                 "--node-config to check");
        return;
    }
    json_init(&j);
    json_open(&j, '{');
    json_bool(&j, "allowed", w->allowed);
    json_text(&j, "by", w->by);
    json_text(&j, "why", w->why);
    json_text(&j, "change", w->change);
    json_close(&j, '}');
    json_print(&j);
}

static int decide(struct cli *c, struct admin *a, const struct acl_rule *asked) {
    struct acl_settings s = {0};
    struct acl_answer w;
    const char *path = cli_get(c, "node-config");
    int status = acl_ask_settings(a, &s);
    if (!status && path) status = read_settings(a, path, &s);
    if (status) return status;
    status = acl_answer(a, &s, asked, &w);
    if (status) return status;
    show(c, &w, s.hides);
    if (!w.allowed) acl_note_unknown(a, asked);
    return w.allowed ? CLI_DONE : CLI_FAILED;
}

int acl_why(struct cli *c, struct admin *a) {
    struct acl_rules asked = {0};
    int status = acl_words(c, a, c->args[0], c->args + 1, c->args_n - 1, &asked);
    if (!status && (asked.n != 1 || asked.v[0].pattern == ACL_PREFIXED))
        status = cli_wrong_usage("acl why: specify exactly one operation and one resource");
    if (!status) status = decide(c, a, &asked.v[0]);
    return status;
}
