#include "kafka/security/kerberos_names.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/java/java_case.h"
#include "base/java/regex.h"
#include "base/mem.h"
#include "base/strbuf.h"

enum { COMPONENTS = 3, NAME_MAX_BYTES = 32 << 10 };

struct rule {
    bool is_default;
    int components;
    char *format;        /* "$1@$0" */
    struct regex *match; /* or NULL: any */
    struct regex *from;  /* or NULL: nothing is replaced */
    char *to;
    bool all;     /* every match of `from` */
    char letters; /* 'L', 'U' or 0 */
};

struct kerberos_names {
    char *realm;
    int n;
    struct rule rules[];
};

/* ---- rules ---- */

/* The text up to `end`, which has to come; the caller frees it. */
static char *take(const char **at, char end) {
    const char *stop = strchr(*at, end);
    if (!stop) return NULL;
    char *text = xstrndup(*at, (size_t)(stop - *at));
    *at = stop + 1;
    return text;
}

/* Frees the pattern. */
static bool compile(char *pattern, struct regex **out, char why[REGEX_WHY]) {
    bool good = pattern && !regex_compile(pattern, strlen(pattern), out, why);
    free(pattern);
    return good;
}

/* After "RULE:[": n:format](match)s/from/to/g/L. Everything after the bracket is optional. `why` is set if a
 * pattern or the replacement is at fault. */
static bool parse_rule(const char *p, struct rule *r, char why[REGEX_WHY]) {
    char *end;
    r->components = (int)strtol(p, &end, 10);
    if (!isdigit((unsigned char)*p) || *end != ':') return false;
    p = end + 1;
    r->format = take(&p, ']');
    if (!r->format) return false;
    if (*p == '(' && (p++, !compile(take(&p, ')'), &r->match, why))) return false;

    if (!strncmp(p, "s/", 2)) {
        p += 2;
        if (!compile(take(&p, '/'), &r->from, why)) return false;
        r->to = take(&p, '/');
        if (!r->to) return false;
        const char *refusal = regex_check_replacement(r->from, r->to);
        if (refusal) {
            snprintf(why, REGEX_WHY, "%s", refusal);
            return false;
        }
        r->all = *p == 'g';
        p += r->all;
    }

    if (*p == '/') p++;
    if (*p == 'L' || *p == 'U') r->letters = *p++;
    return !*p;
}

int kerberos_names_parse(struct config_list rules, const char *realm, struct kerberos_names **out,
                         struct strbuf *error) {
    struct kerberos_names *k = xcalloc(1, sizeof *k + (size_t)rules.n * sizeof *k->rules);
    k->realm = xstrdup(realm);
    *out = k;
    for (int32_t i = 0; i < rules.n; i++) {
        const char *text = rules.items[i];
        struct rule *r = &k->rules[k->n++];
        char why[REGEX_WHY] = "";
        r->is_default = !strcmp(text, "DEFAULT");
        if (r->is_default || (!strncmp(text, "RULE:[", 6) && parse_rule(text + 6, r, why))) continue;
        strbuf_addf(error, "Invalid rule: %s%s%s", text, *why ? ": " : "", why);
        kerberos_names_free(k);
        *out = NULL;
        return OE_INVALID;
    }
    return 0;
}

void kerberos_names_free(struct kerberos_names *k) {
    if (!k) return;
    for (int i = 0; i < k->n; i++) {
        free(k->rules[i].format);
        regex_free(k->rules[i].match);
        regex_free(k->rules[i].from);
        free(k->rules[i].to);
    }
    free(k->realm);
    free(k);
}

/* ---- names ---- */

/* Realm, first part, second part: as $0, $1 and $2 name them. */
struct name {
    char *part[COMPONENTS];
    int n; /* after the realm */
};

static bool split(const char *principal, struct name *name) {
    size_t first = strcspn(principal, "/@");
    const char *at = principal + first, *host = *at == '/' ? at + 1 : NULL;
    if (host) at = host + strcspn(host, "/@");
    if (*at != '@' || strpbrk(at + 1, "/@")) return false;
    *name = (struct name){.n = host ? 2 : 1};
    name->part[0] = xstrdup(at + 1);
    name->part[1] = xstrndup(principal, first);
    if (host) name->part[2] = xstrndup(host, (size_t)(at - host));
    return true;
}

/* false: a $ is not followed by the number of a part that the name has. */
static bool fill_in(const char *format, const struct name *name, struct strbuf *out) {
    for (;;) {
        size_t plain = strcspn(format, "$");
        strbuf_add(out, format, plain);
        format += plain;
        if (!*format++) return strbuf_ok(out);

        char *end;
        long which = strtol(format, &end, 10);
        if (!isdigit((unsigned char)*format) || which > name->n) return false;
        strbuf_adds(out, name->part[which]);
        format = end;
    }
}

/* 0; OE_NOTFOUND: the rule is not for this name. After any other error no later rule may name the user. */
static int apply(const struct kerberos_names *k, const struct rule *r, const struct name *name,
                 struct strbuf *out) {
    if (r->is_default) {
        if (strcmp(k->realm, name->part[0]) != 0) return OE_NOTFOUND;
        strbuf_adds(out, name->part[1]);
        return 0;
    }
    if (r->components != name->n) return OE_NOTFOUND;

    struct strbuf base, replaced;
    strbuf_init(&base, NAME_MAX_BYTES);
    strbuf_init(&replaced, NAME_MAX_BYTES);
    const struct strbuf *user = r->from ? &replaced : &base;

    int err = fill_in(r->format, name, &base) ? 0 : OE_INVALID;
    if (!err && r->match) err = regex_match(r->match, strbuf_str(&base), base.len);
    if (!err && r->from) err = regex_replace(r->from, strbuf_str(&base), base.len, r->to, r->all, &replaced);
    if (!err) err = java_case_add(out, strbuf_str(user), user->len, r->letters);

    strbuf_free(&base);
    strbuf_free(&replaced);
    return err;
}

bool kerberos_user(const struct kerberos_names *k, const char *principal, struct strbuf *out) {
    struct name name;
    if (!strchr(principal, '@')) {
        strbuf_adds(out, principal);
        return true;
    }
    if (!split(principal, &name)) return false;

    int err = OE_NOTFOUND;
    for (int i = 0; i < k->n && err == OE_NOTFOUND; i++) err = apply(k, &k->rules[i], &name, out);
    for (int i = 0; i < COMPONENTS; i++) free(name.part[i]);
    return !err && strbuf_ok(out) && out->len && !strpbrk(out->s, "/@"); /* a rule must make a simple name */
}
