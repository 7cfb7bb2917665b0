/* Evaluates a condition on a message, by the rules of CEL's language definition: an error is a value, which
 * only && and || (and the macros made of them) can absorb; integers do not overflow; numbers of both kinds
 * compare with each other; values of other different types are unequal.
 *
 * Every node costs a step, and work on strings and lists costs in proportion to their length. */
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/re2.h"
#include "data/cel/cel_tree.h"
#include "data/formats/format.h"
#include "base/json/value.h"

enum { BYTES_A_STEP = 16, MEMORY_MAX = 16 << 20, SURE_DIGITS = 18 /* fit an int */ };

struct run {
    struct cel_value variables[CEL_VARIABLES];
    int64_t steps;
    const char *problem;  /* describes the last error */
    struct jvalue detail; /* likewise */
    struct arena arena;
};

static struct cel_value error_about(struct run *r, const char *problem, struct jvalue detail) {
    r->problem = problem;
    r->detail = detail;
    return (struct cel_value){.type = TYPE_ERROR};
}
static struct cel_value error(struct run *r, const char *problem) {
    return error_about(r, problem, jvalue_string(""));
}

static struct cel_value misfit(struct run *r, struct cel_value v) {
    static const char names[][12] = {"",         "null",     "a bool", "an int",
                                     "a double", "a string", "a list", "a map"};
    return v.type == TYPE_ERROR
               ? v
               : error_about(r, "an operation does not apply to ", jvalue_string(names[v.type]));
}

static struct cel_value truth(bool b) { return (struct cel_value){.type = TYPE_BOOL, .b = b}; }
static struct cel_value whole(int64_t i) { return (struct cel_value){.type = TYPE_INT, .i = i}; }
static struct cel_value real(double d) { return (struct cel_value){.type = TYPE_DOUBLE, .d = d}; }
static struct cel_value text(const char *s, size_t len) {
    return (struct cel_value){.type = TYPE_STRING, .s = s, .len = (uint32_t)len};
}
static bool is_number(struct cel_value v) { return v.type == TYPE_INT || v.type == TYPE_DOUBLE; }
/* Exact for both kinds. */
static long double number_of(struct cel_value v) { return v.type == TYPE_INT ? (long double)v.i : v.d; }

/* false: there are no steps left. */
static bool pay(struct run *r, size_t steps) { return (r->steps -= (int64_t)steps + 1) >= 0; }

static struct cel_value apply(struct run *r, const struct cel_node *n);

/* Half of all nodes are leaves, which need no call. */
static inline struct cel_value evaluate(struct run *r, const struct cel_node *n) {
    if (!pay(r, 0)) return error(r, "");
    if (n->op == OP_CONSTANT) return n->value;
    return n->op == OP_VARIABLE ? r->variables[n->variable] : apply(r, n);
}

/* The whole text as a number of that type, or TYPE_NULL. A double is rounded, if need be to infinity. */
static struct cel_value read_number(struct run *r, enum cel_type type, const char *s, size_t len) {
    if (!pay(r, len)) return error(r, "");
    char *copy = strndup(s, len), *end;
    if (!copy) return error(r, "it needs too much memory");
    errno = 0;
    struct cel_value n = type == TYPE_INT ? whole(strtoll(copy, &end, 10)) : real(strtod(copy, &end));
    if (!len || (size_t)(end - copy) != len || (errno && type == TYPE_INT)) n.type = TYPE_NULL;
    free(copy);
    return n;
}

/* An int if it is written as one and fits, or else a double. */
static struct cel_value json_number(struct run *r, const struct jvalue *j) {
    double d;
    if (field_is_double(j, &d)) return real(d);

    uint32_t negative = j->text[0] == '-', at = negative;
    int64_t i = 0;
    for (; at < j->len && at < SURE_DIGITS && j->text[at] >= '0' && j->text[at] <= '9'; at++)
        i = 10 * i + (j->text[at] - '0');
    if (at == j->len) return whole(negative ? -i : i);
    struct cel_value n = {.type = TYPE_NULL};
    if (at == SURE_DIGITS) n = read_number(r, TYPE_INT, j->text, j->len);
    return n.type == TYPE_NULL ? read_number(r, TYPE_DOUBLE, j->text, j->len) : n;
}

static struct cel_value value_of(struct run *r, const struct jvalue *j) {
    switch (j->kind) {
    case J_OBJECT: return (struct cel_value){.type = TYPE_MAP, .json = j, .len = j->len};
    case J_ARRAY: return (struct cel_value){.type = TYPE_LIST, .json = j, .len = j->len};
    case J_STRING: return text(j->text, j->len);
    case J_NUMBER: return json_number(r, j);
    case J_NULL: return (struct cel_value){.type = TYPE_NULL};
    default: return truth(j->kind == J_TRUE);
    }
}

/* ---- lists and maps ---- */

static struct cel_value item_of(struct run *r, struct cel_value list, size_t i) {
    return list.is_spelled ? list.items[i] : value_of(r, &list.json->items[i]);
}

static struct jvalue name_of(struct cel_value key) {
    return (struct jvalue){J_STRING, (uint32_t)key.len, .text = key.s};
}

/* The members are sorted, so the key is compared once for each bit of their count. */
static const struct jvalue *entry_of(struct run *r, struct cel_value map, struct cel_value key) {
    size_t looks = 32 - (size_t)__builtin_clz((uint32_t)map.len | 1);
    if (key.type != TYPE_STRING || !pay(r, looks * key.len / BYTES_A_STEP)) return NULL;
    struct jvalue name = name_of(key);
    const struct jmember *m = jvalue_member(map.json, &name);
    return m ? &m->value : NULL;
}

static struct cel_value index_of(struct run *r, struct cel_value of, struct cel_value at) {
    if (of.type == TYPE_MAP && at.type == TYPE_STRING) {
        const struct jvalue *found = entry_of(r, of, at);
        return found ? value_of(r, found) : error_about(r, "there is no field ", name_of(at));
    }
    if (of.type != TYPE_LIST) return misfit(r, of);
    if (at.type != TYPE_INT) return misfit(r, at);
    return at.i >= 0 && (uint64_t)at.i < of.len ? item_of(r, of, (size_t)at.i)
                                                : error(r, "an index is out of range");
}

/* It recurses as deep as both values are nested, which the reader of the message bounds. */
static bool equal(struct run *r, struct cel_value a, struct cel_value b) {
    if (!pay(r, 0)) return false;
    if (is_number(a) && is_number(b)) return number_of(a) == number_of(b);
    if (a.type != b.type || a.len != b.len || a.type == TYPE_ERROR) return false;
    if (a.type == TYPE_STRING) return pay(r, a.len / BYTES_A_STEP) && !memcmp(a.s, b.s, a.len);
    for (size_t i = 0; a.type == TYPE_LIST && i < a.len; i++)
        if (!equal(r, item_of(r, a, i), item_of(r, b, i))) return false;
    for (size_t i = 0; a.type == TYPE_MAP && i < a.len; i++) {
        const struct jmember *x = &a.json->members[i], *y = &b.json->members[i];
        if (!equal(r, value_of(r, &x->name), value_of(r, &y->name)) ||
            !equal(r, value_of(r, &x->value), value_of(r, &y->value)))
            return false;
    }
    return a.type != TYPE_BOOL || a.b == b.b;
}

static struct cel_value is_in(struct run *r, struct cel_value wanted, struct cel_value all) {
    if (all.type == TYPE_MAP) return truth(entry_of(r, all, wanted));
    if (all.type != TYPE_LIST) return misfit(r, all);
    for (size_t i = 0; i < all.len && r->steps >= 0; i++)
        if (equal(r, wanted, item_of(r, all, i))) return truth(true);
    return truth(false);
}

static struct cel_value make_list(struct run *r, const struct cel_node *n) {
    struct cel_value *items = arena_calloc(&r->arena, n->value.len + 1, sizeof *items), *to = items;
    if (!items) return error(r, "it needs too much memory");
    for (const struct cel_node *item = n->a; item; item = item->next, to++)
        if ((*to = evaluate(r, item)).type == TYPE_ERROR) return *to;
    return (struct cel_value){.type = TYPE_LIST, .is_spelled = true, .items = items, .len = n->value.len};
}

/* Over the items of a list, or the keys of a map. */
static struct cel_value quantify(struct run *r, const struct cel_node *n) {
    struct cel_value range = evaluate(r, n->a), result = truth(n->op == OP_ALL);
    if (range.type != TYPE_LIST && range.type != TYPE_MAP) return misfit(r, range);
    size_t hits = 0;
    for (size_t i = 0; i < range.len && r->steps >= 0; i++) {
        r->variables[n->variable] =
            range.type == TYPE_MAP ? value_of(r, &range.json->members[i].name) : item_of(r, range, i);
        struct cel_value v = evaluate(r, n->b);
        if (v.type != TYPE_BOOL)
            result = misfit(r, v);
        else if (n->op == OP_EXISTS_ONE)
            hits += v.b;
        else if (v.b == (n->op == OP_EXISTS))
            return v;
    }
    return n->op == OP_EXISTS_ONE && result.type != TYPE_ERROR ? truth(hits == 1) : result;
}

/* ---- operators ---- */

static struct cel_value logic(struct run *r, const struct cel_node *n) {
    bool decisive = n->op == OP_OR;
    struct cel_value a = evaluate(r, n->a);
    if (a.type == TYPE_BOOL && a.b == decisive) return a;
    struct cel_value b = evaluate(r, n->b);
    if (b.type != TYPE_BOOL) return misfit(r, b);
    return b.b == decisive || a.type == TYPE_BOOL ? b : misfit(r, a);
}

static struct cel_value compare(struct run *r, enum cel_op op, struct cel_value a, struct cel_value b) {
    long double x, y = 0;
    if (is_number(a) && is_number(b)) {
        x = number_of(a);
        y = number_of(b);
    } else if (a.type == TYPE_STRING && b.type == TYPE_STRING) {
        size_t n = a.len < b.len ? a.len : b.len;
        int order = pay(r, n / BYTES_A_STEP) ? memcmp(a.s, b.s, n) : 0;
        x = order ? order : (a.len > b.len) - (a.len < b.len);
    } else if (a.type == TYPE_BOOL && b.type == TYPE_BOOL) {
        x = a.b - b.b;
    } else {
        return misfit(r, is_number(a) ? b : a);
    }
    return truth(op == OP_LESS ? x < y : op == OP_AT_MOST ? x <= y : op == OP_GREATER ? x > y : x >= y);
}

static struct cel_value search(struct run *r, enum cel_op op, struct cel_value a, struct cel_value b) {
    if (a.type != TYPE_STRING || b.type != TYPE_STRING) return misfit(r, a.type == TYPE_STRING ? b : a);
    if (b.len > a.len || !pay(r, (op == OP_CONTAINS ? a.len : b.len) / BYTES_A_STEP)) return truth(false);
    if (op == OP_CONTAINS) return truth(memmem(a.s, a.len, b.s, b.len));
    return truth(!memcmp(op == OP_STARTS_WITH ? a.s : a.s + a.len - b.len, b.s, b.len));
}

static struct cel_value join(struct run *r, struct cel_value a, struct cel_value b) {
    char *s = pay(r, (a.len + b.len) / BYTES_A_STEP) ? arena_alloc(&r->arena, a.len + b.len + 1) : NULL;
    if (!s) return error(r, "it needs too much memory");
    memcpy(s, a.s, a.len);
    memcpy(s + a.len, b.s, b.len);
    return text(s, a.len + b.len);
}

static struct cel_value calculate_whole(struct run *r, enum cel_op op, int64_t a, int64_t b) {
    int64_t c = 0;
    bool overflows;
    switch (op) {
    case OP_ADD: overflows = __builtin_add_overflow(a, b, &c); break;
    case OP_SUBTRACT: overflows = __builtin_sub_overflow(a, b, &c); break;
    case OP_MULTIPLY: overflows = __builtin_mul_overflow(a, b, &c); break;
    default:
        if (!b) return error(r, "it divides by zero");
        overflows = a == INT64_MIN && b == -1;
        if (!overflows) c = op == OP_DIVIDE ? a / b : a % b;
    }
    return overflows ? error(r, "an integer overflows") : whole(c);
}

/* JSON does not say whether 2 is an int or a double, so the two may be mixed. */
static struct cel_value calculate(struct run *r, enum cel_op op, struct cel_value a, struct cel_value b) {
    if (op == OP_ADD && a.type == TYPE_STRING && b.type == TYPE_STRING) return join(r, a, b);
    if (!is_number(a) || !is_number(b)) return misfit(r, is_number(a) ? b : a);
    if (a.type == TYPE_INT && b.type == TYPE_INT) return calculate_whole(r, op, a.i, b.i);
    if (op == OP_REMAINDER) return misfit(r, real(0));
    double x = (double)number_of(a), y = (double)number_of(b);
    return real(op == OP_ADD ? x + y : op == OP_SUBTRACT ? x - y : op == OP_MULTIPLY ? x * y : x / y);
}

static struct cel_value of_two(struct run *r, enum cel_op op, struct cel_value a, struct cel_value b) {
    switch (op) {
    case OP_INDEX: return index_of(r, a, b);
    case OP_IN: return is_in(r, a, b);
    case OP_EQUAL:
    case OP_UNEQUAL: return truth(equal(r, a, b) == (op == OP_EQUAL));
    case OP_LESS:
    case OP_AT_MOST:
    case OP_GREATER:
    case OP_AT_LEAST: return compare(r, op, a, b);
    case OP_STARTS_WITH:
    case OP_ENDS_WITH:
    case OP_CONTAINS: return search(r, op, a, b);
    default: return calculate(r, op, a, b);
    }
}

/* ---- functions of one value ---- */

/* A string's size is that in characters. */
static struct cel_value size_of(struct run *r, struct cel_value v) {
    if (v.type == TYPE_LIST || v.type == TYPE_MAP) return whole((int64_t)v.len);
    if (v.type != TYPE_STRING) return misfit(r, v);
    int64_t n = 0;
    pay(r, v.len / BYTES_A_STEP);
    for (size_t i = 0; i < v.len; i++) n += (v.s[i] & 0xc0) != 0x80;
    return whole(n);
}

static struct cel_value convert(struct run *r, enum cel_op op, struct cel_value v) {
    if (v.type == TYPE_STRING) {
        struct cel_value n = read_number(r, op == OP_INT ? TYPE_INT : TYPE_DOUBLE, v.s, v.len);
        return n.type == TYPE_NULL ? error(r, "a string is not a number") : n;
    }
    if (!is_number(v)) return misfit(r, v);
    if (op == OP_DOUBLE) return real((double)number_of(v));
    if (v.type == TYPE_INT) return v;
    return fabs(v.d) < 0x1p63 ? whole((int64_t)v.d) : error(r, "an integer overflows");
}

/* RE2 is fast on usual patterns, but the bound must hold for all. */
static struct cel_value match(struct run *r, const struct re2_pattern *pattern, struct cel_value v) {
    if (v.type != TYPE_STRING) return misfit(r, v);
    size_t steps = (v.len + 1) * (size_t)re2_instructions(pattern) / BYTES_A_STEP;
    return truth(pay(r, steps) && re2_occurs(pattern, v.s, v.len));
}

static struct cel_value of_one(struct run *r, const struct cel_node *n, struct cel_value a) {
    const struct jvalue *found;
    switch (n->op) {
    case OP_SELECT: return a.type == TYPE_MAP ? index_of(r, a, n->value) : misfit(r, a);
    case OP_HAS:
        if (a.type != TYPE_MAP) return misfit(r, a);
        found = entry_of(r, a, n->value);
        return truth(found && found->kind != J_NULL);
    case OP_CHOOSE: return a.type == TYPE_BOOL ? evaluate(r, a.b ? n->b : n->c) : misfit(r, a);
    case OP_NOT: return a.type == TYPE_BOOL ? truth(!a.b) : misfit(r, a);
    case OP_NEGATE: return calculate(r, OP_SUBTRACT, whole(0), a);
    case OP_SIZE: return size_of(r, a);
    case OP_MATCHES: return match(r, n->pattern, a);
    default: return convert(r, n->op, a);
    }
}

static struct cel_value apply(struct run *r, const struct cel_node *n) {
    switch (n->op) {
    case OP_LIST: return make_list(r, n);
    case OP_OR:
    case OP_AND: return logic(r, n);
    case OP_ALL:
    case OP_EXISTS:
    case OP_EXISTS_ONE: return quantify(r, n);
    default: break;
    }
    struct cel_value a = evaluate(r, n->a);
    if (a.type == TYPE_ERROR) return a;
    if (n->op < OP_INDEX) return of_one(r, n, a);
    struct cel_value b = evaluate(r, n->b);
    return b.type == TYPE_ERROR ? b : of_two(r, n->op, a, b);
}

/* As in Confluent's serializers, a guard that cannot be evaluated does not hold. */
enum cel_outcome cel_evaluate(const struct cel *c, const struct jvalue *message, int64_t *steps,
                              struct schema_problem *why) {
    uint64_t memory[256];
    struct run r; /* clearing it would take as long as a simple condition */
    r.steps = *steps;
    arena_init_with(&r.arena, memory, sizeof memory, MEMORY_MAX);
    r.variables[0] = value_of(&r, message);
    struct cel_value v = c->guard ? evaluate(&r, c->guard) : truth(true);
    if (v.type == TYPE_BOOL && v.b)
        v = evaluate(&r, c->condition);
    else if (v.type == TYPE_BOOL || v.type == TYPE_ERROR)
        v = truth(true);
    /* Without steps, operations have answered at random. */
    if (r.steps < 0) v = error(&r, "it takes too many steps");
    if (v.type != TYPE_BOOL && v.type != TYPE_ERROR) v = error(&r, "its result is not true or false");
    if (v.type == TYPE_ERROR) schema_refuse(why, OE_MALFORMED, "%s%.*s", r.problem, JVALUE_SHOWN(&r.detail));
    arena_free(&r.arena);
    *steps = r.steps;
    return v.type == TYPE_ERROR ? CEL_ERROR : v.b ? CEL_HOLDS : CEL_FAILS;
}
