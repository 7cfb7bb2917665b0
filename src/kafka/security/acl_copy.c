/* A rule and a region either have nothing in common, or one contains the other. So the part of a rule that
 * lies within a region is again one rule: the same rule, for the narrower of the two. The result consists of
 * all such parts. For each type of resource, in this order:
 *
 *   1. The scope learns what the three lists of rules say about its names, and decides on the regions.
 *   2. Settled topics keep their parts of the held rules.
 *   3. Claims and rules that deny are copied. One that cannot hold here bars its regions from every rule that
 *      allows.
 *   4. Rules that allow are copied: first those for one name, which the limit should not cost.
 *   5. What has no rule at the source gets the placeholder's.
 *
 * Topics come first, because groups and transactional ids matter only to those who may use one. */
#include "kafka/security/acl_copy.h"

#include "base/mem.h"
#include "base/prefix.h"
#include "base/search.h"
#include "kafka/security/authorizer.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/acl_host.h"

#define EVERYBODY "User:*"

/* One type of resource while it is planned. */
struct pass {
    struct acl_copy *copy;
    struct acl_scope *scope;
    struct hashmap users,
        writers;         /* the principals that may do anything with a copied topic, or write to one */
    bool has_open_topic; /* which everybody may use at the source */
};

/* ---- rules ---- */

int acl_rule_compare(const void *a, const void *b) {
    const struct acl_rule *x = a, *y = b;
    int order = x->type != y->type ? x->type - y->type : x->pattern - y->pattern;
    if (!order) order = strcmp(x->resource, y->resource);
    if (!order) order = strcmp(x->principal, y->principal);
    if (!order) order = strcmp(x->host, y->host);
    if (!order) order = x->operation - y->operation;
    return order ? order : x->permission - y->permission;
}

void acl_rules_sort(struct acl_rules *rules) {
    if (rules->n) qsort(rules->at, (size_t)rules->n, sizeof *rules->at, acl_rule_compare);

    int kept = 0;
    for (int i = 0; i < rules->n; i++)
        if (!kept || acl_rule_compare(&rules->at[kept - 1], &rules->at[i])) rules->at[kept++] = rules->at[i];
    rules->n = kept;
}

bool acl_rules_have(const struct acl_rules *rules, const struct acl_rule *rule) {
    return binary_search(i, rules->n, acl_rule_compare(&rules->at[i], rule)) >= 0;
}

static bool is_wildcard(const struct acl_rule *rule) {
    return rule->pattern == ACL_LITERAL && !strcmp(rule->resource, "*");
}

bool acl_rule_is_wide(const struct acl_rule *rule) {
    return rule->pattern == ACL_PREFIXED || is_wildcard(rule);
}

bool acl_rule_applies_to(const struct acl_rule *rule, const char *name) {
    if (rule->pattern == ACL_PREFIXED) return kstr_begins_with(kstr_of(name), rule->resource);
    return is_wildcard(rule) || !strcmp(rule->resource, name);
}

/* A vendor may have codes of its own. */
static bool is_understood(const struct acl_rule *rule) {
    return (rule->pattern == ACL_LITERAL || rule->pattern == ACL_PREFIXED) && *rule->resource &&
           (rule->permission == ACL_ALLOW || rule->permission == ACL_DENY) && rule->operation >= ACL_ALL &&
           rule->operation < ACL_OPERATIONS;
}

/* Other types, such as a vendor's groups and roles, match nobody here. */
static bool is_for_users(const struct acl_rule *rule) { return !strncmp(rule->principal, "User:", 5); }

/* A claim allows nobody anything, and keeps wildcards away. The target's services claim their groups
 * themselves. */
static bool restricts(const struct acl_rule *rule) {
    return rule->permission == ACL_DENY || (rule->type == ACL_TOPIC && acl_is_claim(rule));
}

static bool only_describes(const struct acl_rule *rule) {
    return rule->operation == ACL_DESCRIBE || rule->operation == ACL_DESCRIBE_CONFIGS;
}

/* ---- the parts of a rule ---- */

struct overlap {
    struct acl_region *regions;
    int n;
    bool is_contained; /* the rule lies within the one region. Otherwise the regions lie within the rule. */
};

static struct overlap find_overlap(const struct acl_regions *regions, const struct acl_rule *rule) {
    bool is_prefix = rule->pattern == ACL_PREFIXED;
    struct acl_region *around =
        is_wildcard(rule) ? NULL : acl_regions_find(regions, rule->resource, is_prefix);
    if (around) return (struct overlap){around, 1, true};

    struct overlap overlap = {0};
    if (acl_rule_is_wide(rule))
        overlap.regions = acl_regions_below(regions, is_wildcard(rule) ? "" : rule->resource, &overlap.n);
    return overlap;
}

static struct acl_rule narrow(struct acl_rule rule, const struct acl_region *region) {
    rule.resource = region->name;
    rule.pattern = region->is_prefix ? ACL_PREFIXED : ACL_LITERAL;
    return rule;
}

/* Any rule for a resource ends the target's default for it. */
static void add_placeholder(struct acl_copy *copy, struct acl_rule rule) {
    if (!copy->placeholder) return;

    rule.principal = copy->placeholder;
    rule.host = "*";
    rule.operation = ACL_DESCRIBE;
    rule.permission = ACL_ALLOW;
    vec_push(&copy->rules, rule);
}

/* A rule that names one of ottla's own topics gives more than a wildcard does (authorizer.h). Returns a bit
 * for each operation. */
static uint32_t find_allowed(const struct acl_rule *rule, const char *topic) {
    struct acl_rule anybodys = *rule;
    anybodys.principal = EVERYBODY;
    anybodys.host = "*";
    struct authorizer *authorizer = authorizer_of(NULL, false, &anybodys, 1);
    struct acl_question question = {
        .who = {KSTR("User"), KSTR("")}, .host = KSTR("*"), .type = ACL_TOPIC, .name = kstr_of(topic)};

    uint32_t allowed = 0;
    for (question.operation = ACL_READ; question.operation < ACL_OPERATIONS; question.operation++)
        if (authorizer_decide(authorizer, &question).allowed) allowed |= 1u << question.operation;
    authorizer_unref(authorizer);
    return allowed;
}

static bool is_for_service(const struct acl_rule *part) {
    return part->type == ACL_TOPIC && own_name_find(ACL_TOPIC, kstr_of(part->resource), NULL);
}

/* The part has only the operations that the whole rule allows. Returns whether those are all that it
 * spells. */
static bool add_part_for_service(struct acl_copy *copy, const struct acl_rule *rule, struct acl_rule part) {
    uint32_t allowed = find_allowed(rule, part.resource);
    uint32_t spelled = rule->operation == ACL_ALL ? acl_supported(ACL_TOPIC) : 1u << rule->operation;
    spelled &= ~(1u << ACL_ALL);

    if (!(spelled & ~allowed)) {
        vec_push(&copy->rules, part);
        return true;
    }

    add_placeholder(copy, part);
    for (part.operation = ACL_READ; part.operation < ACL_OPERATIONS; part.operation++) {
        bool is_implied = only_describes(&part) && rule->operation != ACL_ALL;
        if (allowed & 1u << part.operation && (spelled & 1u << part.operation || is_implied))
            vec_push(&copy->rules, part);
    }
    return false;
}

/* Returns why the part is not copied. */
static enum acl_skip add_part(struct acl_copy *copy, const struct acl_rule *rule, struct acl_rule part,
                              const struct acl_region *region) {
    if (restricts(rule)) {
        vec_push(&copy->rules, part);
        return ACL_SKIP_NONE;
    }

    if (region->is_barred || region->facts & (ACL_FACT_SERVICE | ACL_FACT_COMING)) {
        add_placeholder(copy, part);
        if (region->is_barred) return ACL_SKIP_BARRED;
        return region->facts & ACL_FACT_SERVICE ? ACL_SKIP_SERVICE : ACL_SKIP_NONE;
    }

    if (is_for_service(&part))
        return add_part_for_service(copy, rule, part) ? ACL_SKIP_NONE : ACL_SKIP_SERVICE;
    vec_push(&copy->rules, part);
    return ACL_SKIP_NONE;
}

/* ---- one rule ---- */

/* A held rule has passed this test before, when the source's default may have been known. */
static bool is_for_one_of(const struct pass *pass, const struct hashmap *principals,
                          const struct acl_rule *rule) {
    if (pass->has_open_topic || hashmap_get(principals, EVERYBODY, strlen(EVERYBODY))) return true;
    if (!strcmp(rule->principal, EVERYBODY) && principals->count) return true;
    if (pass->scope->source_is_partial && acl_rules_have(&pass->copy->held, rule)) return true;
    return hashmap_get(principals, rule->principal, strlen(rule->principal));
}

/* Why no part of the rule is copied, wherever it lies. */
static enum acl_skip find_objection(const struct pass *pass, const struct acl_rule *rule) {
    if (acl_host_is_malformed(kstr_of(rule->host))) return ACL_SKIP_HOST;
    if (acl_is_claim(rule)) return restricts(rule) ? ACL_SKIP_NONE : ACL_SKIP_CLAIM;
    if (!is_for_users(rule)) return ACL_SKIP_PRINCIPAL;

    bool needs_writer = rule->type == ACL_TRANSACTIONAL_ID && rule->permission == ACL_ALLOW;
    return needs_writer && !is_for_one_of(pass, &pass->writers, rule) ? ACL_SKIP_NO_WRITER : ACL_SKIP_NONE;
}

/* For a rule that is not wholly within a region. */
static enum acl_skip explain_remainder(const struct acl_scope *scope, const struct acl_rule *rule,
                                       bool has_parts) {
    bool is_settled = find_overlap(&scope->settled, rule).n > 0;
    if (acl_is_claim(rule) && !is_settled) return ACL_SKIP_CLAIM;

    if (acl_rule_is_wide(rule)) {
        /* Groups and transactional ids come and go, so such a rule may get parts at any time. */
        bool matters = has_parts || is_settled || rule->type != ACL_TOPIC;
        return matters ? ACL_SKIP_NARROWED : ACL_SKIP_UNRELATED;
    }

    if (is_settled) return ACL_SKIP_SETTLED;
    if (acl_scope_is_claimed(scope, rule->resource)) return ACL_SKIP_CLAIMED_NAME;
    if (acl_scope_is_own(scope, rule->resource)) return ACL_SKIP_OWN_NAME;
    return scope->target_is_partial ? ACL_SKIP_UNCERTAIN : ACL_SKIP_UNRELATED;
}

static struct acl_skipped copy_rule(struct pass *pass, const struct acl_regions *regions,
                                    const struct acl_rule *rule) {
    struct acl_copy *copy = pass->copy;
    struct overlap overlap = find_overlap(regions, rule);
    enum acl_skip objection = find_objection(pass, rule);
    bool is_too_many = !restricts(rule) && copy->rules.n + overlap.n > ACL_COPY_RULES_MAX;
    if (objection == ACL_SKIP_NONE && is_too_many) objection = ACL_SKIP_TOO_MANY;

    struct acl_skipped outcome = {.rule = *rule, .why = objection};
    for (int i = 0; i < overlap.n; i++) {
        struct acl_region *region = &overlap.regions[i];
        struct acl_rule whole = narrow(*rule, region), part = overlap.is_contained ? *rule : whole;
        region->is_covered |= !acl_rule_compare(&part, &whole);

        if (objection != ACL_SKIP_NONE) {
            region->is_barred |= rule->permission == ACL_DENY && objection == ACL_SKIP_PRINCIPAL;
            add_placeholder(copy, part);
            continue;
        }

        enum acl_skip why = add_part(copy, rule, part, region);
        outcome.is_narrowed |= why != ACL_SKIP_BARRED;
        if (why < outcome.why) outcome.why = why;
    }

    if (!overlap.is_contained && (outcome.why == ACL_SKIP_NONE || (!overlap.n && rule->type == ACL_TOPIC)))
        outcome.why = explain_remainder(pass->scope, rule, overlap.n > 0);
    outcome.is_narrowed |= outcome.why == ACL_SKIP_NARROWED;
    return outcome;
}

/* A rule that the target has anyway is not missing. */
static void note_skipped(struct acl_copy *copy, struct acl_skipped skipped) {
    const struct acl_rule *rule = &skipped.rule;
    bool is_kept = skipped.why == ACL_SKIP_SETTLED && acl_rules_have(&copy->held, rule);
    bool is_mark = !strncmp(rule->principal, ACL_PLACEHOLDER_TYPE, strlen(ACL_PLACEHOLDER_TYPE));
    if (skipped.why == ACL_SKIP_NONE || is_kept || is_mark || acl_rules_have(&copy->own, rule)) return;
    vec_push(&copy->skipped, skipped);
}

/* ---- one type ---- */

static bool is_in_pass(const struct pass *pass, const struct acl_rule *rule) {
    return rule->type == (int8_t)pass->scope->type && is_understood(rule);
}

/* The group of somebody who may use no copied topic is the copy's only if the operator has chosen it. */
static bool names_a_region(const struct pass *pass, const struct acl_rule *rule) {
    if (acl_is_claim(rule) || find_objection(pass, rule) != ACL_SKIP_NONE) return false;
    return rule->type != ACL_GROUP || pass->scope->pattern || is_for_one_of(pass, &pass->users, rule);
}

/* An application of the target's that has the wildcard may come to use any name. */
static void tell_contested(const struct pass *pass) {
    const struct acl_copy *copy = pass->copy;
    struct acl_rules grants = {0};
    acl_rules_each (rule, &copy->own)
        if (is_in_pass(pass, rule) && is_wildcard(rule) && !restricts(rule) && !only_describes(rule))
            vec_push(&grants, *rule);

    acl_rules_each (rule, &copy->source) {
        if (!is_in_pass(pass, rule) || rule->permission != ACL_DENY || !acl_rule_is_wide(rule)) continue;

        acl_rules_each (grant, &grants)
            if (!strcmp(rule->principal, grant->principal) || !strcmp(rule->principal, EVERYBODY) ||
                !strcmp(grant->principal, EVERYBODY))
                acl_scope_add_rule(pass->scope, rule, ACL_FACT_CONTESTED);
    }
    vec_free(&grants);
}

static void tell_scope(const struct pass *pass) {
    const struct acl_copy *copy = pass->copy;
    tell_contested(pass);

    acl_rules_each (rule, &copy->source) {
        if (!is_in_pass(pass, rule) || rule->permission != ACL_ALLOW) continue;
        if (acl_is_claim(rule)) acl_scope_add_rule(pass->scope, rule, ACL_FACT_SERVICE);
        if (names_a_region(pass, rule)) acl_scope_add_rule(pass->scope, rule, ACL_FACT_NAMED);
    }

    acl_rules_each (rule, &copy->held)
        if (is_in_pass(pass, rule) && (rule->permission == ACL_ALLOW || !acl_rule_is_wide(rule)))
            acl_scope_add_rule(pass->scope, rule, ACL_FACT_HELD);

    acl_rules_each (rule, &copy->own) {
        if (!is_in_pass(pass, rule) || rule->permission != ACL_ALLOW) continue;
        if (acl_is_claim(rule)) acl_scope_add_rule(pass->scope, rule, ACL_FACT_SERVICE);
        if (!only_describes(rule)) acl_scope_add_rule(pass->scope, rule, ACL_FACT_GRANTED);
    }
}

static int turn_of(const struct acl_rule *rule) {
    if (restricts(rule)) return 0;
    return acl_rule_is_wide(rule) ? 2 : 1;
}

/* For a region that no rule of the source is for. */
static bool stays_open(const struct pass *pass, const struct acl_region *region) {
    const struct acl_copy *copy = pass->copy;
    bool is_new = pass->scope->type == ACL_TOPIC && !(region->facts & ACL_FACT_IN_USE);
    if (copy->source_default == ACL_DEFAULT_UNKNOWN)
        return copy->placeholder && !is_new && !(region->facts & ACL_FACT_HELD);

    /* Without the source, a topic that was open stays so, but a new one is closed. */
    bool is_unknown = pass->scope->source_is_partial && region->facts & ACL_FACT_COMING;
    return copy->source_default == ACL_DEFAULT_OPEN && !is_unknown;
}

static void close_uncovered(struct pass *pass) {
    struct acl_copy *copy = pass->copy;
    bool is_topic = pass->scope->type == ACL_TOPIC;

    vec_each (region, &pass->scope->regions) {
        if (region->is_covered) continue;
        if (is_topic && !(region->facts & ACL_FACT_COMING)) vec_push(&copy->uncovered, region->name);

        if (!stays_open(pass, region)) {
            add_placeholder(copy, narrow((struct acl_rule){.type = (int8_t)pass->scope->type}, region));
        } else if (is_topic) {
            pass->has_open_topic = true;
            if (copy->source_default == ACL_DEFAULT_UNKNOWN) vec_push(&copy->left_open, region->name);
        }
    }
}

/* While neither side reports all its names, nobody knows what an earlier release's wildcard is needed for. */
static void keep_held_wildcards(const struct pass *pass) {
    struct acl_copy *copy = pass->copy;
    if (!pass->scope->source_is_partial || !pass->scope->target_is_partial) return;

    acl_rules_each (rule, &copy->held)
        if (is_in_pass(pass, rule) && is_wildcard(rule) && acl_rules_have(&copy->source, rule))
            vec_push(&copy->rules, *rule);
}

static void plan_type(struct pass *pass, struct acl_scope *scope, const struct acl_scope *groups) {
    struct acl_copy *copy = pass->copy;
    pass->scope = scope;
    tell_scope(pass);
    acl_scope_decide(scope, groups);

    acl_rules_each (rule, &copy->held)
        if (scope->settled.n && is_in_pass(pass, rule)) copy_rule(pass, &scope->settled, rule);

    for (int turn = 0; turn < 3; turn++)
        acl_rules_each (rule, &copy->source)
            if (is_in_pass(pass, rule) && turn_of(rule) == turn)
                note_skipped(copy, copy_rule(pass, &scope->regions, rule));

    close_uncovered(pass);
    keep_held_wildcards(pass);
}

/* ---- all ---- */

static void add_user(struct pass *pass, const struct acl_rule *rule) {
    if (rule->permission != ACL_ALLOW || !is_for_users(rule)) return;

    hashmap_put(&pass->users, rule->principal, strlen(rule->principal), pass);
    if (rule->operation == ACL_WRITE || rule->operation == ACL_ALL)
        hashmap_put(&pass->writers, rule->principal, strlen(rule->principal), pass);
}

/* A rule of the target's may stand in for a copied one. */
static void find_users(struct pass *pass) {
    const struct acl_copy *copy = pass->copy;
    acl_rules_each (rule, &copy->rules) add_user(pass, rule);

    acl_rules_each (rule, &copy->own)
        if (is_in_pass(pass, rule) &&
            (find_overlap(&copy->topics.regions, rule).n || find_overlap(&copy->topics.settled, rule).n))
            add_user(pass, rule);
}

/* Do these rules have the part for that wider resource, with its operation or with all? */
static bool has_wider(const struct acl_rules *rules, const struct acl_rule *part, const char *resource,
                      int8_t pattern) {
    struct acl_rule wider = *part;
    wider.resource = resource;
    wider.pattern = pattern;
    if (!acl_rules_have(rules, &wider)) wider.operation = ACL_ALL;
    if (!acl_rules_have(rules, &wider)) return false;

    if (restricts(part) || !is_for_service(part)) return true;
    return !(find_allowed(part, part->resource) & ~find_allowed(&wider, part->resource));
}

static bool is_covered(const struct acl_rules *wide, const struct acl_rule *part) {
    char *prefix = xstrdup(part->resource);
    bool found = has_wider(wide, part, "*", ACL_LITERAL);
    for (size_t len = strlen(prefix); len && !found; len--) {
        prefix[len] = 0;
        found = has_wider(wide, part, prefix, ACL_PREFIXED);
    }
    free(prefix);
    return found;
}

bool acl_rules_cover(const struct acl_rules *rules, const struct acl_rule *rule) {
    return has_wider(rules, rule, rule->resource, rule->pattern) || is_covered(rules, rule);
}

/* After a link has been reversed, the parts of a wildcard would come back beside the wildcard itself. Whoever
 * then removed that would revoke nothing. */
static void drop_covered(struct acl_copy *copy) {
    struct acl_rules wide = {0}, kept = {0};
    acl_rules_each (rule, &copy->own)
        if (acl_rule_is_wide(rule) && is_for_users(rule)) vec_push(&wide, *rule);

    acl_rules_each (rule, &copy->rules) {
        struct acl_rules *to = wide.n && is_covered(&wide, rule) ? &copy->covered : &kept;
        vec_push(to, *rule);
    }

    vec_free(&wide);
    vec_free(&copy->rules);
    copy->rules = kept;
}

/* A settled topic under a prefix has the rule twice. Whoever removes the prefix's would expect it to be
 * gone. */
static void drop_repeats_of_prefixes(struct acl_copy *copy) {
    struct acl_rules kept = {0};

    acl_rules_each (rule, &copy->rules) {
        const struct acl_region *region = rule->type == ACL_TOPIC && rule->pattern == ACL_LITERAL
                                              ? acl_regions_find(&copy->topics.regions, rule->resource, false)
                                              : NULL;
        struct acl_rule wider = region ? narrow(*rule, region) : *rule;
        if (wider.pattern == rule->pattern || !acl_rules_have(&copy->rules, &wider)) vec_push(&kept, *rule);
    }

    vec_free(&copy->rules);
    copy->rules = kept;
}

static enum acl_skip explain_type(const struct acl_rule *rule) {
    if (rule->type == ACL_CLUSTER)
        return rule->operation == ACL_IDEMPOTENT_WRITE ? ACL_SKIP_IDEMPOTENCE : ACL_SKIP_CLUSTER;

    bool is_copied = rule->type == ACL_TOPIC || rule->type == ACL_GROUP || rule->type == ACL_TRANSACTIONAL_ID;
    return is_copied && is_understood(rule) ? ACL_SKIP_NONE : ACL_SKIP_TYPE;
}

static int compare_skipped(const void *a, const void *b) {
    const struct acl_skipped *x = a, *y = b;
    return x->why != y->why ? (int)x->why - (int)y->why : acl_rule_compare(&x->rule, &y->rule);
}

void acl_copy_plan(struct acl_copy *copy) {
    struct pass pass = {.copy = copy};
    hashmap_init(&pass.users, copy->topics.names.seed);
    hashmap_init(&pass.writers, copy->topics.names.seed);
    acl_rules_sort(&copy->source);
    acl_rules_sort(&copy->held);
    acl_rules_sort(&copy->own);

    plan_type(&pass, &copy->topics, NULL);
    find_users(&pass);
    plan_type(&pass, &copy->groups, NULL);
    plan_type(&pass, &copy->transactions, &copy->groups);
    hashmap_free(&pass.users);
    hashmap_free(&pass.writers);

    acl_rules_sort(&copy->rules);
    if (copy->topics.takes_prefixes) drop_repeats_of_prefixes(copy);
    drop_covered(copy);

    acl_rules_each (rule, &copy->source) note_skipped(copy, (struct acl_skipped){*rule, explain_type(rule)});
    if (copy->skipped.n)
        qsort(copy->skipped.at, (size_t)copy->skipped.n, sizeof *copy->skipped.at, compare_skipped);
}

bool acl_copy_changes_target(const struct acl_copy *copy) {
    acl_rules_each (rule, &copy->rules)
        if (!acl_rules_have(&copy->held, rule) && !acl_rules_have(&copy->own, rule)) return true;
    acl_rules_each (rule, &copy->held)
        if (!acl_rules_have(&copy->rules, rule)) return true;
    return false;
}

bool acl_copy_is_reached_by(const struct acl_copy *copy, const struct acl_rule *rule) {
    if (rule->type != ACL_TOPIC || rule->permission != ACL_ALLOW || !acl_rule_is_wide(rule)) return false;
    return find_overlap(&copy->topics.regions, rule).n > 0;
}

static const char *explain_narrowing(int8_t type) {
    if (type == ACL_TOPIC) return "copied only for the copied topics, not for other or future ones";
    if (type == ACL_GROUP)
        return "copied only for the groups that read the copied topics, or that a rule names";
    return "copied only for the transactional ids that the source uses, or that a rule names";
}

const char *acl_skipped_reason(const struct acl_skipped *skipped) {
    static const char *const reasons[ACL_SKIP_NONE] = {
        [ACL_SKIP_TOO_MANY] = "one rule for each name would exceed the limit of 200,000 copied rules",
        [ACL_SKIP_BARRED] = "left out where a Deny applies whose principal is not a User",
        [ACL_SKIP_PRINCIPAL] = "only principals of the type User match anybody here",
        [ACL_SKIP_HOST] = "its host is empty or a malformed network, so it matches nobody",
        [ACL_SKIP_OWN_NAME] = "this cluster uses that name itself",
        [ACL_SKIP_CLAIMED_NAME] = "a service of ottla has claimed that name, at the source or here",
        [ACL_SKIP_UNCERTAIN] = "not every broker has reported whether this cluster uses that name itself",
        [ACL_SKIP_SERVICE] =
            "copied only for the copied topics, and not in full for those of ottla's services",
        [ACL_SKIP_CLUSTER] = "rules on the cluster itself are not copied",
        [ACL_SKIP_SETTLED] = "that topic is no longer copied, and keeps the rules that it had",
        [ACL_SKIP_TYPE] = "rules of this kind are not copied",
        [ACL_SKIP_IDEMPOTENCE] = "not needed: whoever may write to a topic may be idempotent",
        [ACL_SKIP_NO_WRITER] = "this user may not write to any copied topic",
        [ACL_SKIP_UNRELATED] = "it concerns nothing that is copied",
        [ACL_SKIP_CLAIM] = "not needed: this cluster's services claim their names themselves",
    };
    return skipped->why == ACL_SKIP_NARROWED ? explain_narrowing(skipped->rule.type) : reasons[skipped->why];
}

void acl_copy_init(struct acl_copy *copy, uint64_t seed) {
    *copy = (struct acl_copy){0};
    arena_init(&copy->arena, SIZE_MAX / 2);
    acl_scope_init(&copy->topics, ACL_TOPIC, &copy->arena, seed);
    acl_scope_init(&copy->groups, ACL_GROUP, &copy->arena, seed);
    acl_scope_init(&copy->transactions, ACL_TRANSACTIONAL_ID, &copy->arena, seed);
}

void acl_copy_free(struct acl_copy *copy) {
    acl_scope_free(&copy->topics);
    acl_scope_free(&copy->groups);
    acl_scope_free(&copy->transactions);
    vec_free(&copy->source);
    vec_free(&copy->held);
    vec_free(&copy->own);
    vec_free(&copy->rules);
    vec_free(&copy->skipped);
    vec_free(&copy->uncovered);
    vec_free(&copy->left_open);
    vec_free(&copy->covered);
    arena_free(&copy->arena);
}
