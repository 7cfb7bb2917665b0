/* Compares types, enums, numbers, strings and arrays. A limit of the reader holds if any one of the writer's
 * nodes has a limit that is at least as tight. */
#include <stdio.h>

#include "data/formats/json/compare.h"

enum { RULE_TEXT = 40 };

/* "minLength" and "ADDED" make "MIN_LENGTH_ADDED". */
static const char *rule_of(const char *keyword, const char *change, char rule[RULE_TEXT]) {
    int n = 0;
    for (; *keyword; keyword++) {
        if (*keyword <= 'Z') rule[n++] = '_';
        rule[n++] = (char)(*keyword & ~32);
    }
    snprintf(rule + n, (size_t)(RULE_TEXT - n), "_%s", change);
    return rule;
}

/* had: NULL if the writer lacks the keyword. */
static void tightened(struct comparison *c, const char *keyword, const char *change, const struct jvalue *has,
                      const struct jvalue *had, const struct jplace *at) {
    char rule[RULE_TEXT];
    struct jvalue none = jvalue_string("none");
    rule_of(keyword, had ? change : "ADDED", rule);
    if (!had) had = &none;
    conflict(c, rule, AT_KEYWORD(at, keyword), "The %s schema has the %s %.*s, and the %s schema has %.*s",
             c->reader, keyword, JVALUE_SHOWN(has), c->writer, JVALUE_SHOWN(had));
}

/* The node with the writer's tightest limit, or NULL. */
static const struct node *tightest(const struct writer *w, enum count k) {
    const struct node *best = NULL;
    uint32_t limit = count_default(k);
    for (uint32_t i = 0; i < w->all.n; i++) {
        uint32_t own = w->all.at[i]->counts[k];
        if (k % 2 ? own >= limit : own <= limit) continue;
        best = w->all.at[i];
        limit = own;
    }
    return best;
}

/* own: the writer's node with that limit, or NULL. */
static void compare_count(struct comparison *c, const struct node *r, const struct node *own, enum count k,
                          const struct jplace *at) {
    uint32_t limit = own ? own->counts[k] : count_default(k);
    if (k % 2 ? limit <= r->counts[k] : limit >= r->counts[k]) return;
    const char *keyword = count_keyword(k);
    const struct jvalue one = jvalue_string("1"), *has = jvalue_get(r->source, keyword);
    tightened(c, keyword, k % 2 ? "DECREASED" : "INCREASED", has && has->kind == J_NUMBER ? has : &one,
              own && limit != count_default(k) ? jvalue_get(own->source, keyword) : NULL, at);
}

void compare_counts(struct comparison *c, const struct node *r, const struct writer *w, enum count min,
                    const struct jplace *at) {
    compare_count(c, r, tightest(w, min), min, at);
    compare_count(c, r, tightest(w, min + 1), min + 1, at);
}

/* ---- numbers and strings ---- */

static bool bound_is_implied(enum bound b, const struct decimal *limit, const struct number *own) {
    if (b == MULTIPLE_OF) return own[b].text && bound_holds(b, limit, &own[b].value);
    const struct number *inclusive = &own[b % 2], *exclusive = &own[b % 2 + EXCLUSIVE_MINIMUM];
    return (inclusive->text && bound_holds(b, limit, &inclusive->value)) ||
           (exclusive->text && bound_holds(b % 2, limit, &exclusive->value));
}

static void compare_bound(struct comparison *c, const struct node *r, const struct writer *w, enum bound b,
                          const struct jplace *at) {
    const struct number *limit = &r->bounds[b], *had = NULL;
    const struct decimal one = {"1", 1, 1, 1};
    if (b == MULTIPLE_OF && !(w->types & T_FRACTION) && decimal_is_multiple(&one, &limit->value)) return;
    for (uint32_t i = 0; i < w->all.n; i++) {
        const struct number *own = w->all.at[i]->bounds;
        c->budget.steps -= limit->text->len / 4;
        if (own && bound_is_implied(b, &limit->value, own)) return;
        if (own && own[b].text) had = &own[b];
    }
    const char *change = b % 2 ? "DECREASED" : "INCREASED";
    if (b == MULTIPLE_OF)
        change = had && decimal_is_multiple(&limit->value, &had->value) ? "EXPANDED" : "CHANGED";
    tightened(c, bound_keyword(b), change, limit->text, had ? had->text : NULL, at);
}

static void compare_pattern(struct comparison *c, const struct node *r, const struct writer *w,
                            const struct jplace *at) {
    const struct jvalue *had = NULL;
    for (uint32_t i = 0; i < w->all.n; i++) {
        if (!w->all.at[i]->pattern) continue;
        had = w->all.at[i]->pattern->text;
        if (!jvalue_compare(had, r->pattern->text, &c->budget.steps)) return;
    }
    tightened(c, "pattern", "CHANGED", r->pattern->text, had, at);
}

/* ---- arrays ---- */

/* What the node asks of the item at an index; NULL: nothing. surely: see family_of. */
static const struct node *item_of(struct comparison *c, const struct node *n, uint32_t index, bool surely) {
    if (index < n->many[PREFIX].n) return n->many[PREFIX].at[index].node;
    if (n->one[ITEMS] || !n->one[UNEVALUATED_ITEMS]) return n->one[ITEMS];
    struct nodes family = family_of(c, n, surely);
    for (uint32_t i = 0; i < family.n; i++) {
        const struct node *m = family.at[i];
        if (index < m->many[PREFIX].n || m->one[ITEMS] || (m != n && m->one[UNEVALUATED_ITEMS]) ||
            (m->one[CONTAINS] && !surely))
            return NULL;
    }
    return n->one[UNEVALUATED_ITEMS];
}

/* From this index on, the node asks the same of all items. */
static uint32_t prefix_length(struct comparison *c, const struct node *n) {
    uint32_t length = n->many[PREFIX].n;
    struct nodes family = n->one[UNEVALUATED_ITEMS] ? family_of(c, n, false) : (struct nodes){0};
    for (uint32_t i = 0; i < family.n; i++)
        if (family.at[i]->many[PREFIX].n > length) length = family.at[i]->many[PREFIX].n;
    return length;
}

/* written: how many positions the writer describes one by one. */
static void compare_position(struct comparison *c, const struct node *r, const struct node *item,
                             const struct writer *own, uint32_t index, uint32_t written,
                             const struct jplace *up) {
    const struct jplace *at = AT_INDEX(up, "items", index);
    bool read = index < r->many[PREFIX].n;
    /* Confluent's registry and Karapace never let a list become a tuple, even one that fits. */
    if (read && (!written || (index >= written && !own->all.n)) && !(c->exact && covers(c, item, own))) {
        conflict(c, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", at,
                 "The %s schema restricts item %u, which the %s schema does not describe", c->reader, index,
                 c->writer);
        return;
    }
    if (covers(c, item, own)) return;
    if (!read && !item->types) {
        conflict(c, "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL", at,
                 "The %s schema does not allow item %u, which the %s schema has", c->reader, index,
                 c->writer);
        return;
    }
    compare(c, item, own, at);
    if (read != (index < written))
        conflict(c,
                 read ? "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
                      : "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL",
                 at, "The %s schema does not accept all that the %s schema allows as item %u", c->reader,
                 c->writer, index);
}

static void compare_rest(struct comparison *c, const struct node *r, const struct node *item,
                         const struct writer *own, const struct jplace *up) {
    const char *keyword = !r->one[ITEMS]      ? "unevaluatedItems"
                          : r->many[PREFIX].n ? "additionalItems"
                                              : "items";
    char rule[RULE_TEXT];
    if (item->types && own->all.n)
        compare(c, item, own, AT_KEYWORD(up, keyword));
    else if (!covers(c, item, own))
        conflict(c,
                 !strcmp(keyword, "items") ? "SCHEMA_ADDED"
                                           : rule_of(keyword, item->types ? "NARROWED" : "REMOVED", rule),
                 AT_KEYWORD(up, keyword), "The %s schema %s items that the %s schema allows", c->reader,
                 item->types ? "restricts" : "forbids", c->writer);
}

static void compare_items(struct comparison *c, const struct node *r, const struct writer *w,
                          const struct jplace *at) {
    const struct node *shortest = tightest(w, MAX_ITEMS);
    uint32_t written = 0, last = prefix_length(c, r);
    for (uint32_t k = 0; k < w->all.n; k++) {
        uint32_t length = prefix_length(c, w->all.at[k]);
        if (length > written) written = length;
    }
    if (written > last) last = written;
    for (uint32_t i = 0; i <= last && !(shortest && i >= shortest->counts[MAX_ITEMS]) && goes_on(c); i++) {
        struct writer own = WRITER_ANY;
        c->budget.steps -= w->all.n;
        for (uint32_t k = 0; k < w->all.n; k++) writer_add(c, &own, item_of(c, w->all.at[k], i, false));
        if (!own.types) return; /* the writer's arrays end here */
        const struct node *item = item_of(c, r, i, c->exact);
        if (!item || !node_target(item)->restricts) continue;
        if (i < last)
            compare_position(c, r, item, &own, i, written, at);
        else
            compare_rest(c, r, item, &own, at);
    }
}

static void compare_contains(struct comparison *c, const struct node *r, const struct writer *w,
                             const struct jplace *at) {
    bool has_max = r->counts[MAX_CONTAINS] < UINT32_MAX;
    if (!has_max && !r->counts[MIN_CONTAINS]) return;
    const struct node *similar = NULL;
    for (uint32_t i = 0; i < w->all.n; i++) {
        const struct node *own = w->all.at[i];
        if (!own->one[CONTAINS]) continue;
        struct writer contained = writer_of(c, own->one[CONTAINS]);
        if (has_max ? !equivalent(c, r->one[CONTAINS], own->one[CONTAINS])
                    : !covers(c, r->one[CONTAINS], &contained))
            continue;
        if (own->counts[MIN_CONTAINS] >= r->counts[MIN_CONTAINS] &&
            own->counts[MAX_CONTAINS] <= r->counts[MAX_CONTAINS])
            return;
        similar = own;
    }
    for (int k = MIN_CONTAINS; similar && k <= MAX_CONTAINS; k++) compare_count(c, r, similar, k, at);
    if (!similar)
        conflict(c, "SCHEMA_ADDED", AT_KEYWORD(at, "contains"),
                 "The %s schema's `contains` asks for items that the %s schema does not promise", c->reader,
                 c->writer);
}

static void compare_arrays(struct comparison *c, const struct node *r, const struct writer *w,
                           const struct jplace *at) {
    compare_items(c, r, w, at);
    compare_counts(c, r, w, MIN_ITEMS, at);
    bool unique = !r->unique_items;
    for (uint32_t i = 0; i < w->all.n; i++) unique |= w->all.at[i]->unique_items;
    if (!unique)
        conflict(c, "UNIQUE_ITEMS_ADDED", AT_KEYWORD(at, "uniqueItems"),
                 "The %s schema asks for unique items, and the %s schema does not", c->reader, c->writer);
    if (r->one[CONTAINS]) compare_contains(c, r, w, at);
}

/* ---- all types ---- */

static bool is_connect_bytes(const struct node *n) {
    const struct jvalue *type = jvalue_get(n->source, "connect.type"), bytes = jvalue_string("bytes");
    return type && type->kind == J_STRING && !jvalue_order(type, &bytes);
}

static void compare_types(struct comparison *c, const struct node *r, const struct writer *w,
                          const struct jplace *at) {
    unsigned lost = w->types & ~(unsigned)r->types;
    if (!lost || (!c->exact && w->all.n && is_connect_bytes(r) && is_connect_bytes(w->all.at[0]))) return;
    const struct jvalue *list = jvalue_get(r->source, "type");
    const char *rule = "TYPE_CHANGED";
    if (lost == T_FRACTION && r->types & T_INTEGER)
        rule = "TYPE_NARROWED";
    else if (list && list->kind == J_ARRAY && !(r->types & ~w->types) && w->types != T_ANY)
        rule = "SUM_TYPE_NARROWED";
    char has[TYPES_TEXT], had[TYPES_TEXT];
    conflict(c, rule, at, "The %s schema allows %s here, and the %s schema allows %s", c->reader,
             c->loud ? types_text(r->types, has) : "", c->writer, c->loud ? types_text(w->types, had) : "");
}

/* Whether the reader's enum has all values of these types; only null and the booleans are so few. */
static bool lists_all(struct comparison *c, const struct node *r, unsigned types) {
    for (enum jkind kind = J_NULL; kind <= J_TRUE; kind++) {
        struct jvalue v = {.kind = kind};
        if (type_of(&v) & types && !jvalue_is_among(&v, r->values, &c->budget.steps)) return false;
    }
    return !(types & ~(unsigned)(T_NULL | T_BOOLEAN));
}

static void compare_enums(struct comparison *c, const struct node *r, const struct writer *w,
                          const struct jplace *up) {
    const struct jvalue *own = NULL, *lost = NULL;
    for (uint32_t k = 0; k < w->all.n; k++) {
        if (!w->all.at[k]->values) continue;
        own = w->all.at[k]->values;
        lost = NULL;
        for (uint32_t i = 0; i < own->len && !lost && c->budget.steps >= 0; i++)
            if (writer_has_type_of(c, w, &own->items[i]) &&
                !jvalue_is_among(&own->items[i], r->values, &c->budget.steps))
                lost = &own->items[i];
        if (!lost) return;
    }
    const struct jplace *at = AT_KEYWORD(up, r->is_const ? "const" : "enum");
    if (!own) {
        if (!lists_all(c, r, w->types))
            conflict(c, "TYPE_CHANGED", up,
                     "The %s schema allows only listed values, and the %s schema others too", c->reader,
                     c->writer);
        return;
    }
    bool gained = false;
    for (uint32_t i = 0; c->loud && i < r->values->len && !gained; i++)
        gained = !jvalue_is_among(&r->values->items[i], own, &c->budget.steps);
    struct strbuf text;
    strbuf_init(&text, SCHEMA_TEXT_MAX);
    if (c->loud) jvalue_print(lost, JPRINT_AS_WRITTEN, &text);
    struct jvalue shown = jvalue_string(strbuf_str(&text));
    conflict(c, gained ? "ENUM_ARRAY_CHANGED" : "ENUM_ARRAY_NARROWED", at,
             "The %s schema lacks the value %.*s, which the %s schema allows", c->reader,
             JVALUE_SHOWN(&shown), c->writer);
    strbuf_free(&text);
}

void compare_keywords(struct comparison *c, const struct node *r, const struct writer *w,
                      const struct jplace *at) {
    unsigned shared = w->types & r->types;
    compare_types(c, r, w, at);
    if (r->values && shared && goes_on(c)) compare_enums(c, r, w, at);
    for (int b = 0; shared & T_NUMBER && r->bounds && b < BOUNDS; b++)
        if (r->bounds[b].text) compare_bound(c, r, w, b, at);
    if (shared & T_STRING) compare_counts(c, r, w, MIN_LENGTH, at);
    if (shared & T_STRING && r->pattern) compare_pattern(c, r, w, at);
    if (shared & T_ARRAY && goes_on(c)) compare_arrays(c, r, w, at);
    if (shared & T_OBJECT && goes_on(c)) compare_objects(c, r, w, at);
}
