/* Reads a path:
 *
 *     or          and { "||" and }
 *     and         predicate { "&&" predicate }
 *     predicate   "!" operand | sum [ comparison sum | "starts with" sum | "like_regex" string ]
 *     sum         product { ( "+" | "-" ) product }
 *     product     signed { ( "*" | "/" | "%" ) signed }
 *     signed      ( "+" | "-" ) signed | operand
 *     operand     "exists" "(" or ")" | "(" or ")" [ "is unknown" ] | primary { accessor }
 *
 * The rules do not tell predicates from expressions; each place checks which of them it has got. The
 * functions that return a node return NULL after an error. */
#include <ctype.h>
#include <stdlib.h>

#include "base/match.h"
#include "base/number.h"
#include "services/sql/functions/json/path.h"

enum { MEMORY_MAX = 16 << 20 };

struct parser {
    struct sql_path *path;
    const char *at, *end;
    int depth, filters, subscripts; /* how many of each it is in */
    struct sql_error *error;
};

static struct sql_path_node *refuse(const struct parser *parser) {
    sql_fail(parser->error, "0A000", "the JSON path is invalid or not supported at \"%.*s\"",
             (int)(parser->end - parser->at), parser->at);
    sql_add_hint(parser->error, "Paths have all methods but datetime() and keyvalue().");
    return NULL;
}

static struct sql_path_node *fail_size(const struct parser *parser) {
    sql_fail(parser->error, "54001", "the JSON path is too complex");
    return NULL;
}

static struct sql_path_node *new_node(struct parser *parser, enum sql_path_kind kind,
                                      struct sql_path_node *left) {
    if (parser->path->nodes_n == PATH_NODES_MAX) return fail_size(parser);

    struct sql_path_node *node = &parser->path->nodes[parser->path->nodes_n++];
    *node = (struct sql_path_node){kind, .left = left};
    return node;
}

/* ---- tokens ---- */

/* The next byte that is no blank; 0 at the end. */
static char peek(struct parser *parser) {
    while (parser->at < parser->end && strchr(" \t\n\r\f", *parser->at)) parser->at++;
    return *parser->at;
}

static bool take(struct parser *parser, const char *sign) {
    if (!peek(parser) || strncmp(parser->at, sign, strlen(sign)) != 0) return false;
    parser->at += strlen(sign);
    return true;
}

/* The name or keyword that begins right here; it may be empty. */
static struct kstr word_at(const char *at) {
    return (struct kstr){at, (int32_t)strcspn(at, "?%$.[]{}()|&!=<>@#,*:-+/\\\" \t\n\r\f")};
}

static bool take_keyword(struct parser *parser, const char *keyword) {
    if (!peek(parser) || !kstr_is_ignoring_case(word_at(parser->at), keyword)) return false;
    parser->at += strlen(keyword);
    return true;
}

/* Takes one of these signs, and returns it. 0: none is next. */
static char take_sign(struct parser *parser, const char *signs) {
    return peek(parser) && strchr(signs, *parser->at) ? *parser->at++ : 0;
}

/* Letters right after it count as a part of it, which makes it invalid. */
static int32_t measure_number(const char *begin) {
    const char *at = begin + strspn(begin, "0123456789.");
    if ((*at == 'e' || *at == 'E') && (at[1] == '+' || at[1] == '-')) at += 2;
    return (int32_t)(at - begin) + word_at(at).len;
}

/* A scalar as JSON writes it, and *text as jsonb does. */
static bool take_literal(struct parser *parser, struct kstr *text) {
    char first = peek(parser);
    struct kstr token = word_at(parser->at);
    if (first == '"') token.len = (int32_t)(sql_json_skip_string(parser->at, parser->end) - parser->at);
    if (isdigit((uint8_t)first)) token.len = measure_number(parser->at);

    struct strbuf out;
    strbuf_init(&out, MEMORY_MAX);
    bool is_valid = !sql_jsonb_add_text(&out, token, parser->error) && strbuf_ok(&out);
    *text = kstr_of(is_valid ? arena_strndup(&parser->path->arena, out.s, out.len) : NULL);
    strbuf_free(&out);

    if (text->s) parser->at += token.len;
    return text->s;
}

static bool take_string(struct parser *parser, struct kstr *text) {
    return peek(parser) == '"' && take_literal(parser, text) &&
           !sql_json_unquote(*text, &parser->path->arena, text, parser->error);
}

/* With or without quotes. */
static bool take_name(struct parser *parser, struct kstr *name) {
    if (*parser->at == '"') return take_string(parser, name);

    *name = word_at(parser->at);
    parser->at += name->len;
    return name->len > 0;
}

static bool take_level(struct parser *parser, int32_t *level) {
    *level = PATH_LAST_LEVEL;
    if (take_keyword(parser, "last")) return true;

    struct kstr digits = word_at(parser->at);
    int64_t number;
    if (number_parse(digits, 0, PATH_LAST_LEVEL - 1, &number) || (digits.len > 1 && digits.s[0] == '0'))
        return false;

    parser->at += digits.len;
    *level = (int32_t)number;
    return true;
}

/* ---- expressions ---- */

static struct sql_path_node *parse_or(struct parser *parser);
static struct sql_path_node *parse_sum(struct parser *parser);

/* Passes the node on if it is of the wanted sort. */
static struct sql_path_node *expect(const struct parser *parser, struct sql_path_node *node,
                                    bool is_predicate) {
    return !node || sql_path_is_predicate(node) == is_predicate ? node : refuse(parser);
}

static struct sql_path_node *parse_in_brackets(struct parser *parser) {
    if (!take(parser, "(")) return refuse(parser);
    if (++parser->depth > PATH_NODES_MAX) return fail_size(parser);

    struct sql_path_node *inside = parse_or(parser);
    parser->depth--;
    return !inside || take(parser, ")") ? inside : refuse(parser);
}

static struct sql_path_node *parse_index(struct parser *parser) {
    parser->subscripts++;
    struct sql_path_node *index = expect(parser, parse_sum(parser), false);
    parser->subscripts--;
    return index;
}

static struct sql_path_node *parse_subscripts(struct parser *parser) {
    if (take(parser, "*")) return take(parser, "]") ? new_node(parser, PATH_ALL_ITEMS, NULL) : refuse(parser);

    struct sql_path_node *first = NULL, **last = &first;
    do {
        struct sql_path_node *range = *last = new_node(parser, PATH_RANGE, NULL);
        if (!range || !(range->left = parse_index(parser))) return NULL;
        if (take_keyword(parser, "to") && !(range->right = parse_index(parser))) return NULL;
        last = &range->next;
    } while (take(parser, ","));

    return take(parser, "]") ? new_node(parser, PATH_ITEMS, first) : refuse(parser);
}

/* After "**" may come {level} or {level to level}. */
static struct sql_path_node *parse_levels(struct parser *parser) {
    struct sql_path_node *node = new_node(parser, PATH_DESCENDANTS, NULL);
    if (!node) return NULL;

    node->last_level = PATH_LAST_LEVEL;
    if (!take(parser, "{")) return node;

    if (!take_level(parser, &node->first_level)) return refuse(parser);
    node->last_level = node->first_level;
    if (take_keyword(parser, "to") && !take_level(parser, &node->last_level)) return refuse(parser);
    return take(parser, "}") ? node : refuse(parser);
}

/* PATH_MEMBER: it is no method that we have. */
static enum sql_path_kind find_method(struct kstr name) {
    static const char *const names[] = {
        [PATH_SIZE] = "size",       [PATH_TYPE] = "type",   [PATH_ABS] = "abs",
        [PATH_CEILING] = "ceiling", [PATH_FLOOR] = "floor", [PATH_DOUBLE] = "double",
    };

    for (enum sql_path_kind kind = PATH_SIZE; kind <= PATH_DOUBLE; kind++)
        if (kstr_is_ignoring_case(name, names[kind])) return kind;
    return PATH_MEMBER;
}

static struct sql_path_node *parse_after_dot(struct parser *parser) {
    if (take(parser, "**")) return parse_levels(parser);
    if (take(parser, "*")) return new_node(parser, PATH_ALL_MEMBERS, NULL);

    struct kstr name;
    char first = peek(parser);
    if (isdigit((uint8_t)first) || !take_name(parser, &name)) return refuse(parser);

    enum sql_path_kind kind = PATH_MEMBER;
    if (first != '"' && peek(parser) == '(') kind = find_method(name);
    if (kind != PATH_MEMBER && !(take(parser, "(") && take(parser, ")"))) return refuse(parser);

    struct sql_path_node *node = new_node(parser, kind, NULL);
    if (node) node->text = name;
    return node;
}

static struct sql_path_node *parse_filter(struct parser *parser) {
    parser->filters++;
    struct sql_path_node *predicate = expect(parser, parse_in_brackets(parser), true);
    parser->filters--;
    return predicate ? new_node(parser, PATH_FILTER, predicate) : NULL;
}

/* Appends them to an expression. */
static struct sql_path_node *parse_accessors(struct parser *parser, struct sql_path_node *first) {
    for (struct sql_path_node *last = first; last; last = last->next) {
        if (last->next) continue;

        if (take(parser, "."))
            last->next = parse_after_dot(parser);
        else if (take(parser, "["))
            last->next = parse_subscripts(parser);
        else if (take(parser, "?"))
            last->next = parse_filter(parser);
        else
            return first;
    }
    return NULL;
}

static struct sql_path_node *parse_primary(struct parser *parser) {
    struct sql_path_node *node = new_node(parser, PATH_LITERAL, NULL);
    if (!node) return NULL;

    if (take(parser, "$"))
        node->kind = take_name(parser, &node->text) ? PATH_VARIABLE : PATH_ROOT;
    else if (parser->filters && take(parser, "@"))
        node->kind = PATH_CURRENT;
    else if (parser->subscripts && take_keyword(parser, "last"))
        node->kind = PATH_LAST;
    else if (!take_literal(parser, &node->text))
        return refuse(parser);

    return parse_accessors(parser, node);
}

static struct sql_path_node *parse_operand(struct parser *parser) {
    if (take_keyword(parser, "exists")) {
        struct sql_path_node *path = expect(parser, parse_in_brackets(parser), false);
        return path ? new_node(parser, PATH_EXISTS, path) : NULL;
    }
    if (peek(parser) != '(') return parse_primary(parser);

    struct sql_path_node *inside = parse_in_brackets(parser);
    if (!inside || !sql_path_is_predicate(inside)) return parse_accessors(parser, inside);
    if (!take_keyword(parser, "is")) return inside;
    return take_keyword(parser, "unknown") ? new_node(parser, PATH_IS_UNKNOWN, inside) : refuse(parser);
}

/* ---- arithmetic ---- */

static struct sql_path_node *parse_signed(struct parser *parser) {
    char sign = take_sign(parser, "+-");
    if (!sign) return parse_operand(parser);

    struct sql_path_node *node = new_node(parser, PATH_SIGN, NULL);
    if (!node) return NULL;
    node->sign = sign;
    node->left = expect(parser, parse_signed(parser), false);
    return node->left ? node : NULL;
}

/* Parts with one of the signs between each two. */
static struct sql_path_node *parse_chain(struct parser *parser, const char *signs,
                                         struct sql_path_node *(*parse_part)(struct parser *parser)) {
    struct sql_path_node *left = parse_part(parser);

    for (char sign; left && (sign = take_sign(parser, signs));) {
        struct sql_path_node *node =
            expect(parser, left, false) ? new_node(parser, PATH_ARITHMETIC, left) : NULL;
        if (!node) return NULL;
        node->sign = sign;
        node->right = expect(parser, parse_part(parser), false);
        left = node->right ? node : NULL;
    }
    return left;
}

static struct sql_path_node *parse_product(struct parser *parser) {
    return parse_chain(parser, "*/%", parse_signed);
}
static struct sql_path_node *parse_sum(struct parser *parser) {
    return parse_chain(parser, "+-", parse_product);
}

/* ---- predicates ---- */

static struct sql_path_node *parse_like_regex(struct parser *parser, struct sql_path_node *left) {
    struct kstr pattern, flags = KSTR("");
    if (!take_string(parser, &pattern)) return refuse(parser);
    if (take_keyword(parser, "flag") && !take_string(parser, &flags)) return refuse(parser);

    unsigned options = SQL_REGEX_STOPS_AT_NEWLINE;
    for (int32_t i = 0; i < flags.len; i++) {
        switch (flags.s[i]) {
        case 'i': options |= SQL_REGEX_IGNORES_CASE; break;
        case 'm': options |= SQL_REGEX_ANCHORS_LINES; break;
        case 'q': options |= SQL_REGEX_LITERAL; break;
        case 's': options &= ~(unsigned)SQL_REGEX_STOPS_AT_NEWLINE; break;
        default: return refuse(parser);
        }
    }
    if (options & SQL_REGEX_LITERAL) options &= SQL_REGEX_LITERAL | SQL_REGEX_IGNORES_CASE;

    struct sql_path_node *node = new_node(parser, PATH_LIKE_REGEX, left);
    if (!node || sql_check_letters(pattern, parser->error)) return NULL;
    return sql_regex_compile(pattern, options, &node->regex, parser->error) ? NULL : node;
}

/* 0: no comparison is next. */
static unsigned take_comparison(struct parser *parser) {
    if (take(parser, "==")) return PATH_EQUAL;
    if (take(parser, "!=") || take(parser, "<>")) return PATH_LESS | PATH_GREATER;
    if (take(parser, "<=")) return PATH_LESS | PATH_EQUAL;
    if (take(parser, ">=")) return PATH_GREATER | PATH_EQUAL;
    if (take(parser, "<")) return PATH_LESS;
    return take(parser, ">") ? PATH_GREATER : 0;
}

static struct sql_path_node *parse_predicate(struct parser *parser) {
    if (take(parser, "!")) {
        struct sql_path_node *negated =
            peek(parser) == '(' ? parse_in_brackets(parser) : parse_operand(parser);
        return expect(parser, negated, true) ? new_node(parser, PATH_NOT, negated) : NULL;
    }

    struct sql_path_node *left = parse_sum(parser);
    if (!left || sql_path_is_predicate(left)) return left;
    if (take_keyword(parser, "like_regex")) return parse_like_regex(parser, left);

    unsigned orders = take_comparison(parser);
    if (!orders && !take_keyword(parser, "starts")) return left;
    if (!orders && !take_keyword(parser, "with")) return refuse(parser);

    struct sql_path_node *right = expect(parser, parse_sum(parser), false);
    struct sql_path_node *node =
        right ? new_node(parser, orders ? PATH_COMPARISON : PATH_STARTS_WITH, left) : NULL;
    if (!node) return NULL;

    node->orders = orders;
    node->right = right;
    return node;
}

static struct sql_path_node *join(struct parser *parser, enum sql_path_kind kind, struct sql_path_node *left,
                                  struct sql_path_node *right) {
    if (!expect(parser, right, true) || !expect(parser, left, true)) return NULL;

    struct sql_path_node *node = new_node(parser, kind, left);
    if (node) node->right = right;
    return node;
}

static struct sql_path_node *parse_and(struct parser *parser) {
    struct sql_path_node *left = parse_predicate(parser);
    while (left && take(parser, "&&")) left = join(parser, PATH_AND, left, parse_predicate(parser));
    return left;
}

static struct sql_path_node *parse_or(struct parser *parser) {
    struct sql_path_node *left = parse_and(parser);
    while (left && take(parser, "||")) left = join(parser, PATH_OR, left, parse_and(parser));
    return left;
}

static int parse(struct sql_path *path, struct kstr text, struct sql_error *error) {
    /* The tokens count on the NUL at its end. */
    path->text = kstr_of(arena_strndup(&path->arena, text.s, (size_t)text.len));
    if (!path->text.s) return sql_fail_memory(error);

    struct parser parser = {path, path->text.s, path->text.s + path->text.len, .error = error};
    path->is_strict = !take_keyword(&parser, "lax") && take_keyword(&parser, "strict");
    path->root = parse_or(&parser);
    if (path->root && peek(&parser)) path->root = refuse(&parser);
    return path->root ? 0 : OE_INVALID;
}

int sql_path_parse(struct kstr text, struct sql_path **out, struct sql_error *error) {
    *out = NULL;
    struct sql_path *path = calloc(1, sizeof *path);
    if (!path) return sql_fail_memory(error);

    arena_init(&path->arena, MEMORY_MAX);
    int err = parse(path, text, error);
    if (err)
        sql_path_free(path);
    else
        *out = path;
    return err;
}

void sql_path_free(struct sql_path *path) {
    if (!path) return;

    for (int i = 0; i < path->nodes_n; i++) sql_regex_free(path->nodes[i].regex);
    arena_free(&path->arena);
    free(path);
}
