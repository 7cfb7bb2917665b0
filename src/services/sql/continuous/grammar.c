/* Our words are overwritten with blanks, so that PostgreSQL's parser gets the rest with each byte in its
 * place. Names and options go to that parser too, within statements of its own. */
#include "services/sql/continuous/grammar.h"

#include "services/sql/compiler/node.h"

struct extension {
    struct extension *next;
    const char *kind;
    const char *holds; /* the kind of the statement within it; NULL: none */
    int32_t location;
    bool is_nested; /* it is the member `query` of another statement */
    const struct jvalue *fields;
};

struct reading {
    const char *text;
    char *blanked;
    const struct kstr *tokens;
    int tokens_n;
    int at, end; /* the tokens that are left of the present statement */
    struct extension *first, **last;
    struct arena *arena;
    struct sql_error *error;
};

/* ---- tokens ---- */

static int32_t location_of(const struct reading *r, int i) {
    return (int32_t)(i < r->tokens_n ? (size_t)(r->tokens[i].s - r->text) : strlen(r->text));
}

static bool is_word(const struct reading *r, int i, const char *word) {
    return i < r->end && sql_token_is_word(r->tokens[i], word);
}

static bool is_sign(const struct reading *r, int i, char sign) {
    return i < r->end && r->tokens[i].s[0] == sign;
}

/* second may be NULL. */
static bool accept(struct reading *r, const char *first, const char *second) {
    if (!is_word(r, r->at, first) || (second && !is_word(r, r->at + 1, second))) return false;
    r->at += second ? 2 : 1;
    return true;
}

/* The token that closes the bracket at i, or the end. */
static int find_closing(const struct reading *r, int i) {
    for (int depth = 0; i < r->end; i++) {
        depth += is_sign(r, i, '(') - is_sign(r, i, ')');
        if (!depth) break;
    }
    return i;
}

static void blank_tokens(struct reading *r, int first, int end) {
    memset(r->blanked + location_of(r, first), ' ', (size_t)(location_of(r, end) - location_of(r, first)));
}

static int fail_syntax(const struct reading *r) {
    int32_t location = location_of(r, r->at);
    if (r->at >= r->tokens_n) return sql_fail_at(r->error, location, "42601", "syntax error at end of input");
    return sql_fail_at(r->error, location, "42601", "syntax error at or near \"%.*s\"", r->tokens[r->at].len,
                       r->tokens[r->at].s);
}

/* ---- fields ---- */

static int add_field(struct reading *r, struct extension *e, const char *name, struct jvalue value) {
    e->fields = jvalue_with(e->fields, name, value, r->arena);
    return e->fields ? 0 : sql_fail_memory(r->error);
}

static int add_flag(struct reading *r, struct extension *e, const char *name, bool is_set) {
    return add_field(r, e, name, (struct jvalue){is_set ? J_TRUE : J_FALSE});
}

/* Parses the tokens up to `end` after a prefix. NULL after an error. */
static const struct jvalue *parse_piece(struct reading *r, const char *prefix, int end) {
    int32_t from = location_of(r, r->at);
    const char *text = arena_printf(r->arena, "%s%.*s", prefix, location_of(r, end) - from, r->text + from);
    struct sql_statement *statements = NULL;
    int n = 0;
    if (!text) {
        sql_fail_memory(r->error);
        return NULL;
    }
    if (!sql_parse(text, r->arena, &statements, &n, r->error)) return statements->node;

    if (r->error->location >= 0) r->error->location += from - (int32_t)strlen(prefix);
    return NULL;
}

static int read_name(struct reading *r, struct extension *e) {
    if (r->at == r->end || is_word(r, r->at, "all")) return fail_syntax(r);
    const struct jvalue *name = jvalue_get(parse_piece(r, "CLOSE ", r->at + 1), "portalname");
    r->at++;
    return name ? add_field(r, e, "name", *name) : OE_INVALID;
}

static int read_option(struct reading *r, struct extension *e, const struct jvalue *option) {
    const char *name = node_text(option, "defname");
    const struct jvalue *argument = jvalue_get(option, "arg");
    const char *value = node_text(jvalue_get(argument, "String"), "sval");
    if (!value) value = node_last_name(jvalue_get(jvalue_get(argument, "TypeName"), "names"));

    int32_t location = location_of(r, r->at);
    bool is_known = !strcmp(name, "start") || !strcmp(name, "grace") || !strcmp(name, "recompute");
    if (node_text(option, "defnamespace") || !is_known) {
        sql_fail_at(r->error, location, "42601", "option \"%s\" not recognized", name);
        return sql_add_hint(r->error, "The options are start, grace and recompute.");
    }
    if (jvalue_get(e->fields, name))
        return sql_fail_at(r->error, location, "42601", "conflicting or redundant options");
    if (!*value) return sql_fail_at(r->error, location, "42601", "%s requires a value in quotes", name);
    return add_field(r, e, name, jvalue_string(value));
}

static bool begins_options(const struct reading *r) {
    return is_word(r, r->at, "with") && is_sign(r, r->at + 1, '(');
}

static int read_options(struct reading *r, struct extension *e) {
    int first = r->at++, end = find_closing(r, r->at);
    end += end < r->end;
    const struct jvalue *statement = parse_piece(r, "ALTER TABLE t SET ", end);
    if (!statement) return OE_INVALID;

    const struct jvalue *list =
        node_items(jvalue_get(node_fields(node_at(jvalue_get(statement, "cmds"), 0)), "def"));
    for (int i = 0; i < node_count(list); i++)
        if (read_option(r, e, node_fields(node_at(list, i)))) return OE_INVALID;
    blank_tokens(r, first, end);
    r->at = end;
    return 0;
}

/* ---- statements; their first words have been read ---- */

/* The options may also follow the query, which never has a bracket after WITH. */
static int read_subscribe(struct reading *r, struct extension *e) {
    *e = (struct extension){.kind = "SubscribeStmt", .holds = "SelectStmt"};
    blank_tokens(r, r->at - 1, r->at);
    if (begins_options(r) && read_options(r, e)) return OE_INVALID;
    if (r->at == r->end) return fail_syntax(r);

    while (r->at < r->end) {
        if (!begins_options(r))
            r->at = find_closing(r, r->at) + 1;
        else if (read_options(r, e))
            return OE_INVALID;
    }
    return 0;
}

static int read_create(struct reading *r, struct extension *e, int first, bool replaces) {
    *e = (struct extension){.kind = "CreateQueryStmt", .holds = "InsertStmt"};
    bool may_exist = !replaces && accept(r, "if", "not");
    if (may_exist && !accept(r, "exists", NULL)) return fail_syntax(r);
    if (read_name(r, e) || (begins_options(r) && read_options(r, e))) return OE_INVALID;
    if (!accept(r, "as", NULL) || r->at == r->end) return fail_syntax(r);
    blank_tokens(r, first, r->at);

    int32_t from = location_of(r, r->at), to = location_of(r, r->end);
    while (to > from && (uint8_t)r->text[to - 1] <= ' ') to--;
    const char *text = arena_strndup(r->arena, r->text + from, (size_t)(to - from));
    if (!text) return sql_fail_memory(r->error);
    if (add_field(r, e, "text", jvalue_string(text)) || add_flag(r, e, "replace", replaces))
        return OE_INVALID;
    return add_flag(r, e, "if_not_exists", may_exist);
}

static int read_alter_or_drop(struct reading *r, struct extension *e, int first) {
    bool alters = is_word(r, first, "alter");
    *e = (struct extension){.kind = alters ? "AlterQueryStmt" : "DropQueryStmt"};
    if (add_flag(r, e, "missing_ok", accept(r, "if", "exists")) || read_name(r, e)) return OE_INVALID;

    bool pauses = alters && accept(r, "pause", NULL);
    if ((alters && !pauses && !accept(r, "resume", NULL)) || r->at < r->end) return fail_syntax(r);

    /* Any statement will do to hold its place. */
    blank_tokens(r, first, r->end);
    memcpy(r->blanked + location_of(r, first), (char[]){'E', 'N', 'D'}, 3);
    return add_flag(r, e, "pause", pauses);
}

/* Goes to where EXPLAIN, COPY or DECLARE has its query. */
static void skip_to_query(struct reading *r) {
    if (accept(r, "explain", NULL)) {
        if (is_sign(r, r->at, '(')) r->at = find_closing(r, r->at) + 1;
        while (accept(r, "analyze", NULL) || accept(r, "analyse", NULL) || accept(r, "verbose", NULL))
            continue;
    } else if (is_word(r, r->at, "copy") && is_sign(r, r->at + 1, '(')) {
        r->end = find_closing(r, r->at + 1);
        r->at += 2;
    } else if (accept(r, "declare", NULL)) {
        while (r->at < r->end && !accept(r, "for", NULL)) r->at++;
    }
}

static int read_statement(struct reading *r) {
    int start = r->at;
    skip_to_query(r);
    int first = r->at, err = 0;
    struct extension e = {0};

    if (accept(r, "subscribe", NULL)) {
        err = read_subscribe(r, &e);
    } else if (accept(r, "create", NULL) && (first == start || is_word(r, start, "explain"))) {
        bool replaces = accept(r, "or", "replace");
        if (accept(r, "continuous", "query")) err = read_create(r, &e, first, replaces);
    } else if (r->at == start && (accept(r, "alter", NULL) || accept(r, "drop", NULL))) {
        if (accept(r, "continuous", "query")) err = read_alter_or_drop(r, &e, first);
    }
    if (err || !e.kind) return err;

    e.location = location_of(r, first);
    e.is_nested = first > start;
    *r->last = arena_memdup(r->arena, &e, sizeof e);
    if (!*r->last) return sql_fail_memory(r->error);
    r->last = &(*r->last)->next;
    return 0;
}

/* ---- the trees ---- */

static int apply_extension(struct reading *r, struct extension *e, struct sql_statement *statement) {
    if (e->holds) {
        const struct jvalue *node = e->is_nested
                                        ? jvalue_get(statement->node, "query")
                                        : jvalue_with(NULL, statement->kind, *statement->node, r->arena);
        if (!jvalue_get(node, e->holds))
            return sql_fail_at(r->error, e->location, "42601", "%s",
                               strcmp(e->holds, "SelectStmt")
                                   ? "a continuous query must be an INSERT INTO ... SELECT"
                                   : "SUBSCRIBE must be followed by a SELECT");
        if (add_field(r, e, "query", *node)) return OE_INVALID;
    }

    if (e->is_nested) {
        const struct jvalue *node = jvalue_with(NULL, e->kind, *e->fields, r->arena);
        statement->node = node ? jvalue_with(statement->node, "query", *node, r->arena) : NULL;
        return statement->node ? 0 : sql_fail_memory(r->error);
    }
    statement->kind = e->kind;
    statement->node = e->fields;
    return 0;
}

int sql_parse_extended(const char *text, struct arena *arena, struct sql_statement **statements, int *n,
                       struct sql_error *error) {
    if (!strcasestr(text, "subscribe") && !strcasestr(text, "continuous"))
        return sql_parse(text, arena, statements, n, error);

    struct reading r = {text, arena_strndup(arena, text, strlen(text)), .last = &r.first, .arena = arena,
                        .error = error};
    struct kstr *tokens = NULL;
    if (!r.blanked) return sql_fail_memory(error);
    if (sql_tokenize(text, arena, &tokens, &r.tokens_n, error)) return OE_INVALID;
    r.tokens = tokens;

    for (int first = 0, end = 0; first < r.tokens_n; first = ++end) {
        while (end < r.tokens_n && tokens[end].s[0] != ';') end++;
        r.at = first;
        r.end = end;
        if (read_statement(&r)) return OE_INVALID;
    }
    if (sql_parse(r.blanked, arena, statements, n, error)) return OE_INVALID;

    struct extension *e = r.first;
    for (int i = 0; i < *n && e; i++) {
        struct sql_statement *statement = &(*statements)[i];
        if (e->location >= statement->location + statement->length) continue;
        if (apply_extension(&r, e, statement)) return OE_INVALID;
        e = e->next;
    }
    return 0;
}
