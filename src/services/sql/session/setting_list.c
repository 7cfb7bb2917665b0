/* A setting is here if drivers or tools set or read it. One that changes no answer, such as work_mem, takes
 * any of PostgreSQL's values. One that would change answers takes only the values that we honour. */
#include "services/sql/session/setting_list.h"

#include <ctype.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "client/text/suggest.h"
#include "services/sql/values/zone.h"

#define BLANKS " \t\n\r\f"

static int fail_invalid(const struct sql_setting_rule *rule, const char *text, struct sql_error *error) {
    return sql_fail(error, "22023", "invalid value for parameter \"%s\": \"%s\"", rule->name, text);
}

static int fail_unsupported(const struct sql_setting_rule *rule, const char *text, struct sql_error *error) {
    sql_fail(error, "0A000", "the value \"%s\" of parameter \"%s\" is not supported", text, rule->name);
    return sql_add_hint(error, "Leave it at \"%s\".", rule->initial);
}

/* ---- names ---- */

void sql_name_cut(const char *text, char name[SQL_NAME_SIZE]) {
    size_t len = strnlen(text, SQL_NAME_SIZE - 1);
    while (len && ((uint8_t)text[len] & 0xC0) == 0x80) len--;
    memcpy(name, text, len);
    name[len] = 0;
}

int sql_setting_next_name(const char **list, char name[SQL_NAME_SIZE]) {
    const char *at = *list + strspn(*list, BLANKS);
    if (!*at) return 0;

    char whole[SQL_NAME_SIZE + 1] = "";
    size_t len = 0;
    if (*at == '"') {
        for (at++; *at != '"' || at[1] == '"'; at += *at == '"' ? 2 : 1) {
            if (!*at) return -1;
            if (len < SQL_NAME_SIZE) whole[len++] = *at;
        }
        at++;
    } else {
        for (; !strchr(BLANKS ",", *at); at++)
            if (len < SQL_NAME_SIZE) whole[len++] = *at >= 'A' && *at <= 'Z' ? (char)(*at + 32) : *at;
        if (!len) return -1;
    }
    sql_name_cut(whole, name);

    at += strspn(at, BLANKS);
    if (*at && (*at++ != ',' || !at[strspn(at, BLANKS)])) return -1;
    *list = at;
    return 1;
}

/* ---- numbers with units ---- */

struct unit {
    const char *name;
    double factor;
};

/* The largest first. */
static const struct unit no_units[] = {{0}};
static const struct unit time_units[] = {
    {"d", 86400000}, {"h", 3600000}, {"min", 60000}, {"s", 1000}, {"ms", 1}, {"us", 0.001}, {0}};
static const struct unit memory_units[] = {{"TB", 1 << 30}, {"GB", 1 << 20},   {"MB", 1 << 10},
                                           {"kB", 1},       {"B", 1.0 / 1024}, {0}};

static bool parse_quantity(const char *text, const struct unit *units, double *out) {
    char *end;
    double number = (double)strtoll(text, &end, 0);
    if (*end == '.' || *end == 'e' || *end == 'E') number = strtod(text, &end);
    if (end == text) return false;

    end += strspn(end, BLANKS);
    size_t len = strcspn(end, BLANKS);
    if (end[len + strspn(end + len, BLANKS)]) return false;

    while (len && units->name && !kstr_is((struct kstr){end, (int32_t)len}, units->name)) units++;
    if (len && !units->name) return false;
    *out = rint(len ? number * units->factor : number);
    return true;
}

int64_t sql_setting_ms(const char *value) {
    double ms;
    return parse_quantity(value, time_units, &ms) ? (int64_t)ms : 0;
}

static int read_quantity(const struct sql_setting_rule *rule, const char *text, const struct unit *units,
                         struct strbuf *out, struct sql_error *error) {
    double number;
    if (!parse_quantity(text, units, &number) || fabs(number) > INT32_MAX)
        return fail_invalid(rule, text, error);

    int64_t value = (int64_t)number;
    int32_t max = rule->max ? rule->max : INT32_MAX;
    if (value < rule->min || value > max)
        return sql_fail(error, "22023",
                        "%" PRId64 " is outside the valid range for parameter \"%s\" (%d .. %d)", value,
                        rule->name, rule->min, max);

    while (units->name && value % (int64_t)units->factor) units++;
    if (value > 0 && units->name)
        strbuf_addf(out, "%" PRId64 "%s", value / (int64_t)units->factor, units->name);
    else
        strbuf_add_int(out, value);
    return 0;
}

/* ---- the readers ---- */

static int read_integer(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                        struct sql_error *error) {
    return read_quantity(rule, text, no_units, out, error);
}

static int read_duration(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                         struct sql_error *error) {
    return read_quantity(rule, text, time_units, out, error);
}

static int read_memory(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                       struct sql_error *error) {
    return read_quantity(rule, text, memory_units, out, error);
}

static bool abbreviates(const char *text, const char *word, size_t shortest) {
    return strlen(text) >= shortest && !strncasecmp(text, word, strlen(text));
}

static int read_boolean(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                        struct sql_error *error) {
    if (abbreviates(text, "true", 1) || abbreviates(text, "yes", 1) || abbreviates(text, "on", 2) ||
        !strcmp(text, "1"))
        strbuf_adds(out, "on");
    else if (abbreviates(text, "false", 1) || abbreviates(text, "no", 1) || abbreviates(text, "off", 2) ||
             !strcmp(text, "0"))
        strbuf_adds(out, "off");
    else
        return sql_fail(error, "22023", "parameter \"%s\" requires a Boolean value", rule->name);
    return 0;
}

/* NULL: it is none of them. */
static const char *find_word(const char *const *words, const char *text) {
    while (*words && strcasecmp(*words, text)) words++;
    return *words;
}

static int read_choice(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                       struct sql_error *error) {
    const char *choice = find_word(rule->choices, text);
    if (choice) {
        strbuf_adds(out, choice);
        return 0;
    }
    if (find_word(rule->choices, "on") && !read_boolean(rule, text, out, error)) return 0;

    struct strbuf all;
    strbuf_init(&all, sizeof error->hint);
    for (const char *const *word = rule->choices; *word; word++)
        strbuf_addf(&all, "%s%s", all.len ? ", " : "", *word);
    fail_invalid(rule, text, error);
    sql_add_hint(error, "Available values: %s.", strbuf_str(&all));
    strbuf_free(&all);
    return OE_INVALID;
}

static int read_text(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                     struct sql_error *error) {
    strbuf_adds(out, text);
    return 0;
}

/* It is shown to operators, so it has nothing but printable ASCII. */
static int read_label(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                      struct sql_error *error) {
    char label[SQL_NAME_SIZE];
    sql_name_cut(text, label);
    for (const char *c = label; *c; c++) strbuf_add(out, *c >= ' ' && *c <= '~' ? c : "?", 1);
    return 0;
}

static int read_names(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                      struct sql_error *error) {
    char name[SQL_NAME_SIZE];
    const char *rest = text;
    int found = 1;
    while (found > 0) found = sql_setting_next_name(&rest, name);
    if (found < 0) {
        fail_invalid(rule, text, error);
        return sql_add_detail(error, "List syntax is invalid.");
    }

    strbuf_adds(out, text);
    return 0;
}

static int read_date_style(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                           struct sql_error *error) {
    static const char *const ours[] = {"iso", "mdy", "us", "noneuro", "noneuropean", "default", NULL};
    static const char *const others[] = {"sql", "postgres", "german", "dmy", "ymd", "euro", "european", NULL};

    char word[SQL_NAME_SIZE];
    const char *rest = text;
    for (int found; (found = sql_setting_next_name(&rest, word));) {
        if (found > 0 && find_word(others, word)) return fail_unsupported(rule, text, error);
        if (found < 0 || !find_word(ours, word)) return fail_invalid(rule, text, error);
    }

    strbuf_adds(out, rule->initial);
    return 0;
}

/* SQL_ASCII asks for the server's bytes as they are. */
static int read_encoding(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                         struct sql_error *error) {
    char letters[SQL_NAME_SIZE] = "";
    size_t len = 0;
    for (const char *c = text; *c && len < sizeof letters - 1; c++)
        if (isalnum((uint8_t)*c)) letters[len++] = *c;

    if (!strcasecmp(letters, "sqlascii"))
        strbuf_adds(out, "SQL_ASCII");
    else if (!strcmp(text, "UNICODE")) /* old JDBC drivers want their own word back */
        strbuf_adds(out, text);
    else if (!strcasecmp(letters, "utf8") || !strcasecmp(letters, "unicode"))
        strbuf_adds(out, "UTF8");
    else
        return fail_unsupported(rule, text, error);
    return 0;
}

static int read_zone(const struct sql_setting_rule *rule, const char *text, struct strbuf *out,
                     struct sql_error *error) {
    const struct sql_zone *zone;
    if (sql_zone_find(kstr_of(text), &zone, error)) return OE_INVALID;

    strbuf_adds(out, sql_zone_name(zone));
    return 0;
}

/* ---- the list ---- */

#define CHOICES(...) .choices = ((const char *const[]){__VA_ARGS__, NULL})
#define LEVELS CHOICES("serializable", "repeatable read", "read committed", "read uncommitted")
#define NO_EFFECT "Has no effect here."

enum { REPORTED = SQL_SETTING_REPORTED, FIXED = SQL_SETTING_FIXED, MODE = SQL_SETTING_TRANSACTION };

static const struct sql_setting_rule rules[] = {
    {"application_name", "", read_label, "The name that the client gives itself.", .flags = REPORTED},
    {"array_nulls", "on", read_boolean, "NULL in an array's text is a null.", .flags = FIXED},
    {"backslash_quote", "safe_encoding", read_choice, "Whether \\' is a quote in E'...'.", .flags = FIXED,
     CHOICES("safe_encoding", "on", "off")},
    {"block_size", "8192", .description = NO_EFFECT},
    {"bytea_output", "hex", read_choice, "The text form of bytea.", .flags = FIXED, CHOICES("escape", "hex")},
    {"check_function_bodies", "on", read_boolean, .description = NO_EFFECT},
    {"client_encoding", "UTF8", read_encoding, "The client's character set.", .flags = REPORTED},
    {"client_min_messages", "notice", read_choice, "The lowest level of messages that the client gets.",
     CHOICES("debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error")},
    {"DateStyle", "ISO, MDY", read_date_style, "How dates are written and read.",
     .flags = REPORTED | SQL_SETTING_LIST},
    {"default_table_access_method", "heap", read_text, .description = NO_EFFECT},
    {"default_tablespace", "", read_text, .description = NO_EFFECT},
    {"default_transaction_deferrable", "off", read_boolean, .description = NO_EFFECT},
    {"default_transaction_isolation", "read committed", read_choice, "The isolation of new transactions.",
     LEVELS},
    {"default_transaction_read_only", "off", read_boolean, "New transactions cannot write.",
     .flags = REPORTED},
    {"enable_hashjoin", "on", read_boolean, .description = NO_EFFECT},
    {"enable_indexscan", "on", read_boolean, .description = NO_EFFECT},
    {"enable_mergejoin", "on", read_boolean, .description = NO_EFFECT},
    {"enable_nestloop", "on", read_boolean, .description = NO_EFFECT},
    {"enable_seqscan", "on", read_boolean, .description = NO_EFFECT},
    {"escape_string_warning", "on", read_boolean, .description = NO_EFFECT},
    {"extra_float_digits", "1", read_integer, "Above 0, floats are written exactly; else rounded.",
     .min = -15, .max = 3},
    {"geqo", "on", read_boolean, .description = NO_EFFECT},
    {"idle_in_transaction_session_timeout", "0", read_duration,
     .description = "When a connection ends that is idle in a transaction; 0: never."},
    {"idle_session_timeout", "0", read_duration,
     .description = "When a connection ends that is idle outside a transaction; 0: never."},
    {"in_hot_standby", "off", NULL, "The server is no standby.", .flags = REPORTED},
    {"integer_datetimes", "on", NULL, "Times are integers in their binary form.", .flags = REPORTED},
    {"IntervalStyle", "postgres", read_choice, "How intervals are written.", .flags = REPORTED | FIXED,
     CHOICES("postgres", "postgres_verbose", "sql_standard", "iso_8601")},
    {"is_superuser", "off", NULL, "Users have their Kafka rights, and no more.", .flags = REPORTED},
    {"jit", "off", read_boolean, .description = NO_EFFECT},
    {"lc_collate", "C", .description = "Text sorts by its bytes."},
    {"lc_ctype", "C.UTF-8", .description = "Letters have Unicode's cases."},
    {"lc_messages", "C", read_text, "The language of messages.", .flags = FIXED},
    {"lc_monetary", "C", read_text, "The locale of amounts of money.", .flags = FIXED},
    {"lc_numeric", "C", read_text, "The locale of numbers.", .flags = FIXED},
    {"lc_time", "C", read_text, "The locale of dates and times.", .flags = FIXED},
    {"lock_timeout", "0", read_duration, .description = "Has no effect here: nothing waits for a lock."},
    {"max_function_args", "100", .description = "The most arguments of a function."},
    {"max_identifier_length", "63", .description = "The most bytes of a name."},
    {"max_index_keys", "32", .description = NO_EFFECT},
    {"max_parallel_workers_per_gather", "2", read_integer, NO_EFFECT, .max = 1024},
    {"max_prepared_transactions", "0", .description = "There is no PREPARE TRANSACTION."},
    {"plan_cache_mode", "auto", read_choice, NO_EFFECT,
     CHOICES("auto", "force_generic_plan", "force_custom_plan")},
    {"role", "none", read_text, "The current role.", .flags = SQL_SETTING_IDENTITY},
    {"row_security", "on", read_boolean, .description = NO_EFFECT},
    {"search_path", "\"$user\", public", read_names, "The schemas in which names are looked for.",
     .flags = SQL_SETTING_LIST | SQL_SETTING_NAMES},
    {"server_encoding", "UTF8", NULL, "The server's character set.", .flags = REPORTED},
    {"server_version", "15.0", NULL, "The version of PostgreSQL whose answers are given.", .flags = REPORTED},
    {"server_version_num", "150000", .description = "The same version as a number."},
    {"session_authorization", "", read_text, "The session's user.", .flags = REPORTED | SQL_SETTING_IDENTITY},
    {"standard_conforming_strings", "on", read_boolean, "A backslash in '...' is no escape.",
     .flags = REPORTED | FIXED},
    {"statement_timeout", "0", read_duration,
     .description = "When a statement is cancelled; 0: no own limit."},
    {"synchronize_seqscans", "on", read_boolean, .description = NO_EFFECT},
    {"synchronous_commit", "on", read_choice, "Has no effect here: a commit always waits.",
     CHOICES("local", "remote_write", "remote_apply", "on", "off")},
    {"TimeZone", "UTC", read_zone, "The zone in which times are written and read.", .flags = REPORTED},
    {"transaction_deferrable", "off", read_boolean, NO_EFFECT, .flags = MODE},
    {"transaction_isolation", "read committed", read_choice, "The isolation of this transaction.",
     .flags = MODE, LEVELS},
    {"transaction_read_only", "off", read_boolean, "This transaction cannot write.", .flags = MODE},
    {"transform_null_equals", "off", read_boolean, "= NULL does not mean IS NULL.", .flags = FIXED},
    {"work_mem", "4MB", read_memory, NO_EFFECT, .min = 64},
    {"xmloption", "content", read_choice, NO_EFFECT, CHOICES("content", "document")},
};

enum { RULES_N = sizeof rules / sizeof *rules };

const struct sql_setting_rule *sql_setting_rules(int *count) {
    *count = RULES_N;
    return rules;
}

const struct sql_setting_rule *sql_setting_rule_find(const char *name) {
    for (int i = 0; i < RULES_N; i++)
        if (!strcasecmp(rules[i].name, name)) return &rules[i];
    return NULL;
}

/* Two or more plain names with dots between them. */
static int check_own_name(const char *name, struct sql_error *error) {
    if (!strchr(name, '.')) {
        struct suggestion nearest = suggest_for_name(name);
        for (int i = 0; i < RULES_N; i++) suggest_try(&nearest, rules[i].name);

        sql_fail(error, "42704", "unrecognized configuration parameter \"%s\"", name);
        if (nearest.best) sql_add_hint(error, "Perhaps you meant \"%s\".", nearest.best);
        return OE_INVALID;
    }

    bool is_first = true;
    for (const uint8_t *c = (const uint8_t *)name;; c++) {
        if (!*c && !is_first) return 0;

        bool is_letter = isalpha(*c) || *c == '_' || *c >= 0x80;
        if (!is_letter && (is_first || !(isdigit(*c) || *c == '$' || *c == '.'))) break;
        is_first = *c == '.';
    }
    return sql_fail(error, "42602", "invalid configuration parameter name \"%s\"", name);
}

int sql_setting_read(const char *name, const char *text, const char *user, struct strbuf *out,
                     struct sql_error *error) {
    const struct sql_setting_rule *rule = sql_setting_rule_find(name);
    if (strlen(name) + strlen(text) >= SQL_SETTINGS_MAX)
        return sql_fail(error, "54000", "the settings of a session can have at most %d bytes",
                        SQL_SETTINGS_MAX);
    if (!rule) {
        strbuf_adds(out, text);
        return check_own_name(name, error);
    }

    if (!rule->read) return sql_fail(error, "55P02", "parameter \"%s\" cannot be changed", rule->name);
    if (rule->read(rule, text, out, error)) return OE_INVALID;
    if (!strbuf_ok(out)) return sql_fail_memory(error);

    bool is_initial = !strcmp(strbuf_str(out), rule->initial);
    if (rule->flags & FIXED && !is_initial) return fail_unsupported(rule, text, error);
    if (rule->flags & SQL_SETTING_IDENTITY && !is_initial && strcmp(text, user)) {
        sql_fail(error, "42501", "permission denied to set %s \"%s\"", rule->name, text);
        return sql_add_hint(error, "Connect as that user.");
    }
    return 0;
}
