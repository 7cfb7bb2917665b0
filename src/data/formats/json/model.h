/* A parsed JSON Schema: a graph of nodes that is the same for all drafts (4, 6, 7, 2019-09, 2020-12).
 *
 *   load.c      text to nodes                  validate.c   does a value fit a node?
 *   references.c      $id, anchors and $ref          compare.h    does one node accept all that another does?
 *
 * A node applies other nodes either to the parts of a value, or *in place*, to the value itself ($ref, allOf,
 * anyOf, oneOf, not, if, then, else, dependentSchemas). Edges in place form no circle, except through a
 * dynamic reference, and no path of them is longer than SCHEMA_DEPTH_MAX. */
#ifndef OTTLA_DATA_FORMATS_JSON_MODEL_H
#define OTTLA_DATA_FORMATS_JSON_MODEL_H

#include "base/hashmap.h"
#include "base/json/decimal.h"
#include "data/formats/json/pattern.h"

enum draft { DRAFT_4, DRAFT_6, DRAFT_7, DRAFT_2019, DRAFT_2020 };

/* Each value has exactly one of these bits. */
enum {
    T_NULL = 1,
    T_BOOLEAN = 2,
    T_INTEGER = 4,
    T_FRACTION = 8,
    T_STRING = 16,
    T_ARRAY = 32,
    T_OBJECT = 64,
    T_NUMBER = T_INTEGER | T_FRACTION,
    T_ANY = 127,
};

/* Keywords with one schema. ITEMS is for the items after the PREFIX, whatever the draft calls it. */
enum single {
    REF,
    NOT,
    IF,
    THEN,
    ELSE,
    ITEMS,
    CONTAINS,
    UNEVALUATED_ITEMS,
    ADDITIONAL,
    PROPERTY_NAMES,
    UNEVALUATED_PROPERTIES,
    SINGLES
};

/* Keywords with several schemas. */
enum group { ALL_OF, ANY_OF, ONE_OF, DEPENDENT, PREFIX, PROPERTIES, PATTERNS, GROUPS };

/* A lower limit is even, and its upper one follows it. */
enum count {
    MIN_LENGTH,
    MAX_LENGTH,
    MIN_ITEMS,
    MAX_ITEMS,
    MIN_PROPERTIES,
    MAX_PROPERTIES,
    MIN_CONTAINS,
    MAX_CONTAINS,
    COUNTS
};
enum bound { MINIMUM, MAXIMUM, EXCLUSIVE_MINIMUM, EXCLUSIVE_MAXIMUM, MULTIPLE_OF, BOUNDS };

struct number {
    struct decimal value;
    const struct jvalue *text; /* NULL: the keyword is absent */
};

struct entry {
    struct node *node;
    const struct jvalue *name;     /* NULL in a list */
    const struct pattern *pattern; /* in PATTERNS */
};

/* Those with names are sorted by them. */
struct entries {
    struct entry *at;
    uint32_t n;
};

struct node {
    uint8_t types;     /* what `type` allows; 0: the schema is `false` */
    uint8_t admits;    /* no value of another type fits, by any keyword */
    uint8_t height;    /* the length of the longest path of in-place edges, counted from 1 */
    bool is_visiting;  /* references.c is visiting it */
    bool restricts;    /* false: everything fits, as with `true` and {} */
    bool combines;     /* it has edges in place */
    bool only_refers;  /* REF is its only keyword that restricts */
    bool only_chooses; /* likewise, anyOf or oneOf */
    bool unique_items;
    bool depends;                /* dependencies of this node have names that are required */
    bool is_const;               /* `values` comes from `const` alone */
    const struct jvalue *source; /* its JSON */
    struct resource *resource;
    const struct jvalue *values;         /* enum and const: a sorted array; NULL: any value */
    const struct jvalue *required;       /* a sorted array of strings; NULL: none */
    const struct jvalue *dynamic_anchor; /* REF is dynamic, and looks for this; else NULL */
    const struct pattern *pattern;
    struct number *bounds; /* BOUNDS of them, or NULL */
    uint32_t counts[COUNTS];
    struct node *one[SINGLES];
    struct entries many[GROUPS];
};

/* A schema with an address of its own. */
struct resource {
    const char *uri; /* "" for a document without $id */
    enum draft draft;
    const struct jvalue *root;
    const struct document *document;
    bool has_dynamic_anchors;
};

struct anchor {
    struct node *node;
    bool dynamic;
};

struct document {
    struct schema schema;
    struct arena arena;
    struct jvalue json;
    struct node *root;
    struct schema_reference *references; /* held; sorted by name */
    size_t reference_count;
    struct hashmap nodes;     /* by the address of their JSON */
    struct hashmap resources; /* by URI; those of its references too */
    struct hashmap anchors;   /* by their resource's address, followed by their name */
    struct hashmap patterns;  /* by their text */
    size_t pattern_bytes;
    /* With its references: */
    int64_t weight;        /* nodes and listed names, up to WEIGHT_MAX */
    int dynamic_resources; /* resources that have dynamic anchors: 0, 1, or 2 for more */
};

enum { WEIGHT_MAX = 1 << 18 };

/* ---- model.c ---- */

unsigned type_of(const struct jvalue *v);
/* Writes "string or null". */
enum { TYPES_TEXT = 80 };
const char *types_text(unsigned types, char text[TYPES_TEXT]);
const char *count_keyword(enum count c);
const char *bound_keyword(enum bound b);
/* What a count is when its keyword is absent. */
uint32_t count_default(enum count c);
/* Whether the number is within that bound. */
bool bound_holds(enum bound b, const struct decimal *limit, const struct decimal *number);
/* NULL: none has this name. */
const struct node *entries_find(const struct entries *e, const struct jvalue *name);
/* The object in which a node with `depends` lists the names that a property needs. Its members that are not
 * arrays are schemas. */
const struct jvalue *node_dependencies(const struct node *n);
/* The node that a chain of references without other keywords ends at. */
const struct node *node_target(const struct node *n);

/* ---- load.c, references.c ---- */

/* The document has its text as JSON, and its references. OE_MALFORMED, OE_LIMIT. */
int document_load(struct document *d, bool stored, struct schema_problem *why);
/* NULL: the resource has none of this name. */
const struct anchor *resource_anchor(const struct resource *r, const struct jvalue *name);

/* ---- validate.c ---- */

/* OE_MALFORMED, with the reason unless `why` is NULL; OE_LIMIT when the budget is used up. */
int node_validate(const struct node *n, const struct jvalue *v, struct budget *s, struct schema_problem *why);

/* ---- compare.c ---- */

bool document_reads(const struct document *reader, const struct document *writer,
                    const struct schema_conflicts *to);

#endif
