/* Reads and writes json and jsonb. base/json checks a text and makes a tree of it; jsonb is that tree,
 * printed by the rules of json.h. This runs for each nested value of each record, so the tree of a small
 * value stays on the stack. */
#include "services/sql/values/forms.h"

#include <stdlib.h>

#include "base/charset.h"
#include "services/sql/values/json/json.h"
#include "services/sql/values/numeric.h"

enum {
    JSONB_VERSION = 1, /* the first byte of the binary form */
    TEXT_MAX = (1 << 30) - 1,
    TREE_INLINE = 4096,
    TREE_MAX = 1 << 30,
    FEW_MEMBERS = 16,
    EXPONENT_MAX = INT32_MAX / 2, /* as in numeric */
};

int sql_json_fail_depth(struct sql_error *error) {
    sql_fail(error, "54001", "stack depth limit exceeded");
    return sql_add_detail(error, "JSON is nested more than %d levels deep.", SQL_JSON_DEPTH_MAX);
}

static int fail_syntax(struct sql_error *error, const char *why) {
    sql_fail(error, "22P02", "invalid input syntax for type json");
    return sql_add_detail(error, "%s", why);
}

static int parse(struct kstr text, struct arena *arena, struct jvalue *tree, struct sql_error *error) {
    /* lenient: json takes an exponent of any length. */
    struct jvalue_rules rules = {.depth_max = SQL_JSON_DEPTH_MAX, .tells_nomem = true, .lenient = true};
    char why[JVALUE_WHY];
    int err = jvalue_parse_with(text.s, (size_t)text.len, rules, arena, tree, why);

    if (err == OE_LIMIT) return sql_json_fail_depth(error);
    if (err == OE_NOMEM) return sql_fail_memory(error);
    return err ? fail_syntax(error, why) : 0;
}

/* ---- strings ---- */

/* Escapes can stand for what a text cannot hold. */
static int check_string(struct kstr text, struct sql_error *error) {
    if (memchr(text.s, 0, (size_t)text.len)) {
        sql_fail(error, "22P05", "unsupported Unicode escape sequence");
        return sql_add_detail(error, "\\u0000 cannot be converted to text.");
    }
    if (!charset_is_utf8(text.s, (size_t)text.len))
        return fail_syntax(error, "A Unicode surrogate must be one of a pair.");
    return 0;
}

int sql_json_unquote(struct kstr string, struct arena *arena, struct kstr *out, struct sql_error *error) {
    *out = (struct kstr){string.s + 1, string.len - 2};
    if (!memchr(out->s, '\\', (size_t)out->len)) return 0;

    struct jvalue tree;
    int err = parse(string, arena, &tree, error);
    if (err) return err;

    *out = (struct kstr){tree.text, (int32_t)tree.len};
    return check_string(*out, error);
}

/* Appends a string that needs neither escapes nor checks. false: it may, and nothing is appended. */
static bool add_plain_string(struct strbuf *out, struct kstr text) {
    enum { SURROGATE_LEAD = 0xed };
    char *to = strbuf_reserve(out, (size_t)text.len + 2);
    if (!to) return true;

    for (int32_t i = 0; i < text.len; i++) {
        uint8_t c = (uint8_t)text.s[i];
        if (c < ' ' || c == '"' || c == '\\' || c == SURROGATE_LEAD) return false;
        to[i + 1] = (char)c;
    }
    to[0] = to[text.len + 1] = '"';
    to[text.len + 2] = 0;
    out->len += (size_t)text.len + 2;
    return true;
}

void sql_json_add_string(struct strbuf *out, struct kstr text) {
    if (add_plain_string(out, text)) return;

    size_t begin = out->len;
    json_quote(out, text.s, (size_t)text.len, ESCAPES_JACKSON);
    if (!strbuf_ok(out)) return;

    /* PostgreSQL escapes what Jackson does, but in lower case. Only the last digit can be a letter. */
    for (char *at = out->s + begin, *end = out->s + out->len; at < end; at++) {
        if (*at != '\\') continue;
        if (*++at == 'u') at[4] |= 'a' - 'A';
    }
}

static int add_tree_string(struct strbuf *out, const struct jvalue *string, struct sql_error *error) {
    struct kstr text = {string->text, (int32_t)string->len};
    if (add_plain_string(out, text)) return 0;

    int err = check_string(text, error);
    if (!err) sql_json_add_string(out, text);
    return err;
}

/* ---- numbers ---- */

/* A number as it was written: the digits of `whole`, then those of `fraction`. */
struct written_number {
    bool is_negative;
    struct kstr whole, fraction;
    int64_t exponent;
};

static struct kstr take_digits(const char **at, const char *end) {
    const char *begin = *at;
    while (*at < end && **at >= '0' && **at <= '9') ++*at;
    return (struct kstr){begin, (int32_t)(*at - begin)};
}

static struct written_number split_number(const struct jvalue *value) {
    const char *at = value->text, *end = at + value->len;
    struct written_number number = {.is_negative = *at == '-'};

    at += number.is_negative;
    number.whole = take_digits(&at, end);
    if (at < end && *at == '.') at++;
    number.fraction = take_digits(&at, end);
    if (at == end) return number;

    bool is_small = *++at == '-';
    if (*at == '-' || *at == '+') at++;
    for (; at < end && number.exponent < EXPONENT_MAX; at++)
        number.exponent = number.exponent * 10 + (*at - '0');
    if (is_small) number.exponent = -number.exponent;
    return number;
}

/* Zeros lie before and after those that were written. */
static char digit_at(const struct written_number *number, int64_t i) {
    if (i < 0 || i >= number->whole.len + number->fraction.len) return '0';
    if (i < number->whole.len) return number->whole.s[i];
    return number->fraction.s[i - number->whole.len];
}

static int add_number(struct strbuf *out, const struct jvalue *value, struct sql_error *error) {
    struct written_number number = split_number(value);
    int64_t written = number.whole.len + number.fraction.len, first = 0;
    while (first < written && digit_at(&number, first) == '0') first++;
    bool is_zero = first == written;

    int64_t point = number.whole.len + number.exponent;
    int64_t whole = !is_zero && point > first ? point - first : 1;
    int64_t scale = written > point ? written - point : 0;
    if (whole > SQL_NUMERIC_DIGITS_MAX || scale > SQL_NUMERIC_SCALE_MAX ||
        llabs(number.exponent) >= EXPONENT_MAX)
        return sql_fail(error, "22003", "value overflows numeric format");

    char *to = strbuf_reserve(out, (size_t)(whole + scale + 2));
    if (!to) return 0;

    if (number.is_negative && !is_zero) *to++ = '-';
    for (int64_t i = point - whole; i < point + scale; i++) {
        if (i == point) *to++ = '.';
        *to++ = digit_at(&number, i);
    }
    *to = 0;
    out->len = (size_t)(to - out->s);
    return 0;
}

/* ---- trees ---- */

/* The members of a tree are sorted by their bytes, so within one length their addresses give the order. */
static int by_length(const void *x, const void *y) {
    const struct jmember *a = *(const struct jmember *const *)x, *b = *(const struct jmember *const *)y;
    if (a->name.len != b->name.len) return a->name.len < b->name.len ? -1 : 1;
    return (a > b) - (a < b);
}

static void sort_members(const struct jvalue *object, const struct jmember **sorted) {
    bool are_few = object->len <= FEW_MEMBERS;

    for (uint32_t i = 0; i < object->len; i++) {
        const struct jmember *member = &object->members[i];
        uint32_t at = i;
        for (; are_few && at && sorted[at - 1]->name.len > member->name.len; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = member;
    }
    if (!are_few) qsort((void *)sorted, object->len, sizeof(struct jmember *), by_length);
}

static int add_object(struct strbuf *out, const struct jvalue *object, struct sql_error *error) {
    const struct jmember *few[FEW_MEMBERS], **sorted = few;
    if (object->len > FEW_MEMBERS)
        sorted = (const struct jmember **)calloc(object->len, sizeof(struct jmember *));
    if (!sorted) return sql_fail_memory(error);
    sort_members(object, sorted);

    int err = 0;
    strbuf_add(out, "{", 1);
    for (uint32_t i = 0; i < object->len && !err; i++) {
        if (i) strbuf_add(out, ", ", 2);
        err = add_tree_string(out, &sorted[i]->name, error);
        strbuf_add(out, ": ", 2);
        if (!err) err = sql_jsonb_add_tree(out, &sorted[i]->value, error);
    }
    strbuf_add(out, "}", 1);

    if (sorted != few) free((void *)sorted);
    return err;
}

static int add_array(struct strbuf *out, const struct jvalue *array, struct sql_error *error) {
    int err = 0;
    strbuf_add(out, "[", 1);
    for (uint32_t i = 0; i < array->len && !err; i++) {
        if (i) strbuf_add(out, ", ", 2);
        err = sql_jsonb_add_tree(out, &array->items[i], error);
    }
    strbuf_add(out, "]", 1);
    return err;
}

/* The reader has bounded the depth. */
int sql_jsonb_add_tree(struct strbuf *out, const struct jvalue *tree, struct sql_error *error) {
    switch (tree->kind) {
    case J_NULL: strbuf_adds(out, "null"); return 0;
    case J_FALSE: strbuf_adds(out, "false"); return 0;
    case J_TRUE: strbuf_adds(out, "true"); return 0;
    case J_NUMBER: return add_number(out, tree, error);
    case J_STRING: return add_tree_string(out, tree, error);
    case J_ARRAY: return add_array(out, tree, error);
    default: return add_object(out, tree, error);
    }
}

/* out NULL: only checks the text. */
static int parse_and_add(struct strbuf *out, struct kstr text, struct sql_error *error) {
    uint64_t memory[TREE_INLINE / sizeof(uint64_t)];
    struct arena arena;
    arena_init_with(&arena, memory, sizeof memory, TREE_MAX);

    struct jvalue tree;
    int err = parse(text, &arena, &tree, error);
    if (!err && out) err = sql_jsonb_add_tree(out, &tree, error);

    arena_free(&arena);
    return err;
}

int sql_jsonb_add_text(struct strbuf *out, struct kstr text, struct sql_error *error) {
    return parse_and_add(out, text, error);
}

/* ---- forms ---- */

static int read_jsonb(struct kstr text, struct arena *arena, struct sql_value *out, struct sql_error *error) {
    struct strbuf canonical;
    strbuf_init(&canonical, TEXT_MAX);
    if (text.len < TREE_INLINE) strbuf_reserve(&canonical, 2 * (size_t)text.len);

    int err = parse_and_add(&canonical, text, error);
    if (!err) {
        const char *copy = strbuf_ok(&canonical) ? arena_memdup(arena, canonical.s, canonical.len) : NULL;
        *out = (struct sql_value){.text = {copy, (int32_t)canonical.len}};
        if (!copy) err = sql_fail_memory(error);
    }

    strbuf_free(&canonical);
    return err;
}

int sql_json_read(uint32_t type, enum sql_format format, struct kstr bytes, struct arena *arena,
                  struct sql_value *out, struct sql_error *error) {
    if (type == SQL_JSONB && format == SQL_FORMAT_BINARY) {
        if (!bytes.len) return sql_fail(error, "08P01", "insufficient data left in message");
        if (bytes.s[0] != JSONB_VERSION)
            return sql_fail(error, "XX000", "unsupported jsonb version number %d", (uint8_t)bytes.s[0]);
        bytes = (struct kstr){bytes.s + 1, bytes.len - 1};
    }
    if (type == SQL_JSONB) return read_jsonb(bytes, arena, out, error);

    *out = (struct sql_value){.text = bytes};
    return parse_and_add(NULL, bytes, error);
}

void sql_json_write(uint32_t type, enum sql_format format, const struct sql_value *value,
                    struct strbuf *out) {
    if (type == SQL_JSONB && format == SQL_FORMAT_BINARY) strbuf_add(out, &(char){JSONB_VERSION}, 1);
    strbuf_add(out, value->text.s, (size_t)value->text.len);
}
