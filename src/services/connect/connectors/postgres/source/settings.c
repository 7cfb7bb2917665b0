#include "services/connect/connectors/postgres/source/settings.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/java/regex.h"
#include "base/mem.h"
#include "services/connect/connectors/postgres/source/masks.h"

/* PostgreSQL's names have 63 bytes, which may triple in UTF-8. */
enum { NAME_MAX_BYTES = 63, QUALIFIED_MAX = 1024 };

#define LOWER_CASE_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789_"

/* ---- patterns ---- */

static struct kstr trim(struct kstr text) {
    for (; text.len && isspace((unsigned char)text.s[0]); text.len--) text.s++;
    while (text.len && isspace((unsigned char)text.s[text.len - 1])) text.len--;
    return text;
}

/* Takes the next item off a list. A backslash keeps a separator in the item. */
static struct kstr take_item(struct kstr *list, char separator) {
    int32_t len = 0;
    while (len < list->len && list->s[len] != separator)
        len += list->s[len] == '\\' && len + 1 < list->len ? 2 : 1;

    struct kstr item = {list->s, len};
    int32_t taken = len < list->len ? len + 1 : len;
    *list = (struct kstr){list->s + taken, list->len - taken};
    return trim(item);
}

/* As in Debezium, "\," is a comma, so that a pattern can have {1\,3}. `table` may be null. */
static int add_pattern(struct cdc_patterns *patterns, struct kstr table, struct kstr pattern,
                       struct connect_error *error) {
    struct strbuf text;
    strbuf_init(&text, REGEX_LONGEST);
    strbuf_adds(&text, "(?i)");
    if (table.len >= 0) strbuf_addf(&text, "(?:%.*s)\\.", table.len, table.s);
    for (int32_t i = 0; i < pattern.len; i++) {
        bool escapes_comma = pattern.s[i] == '\\' && i + 1 < pattern.len && pattern.s[i + 1] == ',';
        if (!escapes_comma) strbuf_add(&text, &pattern.s[i], 1);
    }

    struct regex *regex = NULL;
    char why[REGEX_WHY] = "it is too long";
    int rc = strbuf_ok(&text) ? regex_compile(text.s, text.len, &regex, why) : OE_LIMIT;
    strbuf_free(&text);
    if (rc)
        return connect_fail(error, OE_INVALID, "'%.*s' is not a regular expression: %s", pattern.len,
                            pattern.s, why);

    vec_push(patterns, regex);
    return 0;
}

static int add_patterns(struct cdc_patterns *patterns, struct kstr table, struct kstr list,
                        struct connect_error *error) {
    while (list.len > 0) {
        struct kstr pattern = take_item(&list, ',');
        int rc = pattern.len ? add_pattern(patterns, table, pattern, error) : 0;
        if (rc) return rc;
    }
    return 0;
}

static int read_patterns(const struct connect_config *config, const char *key, struct cdc_patterns *patterns,
                         struct cdc_problem *problem) {
    problem->key = key;
    patterns->list = connect_config_text(config, key);
    return add_patterns(patterns, KSTR_NULL, kstr_of(patterns->list), &problem->error);
}

struct kstr cdc_patterns_text(const struct cdc_patterns *patterns, int index) {
    ASSERT(patterns->list && index < patterns->n);

    for (struct kstr list = kstr_of(patterns->list);;) {
        struct kstr pattern = take_item(&list, ',');
        if (pattern.len && !index--) return pattern;
    }
}

static int read_filter(const struct connect_config *config, const char *include, const char *exclude,
                       struct cdc_filter *filter, struct cdc_problem *problem) {
    int rc = read_patterns(config, include, &filter->include, problem);
    if (!rc) rc = read_patterns(config, exclude, &filter->exclude, problem);
    if (!rc && filter->include.n && filter->exclude.n)
        return connect_fail(&problem->error, OE_INVALID, "Give either %s or %s, not both", include, exclude);
    return rc;
}

static int read_key_columns(const struct connect_config *config, struct cdc_patterns *patterns,
                            struct cdc_problem *problem) {
    problem->key = "message.key.columns";

    for (struct kstr list = kstr_of(connect_config_text(config, problem->key)); list.len > 0;) {
        struct kstr columns = take_item(&list, ';');
        if (!columns.len) continue;

        struct kstr table = take_item(&columns, ':');
        if (!table.len || !columns.len)
            return connect_fail(&problem->error, OE_INVALID,
                                "Write it as SCHEMA.TABLE:COLUMN,COLUMN with a semicolon between tables");
        int rc = add_patterns(patterns, table, columns, &problem->error);
        if (rc) return rc;
    }
    return 0;
}

/* Splits a pattern at its last dot that is outside brackets and not repeated. false: it has none. */
static bool split_pattern(struct kstr pattern, struct kstr *table, struct kstr *column) {
    *table = *column = KSTR_NULL;

    for (int32_t i = 0, depth = 0; i + 1 < pattern.len; i++) {
        int32_t begin = i;
        if (pattern.s[i] == '\\')
            i++;
        else if (strchr("([", pattern.s[i]))
            depth++;
        else if (strchr(")]", pattern.s[i]))
            depth--;
        if (depth || pattern.s[i] != '.' || i + 1 == pattern.len || strchr("*+?{", pattern.s[i + 1]))
            continue;

        *table = (struct kstr){pattern.s, begin};
        *column = (struct kstr){pattern.s + i + 1, pattern.len - i - 1};
    }
    return table->len > 0;
}

/* The key's patterns are known to be valid. */
static void read_hidden_names(const struct connect_config *config, const char *key,
                              struct cdc_settings *settings) {
    for (struct kstr list = kstr_of(connect_config_text(config, key)); list.len > 0;) {
        struct kstr pattern = take_item(&list, ','), table, column;
        if (!pattern.len) continue;

        struct cdc_hidden_name name = {.text = xasprintf("%.*s", pattern.len, pattern.s)};
        struct connect_error unused;
        if (!split_pattern(pattern, &table, &column) || add_pattern(&name.table, KSTR_NULL, table, &unused))
            column = pattern;

        for (const char *at = column.s; !name.head.n && at + 1 < column.s + column.len; at++)
            if (at[0] == '.' && strchr("*+", at[1]))
                add_pattern(&name.head, KSTR_NULL, (struct kstr){pattern.s, (int32_t)(at + 2 - pattern.s)},
                            &unused);

        add_pattern(&name.whole, KSTR_NULL, pattern, &unused);
        for (int32_t i = 0; i < pattern.len; i++)
            name.has_wildcards |= strchr("*+?|([{", pattern.s[i]) != NULL;

        char *end = name.column = xcalloc((size_t)column.len + 1, 1);
        for (int32_t i = 0; i < column.len; i++)
            if (column.s[i] != '\\') *end++ = column.s[i];
        vec_push(&settings->hidden_names, name);
    }
}

bool cdc_hidden_name_is_for(const struct cdc_hidden_name *name, const char *schema, const char *table) {
    return cdc_patterns_find(&name->table, schema, table, NULL) >= 0 &&
           cdc_patterns_find(&name->table, schema, "anyothertable", NULL) < 0;
}

bool cdc_hidden_name_may_cover(const struct cdc_hidden_name *name, const char *schema, const char *table) {
    if (!name->table.n && !name->head.n) return name->has_wildcards;
    return cdc_patterns_find(&name->table, schema, table, NULL) >= 0 ||
           cdc_patterns_find(&name->head, schema, table, "anycolumn") >= 0;
}

bool cdc_settings_may_hide_in(const struct cdc_settings *settings, const char *schema, const char *table) {
    for (int i = 0; i < settings->hidden_names.n; i++)
        if (cdc_hidden_name_may_cover(&settings->hidden_names.at[i], schema, table)) return true;
    return false;
}

static int read_masks(const struct connect_config *config, struct cdc_settings *settings,
                      struct cdc_problem *problem) {
    for (int i = 0; i < config->settings_n; i++) {
        const char *key = config->settings[i].name;
        if (!connect_name_after(key, "column.mask.") && !connect_name_after(key, "column.truncate."))
            continue;

        vec_push(&settings->masks, (struct cdc_mask){.key = key});
        struct cdc_mask *mask = &settings->masks.at[settings->masks.n - 1];
        int rc = read_patterns(config, key, &mask->columns, problem);
        if (!rc) rc = cdc_mask_parse(mask, &problem->error);
        if (rc) return rc;
        if (mask->kind != CDC_MASK_TRUNCATE) read_hidden_names(config, key, settings);
    }
    return 0;
}

/* Any other identity could make PostgreSQL refuse the application's updates. */
static int read_identities(const struct connect_config *config, struct cdc_patterns *patterns,
                           struct cdc_problem *problem) {
    problem->key = "replica.identity.autoset.values";

    for (struct kstr list = kstr_of(connect_config_text(config, problem->key)); list.len > 0;) {
        struct kstr item = take_item(&list, ',');
        struct kstr table = take_item(&item, ':'), identity = trim(item);
        if (identity.len != 4 || strncasecmp(identity.s, "FULL", 4) != 0)
            return connect_fail(&problem->error, OE_INVALID,
                                "Only SCHEMA.TABLE:FULL is supported. Set other identities with ALTER TABLE "
                                "... REPLICA IDENTITY.");

        int rc = add_pattern(patterns, KSTR_NULL, table, &problem->error);
        if (rc) return rc;
    }
    return 0;
}

int cdc_patterns_find(const struct cdc_patterns *patterns, const char *schema, const char *table,
                      const char *column) {
    if (!patterns->n) return -1;

    char name[QUALIFIED_MAX];
    if (column)
        snprintf(name, sizeof name, "%s.%s.%s", schema, table, column);
    else if (table)
        snprintf(name, sizeof name, "%s.%s", schema, table);
    else
        snprintf(name, sizeof name, "%s", schema);

    for (int i = 0; i < patterns->n; i++)
        if (regex_matches(patterns->at[i], name, strlen(name))) return i;
    return -1;
}

static bool passes(const struct cdc_filter *filter, const char *schema, const char *table,
                   const char *column) {
    if (filter->include.n) return cdc_patterns_find(&filter->include, schema, table, column) >= 0;
    return cdc_patterns_find(&filter->exclude, schema, table, column) < 0;
}

bool cdc_settings_is_signal_table(const struct cdc_settings *settings, const char *schema,
                                  const char *table) {
    const char *name = settings->signal_table, *last_dot = name ? strrchr(name, '.') : NULL;
    if (!last_dot || strcasecmp(last_dot + 1, table) != 0) return false;

    if (strchr(name, '.') != last_dot) name = strchr(name, '.') + 1;
    return strlen(schema) == (size_t)(last_dot - name) && !strncasecmp(name, schema, strlen(schema));
}

bool cdc_settings_has_table(const struct cdc_settings *settings, const char *schema, const char *table) {
    if (cdc_settings_is_signal_table(settings, schema, table)) return true;

    /* The last one is PostGIS's. */
    bool is_builtin = !strcmp(schema, "pg_catalog") || !strcmp(schema, "information_schema") ||
                      !strcmp(table, "spatial_ref_sys");
    return !is_builtin && passes(&settings->schemas, schema, NULL, NULL) &&
           passes(&settings->tables, schema, table, NULL);
}

bool cdc_settings_omits_column(const struct cdc_settings *settings, const char *schema, const char *table,
                               const char *column) {
    return settings->columns.include.n && !passes(&settings->columns, schema, table, column);
}

/* ---- the other keys ---- */

static void read_connection(const struct connect_config *config, struct cdc_settings *settings) {
    settings->target = (struct postgres_target){
        .host = connect_config_text(config, "database.hostname"),
        .port = (int)connect_config_number(config, "database.port"),
        .database = connect_config_text(config, "database.dbname"),
        .user = connect_config_text(config, "database.user"),
        .password = connect_config_text(config, "database.password"),
        .ssl_mode = connect_config_text(config, "database.sslmode"),
        .root_cert = connect_config_text(config, "database.sslrootcert"),
        .cert = connect_config_text(config, "database.sslcert"),
        .key = connect_config_text(config, "database.sslkey"),
        .key_password = connect_config_text(config, "database.sslpassword"),
        .application = "ottla source",
    };
    settings->timeout_ms = (int)connect_config_number(config, "database.query.timeout.ms");
    settings->heartbeat_query = connect_config_text(config, "heartbeat.action.query");
    settings->heartbeat_ms = connect_config_number(config, "heartbeat.interval.ms");
}

static void read_modes(const struct connect_config *config, struct cdc_modes *modes) {
    modes->decimal = connect_config_choice(config, "decimal.handling.mode");
    modes->time = connect_config_choice(config, "time.precision.mode");
    modes->binary = connect_config_choice(config, "binary.handling.mode");
    modes->is_interval_text = connect_config_choice(config, "interval.handling.mode") == 1;
    modes->is_hstore_map = connect_config_choice(config, "hstore.handling.mode") == 1;
    modes->is_unknown_binary = connect_config_bool(config, "include.unknown.datatypes");
    modes->money_digits = (int)connect_config_number(config, "money.fraction.digits");
    modes->placeholder = kstr_of(connect_config_text(config, "unavailable.value.placeholder"));
}

static void read_events(const struct connect_config *config, struct cdc_settings *settings) {
    settings->sends_tombstones = connect_config_bool(config, "tombstones.on.delete");
    settings->sends_transactions = connect_config_bool(config, "provide.transaction.metadata");
    settings->sends_context = connect_config_bool(config, "extended.headers.enabled");
    settings->skips_unchanged = connect_config_bool(config, "skip.messages.without.change");
    settings->falls_back_to_cp1252 = connect_config_choice(config, "invalid.utf8.handling.mode") == 1;
    settings->adjusts_schema_names = connect_config_choice(config, "schema.name.adjustment.mode") == 1;
    settings->adjusts_field_names = connect_config_choice(config, "field.name.adjustment.mode") == 1 ||
                                    connect_config_bool(config, "sanitize.field.names");

    /* The items have passed the key's choices: four letters, and "none". */
    size_t n = 0;
    int truncates = connect_config_choice(config, "truncate.handling.mode"); /* if set, it decides */
    if (truncates == 0) settings->skipped[n++] = 't';
    for (struct kstr list = kstr_of(connect_config_text(config, "skipped.operations")); list.len > 0;) {
        struct kstr item = take_item(&list, ',');
        if (item.len != 1) continue;

        char letter = (char)tolower((unsigned char)item.s[0]);
        if (letter == 't' && truncates >= 0) continue;
        if (!cdc_settings_skips(settings, letter) && n + 1 < sizeof settings->skipped)
            settings->skipped[n++] = letter;
    }
}

static bool is_made_of(const char *text, const char *allowed) {
    return *text && !text[strspn(text, allowed)];
}

static int check_names(const struct cdc_settings *settings, struct cdc_problem *problem) {
    struct connect_error *error = &problem->error;

    problem->key = "topic.prefix";
    if (!is_made_of(settings->prefix, LOWER_CASE_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ.-"))
        return connect_fail(error, OE_INVALID, "Use only letters, digits, dots, hyphens and underscores");

    problem->key = "slot.name";
    if (!is_made_of(settings->slot, LOWER_CASE_AND_DIGITS) || strlen(settings->slot) > NAME_MAX_BYTES)
        return connect_fail(error, OE_INVALID, "Use up to 63 lower-case letters, digits and underscores");

    problem->key = "publication.name";
    if (!*settings->publication || strlen(settings->publication) > NAME_MAX_BYTES)
        return connect_fail(error, OE_INVALID, "A publication's name has 1 to 63 bytes");

    problem->key = "unavailable.value.placeholder";
    if (!settings->modes.placeholder.len || !strncmp(settings->modes.placeholder.s, "hex:", 4))
        return connect_fail(error, OE_INVALID, "Give a text that is not empty; 'hex:' is not supported");
    return 0;
}

static enum cdc_snapshot_mode read_snapshot_mode(const struct connect_config *config) {
    /* The key's choices are those of the enum, and then the older names. */
    enum { EXPORTED = CDC_SNAPSHOT_INITIAL_ONLY + 1 };
    int choice = connect_config_choice(config, "snapshot.mode");
    if (choice < EXPORTED) return (enum cdc_snapshot_mode)choice;
    return choice == EXPORTED ? CDC_SNAPSHOT_INITIAL : CDC_SNAPSHOT_NO_DATA;
}

int cdc_settings_read(const struct connect_config *config, struct cdc_settings *settings,
                      struct cdc_problem *problem) {
    *settings = (struct cdc_settings){
        .prefix = connect_config_text(config, "topic.prefix"),
        .signal_table = connect_config_text(config, "signal.data.collection"),
        .slot = connect_config_text(config, "slot.name"),
        .publication = connect_config_text(config, "publication.name"),
        .publish = connect_config_choice(config, "publication.autocreate.mode"),
        .publishes_roots = connect_config_bool(config, "publish.via.partition.root"),
        .snapshot_mode = read_snapshot_mode(config),
        .snapshots_after_migration = connect_config_bool(config, "snapshot.after.migration"),
        .has_migration_key = connect_config_has(config, "snapshot.after.migration"),
    };
    read_connection(config, settings);
    read_modes(config, &settings->modes);
    read_events(config, settings);

    int rc = check_names(settings, problem);
    if (!rc)
        rc = read_filter(config, "schema.include.list", "schema.exclude.list", &settings->schemas, problem);
    if (!rc) rc = read_filter(config, "table.include.list", "table.exclude.list", &settings->tables, problem);
    if (!rc)
        rc = read_filter(config, "column.include.list", "column.exclude.list", &settings->columns, problem);
    if (!rc)
        rc = read_patterns(config, "snapshot.include.collection.list", &settings->snapshot_tables, problem);
    if (!rc) rc = read_key_columns(config, &settings->key_columns, problem);
    if (!rc) rc = read_masks(config, settings, problem);
    if (!rc) read_hidden_names(config, "column.exclude.list", settings);
    if (!rc) rc = read_patterns(config, "column.safe.list", &settings->safe_columns, problem);
    if (!rc)
        rc = read_patterns(config, "column.propagate.source.type", &settings->propagated_columns, problem);
    if (!rc)
        rc = read_patterns(config, "datatype.propagate.source.type", &settings->propagated_types, problem);
    if (!rc) rc = read_identities(config, &settings->full_identities, problem);
    return rc;
}

static void free_patterns(struct cdc_patterns *patterns) {
    vec_each (regex, patterns) regex_free(*regex);
    vec_free(patterns);
}

void cdc_settings_free(struct cdc_settings *settings) {
    struct cdc_patterns *all[] = {
        &settings->schemas.include,    &settings->schemas.exclude,  &settings->tables.include,
        &settings->tables.exclude,     &settings->columns.include,  &settings->columns.exclude,
        &settings->snapshot_tables,    &settings->key_columns,      &settings->full_identities,
        &settings->propagated_columns, &settings->propagated_types, &settings->safe_columns,
    };

    for (size_t i = 0; i < sizeof all / sizeof(struct cdc_patterns *); i++) free_patterns(all[i]);
    vec_each (mask, &settings->masks) free_patterns(&mask->columns);
    vec_free(&settings->masks);
    vec_each (name, &settings->hidden_names) {
        free_patterns(&name->whole);
        free_patterns(&name->table);
        free_patterns(&name->head);
        free(name->column);
        free(name->text);
    }
    vec_free(&settings->hidden_names);
}
