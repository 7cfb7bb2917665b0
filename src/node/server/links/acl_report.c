/* What a link does not copy of the source's ACLs, and where this cluster allows more or less than the source,
 * as texts for the operator. */
#include <stdio.h>

#include "base/prefix.h"
#include "client/admin/access/acls.h"
#include "kafka/security/own_names.h"
#include "node/server/links/acls.h"
#include "node/server/links/groups.h"

enum { SKIPPED_MAX = 20000, LEFTOVERS_MAX = 2000, NAME_SHOWN = 255 };

static struct kstr keep(struct arena *a, struct kstr text) { return kstr_of(work_text(a, text)); }

/* In the words of `ottla acl add`. */
static const char *rule_text(struct arena *a, const struct acl_rule *rule) {
    char text[ACL_TEXT];
    return arena_printf(a, "%s%s", acl_text(rule, text), rule->permission == ACL_DENY ? " --deny" : "");
}

void acl_report_warn(struct acl_report *report, struct arena *a, const char *format, ...) {
    char text[WORK_PROBLEM_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);

    struct kstr *warnings = work_array(a, report->warnings_n + 1, sizeof *warnings);
    for (int32_t i = 0; i < report->warnings_n; i++) warnings[i] = report->warnings[i];
    warnings[report->warnings_n++] = work_sentence(a, text);
    report->warnings = warnings;
}

/* Apache Kafka and older versions of ottla do not report theirs. */
static void warn_of_unknown_default(struct acl_report *report, struct arena *a, const struct acl_copy *copy) {
    acl_report_warn(report, a,
                    "This cluster sets " ACL_ALLOW_IF_NO_RULE ", and the source does not tell whether it "
                    "does. Everybody may use the groups and other names here that have no ACL.");

    int closed_n = copy->uncovered.n - copy->left_open.n;
    if (copy->left_open.n)
        acl_report_warn(report, a,
                        "Everybody may use %d mirror(s) that have no ACL, such as '%s'. If the source does "
                        "not allow that, give them an ACL there.",
                        copy->left_open.n, copy->left_open.at[0]);
    if (closed_n)
        acl_report_warn(report, a,
                        "%d mirror(s) that have no ACL at the source are closed here. If everybody may use "
                        "them there, open them once they exist: ottla acl remove %s",
                        closed_n, copy->placeholder);
}

static void warn_of_defaults(struct acl_report *report, struct arena *a, const struct acl_copy *copy) {
    bool is_open_there = copy->source_default == ACL_DEFAULT_OPEN, is_open_here = copy->placeholder != NULL;
    if (is_open_here && copy->source_default == ACL_DEFAULT_UNKNOWN) {
        warn_of_unknown_default(report, a, copy);
        return;
    }

    if (is_open_here && !is_open_there)
        acl_report_warn(
            report, a,
            "This cluster sets " ACL_ALLOW_IF_NO_RULE ". The mirrors and their groups are closed, "
            "but everybody may use other names that have no ACL, which the source may not allow.");

    if (!copy->uncovered.n || copy->source_default == ACL_DEFAULT_CLOSED || (is_open_there && is_open_here))
        return;
    acl_report_warn(
        report, a, "The source has no ACL for %d mirror(s), such as '%s'. %s Here their users need an ACL.",
        copy->uncovered.n, copy->uncovered.at[0],
        is_open_there ? "Everybody may use such a topic there."
                      : "If it sets " ACL_ALLOW_IF_NO_RULE ", everybody may use such a topic there.");
}

static void warn_of_own_rules(struct acl_report *report, struct arena *a, const struct acl_copy *copy) {
    const struct acl_rule *first = NULL;
    int n = 0;
    acl_rules_each (rule, &copy->own)
        if (acl_copy_is_reached_by(copy, rule) && !acl_rules_have(&copy->source, rule) && !n++) first = rule;

    if (first)
        acl_report_warn(report, a,
                        "%d ACL(s) of this cluster itself, such as `%s`, also apply to the mirrors, and may "
                        "allow more than the source does.",
                        n, rule_text(a, first));
}

struct acl_report acl_report_make(const struct acl_copy *copy, struct arena *a) {
    int32_t n = copy->skipped.n < SKIPPED_MAX ? copy->skipped.n : SKIPPED_MAX;
    struct acl_report report = {.is_known = true,
                                .skipped = work_array(a, n, sizeof *report.skipped),
                                .skipped_n = n,
                                .skipped_count = copy->skipped.n};

    for (int32_t i = 0; i < n; i++) {
        const struct acl_skipped *skipped = &copy->skipped.at[i];
        const struct acl_rule *rule = &skipped->rule;
        report.skipped[i] = (skipped_acl){.rule = kstr_of(rule_text(a, rule)),
                                          .is_narrowed = skipped->is_narrowed,
                                          .reason = kstr_of(acl_skipped_reason(skipped)),
                                          .resource_type = rule->type,
                                          .resource_name = keep(a, kstr_of(rule->resource)),
                                          .pattern_type = rule->pattern,
                                          .principal = keep(a, kstr_of(rule->principal)),
                                          .host = keep(a, kstr_of(rule->host)),
                                          .operation = rule->operation,
                                          .permission_type = rule->permission};
    }

    warn_of_defaults(&report, a, copy);
    warn_of_own_rules(&report, a, copy);
    return report;
}

void acl_report_warn_of_wildcards(struct acl_report *report, struct arena *a, const struct image *image,
                                  const struct link_config *link) {
    struct acl_rule first = {0};
    int n = 0;
    pmap_each (const struct acl, acl, &image->acls) {
        bool is_wildcard = acl->pattern_type == ACL_LITERAL && !strcmp(acl->resource, "*");
        if (!is_wildcard || acl->permission != ACL_ALLOW || !link_has_marked(&link->id, &acl->id)) continue;

        struct acl_rule rule = image_acl_rule(acl);
        if (!n++ || acl_rule_compare(&rule, &first) < 0) first = rule;
    }

    if (n)
        acl_report_warn(
            report, a,
            "An earlier version of ottla has copied %d ACL(s) with a wildcard, such as `%s`. They "
            "also apply to this cluster's own topics and groups: check them with `ottla acl list`.",
            n, rule_text(a, &first));
}

/* ---- what an old source has kept ---- */

/* A mirror forgets why it was rewound, so `resume --yes` counts too. The warnings are true in either case. */
static bool may_have_been_source(const struct work *w) {
    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++)
        if (t->mirror.state == MIRROR_READ_ONLY || t->mirror.reason == MIRROR_REVERSED ||
            t->mirror.rewound_ms)
            return true;
    return false;
}

static bool source_lacks_part(const struct acl_copy *copy, const struct acl_rule *rule, const char *name) {
    struct acl_rule part = *rule;
    part.resource = name;
    part.pattern = ACL_LITERAL;

    /* On ottla's own names, a wildcard gives less than it spells, and is copied so. */
    if (part.type == ACL_TOPIC && part.permission == ACL_ALLOW && acl_rule_is_wide(rule)) {
        if (acl_scope_is_claimed(&copy->topics, name)) return false;
        if (own_name_find(ACL_TOPIC, kstr_of(name), NULL)) {
            if (part.operation != ACL_READ && part.operation != ACL_ALL) return false;
            part.operation = ACL_READ;
        }
    }
    return !acl_rules_cover(&copy->source, &part);
}

/* These two return a name of the link's for which the source lacks the rule, or NULL. */
static const char *find_mirror_lacking(const struct work *w, const struct acl_copy *copy,
                                       const struct acl_rule *rule) {
    if (!acl_rule_is_wide(rule)) {
        const struct linked_topic *t = work_topic(w, kstr_of(rule->resource));
        return t && t->mirror.state != MIRROR_ENDED ? rule->resource : NULL;
    }

    for (const struct linked_topic *t = w->topics; t < w->topics + w->topics_n; t++)
        if (t->mirror.state != MIRROR_ENDED && acl_rule_applies_to(rule, t->topic->name) &&
            source_lacks_part(copy, rule, t->topic->name))
            return t->topic->name;
    return NULL;
}

static const char *find_group_lacking(const struct work *w, const struct acl_copy *copy,
                                      const struct acl_rule *rule) {
    if (!w->groups) return NULL;
    if (!acl_rule_is_wide(rule))
        return hashmap_get(&w->groups->by_id, rule->resource, strlen(rule->resource)) ? rule->resource : NULL;

    hashmap_each (const struct source_group, g, &w->groups->by_id)
        if (g->commits.n && acl_rule_applies_to(rule, g->id) && source_lacks_part(copy, rule, g->id))
            return g->id;
    return NULL;
}

void acl_report_warn_of_leftovers(struct acl_report *report, struct work *w, const struct acl_copy *copy) {
    if (!may_have_been_source(w)) return;

    struct arena *a = &w->scratch;
    struct kstr *warnings = work_array(a, report->warnings_n + copy->own.n, sizeof *warnings);
    for (int32_t i = 0; i < report->warnings_n; i++) warnings[i] = report->warnings[i];
    report->warnings = warnings;

    int found = 0;
    acl_rules_each (rule, &copy->own) {
        bool is_topic = rule->type == ACL_TOPIC;
        if (!is_topic && rule->type != ACL_GROUP) continue;
        if (!kstr_begins_with(kstr_of(rule->principal), "User:") || acl_rules_cover(&copy->source, rule))
            continue;

        const char *name = is_topic ? find_mirror_lacking(w, copy, rule) : find_group_lacking(w, copy, rule);
        if (!name || ++found > LEFTOVERS_MAX) continue;
        if (strlen(name) > NAME_SHOWN) name = "…"; /* a group's could fill the response's string */

        warnings[report->warnings_n++] = kstr_of(arena_printf(
            a, ACL_LEFTOVER "an ACL that stays in force for the %s '%s'%s. To remove it: ottla acl remove %s",
            is_topic ? "mirror" : "group", name, acl_rule_is_wide(rule) ? ", among other names" : "",
            rule_text(a, rule)));
    }

    if (found > LEFTOVERS_MAX)
        acl_report_warn(report, a, ACL_LEFTOVER "%d more ACL(s) that stay in force. See: ottla acl list",
                        found - LEFTOVERS_MAX);
}

/* ---- copies of a report ---- */

struct acl_report acl_report_copy(const struct acl_report *report, struct arena *a) {
    struct acl_report copy = *report;
    copy.skipped = work_array(a, copy.skipped_n, sizeof *copy.skipped);
    copy.warnings = work_array(a, copy.warnings_n, sizeof *copy.warnings);

    for (int32_t i = 0; i < copy.skipped_n; i++) {
        skipped_acl *acl = &copy.skipped[i];
        *acl = report->skipped[i];
        struct kstr *texts[] = {&acl->rule, &acl->reason, &acl->resource_name, &acl->principal, &acl->host};
        for (size_t k = 0; k < sizeof texts / sizeof *texts; k++) *texts[k] = keep(a, *texts[k]);
    }
    for (int32_t i = 0; i < copy.warnings_n; i++) copy.warnings[i] = keep(a, report->warnings[i]);
    return copy;
}

void acl_report_put(const struct acl_report *report, struct describe_links_response_link *link) {
    link->skipped_acls = report->skipped;
    link->skipped_acls_n = report->skipped_n;
    link->skipped_acls_count = report->is_known ? report->skipped_count : -1;
    link->acl_warnings = report->warnings;
    link->acl_warnings_n = report->warnings_n;
}

struct acl_report acl_report_of(const struct describe_links_response_link *link) {
    if (!link || link->skipped_acls_count < 0) return (struct acl_report){0};

    return (struct acl_report){.is_known = true,
                               .skipped = link->skipped_acls,
                               .skipped_n = link->skipped_acls_n,
                               .skipped_count = link->skipped_acls_count,
                               .warnings = link->acl_warnings,
                               .warnings_n = link->acl_warnings_n};
}
