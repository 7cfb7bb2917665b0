/* Checks a value against a node, and stops at the first thing that does not fit. All work is charged to the
 * budget, so a schema whose references multiply ends in OE_LIMIT, not in hours.
 *
 * For unevaluatedProperties and unevaluatedItems, `seen` has a byte for each member or item of the value,
 * which is set when a keyword has evaluated it. It is NULL when no node above asks. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "data/formats/format.h"
#include "data/formats/json/model.h"

/* The resources with dynamic anchors that the check has entered, innermost first. */
struct scope {
    const struct scope *outer;
    const struct resource *resource;
};

struct check {
    struct budget *budget;
    struct schema_problem *why; /* NULL while a failure is only one of the alternatives */
    const struct scope *scope;
};

/* A value at its place. */
struct subject {
    const struct jvalue *value;
    const struct jplace *place;
    uint8_t *seen;
    unsigned type;
};

static bool fits(struct check *c, const struct node *n, const struct subject *s);

__attribute__((format(printf, 3, 4), noinline)) static bool misfit(const struct check *c,
                                                                   const struct jplace *place,
                                                                   const char *format, ...) {
    if (!c->why) return false;
    char what[sizeof c->why->text], where[JPLACE_TEXT];
    va_list args;
    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    schema_refuse(c->why, OE_MALFORMED, "%s %s", place ? jplace_text(place, where) : "the value", what);
    return false;
}

static bool pay(const struct check *c, int64_t steps) { return (c->budget->steps -= steps) >= 0; }

static bool give_up(const struct check *c) {
    c->budget->steps = -1;
    return false;
}

static bool part_fits(struct check *c, const struct node *n, const struct jvalue *v,
                      const struct jplace *at) {
    if (v->kind == J_NUMBER && !pay(c, v->len / 8)) return false;
    return fits(c, n, &(struct subject){v, at, NULL, type_of(v)});
}

/* As fits, for a node that may fail without harm: nothing is said, and what it saw counts only if it fits. */
static bool try_node(struct check *c, const struct node *n, const struct subject *s) {
    if (!(n->admits & s->type)) return false;
    struct schema_problem *why = c->why;
    struct subject own = *s;
    if (s->seen) own.seen = pay(c, 2 + s->value->len / 8) ? calloc(s->value->len + 1, 1) : NULL;
    if (s->seen && !own.seen) return give_up(c);
    c->why = NULL;
    bool ok = fits(c, n, &own);
    c->why = why;
    for (uint32_t i = 0; ok && s->seen && i < s->value->len; i++) s->seen[i] |= own.seen[i];
    if (s->seen) free(own.seen);
    return ok;
}

/* min: a lower limit; the upper one is checked too. */
static bool count_fits(const struct check *c, const struct node *n, enum count min, uint32_t count,
                       const char *things, const struct subject *s) {
    if (count >= n->counts[min] && count <= n->counts[min + 1]) return true;
    enum count broken = count < n->counts[min] ? min : min + 1;
    return misfit(c, s->place, "has %u %s, but %s is %u", count, things, count_keyword(broken),
                  n->counts[broken]);
}

/* ---- numbers and strings ---- */

static bool number_fits(const struct check *c, const struct node *n, const struct subject *s) {
    if (!n->bounds) return true;
    if (!pay(c, 2 + (n->bounds[MULTIPLE_OF].text ? 16 + s->value->len : s->value->len / 4))) return false;
    struct decimal d = decimal_of(s->value);
    for (int b = 0; b < BOUNDS; b++)
        if (n->bounds[b].text && !bound_holds(b, &n->bounds[b].value, &d))
            return misfit(c, s->place, "is %.*s, but %s is %.*s", JVALUE_SHOWN(s->value), bound_keyword(b),
                          JVALUE_SHOWN(n->bounds[b].text));
    return true;
}

static bool string_fits(const struct check *c, const struct node *n, const struct subject *s) {
    const struct jvalue *v = s->value;
    if (v->len > n->counts[MAX_LENGTH] || v->len / 4 < n->counts[MIN_LENGTH]) {
        if (!pay(c, v->len / 16)) return false;
        uint32_t characters = 0;
        for (uint32_t i = 0; i < v->len; i++) characters += (v->text[i] & 0xc0) != 0x80;
        if (!count_fits(c, n, MIN_LENGTH, characters, "characters", s)) return false;
    }
    return !n->pattern || pattern_is_in(n->pattern, v, c->budget) ||
           misfit(c, s->place, "does not match the pattern '%.*s'", JVALUE_SHOWN(n->pattern->text));
}

/* ---- arrays ---- */

static bool items_are_unique(const struct check *c, const struct subject *s) {
    uint32_t n = s->value->len;
    struct jvalue *sorted = pay(c, n) ? malloc(n * sizeof *sorted) : NULL;
    if (!sorted) return give_up(c);
    int64_t *steps = &c->budget->steps;
    jvalue_sort(memcpy(sorted, s->value->items, n * sizeof *sorted), n, steps);
    bool unique = true;
    for (uint32_t i = 1; i < n && unique; i++)
        unique = *steps >= 0 && jvalue_compare(&sorted[i - 1], &sorted[i], steps);
    free(sorted);
    return unique || misfit(c, s->place, "has an item twice, but uniqueItems is set");
}

static bool contains_enough(struct check *c, const struct node *n, const struct subject *s) {
    struct schema_problem *why = c->why;
    bool marks = s->seen && n->resource->draft >= DRAFT_2020;
    bool counts_all = marks || n->counts[MAX_CONTAINS] < UINT32_MAX;
    uint32_t found = 0;
    c->why = NULL;
    for (uint32_t i = 0; i < s->value->len && (counts_all || found < n->counts[MIN_CONTAINS]); i++) {
        if (!pay(c, 0)) break;
        if (!part_fits(c, n->one[CONTAINS], &s->value->items[i], NULL)) continue;
        found++;
        if (marks) s->seen[i] = true;
    }
    c->why = why;
    return count_fits(c, n, MIN_CONTAINS, found, "items that fit `contains`", s);
}

static bool array_fits(struct check *c, const struct node *n, const struct subject *s) {
    const struct jvalue *v = s->value;
    if (!count_fits(c, n, MIN_ITEMS, v->len, "items", s)) return false;
    for (uint32_t i = 0; i < v->len; i++) {
        const struct node *item = i < n->many[PREFIX].n ? n->many[PREFIX].at[i].node : n->one[ITEMS];
        if (!item) break;
        if (!part_fits(c, item, &v->items[i], &(struct jplace){s->place, .index = (int32_t)i})) return false;
        if (s->seen) s->seen[i] = true;
    }
    if (n->unique_items && v->len > 1 && !items_are_unique(c, s)) return false;
    return !n->one[CONTAINS] || contains_enough(c, n, s);
}

/* ---- objects ---- */

/* The first of the names that the object lacks, or NULL. */
static const struct jvalue *lacking(const struct check *c, const struct jvalue *object,
                                    const struct jvalue *names) {
    for (uint32_t i = 0; names && names->kind == J_ARRAY && i < names->len; i++)
        if (!pay(c, 1 + names->items[i].len / 32) || !jvalue_member(object, &names->items[i]))
            return &names->items[i];
    return NULL;
}

static bool member_fits(struct check *c, const struct node *n, const struct subject *s, uint32_t index) {
    const struct jmember *m = &s->value->members[index];
    struct jplace place = {s->place, .name = &m->name};
    if (!pay(c, 1 + m->name.len / 32)) return false;
    const struct node *named = entries_find(&n->many[PROPERTIES], &m->name);
    if (named && !part_fits(c, named, &m->value, &place)) return false;
    bool evaluated = named;
    for (uint32_t i = 0; i < n->many[PATTERNS].n && pay(c, 0); i++) {
        const struct entry *e = &n->many[PATTERNS].at[i];
        if (!pattern_is_in(e->pattern, &m->name, c->budget)) continue;
        if (!part_fits(c, e->node, &m->value, &place)) return false;
        evaluated = true;
    }
    if (!evaluated && n->one[ADDITIONAL] && !part_fits(c, n->one[ADDITIONAL], &m->value, &place))
        return false;
    if (s->seen && (evaluated || n->one[ADDITIONAL])) s->seen[index] = true;
    if (n->one[PROPERTY_NAMES] &&
        !try_node(c, n->one[PROPERTY_NAMES], &(struct subject){&m->name, .type = T_STRING}))
        return misfit(c, &place, "has a name that propertyNames does not allow");
    const struct node *dependent = entries_find(&n->many[DEPENDENT], &m->name);
    if (dependent && !fits(c, dependent, s)) return false;
    const struct jmember *needs = n->depends ? jvalue_member(node_dependencies(n), &m->name) : NULL;
    const struct jvalue *missing = needs ? lacking(c, s->value, &needs->value) : NULL;
    return !missing || misfit(c, &place, "needs the property '%.*s' beside it", JVALUE_SHOWN(missing));
}

static bool object_fits(struct check *c, const struct node *n, const struct subject *s) {
    if (!count_fits(c, n, MIN_PROPERTIES, s->value->len, "properties", s)) return false;
    const struct jvalue *missing = lacking(c, s->value, n->required);
    if (missing) return misfit(c, s->place, "lacks the required property '%.*s'", JVALUE_SHOWN(missing));
    bool looks = n->many[PROPERTIES].n || n->many[PATTERNS].n || n->many[DEPENDENT].n || n->depends ||
                 n->one[ADDITIONAL] || n->one[PROPERTY_NAMES];
    for (uint32_t i = 0; looks && i < s->value->len; i++)
        if (!member_fits(c, n, s, i)) return false;
    return true;
}

/* ---- in place ---- */

static const struct node *target_of(const struct check *c, const struct node *n) {
    const struct node *target = n->one[REF];
    for (const struct scope *s = c->scope; n->dynamic_anchor && s && pay(c, 2); s = s->outer) {
        const struct anchor *a = resource_anchor(s->resource, n->dynamic_anchor);
        if (a && a->dynamic) target = a->node;
    }
    return target;
}

static bool choice_fits(struct check *c, const struct node *n, enum group g, const struct subject *s) {
    const struct entries *e = &n->many[g];
    const struct node *candidate = NULL;
    uint32_t candidates = 0, fitting = 0, enough = g == ONE_OF ? 2 : s->seen ? e->n : 1;
    if (!pay(c, e->n / 4)) return false;
    for (uint32_t i = 0; i < e->n; i++) {
        if (!(e->at[i].node->admits & s->type)) continue;
        candidate = e->at[i].node;
        candidates++;
    }
    /* As in "null or an address": the only one of this type knows best what is wrong. */
    if (candidates == 1) return fits(c, candidate, s);
    for (uint32_t i = 0; i < e->n && fitting < enough; i++) fitting += try_node(c, e->at[i].node, s);
    if (g == ONE_OF ? fitting == 1 : fitting > 0) return true;
    return misfit(c, s->place, "fits %s of the %u schemas in %s", fitting ? "more than one" : "none", e->n,
                  g == ONE_OF ? "oneOf" : "anyOf");
}

static bool combination_fits(struct check *c, const struct node *n, const struct subject *s) {
    if (n->one[REF] && !fits(c, target_of(c, n), s)) return false;
    for (uint32_t i = 0; i < n->many[ALL_OF].n; i++)
        if (!fits(c, n->many[ALL_OF].at[i].node, s)) return false;
    for (int g = ANY_OF; g <= ONE_OF; g++)
        if (n->many[g].n && !choice_fits(c, n, g, s)) return false;
    if (n->one[NOT] && try_node(c, n->one[NOT], &(struct subject){s->value, .type = s->type}))
        return misfit(c, s->place, "fits the schema in `not`");
    const struct node *then = n->one[IF] ? n->one[try_node(c, n->one[IF], s) ? THEN : ELSE] : NULL;
    return !then || fits(c, then, s);
}

static bool keywords_fit(struct check *c, const struct node *n, const struct subject *s) {
    if (n->values && !jvalue_is_among(s->value, n->values, &c->budget->steps))
        return misfit(c, s->place, n->is_const ? "is not the value of const" : "is not a value of the enum");
    if (s->type & T_NUMBER && !number_fits(c, n, s)) return false;
    if (s->type == T_STRING && !string_fits(c, n, s)) return false;
    if (s->type == T_ARRAY && !array_fits(c, n, s)) return false;
    if (s->type == T_OBJECT && !object_fits(c, n, s)) return false;
    return !n->combines || combination_fits(c, n, s);
}

/* `rest` applies to what the node's other keywords leave unevaluated. */
static bool fits_with_rest(struct check *c, const struct node *n, const struct node *rest,
                           const struct subject *s) {
    const struct jvalue *v = s->value;
    struct subject own = *s;
    own.seen = pay(c, 2 + v->len / 8) ? calloc(v->len + 1, 1) : NULL;
    if (!own.seen) return give_up(c);
    bool ok = keywords_fit(c, n, &own), object = v->kind == J_OBJECT;
    for (uint32_t i = 0; ok && i < v->len; i++) {
        struct jplace place = {s->place, .name = object ? &v->members[i].name : NULL, (int32_t)i};
        ok = own.seen[i] || part_fits(c, rest, object ? &v->members[i].value : &v->items[i], &place);
    }
    free(own.seen);
    if (ok && s->seen) memset(s->seen, true, v->len);
    return ok;
}

__attribute__((noinline)) static bool wrong_type(const struct check *c, const struct node *n,
                                                 const struct subject *s) {
    char is[TYPES_TEXT], wanted[TYPES_TEXT];
    if (!n->types) return misfit(c, s->place, "is not allowed");
    return c->why && misfit(c, s->place, "is of type %s, but must be of type %s", types_text(s->type, is),
                            types_text(n->types, wanted));
}

static bool fits(struct check *c, const struct node *n, const struct subject *s) {
    if (!budget_descend(c->budget)) return false;
    if (!n->restricts) return true;
    if (!(n->types & s->type)) return wrong_type(c, n, s);
    struct scope scope = {c->scope, n->resource};
    if (n->resource->has_dynamic_anchors && !(c->scope && c->scope->resource == n->resource))
        c->scope = &scope;
    const struct node *rest = s->type == T_OBJECT  ? n->one[UNEVALUATED_PROPERTIES]
                              : s->type == T_ARRAY ? n->one[UNEVALUATED_ITEMS]
                                                   : NULL;
    bool ok = rest ? fits_with_rest(c, n, rest, s) : keywords_fit(c, n, s);
    c->scope = scope.outer;
    return ok;
}

int node_validate(const struct node *n, const struct jvalue *v, struct budget *s,
                  struct schema_problem *why) {
    struct check c = {s, why, NULL};
    bool ok = part_fits(&c, n, v, NULL);
    if (s->steps >= 0) return ok ? 0 : OE_MALFORMED;
    if (why)
        schema_refuse(
            why, OE_LIMIT,
            "checking the value takes too many steps; simplify the schema's patterns or alternatives");
    return OE_LIMIT;
}
