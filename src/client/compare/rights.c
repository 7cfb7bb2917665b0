/* The facts about rights: ACLs, the users that have a password, and quotas. No request can read a password.
 *
 * A link narrows the ACLs that it copies (kafka/security/acl_copy.h). So between linked clusters, a rule also
 * counts as present where other rules say the same about the topics that are compared. */
#include <stdio.h>

#include "api/describe_client_quotas.h"
#include "api/describe_user_scram_credentials.h"
#include "base/err.h"
#include "base/mem.h"
#include "base/prefix.h"
#include "base/real_text.h"
#include "base/sort.h"
#include "client/admin/access/acls.h"
#include "client/admin/access/users.h"
#include "client/admin/send.h"
#include "client/compare/comparison.h"
#include "kafka/security/acl_copy.h"
#include "kafka/security/own_names.h"
#include "kafka/wire/kerr.h"

/* ---- ACLs ---- */

static bool covers_name(const struct acl_rule *rule, const char *name) {
    if (rule->pattern == ACL_PREFIXED) return kstr_begins_with(kstr_of(name), rule->resource);
    return !strcmp(rule->resource, "*") || !strcmp(rule->resource, name);
}

/* Does one of the rules say what `rule` does, for all of its names? */
static bool is_covered(const struct acl_rules *rules, struct acl_rule rule) {
    if (acl_rules_have(rules, &rule)) return true;

    char *prefix = xstrdup(rule.resource);
    rule.resource = "*";
    rule.pattern = ACL_LITERAL;
    bool is_found = acl_rules_have(rules, &rule);

    rule.resource = prefix;
    rule.pattern = ACL_PREFIXED;
    for (size_t len = strlen(prefix); len && !is_found; prefix[--len] = 0)
        is_found = acl_rules_have(rules, &rule);
    free(prefix);
    return is_found;
}

/* Have the rules a part of this wide one? For topics, that part must include all that are compared. */
static bool has_narrowed_form(const struct cluster_comparison *comparison, const struct acl_rules *rules,
                              const struct acl_rule *wide) {
    for (int i = 0; wide->type == ACL_TOPIC && i < comparison->topics.n; i++) {
        struct acl_rule part = *wide;
        part.resource = comparison->topics.at[i].name;
        part.pattern = ACL_LITERAL;
        if (covers_name(wide, part.resource) && !is_covered(rules, part)) return false;
    }

    acl_rules_each (rule, rules) {
        struct acl_rule widened = *rule;
        widened.resource = wide->resource;
        widened.pattern = wide->pattern;
        if (!acl_rule_compare(&widened, wide) && covers_name(wide, rule->resource)) return true;
    }
    return false;
}

/* Does the other cluster have this side's rule in the form that a link gives it? */
static bool is_copied_in_effect(const struct cluster_comparison *comparison, int side,
                                const struct acl_rule *rule, const struct acl_rules *others) {
    const bool *has_narrowed = comparison->links.has_narrowed;
    if (!has_narrowed[COMPARE_A] && !has_narrowed[COMPARE_B]) return false;
    if (is_covered(others, *rule)) return true;
    return has_narrowed[side] && acl_rule_is_wide(rule) && has_narrowed_form(comparison, others, rule);
}

/* Claims and placeholders name nobody who can log in, and each cluster makes its own. */
static bool is_acl_compared(const struct cluster_comparison *comparison, const struct acl_rule *rule) {
    if (acl_is_claim(rule) || kstr_begins_with(kstr_of(rule->principal), ACL_PLACEHOLDER_TYPE)) return false;
    if (!comparison->selected) return true;

    for (int i = 0; rule->type == ACL_TOPIC && i < comparison->topics.n; i++)
        if (covers_name(rule, comparison->topics.at[i].name)) return true;
    return false;
}

static bool looks_like_prefix(const struct acl_rule *rule) {
    size_t len = strlen(rule->resource);
    return rule->pattern == ACL_LITERAL && len > 1 && rule->resource[len - 1] == '*';
}

static void add_acl_fact(struct cluster_comparison *comparison, int side, const struct acl_rule *rule) {
    /* The words of `ottla acl` are cut short, and spell the prefix a like the name a*. */
    int kinds[] = {rule->type, rule->pattern, rule->operation, rule->permission};
    uint64_t digest = facts_digest(&comparison->facts, 0, kinds, sizeof kinds);
    const char *texts[] = {rule->principal, rule->resource, rule->host};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        digest = facts_digest(&comparison->facts, digest, texts[i], (int64_t)strlen(texts[i]));

    char text[ACL_TEXT];
    char *name = xasprintf("%s%s", acl_text(rule, text), rule->permission == ACL_DENY ? " --deny" : "");
    comparison_add_fact(comparison, side,
                        &(struct fact_reading){{COMPARE_ACLS, NULL, -1, name},
                                               looks_like_prefix(rule) ? "a name, not a prefix" : "",
                                               .is_linked = comparison->links.is_copying_acls,
                                               .variant = digest});
    free(name);
}

void compare_read_acls(struct cluster_comparison *comparison) {
    struct acl_rules rules[COMPARE_SIDES] = {0};
    for (int side = 0; side < COMPARE_SIDES; side++) {
        struct compare_client *client = comparison_client(comparison, side);
        int32_t n = 0;
        int16_t code = acl_try(&client->admin, &ACL_EVERY_RULE, &rules[side].at, &n);
        if (code && code != KERR_SECURITY_DISABLED) {
            comparison_add_refusal(comparison, COMPARE_WHOLE(COMPARE_ACLS), side, client, code);
            return;
        }

        rules[side].n = n;
        if (n) qsort(rules[side].at, (size_t)n, sizeof *rules[side].at, acl_rule_compare);
    }

    for (int side = 0; side < COMPARE_SIDES; side++) {
        acl_rules_each (rule, &rules[side]) {
            if (!is_acl_compared(comparison, rule)) continue;

            add_acl_fact(comparison, side, rule);
            if (is_copied_in_effect(comparison, side, rule, &rules[!side]))
                add_acl_fact(comparison, !side, rule);
        }
    }
}

/* ---- users and quotas ---- */

/* Sends the request to any broker. False if there is no response; the part is reported as unchecked then. */
static bool ask_for_part(struct cluster_comparison *comparison, enum compare_part part, int side, int16_t key,
                         const void *request, void *response) {
    struct compare_client *client = comparison_client(comparison, side);
    int err = admin_send(&client->admin, key, request, response);
    if (err == OE_UNSUPPORTED)
        comparison_add_unchecked(comparison, COMPARE_WHOLE(part), side,
                                 "the brokers are too old to list them; `--without %s` leaves them out",
                                 compare_part_name(part));
    else if (err)
        comparison_add_refusal(comparison, COMPARE_WHOLE(part), side, client, KERR_NETWORK_EXCEPTION);
    return !err;
}

static void read_users_of(struct cluster_comparison *comparison, int side) {
    static const char *const texts[] = {"no password", "SCRAM-SHA-256", "SCRAM-SHA-512",
                                        "SCRAM-SHA-256 and SCRAM-SHA-512"};
    struct compare_client *client = comparison_client(comparison, side);
    struct describe_user_scram_credentials_request request = {.users_n = -1};
    struct describe_user_scram_credentials_response response;
    if (!ask_for_part(comparison, COMPARE_USERS, side, API_DESCRIBE_USER_SCRAM_CREDENTIALS, &request,
                      &response))
        return;

    int16_t code = response.error_code;
    for (int32_t i = 0; !code && i < response.results_n; i++) {
        typeof(response.results) user = &response.results[i];
        int mechanisms = 0;
        for (int32_t k = 0; k < user->credential_infos_n; k++)
            mechanisms |= user->credential_infos[k].mechanism & USER_ALL_MECHANISMS;

        code = user->error_code;
        comparison_add_fact(
            comparison, side,
            &(struct fact_reading){{COMPARE_USERS, NULL, -1, admin_cstr(&client->admin, user->user)},
                                   texts[mechanisms]});
    }
    if (code) comparison_add_refusal(comparison, COMPARE_WHOLE(COMPARE_USERS), side, client, code);
}

void compare_read_users(struct cluster_comparison *comparison) {
    for (int side = 0; side < COMPARE_SIDES; side++) read_users_of(comparison, side);
}

static void add_quota_facts(struct cluster_comparison *comparison, int side,
                            struct describe_client_quotas_response_entry_data *entry) {
    struct admin *admin = &comparison_client(comparison, side)->admin;
    const char *entity = "";
    sort_by(entry->entity, entry->entity_n, entity_type);
    for (int32_t i = 0; i < entry->entity_n; i++) {
        const char *type = admin_cstr(admin, entry->entity[i].entity_type);
        struct kstr name = entry->entity[i].entity_name;
        if (name.len < 0)
            entity = arena_printf(&admin->arena, "%sdefault %s, ", entity, type);
        else
            entity = arena_printf(&admin->arena, "%s%s '%s', ", entity, type, admin_cstr(admin, name));
    }

    for (int32_t i = 0; i < entry->values_n; i++) {
        char text[REAL_TEXT];
        const char *name =
            arena_printf(&admin->arena, "%s%s", entity, admin_cstr(admin, entry->values[i].key));
        comparison_add_fact(
            comparison, side,
            &(struct fact_reading){{COMPARE_QUOTAS, NULL, -1, name},
                                   real_text_java(entry->values[i].value, REAL_SPELLED, text)});
    }
}

void compare_read_quotas(struct cluster_comparison *comparison) {
    for (int side = 0; side < COMPARE_SIDES; side++) {
        struct describe_client_quotas_request request = {0};
        struct describe_client_quotas_response response;
        if (!ask_for_part(comparison, COMPARE_QUOTAS, side, API_DESCRIBE_CLIENT_QUOTAS, &request, &response))
            return;

        if (response.error_code)
            comparison_add_refusal(comparison, COMPARE_WHOLE(COMPARE_QUOTAS), side,
                                   comparison_client(comparison, side), response.error_code);
        for (int32_t i = 0; i < response.entries_n; i++)
            add_quota_facts(comparison, side, &response.entries[i]);
    }
}
