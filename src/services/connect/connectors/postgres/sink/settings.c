/* Debezium's keys and Confluent's are read into the same settings, so the rest of the sink serves both. */
#include "services/connect/connectors/postgres/sink/settings.h"

#include "services/connect/connectors/postgres/placeholder.h"
#include "services/connect/connectors/postgres/sink/scan.h"
#include "services/connect/connectors/postgres/sink/url.h"
#include "services/sql/values/time/local.h"

enum { SETTINGS_BYTES_MAX = 16 << 20, ORIGIN_COLUMNS = 3 };

/* ---- tables and fields ---- */

/* The format is split before anything is put into it, so that a record cannot add a schema by a dot. */
static int read_table_format(struct pgsink_settings *settings, const char *format,
                             struct connect_error *error) {
    struct kstr database;
    int parts = 0;
    do {
        const char *begin = format;
        bool is_quoted = take_prefix(&format, "\"");
        while (*format && *format != (is_quoted ? '"' : '.')) {
            if (!take_prefix(&format, "${")) {
                format++;
                continue;
            }
            bool is_source = take_prefix(&format, "source.");
            struct kstr name = take_until(&format, "}");
            if (!take_prefix(&format, "}") || !(is_source || kstr_is(name, "topic")))
                return connect_fail(error, OE_INVALID, "Only ${topic} and ${source.FIELD} are replaced.");
        }

        database = settings->schema_format;
        settings->schema_format = settings->table_format;
        settings->table_format = (struct kstr){begin + is_quoted, (int32_t)(format - begin) - is_quoted};
        bool is_closed = !is_quoted || take_prefix(&format, "\"");

        if (!settings->table_format.len || !is_closed || ++parts > 3 || (*format && *format != '.'))
            return connect_fail(error, OE_INVALID, "The format must be TABLE or SCHEMA.TABLE.");
    } while (take_prefix(&format, "."));

    /* The first of three parts is the database. Debezium's class ignores it. */
    if (parts == 3 && settings->vendor == &pgsink_confluent && !kstr_is(database, settings->target.database))
        return connect_fail(error, OE_INVALID,
                            "The format names a different database than connection.url. Use SCHEMA.TABLE.");
    return 0;
}

static bool is_set(const struct connect_config *config, const char *key) {
    const char *text = connect_config_text(config, key);
    return text && text[0];
}

static int read_names(struct pgsink_settings *settings, const struct connect_config *config, const char *key,
                      struct pgsink_names *names, struct connect_error *error) {
    if (!is_set(config, key)) return 0;

    names->n = connect_config_list(config, key, &settings->arena, &names->at);
    return names->n < 0 ? connect_fail(error, OE_INVALID, "The list is too long.") : 0;
}

static int read_modes(struct pgsink_settings *settings, const struct connect_config *config, const char **key,
                      struct connect_error *error) {
    static const char *const origin_columns[ORIGIN_COLUMNS] = {"__connect_topic", "__connect_partition",
                                                               "__connect_offset"};
    const struct pgsink_vendor *vendor = settings->vendor;

    settings->mode = (enum pgsink_mode)connect_config_choice(config, "insert.mode");
    settings->key_mode = (enum pgsink_key_mode)connect_config_choice(config, vendor->key_mode);
    settings->origin_columns = origin_columns;
    settings->allows_rounding = connect_config_bool(config, "rounding.enabled");
    settings->children = (enum pgsink_children)connect_config_choice(config, "child.tables");
    settings->applies_deletes = connect_config_bool(config, "delete.enabled");
    settings->applies_truncates = connect_config_bool(config, "truncate.enabled");

    *key = vendor->key_mode;
    if (settings->mode != PGSINK_INSERT && settings->key_mode == PGSINK_KEY_NONE)
        return connect_fail(error, OE_INVALID, "insert.mode=%s finds rows by their key: say where that is.",
                            connect_config_text(config, "insert.mode"));

    *key = "delete.enabled";
    if (settings->applies_deletes && settings->key_mode != PGSINK_KEY_RECORD_KEY)
        return connect_fail(error, OE_INVALID, "Deleting needs %s=record_key.", vendor->key_mode);

    *key = vendor->key_fields;
    return read_names(settings, config, *key, &settings->key_fields, error);
}

/* ---- each class's own keys ---- */

static bool has_collection_format(const struct connect_config *config) {
    return connect_config_has(config, "collection.name.format") &&
           strcmp(connect_config_text(config, "collection.name.format"), "${topic}") != 0;
}

static int read_debezium_keys(struct pgsink_settings *settings, const struct connect_config *config,
                              const char **key, struct connect_error *error) {
    settings->creates_tables = settings->evolves_tables =
        connect_config_choice(config, "schema.evolution") == 1;
    settings->keeps_case = connect_config_bool(config, "quote.identifiers");
    settings->filters_key_fields = true;

    bool has_former_key = !has_collection_format(config) && is_set(config, "table.name.format");
    *key = has_former_key ? "table.name.format" : "collection.name.format";
    int rc = read_table_format(settings, connect_config_text(config, *key), error);
    if (rc) return rc;

    settings->excludes_listed_fields = is_set(config, "field.exclude.list");
    *key = settings->excludes_listed_fields ? "field.exclude.list" : "field.include.list";
    if (settings->excludes_listed_fields && is_set(config, "field.include.list"))
        return connect_fail(error, OE_INVALID, "Set either field.include.list or field.exclude.list.");
    return read_names(settings, config, *key, &settings->listed_fields, error);
}

static int read_zone(struct pgsink_encoding *encoding, const char *name, struct connect_error *error) {
    if (!strcmp(name, "UTC")) return 0;

    /* GMT+8 is east of Greenwich for Java, and west of it for POSIX. */
    bool is_offset = !strchr(name, '/') && strpbrk(name, "0123456789");
    if (!is_offset && !sql_zone_load(kstr_of(name), &encoding->zone)) return 0;
    return connect_fail(
        error, OE_INVALID,
        "Expected the name of a time zone that this machine's tzdata has, such as Asia/Shanghai.");
}

static int read_confluent_keys(struct pgsink_settings *settings, const struct connect_config *config,
                               const char **key, struct connect_error *error) {
    settings->creates_tables = connect_config_bool(config, "auto.create");
    settings->evolves_tables = connect_config_bool(config, "auto.evolve");
    settings->keeps_case = connect_config_choice(config, "quote.sql.identifiers") == 0;

    *key = "table.name.format";
    const char *format = connect_config_text(config, *key);
    int rc = read_table_format(settings, format, error);
    if (rc) return rc;
    if (strstr(format, "${source.")) return connect_fail(error, OE_INVALID, "Only ${topic} is replaced.");
    settings->splits_topic = !settings->schema_format.len && format[0] != '"';
    settings->keeps_dots = true;

    *key = "pk.fields";
    if (settings->key_mode == PGSINK_KEY_KAFKA && settings->key_fields.n) {
        if (settings->key_fields.n != ORIGIN_COLUMNS)
            return connect_fail(
                error, OE_INVALID,
                "With pk.mode=kafka, name three columns: for the topic, the partition and the offset.");
        settings->origin_columns = settings->key_fields.at;
    }

    *key = "db.timezone";
    rc = read_zone(&settings->encoding, connect_config_text(config, *key), error);
    if (rc) return rc;

    *key = "fields.whitelist";
    return read_names(settings, config, *key, &settings->listed_fields, error);
}

/* ---- plain JSON ---- */

static int read_encoding(struct pgsink_settings *settings, const struct connect_config *config,
                         struct connect_error *error) {
    struct pgsink_encoding *encoding = &settings->encoding;
    int decimals = connect_config_choice(config, "decimal.handling.mode");
    if (decimals >= 0) encoding->decimals = decimals == 0 ? PGSINK_DECIMALS_BASE64 : PGSINK_DECIMALS_TEXT;
    encoding->has_hex_bytes = connect_config_choice(config, "binary.handling.mode") == 3;
    encoding->has_times_in_ms = connect_config_choice(config, "time.precision.mode") == 1;

    struct kstr placeholder = kstr_of(connect_config_text(config, "unavailable.value.placeholder"));
    const struct postgres_placeholder *made = postgres_placeholder_make(placeholder, &settings->arena);
    if (!made) return connect_fail(error, OE_INVALID, "unavailable.value.placeholder is too long");
    encoding->placeholder = *made;
    return 0;
}

/* ---- the whole ---- */

/* `warnings` may be NULL. */
static int read_settings(struct pgsink_settings *settings, const struct connect_config *config,
                         struct connect_problems *warnings, const char **key, struct connect_error *error) {
    bool is_confluent = config->keys == pgsink_confluent_keys;
    *settings = (struct pgsink_settings){.vendor = is_confluent ? &pgsink_confluent : &pgsink_debezium,
                                         .target = {.application = "ottla sink"}};
    arena_init(&settings->arena, SETTINGS_BYTES_MAX);

    int rc = pgsink_url_read(settings, config, warnings, key, error);
    if (!rc) rc = read_modes(settings, config, key, error);
    if (rc) return rc;

    *key = "unavailable.value.placeholder";
    if (!is_set(config, *key) || !strncmp(connect_config_text(config, *key), "hex:", strlen("hex:")))
        return connect_fail(error, OE_INVALID, "The placeholder must be a text, and not begin with hex:.");
    rc = read_encoding(settings, config, error);
    if (rc) return rc;

    if (is_confluent) return read_confluent_keys(settings, config, key, error);
    return read_debezium_keys(settings, config, key, error);
}

int pgsink_settings_read(struct pgsink_settings *settings, const struct connect_config *config,
                         const char **key, struct connect_error *error) {
    return read_settings(settings, config, NULL, key, error);
}

void pgsink_settings_review(const struct connect_config *config, struct connect_problems *problems) {
    struct pgsink_settings settings;
    struct connect_error error;
    const char *key;
    if (read_settings(&settings, config, problems, &key, &error))
        connect_problem_add(problems, key, "%s", error.message);

    const struct pgsink_vendor *vendor = settings.vendor;
    bool is_debezium = vendor == &pgsink_debezium;
    bool needs_no_fields =
        settings.key_mode == PGSINK_KEY_NONE || (is_debezium && settings.key_mode == PGSINK_KEY_KAFKA);
    if (needs_no_fields && settings.key_fields.n)
        connect_warning_add(problems, vendor->key_fields, "%s has no effect with %s=%s.", vendor->key_fields,
                            vendor->key_mode, connect_config_text(config, vendor->key_mode));
    if (is_debezium && has_collection_format(config) && is_set(config, "table.name.format"))
        connect_warning_add(problems, "table.name.format",
                            "table.name.format has no effect, because collection.name.format is also set.");
    pgsink_settings_free(&settings);
}

void pgsink_settings_free(struct pgsink_settings *settings) { arena_free(&settings->arena); }
