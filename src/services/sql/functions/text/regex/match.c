/* Runs the automaton over a text: all its paths at once, one character at a time, without backtracking.
 *
 * A search gives the whole match. To divide it among the groups, each node is cut into its parts from left to
 * right: a run backwards marks where the rest of the node can begin, and a run forwards finds the mark at
 * which the first part is as long or as short as it prefers. */
#include "base/utf8.h"
#include "services/sql/functions/text/regex/internal.h"

/* One use of a pattern. After an error, all runs end at once. */
struct matcher {
    struct sql_regex *regex;
    const struct sql_call *call;
    struct kstr text;
    int looks; /* how many runs wait for a lookahead or a lookbehind */
    int err;
};

/* Goes from one state towards another. */
struct run {
    struct matcher *matcher;
    enum rx_direction direction;
    int goal;
    int32_t at; /* the byte of the text */
    uint64_t step;
    struct rx_scratch scratch;
    int threads_n;   /* they are in the order of their starts */
    int32_t reached; /* the first start from which the goal is reached at this byte; -1: none */
};

static bool look(struct matcher *matcher, const struct rx_node *node, int32_t at);

/* ---- characters and constraints ---- */

/* Takes the character after or before *at, and moves over it. */
static uint32_t take_char(struct kstr text, enum rx_direction direction, int32_t *at) {
    if (direction == RX_BACKWARDS)
        while (sql_char_continues(text.s[--*at])) continue;

    const uint8_t *bytes = (const uint8_t *)text.s + *at;
    int32_t size = sql_char_size((char)*bytes);
    if (direction == RX_FORWARDS) *at += size;
    return utf8_get(bytes, (size_t)size);
}

static bool is_word_beside(struct kstr text, enum rx_direction direction, int32_t at) {
    if (at == (direction == RX_FORWARDS ? text.len : 0)) return false;
    return sql_char_is(take_char(text, direction, &at), SQL_CLASS_WORD);
}

static bool holds(struct matcher *matcher, const struct rx_node *constraint, int32_t at) {
    struct kstr text = matcher->text;

    switch (constraint->kind) {
    case RX_TEXT_BEGIN: return !at;
    case RX_TEXT_END: return at == text.len;
    case RX_LINE_BEGIN: return !at || text.s[at - 1] == '\n';
    case RX_LINE_END: return at == text.len || text.s[at] == '\n';
    case RX_LOOK: return look(matcher, constraint, at) != constraint->is_negated;
    default: break;
    }

    bool before = is_word_beside(text, RX_BACKWARDS, at), after = is_word_beside(text, RX_FORWARDS, at);
    if (constraint->kind == RX_WORD_BEGIN) return !before && after;
    if (constraint->kind == RX_WORD_END) return before && !after;
    return (before != after) == (constraint->kind == RX_WORD_EDGE);
}

/* ---- runs ---- */

static bool make_scratch(struct sql_regex *regex, struct rx_scratch *scratch) {
    size_t n = (size_t)regex->edges.n;
    if (!scratch->threads) scratch->threads = arena_alloc(&regex->arena, n * sizeof *scratch->threads);
    if (!scratch->earlier) scratch->earlier = arena_alloc(&regex->arena, n * sizeof *scratch->earlier);
    if (!scratch->stack) scratch->stack = arena_alloc(&regex->arena, n * sizeof *scratch->stack);
    return scratch->threads && scratch->earlier && scratch->stack;
}

static void begin_step(struct run *run) {
    run->step = ++run->matcher->regex->steps;
    run->threads_n = 0;
    run->reached = -1;
}

/* Follows the edges that take no character. A state keeps the first start that reaches it, the earliest. */
static void add_threads(struct run *run, int state, int32_t start) {
    struct rx_state *states = run->matcher->regex->states.at;
    const struct rx_edge *edges = run->matcher->regex->edges.at;
    int *stack = run->scratch.stack, n = 0;
    if (run->matcher->err) return;

    for (stack[n++] = state; n;) {
        state = stack[--n];
        if (states[state].visit == run->step) continue;
        states[state].visit = run->step;

        if (state == run->goal) {
            run->reached = start;
            continue;
        }
        for (int i = states[state].edges[run->direction]; i; i = edges[i].next[run->direction]) {
            const struct rx_node *node = edges[i].node;
            if (node && node->kind == RX_SET)
                run->scratch.threads[run->threads_n++] = (struct rx_thread){i, start};
            else if (!node || holds(run->matcher, node, run->at))
                stack[n++] = edges[i].target[run->direction];
        }
    }
}

/* A run over the part of the automaton from `begin` to `end`, or from `end` to `begin`. */
static struct run begin_run(struct matcher *matcher, enum rx_direction direction, int begin, int end,
                            int32_t at) {
    struct rx_scratch *scratch = &matcher->regex->scratch[matcher->looks];
    if (!matcher->err && !make_scratch(matcher->regex, scratch))
        matcher->err = sql_fail_memory(matcher->call->error);

    struct run run = {matcher, direction, direction == RX_FORWARDS ? end : begin, at, .scratch = *scratch};
    begin_step(&run);
    add_threads(&run, direction == RX_FORWARDS ? begin : end, at);
    return run;
}

/* Moves over one character. false: no thread is left, or the run is at the byte `limit`. */
static bool advance(struct run *run, int32_t limit) {
    struct matcher *matcher = run->matcher;
    if (!matcher->err) matcher->err = sql_call_check_cancel(matcher->call);
    if (matcher->err || !run->threads_n || run->at == limit) return false;

    struct rx_thread *earlier = run->scratch.threads;
    int earlier_n = run->threads_n;
    run->scratch.threads = run->scratch.earlier;
    run->scratch.earlier = earlier;

    uint32_t c = take_char(matcher->text, run->direction, &run->at);
    begin_step(run);
    for (int i = 0; i < earlier_n; i++) {
        const struct rx_edge *edge = &matcher->regex->edges.at[earlier[i].edge];
        if (rx_set_has(edge->node->set, c)) add_threads(run, edge->target[run->direction], earlier[i].start);
    }
    return true;
}

static bool look(struct matcher *matcher, const struct rx_node *node, int32_t at) {
    enum rx_direction direction = node->is_behind ? RX_BACKWARDS : RX_FORWARDS;

    matcher->looks++;
    struct run run = begin_run(matcher, direction, node->child->begin, node->child->end, at);
    while (run.reached < 0 && advance(&run, node->is_behind ? 0 : matcher->text.len)) continue;
    matcher->looks--;

    return run.reached >= 0;
}

/* ---- searching ---- */

/* For a run without threads: moves it to the next byte at which a match may begin. false: there is none. */
static bool skip_to_next_start(struct run *run) {
    const struct sql_regex *regex = run->matcher->regex;
    struct kstr text = run->matcher->text;
    int32_t at = run->at;
    if (at == text.len || run->matcher->err) return false;

    at += sql_char_size(text.s[at]);
    while (!regex->may_be_empty && at < text.len && !regex->may_begin_with[(uint8_t)text.s[at]]) at++;

    run->at = at;
    begin_step(run);
    return true;
}

static struct sql_span search(struct matcher *matcher, int32_t from, bool takes_any) {
    const struct sql_regex *regex = matcher->regex;
    const struct rx_node *root = regex->root;
    struct kstr text = matcher->text;
    struct run run = begin_run(matcher, RX_FORWARDS, root->begin, root->end, from);

    while (run.reached < 0) {
        if (!advance(&run, text.len) && !skip_to_next_start(&run)) return (struct sql_span){-1, -1};
        if (regex->may_be_empty || (run.at < text.len && regex->may_begin_with[(uint8_t)text.s[run.at]]))
            add_threads(&run, root->begin, run.at);
    }

    /* A thread that began earlier may still match. One that began with this match would make it longer. */
    struct sql_span match = {-1, -1};
    do {
        if (run.reached < 0) continue;
        match = (struct sql_span){run.reached, run.at};

        int32_t last_start = root->traits & RX_SHORTEST ? match.begin - 1 : match.begin;
        while (run.threads_n && run.scratch.threads[run.threads_n - 1].start > last_start) run.threads_n--;
    } while (!takes_any && advance(&run, text.len));
    return match;
}

int sql_regex_occurs(struct sql_regex *regex, const struct sql_call *call, struct kstr text, bool *occurs) {
    struct matcher matcher = {regex, call, text};
    *occurs = search(&matcher, 0, true).begin >= 0;
    return matcher.err;
}

int sql_regex_find(struct sql_regex *regex, const struct sql_call *call, struct kstr text, int32_t from,
                   struct sql_span *match) {
    struct matcher matcher = {regex, call, text};
    *match = search(&matcher, from, false);
    return matcher.err;
}

/* ---- groups ---- */

struct divider {
    struct matcher matcher;
    int32_t first; /* where the match begins */
    bool *marks;   /* one for each byte of the match, and its end */
};

/* Marks the bytes of the span from which the states from `begin` to `end` match all that is left of it. */
static void mark_rests(struct divider *divider, int begin, int end, struct sql_span span) {
    memset(divider->marks + (span.begin - divider->first), false, (size_t)(span.end - span.begin) + 1);

    struct run run = begin_run(&divider->matcher, RX_BACKWARDS, begin, end, span.end);
    do divider->marks[run.at - divider->first] = run.reached >= 0;
    while (advance(&run, span.begin));
}

/* The mark up to which the states from `begin` to `end` match, from the byte `least` on. There is one, except
 * after an error. */
static int32_t choose_mark(struct divider *divider, int begin, int end, unsigned traits, struct sql_span span,
                           int32_t least) {
    int32_t chosen = span.end;
    struct run run = begin_run(&divider->matcher, RX_FORWARDS, begin, end, span.begin);
    do {
        if (run.reached < 0 || run.at < least || !divider->marks[run.at - divider->first]) continue;
        chosen = run.at;
        if (traits & RX_SHORTEST) break;
    } while (advance(&run, span.end));
    return chosen;
}

/* Where the span is cut between the states before `middle`, which have these traits, and those after it. */
static int32_t cut(struct divider *divider, int begin, int middle, int end, unsigned traits,
                   struct sql_span span) {
    if (begin == middle) return span.begin;
    if (middle == end) return span.end;

    mark_rests(divider, middle, end, span);
    return choose_mark(divider, begin, middle, traits, span, span.begin);
}

static bool matches_all(struct divider *divider, const struct rx_node *node, struct sql_span span) {
    struct run run = begin_run(&divider->matcher, RX_FORWARDS, node->begin, node->end, span.begin);
    while (advance(&run, span.end)) continue;
    return run.at == span.end && run.reached >= 0;
}

static void divide(struct divider *divider, const struct rx_node *node, struct sql_span span);

/* Neighbours that neither capture nor disagree in their preference count as one part. */
static void divide_sequence(struct divider *divider, const struct rx_node *sequence, struct sql_span span) {
    int plain_begin = sequence->begin;
    unsigned plain_traits = 0;

    for (const struct rx_node *item = sequence->child; item && !divider->matcher.err; item = item->next) {
        unsigned traits = rx_combine(plain_traits, item->traits);
        if (!(traits & (RX_CAPTURES | RX_MIXED))) {
            plain_traits = traits;
            continue;
        }

        span.begin = cut(divider, plain_begin, item->begin, sequence->end, plain_traits, span);
        int32_t end = cut(divider, item->begin, item->end, sequence->end, item->traits, span);
        divide(divider, item, (struct sql_span){span.begin, end});

        span.begin = end;
        plain_begin = item->end;
        plain_traits = 0;
    }
}

/* Only the last round captures. */
static void divide_repeat(struct divider *divider, const struct rx_node *repeat, struct sql_span span) {
    const struct rx_node *atom = repeat->child;

    if (repeat->min) {
        span.begin = cut(divider, repeat->begin, repeat->middle, repeat->end, repeat->traits, span);
    } else if (span.begin == span.end) {
        if (atom->traits & RX_SHORTEST || !matches_all(divider, atom, span)) return;
    } else {
        /* No round is empty here, and each has the length that the atom prefers. */
        if (repeat->max == RX_UNBOUNDED) mark_rests(divider, repeat->begin, repeat->end, span);
        for (int round = 0;; round++) {
            if (repeat->max != RX_UNBOUNDED) mark_rests(divider, repeat->middle + round, repeat->end, span);

            int32_t end = choose_mark(divider, atom->begin, atom->end, atom->traits, span, span.begin + 1);
            if (end == span.end) break;
            span.begin = end;
        }
    }
    divide(divider, atom, span);
}

/* The node matches the whole span. */
static void divide(struct divider *divider, const struct rx_node *node, struct sql_span span) {
    if (!(node->traits & RX_CAPTURES) || divider->matcher.err) return;

    if (node->kind == RX_GROUP) {
        divider->matcher.regex->spans[node->group] = span;
        divide(divider, node->child, span);
    } else if (node->kind == RX_SEQUENCE) {
        divide_sequence(divider, node, span);
    } else if (node->kind == RX_REPEAT) {
        divide_repeat(divider, node, span);
    } else {
        const struct rx_node *branch = node->child;
        while (branch->next && !matches_all(divider, branch, span)) branch = branch->next;
        divide(divider, branch, span);
    }
}

int sql_regex_capture(struct sql_regex *regex, const struct sql_call *call, struct kstr text,
                      struct sql_span match, const struct sql_span **groups) {
    *groups = regex->spans;
    regex->spans[0] = match;
    for (int i = 1; i <= regex->groups; i++) regex->spans[i] = (struct sql_span){-1, -1};
    if (!regex->groups) return 0;

    struct divider divider = {{regex, call, text}, match.begin};
    divider.marks = arena_alloc(call->arena, (size_t)(match.end - match.begin) + 1);
    if (!divider.marks) return sql_fail_memory(call->error);

    divide(&divider, regex->root, match);
    return divider.matcher.err;
}
