#include "services/sql/session/settings.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/mem.h"
#include "base/vec.h"
#include "services/sql/values/zone.h"

enum { OWN_SETTINGS_MAX = 200 };

const struct sql_setting *sql_settings_find(const struct sql_setting_values *settings, const char *name) {
    for (int i = 0; i < settings->n; i++)
        if (!strcasecmp(settings->rows[i].name, name)) return &settings->rows[i];
    return NULL;
}

const char *sql_settings_get(const struct sql_setting_values *settings, const char *name) {
    const struct sql_setting *row = sql_settings_find(settings, name);
    return row ? row->value : "";
}

bool sql_settings_is(const struct sql_setting_values *settings, const char *name, const char *value) {
    return !strcmp(sql_settings_get(settings, name), value);
}

static char **split_search_path(const struct sql_setting_values *settings) {
    const char *list = sql_settings_get(settings, "search_path");

    /* "$user" stays as it is and finds nothing: no schema is a user's own, not even ottla's. */
    VEC(char *) schemas = {0};
    char name[SQL_NAME_SIZE];
    while (sql_setting_next_name(&list, name) > 0) vec_push(&schemas, xstrdup(name));
    vec_push(&schemas, NULL);
    return schemas.at;
}

static const char *append_text(char **end, const char *text) {
    size_t size = strlen(text) + 1;
    const char *copy = memcpy(*end, text, size);
    *end += size;
    return copy;
}

/* The struct, its rows and their texts are one block. Nothing refers to it yet. */
static struct sql_setting_values *copy_rows(const struct sql_setting *rows, int n) {
    size_t bytes = 0;
    for (int i = 0; i < n; i++) bytes += strlen(rows[i].name) + strlen(rows[i].value) + 2;

    struct sql_setting_values *settings = xcalloc(1, sizeof *settings + (size_t)n * sizeof *rows + bytes);
    *settings =
        (struct sql_setting_values){.rows = (struct sql_setting *)(settings + 1), .n = n, .bytes = bytes};
    char *end = (char *)(settings->rows + n);
    for (int i = 0; i < n; i++) {
        settings->rows[i].name = append_text(&end, rows[i].name);
        settings->rows[i].value = append_text(&end, rows[i].value);
        settings->rows[i].description = rows[i].description;
    }

    settings->search_path = split_search_path(settings);
    settings->extra_float_digits = (int)strtol(sql_settings_get(settings, "extra_float_digits"), NULL, 10);
    settings->timeout_ms = sql_setting_ms(sql_settings_get(settings, "statement_timeout"));
    return settings;
}

void sql_settings_assign(struct sql_setting_values **holder, struct sql_setting_values *settings) {
    struct sql_setting_values *old = *holder;
    if (settings) settings->references++;
    *holder = settings;
    if (!old || --old->references) return;

    for (char **schema = old->search_path; *schema; schema++) free(*schema);
    free(old->search_path);
    free(old);
}

void sql_settings_put(struct sql_setting_values **holder, const char *name, const char *value) {
    const struct sql_setting_values *old = *holder;
    const struct sql_setting *row = sql_settings_find(old, name);
    if (row && !strcmp(row->value, value)) return;

    struct sql_setting *rows = xcalloc((size_t)old->n + 1, sizeof *rows);
    memcpy(rows, old->rows, (size_t)old->n * sizeof *rows);
    if (row)
        rows[row - old->rows].value = value;
    else
        rows[old->n] = (struct sql_setting){name, value, NULL};
    struct sql_setting_values *settings = copy_rows(rows, old->n + !row);
    free(rows);

    /* The name is that of a zone which sql_setting_read has loaded. */
    struct sql_error unused;
    if (strcasecmp(name, "TimeZone") || sql_zone_find(kstr_of(value), &settings->zone, &unused))
        settings->zone = old->zone;
    sql_settings_assign(holder, settings);
}

int sql_settings_change(struct sql_setting_values **holder, const char *name, const char *value,
                        struct sql_error *error) {
    const struct sql_setting *row = sql_settings_find(*holder, name);
    int built_in;
    sql_setting_rules(&built_in);
    if (!row && (*holder)->n - built_in >= OWN_SETTINGS_MAX)
        return sql_fail(error, "54000", "a session can have at most %d custom settings", OWN_SETTINGS_MAX);

    size_t freed = row ? strlen(name) + strlen(row->value) : 0;
    if ((*holder)->bytes - freed + strlen(name) + strlen(value) > SQL_SETTINGS_MAX)
        return sql_fail(error, "54000", "the settings of a session can have at most %d bytes",
                        SQL_SETTINGS_MAX);

    sql_settings_put(holder, name, value);
    return 0;
}

/* ---- the start-up message ---- */

static int apply_setting(struct sql_setting_values **settings, const char *name, const char *text,
                         struct sql_error *error) {
    struct strbuf value;
    strbuf_init(&value, SQL_SETTINGS_MAX);

    int rc =
        sql_setting_read(name, text, sql_settings_get(*settings, "session_authorization"), &value, error);
    if (!rc) rc = sql_settings_change(settings, name, strbuf_str(&value), error);
    strbuf_free(&value);
    return rc;
}

/* Cuts the first word off, in place. A backslash takes the next character as it is. NULL: none is left. */
static char *next_word(char **line) {
    char *from = *line;
    while (isspace((uint8_t)*from)) from++;
    if (!*from) return NULL;

    char *word = from, *to = from;
    while (*from && !isspace((uint8_t)*from)) {
        if (*from == '\\' && from[1]) from++;
        *to++ = *from++;
    }
    *line = *from ? from + 1 : from;
    *to = 0;
    return word;
}

static int apply_option(struct sql_setting_values **settings, char *word, char **rest,
                        struct sql_error *error) {
    bool is_setting = !strncmp(word, "-c", 2) || !strncmp(word, "--", 2);
    char *name = NULL;
    if (is_setting) name = strcmp(word, "-c") ? word + 2 : next_word(rest);
    if (!name) return sql_fail(error, "42601", "invalid command-line argument for server process: %s", word);

    char *equals = strchr(name, '=');
    if (!equals) return sql_fail(error, "42601", "-c %s requires a value", name);
    *equals = 0;
    for (char *dash = name; (dash = strchr(dash, '-'));) *dash = '_';
    return apply_setting(settings, name, equals + 1, error);
}

static int apply_options(struct sql_setting_values **settings, const char *options, struct sql_error *error) {
    char *line = xstrdup(options), *rest = line;
    int rc = 0;
    for (char *word; !rc && (word = next_word(&rest));) rc = apply_option(settings, word, &rest, error);
    free(line);
    return rc;
}

static bool is_about_connection(const char *name) {
    return !strcmp(name, "user") || !strcmp(name, "database") || !strcmp(name, "options");
}

int sql_settings_create(const char *user, const struct sql_setting *wanted, int wanted_n,
                        struct sql_setting_values **out, struct sql_error *error) {
    int n;
    const struct sql_setting_rule *rules = sql_setting_rules(&n);
    struct sql_setting *rows = xcalloc((size_t)n, sizeof *rows);
    for (int i = 0; i < n; i++)
        rows[i] = (struct sql_setting){rules[i].name, rules[i].initial, rules[i].description};

    *out = NULL;
    sql_settings_assign(out, copy_rows(rows, n));
    sql_settings_put(out, "session_authorization", user);
    free(rows);

    /* Tools such as Grafana put the user's name for "$user", and would leave out that schema's name. */
    if (!strcmp(user, "ottla") || !strcmp(user, "latest")) sql_settings_put(out, "search_path", "public");

    /* The options come first, so that the message's other settings win. */
    int rc = 0;
    for (int i = 0; i < wanted_n && !rc; i++)
        if (!strcmp(wanted[i].name, "options")) rc = apply_options(out, wanted[i].value, error);
    for (int i = 0; i < wanted_n && !rc; i++)
        if (!is_about_connection(wanted[i].name))
            rc = apply_setting(out, wanted[i].name, wanted[i].value, error);

    if (rc) sql_settings_assign(out, NULL);
    return rc;
}
