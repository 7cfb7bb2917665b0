/* A pattern as a tree (parse.c, sets.c), and as an automaton (automaton.c) that match.c runs.
 *
 * Each node of the tree is the part of the automaton between two of its states. No edge of the node leads
 * into its `begin` or out of its `end`, so it can be run alone, forwards or backwards. */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_TEXT_REGEX_INTERNAL_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_TEXT_REGEX_INTERNAL_H

#include "base/vec.h"
#include "services/sql/functions/text/regex/regex.h"
#include "services/sql/functions/text/text.h"

enum {
    RX_ASCII_END = 0x80,
    RX_UNBOUNDED = -1,
    RX_LOOKS_MAX = 4, /* lookaheads and lookbehinds within each other */
};

/* ---- sets of characters ---- */

struct rx_range {
    uint32_t first, last;
    const struct rx_range *next;
};

struct rx_set {
    uint64_t ascii[2]; /* a bit for each member; the rest is about the other characters */
    const struct rx_range *ranges;
    unsigned classes, complements; /* a bit for each enum sql_char_class */
    bool is_negated;
};

bool rx_set_has_other(const struct rx_set *set, uint32_t c);

static inline bool rx_set_has(const struct rx_set *set, uint32_t c) {
    return c < RX_ASCII_END ? set->ascii[c / 64] >> c % 64 & 1 : rx_set_has_other(set, c);
}

/* ---- the tree ---- */

enum rx_kind {
    /* These take one edge. */
    RX_EMPTY,
    RX_SET,
    RX_TEXT_BEGIN,
    RX_TEXT_END,
    RX_LINE_BEGIN,
    RX_LINE_END,
    RX_WORD_BEGIN,
    RX_WORD_END,
    RX_WORD_EDGE,
    RX_NO_WORD_EDGE,
    RX_LOOK,
    /* These consist of their children. */
    RX_SEQUENCE,
    RX_CHOICE,
    RX_GROUP,
    RX_REPEAT,
};

enum rx_trait {
    RX_LONGEST = 1, /* what the node prefers; one of a fixed length has neither */
    RX_SHORTEST = 2,
    RX_MIXED = 4, /* its parts prefer both */
    RX_CAPTURES = 8,
    RX_PREFERENCE = RX_LONGEST | RX_SHORTEST,
};

/* The traits of two nodes after each other: the first that has a preference decides. */
static inline unsigned rx_combine(unsigned first, unsigned second) {
    unsigned both = first | second;
    unsigned preference = (first & RX_PREFERENCE ? first : second) & RX_PREFERENCE;
    if ((both & RX_PREFERENCE) == RX_PREFERENCE) both |= RX_MIXED;
    return (both & (RX_MIXED | RX_CAPTURES)) | preference;
}

struct rx_node {
    enum rx_kind kind;
    unsigned traits;
    struct rx_node *child, *next;
    const struct rx_set *set;   /* RX_SET */
    bool is_behind, is_negated; /* RX_LOOK */
    int group;                  /* RX_GROUP, from 1 */
    int min, max;               /* RX_REPEAT */

    /* States. A node that is repeated is built several times, and has those of the last. */
    int begin, end;
    /* For an RX_REPEAT that captures. With a minimum: where its last round begins. Otherwise, with a maximum:
     * where its first round ends; the next states are where the next ones do. */
    int middle;
};

struct rx_parser {
    const char *at, *end;
    unsigned options;
    int groups, depth, looks;
    int32_t folded; /* characters whose other case was looked up */
    struct arena *arena;
    struct sql_error *error;
};

/* The functions that return a node return NULL when they have filled in the error. */
struct rx_node *rx_parse(struct rx_parser *parser);
struct rx_node *rx_new_node(struct rx_parser *parser, enum rx_kind kind);
/* 2201B; returns NULL. */
struct rx_node *rx_fail(struct rx_parser *parser, const char *why);
/* Takes these bytes if they are next. */
bool rx_take(struct rx_parser *parser, const char *text);

/* sets.c: each takes one atom, after its first character if that shows which it is. */
struct rx_node *rx_parse_char(struct rx_parser *parser);
struct rx_node *rx_parse_dot(struct rx_parser *parser);
struct rx_node *rx_parse_escape(struct rx_parser *parser);
struct rx_node *rx_parse_brackets(struct rx_parser *parser);

/* ---- the automaton ---- */

enum rx_direction { RX_FORWARDS, RX_BACKWARDS };

/* Edges and states are numbered from 1; 0 ends a list. */
struct rx_edge {
    const struct rx_node *node; /* what must hold to pass it; NULL: nothing */
    int target[2];              /* the state, by direction */
    int next[2];                /* the next edge that begins where this one does, by direction */
};

struct rx_state {
    int edges[2];   /* by direction */
    uint64_t visit; /* the last step that has reached it */
};

/* Waits at an edge that takes a character. */
struct rx_thread {
    int edge;
    int32_t start; /* where its match began */
};

/* Scratch memory for a run; each has room for all edges. */
struct rx_scratch {
    struct rx_thread *threads, *earlier;
    int *stack;
};

struct sql_regex {
    struct arena arena;
    struct kstr pattern;
    unsigned options;
    int groups;

    struct rx_node *root;
    VEC(struct rx_state) states;
    VEC(struct rx_edge) edges;
    bool may_begin_with[256]; /* the first bytes of matches that begin after the text does */
    bool may_be_empty;        /* such a match may be */

    uint64_t steps;
    struct rx_scratch scratch[RX_LOOKS_MAX + 1]; /* by how many looks a run is in; made when needed */
    struct sql_span *spans;                      /* the match, then each group */
};

#endif
