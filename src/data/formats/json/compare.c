/* A reader is a conjunction of parts, and each part is asked about by itself. If a part does not cover a
 * writer as a whole, it may still cover each alternative of one of the writer's anyOf or oneOf.
 *
 * Every answer is remembered, which keeps schemas that share definitions from taking exponential time. A
 * question that comes up while it is being answered is about a smaller value, so it is assumed to hold. If it
 * then fails, all that was proven since it was asked is forgotten.
 *
 * Types that refer to each other make chains of questions that no stack holds. A question that comes up too
 * deep is assumed to hold, too, and is answered later from the top. If it fails, all that was proven is
 * forgotten. A failure stays whatever was assumed, so each such round brings the end nearer. */
#include "data/formats/json/compare.h"

#include <stdarg.h>
#include <stdio.h>

enum { COMPARE_STEPS = 50 * 1000 * 1000, COMPARE_MEMORY = 96 << 20, VERDICT_STEPS = 30, REPORTED_MAX = 100 };

enum part { PART_ALL, PART_KEYWORDS, PART_ANY_OF, PART_ONE_OF, PART_NOT, PART_IF };
enum state { UNKNOWN, ASKED, ASSUMED, POSTPONED, HOLDS, FAILS, REPORTED };

struct verdict {
    struct verdict *older; /* among the proven */
    enum state state;
};

struct question {
    struct question *next;
    struct verdict *verdict;
    const struct node *reader;
    enum part part;
    struct writer writer;
    bool exact;
};

bool goes_on(struct comparison *c) {
    return --c->budget.steps >= 0 && (!c->failed || (c->loud && c->reported < REPORTED_MAX));
}

void conflict(struct comparison *c, const char *rule, const struct jplace *at, const char *format, ...) {
    c->failed = true;
    if (!c->loud || c->budget.steps < 0 || c->reported >= REPORTED_MAX) return;
    char text[500], place[JPLACE_TEXT], path[JPLACE_TEXT + 1];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    snprintf(path, sizeof path, "#%s", at ? jplace_text(at, place) : "/");
    c->to->tell(c->to->context, &(struct schema_conflict){rule, path, text});
    c->reported++;
}

/* ---- writers ---- */

/* false: it was there already, or the budget is used up. */
static bool include(struct comparison *c, struct nodes *set, const struct node *n) {
    c->budget.steps -= set->n / 8;
    if (!budget_descend(&c->budget)) return false;
    for (uint32_t i = 0; i < set->n; i++)
        if (set->at[i] == n) return false;
    if (set->n >= set->room) {
        const struct node **more = arena_calloc(&c->arena, 2 * (size_t)set->n + 1, sizeof(struct node *));
        if (!more) {
            c->budget.steps = -1;
            return false;
        }
        if (set->n) memcpy(more, set->at, set->n * sizeof(struct node *));
        *set = (struct nodes){more, set->n, 2 * set->n + 1};
    }
    set->at[set->n++] = n;
    return true;
}

static bool is_unknowable(const struct comparison *c, const struct node *n) {
    return n->dynamic_anchor && c->dynamic;
}

void writer_add(struct comparison *c, struct writer *w, const struct node *n) {
    if (n) n = node_target(n);
    if (!n || !n->restricts || !include(c, &w->all, n)) return;
    w->types &= n->admits;
    if (n->bounds && n->bounds[MULTIPLE_OF].text && decimal_is_integer(&n->bounds[MULTIPLE_OF].value))
        w->types &= ~(unsigned)T_FRACTION;
    if (!is_unknowable(c, n)) writer_add(c, w, n->one[REF]);
    for (uint32_t i = 0; i < n->many[ALL_OF].n; i++) writer_add(c, w, n->many[ALL_OF].at[i].node);
}

struct writer writer_copy(const struct writer *w) {
    struct writer copy = *w;
    copy.all.room = 0; /* it moves when it grows */
    return copy;
}

struct writer writer_of(struct comparison *c, const struct node *n) {
    struct writer w = WRITER_ANY;
    writer_add(c, &w, n);
    return w;
}

bool writer_has_type_of(struct comparison *c, const struct writer *w, const struct jvalue *v) {
    c->budget.steps -= 1 + (v->kind == J_NUMBER ? v->len / 8 : 0);
    return type_of(v) & w->types;
}

static void gather(struct comparison *c, struct nodes *family, const struct node *n, bool surely) {
    if (!n || !include(c, family, n)) return;
    if (is_unknowable(c, n)) c->budget.steps = -1;
    gather(c, family, n->one[REF], surely);
    for (int k = IF; k <= ELSE && !surely; k++) gather(c, family, n->one[k], surely);
    for (int g = ALL_OF; g <= (surely ? ALL_OF : DEPENDENT); g++)
        for (uint32_t i = 0; i < n->many[g].n; i++) gather(c, family, n->many[g].at[i].node, surely);
}

struct nodes family_of(struct comparison *c, const struct node *n, bool surely) {
    struct nodes family = {0};
    gather(c, &family, n, surely);
    return family;
}

/* ---- the reader's parts ---- */

static void ask(struct comparison *c, const struct node *r, enum part part, const struct writer *w,
                const struct jplace *at);

static bool covers_exactly(struct comparison *c, const struct node *reader, const struct node *writer) {
    bool exact = c->exact;
    struct writer w = writer_of(c, writer);
    c->exact = true;
    bool ok = covers(c, reader, &w);
    c->exact = exact;
    return ok;
}

bool equivalent(struct comparison *c, const struct node *a, const struct node *b) {
    return covers_exactly(c, a, b) && covers_exactly(c, b, a);
}

/* Once an alternative is chosen, a node with nothing but the choice adds nothing. Without it, all places that
 * say anyOf[$ref, null] ask the same question about the type that they refer to. An exact comparison still
 * needs to know of a oneOf. */
static struct writer without_choice(const struct comparison *c, const struct writer *w) {
    if (w->decided != 1 || !w->all.at[0]->only_chooses || c->exact) return *w;
    return (struct writer){{w->all.at + 1, w->all.n - 1, 0}, 0, w->branch, w->types};
}

/* Searches outwards from the writer's own index. */
static bool some_alternative_covers(struct comparison *c, const struct entries *e, const struct writer *w) {
    struct writer chosen = without_choice(c, w);
    int64_t from = w->branch < e->n ? w->branch : e->n - 1;
    for (int64_t k = 0; k < 2 * (int64_t)e->n && --c->budget.steps >= 0; k++) {
        int64_t i = k % 2 ? from + (k + 1) / 2 : from - k / 2;
        if (i >= 0 && i < e->n && e->at[i].node->admits & w->types && covers(c, e->at[i].node, &chosen))
            return true;
    }
    return false;
}

/* Whether no value of the writer fits two alternatives of the reader's oneOf. */
static bool alternatives_are_apart(struct comparison *c, const struct entries *e, const struct writer *w) {
    unsigned taken = 0, twice = 0;
    for (uint32_t i = 0; i < e->n && goes_on(c); i++) {
        twice |= taken & e->at[i].node->admits;
        taken |= e->at[i].node->admits;
    }
    for (uint32_t k = 0; k < w->all.n && twice & w->types; k++) {
        const struct entries *own = &w->all.at[k]->many[ONE_OF];
        uint32_t i = 0;
        while (own->n == e->n && i < e->n && equivalent(c, e->at[i].node, own->at[i].node)) i++;
        if (i == e->n) return true;
    }
    return !(twice & w->types);
}

static void compare_choice(struct comparison *c, const struct node *r, enum group g, const struct writer *w,
                           const struct jplace *at) {
    const struct entries *e = &r->many[g];
    const char *keyword = g == ONE_OF ? "oneOf" : "anyOf";
    struct writer left = writer_copy(w);
    left.types = 0;
    for (unsigned type = 1; type < T_ANY && (c->loud || !left.types); type *= 2) {
        struct writer some = writer_copy(w);
        some.types &= type;
        if (some.types && !some_alternative_covers(c, e, &some)) left.types |= type;
    }
    if (!left.types && (g == ANY_OF || !c->exact || alternatives_are_apart(c, e, w))) return;
    uint32_t candidates = 0, candidate = 0;
    for (uint32_t i = 0; c->loud && i < e->n && goes_on(c); i++) {
        if (!(e->at[i].node->admits & left.types)) continue;
        candidate = i;
        candidates++;
    }
    bool fewer = !candidates;
    for (uint32_t i = 0; i < w->all.n; i++)
        fewer |= w->all.at[i]->many[ANY_OF].n > e->n || w->all.at[i]->many[ONE_OF].n > e->n;
    char types[TYPES_TEXT];
    conflict(
        c, fewer ? "SUM_TYPE_NARROWED" : "COMBINED_TYPE_SUBSCHEMAS_CHANGED", at,
        "No alternative in the %s schema's %s accepts all values (of type %s) that the %s schema allows here",
        c->reader, keyword, c->loud ? types_text(left.types, types) : "", c->writer);
    if (candidates == 1 && !fewer) compare(c, e->at[candidate].node, &left, AT_INDEX(at, keyword, candidate));
}

static void compare_not(struct comparison *c, const struct node *r, const struct writer *w,
                        const struct jplace *at) {
    if (!(r->one[NOT]->admits & w->types)) return;
    for (uint32_t i = 0; i < w->all.n; i++)
        if (w->all.at[i]->one[NOT] && covers_exactly(c, w->all.at[i]->one[NOT], r->one[NOT])) return;
    conflict(c, "NOT_TYPE_EXTENDED", AT_KEYWORD(at, "not"),
             "The %s schema's `not` excludes values that the %s schema allows", c->reader, c->writer);
}

/* With the same condition, each branch has its counterpart. Otherwise any value may meet either branch. */
static void compare_if(struct comparison *c, const struct node *r, const struct writer *w,
                       const struct jplace *at) {
    struct writer then = writer_copy(w), otherwise = writer_copy(w);
    writer_add(c, &then, r->one[IF]);
    for (uint32_t i = 0; i < w->all.n; i++) {
        const struct node *own = w->all.at[i];
        if (!own->one[IF] || !equivalent(c, r->one[IF], own->one[IF])) continue;
        writer_add(c, &then, own->one[THEN]);
        writer_add(c, &otherwise, own->one[ELSE]);
    }
    compare(c, r->one[THEN], &then, AT_KEYWORD(at, "then"));
    compare(c, r->one[ELSE], &otherwise, AT_KEYWORD(at, "else"));
}

/* A writer with an enum has few values, and each can be tried. */
static bool accepts_listed_values(struct comparison *c, const struct node *r, const struct writer *w) {
    const struct jvalue *values = NULL;
    for (uint32_t i = 0; i < w->all.n && !values; i++) values = w->all.at[i]->values;
    if (!values || c->dynamic) return false;
    for (uint32_t i = 0; i < values->len && c->budget.steps >= 0; i++) {
        const struct jvalue *v = &values->items[i];
        bool refused = writer_has_type_of(c, w, v) && node_validate(r, v, &c->budget, NULL);
        for (uint32_t k = 0; k < w->all.n && refused; k++)
            refused = !node_validate(w->all.at[k], v, &c->budget, NULL);
        if (refused) return false;
    }
    return true;
}

static void compare_all_parts(struct comparison *c, const struct node *r, const struct writer *w,
                              const struct jplace *at) {
    if (accepts_listed_values(c, r, w)) return;
    if (is_unknowable(c, r)) c->budget.steps = -1;
    ask(c, r, PART_KEYWORDS, w, at);
    compare(c, r->one[REF], w, at);
    uint32_t before = 0;
    for (uint32_t k = 0; c->loud && k < w->all.n; k++) before += w->all.at[k]->many[ALL_OF].n;
    for (uint32_t i = 0; i < r->many[ALL_OF].n && goes_on(c); i++) {
        if (before && i >= before && !covers(c, r->many[ALL_OF].at[i].node, w))
            conflict(c, "PRODUCT_TYPE_EXTENDED", at,
                     "The %s schema's allOf has more schemas than the %s one's", c->reader, c->writer);
        compare(c, r->many[ALL_OF].at[i].node, w, AT_INDEX(at, "allOf", i));
    }
    if (r->many[ANY_OF].n) ask(c, r, PART_ANY_OF, w, at);
    if (r->many[ONE_OF].n) ask(c, r, PART_ONE_OF, w, at);
    if (r->one[NOT]) ask(c, r, PART_NOT, w, at);
    if (r->one[IF]) ask(c, r, PART_IF, w, at);
}

static void compare_part(struct comparison *c, const struct node *r, enum part part, const struct writer *w,
                         const struct jplace *at) {
    switch (part) {
    case PART_ALL: compare_all_parts(c, r, w, at); break;
    case PART_KEYWORDS: compare_keywords(c, r, w, at); break;
    case PART_ANY_OF: compare_choice(c, r, ANY_OF, w, at); break;
    case PART_ONE_OF: compare_choice(c, r, ONE_OF, w, at); break;
    case PART_NOT: compare_not(c, r, w, at); break;
    case PART_IF: compare_if(c, r, w, at); break;
    }
}

/* ---- questions ---- */

static void compare_alternatives(struct comparison *c, const struct node *r, enum part part,
                                 const struct writer *w, uint32_t index, enum group g,
                                 const struct jplace *at) {
    const struct entries *e = &w->all.at[index]->many[g];
    for (uint32_t i = 0; i < e->n && goes_on(c); i++) {
        struct writer one = writer_copy(w);
        one.decided = w->all.n;
        one.branch = i;
        writer_add(c, &one, e->at[i].node);
        if (!accepts_listed_values(c, r, &one)) ask(c, r, part, &one, at);
    }
}

/* Tries the writer's choices, one after the other, and then the writer as a whole. A report is about the
 * first choice if the reader has alternatives too, or if the writer is that one node; else it is about the
 * whole. */
static void answer(struct comparison *c, const struct node *r, enum part part, const struct writer *w,
                   const struct jplace *at) {
    bool choice = part == PART_ANY_OF || part == PART_ONE_OF;
    for (uint32_t i = w->decided; part != PART_ALL && i < w->all.n; i++) {
        for (int g = ANY_OF; g <= ONE_OF; g++) {
            if (!w->all.at[i]->many[g].n || (c->loud && !choice && w->all.n > 1)) continue;
            compare_alternatives(c, r, part, w, i, g, at);
            if (!c->failed || c->loud) return;
            c->failed = false;
        }
    }
    compare_part(c, r, part, w, at);
}

static struct verdict *verdict_of(struct comparison *c, const struct node *r, enum part part,
                                  const struct writer *w) {
    enum { FEW = 6 };
    uintptr_t small[2 + FEW];
    size_t size = (2 + (size_t)w->all.n) * sizeof *small;
    uintptr_t *key = w->all.n <= FEW ? small : arena_alloc(&c->arena, size);
    if (!key) return NULL;
    key[0] = (uintptr_t)r;
    key[1] = (uintptr_t)w->decided << 11 | w->types << 4 | part << 1 | c->exact;
    for (uint32_t i = 0; i < w->all.n; i++) key[2 + i] = (uintptr_t)w->all.at[i];
    c->budget.steps -= 4 + w->all.n;
    struct verdict *v = hashmap_get(&c->verdicts, key, size);
    if (v) return v;
    v = arena_calloc(&c->arena, 1, sizeof *v + size);
    if (v) hashmap_put(&c->verdicts, memcpy(v + 1, key, size), size, v);
    c->budget.steps -= VERDICT_STEPS;
    return v;
}

/* Forgets what was proven after `kept`; NULL: all. */
static void forget_proofs(struct comparison *c, const struct verdict *kept) {
    for (; c->proven != kept; c->proven = c->proven->older) c->proven->state = UNKNOWN;
}

static void postpone(struct comparison *c, struct verdict *v, const struct node *r, enum part part,
                     const struct writer *w) {
    struct question *q = arena_alloc(&c->arena, sizeof *q);
    if (!q) {
        c->budget.steps = -1;
        return;
    }
    *q = (struct question){c->postponed, v, r, part, writer_copy(w), c->exact};
    c->postponed = q;
    v->state = POSTPONED;
}

static void decide(struct comparison *c, struct verdict *v, const struct node *r, enum part part,
                   const struct writer *w) {
    const struct verdict *before = c->proven;
    bool loud = c->loud;
    v->state = ASKED;
    c->loud = c->failed = false;
    answer(c, r, part, w, NULL);
    c->loud = loud;
    if (c->failed && v->state == ASSUMED) forget_proofs(c, before);
    v->state = c->failed ? FAILS : HOLDS;
    if (c->failed) return;
    v->older = c->proven;
    c->proven = v;
}

static void ask(struct comparison *c, const struct node *r, enum part part, const struct writer *w,
                const struct jplace *at) {
    if (!w->types || !goes_on(c) || !budget_descend(&c->budget)) return;
    bool failed = c->failed;
    struct verdict *v = verdict_of(c, r, part, w);
    if (!v) {
        c->budget.steps = -1;
        return;
    }
    if (v->state == ASKED) v->state = ASSUMED;
    if (v->state == UNKNOWN && !budget_has_half_the_stack(&c->budget)) postpone(c, v, r, part, w);
    if (v->state == UNKNOWN) decide(c, v, r, part, w);
    if (v->state == FAILS && c->loud) {
        v->state = REPORTED;
        answer(c, r, part, w, at);
    }
    c->failed = failed || v->state >= FAILS;
}

void compare(struct comparison *c, const struct node *reader, const struct writer *w,
             const struct jplace *at) {
    if (reader) reader = node_target(reader);
    if (reader && reader->restricts) ask(c, reader, PART_ALL, w, at);
}

bool covers(struct comparison *c, const struct node *reader, const struct writer *w) {
    bool loud = c->loud, failed = c->failed;
    c->loud = c->failed = false;
    compare(c, reader, w, NULL);
    bool ok = !c->failed;
    c->loud = loud;
    c->failed = failed;
    return ok;
}

/* Returns whether all of them hold. */
static bool answer_postponed(struct comparison *c) {
    bool all_hold = true;
    while (c->postponed && c->budget.steps >= 0) {
        const struct question *q = c->postponed;
        c->postponed = q->next;
        c->exact = q->exact;
        decide(c, q->verdict, q->reader, q->part, &q->writer);
        all_hold &= !c->failed;
    }
    c->exact = c->failed = false;
    return all_hold;
}

bool document_reads(const struct document *reader, const struct document *writer,
                    const struct schema_conflicts *to) {
    struct comparison c = {.budget = budget_of(COMPARE_STEPS),
                           .to = to,
                           .reader = to->reader_is_new ? "new" : "old",
                           .writer = to->reader_is_new ? "old" : "new",
                           .dynamic = reader->dynamic_resources > 1 || writer->dynamic_resources > 1,
                           .loud = to->tell};
    arena_init(&c.arena, COMPARE_MEMORY);
    hashmap_init(&c.verdicts, 0);
    struct writer w = writer_of(&c, writer->root);
    bool holds;
    while ((holds = covers(&c, reader->root, &w)) && !answer_postponed(&c)) forget_proofs(&c, NULL);
    bool exhausted = c.budget.steps < 0;

    /* The answer is known now. Its report may lie too deep, and then has no place. */
    compare(&c, reader->root, &w, NULL);
    c.failed = !holds;
    c.budget.steps = 0;
    if (exhausted && !c.reported)
        conflict(
            &c, "SCHEMA_TOO_COMPLEX", NULL,
            "The schemas are too complex to compare; simplify them, or set the compatibility level NONE");
    else if (c.failed && !c.reported)
        conflict(&c, "TYPE_CHANGED", NULL, "The %s schema does not accept all that the %s one does", c.reader,
                 c.writer);
    budget_free(&c.budget);
    hashmap_free(&c.verdicts);
    arena_free(&c.arena);
    return !c.failed;
}
