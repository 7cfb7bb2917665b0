/* A path in the SQL/JSON language, as a tree. There is no type jsonpath: the functions take a text. Of the
 * language, all is known but the methods datetime() and keyvalue(). */
#ifndef OTTLA_SERVICES_SQL_FUNCTIONS_JSON_PATH_H
#define OTTLA_SERVICES_SQL_FUNCTIONS_JSON_PATH_H

#include "services/sql/functions/json/json.h"
#include "services/sql/functions/text/regex/regex.h"

enum sql_path_kind {
    /* An expression begins with one of these. */
    PATH_ROOT,       /* $ */
    PATH_CURRENT,    /* @ */
    PATH_VARIABLE,   /* $text */
    PATH_LITERAL,    /* text is jsonb */
    PATH_LAST,       /* within a subscript */
    PATH_SIGN,       /* sign left */
    PATH_ARITHMETIC, /* left sign right */

    /* These follow, as `next`. */
    PATH_MEMBER,      /* .text */
    PATH_ALL_MEMBERS, /* .* */
    PATH_DESCENDANTS, /* .** */
    PATH_ALL_ITEMS,   /* [*] */
    PATH_ITEMS,       /* [left, ...], each a PATH_RANGE */
    PATH_RANGE,       /* left, or left to right */
    PATH_FILTER,      /* ?(left) */
    PATH_SIZE,
    PATH_TYPE,
    PATH_ABS,
    PATH_CEILING,
    PATH_FLOOR,
    PATH_DOUBLE,
    /* Predicates */
    PATH_AND,
    PATH_OR,
    PATH_NOT,
    PATH_IS_UNKNOWN,
    PATH_EXISTS,
    PATH_COMPARISON,
    PATH_STARTS_WITH,
    PATH_LIKE_REGEX,
};

/* A comparison has the bits of the orders for which it holds. */
enum { PATH_LESS = 1, PATH_EQUAL = 2, PATH_GREATER = 4 };

/* The level "last" of "**". As both of its levels, it means the scalars at any level. */
enum { PATH_LAST_LEVEL = INT32_MAX };

struct sql_path_node {
    enum sql_path_kind kind;
    struct sql_path_node *next, *left, *right;
    struct kstr text;
    unsigned orders;                 /* PATH_COMPARISON */
    char sign;                       /* + - * / % */
    int32_t first_level, last_level; /* PATH_DESCENDANTS */
    struct sql_regex *regex;         /* PATH_LIKE_REGEX */
};

/* This bounds the recursion of both the parser and the evaluation. */
enum { PATH_NODES_MAX = 256 };

struct sql_path {
    struct arena arena;
    struct kstr text;
    bool is_strict;
    const struct sql_path_node *root;
    struct sql_path_node nodes[PATH_NODES_MAX];
    int nodes_n;
};

static inline bool sql_path_is_predicate(const struct sql_path_node *node) { return node->kind >= PATH_AND; }

/* 0A000 for all that it does not know, which includes what is no path at all. The text is not borrowed. */
int sql_path_parse(struct kstr text, struct sql_path **out, struct sql_error *error);
void sql_path_free(struct sql_path *path); /* NULL: nothing */

#endif
