/* A tokenizer with the rules of java.io.StreamTokenizer, and two grammars over it:
 *
 *     value   = module                          file    = section*
 *     module  = class flag (name "=" value)* ";"    section = name "{" module* "}" ";"
 */
#include "kafka/security/jaas.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/mem.h"
#include "base/secret.h"
#include "base/strbuf.h"
#include "base/utf8.h"

struct option {
    struct option *next;
    char *name, *value;
};

struct module {
    struct module *next;
    char *class;
    struct option *options;
};

struct jaas {
    struct module *modules;
};

enum { END = 0, WORD = 'w', NUMBER = '0' };

struct tokens {
    const char *at;
    const char *extra;  /* characters of words beside letters, digits, dots, '-', '_' and '$' */
    int type;           /* END, WORD, NUMBER, or a character */
    struct strbuf text; /* the word, or the text between quotes */
    bool has_text;
    struct strbuf *error;
};

/* ---- tokens ---- */

static bool begins_word(const struct tokens *t, char c) {
    return isalpha((unsigned char)c) || (unsigned char)c >= 0x80 || (c && strchr("_$", c)) ||
           (c && strchr(t->extra, c));
}

static bool goes_on(const struct tokens *t, char c) {
    return begins_word(t, c) || isdigit((unsigned char)c) || c == '.' || c == '-';
}

/* Behind spaces and comments. A single slash begins one, too. */
static void skip(struct tokens *t) {
    for (;;) {
        while (*t->at && (unsigned char)*t->at <= ' ') t->at++;
        if (*t->at != '/') return;
        if (t->at[1] == '*') {
            const char *end = strstr(t->at + 2, "*/");
            t->at = end ? end + 2 : t->at + strlen(t->at);
        } else {
            t->at += strcspn(t->at, "\r\n");
        }
    }
}

static void read_escape(struct tokens *t) {
    static const char letters[] = "abfnrtv", meant[] = "\a\b\f\n\r\t\v";
    char c = *t->at++;
    const char *letter = strchr(letters, c);
    if (c >= '0' && c <= '7') {
        unsigned v = (unsigned)(c - '0');
        for (int most = c <= '3' ? 2 : 1; most > 0 && *t->at >= '0' && *t->at <= '7'; most--)
            v = v * 8 + (unsigned)(*t->at++ - '0');
        char bytes[4];
        strbuf_add(&t->text, bytes, utf8_put(v, bytes));
    } else {
        strbuf_add(&t->text, letter ? meant + (letter - letters) : &c, 1);
    }
}

/* To the same quote, or to the end of the line. */
static void read_quoted(struct tokens *t, char quote) {
    while (*t->at && *t->at != quote && !strchr("\r\n", *t->at)) {
        if (*t->at == '\\' && t->at[1]) {
            t->at++;
            read_escape(t);
        } else {
            strbuf_add(&t->text, t->at++, 1);
        }
    }
    if (*t->at == quote) t->at++;
}

static int next(struct tokens *t) {
    skip(t);
    strbuf_reset(&t->text);
    char c = *t->at;
    t->has_text = true;
    if (begins_word(t, c)) {
        const char *from = t->at;
        while (goes_on(t, *t->at)) t->at++;
        strbuf_add(&t->text, from, (size_t)(t->at - from));
        return t->type = WORD;
    }
    if (c == '"' || c == '\'') {
        t->at++;
        read_quoted(t, c);
        return t->type = (unsigned char)c;
    }
    t->has_text = false;
    if (c == '-' || c == '.' || isdigit((unsigned char)c)) { /* a number has no text */
        const char *from = t->at;
        if (*t->at == '-') t->at++;
        while (*t->at == '.' || isdigit((unsigned char)*t->at)) t->at++;
        return t->type = t->at - from == 1 && !isdigit((unsigned char)c) ? (unsigned char)c : NUMBER;
    }
    if (c) t->at++;
    return t->type = (unsigned char)c; /* or END */
}

static void tokens_init(struct tokens *t, const char *text, const char *extra, struct strbuf *error) {
    *t = (struct tokens){.at = text, .extra = extra, .error = error};
    strbuf_init(&t->text, strlen(text) + 1);
    strbuf_reserve(&t->text, strlen(text)); /* all of it at once: what grows leaves copies behind */
}

static void tokens_free(struct tokens *t) {
    explicit_bzero(t->text.s, t->text.cap);
    strbuf_free(&t->text);
}

/* ---- modules ---- */

static char *text_of(const struct tokens *t) {
    return t->has_text ? secret_copy(strbuf_str(&t->text)) : NULL;
}

static int wrong(const struct tokens *t, const char *sentence) {
    strbuf_adds(t->error, sentence);
    return OE_INVALID;
}

static void module_free(struct module *m) {
    for (struct option *o = m->options, *after; o; o = after) {
        after = o->next;
        secret_free(o->name);
        secret_free(o->value);
        free(o);
    }
    secret_free(m->class);
    free(m);
}

void jaas_free(struct jaas *j) {
    if (!j) return;
    for (struct module *m = j->modules, *after; m; m = after) {
        after = m->next;
        module_free(m);
    }
    free(j);
}

static int read_flag(struct tokens *t) {
    static const char *const flags[] = {"required", "requisite", "sufficient", "optional"};
    if (next(t) == END) return wrong(t, "Login module control flag not specified in JAAS config");
    if (!t->has_text) return wrong(t, "Login module control flag is not available in the JAAS config");
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (!strcasecmp(strbuf_str(&t->text), flags[i])) return 0;
    strbuf_addf(t->error, "Invalid login module control flag '%s' in JAAS config", strbuf_str(&t->text));
    return OE_INVALID;
}

/* The last of two options with one name counts. */
static void add_option(struct module *m, char *name, char *value) {
    struct option **p = &m->options;
    while (*p && strcmp((*p)->name, name) != 0) p = &(*p)->next;
    if (*p) {
        secret_free(name);
        secret_free((*p)->value);
    } else {
        *p = xcalloc(1, sizeof **p);
        (*p)->name = name;
    }
    (*p)->value = value;
}

/* A word without "=" behind it is not shown: it may be the rest of a password that lacks its quotes. */
static int read_option(struct tokens *t, struct module *m) {
    char *name = text_of(t);
    bool is_key = name && next(t) == '=';
    if (is_key && next(t) != END && t->has_text) {
        add_option(m, name, text_of(t));
        return 0;
    }
    if (is_key)
        strbuf_addf(t->error, "Value not specified for key '%s' in JAAS config", name);
    else
        strbuf_adds(t->error, "An option in JAAS config is not of the form key=\"value\"");
    secret_free(name);
    return OE_INVALID;
}

/* Its class has just been read. */
static int read_module(struct tokens *t, struct module **out) {
    struct module *m = *out = xcalloc(1, sizeof *m);
    m->class = t->has_text ? text_of(t) : secret_copy("");
    int err = read_flag(t);
    while (!err && next(t) != END && t->type != ';') err = read_option(t, m);
    return err || t->type == ';' ? err : wrong(t, "JAAS config entry not terminated by semi-colon");
}

/* As many as there are, up to the end or a closing brace. */
static int read_modules(struct tokens *t, struct jaas *j, int *n) {
    struct module **last = &j->modules;
    for (*n = 0; next(t) != END && t->type != '}'; ++*n) {
        int err = read_module(t, last);
        if (err) return err;
        last = &(*last)->next;
    }
    return 0;
}

int jaas_parse(const char *text, struct jaas **out, struct strbuf *error) {
    struct tokens t;
    struct jaas *j = xcalloc(1, sizeof *j);
    int n = 0;
    tokens_init(&t, text, "", error);
    int err = read_modules(&t, j, &n);
    if (!err && (!n || t.type != END)) err = wrong(&t, "Login module not specified in JAAS config");
    if (!err && n > 1) {
        strbuf_addf(error, "JAAS config property contains %d login modules, should be 1 module", n);
        err = OE_INVALID;
    }
    tokens_free(&t);
    if (err) jaas_free(j);
    *out = err ? NULL : j;
    return err;
}

/* ---- files ---- */

static int read_section(struct tokens *t, struct jaas *j) {
    int n;
    if (next(t) != '{') return wrong(t, "a section's name is not followed by {");
    int err = read_modules(t, j, &n);
    if (err) return err;
    if (t->type != '}') return wrong(t, "a section is not closed by }");
    return next(t) == ';' ? 0 : wrong(t, "a section's } is not followed by ;");
}

int jaas_parse_file(const char *text, const char *const *names, struct jaas **out, struct strbuf *error) {
    struct tokens t;
    size_t best = SIZE_MAX;
    int err = 0;
    *out = NULL;
    if (!strncmp(text, "\xef\xbb\xbf", 3))
        text += 3; /* a BOM would become part of the first section's name */
    tokens_init(&t, text, "*", error);
    while (!err && next(&t) != END) {
        size_t rank = 0;
        struct jaas *j = xcalloc(1, sizeof *j);
        while (names[rank] && strcmp(names[rank], strbuf_str(&t.text)) != 0) rank++;
        err = t.has_text ? read_section(&t, j) : wrong(&t, "a section has no name");
        if (!err && names[rank] && rank < best) {
            struct jaas *worse = *out;
            *out = j;
            j = worse;
            best = rank;
        }
        jaas_free(j);
    }
    tokens_free(&t);
    if (err) {
        jaas_free(*out);
        *out = NULL;
    }
    return err;
}

/* Java leaves ${{…}} as it is, and a ${ that is not closed. */
static int expand_option(struct option *o, const char *(*lookup)(void *ctx, const char *name), void *ctx) {
    for (size_t done = 0;;) {
        char *open = strstr(o->value + done, "${");
        bool doubled = open && open[2] == '{';
        char *close = open ? strstr(open, doubled ? "}}" : "}") : NULL;
        if (!close) return 0;
        done = (size_t)(close - o->value);
        if (doubled) continue;

        *close = 0;
        const char *value = lookup(ctx, open + 2);
        if (!value) return OE_INVALID;

        *open = 0;
        done = strlen(o->value) + strlen(value);
        size_t size = done + strlen(close + 1) + 1;
        char *expanded = secret_alloc(size);
        if (!expanded) abort();
        snprintf(expanded, size, "%s%s%s", o->value, value, close + 1);
        secret_free(o->value);
        o->value = expanded;
    }
}

int jaas_expand(struct jaas *j, const char *(*lookup)(void *ctx, const char *name), void *ctx,
                struct strbuf *error) {
    for (struct module *m = j->modules; m; m = m->next)
        for (struct option *o = m->options; o; o = o->next) {
            if (!expand_option(o, lookup, ctx)) continue;
            /* The name is not shown: it may be a part of a password. */
            strbuf_addf(error, "the option %s has a ${name} that no JVM option -Dname=… sets", o->name);
            return OE_INVALID;
        }
    return 0;
}

void jaas_set_option(struct jaas *j, const char *name, const char *value) {
    if (j->modules) add_option(j->modules, secret_copy(name), secret_copy(value));
}

/* ---- reading ---- */

const char *jaas_class(const struct jaas *j) { return j->modules ? j->modules->class : ""; }

const char *jaas_class_at(const struct jaas *j, int index) {
    const struct module *m = j->modules;
    for (; m && index > 0; index--) m = m->next;
    return m ? m->class : NULL;
}

const char *jaas_option(const struct jaas *j, const char *class, const char *name) {
    for (const struct module *m = j->modules; m; m = m->next) {
        if (class && strcmp(m->class, class) != 0) continue;
        for (const struct option *o = m->options; o; o = o->next)
            if (!strcmp(o->name, name)) return o->value;
    }
    return NULL;
}

const char *jaas_option_at(const struct jaas *j, int index) {
    for (const struct module *m = j->modules; m; m = m->next)
        for (const struct option *o = m->options; o; o = o->next)
            if (!index--) return o->name;
    return NULL;
}

/* ---- writing ---- */

static void write_quoted(struct strbuf *out, const char *text) {
    strbuf_adds(out, "\"");
    for (const char *p = text; *p; p++) {
        if (strchr("\"\\\r\n", *p))
            strbuf_addf(out, "\\%03o", (unsigned)*p);
        else
            strbuf_add(out, p, 1);
    }
    strbuf_adds(out, "\"");
}

/* A client takes one module, so it gets the options of all. */
void jaas_write_login(const struct jaas *j, struct strbuf *out) {
    write_quoted(out, jaas_class(j));
    strbuf_adds(out, " required");
    for (const struct module *m = j->modules; m; m = m->next)
        for (const struct option *o = m->options; o; o = o->next) {
            if (!strncmp(o->name, "user_", 5) || jaas_option(j, NULL, o->name) != o->value) continue;
            strbuf_adds(out, " ");
            write_quoted(out, o->name);
            strbuf_adds(out, "=");
            write_quoted(out, o->value);
        }
    strbuf_adds(out, ";");
}
