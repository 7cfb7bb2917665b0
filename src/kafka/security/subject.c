#include "kafka/security/subject.h"

#include <ctype.h>
#include <openssl/x509.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/java/java_case.h"
#include "base/java/regex.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/strbuf.h"

enum { NAME_MAX_BYTES = 32 << 10 };

/* ---- a subject as text ---- */

/* RFC 2253 has names for these; others are numbers. */
static const char *keyword(int nid) {
    static const struct {
        int nid;
        const char *word;
    } words[] = {
        {NID_commonName, "CN"},          {NID_countryName, "C"},      {NID_localityName, "L"},
        {NID_stateOrProvinceName, "ST"}, {NID_organizationName, "O"}, {NID_organizationalUnitName, "OU"},
        {NID_streetAddress, "STREET"},   {NID_domainComponent, "DC"}, {NID_userId, "UID"}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (words[i].nid == nid) return words[i].word;
    return NULL;
}

static void add_escaped(const char *s, size_t n, struct strbuf *out) {
    size_t first = 0, last = n;
    while (first < n && s[first] == ' ') first++;
    while (last > first && s[last - 1] == ' ') last--;
    for (size_t i = 0; i < n; i++) {
        bool edge = (i < first || i >= last) && s[i] == ' ';
        if (!s[i]) {
            strbuf_adds(out, "\\00");
            continue;
        }
        if (edge || strchr(",=+<>#;\"\\", s[i])) strbuf_adds(out, "\\");
        strbuf_add(out, s + i, 1);
    }
}

static void add_hex(const ASN1_STRING *value, struct strbuf *out) {
    uint8_t *der = NULL;
    ASN1_TYPE t = {.type = ASN1_STRING_type(value), .value.asn1_string = (ASN1_STRING *)value};
    int n = i2d_ASN1_TYPE(&t, &der);
    strbuf_adds(out, "#");
    for (int i = 0; i < n; i++) strbuf_addf(out, "%02x", der[i]);
    OPENSSL_free(der);
}

static void add_attribute(const X509_NAME_ENTRY *e, struct strbuf *out) {
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(e);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(e);
    const char *word = keyword(OBJ_obj2nid(type));
    char number[128];
    uint8_t *utf8 = NULL;
    int n = word ? ASN1_STRING_to_UTF8(&utf8, value) : -1;
    if (!word) OBJ_obj2txt(number, sizeof number, type, 1);
    strbuf_addf(out, "%s=", word ? word : number);
    if (n < 0)
        add_hex(value, out);
    else
        add_escaped((const char *)utf8, (size_t)n, out);
    OPENSSL_free(utf8);
}

void subject_text(const X509 *certificate, struct strbuf *out) {
    const X509_NAME *name = X509_get_subject_name(certificate);
    int at = X509_NAME_entry_count(name);
    for (int end = at; end > 0; end = at) { /* the last first; those of one set in their own order */
        int set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, end - 1));
        while (at > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, at - 1)) == set) at--;
        for (int i = at; i < end; i++) {
            if (out->len) strbuf_adds(out, i > at ? "+" : ",");
            add_attribute(X509_NAME_get_entry(name, i), out);
        }
    }
}

/* ---- rules ---- */

struct rule {
    struct regex *pattern; /* NULL: DEFAULT */
    char *replacement;
    char letters; /* 'L' lower, 'U' upper, 0 as they are */
};

struct subject_rules {
    struct rule *items;
    int n;
};

/* The text up to the next unescaped /; *at moves past it. NULL: there is none. */
static char *part(const char **at) {
    const char *p = *at;
    while (*p && *p != '/') p += p[0] == '\\' && p[1] ? 2 : 1;
    if (!*p) return NULL;
    char *text = xstrndup(*at, (size_t)(p - *at));
    *at = p + 1;
    return text;
}

static int refuse(const char *rule, const char *why, struct strbuf *error) {
    strbuf_addf(error,
                "ssl.principal.mapping.rules: %s at `%s`; a rule is DEFAULT or RULE:pattern/replacement/[LU]",
                why, rule);
    return OE_INVALID;
}

/* In a rule with groups, Apache Kafka takes a $8 for plain text if there is no eighth group. Returns the
 * replacement with a backslash before each of these, and frees the old one. */
static char *escape_missing_groups(char *replacement, int groups) {
    char *escaped = xmalloc(2 * strlen(replacement) + 1), *to = escaped;
    for (const char *p = replacement; *p; p++) {
        if (*p == '\\' && p[1]) {
            *to++ = *p++;
        } else if (*p == '$' && groups && isdigit((uint8_t)p[1]) && p[1] - '0' > groups) {
            LOG_WARN("server",
                     "ssl.principal.mapping.rules: the pattern has no group %c, so $%c in `%s` is the same "
                     "text for every client",
                     p[1], p[1], replacement);
            *to++ = '\\';
        }
        *to++ = *p;
    }
    *to = 0;
    free(replacement);
    return escaped;
}

/* RULE:pattern/replacement/[LU], after the colon. */
static int parse_rule(const char **at, struct rule *r, struct strbuf *error) {
    const char *rule = *at;
    char why[REGEX_WHY], *pattern = part(at);
    r->replacement = pattern ? part(at) : NULL;
    if (!r->replacement) {
        free(pattern);
        return refuse(rule, "a / is missing", error);
    }
    if (**at == 'L' || **at == 'U') r->letters = *(*at)++;

    int err = regex_compile(pattern, strlen(pattern), &r->pattern, why);
    free(pattern);
    if (err) return refuse(rule, why, error);

    r->replacement = escape_missing_groups(r->replacement, regex_groups(r->pattern));
    const char *refusal = regex_check_replacement(r->pattern, r->replacement);
    return refusal ? refuse(rule, refusal, error) : 0;
}

static int parse_all(const char *p, struct subject_rules *rules, struct strbuf *error) {
    while (*p) {
        while (isspace((uint8_t)*p) || *p == ',') p++;
        if (!*p) return 0;
        const char *rule = p;
        rules->items = xrealloc(rules->items, ((size_t)rules->n + 1) * sizeof *rules->items);
        struct rule *r = &rules->items[rules->n++];
        *r = (struct rule){0};
        int err = 0;
        if (!strncmp(p, "DEFAULT", 7)) {
            p += 7;
        } else if (!strncmp(p, "RULE:", 5)) {
            p += 5;
            err = parse_rule(&p, r, error);
        } else {
            err = refuse(rule, "no rule", error);
        }
        if (err) return err;
        while (isspace((uint8_t)*p)) p++;
        if (*p && *p != ',') return refuse(rule, "more than a rule", error);
    }
    return 0;
}

int subject_rules_parse(const char *text, struct subject_rules **out, struct strbuf *error) {
    struct subject_rules *rules = xcalloc(1, sizeof *rules);
    int err = parse_all(text, rules, error);
    *out = err ? NULL : rules;
    if (err) subject_rules_free(rules);
    return err;
}

void subject_rules_free(struct subject_rules *r) {
    if (!r) return;
    for (int i = 0; i < r->n; i++) {
        regex_free(r->items[i].pattern);
        free(r->items[i].replacement);
    }
    free(r->items);
    free(r);
}

bool subject_user(const struct subject_rules *rules, const char *subject, struct strbuf *out) {
    size_t n = strlen(subject);
    for (int i = 0; i < rules->n; i++) {
        const struct rule *r = &rules->items[i];
        if (!r->pattern) {
            strbuf_add(out, subject, n);
            return true;
        }

        /* If it is not known whether this rule matches, no later one may name the user. */
        int err = regex_match(r->pattern, subject, n);
        if (err == OE_NOTFOUND) continue;

        struct strbuf name;
        strbuf_init(&name, NAME_MAX_BYTES);
        if (!err) err = regex_replace(r->pattern, subject, n, r->replacement, true, &name);
        if (!err) err = java_case_add(out, strbuf_str(&name), name.len, r->letters);
        strbuf_free(&name);
        return !err;
    }
    return false;
}
