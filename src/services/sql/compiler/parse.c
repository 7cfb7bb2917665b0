/* Text to trees, by libpg_query. Three of its faults are fixed here:
 *
 * 1. It writes its tree by recursion without a bound, and a chain such as 1+1+1... is as deep as it is long.
 *    So the tokens of a long text are counted first.
 * 2. It writes an integer that is not positive as {}. The value is then read from the text.
 * 3. It cuts the names of topics after 63 bytes (long_names.h). */
#include <dlfcn.h>
#include <stdlib.h>

#include "services/sql/compiler/compiler.h"
#include "services/sql/compiler/long_names.h"
#include "services/sql/compiler/node.h"
#include "services/sql/libraries/libraries.h"

enum {
    TEXT_MAX = 4 << 20,  /* bytes */
    CHAIN_MAX = 10000,   /* tokens that may each add a level to the tree */
    BRACKETS_MAX = 200,  /* within each other */
    TREE_DEPTH_MAX = 800 /* nesting of the JSON; an operator takes two levels */
};

/* ---- as in pg_query.h ---- */

struct pg_error {
    char *message, *function, *file;
    int line, cursor; /* cursor: in characters, from 1 */
    char *context;
};

struct pg_parse_result {
    char *tree, *log;
    struct pg_error *error;
};

struct pg_scan_result {
    size_t len;
    const uint8_t *data; /* a ScanResult in Protobuf */
    char *log;
    struct pg_error *error;
};

struct parser {
    struct pg_parse_result (*parse)(const char *text);
    void (*free_parsed)(struct pg_parse_result result);
    struct pg_scan_result (*scan)(const char *text);
    void (*free_scanned)(struct pg_scan_result result);
};

static bool find_function(void *library, const char *name, void *function) {
    void *address = dlsym(library, name);
    memcpy(function, (const void *)&address, sizeof address);
    return address != NULL;
}

static int load_parser(struct parser *parser, struct sql_error *error) {
    void *library;
    if (sql_library_load(SQL_LIBRARY_PARSER, &library, error)) return OE_INVALID;

    if (find_function(library, "pg_query_parse", (void *)&parser->parse) &&
        find_function(library, "pg_query_free_parse_result", (void *)&parser->free_parsed) &&
        find_function(library, "pg_query_scan", (void *)&parser->scan) &&
        find_function(library, "pg_query_free_scan_result", (void *)&parser->free_scanned))
        return 0;
    sql_fail(error, "58P01", "SQL cannot use its parser: %s", dlerror());
    return OE_INVALID;
}

/* ---- the depth of the tree, before there is one ---- */

struct bytes_left {
    const uint8_t *at, *end;
};

static size_t read_varint(struct bytes_left *bytes) {
    size_t number = 0;
    for (int shift = 0; bytes->at < bytes->end && shift < 35; shift += 7) {
        uint8_t byte = *bytes->at++;
        number |= (size_t)(byte & 0x7f) << shift;
        if (byte < 0x80) break;
    }
    return number;
}

/* Null after the last. Field 2 holds a token, whose fields 1 and 2 are its start and end. */
static struct kstr next_token(struct bytes_left *bytes, const char *text) {
    while (bytes->at < bytes->end) {
        size_t tag = read_varint(bytes), len = read_varint(bytes);
        if (tag != (2 << 3 | 2)) continue;
        if (len > (size_t)(bytes->end - bytes->at)) break;

        struct bytes_left token = {bytes->at, bytes->at + len};
        size_t start = 0, end = 0;
        while (token.at < token.end) {
            size_t field = read_varint(&token) >> 3, value = read_varint(&token);
            if (field == 1) start = value;
            if (field == 2) end = value;
        }
        bytes->at = token.end;
        return (struct kstr){text + start, end > start ? (int32_t)(end - start) : 1};
    }
    return KSTR_NULL;
}

bool sql_token_is_word(struct kstr token, const char *keyword) {
    if ((size_t)token.len != strlen(keyword)) return false;

    for (int32_t i = 0; i < token.len; i++)
        if ((token.s[i] | 0x20) != keyword[i]) return false;
    return true;
}

/* What lies between two brackets. A comma ends a chain, except one of set operations. */
struct bracket {
    int chain, inner; /* for the current item: its tokens, and the deepest of its brackets */
    int deepest;      /* the greatest depth among the earlier items */
    int set_operations;
};

static int depth_of(const struct bracket *bracket) {
    int present = bracket->chain + bracket->inner;
    return bracket->set_operations + (present > bracket->deepest ? present : bracket->deepest);
}

static bool tokens_are_shallow(struct bytes_left bytes, const char *text) {
    struct bracket open[BRACKETS_MAX] = {0};
    int n = 0;

    for (struct kstr token = next_token(&bytes, text); token.len >= 0; token = next_token(&bytes, text)) {
        char first = token.s[0];
        if (first == '(' || first == '[') {
            open[n].chain++;
            if (++n == BRACKETS_MAX) return false;
            open[n] = (struct bracket){0};
        } else if ((first == ')' || first == ']') && n > 0) {
            int depth = depth_of(&open[n--]);
            if (depth > open[n].inner) open[n].inner = depth;
        } else if (first == ';' && n == 0) {
            open[0] = (struct bracket){0};
        } else if (first == ',') {
            int set_operations = open[n].set_operations;
            open[n] = (struct bracket){0, 0, depth_of(&open[n]) - set_operations, set_operations};
        } else if (sql_token_is_word(token, "union") || sql_token_is_word(token, "intersect") ||
                   sql_token_is_word(token, "except")) {
            open[n].set_operations++;
        } else {
            open[n].chain++;
        }
        if (depth_of(&open[n]) > CHAIN_MAX) return false;
    }
    return true;
}

/* What the scanner rejects, the parser rejects too, and writes no tree. */
static bool text_is_shallow(const struct parser *parser, const char *text) {
    struct pg_scan_result scanned = parser->scan(text);
    bool is_shallow = scanned.error ||
                      tokens_are_shallow((struct bytes_left){scanned.data, scanned.data + scanned.len}, text);
    parser->free_scanned(scanned);
    return is_shallow;
}

/* ---- tokens ---- */

/* Returns how many there are. out may be NULL. */
static int list_tokens(struct bytes_left bytes, const char *text, struct kstr *out) {
    int n = 0;
    for (struct kstr token = next_token(&bytes, text); token.len >= 0; token = next_token(&bytes, text)) {
        if (!strncmp(token.s, "--", 2) || !strncmp(token.s, "/*", 2)) continue;
        if (out) out[n] = token;
        n++;
    }
    return n;
}

int sql_tokenize(const char *text, struct arena *arena, struct kstr **tokens, int *n,
                 struct sql_error *error) {
    if (strlen(text) > TEXT_MAX)
        return sql_fail(error, "54000", "statement is longer than %d bytes", TEXT_MAX);
    struct parser parser;
    if (load_parser(&parser, error)) return OE_INVALID;

    struct pg_scan_result scanned = parser.scan(text);
    struct bytes_left bytes = {0};
    if (!scanned.error && scanned.len) bytes = (struct bytes_left){scanned.data, scanned.data + scanned.len};
    *tokens = arena_calloc(arena, (size_t)list_tokens(bytes, text, NULL) + 1, sizeof **tokens);
    if (*tokens) *n = list_tokens(bytes, text, *tokens);
    parser.free_scanned(scanned);
    return *tokens ? 0 : sql_fail_memory(error);
}

/* ---- integers ---- */

static const char *skip_block_comment(const char *at) {
    int depth = 0;
    do {
        bool opens = at[0] == '/' && at[1] == '*', closes = at[0] == '*' && at[1] == '/';
        depth += opens - closes;
        at += opens || closes ? 2 : 1;
    } while (depth && *at);
    return at;
}

/* The digits of a negative constant: signs, brackets and comments may come before them. */
static const char *find_digits(const char *at) {
    while (*at && (*at < '0' || *at > '9')) {
        if (at[0] == '-' && at[1] == '-')
            at += strcspn(at, "\r\n");
        else if (at[0] == '/' && at[1] == '*')
            at = skip_block_comment(at);
        else
            at++;
    }
    return at;
}

/* false: the arena is full. */
static bool restore_integer(const struct jvalue *constant, struct kstr text, struct arena *arena) {
    const struct jvalue *integer = jvalue_get(constant, "ival");
    int32_t location = node_location(constant);
    if (!integer || integer->len || location < 0 || location >= text.len || text.s[location] != '-')
        return true;

    const char *number = arena_printf(arena, "%ld", -strtol(find_digits(text.s + location), NULL, 10));
    if (!number) return false;
    struct jvalue value = {J_NUMBER, (uint32_t)strlen(number), .text = number};
    const struct jvalue *restored = jvalue_with(integer, "ival", value, arena);
    if (restored) *(struct jvalue *)integer = *restored; /* nobody else has the tree yet */
    return restored != NULL;
}

static bool restore_integers(const struct jvalue *tree, struct kstr text, struct arena *arena) {
    for (int i = 0; i < node_count(tree); i++)
        if (!restore_integers(&tree->items[i], text, arena)) return false;
    if (tree->kind != J_OBJECT) return true;

    if (!strcmp(node_kind(tree), "A_Const")) return restore_integer(node_fields(tree), text, arena);
    for (uint32_t i = 0; i < tree->len; i++)
        if (!restore_integers(&tree->members[i].value, text, arena)) return false;
    return true;
}

/* ---- parsing ---- */

static int report_syntax_error(const struct pg_error *failure, const char *text, struct sql_error *error) {
    int32_t location = failure->cursor > 0 ? 0 : -1;
    for (int i = 1; i < failure->cursor && text[location]; i++) {
        location++;
        while (((uint8_t)text[location] & 0xC0) == 0x80) location++;
    }

    /* The library drops the SQLSTATE. The grammar has few besides that of a syntax error. */
    const char *message = failure->message, *state = "42601";
    if (!strncmp(message, "frame ", 6)) state = "42P20";
    if (!strncmp(message, "precision for type float", 24)) state = "22023";
    if (!strncmp(message, "invalid byte sequence", 21)) state = "22021";
    if (!strncmp(message, "UNIQUE predicate", 16)) state = "0A000";
    return sql_fail_at(error, location, state, "%s", message);
}

static int read_tree(const char *json, struct kstr text, struct arena *arena, struct jvalue *tree,
                     struct sql_error *error) {
    struct jvalue_rules rules = {.depth_max = TREE_DEPTH_MAX, .c_strings = true, .tells_nomem = true};
    int result = jvalue_parse_with(json, strlen(json), rules, arena, tree, NULL);
    if (result == OE_LIMIT) return sql_fail(error, "54001", "statement is nested too deeply");
    if (result == OE_MALFORMED)
        return sql_fail(error, "22021", "invalid byte sequence for encoding \"UTF8\"");
    return result || !restore_integers(tree, text, arena) ? sql_fail_memory(error) : 0;
}

static int parse_text(const struct parser *parser, const char *text, struct arena *arena, struct jvalue *tree,
                      struct sql_error *error) {
    struct pg_parse_result parsed = parser->parse(text);
    int result = parsed.error ? report_syntax_error(parsed.error, text, error)
                              : read_tree(parsed.tree, kstr_of(text), arena, tree, error);
    parser->free_parsed(parsed);
    return result;
}

int sql_parse(const char *text, struct arena *arena, struct sql_statement **statements, int *n,
              struct sql_error *error) {
    size_t len = strlen(text);
    if (len > TEXT_MAX) return sql_fail(error, "54000", "statement is longer than %d bytes", TEXT_MAX);

    struct parser parser;
    if (load_parser(&parser, error)) return OE_INVALID;
    if (len > CHAIN_MAX && !text_is_shallow(&parser, text))
        return sql_fail(error, "54001", "statement is nested too deeply");

    struct jvalue tree = {0}, numbered = {0};
    struct sql_long_names names;
    if (parse_text(&parser, text, arena, &tree, error) || sql_long_names_find(text, arena, &names, error))
        return OE_INVALID;
    if (names.n) {
        if (parse_text(&parser, names.numbered, arena, &numbered, error)) return OE_INVALID;
        sql_long_names_restore(&names, &tree, &numbered);
    }

    const struct jvalue *list = jvalue_get(&tree, "stmts");
    *n = node_count(list);
    *statements = arena_calloc(arena, (size_t)*n + 1, sizeof **statements);
    if (!*statements) return sql_fail_memory(error);

    for (int i = 0; i < *n; i++) {
        const struct jvalue *raw = node_at(list, i), *node = jvalue_get(raw, "stmt");
        int32_t location = node_integer(raw, "stmt_location"), length = node_integer(raw, "stmt_len");
        if (!length) length = (int32_t)len - location;
        (*statements)[i] = (struct sql_statement){node_kind(node), node_fields(node), location, length};
    }
    return 0;
}
