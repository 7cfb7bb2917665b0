/* Compiles a pattern: builds the automaton of its tree by Thompson's construction. A quantifier with counts
 * gets a copy of its atom for each round, so the number of edges is what bounds a pattern. */
#include "services/sql/functions/text/regex/internal.h"

enum { EDGES_MAX = 100000, MEMORY_MAX = 32 << 20 };

static bool is_too_large(const struct sql_regex *regex) { return regex->edges.n > EDGES_MAX; }

static int add_state(struct sql_regex *regex) {
    vec_push(&regex->states, (struct rx_state){0});
    return regex->states.n - 1;
}

static void add_edge(struct sql_regex *regex, int from, int to, const struct rx_node *node) {
    int *out = &regex->states.at[from].edges[RX_FORWARDS], *in = &regex->states.at[to].edges[RX_BACKWARDS];
    vec_push(&regex->edges, (struct rx_edge){node, {to, from}, {*out, *in}});
    *out = *in = regex->edges.n - 1;
}

static void build(struct sql_regex *regex, struct rx_node *node, int begin, int end);

/* Builds the node after a state that other edges leave as well. */
static void build_after(struct sql_regex *regex, struct rx_node *node, int state, int end) {
    int begin = add_state(regex);
    add_edge(regex, state, begin, NULL);
    build(regex, node, begin, end);
}

/* Returns the state at which the first optional round ends. */
static int build_rounds(struct sql_regex *regex, struct rx_node *atom, int min, int max, int begin, int end) {
    int at = begin;
    for (int i = max == RX_UNBOUNDED ? 1 : 0; i < min; i++) {
        int next = add_state(regex);
        build(regex, atom, at, next);
        at = next;
    }

    int first = regex->states.n;
    if (max == RX_UNBOUNDED) {
        int after = add_state(regex), loop = add_state(regex);
        add_edge(regex, at, loop, NULL);
        build_after(regex, atom, loop, after);
        add_edge(regex, after, loop, NULL);
        add_edge(regex, min ? after : loop, end, NULL);
        return first;
    }

    for (int i = min; i < max; i++) add_state(regex);
    for (int i = 0; i < max - min; at = first + i++) {
        add_edge(regex, at, end, NULL);
        build_after(regex, atom, at, first + i);
    }
    add_edge(regex, at, end, NULL);
    return first;
}

/* Groups capture in the last round only, so where there must be one, it is built apart. */
static void build_repeat(struct sql_regex *regex, struct rx_node *node) {
    if (!node->min || !(node->traits & RX_CAPTURES)) {
        node->middle = build_rounds(regex, node->child, node->min, node->max, node->begin, node->end);
        return;
    }

    int earlier_max = node->max == RX_UNBOUNDED ? RX_UNBOUNDED : node->max - 1;
    node->middle = add_state(regex);
    build_rounds(regex, node->child, node->min - 1, earlier_max, node->begin, node->middle);
    build(regex, node->child, node->middle, node->end);
}

static void build(struct sql_regex *regex, struct rx_node *node, int begin, int end) {
    if (is_too_large(regex)) return;
    node->begin = begin;
    node->end = end;

    switch (node->kind) {
    case RX_SEQUENCE:
        for (struct rx_node *item = node->child; item; item = item->next) {
            int next = item->next ? add_state(regex) : end;
            build(regex, item, begin, next);
            begin = next;
        }
        break;
    case RX_CHOICE:
        for (struct rx_node *branch = node->child; branch; branch = branch->next) {
            int after = add_state(regex);
            build_after(regex, branch, begin, after);
            add_edge(regex, after, end, NULL);
        }
        break;
    case RX_GROUP: build(regex, node->child, begin, end); break;
    case RX_REPEAT: build_repeat(regex, node); break;
    case RX_LOOK:
        /* What it looks for is an automaton apart, which its copies share. */
        if (!node->child->begin) {
            int first = add_state(regex);
            build(regex, node->child, first, add_state(regex));
        }
        add_edge(regex, begin, end, node);
        break;
    default: add_edge(regex, begin, end, node->kind == RX_EMPTY ? NULL : node);
    }
}

static void add_first_bytes(struct sql_regex *regex, const struct rx_set *set) {
    enum { FIRST_LEAD = 0xc0 };
    for (uint32_t c = 0; c < RX_ASCII_END; c++) regex->may_begin_with[c] |= rx_set_has(set, c);

    bool has_others = set->ranges || set->classes || set->complements || set->is_negated;
    if (has_others)
        memset(regex->may_begin_with + FIRST_LEAD, true, sizeof regex->may_begin_with - FIRST_LEAD);
}

/* Lets a search skip most of a text. Any constraint may hold, except that the text begins. */
static void find_first_bytes(struct sql_regex *regex) {
    uint64_t step = ++regex->steps;
    VEC(int) waiting = {0};
    vec_push(&waiting, regex->root->begin);

    while (waiting.n) {
        int state = waiting.at[--waiting.n];
        if (regex->states.at[state].visit == step) continue;
        regex->states.at[state].visit = step;

        for (int i = regex->states.at[state].edges[RX_FORWARDS]; i;
             i = regex->edges.at[i].next[RX_FORWARDS]) {
            const struct rx_edge *edge = &regex->edges.at[i];
            if (edge->node && edge->node->kind == RX_SET)
                add_first_bytes(regex, edge->node->set);
            else if (!edge->node || edge->node->kind != RX_TEXT_BEGIN)
                vec_push(&waiting, edge->target[RX_FORWARDS]);
        }
    }
    vec_free(&waiting);

    regex->may_be_empty = regex->states.at[regex->root->end].visit == step;
}

static int compile(struct sql_regex *regex, struct kstr pattern, struct sql_error *error) {
    const char *copy = arena_memdup(&regex->arena, pattern.s, (size_t)pattern.len);
    if (!copy) return sql_fail_memory(error);

    struct rx_parser parser = {copy, copy + pattern.len, regex->options, .arena = &regex->arena,
                               .error = error};
    regex->pattern = (struct kstr){copy, pattern.len};
    regex->root = rx_parse(&parser);
    if (!regex->root) return OE_INVALID;

    /* Number 0 is neither a state nor an edge. */
    add_state(regex);
    vec_push(&regex->edges, (struct rx_edge){0});

    int begin = add_state(regex);
    build(regex, regex->root, begin, add_state(regex));
    regex->groups = parser.groups;
    regex->spans = arena_calloc(&regex->arena, (size_t)regex->groups + 1, sizeof *regex->spans);
    if (is_too_large(regex) || !regex->spans) {
        rx_fail(&parser, "regular expression is too complex");
        return OE_INVALID;
    }

    find_first_bytes(regex);
    return 0;
}

int sql_regex_compile(struct kstr pattern, unsigned options, struct sql_regex **out,
                      struct sql_error *error) {
    *out = NULL;
    struct sql_regex *regex = calloc(1, sizeof *regex);
    if (!regex) return sql_fail_memory(error);

    arena_init(&regex->arena, MEMORY_MAX);
    regex->options = options;
    int err = compile(regex, pattern, error);
    if (err)
        sql_regex_free(regex);
    else
        *out = regex;
    return err;
}

void sql_regex_free(struct sql_regex *regex) {
    if (!regex) return;

    vec_free(&regex->states);
    vec_free(&regex->edges);
    arena_free(&regex->arena);
    free(regex);
}

bool sql_regex_is(const struct sql_regex *regex, struct kstr pattern, unsigned options) {
    return regex->options == options && kstr_equal(regex->pattern, pattern);
}

int sql_regex_groups(const struct sql_regex *regex) { return regex->groups; }
