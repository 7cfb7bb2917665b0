/* Reads a rule set, and applies its conditions (data/cel/cel.h) to a message. A rule is left out only where
 * it says so itself: whatever is missing or unknown in it makes it a condition that must be understood. */
#include "data/contracts/conditions.h"

#include <stdlib.h>
#include <string.h>

#include "base/err.h"
#include "base/json/member.h"
#include "base/mem.h"
#include "data/cel/cel.h"
#include "data/formats/format.h"
#include "base/json/value.h"

enum { CONDITIONS_MAX = 200, PATTERNS_MAX = 64 };

struct condition {
    const char *name, *text; /* text: its documentation, or else its expression */
    struct cel *cel;
};

struct conditions {
    struct arena source; /* the parsed rule set, which has the texts */
    struct field_set fields;
    size_t count, size;
    struct condition all[];
};

static bool applies(const struct jvalue *rule) {
    const char *mode = jvalue_text_or_empty(rule, "mode"), *action = jvalue_text_or_empty(rule, "onFailure");
    /* With WRITEREAD there may be two actions, and the first is that of writing. */
    bool harmless = !strcmp(action, "NONE") || !strncmp(action, "NONE,", strlen("NONE,"));
    return !harmless && !jvalue_is(jvalue_get(rule, "disabled"), J_TRUE) && strcmp(mode, "READ") != 0 &&
           strcmp(jvalue_text_or_empty(rule, "kind"), "TRANSFORM") != 0;
}

static int add(struct conditions *r, const struct jvalue *rule, int *patterns, struct schema_problem *why) {
    const char *name = jvalue_text_or_empty(rule, "name"), *expression = jvalue_text_or_empty(rule, "expr"),
               *doc = jvalue_text_or_empty(rule, "doc");
    struct schema_problem problem;
    if (r->count == CONDITIONS_MAX)
        return schema_refuse(why, OE_MALFORMED, "there are more than %d conditions", CONDITIONS_MAX);
    if (strcmp(jvalue_text_or_empty(rule, "type"), "CEL") != 0)
        return schema_refuse(why, OE_MALFORMED, "rule %s has the type \"%s\", and only CEL is understood",
                             name, jvalue_text_or_empty(rule, "type"));
    struct cel *cel = cel_compile(expression, strlen(expression), patterns, &problem);
    if (!cel) return schema_refuse(why, OE_MALFORMED, "rule %s is not understood: %s", name, problem.text);
    r->all[r->count++] = (struct condition){name, *doc ? doc : expression, cel};
    r->size += cel_size(cel);
    cel_add_fields(cel, &r->fields);
    return 0;
}

int conditions_compile(const char *rule_set, struct conditions **out, struct schema_problem *why) {
    *out = NULL;
    if (!rule_set) return 0;

    struct arena source;
    struct jvalue set;
    struct jvalue_rules rules = {.c_types = true, .no_nul = true};
    arena_init(&source, SIZE_MAX);
    bool is_object =
        !jvalue_parse_with(rule_set, strlen(rule_set), rules, &source, &set, NULL) && set.kind == J_OBJECT;
    const struct jvalue *list = is_object ? jvalue_get(&set, "domainRules") : NULL;
    size_t n = jvalue_count(list);

    struct conditions *r = xcalloc(1, sizeof *r + (n < CONDITIONS_MAX ? n : CONDITIONS_MAX) * sizeof *r->all);
    int patterns = PATTERNS_MAX, err = 0;
    r->source = source;
    r->size = strlen(rule_set);
    if (!is_object || (list && list->kind != J_ARRAY && list->kind != J_NULL))
        err = schema_refuse(why, OE_MALFORMED, "the rule set is malformed");
    for (size_t i = 0; i < n && !err; i++)
        if (applies(&list->items[i])) err = add(r, &list->items[i], &patterns, why);

    if (err || !r->count)
        conditions_free(r);
    else
        *out = r;
    return err;
}

void conditions_free(struct conditions *r) {
    if (!r) return;
    for (size_t i = 0; i < r->count; i++) cel_free(r->all[i].cel);
    arena_free(&r->source);
    vec_free(&r->fields);
    free(r);
}

size_t conditions_size(const struct conditions *r) { return r ? r->size : 0; }

const struct field_set *conditions_fields(const struct conditions *r) { return &r->fields; }

int conditions_check(const struct conditions *r, const struct jvalue *message, bool briefly,
                     struct schema_problem *why) {
    struct schema_problem problem;
    int64_t steps = briefly ? CEL_STEPS / 32 : CEL_STEPS;
    int err = 0;
    for (const struct condition *c = r->all; c < r->all + r->count && !err; c++) {
        enum cel_outcome outcome = cel_evaluate(c->cel, message, &steps, &problem);
        if (outcome == CEL_FAILS)
            err = schema_refuse(why, OE_MALFORMED, "rule %s does not hold: %s", c->name, c->text);
        if (outcome == CEL_ERROR)
            err = schema_refuse(why, OE_MALFORMED, "rule %s cannot be evaluated: %s", c->name, problem.text);
    }
    return err;
}
