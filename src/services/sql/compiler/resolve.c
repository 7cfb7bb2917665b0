/* Chooses among the rows of a function or an operator, as in sections 10.2 and 10.3 of PostgreSQL's manual:
 *
 * 1. A row with exactly the arguments' types wins. An operator's unknown argument counts as its other one.
 * 2. Otherwise the rows that the arguments can be cast to implicitly remain,
 * 3. of these, those with the most exact types, and then with the most exact or preferred ones,
 * 4. of these, those that take unknown arguments as texts, or as the preferred type of the only category,
 * 5. and last the only row that fits if the unknown arguments have the type of all the others. */
#include "services/sql/compiler/guess.h"
#include "services/sql/compiler/mixed.h"
#include "services/sql/functions/json/fields.h"

enum { ARGUMENTS_MAX = 100 };

/* In PostgreSQL these take `anycompatible`: their polymorphic arguments are cast to a common type. */
static const char compatible_functions[] = " || array_append array_cat array_position array_positions "
                                           "array_prepend array_remove array_replace lag lead width_bucket ";

struct candidates LIST_OF(const struct sql_function *);

static int count_declared(const struct sql_function *function) {
    int n = 0;
    while (n < SQL_SIGNATURE_MAX && function->arguments[n]) n++;
    return n;
}

static uint32_t declared_type(const struct sql_function *function, int i) {
    int n = count_declared(function);
    return function->arguments[i < n || !n ? i : n - 1];
}

static bool is_polymorphic(uint32_t type) {
    return type == SQL_ANYARRAY || type == SQL_ANYELEMENT || type == SQL_ANYNONARRAY;
}

static bool is_preferred(uint32_t type) {
    const struct sql_type_info *info = sql_type_by_oid(type);
    return info && info->is_preferred;
}

static void add_candidates(struct compiler *c, const struct sql_function_list *list, struct call_site site,
                           struct candidates *candidates) {
    for (int i = 0; list && i < list->n; i++) {
        const struct sql_function *row = &list->rows[i];
        if (row->name[0] != site.name[0] || !same_name(row->name, site.name)) continue;

        int n = count_declared(row);
        if (row->flags & SQL_VARIADIC ? site.arguments.n >= n - 1 : site.arguments.n == n)
            PUSH(c, *candidates, row);
    }
}

/* What ANYELEMENT stands for: SQL_UNKNOWN if no argument says it, and 0 if they disagree. */
static uint32_t find_element(const struct sql_function *function, const uint32_t *types, int n) {
    uint32_t element = SQL_UNKNOWN;
    for (int i = 0; i < n; i++) {
        uint32_t declared = declared_type(function, i), type = types[i];
        if (!is_polymorphic(declared) || type == SQL_UNKNOWN) continue;

        if (declared == SQL_ANYNONARRAY && type_element(type)) return 0;
        if (declared == SQL_ANYARRAY) type = type_element(type);
        if (!type) return 0;

        if (element != SQL_UNKNOWN && element != type) {
            if (!name_is_among(function->name, compatible_functions)) return 0;
            if (type_category(type) != type_category(element)) return 0;
            if (type_coerces(type, element)) continue;
            if (!type_coerces(element, type)) return 0;
        }
        element = type;
    }
    return element;
}

static bool accepts(const struct sql_function *function, const uint32_t *types, int n) {
    for (int i = 0; i < n; i++) {
        uint32_t declared = declared_type(function, i);
        if (declared != SQL_ANY && !is_polymorphic(declared) && !type_coerces(types[i], declared))
            return false;
    }
    return find_element(function, types, n) != 0;
}

static int count_matches(const struct sql_function *function, const uint32_t *types, int n,
                         bool or_preferred) {
    int matches = 0;
    for (int i = 0; i < n; i++) {
        uint32_t declared = declared_type(function, i);
        bool is_as_good =
            or_preferred && is_preferred(declared) && type_category(declared) == type_category(types[i]);
        matches += types[i] != SQL_UNKNOWN && (declared == types[i] || is_as_good);
    }
    return matches;
}

static const struct sql_function *find_exact(struct candidates candidates, const uint32_t *types, int n) {
    for (int i = 0; i < candidates.n; i++)
        if (count_matches(candidates.at[i], types, n, false) == n) return candidates.at[i];
    return NULL;
}

static struct candidates keep_accepting(struct compiler *c, struct candidates candidates,
                                        const uint32_t *types, int n) {
    struct candidates kept = {0};
    for (int i = 0; i < candidates.n; i++)
        if (accepts(candidates.at[i], types, n)) PUSH(c, kept, candidates.at[i]);
    return kept;
}

static struct candidates keep_best(struct compiler *c, struct candidates candidates, const uint32_t *types,
                                   int n, bool or_preferred) {
    struct candidates kept = {0};
    int best = -1;
    for (int i = 0; i < candidates.n; i++) {
        int matches = count_matches(candidates.at[i], types, n, or_preferred);
        if (matches > best) {
            best = matches;
            kept.n = 0;
        }
        if (matches == best) PUSH(c, kept, candidates.at[i]);
    }
    return kept;
}

/* What an unknown argument is taken as. A category of 0: the rows disagree. */
struct guess {
    char category;
    bool is_preferred;
};

static struct guess guess_category(struct candidates candidates, int argument) {
    struct guess guess = {type_category(declared_type(candidates.at[0], argument)), false};
    for (int i = 1; i < candidates.n && guess.category != 'S'; i++) {
        char category = type_category(declared_type(candidates.at[i], argument));
        if (category != guess.category) guess.category = category == 'S' ? 'S' : 0;
    }

    for (int i = 0; i < candidates.n; i++) {
        uint32_t declared = declared_type(candidates.at[i], argument);
        guess.is_preferred |= type_category(declared) == guess.category && is_preferred(declared);
    }
    return guess;
}

static struct candidates keep_guessed(struct compiler *c, struct candidates candidates, const uint32_t *types,
                                      int n) {
    struct guess guesses[ARGUMENTS_MAX] = {0};
    for (int k = 0; k < n; k++) {
        if (types[k] != SQL_UNKNOWN) continue;
        guesses[k] = guess_category(candidates, k);
        if (!guesses[k].category) return candidates;
    }

    struct candidates kept = {0};
    for (int i = 0; i < candidates.n; i++) {
        bool fits = true;
        for (int k = 0; k < n && fits; k++) {
            uint32_t declared = declared_type(candidates.at[i], k);
            if (types[k] != SQL_UNKNOWN) continue;
            fits = type_category(declared) == guesses[k].category &&
                   is_preferred(declared) == guesses[k].is_preferred;
        }
        if (fits) PUSH(c, kept, candidates.at[i]);
    }
    return kept.n ? kept : candidates;
}

/* Gives all arguments the type of the known ones. false: they have none, or several. */
static bool assume_same_type(const uint32_t *types, int n, uint32_t *assumed) {
    uint32_t known = SQL_UNKNOWN;
    for (int i = 0; i < n; i++) {
        if (types[i] == SQL_UNKNOWN) continue;
        if (known != SQL_UNKNOWN && known != types[i]) return false;
        known = types[i];
    }

    for (int i = 0; i < n; i++) assumed[i] = known;
    return known != SQL_UNKNOWN;
}

static const struct sql_function *choose_row(struct compiler *c, struct call_site site,
                                             const uint32_t *types) {
    struct candidates candidates = {0};
    for (int i = 0; sql_builtin_functions[i]; i++)
        add_candidates(c, sql_builtin_functions[i], site, &candidates);
    add_candidates(c, c->compilation->environment->functions, site, &candidates);

    int n = site.arguments.n;
    uint32_t assumed[ARGUMENTS_MAX] = {0};
    bool has_one_type = assume_same_type(types, n, assumed);
    const struct sql_function *exact =
        find_exact(candidates, site.is_operator && has_one_type ? assumed : types, n);
    if (exact) return exact;

    candidates = keep_accepting(c, candidates, types, n);
    if (!candidates.n) return NULL;
    candidates = keep_best(c, candidates, types, n, false);
    candidates = keep_best(c, candidates, types, n, true);
    if (candidates.n > 1) candidates = keep_guessed(c, candidates, types, n);
    if (candidates.n > 1 && has_one_type) candidates = keep_accepting(c, candidates, assumed, n);
    if (candidates.n != 1) resolve_fail(c, site, true);
    return candidates.at[0];
}

/* Tries the other types that the fields of topics may have: for all arguments together, and then for each
 * alone. If a row fits, it casts the site's arguments and changes `types`. */
static const struct sql_function *choose_row_for_fields(struct compiler *c, struct call_site *site,
                                                        uint32_t *types) {
    enum { ALL = -1 };
    int n = site->arguments.n;
    if (sql_type_by_name(kstr_of(site->name))) return NULL; /* date(x) is a cast */

    /* name + '!' is a mistake for ||, and no sum of a time and an interval. */
    for (int i = 0; i < n && same_name(site->name, "+"); i++)
        if (types[i] == SQL_UNKNOWN && site->arguments.at[i]->kind == EXPR_CONSTANT) return NULL;

    uint32_t others[ARGUMENTS_MAX] = {0}, tried[ARGUMENTS_MAX] = {0};
    for (int i = 0; i < n; i++) others[i] = guess_other_type(c, site->arguments.at[i]);

    const struct sql_function *function = NULL;
    for (int chosen = ALL; chosen < n && !function; chosen++) {
        for (int i = 0; i < n; i++)
            tried[i] = others[i] && (chosen == ALL || chosen == i) ? others[i] : types[i];
        if (memcmp(tried, types, (size_t)n * sizeof *types) != 0) function = choose_row(c, *site, tried);
    }
    if (!function) return NULL;

    struct exprs arguments = {0};
    for (int i = 0; i < n; i++) {
        struct expr *e = site->arguments.at[i];
        if (types[i] == SQL_FLOAT8 && tried[i] == SQL_NUMERIC) e = coerce_by(c, &sql_json_float_function, e);
        PUSH(c, arguments, coerce_try(c, e, sql_type_of(tried[i]), SQL_CAST_EXPLICIT));
        types[i] = tried[i];
    }
    site->arguments = arguments;
    return function;
}

/* Likewise with the texts of mixed fields. */
static const struct sql_function *choose_row_for_texts(struct compiler *c, struct call_site *site,
                                                       uint32_t *types) {
    uint32_t tried[ARGUMENTS_MAX] = {0};
    for (int i = 0; i < site->arguments.n; i++)
        tried[i] = mixed_is_field(c, site->arguments.at[i]) ? SQL_TEXT : types[i];
    const struct sql_function *function = choose_row(c, *site, tried);
    if (!function) return NULL;

    struct exprs arguments = {0};
    for (int i = 0; i < site->arguments.n; i++) {
        PUSH(c, arguments, mixed_require_text(c, site->arguments.at[i]));
        types[i] = tried[i];
    }
    site->arguments = arguments;
    return function;
}

/* These functions accept numbers, but must not miss the strings of a mixed field. */
static struct exprs keep_mixed_strings(struct compiler *c, struct call_site site) {
    bool prints = name_is_among(site.name, " || concat concat_ws format quote_literal quote_nullable ");
    if (!prints) return site.arguments;

    struct exprs arguments = {0};
    for (int i = 0; i < site.arguments.n; i++) {
        struct expr *e = site.arguments.at[i];
        if (type_element(e->type.oid)) return site.arguments;
        PUSH(c, arguments, mixed_prefer_text(c, e));
    }
    return arguments;
}

uint32_t resolve_polymorphic(struct compiler *c, uint32_t declared, uint32_t element) {
    if (declared == SQL_ANYARRAY) return type_array(c, element, -1);
    return is_polymorphic(declared) ? element : declared;
}

bool resolve_try(struct compiler *c, struct call_site site, struct resolved *out) {
    int n = site.arguments.n;
    if (n > ARGUMENTS_MAX)
        compile_fail(c, site.location, "54023", "cannot pass more than %d arguments to a function",
                     ARGUMENTS_MAX);

    site.arguments = keep_mixed_strings(c, site);
    uint32_t types[ARGUMENTS_MAX] = {0};
    for (int i = 0; i < n; i++) types[i] = site.arguments.at[i]->type.oid;
    const struct sql_function *function =
        choose_row(c, site, types) ?: choose_row_for_fields(c, &site, types);
    if (!function) function = choose_row_for_texts(c, &site, types);
    if (!function) return false;

    *out = (struct resolved){function, .element = find_element(function, types, n)};
    if (out->element == SQL_UNKNOWN && name_is_among(site.name, compatible_functions))
        out->element = SQL_TEXT;
    for (int i = 0; i < n; i++) {
        struct expr *argument = site.arguments.at[i];
        uint32_t declared = declared_type(function, i);
        if (is_polymorphic(declared) && out->element == SQL_UNKNOWN)
            compile_fail(c, -1, "42804",
                         "could not determine polymorphic type because input has type unknown");

        if (declared == SQL_ANY)
            argument = coerce_unknown(c, argument);
        else if (declared != SQL_ANYARRAY || type_element(types[i]) != out->element)
            argument = coerce_implicitly(c, argument, resolve_polymorphic(c, declared, out->element));
        PUSH(c, out->arguments, argument);
    }
    out->result = resolve_polymorphic(c, function->result, out->element);
    return true;
}

bool resolve_is_aggregate(const char *name) {
    for (const struct sql_function_list *const *list = sql_builtin_functions; *list; list++)
        for (int i = 0; i < (*list)->n; i++)
            if (((*list)->rows[i].flags & SQL_AGGREGATE) && same_name((*list)->rows[i].name, name))
                return true;
    return false;
}

struct resolved resolve_call(struct compiler *c, struct call_site site) {
    struct resolved resolved;
    if (!resolve_try(c, site, &resolved)) resolve_fail(c, site, false);
    return resolved;
}

/* The fields of plain JSON have few types, so the same casts are forgotten again and again. */
static const char *suggest_cast(struct call_site site) {
    uint32_t first = site.arguments.n == 2 ? site.arguments.at[0]->type.oid : 0;
    if (first == SQL_TEXT && name_is_among(site.name, " -> ->> #> #>> @> ? "))
        return "Cast the text to jsonb, as in _value::jsonb ->> 'name'.";
    if (first == SQL_FLOAT8 && name_is_among(site.name, " round trunc "))
        return "Cast the number to numeric, as in round(x::numeric, 2).";
    return "You might need to add explicit type casts.";
}

void resolve_fail(struct compiler *c, struct call_site site, bool is_ambiguous) {
    const char *state = is_ambiguous ? "42725" : "42883",
               *problem = is_ambiguous ? "is not unique" : "does not exist";
    struct text types = {0};
    for (int i = 0; i < site.arguments.n; i++) {
        if (site.is_operator && i == site.arguments.n - 1)
            compile_append(c, &types, "%s%s ", i ? " " : "", site.name);
        compile_append(c, &types, "%s%s", i && !site.is_operator ? ", " : "",
                       sql_type_label(site.arguments.at[i]->type.oid));
    }

    if (site.is_operator)
        sql_fail_at(c->error, site.location, state, "operator %s: %s", problem, text_string(types));
    else
        sql_fail_at(c->error, site.location, state, "function %s(%s) %s", site.name, text_string(types),
                    problem);
    sql_add_hint(c->error, "%s", suggest_cast(site));
    compile_abort(c);
}
