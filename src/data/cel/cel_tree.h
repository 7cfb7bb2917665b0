/* A compiled condition: what cel_parse.c builds and cel_eval.c walks. */
#ifndef OTTLA_DATA_CEL_CEL_TREE_H
#define OTTLA_DATA_CEL_CEL_TREE_H

#include "base/arena.h"
#include "data/cel/cel.h"

enum { CEL_VARIABLES = 8 }; /* `message`, and those of macros within macros */

enum cel_type { TYPE_ERROR, TYPE_NULL, TYPE_BOOL, TYPE_INT, TYPE_DOUBLE, TYPE_STRING, TYPE_LIST, TYPE_MAP };

/* 16 bytes, so that it is passed and returned in registers. */
struct cel_value {
    uint16_t type;       /* enum cel_type */
    uint16_t is_spelled; /* a list that the condition spells out */
    uint32_t len;        /* bytes of a string, items of a list or map */
    union {
        bool b;
        int64_t i;
        double d;
        const char *s;                 /* may have NULs, and has none after it */
        const struct cel_value *items; /* the items of a list literal */
        const struct jvalue *json;     /* a list or map of the message */
    };
};

enum cel_op {
    OP_CONSTANT, /* value */
    OP_VARIABLE, /* variable */
    OP_LIST,     /* a, and on by `next` */
    OP_SELECT,   /* a.value */
    OP_HAS,      /* has(a.value) */
    OP_CHOOSE,   /* a ? b : c */
    OP_OR,
    OP_AND,
    OP_ALL, /* a.all(variable, b) */
    OP_EXISTS,
    OP_EXISTS_ONE,
    /* Operations with one operand, a. */
    OP_NOT,
    OP_NEGATE,
    OP_SIZE,
    OP_MATCHES, /* pattern */
    OP_INT,
    OP_DOUBLE,
    /* Operations with two operands, a and b. */
    OP_INDEX,
    OP_IN,
    OP_EQUAL,
    OP_UNEQUAL,
    OP_LESS,
    OP_AT_MOST,
    OP_GREATER,
    OP_AT_LEAST,
    OP_STARTS_WITH,
    OP_ENDS_WITH,
    OP_CONTAINS,
    OP_ADD,
    OP_SUBTRACT,
    OP_MULTIPLY,
    OP_DIVIDE,
    OP_REMAINDER,
};

struct cel_node {
    enum cel_op op;
    int height, variable;
    const struct cel_node *a, *b, *c;
    struct cel_node *next;          /* in a list */
    const struct cel_node *earlier; /* with a pattern */
    struct re2_pattern *pattern;
    struct cel_value value;
};

struct cel {
    const struct cel_node *guard, *condition; /* guard: or NULL */
    const struct cel_node *last_pattern;
    struct arena arena;
};

#endif
