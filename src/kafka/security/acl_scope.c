/* A topic is the copy's if the copy has created it. Nothing marks a group or a transactional id in that way,
 * so these are judged by what is known of them. The first row that applies decides:
 *
 *     the name                                       is
 *     belongs to one of ottla's services             the target's
 *     has commits for a topic of the target's        the target's, unless it was the copy's before
 *     has a copied rule of its own                   the copy's, as long as either side knows it
 *     is granted by a rule of the target's           the target's, unless the copy brings commits for it
 *     is in use at the target                        the copy's only if the copy has caused that use
 *     may be in use there, for all that is known     the copy's only if a copied rule reaches it already
 *     is used at the source, or named by a rule      the copy's
 *
 * An application that has moved uses its names at the target, so a name that a copied rule has reached stays
 * the copy's. The wildcard is never a region, and a copy of it that an earlier release has left proves
 * nothing.
 *
 * A prefix gives away names that the target may want later, and the source's administrator can write any. So
 * unless the operator has chosen it, it is taken only when applications move (takes_prefixes), and never with
 * a Deny that would shut out an application of the target's. */
#include "kafka/security/acl_scope.h"

#include "base/prefix.h"
#include "base/re2.h"
#include "base/search.h"
#include "base/sort.h"
#include "kafka/config/text.h"
#include "kafka/security/own_names.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

struct known {
    const char *name;
    unsigned facts;
};

void acl_scope_init(struct acl_scope *scope, enum acl_resource type, struct arena *arena, uint64_t seed) {
    *scope = (struct acl_scope){.type = type, .arena = arena, .takes_prefixes = type != ACL_TOPIC};
    hashmap_init(&scope->names, seed);
    hashmap_init(&scope->prefixes, seed);
    hashmap_init(&scope->above_contested, seed);
}

void acl_scope_free(struct acl_scope *scope) {
    hashmap_free(&scope->names);
    hashmap_free(&scope->prefixes);
    hashmap_free(&scope->above_contested);
    vec_free(&scope->regions);
    vec_free(&scope->settled);
    vec_free(&scope->own);
}

/* ---- what is known ---- */

static void add_facts(struct acl_scope *scope, struct hashmap *map, struct kstr name, unsigned facts) {
    if (name.len <= 0) return;

    struct known *known = hashmap_get(map, name.s, (size_t)name.len);
    if (!known) {
        known = text_alloc(scope->arena, sizeof *known);
        *known = (struct known){.name = text_copy_n(scope->arena, name.s, (size_t)name.len)};
        hashmap_put(map, known->name, (size_t)name.len, known);
    }
    known->facts |= facts;
}

void acl_scope_add_name(struct acl_scope *scope, struct kstr name, unsigned facts) {
    /* No rule can name it. Only a prefix reaches it, and must not if the name is the target's. */
    const char *nul = name.len > 0 ? memchr(name.s, 0, (size_t)name.len) : NULL;
    if (!nul)
        add_facts(scope, &scope->names, name, facts);
    else if (facts & ACL_FACT_IN_USE)
        add_facts(scope, &scope->names, (struct kstr){name.s, (int32_t)(nul - name.s)}, ACL_FACT_GRANTED);
}

void acl_scope_add_prefix(struct acl_scope *scope, struct kstr prefix, unsigned facts) {
    add_facts(scope, &scope->prefixes, prefix, facts);
}

void acl_scope_add_rule(struct acl_scope *scope, const struct acl_rule *rule, unsigned facts) {
    if (rule->pattern == ACL_PREFIXED)
        acl_scope_add_prefix(scope, kstr_of(rule->resource), facts);
    else if (strcmp(rule->resource, "*") != 0)
        acl_scope_add_name(scope, kstr_of(rule->resource), facts);
    else
        scope->wildcard_facts |= facts;
}

/* These are only guesses, which the pattern itself confirms or refutes. */
void acl_scope_add_expression(struct acl_scope *scope, const char *expression) {
    char *word = text_alloc(scope->arena, strlen(expression) + 1);

    for (const char *at = expression; *at; at += *at == '|') {
        int32_t len = 0;
        for (at += strspn(at, "^("); *at && !strchr(".*+?()[]{}|$", *at); at++) {
            if (*at == '\\' && at[1]) at++;
            word[len++] = *at;
        }

        acl_scope_add_name(scope, (struct kstr){word, len}, ACL_FACT_NAMED);
        acl_scope_add_prefix(scope, (struct kstr){word, len}, ACL_FACT_CHOSEN);
        at += strcspn(at, "|");
    }
}

/* Those of all prefixes that the name begins with. */
static unsigned facts_of_prefixes(const struct acl_scope *scope, const char *name) {
    unsigned facts = 0;
    for (size_t len = strlen(name); len && scope->prefixes.count; len--) {
        const struct known *prefix = hashmap_get(&scope->prefixes, name, len);
        if (prefix) facts |= prefix->facts;
    }
    return facts;
}

/* ---- names ---- */

/* A rule for the name "*" would be the wildcard, and the source's wildcard allows nothing on other names that
 * begin with a star. */
static bool is_chosen(const struct acl_scope *scope, const char *name) {
    if (*name == '*') return false;
    return scope->pattern ? re2_matches(scope->pattern, name, strlen(name)) : !str_begins_with(name, "__");
}

static bool is_brought_group(const struct acl_scope *scope, const struct known *known) {
    return scope->type == ACL_GROUP && known->facts & ACL_FACT_BROUGHT;
}

/* The table at the top. */
static bool is_copys_client(const struct acl_scope *scope, const struct known *known) {
    unsigned facts = known->facts, inherited = facts_of_prefixes(scope, known->name);
    bool is_below_copied_rule = inherited & ACL_FACT_HELD, is_brought = facts & ACL_FACT_BROUGHT;
    bool holds_wildcard = scope->wildcard_facts & ACL_FACT_HELD;
    bool is_of_service = facts & ACL_FACT_SERVICE || own_name_find(scope->type, kstr_of(known->name), NULL);
    if (is_of_service || !is_chosen(scope, known->name)) return false;

    if (facts & ACL_FACT_READS_OTHERS)
        return facts & ACL_FACT_READS_COPIES &&
               (facts & ACL_FACT_HELD || (is_below_copied_rule && is_brought));

    bool is_wanted = is_brought || facts & ACL_FACT_NAMED;
    if (facts & ACL_FACT_HELD)
        return is_wanted || facts & ACL_FACT_IN_USE || scope->source_is_partial || scope->target_is_partial;
    if ((facts | inherited) & ACL_FACT_GRANTED && !is_brought_group(scope, known)) return false;

    /* While the source is unreachable, an earlier release's wildcard is narrowed to the mirrors' readers. */
    bool may_be_brought = is_brought || (scope->source_is_partial && holds_wildcard);
    if (facts & ACL_FACT_IN_USE)
        return is_below_copied_rule || (facts & ACL_FACT_READS_COPIES && may_be_brought);

    return is_wanted && (!scope->target_is_partial || is_below_copied_rule || holds_wildcard);
}

static bool is_copys(const struct acl_scope *scope, const struct known *known) {
    if (scope->type != ACL_TOPIC) return is_copys_client(scope, known);
    return known->facts & (ACL_FACT_BROUGHT | ACL_FACT_COMING | ACL_FACT_SETTLED);
}

static void decide_names(struct acl_scope *scope) {
    hashmap_each (struct known, known, &scope->names) {
        known->facts |= facts_of_prefixes(scope, known->name) & ACL_FACT_SERVICE;
        struct acl_region region = {.name = known->name, .facts = known->facts};
        if (!is_copys(scope, known)) {
            if (known->facts & (ACL_FACT_IN_USE | ACL_FACT_GRANTED | ACL_FACT_SERVICE))
                vec_push(&scope->own, known->name);
        } else if (known->facts & ACL_FACT_SETTLED) {
            vec_push(&scope->settled, region);
        } else {
            vec_push(&scope->regions, region);
        }

        /* Even if it is a copy, no prefix may cover it. */
        if (scope->type == ACL_TOPIC && known->facts & ACL_FACT_SERVICE) vec_push(&scope->own, known->name);
    }

    hashmap_each (const struct known, prefix, &scope->prefixes)
        if (prefix->facts & (ACL_FACT_GRANTED | ACL_FACT_SERVICE)) vec_push(&scope->own, prefix->name);
    sort_values(scope->own.at, scope->own.n);
}

/* The first of the target's names that is not before this one; "" if there is none. */
static const char *own_name_from(const struct acl_scope *scope, const char *name) {
    int at = lower_bound(i, scope->own.n, strcmp(scope->own.at[i], name) < 0);
    return at < scope->own.n ? scope->own.at[at] : "";
}

bool acl_scope_is_claimed(const struct acl_scope *scope, const char *name) {
    const struct known *known = hashmap_get(&scope->names, name, strlen(name));
    return ((known ? known->facts : 0) | facts_of_prefixes(scope, name)) & ACL_FACT_SERVICE;
}

bool acl_scope_is_own(const struct acl_scope *scope, const char *name) {
    return !strcmp(own_name_from(scope, name), name) || own_name_find(scope->type, kstr_of(name), NULL);
}

/* ---- prefixes ---- */

/* Kafka Streams makes a new transactional id for each process, from its group's name and a hyphen. */
static void offer_prefixes_of_groups(struct acl_scope *scope, const struct acl_scope *groups) {
    vec_each (id, &scope->regions)
        for (const char *hyphen = id->name; (hyphen = strchr(hyphen, '-')); hyphen++) {
            int32_t len = (int32_t)(hyphen - id->name);
            const struct known *group = hashmap_get(&groups->names, id->name, (size_t)len);
            if (group && acl_regions_find(&groups->regions, group->name, false))
                acl_scope_add_prefix(scope, (struct kstr){id->name, len + 1}, ACL_FACT_NAMED);
        }
}

/* RE2 cannot tell whether a pattern matches every continuation, so this tries each character that names
 * usually have, and all of them in a row. */
static bool is_wholly_chosen(const struct acl_scope *scope, const char *prefix) {
    char *name = text_format(scope->arena, "%s" NAME_CHARACTERS, prefix), *rest = name + strlen(prefix);
    if (!is_chosen(scope, name)) return false;

    rest[1] = 0;
    for (const char *character = NAME_CHARACTERS; *character; character++) {
        rest[0] = *character;
        if (!is_chosen(scope, name)) return false;
    }
    return true;
}

static void list_beginnings_of_contested(struct acl_scope *scope) {
    hashmap_each (const struct known, prefix, &scope->prefixes)
        for (size_t len = strlen(prefix->name); len && prefix->facts & ACL_FACT_CONTESTED; len--)
            hashmap_put(&scope->above_contested, prefix->name, len, scope);
}

static bool wants_prefix(const struct acl_scope *scope, const struct known *prefix, unsigned inherited) {
    if (inherited & ACL_FACT_CHOSEN && prefix->facts & (ACL_FACT_CHOSEN | ACL_FACT_NAMED)) return true;

    /* Topics are all known, so none loses a rule with the prefix. */
    bool may_be_needed = scope->source_is_partial && (scope->takes_prefixes || scope->type != ACL_TOPIC);
    if (prefix->facts & ACL_FACT_HELD && may_be_needed) return true;

    bool is_contested = (inherited | scope->wildcard_facts) & ACL_FACT_CONTESTED ||
                        hashmap_get(&scope->above_contested, prefix->name, strlen(prefix->name));
    return scope->takes_prefixes && prefix->facts & ACL_FACT_NAMED && !is_contested;
}

static bool may_take_prefix(const struct acl_scope *scope, const struct known *prefix) {
    unsigned inherited = facts_of_prefixes(scope, prefix->name);
    if (!wants_prefix(scope, prefix, inherited)) return false;
    if (scope->target_is_partial && !(inherited & ACL_FACT_HELD)) return false;

    if (inherited & (ACL_FACT_GRANTED | ACL_FACT_SERVICE)) return false;
    if (str_begins_with(own_name_from(scope, prefix->name), prefix->name)) return false;
    return !own_name_is_below(scope->type, kstr_of(prefix->name)) && is_wholly_chosen(scope, prefix->name);
}

/* ---- regions ---- */

/* A prefix comes before the name that is spelled like it. */
static int compare_regions(const void *a, const void *b) {
    const struct acl_region *x = a, *y = b;
    int order = strcmp(x->name, y->name);
    return order ? order : y->is_prefix - x->is_prefix;
}

static void sort_and_merge(struct acl_regions *regions) {
    if (regions->n) qsort(regions->at, (size_t)regions->n, sizeof *regions->at, compare_regions);

    int kept = 0;
    for (int i = 0; i < regions->n; i++) {
        const struct acl_region *last = kept ? &regions->at[kept - 1] : NULL;
        if (last && last->is_prefix && str_begins_with(regions->at[i].name, last->name)) continue;
        regions->at[kept++] = regions->at[i];
    }
    regions->n = kept;
}

void acl_scope_decide(struct acl_scope *scope, const struct acl_scope *groups) {
    decide_names(scope);
    if (groups) offer_prefixes_of_groups(scope, groups);
    list_beginnings_of_contested(scope);

    hashmap_each (const struct known, prefix, &scope->prefixes)
        if (may_take_prefix(scope, prefix))
            vec_push(&scope->regions, (struct acl_region){.name = prefix->name, .is_prefix = true});

    sort_and_merge(&scope->regions);
    sort_and_merge(&scope->settled);
}

struct acl_region *acl_regions_find(const struct acl_regions *regions, const char *name, bool is_prefix) {
    /* Since none lies within another, only the last one that is not after the name can have it. */
    int after = lower_bound(i, regions->n, strcmp(regions->at[i].name, name) <= 0);
    if (!after) return NULL;

    struct acl_region *region = &regions->at[after - 1];
    if (region->is_prefix) return str_begins_with(name, region->name) ? region : NULL;
    return !is_prefix && !strcmp(name, region->name) ? region : NULL;
}

struct acl_region *acl_regions_below(const struct acl_regions *regions, const char *prefix, int *n) {
    size_t len = strlen(prefix);
    int first = lower_bound(i, regions->n, strncmp(regions->at[i].name, prefix, len) < 0);
    *n = lower_bound(i, regions->n, strncmp(regions->at[i].name, prefix, len) <= 0) - first;
    return *n ? &regions->at[first] : NULL;
}
