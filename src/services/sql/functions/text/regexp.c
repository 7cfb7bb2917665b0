/* The operators and functions that take a regular expression. Each use in a statement keeps its last pattern
 * compiled. The first two arguments are always the text and the pattern. */
#include "services/sql/functions/lists.h"
#include "services/sql/functions/text/regex/regex.h"
#include "services/sql/functions/text/text.h"

/* Goes through the matches in a text. */
struct search {
    struct sql_call *call;
    struct sql_regex *regex;
    struct kstr text;
    bool is_global; /* the flag "g" */
    int32_t from;   /* the byte at which the search continues; beyond the text at the end */
    struct sql_span match;
    int err;
};

static void free_regex(void *regex) { sql_regex_free(regex); }

static int keep_compiled(struct sql_call *call, struct kstr pattern, unsigned options) {
    if (call->kept && sql_regex_is(call->kept, pattern, options)) return 0;

    struct sql_regex *regex = NULL;
    int err = sql_check_letters(pattern, call->error);
    if (!err) err = sql_regex_compile(pattern, options, &regex, call->error);
    if (err) return err;

    sql_regex_free(call->kept);
    call->kept = regex;
    call->free_kept = free_regex;
    return 0;
}

/* A search that has failed finds nothing. */
static struct search begin_search(struct sql_call *call, const struct sql_value *arguments,
                                  struct kstr flags) {
    struct search search = {call, .text = arguments[0].text};
    unsigned options = 0;

    for (int32_t i = 0; i < flags.len && !search.err; i++) {
        if (flags.s[i] == 'g')
            search.is_global = true;
        else if (!sql_regex_apply_option(flags.s[i], &options))
            search.err = sql_fail(call->error, "22023", "invalid regular expression option: \"%.*s\"",
                                  sql_char_size(flags.s[i]), flags.s + i);
    }

    if (!search.err) search.err = sql_check_letters(search.text, call->error);
    if (!search.err) search.err = keep_compiled(call, arguments[1].text, options);
    search.regex = call->kept;
    return search;
}

/* An argument that may be left out. */
static struct kstr flags_at(const struct sql_call *call, const struct sql_value *arguments, int i) {
    return i < call->arguments_n ? arguments[i].text : KSTR("");
}

/* For the functions that do not take "g". */
static struct search begin_plain_search(struct sql_call *call, const struct sql_value *arguments, int flags) {
    struct search search = begin_search(call, arguments, flags_at(call, arguments, flags));
    if (!search.err && search.is_global)
        search.err = sql_fail(call->error, "22023", "%s() does not support the \"global\" option",
                              call->function->name);
    return search;
}

/* An integer argument that may be left out, and is `*value` then. */
static int read_parameter(struct sql_call *call, const struct sql_value *arguments, int i, const char *name,
                          int64_t least, int64_t *value) {
    if (i >= call->arguments_n || call->types[i] != SQL_INT4) return 0;

    *value = arguments[i].integer;
    if (*value >= least) return 0;
    return sql_fail(call->error, "22023", "invalid value for parameter \"%s\": %d", name, (int)*value);
}

/* Moves the search to the character that the argument "start" names. */
static void skip_to_start(struct search *search, const struct sql_value *arguments, int i) {
    int64_t start = 1;
    if (!search->err) search->err = read_parameter(search->call, arguments, i, "start", 1, &start);
    if (start <= 1) return;

    bool is_beyond = start - 1 > sql_count_chars(search->text);
    search->from = is_beyond ? search->text.len + 1 : sql_skip_chars(search->text, start - 1);
}

/* After an empty match, the next one begins a character later. */
static bool find_next(struct search *search) {
    struct kstr text = search->text;
    if (search->err || search->from > text.len) return false;

    search->err = sql_regex_find(search->regex, search->call, text, search->from, &search->match);
    if (search->err || search->match.begin < 0) return false;

    search->from = search->match.end;
    if (search->match.begin == search->match.end)
        search->from += search->from < text.len ? sql_char_size(text.s[search->from]) : 1;
    return true;
}

/* NULL: the search has failed. */
static const struct sql_span *capture(struct search *search) {
    const struct sql_span *groups;
    search->err = sql_regex_capture(search->regex, search->call, search->text, search->match, &groups);
    return search->err ? NULL : groups;
}

static struct sql_value value_of_span(struct kstr text, struct sql_span span) {
    return span.begin < 0 ? SQL_NULL : (struct sql_value){.text = sql_slice(text, span.begin, span.end)};
}

/* ---- whether and how often ---- */

/* ~, ~*, !~ and !~* */
static int match_operator(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    const char *name = call->function->name;
    bool is_negated = name[0] == '!', ignores_case = name[is_negated + 1] == '*';

    struct search search = begin_search(call, arguments, ignores_case ? KSTR("i") : KSTR(""));
    bool occurs = false;
    int err = search.err ? search.err : sql_regex_occurs(search.regex, call, search.text, &occurs);
    result->boolean = occurs != is_negated;
    return err;
}

static int regexp_like(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct search search = begin_plain_search(call, arguments, 2);
    return search.err ? search.err : sql_regex_occurs(search.regex, call, search.text, &result->boolean);
}

static int regexp_count(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct search search = begin_plain_search(call, arguments, 3);
    skip_to_start(&search, arguments, 2);

    for (result->integer = 0; find_next(&search);) result->integer++;
    return search.err;
}

/* ---- what has matched ---- */

/* The first group, or the match if there is no group. */
static int substring_by_regex(struct sql_call *call, const struct sql_value *arguments,
                              struct sql_value *result) {
    struct search search = begin_search(call, arguments, KSTR(""));
    const struct sql_span *groups = find_next(&search) ? capture(&search) : NULL;

    *result = groups ? value_of_span(search.text, groups[sql_regex_groups(search.regex) > 0]) : SQL_NULL;
    return search.err;
}

static int substring_by_similar(struct sql_call *call, const struct sql_value *arguments,
                                struct sql_value *result) {
    struct sql_value translated[2] = {arguments[0]};
    int err = sql_similar_to_regex(call, arguments + 1, 2, &translated[1]);
    return err ? err : substring_by_regex(call, translated, result);
}

/* The array of all groups, or of the match if there is no group. */
static struct sql_value array_of_groups(struct search *search) {
    const struct sql_span *groups = capture(search);
    int last = sql_regex_groups(search->regex);
    struct sql_items items = {0};

    for (int i = last > 0; groups && i <= last && !search->err; i++)
        search->err = sql_items_add(search->call, &items, value_of_span(search->text, groups[i]));
    return sql_items_value(items);
}

static int regexp_match(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct search search = begin_plain_search(call, arguments, 2);
    *result = find_next(&search) ? array_of_groups(&search) : SQL_NULL;
    return search.err;
}

static int regexp_matches(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    struct search search = begin_search(call, arguments, flags_at(call, arguments, 2));
    struct sql_items matches = {0};

    while ((search.is_global || !matches.n) && find_next(&search)) {
        struct sql_value groups = array_of_groups(&search);
        if (!search.err) search.err = sql_items_add(call, &matches, groups);
    }
    *result = sql_items_value(matches);
    return search.err;
}

/* By the arguments "start" and "n", and the flags and "subexpr" from the argument `flags` on. */
static int find_group_of_nth(struct sql_call *call, const struct sql_value *arguments, int flags,
                             struct sql_span *span) {
    int64_t n = 1, group = 0;
    *span = (struct sql_span){-1, -1};
    int err = read_parameter(call, arguments, 3, "n", 1, &n);
    if (!err) err = read_parameter(call, arguments, flags + 1, "subexpr", 0, &group);
    if (err) return err;

    struct search search = begin_plain_search(call, arguments, flags);
    skip_to_start(&search, arguments, 2);
    while (n && find_next(&search)) n--;
    if (n) return search.err;

    /* Without groups, the match counts as the first. */
    int groups_n = sql_regex_groups(search.regex);
    if (group == 1 && !groups_n) group = 0;

    const struct sql_span *groups = group <= groups_n ? capture(&search) : NULL;
    if (groups) *span = groups[group];
    return search.err;
}

static int regexp_substr(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct sql_span span;
    int err = find_group_of_nth(call, arguments, 4, &span);
    *result = value_of_span(arguments[0].text, span);
    return err;
}

static int regexp_instr(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    int64_t wants_end = call->arguments_n > 4 ? arguments[4].integer : 0;
    if (wants_end != 0 && wants_end != 1)
        return sql_fail(call->error, "22023", "invalid value for parameter \"endoption\": %d",
                        (int)wants_end);

    struct sql_span span;
    int err = find_group_of_nth(call, arguments, 5, &span);
    int32_t at = wants_end ? span.end : span.begin;
    result->integer = at < 0 ? 0 : sql_count_chars(sql_slice(arguments[0].text, 0, at)) + 1;
    return err;
}

/* ---- replacing and splitting ---- */

/* \1 to \9 stand for a group, \& for the match, and \\ for a backslash. */
static void add_replacement(struct search *search, struct kstr replacement, struct strbuf *out) {
    const struct sql_span *groups = NULL;

    for (int32_t i = 0; i < replacement.len && !search->err; i++) {
        int escaped = replacement.s[i] == '\\' && i + 1 < replacement.len ? replacement.s[i + 1] : 0;
        if (escaped != '&' && (escaped < '1' || escaped > '9')) {
            strbuf_add(out, &replacement.s[i], 1);
            if (escaped == '\\') i++;
            continue;
        }

        int group = escaped == '&' ? 0 : escaped - '0';
        if (!groups) groups = capture(search);
        if (groups && group <= sql_regex_groups(search->regex) && groups[group].begin >= 0)
            sql_string_add(out, sql_slice(search->text, groups[group].begin, groups[group].end));
        i++;
    }
}

/* After the replacement come the flags alone, or "start", "n" and the flags. n 0: all matches. */
static int regexp_replace(struct sql_call *call, const struct sql_value *arguments,
                          struct sql_value *result) {
    bool has_start = call->arguments_n > 3 && call->types[3] == SQL_INT4;
    struct search search = begin_search(call, arguments, flags_at(call, arguments, has_start ? 5 : 3));
    int64_t n = !search.is_global;
    skip_to_start(&search, arguments, 3);
    if (!search.err) search.err = read_parameter(call, arguments, 4, "n", 0, &n);

    struct strbuf out = sql_string_begin(call);
    int32_t copied = 0;
    for (int64_t number = 1; (!n || number <= n) && strbuf_ok(&out) && find_next(&search); number++) {
        if (number < n) continue;

        sql_string_add(&out, sql_slice(search.text, copied, search.match.begin));
        add_replacement(&search, arguments[2].text, &out);
        copied = search.match.end;
    }
    sql_string_add(&out, sql_slice(search.text, copied, search.text.len));
    return sql_string_end(call, &out, search.err, result);
}

/* An empty match does not split at either end of the text, or right after another match. */
static int regexp_split(struct sql_call *call, const struct sql_value *arguments, struct sql_value *result) {
    struct search search = begin_plain_search(call, arguments, 2);
    struct sql_items fields = {0};
    struct sql_span field = {0};

    while (find_next(&search)) {
        if (search.match.begin == search.text.len || search.match.end == field.begin) continue;

        field.end = search.match.begin;
        search.err = sql_items_add(call, &fields, value_of_span(search.text, field));
        field.begin = search.match.end;
    }
    if (search.err) return search.err;

    field.end = search.text.len;
    int err = sql_items_add(call, &fields, value_of_span(search.text, field));
    *result = sql_items_value(fields);
    return err;
}

#define TEXT SQL_TEXT
#define INT SQL_INT4

/* character(n) has rows of its own because a cast to text would take its blanks away. */
static const struct sql_function rows[] = {
    {"~", {TEXT, TEXT}, SQL_BOOL, match_operator},
    {"~*", {TEXT, TEXT}, SQL_BOOL, match_operator},
    {"!~", {TEXT, TEXT}, SQL_BOOL, match_operator},
    {"!~*", {TEXT, TEXT}, SQL_BOOL, match_operator},
    {"~", {SQL_BPCHAR, TEXT}, SQL_BOOL, match_operator},
    {"~*", {SQL_BPCHAR, TEXT}, SQL_BOOL, match_operator},
    {"!~", {SQL_BPCHAR, TEXT}, SQL_BOOL, match_operator},
    {"!~*", {SQL_BPCHAR, TEXT}, SQL_BOOL, match_operator},
    {"regexp_like", {TEXT, TEXT}, SQL_BOOL, regexp_like},
    {"regexp_like", {TEXT, TEXT, TEXT}, SQL_BOOL, regexp_like},
    {"regexp_count", {TEXT, TEXT}, INT, regexp_count},
    {"regexp_count", {TEXT, TEXT, INT}, INT, regexp_count},
    {"regexp_count", {TEXT, TEXT, INT, TEXT}, INT, regexp_count},

    {"substring", {TEXT, TEXT}, TEXT, substring_by_regex},
    {"substring", {TEXT, TEXT, TEXT}, TEXT, substring_by_similar},
    {"regexp_match", {TEXT, TEXT}, SQL_TEXT_ARRAY, regexp_match},
    {"regexp_match", {TEXT, TEXT, TEXT}, SQL_TEXT_ARRAY, regexp_match},
    {"regexp_matches", {TEXT, TEXT}, SQL_TEXT_ARRAY, regexp_matches, .flags = SQL_RETURNS_SET},
    {"regexp_matches", {TEXT, TEXT, TEXT}, SQL_TEXT_ARRAY, regexp_matches, .flags = SQL_RETURNS_SET},
    {"regexp_substr", {TEXT, TEXT}, TEXT, regexp_substr},
    {"regexp_substr", {TEXT, TEXT, INT}, TEXT, regexp_substr},
    {"regexp_substr", {TEXT, TEXT, INT, INT}, TEXT, regexp_substr},
    {"regexp_substr", {TEXT, TEXT, INT, INT, TEXT}, TEXT, regexp_substr},
    {"regexp_substr", {TEXT, TEXT, INT, INT, TEXT, INT}, TEXT, regexp_substr},
    {"regexp_instr", {TEXT, TEXT}, INT, regexp_instr},
    {"regexp_instr", {TEXT, TEXT, INT}, INT, regexp_instr},
    {"regexp_instr", {TEXT, TEXT, INT, INT}, INT, regexp_instr},
    {"regexp_instr", {TEXT, TEXT, INT, INT, INT}, INT, regexp_instr},
    {"regexp_instr", {TEXT, TEXT, INT, INT, INT, TEXT}, INT, regexp_instr},
    {"regexp_instr", {TEXT, TEXT, INT, INT, INT, TEXT, INT}, INT, regexp_instr},

    {"regexp_replace", {TEXT, TEXT, TEXT}, TEXT, regexp_replace},
    {"regexp_replace", {TEXT, TEXT, TEXT, TEXT}, TEXT, regexp_replace},
    {"regexp_replace", {TEXT, TEXT, TEXT, INT}, TEXT, regexp_replace},
    {"regexp_replace", {TEXT, TEXT, TEXT, INT, INT}, TEXT, regexp_replace},
    {"regexp_replace", {TEXT, TEXT, TEXT, INT, INT, TEXT}, TEXT, regexp_replace},
    {"regexp_split_to_array", {TEXT, TEXT}, SQL_TEXT_ARRAY, regexp_split},
    {"regexp_split_to_array", {TEXT, TEXT, TEXT}, SQL_TEXT_ARRAY, regexp_split},
    {"regexp_split_to_table", {TEXT, TEXT}, TEXT, regexp_split, .flags = SQL_RETURNS_SET},
    {"regexp_split_to_table", {TEXT, TEXT, TEXT}, TEXT, regexp_split, .flags = SQL_RETURNS_SET},
};

const struct sql_function_list sql_regexp_functions = SQL_FUNCTION_LIST(rows);
