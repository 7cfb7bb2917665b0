/* The keys are those of Debezium's sink. Four more have the names of its source's keys: they say how to read
 * plain JSON, which the original does not take.
 *
 * A JDBC URL can name classes to load and files to read. Of ours only the host, the port, the database and
 * sslmode count. No message repeats a value from it, because people put passwords there. */
#include "services/connect/connectors/postgres/sink/settings.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "base/base64.h"
#include "base/json/json.h"
#include "base/number.h"
#include "services/connect/connectors/postgres/placeholder.h"

#define URL_FORM "jdbc:postgresql://HOST[:PORT]/DATABASE[?sslmode=MODE]"
#define TUNING(name, type)                                                                                   \
    { name, type, CONNECT_IGNORED, NULL, "Accepted but ignored." }

enum { SETTINGS_BYTES_MAX = 16 << 20, DEFAULT_PORT = 5432 };

const struct connect_key pgsink_keys[] = {
    {"connection.url", CONNECT_KEY_STRING, CONNECT_REQUIRED | CONNECT_TARGET | CONNECT_HOST, NULL,
     "The database: " URL_FORM "."},
    {"connection.username", CONNECT_KEY_STRING, CONNECT_REQUIRED, NULL, "The user who writes."},
    {"connection.password", CONNECT_KEY_PASSWORD, CONNECT_IMPORTANT, NULL, "That user's password."},
    {"insert.mode", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "insert",
     "Whether a record adds a row, adds or changes the row with its key, or only changes that.",
     "insert,upsert,update"},
    {"primary.key.mode", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "none",
     "Where a row's key comes from. With kafka it is the record's topic, partition and offset.",
     "none,kafka,record_key,record_value,record_header"},
    {"primary.key.fields", CONNECT_KEY_LIST, CONNECT_IMPORTANT, NULL,
     "The fields that make the key; by default all. For a key without fields, the name of its column."},
    {"delete.enabled", CONNECT_KEY_BOOLEAN, CONNECT_IMPORTANT, "false",
     "Whether delete events and tombstones delete rows. It needs primary.key.mode=record_key."},
    {"truncate.enabled", CONNECT_KEY_BOOLEAN, 0, "false", "Whether truncate events empty the table."},
    {"schema.evolution", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "none",
     "With basic, missing tables are created and missing columns are added.", "none,basic"},
    {"collection.name.format", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "${topic}",
     "TABLE or SCHEMA.TABLE. ${topic} is the topic with _ for its dots, and ${source.FIELD} a field of a "
     "change event's source."},
    {"table.name.format", CONNECT_KEY_STRING, 0, NULL, "The former name of collection.name.format."},
    {"quote.identifiers", CONNECT_KEY_BOOLEAN, 0, "false",
     "Whether names of tables and columns keep their capital letters."},
    {"field.include.list", CONNECT_KEY_LIST, 0, NULL, "Only these fields are written: FIELD or TOPIC:FIELD."},
    {"field.exclude.list", CONNECT_KEY_LIST, 0, NULL, "These fields are not written: FIELD or TOPIC:FIELD."},

    {"decimal.handling.mode", CONNECT_KEY_STRING, 0, NULL,
     "Whether a string for a numeric column is base64 (precise) or digits. Only needed for one that can be "
     "both.",
     "precise,string,double"},
    {"binary.handling.mode", CONNECT_KEY_STRING, 0, "bytes",
     "Whether a string for a bytea column is base64 or hex.", "bytes,base64,base64-url-safe,hex"},
    {"time.precision.mode", CONNECT_KEY_STRING, 0, "adaptive",
     "A plain number for a time or timestamp column counts microseconds, or milliseconds if the column has "
     "up to three decimals. With connect it always counts milliseconds.",
     "adaptive,connect"},
    {"unavailable.value.placeholder", CONNECT_KEY_STRING, 0, "__debezium_unavailable_value",
     "What the source sends for a large value that has not changed. The column then keeps its value."},

    {"use.time.zone", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "UTC", "Times without a zone are in UTC."},
    {"database.time_zone", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "UTC",
     "The former name of use.time.zone."},
    {"collection.naming.strategy", CONNECT_KEY_CLASS, CONNECT_UNSUPPORTED,
     "io.debezium.sink.naming.DefaultCollectionNamingStrategy",
     "Rename tables with collection.name.format or the transformation RegexRouter."},
    {"column.naming.strategy", CONNECT_KEY_CLASS, CONNECT_UNSUPPORTED,
     "io.debezium.sink.naming.DefaultColumnNamingStrategy",
     "Rename columns with the transformation ReplaceField."},
    {"collection.table.format", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "${table}",
     "Use collection.name.format."},
    {"cloud.events.schema.name.pattern", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, ".*CloudEvents\\.Envelope$",
     "CloudEvents are not unwrapped."},
    {"dialect.postgres.postgis.schema", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "public",
     "PostGIS is not supported."},
    {"dialect.sqlserver.identity.insert", CONNECT_KEY_BOOLEAN, CONNECT_UNSUPPORTED, "false",
     "The database is always PostgreSQL."},

    TUNING("batch.size", CONNECT_KEY_INT),
    TUNING("use.reduction.buffer", CONNECT_KEY_BOOLEAN),
    TUNING("dialect.postgres.unnest.insert.enabled", CONNECT_KEY_BOOLEAN),
    TUNING("flush.max.retries", CONNECT_KEY_INT),
    TUNING("flush.retry.delay.ms", CONNECT_KEY_LONG),
    TUNING("connection.restart.on.errors", CONNECT_KEY_BOOLEAN),
    TUNING("connection.provider", CONNECT_KEY_STRING),
    TUNING("connection.pool.min_size", CONNECT_KEY_INT),
    TUNING("connection.pool.max_size", CONNECT_KEY_INT),
    TUNING("connection.pool.acquire_increment", CONNECT_KEY_INT),
    TUNING("connection.pool.timeout", CONNECT_KEY_LONG),
    TUNING("hibernate.dialect", CONNECT_KEY_STRING),
    {0},
};

/* ---- the URL ---- */

/* Takes the text before the first of the stops off *rest. */
static struct kstr take_until(const char **rest, const char *stops) {
    struct kstr part = {*rest, (int32_t)strcspn(*rest, stops)};
    *rest += part.len;
    return part;
}

static bool take_prefix(const char **rest, const char *prefix) {
    if (strncmp(*rest, prefix, strlen(prefix)) != 0) return false;
    *rest += strlen(prefix);
    return true;
}

/* NULL: an escape is broken, or stands for a NUL. */
static const char *decode_url_part(struct arena *arena, struct kstr part) {
    char *text = arena_strndup(arena, part.s, (size_t)part.len);
    if (!text) return NULL;

    char *to = text;
    for (const char *from = text; *from; from++, to++) {
        if (*from != '%') {
            *to = (char)(*from == '+' ? ' ' : *from);
            continue;
        }
        if (!isxdigit((unsigned char)from[1]) || !isxdigit((unsigned char)from[2])) return NULL;
        *to = (char)strtol((char[]){from[1], from[2], 0}, NULL, 16);
        if (!*to) return NULL;
        from += 2;
    }
    *to = 0;
    return text;
}

static bool is_in_list(struct kstr word, const char *list) {
    do {
        struct kstr item = take_until(&list, ",");
        if (item.len == word.len && !strncasecmp(item.s, word.s, (size_t)word.len)) return true;
    } while (take_prefix(&list, ","));
    return false;
}

static int read_url_parameters(struct pgsink_settings *settings, const char *rest,
                               struct connect_error *error) {
    /* They tune Java's driver, or make it do what we always do. */
    static const char harmless[] = "stringtype,reWriteBatchedInserts,prepareThreshold,tcpKeepAlive,"
                                   "connectTimeout,loginTimeout,socketTimeout,ApplicationName";

    while (take_prefix(&rest, "?") || take_prefix(&rest, "&")) {
        struct kstr name = take_until(&rest, "=&");
        take_prefix(&rest, "=");
        struct kstr value = take_until(&rest, "&");
        if (!name.len || is_in_list(name, harmless)) continue;

        if (!kstr_is(name, "sslmode"))
            return connect_fail(
                error, OE_INVALID,
                "The URL's parameter %.*s is not supported: only sslmode is. The login belongs "
                "into connection.username and connection.password, and a schema into "
                "collection.name.format.",
                name.len, name.s);
        if (!is_in_list(value, POSTGRES_SSL_MODES))
            return connect_fail(error, OE_INVALID, "sslmode must be one of " POSTGRES_SSL_MODES ".");
        settings->target.ssl_mode = decode_url_part(&settings->arena, value);
    }
    return 0;
}

static int read_url(struct pgsink_settings *settings, const char *rest, struct connect_error *error) {
    if (!rest || !take_prefix(&rest, "jdbc:postgresql://"))
        return connect_fail(error, OE_INVALID,
                            "The URL must be " URL_FORM ". Other databases need a Kafka Connect cluster.");

    bool is_ipv6 = take_prefix(&rest, "[");
    struct kstr host = take_until(&rest, is_ipv6 ? "]" : ":/?,@");
    bool is_valid = host.len > 0 && (!is_ipv6 || take_prefix(&rest, "]"));

    int64_t port = DEFAULT_PORT;
    if (take_prefix(&rest, ":") && number_parse(take_until(&rest, "/"), 1, UINT16_MAX, &port))
        is_valid = false;
    if (!take_prefix(&rest, "/")) is_valid = false;

    struct postgres_target *target = &settings->target;
    target->host = arena_strndup(&settings->arena, host.s, (size_t)host.len);
    target->port = (int)port;
    target->database = decode_url_part(&settings->arena, take_until(&rest, "?"));
    if (!is_valid || !target->host || !target->database)
        return connect_fail(error, OE_INVALID, "The URL must be " URL_FORM ", with one host.");

    if (!target->database[0]) target->database = target->user;
    return read_url_parameters(settings, rest, error);
}

/* ---- tables and fields ---- */

/* The format is split before anything is put into it, so that a record cannot add a schema by a dot. */
static int read_table_format(struct pgsink_settings *settings, const char *format,
                             struct connect_error *error) {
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

        settings->schema_format = settings->table_format;
        settings->table_format = (struct kstr){begin + is_quoted, (int32_t)(format - begin) - is_quoted};
        bool is_closed = !is_quoted || take_prefix(&format, "\"");

        /* The first of three parts is the database, which the URL has chosen already. */
        if (!settings->table_format.len || !is_closed || ++parts > 3 || (*format && *format != '.'))
            return connect_fail(error, OE_INVALID, "The format must be TABLE or SCHEMA.TABLE.");
    } while (take_prefix(&format, "."));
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
    settings->mode = (enum pgsink_mode)connect_config_choice(config, "insert.mode");
    settings->key_mode = (enum pgsink_key_mode)connect_config_choice(config, "primary.key.mode");
    settings->applies_deletes = connect_config_bool(config, "delete.enabled");
    settings->applies_truncates = connect_config_bool(config, "truncate.enabled");
    settings->evolves_tables = connect_config_choice(config, "schema.evolution") == 1;
    settings->keeps_case = connect_config_bool(config, "quote.identifiers");

    *key = "primary.key.mode";
    if (settings->mode != PGSINK_INSERT && settings->key_mode == PGSINK_KEY_NONE)
        return connect_fail(error, OE_INVALID, "insert.mode=%s finds rows by their key: say where that is.",
                            connect_config_text(config, "insert.mode"));

    *key = "delete.enabled";
    if (settings->applies_deletes && settings->key_mode != PGSINK_KEY_RECORD_KEY)
        return connect_fail(error, OE_INVALID, "Deleting needs primary.key.mode=record_key.");

    *key = "primary.key.fields";
    int rc = read_names(settings, config, *key, &settings->key_fields, error);
    if (rc) return rc;

    settings->excludes_listed_fields = is_set(config, "field.exclude.list");
    *key = settings->excludes_listed_fields ? "field.exclude.list" : "field.include.list";
    if (settings->excludes_listed_fields && is_set(config, "field.include.list"))
        return connect_fail(error, OE_INVALID, "Set either field.include.list or field.exclude.list.");
    return read_names(settings, config, *key, &settings->listed_fields, error);
}

/* ---- plain JSON ---- */

/* Moves the text into the arena. Null: there is no room. */
static struct kstr keep_text(struct arena *arena, struct strbuf *text) {
    struct kstr kept = KSTR_NULL;
    if (strbuf_ok(text)) kept = kstr_of(arena_strndup(arena, strbuf_str(text), text->len));
    strbuf_reset(text);
    return kept;
}

static void read_encoding(struct pgsink_settings *settings, const struct connect_config *config) {
    struct pgsink_encoding *encoding = &settings->encoding;
    int decimals = connect_config_choice(config, "decimal.handling.mode");
    if (decimals >= 0) encoding->decimals = decimals == 0 ? PGSINK_DECIMALS_BASE64 : PGSINK_DECIMALS_TEXT;
    encoding->has_hex_bytes = connect_config_choice(config, "binary.handling.mode") == 3;
    encoding->has_times_in_ms = connect_config_choice(config, "time.precision.mode") == 1;

    struct kstr placeholder = kstr_of(connect_config_text(config, "unavailable.value.placeholder"));
    struct strbuf text;
    strbuf_init(&text, SETTINGS_BYTES_MAX);
    encoding->placeholder = placeholder;
    encoding->placeholder_uuid = postgres_placeholder_uuid(placeholder, &settings->arena);

    base64_add(&text, placeholder.s, (size_t)placeholder.len);
    encoding->placeholder_base64 = keep_text(&settings->arena, &text);

    for (int32_t i = 0; i < placeholder.len; i++) strbuf_addf(&text, "%02x", (uint8_t)placeholder.s[i]);
    encoding->placeholder_hex = keep_text(&settings->arena, &text);

    strbuf_adds(&text, "{");
    json_quote(&text, placeholder.s, (size_t)placeholder.len, ESCAPES_JACKSON);
    strbuf_adds(&text, ":");
    json_quote(&text, placeholder.s, (size_t)placeholder.len, ESCAPES_JACKSON);
    strbuf_adds(&text, "}");
    encoding->placeholder_hstore = keep_text(&settings->arena, &text);
    strbuf_free(&text);
}

int pgsink_settings_read(struct pgsink_settings *settings, const struct connect_config *config,
                         const char **key, struct connect_error *error) {
    *settings = (struct pgsink_settings){.target = {.application = "ottla sink"}};
    arena_init(&settings->arena, SETTINGS_BYTES_MAX);
    settings->target.user = connect_config_text(config, "connection.username");
    settings->target.password = connect_config_text(config, "connection.password");

    *key = "connection.url";
    int rc = read_url(settings, connect_config_text(config, *key), error);
    if (rc) return rc;

    *key = "collection.name.format";
    bool is_default = !strcmp(connect_config_text(config, *key), "${topic}");
    if (is_default && is_set(config, "table.name.format")) *key = "table.name.format";
    rc = read_table_format(settings, connect_config_text(config, *key), error);
    if (rc) return rc;

    *key = "unavailable.value.placeholder";
    if (!is_set(config, *key) || !strncmp(connect_config_text(config, *key), "hex:", strlen("hex:")))
        return connect_fail(error, OE_INVALID, "The placeholder must be a text, and not begin with hex:.");
    read_encoding(settings, config);

    return read_modes(settings, config, key, error);
}

void pgsink_settings_free(struct pgsink_settings *settings) { arena_free(&settings->arena); }
