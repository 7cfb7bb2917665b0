#include "services/sql/compiler/long_names.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/number.h"
#include "services/sql/compiler/compiler.h"

enum {
    NAME_BYTES = 63,
    CUT_BYTES_LEAST = NAME_BYTES - 3, /* a name is cut between two characters */
    NAMES_MAX = 2000,                 /* different ones in a text */
};

struct sql_long_name {
    const char *text;
    bool names_table;
};

/* ---- finding them ---- */

/* Could any name in the text be cut to that of a topic? This spares most texts the scanner. */
static bool has_long_word(const char *text) {
    int run = 0;
    for (const char *at = text; *at && run < CUT_BYTES_LEAST; at++)
        run = isalnum((uint8_t)*at) || *at == '_' || *at == '-' || *at == '.' ? run + 1 : 0;
    return run == CUT_BYTES_LEAST;
}

/* The bytes that the name at the start of a token takes in the text; 0: the token is no name. */
static size_t measure_name(const char *token) {
    const char *at = token + (strncasecmp(token, "u&\"", 3) ? 0 : 2);
    if (*at == '"') {
        while (*at == '"') at += strcspn(at + 1, "\"") + 2;
    } else if (!isdigit((uint8_t)*at) && *at != '$') {
        while (isalnum((uint8_t)*at) || *at == '_' || *at == '$' || (uint8_t)*at >= 0x80) at++;
    }
    return (size_t)(at - token);
}

/* Takes the quotes off a name in place, or folds it to lower case. */
static void unquote_name(char *name) {
    const char *from = strchr(name, '"');
    if (!from) {
        for (; *name; name++)
            if (*name >= 'A' && *name <= 'Z') *name += 'a' - 'A';
        return;
    }

    for (from++; from[1]; from += *from == '"' ? 2 : 1) *name++ = *from;
    *name = 0;
}

/* Returns the name's number; -1: there are too many. */
static int add_name(struct sql_long_names *names, const char *name) {
    for (int i = 0; i < names->n; i++)
        if (!strcmp(names->at[i].text, name)) return i;
    if (names->n == NAMES_MAX) return -1;

    names->at[names->n].text = name;
    return names->n++;
}

/* Replaces the token at this byte by a number, if it is a long name. Blanks keep the rest in its place. */
static int number_token(struct sql_long_names *names, int32_t location, struct arena *arena,
                        struct sql_error *error) {
    char *token = names->numbered + location;
    size_t len = measure_name(token);
    if (len <= NAME_BYTES) return 0;

    char *name = arena_strndup(arena, token, len);
    if (!name) return sql_fail_memory(error);
    unquote_name(name);
    if (strlen(name) <= NAME_BYTES) return 0;
    if (token[1] == '&' && *token != '"')
        return sql_fail_at(error, location, "42622",
                           "a name of more than %d bytes must be written without U&", NAME_BYTES);

    int number = add_name(names, name);
    if (number < 0)
        return sql_fail(error, "54000", "a statement can have at most %d names of more than %d bytes",
                        NAMES_MAX, NAME_BYTES);
    size_t used = (size_t)snprintf(token, len, " \"%d\"", number);
    memset(token + used, ' ', len - used);
    return 0;
}

int sql_long_names_find(const char *text, struct arena *arena, struct sql_long_names *out,
                        struct sql_error *error) {
    *out = (struct sql_long_names){0};
    if (!has_long_word(text)) return 0;

    struct kstr *tokens;
    int tokens_n;
    if (sql_tokenize(text, arena, &tokens, &tokens_n, error)) return OE_INVALID;

    size_t len = strlen(text);
    out->numbered = arena_strndup(arena, text, len);
    out->at = arena_calloc(arena, len / NAME_BYTES + 1, sizeof *out->at);
    if (!out->numbered || !out->at) return sql_fail_memory(error);

    for (int i = 0; i < tokens_n; i++)
        if (number_token(out, (int32_t)(tokens[i].s - text), arena, error)) return OE_INVALID;
    return 0;
}

/* ---- restoring them ---- */

static void restore_string(struct sql_long_names *names, struct jvalue *cut, const struct jvalue *numbered,
                           bool is_table) {
    int64_t number;
    if (cut->len == numbered->len || number_parse(jvalue_kstr(numbered), 0, names->n - 1, &number)) return;

    struct sql_long_name *name = &names->at[number];
    name->names_table |= is_table;
    if (name->names_table) *cut = (struct jvalue){J_STRING, (uint32_t)strlen(name->text), .text = name->text};
}

/* is_table: the names in this part of the tree are those of tables. */
static void restore_node(struct sql_long_names *names, const struct jvalue *node,
                         const struct jvalue *numbered, bool is_table) {
    if (!numbered || node->kind != numbered->kind) return;
    if (node->kind == J_STRING) restore_string(names, (struct jvalue *)node, numbered, is_table);

    for (uint32_t i = 0; node->kind == J_ARRAY && i < node->len; i++)
        restore_node(names, &node->items[i], jvalue_item(numbered, i), is_table);

    for (uint32_t i = 0; node->kind == J_OBJECT && i < node->len; i++) {
        const char *member = node->members[i].name.text;
        bool has_tables = !strcmp(member, "relname") || !strcmp(member, "DropStmt");
        restore_node(names, &node->members[i].value, jvalue_get(numbered, member), is_table || has_tables);
    }
}

void sql_long_names_restore(struct sql_long_names *names, struct jvalue *tree,
                            const struct jvalue *numbered) {
    /* Twice, because a select list names its tables before FROM shows that they are tables. */
    for (int round = 0; round < 2; round++) restore_node(names, tree, numbered, false);
}
