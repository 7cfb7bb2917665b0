/* Compares objects. A property that either side names is checked against what the other side allows for it:
 * by its name, by a pattern, or as an additional property. So in an open model, adding a property is a
 * conflict and removing one is not; in a closed model it is the reverse. Then follow the names that neither
 * side has. */
#include "data/formats/json/compare.h"

static bool has_name(struct comparison *c, const struct jvalue *sorted, const struct jvalue *name) {
    return sorted && jvalue_is_among(name, sorted, &c->budget.steps);
}

static bool requires(struct comparison *c, const struct writer *w, const struct jvalue *name) {
    for (uint32_t i = 0; i < w->all.n && --c->budget.steps >= 0; i++)
        if (has_name(c, w->all.at[i]->required, name)) return true;
    return false;
}

static const struct node *named(struct comparison *c, const struct node *n, const struct jvalue *name) {
    c->budget.steps -= 1 + name->len / 32;
    return entries_find(&n->many[PROPERTIES], name);
}

static bool declares(struct comparison *c, const struct nodes *all, const struct jvalue *name) {
    for (uint32_t i = 0; i < all->n; i++)
        if (named(c, all->at[i], name)) return true;
    return false;
}

/* The nodes whose keywords decide which properties are left to n's additional or unevaluated ones. */
static struct nodes deciders(struct comparison *c, const struct node *const *n, bool surely) {
    if ((*n)->one[ADDITIONAL] || !(*n)->one[UNEVALUATED_PROPERTIES] || !(*n)->combines)
        return (struct nodes){(const struct node **)(uintptr_t)n, 1, 0};
    return family_of(c, *n, surely);
}

static const struct node *rest_of(const struct node *n) {
    return n->one[ADDITIONAL] ? n->one[ADDITIONAL] : n->one[UNEVALUATED_PROPERTIES];
}

/* What the node asks of a property that no name or pattern of its own is for; NULL: nothing. */
static const struct node *rest_for(struct comparison *c, const struct node *n, const struct jvalue *name,
                                   bool surely) {
    struct nodes family = deciders(c, &n, surely);
    for (uint32_t i = 1; i < family.n; i++) {
        const struct node *m = family.at[i];
        if (rest_of(m) || named(c, m, name)) return NULL;
        for (uint32_t k = 0; k < m->many[PATTERNS].n && c->budget.steps >= 0; k++)
            if (pattern_is_in(m->many[PATTERNS].at[k].pattern, name, &c->budget)) return NULL;
    }
    return rest_of(n);
}

/* What the writer allows as the property's value. */
static struct writer property_of(struct comparison *c, const struct writer *w, const struct jvalue *name) {
    struct writer value = WRITER_ANY;
    for (uint32_t i = 0; i < w->all.n && c->budget.steps >= 0; i++) {
        const struct node *n = w->all.at[i], *found = named(c, n, name);
        writer_add(c, &value, found);
        for (uint32_t k = 0; k < n->many[PATTERNS].n && c->budget.steps >= 0; k++) {
            if (!pattern_is_in(n->many[PATTERNS].at[k].pattern, name, &c->budget)) continue;
            found = n->many[PATTERNS].at[k].node;
            writer_add(c, &value, found);
        }
        if (!found) writer_add(c, &value, rest_for(c, n, name, false));
        if (n->one[PROPERTY_NAMES] && !c->dynamic &&
            node_validate(n->one[PROPERTY_NAMES], name, &c->budget, NULL))
            value.types = 0;
    }
    return value;
}

static bool has_default(const struct comparison *c, const struct node *n) {
    for (; n && !c->exact; n = n->dynamic_anchor ? NULL : n->one[REF])
        if (jvalue_get(n->source, "default")) return true;
    return false;
}

/* ---- properties with names ---- */

/* The reader names it, and the writer does not. */
static void compare_added(struct comparison *c, const struct node *r, const struct entry *e,
                          const struct writer *value, const struct jplace *at) {
    bool required = has_name(c, r->required, e->name), defaulted = has_default(c, e->node);
    if (covers(c, e->node, value) || (c->to->lenient && !c->exact && (!required || defaulted))) return;
    if (value->all.n) {
        compare(c, e->node, value, at);
        conflict(c, "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at,
                 "The %s schema has the property '%.*s', for which the %s schema allows other values too",
                 c->reader, JVALUE_SHOWN(e->name), c->writer);
        return;
    }
    conflict(
        c,
        !required   ? "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"
        : defaulted ? "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL"
                    : "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
        at,
        "The %s schema has the property '%.*s', but the %s schema has an open content model, in which it "
        "may have any value (\"additionalProperties\": false closes a model)",
        c->reader, JVALUE_SHOWN(e->name), c->writer);
}

/* The reader's schema is not for this name alone. */
static void compare_unnamed(struct comparison *c, const struct node *schema, const struct jvalue *name,
                            const struct writer *value, const struct jplace *at) {
    if (covers(c, schema, value) || (c->to->lenient && !c->exact)) return;
    if (!schema->types) {
        conflict(c, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", at,
                 "The %s schema has a closed content model and lacks the property '%.*s' of the %s schema",
                 c->reader, JVALUE_SHOWN(name), c->writer);
        return;
    }
    compare(c, schema, value, at);
    conflict(c, "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", at,
             "The %s schema does not accept all values of the %s schema's property '%.*s'", c->reader,
             c->writer, JVALUE_SHOWN(name));
}

/* Against the reader's patterns, or what it asks of additional properties. */
static void compare_written(struct comparison *c, const struct node *r, const struct writer *w,
                            const struct jvalue *name, const struct jplace *up) {
    const struct jplace *at = AT_NAME(up, "properties", name);
    bool found = named(c, r, name);
    if (found && !r->many[PATTERNS].n) return;
    struct writer value = property_of(c, w, name);
    for (uint32_t k = 0; k < r->many[PATTERNS].n && goes_on(c); k++) {
        if (!pattern_is_in(r->many[PATTERNS].at[k].pattern, name, &c->budget)) continue;
        compare_unnamed(c, r->many[PATTERNS].at[k].node, name, &value, at);
        found = true;
    }
    if (!found) compare_unnamed(c, rest_for(c, r, name, c->exact), name, &value, at);
}

static void compare_properties(struct comparison *c, const struct node *r, const struct writer *w,
                               const struct jplace *up) {
    for (uint32_t i = 0; i < r->many[PROPERTIES].n && goes_on(c); i++) {
        const struct entry *e = &r->many[PROPERTIES].at[i];
        struct writer value = property_of(c, w, e->name);
        if (declares(c, &w->all, e->name))
            compare(c, e->node, &value, AT_NAME(up, "properties", e->name));
        else
            compare_added(c, r, e, &value, AT_NAME(up, "properties", e->name));
    }
    for (uint32_t i = 0; i < w->all.n && (rest_of(r) || r->many[PATTERNS].n); i++) {
        struct nodes family = deciders(c, &w->all.at[i], false);
        for (uint32_t m = 0; m < family.n; m++)
            for (uint32_t k = 0; k < family.at[m]->many[PROPERTIES].n && goes_on(c); k++)
                compare_written(c, r, w, family.at[m]->many[PROPERTIES].at[k].name, up);
    }
}

static void compare_required(struct comparison *c, const struct node *r, const struct writer *w,
                             const struct jplace *up) {
    for (uint32_t i = 0; r->required && i < r->required->len && goes_on(c); i++) {
        const struct jvalue *name = &r->required->items[i];
        const struct node *own = named(c, r, name);
        if (requires(c, w, name) || has_default(c, own)) continue;
        bool added = own && !declares(c, &w->all, name);
        if (added && c->loud && node_target(own)->restricts && !property_of(c, w, name).all.n &&
            property_of(c, w, name).types)
            continue; /* compare_added has reported it */
        conflict(
            c, added ? "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL" : "REQUIRED_ATTRIBUTE_ADDED",
            AT_NAME(up, added ? "properties" : "required", name),
            "The %s schema requires the property '%.*s' and has no default for it; the %s schema does not "
            "require it",
            c->reader, JVALUE_SHOWN(name), c->writer);
    }
}

/* ---- properties that neither side names ---- */

static bool has_pattern(struct comparison *c, const struct nodes *all, const struct jvalue *text) {
    for (uint32_t i = 0; i < all->n && --c->budget.steps >= 0; i++)
        if (entries_find(&all->at[i]->many[PATTERNS], text)) return true;
    return false;
}

static bool covers_node(struct comparison *c, const struct node *reader, const struct node *writer) {
    struct writer w = writer_of(c, writer);
    return covers(c, reader, &w);
}

/* Whether `schema` accepts all that one node of the writer allows for names without a schema of their own.
 * Names that match a pattern of `spared` are left out. */
static bool covers_unnamed(struct comparison *c, const struct node *schema, const struct node *n,
                           const struct nodes *spared) {
    struct nodes family = deciders(c, &n, false);
    if (!rest_of(n)) return false;
    for (uint32_t i = 0; i < family.n; i++) {
        const struct node *m = family.at[i];
        if (rest_of(m) && !covers_node(c, schema, rest_of(m))) return false;
        for (uint32_t k = 0; k < m->many[PATTERNS].n && c->budget.steps >= 0; k++) {
            const struct entry *e = &m->many[PATTERNS].at[k];
            if (!has_pattern(c, spared, e->name) && !covers_node(c, schema, e->node)) return false;
        }
    }
    return true;
}

static bool some_node_covers_unnamed(struct comparison *c, const struct node *schema, const struct writer *w,
                                     const struct nodes *spared) {
    for (uint32_t i = 0; i < w->all.n && --c->budget.steps >= 0; i++)
        if (covers_unnamed(c, schema, w->all.at[i], spared)) return true;
    return covers(c, schema, &WRITER_ANY);
}

static void compare_patterns(struct comparison *c, const struct node *r, const struct writer *w,
                             const struct jplace *up) {
    for (uint32_t i = 0; i < r->many[PATTERNS].n && goes_on(c); i++) {
        const struct entry *e = &r->many[PATTERNS].at[i];
        const struct jplace *at = AT_NAME(up, "patternProperties", e->name);
        struct writer same = WRITER_ANY;
        for (uint32_t k = 0; k < w->all.n && --c->budget.steps >= 0; k++)
            writer_add(c, &same, entries_find(&w->all.at[k]->many[PATTERNS], e->name));
        if (same.all.n)
            compare(c, e->node, &same, at);
        else if (!(c->to->lenient && !c->exact) &&
                 !some_node_covers_unnamed(c, e->node, w, &(struct nodes){0}))
            conflict(c, "ADDITIONAL_PROPERTIES_NARROWED", at,
                     "The %s schema restricts properties that match '%.*s' more than the %s schema does",
                     c->reader, JVALUE_SHOWN(e->name), c->writer);
    }
}

static void compare_additional(struct comparison *c, const struct node *r, const struct writer *w,
                               const struct jplace *up) {
    const struct node *rest = rest_of(r);
    struct nodes family = deciders(c, &r, c->exact);
    for (uint32_t i = 1; i < family.n; i++)
        if (rest_of(family.at[i])) return; /* that one evaluates them all */
    if (some_node_covers_unnamed(c, rest, w, &family)) return;
    bool additional = r->one[ADDITIONAL];
    const struct jplace *at = AT_KEYWORD(up, additional ? "additionalProperties" : "unevaluatedProperties");
    struct writer own = w->all.n ? writer_of(c, rest_of(w->all.at[0])) : WRITER_ANY;
    if (rest->types && own.all.n && !covers(c, rest, &own)) {
        compare(c, rest, &own, at);
        return;
    }
    static const char rules[2][2][32] = {
        {"UNEVALUATED_PROPERTIES_REMOVED", "UNEVALUATED_PROPERTIES_NARROWED"},
        {"ADDITIONAL_PROPERTIES_REMOVED", "ADDITIONAL_PROPERTIES_NARROWED"}};
    if (!c->to->lenient || c->exact)
        conflict(c, rules[additional][rest->types != 0], at,
                 "The %s schema %s additional properties that the %s schema allows", c->reader,
                 rest->types ? "restricts" : "forbids", c->writer);
}

/* Whether the node allows only the properties that it names, and `names` accepts those. */
static bool has_only_names_of(struct comparison *c, const struct node *n, const struct node *names) {
    if (!n->one[ADDITIONAL] || n->one[ADDITIONAL]->admits || n->many[PATTERNS].n || c->dynamic) return false;
    for (uint32_t i = 0; i < n->many[PROPERTIES].n; i++)
        if (node_validate(names, n->many[PROPERTIES].at[i].name, &c->budget, NULL)) return false;
    return true;
}

static void compare_names(struct comparison *c, const struct node *r, const struct writer *w,
                          const struct jplace *up) {
    struct writer names = {.types = T_STRING};
    for (uint32_t i = 0; i < w->all.n; i++) {
        if (has_only_names_of(c, w->all.at[i], r->one[PROPERTY_NAMES])) return;
        writer_add(c, &names, w->all.at[i]->one[PROPERTY_NAMES]);
    }
    compare(c, r->one[PROPERTY_NAMES], &names, AT_KEYWORD(up, "propertyNames"));
}

/* ---- dependencies ---- */

static bool lists(struct comparison *c, const struct jvalue *array, const struct jvalue *name) {
    for (uint32_t i = 0; array->kind == J_ARRAY && i < array->len && c->budget.steps >= 0; i++)
        if (!jvalue_compare(&array->items[i], name, &c->budget.steps)) return true;
    return false;
}

static void compare_needs(struct comparison *c, const struct jmember *needs, const struct writer *w,
                          const struct jplace *up) {
    for (uint32_t i = 0; i < needs->value.len && goes_on(c); i++) {
        const struct jvalue *name = &needs->value.items[i], *had = NULL;
        bool promised = requires(c, w, name) || !jvalue_order(name, &needs->name);
        for (uint32_t k = 0; k < w->all.n && !promised; k++) {
            const struct jmember *own = jvalue_member(node_dependencies(w->all.at[k]), &needs->name);
            if (own && own->value.kind == J_ARRAY) had = &own->value;
            promised = had && lists(c, had, name);
        }
        if (promised) continue;
        const char *rule = had ? "DEPENDENCY_ARRAY_EXTENDED" : "DEPENDENCY_ARRAY_ADDED";
        for (uint32_t k = 0; had && k < had->len; k++)
            if (!lists(c, &needs->value, &had->items[k])) rule = "DEPENDENCY_ARRAY_CHANGED";
        conflict(
            c, rule, AT_NAME(up, "dependencies", &needs->name),
            "In the %s schema the property '%.*s' needs '%.*s' beside it, and in the %s schema it does not",
            c->reader, JVALUE_SHOWN(&needs->name), JVALUE_SHOWN(name), c->writer);
        return;
    }
}

static void compare_dependencies(struct comparison *c, const struct node *r, const struct writer *w,
                                 const struct jplace *up) {
    const struct jvalue *all = node_dependencies(r);
    for (uint32_t i = 0; all && i < all->len && goes_on(c); i++)
        if (all->members[i].value.kind == J_ARRAY && property_of(c, w, &all->members[i].name).types)
            compare_needs(c, &all->members[i], w, up);
    for (uint32_t i = 0; i < r->many[DEPENDENT].n && goes_on(c); i++) {
        const struct entry *e = &r->many[DEPENDENT].at[i];
        const struct jplace *at = AT_NAME(up, "dependencies", e->name);
        struct writer with = writer_copy(w);
        with.types &= property_of(c, w, e->name).types ? T_OBJECT : 0;
        for (uint32_t k = 0; k < w->all.n; k++)
            writer_add(c, &with, entries_find(&w->all.at[k]->many[DEPENDENT], e->name));
        if (with.all.n > w->all.n)
            compare(c, e->node, &with, at);
        else if (!covers(c, e->node, &with))
            conflict(c, "DEPENDENCY_SCHEMA_ADDED", at,
                     "The %s schema asks more of objects with the property '%.*s' than the %s schema does",
                     c->reader, JVALUE_SHOWN(e->name), c->writer);
    }
}

void compare_objects(struct comparison *c, const struct node *r, const struct writer *w,
                     const struct jplace *at) {
    compare_required(c, r, w, at);
    compare_properties(c, r, w, at);
    compare_patterns(c, r, w, at);
    if (rest_of(r) && goes_on(c)) compare_additional(c, r, w, at);
    if (r->one[PROPERTY_NAMES] && goes_on(c)) compare_names(c, r, w, at);
    compare_dependencies(c, r, w, at);
    compare_counts(c, r, w, MIN_PROPERTIES, at);
}
