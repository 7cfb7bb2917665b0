/* See authorizer.h. The rules are in an index of subjects (rules.h); a question looks at a few of them.
 *
 * Which of several rules is named in the log follows from the order in which the reference goes through them:
 * names from the longest to the shortest, "*" last, and for one name by operation, principal and host. It
 * takes the first that denies, or else the last that allows. */
#include "kafka/security/authorizer.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "base/pmap.h"
#include "kafka/security/own_names.h"
#include "kafka/security/rules.h"
#include "kafka/wire/acl_host.h"

enum { FEW_SUBJECTS = 8, RANK_LITERAL = INT_MAX, RANK_WILDCARD = -1 };
#define WILDCARD KSTR("*")

/* What the configuration says; shared by an authorizer and all that follow it. */
struct settings {
    atomic_uint refs;
    bool allow_if_no_rule;
    int32_t supers_n;
    struct kstr *supers;
    char *text;
};

struct authorizer {
    atomic_uint refs;
    struct settings *settings;
    struct pmap acls; /* those that the index has; without a kind before the first */
    struct rules rules;
};

/* ---- super users ---- */

static bool is_space(char c) { return c > 0 && c <= ' '; }

/* The next of them that is not empty, trimmed, from *at on; len -1: there are no more. */
static struct kstr next_super_user(const char **at) {
    while (*at && **at) {
        size_t n = strcspn(*at, ";");
        const char *s = *at;
        *at += n + (s[n] == ';');
        while (n && is_space(s[n - 1])) n--;
        while (n && is_space(*s)) s++, n--;
        if (n) return (struct kstr){s, (int32_t)n};
    }
    return KSTR_NULL;
}

bool authorizer_check_super_users(const char *super_users, struct strbuf *error) {
    for (struct kstr s; (s = next_super_user(&super_users)).len > 0;)
        if (!memchr(s.s, ':', (size_t)s.len)) {
            strbuf_addf(error, "super.users: expected principalType:principalName, for example User:%.*s",
                        s.len, s.s);
            return false;
        }
    return true;
}

bool authorizer_allows_everyone(const char *value) {
    if (!value) return false;
    while (is_space(*value)) value++;
    size_t n = strlen(value);
    while (n && is_space(value[n - 1])) n--;
    return n == 4 && !strncasecmp(value, "true", n);
}

static struct settings *settings_new(const char *super_users, bool allow_if_no_rule) {
    struct settings *s = xcalloc(1, sizeof *s);
    atomic_init(&s->refs, 1);
    s->allow_if_no_rule = allow_if_no_rule;
    s->text = xstrdup(super_users ? super_users : "");
    const char *at = s->text;
    for (struct kstr one; (one = next_super_user(&at)).len > 0;) {
        s->supers = xrealloc(s->supers, (size_t)(s->supers_n + 1) * sizeof *s->supers);
        s->supers[s->supers_n++] = one;
    }
    return s;
}

/* Is text "type:name"? */
static bool is_principal(struct kstr text, struct principal who) {
    return text.len == who.type.len + 1 + who.name.len && text.s[who.type.len] == ':' &&
           !memcmp(text.s, who.type.s, (size_t)who.type.len) &&
           (!who.name.len || !memcmp(text.s + who.type.len + 1, who.name.s, (size_t)who.name.len));
}

bool authorizer_is_super_user(const struct authorizer *a, struct principal who) {
    for (int32_t i = 0; i < a->settings->supers_n; i++)
        if (is_principal(a->settings->supers[i], who)) return true;
    return false;
}

/* ---- authorizers ---- */

struct authorizer *authorizer_create(const char *super_users, bool allow_if_no_rule) {
    struct authorizer *a = xcalloc(1, sizeof *a);
    atomic_init(&a->refs, 1);
    a->settings = settings_new(super_users, allow_if_no_rule);
    rules_init(&a->rules, allow_if_no_rule);
    return a;
}

struct authorizer *authorizer_of(const char *super_users, bool allow_if_no_rule, const struct acl_rule *rules,
                                 int32_t n) {
    struct authorizer *a = authorizer_create(super_users, allow_if_no_rule);
    for (int32_t i = 0; i < n; i++) rules_add(&a->rules, &rules[i]);
    return a;
}

struct update {
    struct rules *rules;
    acl_rule_fn *rule_of;
};

static void apply_change(void *ctx, void *before, void *after) {
    const struct update *update = ctx;
    if (before) {
        struct acl_rule rule = update->rule_of(before);
        rules_remove(update->rules, &rule);
    }
    if (after) {
        struct acl_rule rule = update->rule_of(after);
        rules_add(update->rules, &rule);
    }
}

struct authorizer *authorizer_follow(const struct authorizer *from, const struct pmap *acls,
                                     acl_rule_fn *rule_of) {
    struct authorizer *a = xcalloc(1, sizeof *a);
    atomic_init(&a->refs, 1);
    a->settings = from->settings;
    atomic_fetch_add_explicit(&a->settings->refs, 1, memory_order_relaxed);
    a->acls = pmap_share(acls);
    a->rules = rules_share(&from->rules);

    struct pmap none = {.kind = acls->kind};
    struct update update = {&a->rules, rule_of};
    pmap_diff(from->acls.kind ? &from->acls : &none, acls, apply_change, &update);
    return a;
}

struct authorizer *authorizer_ref(struct authorizer *a) {
    atomic_fetch_add_explicit(&a->refs, 1, memory_order_relaxed);
    return a;
}

void authorizer_unref(struct authorizer *a) {
    if (!a || atomic_fetch_sub_explicit(&a->refs, 1, memory_order_acq_rel) != 1) return;
    if (atomic_fetch_sub_explicit(&a->settings->refs, 1, memory_order_acq_rel) == 1) {
        free(a->settings->supers);
        free(a->settings->text);
        free(a->settings);
    }
    if (a->acls.kind) pmap_free(&a->acls);
    rules_free(&a->rules);
    free(a);
}

size_t authorizer_rules_n(const struct authorizer *a) { return a->acls.count; }
int32_t authorizer_networks_n(const struct authorizer *a) { return a->rules.networks_n; }
int32_t authorizer_cidrs_n(const struct authorizer *a) { return a->rules.cidrs_n; }
int32_t authorizer_invalid_hosts_n(const struct authorizer *a) { return a->rules.invalid_hosts_n; }

/* ---- decisions ---- */

#define BIT(operation) (1u << (operation))

/* The operations of a rule that allow `op`. */
static unsigned allowing(enum acl_operation op) {
    unsigned bits = BIT(ACL_ALL) | BIT(op);
    if (op == ACL_DESCRIBE) bits |= BIT(ACL_READ) | BIT(ACL_WRITE) | BIT(ACL_DELETE) | BIT(ACL_ALTER);
    if (op == ACL_DESCRIBE_CONFIGS) bits |= BIT(ACL_ALTER_CONFIGS);
    return bits;
}

/* A search, and the best rule of each permission so far. */
struct search {
    unsigned allowing, denying;
    bool starred;   /* the name begins with a star, and has more */
    int least_rank; /* a rule that allows is ignored if it ranks lower than this */
    struct found {
        int rank; /* the length of a prefix, or RANK_…; the reference begins with the highest */
        struct acl_rule rule;
    } allow, deny;
};

/* Orders two rules for one name, as StandardAcl sorts them. */
static int compare_rules(const struct acl_rule *a, const struct acl_rule *b) {
    int order = a->operation - b->operation;
    if (!order) order = strcmp(a->principal, b->principal);
    return order ? order : strcmp(a->host, b->host);
}

static bool comes_before(const struct found *a, const struct found *b) {
    return a->rank != b->rank ? a->rank > b->rank : compare_rules(&a->rule, &b->rule) < 0;
}

static void consider(struct search *q, const struct subject *s, const struct entries *e, int rank) {
    for (int32_t i = 0; e && i < e->n; i++) {
        const struct entry *x = &e->items[i];
        bool allow = x->permission == ACL_ALLOW;
        if (allow && (rank < q->least_rank || (rank == RANK_WILDCARD && q->starred))) continue;
        if (x->operation <= 0 || x->operation >= ACL_OPERATIONS || (!allow && x->permission != ACL_DENY) ||
            !((allow ? q->allowing : q->denying) & BIT(x->operation)))
            continue;
        struct found now = {rank,
                            {.resource = e->name,
                             .principal = s->principal,
                             .host = s->host,
                             .type = (int8_t)s->key[0],
                             .pattern =
                                 rank == RANK_LITERAL || rank == RANK_WILDCARD ? ACL_LITERAL : ACL_PREFIXED,
                             .operation = x->operation,
                             .permission = x->permission}},
                     *best = allow ? &q->allow : &q->deny;
        if (!best->rule.resource || comes_before(&now, best) != allow) *best = now;
    }
}

static const struct entries *prefixed(const struct subject *s, struct kstr name, int32_t len) {
    return len <= name.len ? pmap_get(&s->prefixed, name.s, (size_t)len) : NULL;
}

static void search_subject(struct search *q, const struct subject *s, struct kstr name) {
    consider(q, s, subject_literal(s, name), RANK_LITERAL);
    if (!kstr_equal(name, WILDCARD)) consider(q, s, subject_literal(s, WILDCARD), RANK_WILDCARD);
    for (int32_t i = 0; i < s->lengths_n; i++)
        consider(q, s, prefixed(s, name, s->lengths[i].len), s->lengths[i].len);
}

/* Those that a question concerns. */
struct subjects {
    const struct subject **at; /* `few`, unless the user has rules for many networks */
    int n;
    const struct subject *few[FEW_SUBJECTS];
};

static void add_subject(struct subjects *to, const struct subject *subject) {
    if (subject) to->at[to->n++] = subject;
}

static void add_networks(const struct authorizer *a, const struct acl_question *q, struct kstr principal,
                         const struct subject *networks, struct subjects *to) {
    struct acl_network address, network;
    acl_host_read(q->host, &address);

    pmap_each (const struct entries, entries, &networks->literal) {
        struct kstr host = {entries->name, entries->name_len};
        acl_host_read(host, &network);
        if (acl_network_has(&network, &address))
            add_subject(to, rules_subject(&a->rules, q->type, principal, host));
    }
}

/* Free them with subjects_free. */
static void find_subjects(const struct authorizer *a, const struct acl_question *q, struct subjects *to) {
    char small[256];
    struct kstr who = {small, q->who.type.len + 1 + q->who.name.len};
    char *text = (size_t)who.len > sizeof small ? xmalloc((size_t)who.len) : small;
    memcpy(text, q->who.type.s, (size_t)q->who.type.len);
    text[q->who.type.len] = ':';
    if (q->who.name.len) memcpy(text + q->who.type.len + 1, q->who.name.s, (size_t)q->who.name.len);
    who.s = text;

    const struct kstr principals[] = {who, KSTR("User:*")};
    const struct subject *networks[2];
    size_t most = 0;
    for (int i = 0; i < 2; i++) {
        networks[i] = rules_networks(&a->rules, q->type, principals[i]);
        most += 2 + (networks[i] ? networks[i]->literal.count : 0);
    }
    to->at = most > FEW_SUBJECTS ? xcalloc(most, sizeof(struct subject *)) : to->few;
    to->n = 0;

    for (int i = 0; i < 2; i++) {
        add_subject(to, rules_subject(&a->rules, q->type, principals[i], q->host));
        add_subject(to, rules_subject(&a->rules, q->type, principals[i], WILDCARD));
        if (networks[i]) add_networks(a, q, principals[i], networks[i], to);
    }
    if (text != small) free(text);
}

static void subjects_free(struct subjects *subjects) {
    if (subjects->at != subjects->few) free(subjects->at);
}

/* Is there any rule for the resource? */
static bool has_rules(const struct subject *everybody, struct kstr name) {
    if (!everybody) return false;
    bool found = subject_literal(everybody, name) || subject_literal(everybody, WILDCARD);
    for (int32_t i = 0; !found && i < everybody->lengths_n; i++)
        found = prefixed(everybody, name, everybody->lengths[i].len) != NULL;
    return found;
}

/* As the reference decides, but without the rules that allow and rank lower than least_rank. */
static struct verdict decide(const struct authorizer *a, const struct acl_question *q, int least_rank) {
    struct subjects subjects;
    struct search s = {.allowing = allowing(q->operation),
                       .denying = BIT(ACL_ALL) | BIT(q->operation),
                       .least_rank = least_rank};
    if (authorizer_is_super_user(a, q->who)) return (struct verdict){true, VERDICT_SUPER_USER, {0}};
    s.starred = q->name.len > 1 && *q->name.s == '*';
    find_subjects(a, q, &subjects);
    for (int i = 0; i < subjects.n; i++) search_subject(&s, subjects.at[i], q->name);
    subjects_free(&subjects);

    if (s.deny.rule.resource) return (struct verdict){false, VERDICT_RULE, s.deny.rule};
    if (s.allow.rule.resource) return (struct verdict){true, VERDICT_RULE, s.allow.rule};
    bool allowed = a->settings->allow_if_no_rule && !has_rules(rules_everybody(&a->rules, q->type), q->name);
    return (struct verdict){allowed, VERDICT_DEFAULT, {0}};
}

struct verdict authorizer_decide_generally(const struct authorizer *a, const struct acl_question *q) {
    return decide(a, q, RANK_WILDCARD);
}

/* ---- ottla's own names: rule 4 of authorizer.h ---- */

/* Why a resource is ottla's own. */
struct own {
    struct own_name name;
    const struct subject *claimants; /* NULL: it has no claim */
};

/* NULL: there is none. */
static const struct entries *find_claim(const struct subject *claims, const struct acl_question *q) {
    const struct entries *found = subject_literal(claims, q->name);
    for (int32_t i = 0; !found && i < claims->lengths_n; i++)
        found = prefixed(claims, q->name, claims->lengths[i].len);
    if (found || q->type != ACL_TOPIC || q->operation != ACL_CREATE) return found;

    pmap_each (const struct entries, claim, &claims->literal) {
        if (topic_names_are_alike((struct kstr){claim->name, claim->name_len}, q->name)) return claim;
    }
    return NULL;
}

/* If it is not ottla's own, *out is what a claim would make of it. */
static bool find_own(const struct authorizer *a, const struct acl_question *q, struct own *out) {
    const struct subject *claims = rules_claims(&a->rules, q->type);
    const struct entries *claim = claims ? find_claim(claims, q) : NULL;
    struct kstr claimed = claim ? (struct kstr){claim->name, claim->name_len} : q->name;
    *out = (struct own){.claimants = claim ? rules_claimants(&a->rules, q->type, claimed) : NULL};

    bool creates = q->type == ACL_TOPIC && q->operation == ACL_CREATE;
    if (creates ? own_name_find_colliding(q->name, &out->name) : own_name_find(q->type, q->name, &out->name))
        return true;
    out->name = own_name_of_claim(q->type, claimed);
    return claim;
}

/* The same user's question about another right. */
static struct acl_question ask_instead(const struct acl_question *q, enum acl_operation op,
                                       enum acl_resource type, struct kstr name) {
    return (struct acl_question){q->who, q->host, op, type, name};
}

static struct verdict decide_on_cluster(const struct authorizer *a, const struct acl_question *q,
                                        enum acl_operation op) {
    struct acl_question other = ask_instead(q, op, ACL_CLUSTER, KSTR(ACL_CLUSTER_NAME));
    return decide(a, &other, RANK_WILDCARD);
}

/* With Alter a user can add any rule. With ClusterAction it is a broker, which reads every partition and
 * passes requests on in anybody's name. */
static bool is_administrator(const struct authorizer *a, const struct acl_question *q) {
    return decide_on_cluster(a, q, ACL_ALTER).allowed || decide_on_cluster(a, q, ACL_CLUSTER_ACTION).allowed;
}

static bool writes_by_name(const struct authorizer *a, const struct acl_question *q, struct kstr topic) {
    struct acl_question write = ask_instead(q, ACL_WRITE, ACL_TOPIC, topic);
    struct own own;
    find_own(a, &write, &own);

    struct verdict verdict = decide(a, &write, own.name.naming_len);
    return verdict.allowed && verdict.by == VERDICT_RULE;
}

/* 4b */
static bool is_of_service(const struct authorizer *a, const struct acl_question *q, const struct own *own) {
    bool looks = q->operation == ACL_READ || q->operation == ACL_DESCRIBE;
    if (q->type == ACL_TOPIC) {
        if ((looks || q->operation == ACL_CREATE) && writes_by_name(a, q, q->name)) return true;
        if (!looks) return false;
    }

    if (own->name.key_topic && writes_by_name(a, q, kstr_of(own->name.key_topic))) return true;
    if (!own->claimants) return false;

    pmap_each (const struct entries, topic, &own->claimants->literal) {
        if (writes_by_name(a, q, (struct kstr){topic->name, topic->name_len})) return true;
    }
    return false;
}

static struct verdict decide_reserved(const struct authorizer *a, const struct acl_question *q,
                                      const struct own *own) {
    struct verdict general = decide(a, q, RANK_WILDCARD);
    bool is_undecided = !general.allowed && general.by == VERDICT_DEFAULT;
    if (is_undecided && q->type == ACL_TOPIC && (q->operation == ACL_CREATE || q->operation == ACL_DELETE))
        general = decide_on_cluster(a, q, q->operation);
    if (!general.allowed) return general;

    struct verdict named = decide(a, q, own->name.naming_len);
    if (named.allowed && (named.by != VERDICT_DEFAULT || own->name.is_open_by_default)) return named;
    if (is_administrator(a, q) || is_of_service(a, q, own)) return general;
    return (struct verdict){false, VERDICT_DEFAULT, .is_reserved = true};
}

/* Does the operation need more than a general right? */
static bool is_reserved(const struct authorizer *a, const struct acl_question *q, const struct own *own) {
    bool has_secrets = q->type == ACL_TOPIC && !own->name.is_readable;
    if (q->operation == ACL_DESCRIBE_CONFIGS) return false;
    if (q->operation == ACL_READ && q->type == ACL_TOPIC) return has_secrets;
    if (q->operation != ACL_DESCRIBE) return true;

    /* 4c */
    struct acl_question read = ask_instead(q, ACL_READ, q->type, q->name);
    return has_secrets && decide_reserved(a, &read, own).is_reserved;
}

struct verdict authorizer_decide(const struct authorizer *a, const struct acl_question *q) {
    struct own own;
    bool needs_name = find_own(a, q, &own) && is_reserved(a, q, &own);
    return needs_name ? decide_reserved(a, q, &own) : decide(a, q, RANK_WILDCARD);
}

struct verdict authorizer_decide_as_own(const struct authorizer *a, const struct acl_question *q) {
    struct own own;
    find_own(a, q, &own);
    return is_reserved(a, q, &own) ? decide_reserved(a, q, &own) : decide(a, q, RANK_WILDCARD);
}

bool authorizer_is_own(const struct authorizer *a, const struct acl_question *q) {
    struct own own;
    return find_own(a, q, &own);
}

/* ---- any resource ---- */

/* Only the operation itself counts here, or ALL. */
static bool says(const struct entries *e, int8_t permission, enum acl_operation op) {
    for (int32_t i = 0; e && i < e->n; i++)
        if (e->items[i].permission == permission &&
            (e->items[i].operation == ACL_ALL || e->items[i].operation == (int8_t)op))
            return true;
    return false;
}

/* Is what one of them allows taken away by a rule that denies the same name, or a beginning of it? */
static bool is_denied(const struct subject *const *subjects, int n, const struct entries *e, bool literal,
                      enum acl_operation op) {
    struct kstr name = {e->name, e->name_len};
    for (int i = 0; i < n; i++) {
        const struct subject *s = subjects[i];
        if (literal && says(subject_literal(s, name), ACL_DENY, op)) return true;
        for (int32_t k = 0; k < s->lengths_n; k++)
            if (says(prefixed(s, name, s->lengths[k].len), ACL_DENY, op)) return true;
    }
    return false;
}

static bool allows_one(const struct subject *const *subjects, int n, const struct pmap *names, bool literal,
                       enum acl_operation op) {
    struct pmap_iter it;
    pmap_iterate(names, &it);
    for (const struct entries *e; (e = pmap_next(&it));)
        if (says(e, ACL_ALLOW, op) && !is_denied(subjects, n, e, literal, op)) return true;
    return false;
}

static bool allows_any(const struct subject *const *subjects, int n, enum acl_operation op) {
    bool all = false;
    for (int i = 0; i < n; i++) {
        const struct entries *e = subject_literal(subjects[i], WILDCARD);
        if (says(e, ACL_DENY, op)) return false;
        all |= says(e, ACL_ALLOW, op);
    }

    for (int i = 0; i < n && !all; i++) {
        const struct subject *s = subjects[i];
        if (s->allows[ACL_ALL] || s->allows[op])
            all = allows_one(subjects, n, &s->literal, true, op) ||
                  allows_one(subjects, n, &s->prefixed, false, op);
    }
    return all;
}

bool authorizer_decide_any(const struct authorizer *a, const struct acl_question *question) {
    struct acl_question q = *question;
    q.name = KSTR("hardcode"); /* super users, and what is allowed for every name */
    if (authorizer_decide(a, &q).allowed) return true;

    struct subjects subjects;
    find_subjects(a, &q, &subjects);
    bool allowed = allows_any(subjects.at, subjects.n, q.operation);
    subjects_free(&subjects);
    return allowed;
}

/* ---- for the log ---- */

void verdict_text(const struct verdict *v, struct strbuf *to) {
    const struct acl_rule *r = &v->rule;
    if (v->by == VERDICT_SUPER_USER)
        strbuf_adds(to, "SuperUser");
    else if (v->is_reserved)
        strbuf_adds(to, "DefaultDeny (it must be allowed " OWN_NAME_ADVICE ")");
    else if (v->by == VERDICT_DEFAULT)
        strbuf_adds(to, v->allowed ? "DefaultAllow" : "DefaultDeny");
    else
        strbuf_addf(to,
                    "MatchingAcl(acl=StandardAcl[resourceType=%s, resourceName=%s, patternType=%s, "
                    "principal=%s, host=%s, operation=%s, permissionType=%s])",
                    acl_resource_name(r->type), r->resource, acl_pattern_name(r->pattern), r->principal,
                    r->host, acl_operation_name(r->operation), acl_permission_name(r->permission));
}
