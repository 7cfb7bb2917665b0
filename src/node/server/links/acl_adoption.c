/* An ACL of the old source is adopted only if its loss can lock nobody out of anything but the link's topics.
 * These stay that cluster's own, and its driver names them when they differ (acl_report.c):
 *
 *     an ACL                                     because
 *     that denies                                without it, a wildcard that stays could allow more
 *     for `*` or a prefix, or covered by one     the wide one also applies to other names
 *     of an administrator or a node              they must keep working, and so must the link's login
 *     on a name of ottla's services              each cluster runs its own
 *     on a group or transactional id, if its     the user may need it for those
 *         user may use other topics */
#include "node/server/links/acl_adoption.h"

#include "base/prefix.h"
#include "client/admin/access/acls.h"
#include "kafka/security/own_names.h"
#include "node/server/network/security/access.h"

#define EVERYBODY "User:*"

/* What the old source's ACLs say. The maps are sets. */
struct survey {
    const struct work *work;
    bool is_open; /* everybody may use a topic that has no ACL */
    struct acl_rules wide, claims;
    struct hashmap topics; /* that become mirrors */
    struct hashmap administrators, link_users, other_users;
};

static void set_add(struct hashmap *set, const char *name) { hashmap_put(set, name, strlen(name), set); }
static bool set_has(const struct hashmap *set, const char *name) {
    return hashmap_get(set, name, strlen(name));
}

static bool includes_user(const struct hashmap *principals, const char *principal) {
    return set_has(principals, principal) || set_has(principals, EVERYBODY);
}

/* ---- which are adopted ---- */

static void survey_rule(struct survey *survey, const struct acl_rule *rule) {
    if (rule->permission != ACL_ALLOW) return;
    if (acl_is_claim(rule)) vec_push(&survey->claims, *rule);
    if (acl_rule_is_wide(rule)) vec_push(&survey->wide, *rule);

    if (rule->type == ACL_CLUSTER &&
        (rule->operation == ACL_ALL || rule->operation == ACL_ALTER || rule->operation == ACL_CLUSTER_ACTION))
        set_add(&survey->administrators, rule->principal);

    if (rule->type == ACL_TOPIC) {
        bool is_of_link = !acl_rule_is_wide(rule) && set_has(&survey->topics, rule->resource);
        set_add(is_of_link ? &survey->link_users : &survey->other_users, rule->principal);
    }
}

static bool is_of_service(const struct survey *survey, const struct acl_rule *rule) {
    acl_rules_each (claim, &survey->claims)
        if (claim->type == rule->type && acl_rule_applies_to(claim, rule->resource)) return true;
    return own_name_find((enum acl_resource)rule->type, kstr_of(rule->resource), NULL);
}

static bool uses_only_the_link(const struct survey *survey, const char *principal) {
    return !survey->is_open && strcmp(principal, EVERYBODY) != 0 && set_has(&survey->link_users, principal) &&
           !includes_user(&survey->other_users, principal);
}

/* The table at the top. */
static bool may_adopt(const struct survey *survey, const struct acl_rule *rule) {
    if (rule->permission != ACL_ALLOW || !kstr_begins_with(kstr_of(rule->principal), "User:")) return false;
    if (rule->pattern != ACL_LITERAL || acl_rules_cover(&survey->wide, rule)) return false;
    if (includes_user(&survey->administrators, rule->principal) || is_of_service(survey, rule)) return false;

    if (rule->type == ACL_TOPIC) return set_has(&survey->topics, rule->resource);
    if (rule->type != ACL_GROUP && rule->type != ACL_TRANSACTIONAL_ID) return false;

    const struct re2_pattern *pattern = rule->type == ACL_GROUP ? survey->work->group_pattern : NULL;
    return pattern_chooses(pattern, kstr_of(rule->resource)) && uses_only_the_link(survey, rule->principal);
}

static void choose_rules(struct acl_adoption *adoption, struct verb *v, const struct survey *survey,
                         const struct acl_rules *there, bool has_ended) {
    struct acl_rules here = {0};
    pmap_each (const struct acl, acl, &v->work.image->acls) vec_push(&here, image_acl_rule(acl));
    acl_rules_sort(&here);

    acl_rules_each (rule, there) {
        if (!may_adopt(survey, rule)) continue;
        ASSERT(!acl_rule_is_wide(rule)); /* a wide one covers itself */

        /* While the link ran, nobody could revoke a copy here. So a missing one was never copied. */
        bool is_missing = !acl_rules_cover(&here, rule);
        if (is_missing && !has_ended) continue;

        struct acl_rule kept = acl_rule_copy(&v->arena, rule);
        vec_push(&adoption->adopted, kept);
        if (is_missing) vec_push(&adoption->revoked, kept);
    }
    vec_free(&here);
}

bool acl_adoption_plan(struct acl_adoption *adoption, struct verb *v,
                       const struct alter_mirrors_request *topics, bool has_ended) {
    struct work *w = &v->work;
    if (!w->link.acls || !access_on(w->task->node)) return true;

    struct acl_rules there;
    enum acl_default default_there;
    if (!acls_read_source(w, &there, &default_there)) return false;

    struct survey survey = {.work = w, .is_open = default_there != ACL_DEFAULT_CLOSED};
    struct hashmap *sets[] = {&survey.topics, &survey.administrators, &survey.link_users,
                              &survey.other_users};
    for (size_t i = 0; i < sizeof sets / sizeof *sets; i++) hashmap_init(sets[i], w->task->node->seed);
    for (int32_t i = 0; i < topics->topics_n; i++)
        set_add(&survey.topics, work_text(&w->scratch, topics->topics[i].name));
    acl_rules_each (rule, &there) survey_rule(&survey, rule);

    choose_rules(adoption, v, &survey, &there, has_ended);

    for (size_t i = 0; i < sizeof sets / sizeof *sets; i++) hashmap_free(sets[i]);
    vec_free(&survey.wide);
    vec_free(&survey.claims);
    vec_free(&there);
    return true;
}

void acl_adoption_free(struct acl_adoption *adoption) {
    vec_free(&adoption->adopted);
    vec_free(&adoption->revoked);
}

/* ---- messages for the operator ---- */

/* Unlike verb_warn, it never cuts the text short: that could make a command mean another ACL. */
static void warn_in_full(struct verb *v, const char *text) { vec_push(&v->warnings, kstr_of(text)); }

static void warn_of_revoked(struct verb *v, const struct acl_rule *rule) {
    char text[ACL_TEXT];
    warn_in_full(v, arena_printf(&v->arena,
                                 "The other side %s an ACL that this cluster lacks. To have it on both "
                                 "sides, run here: ottla acl add %s",
                                 v->in->validate_only ? "would lose" : "has lost", acl_text(rule, text)));
}

static void warn_of_surviving(struct verb *v, const struct acl_rule *rule) {
    char text[ACL_TEXT];
    warn_in_full(v, arena_printf(&v->arena,
                                 "The other side may still have an ACL that this cluster lacks. To remove "
                                 "it: ottla acl remove %s -b %s",
                                 acl_text(rule, text), v->work.link.source));
}

void acl_adoption_preview(const struct acl_adoption *adoption, struct verb *v) {
    acl_rules_each (rule, &adoption->revoked) warn_of_revoked(v, rule);
}

static bool has_any(const struct acl_rules *rules, const struct acl_rules *wanted) {
    acl_rules_each (rule, wanted)
        if (acl_rules_have(rules, rule)) return true;
    return false;
}

/* In `scratch`. */
static struct acl_report ask_driver_there(struct work *w) {
    const struct describe_links_request q = {.name = kstr_of(w->name), .with_acls = true};
    const struct describe_links_response *r = work_ask_source(w, API_DESCRIBE_LINKS, &q);
    return acl_report_of(r && r->links_n ? r->links : NULL);
}

void acl_adoption_confirm(const struct acl_adoption *adoption, struct verb *v) {
    struct work *w = &v->work;
    if (!w->link.acls) return;

    /* An older controller ignores the request to adopt, so only the ACLs themselves are evidence. */
    struct acl_rules there = {0};
    struct acl_report report;
    enum acl_default default_there;
    bool is_read;
    do {
        vec_free(&there);
        arena_reset(&w->scratch);
        report = ask_driver_there(w);
        is_read = acls_read_source(w, &there, &default_there);
    } while ((!report.is_known || !is_read || has_any(&there, &adoption->revoked)) && work_retry(w));
    work_clear(w);

    acl_rules_each (rule, &adoption->revoked) {
        if (is_read && !acl_rules_have(&there, rule))
            warn_of_revoked(v, rule);
        else
            warn_of_surviving(v, rule);
    }
    vec_free(&there);

    if (!report.is_known)
        verb_warn(v, "The other side has not compared its ACLs with this cluster's yet. Describe the link "
                     "there before clients move back.");
    for (int32_t i = 0; i < report.warnings_n; i++)
        if (kstr_begins_with(report.warnings[i], ACL_LEFTOVER))
            warn_in_full(v, arena_printf(&v->arena, "On the other side: %.*s -b %s", report.warnings[i].len,
                                         report.warnings[i].s, w->link.source));
}
