#include "services/connect/connectors/iceberg/settings.h"

#include <ctype.h>
#include <strings.h>

#include "base/mem.h"
#include "base/number.h"
#include "services/connect/connectors/iceberg/catalog/rest.h"
#include "services/connect/connectors/parquet/process.h"
#include "services/connect/connectors/postgres/placeholder.h"

enum { NAMESPACE_MAX = 128, MAINTENANCE_MS = 600000 };
enum { PATH_FLAGS = CONNECT_TARGET | CONNECT_VERBATIM }; /* the store's keys are used wherever it leads */

#define ONE_TABLE "Each topic has one table, which is named after it, in iceberg.namespace."
#define BY_KEY "With iceberg.tables.upsert-mode-enabled, the record's key identifies a row."

/* clang-format off */
const struct connect_key iceberg_sink_keys[] = {
    OBJECT_STORE_KEYS(CONNECT_VERBATIM), /* the catalog shows a table's path, so no secret may be in it */
    {"topics.dir", CONNECT_KEY_STRING, 0, "",
     "The folder or prefix beneath which the namespace's folder is."},
    {"iceberg.namespace", CONNECT_KEY_STRING, CONNECT_VERBATIM, "kafka",
     "The namespace of the tables: letters, digits and underscores."},
    {"iceberg.control.commit.interval-ms", CONNECT_KEY_LONG, CONNECT_IMPORTANT, "60000",
     "A record is committed to its table after at most this long. A full buffer commits sooner.",
     NULL, 100, INT32_MAX},
    {"path.period", CONNECT_KEY_STRING, 0, "day",
     "A new table is partitioned by the day or hour of _kafka_timestamp, in UTC.", "none,day,hour"},
    {"iceberg.tables.upsert-mode-enabled", CONNECT_KEY_BOOLEAN, CONNECT_IMPORTANT, "false",
     "A table has one row for each key, and a tombstone deletes it. Such a table is not partitioned."},
    {"unavailable.value.placeholder", CONNECT_KEY_STRING, 0, POSTGRES_USUAL_PLACEHOLDER,
     "What Debezium sends for an unchanged large value. ottla's own source tells the sink by itself."},
    {"iceberg.time-of-day", CONNECT_KEY_STRING, 0, "string",
     "The type of a new column for a time of day. Spark cannot open a table with a time.", "string,time"},
    {"iceberg.column-names", CONNECT_KEY_STRING, 0, "keep",
     "With lower, new columns are named in lower case. Athena needs that for S3 Tables.", "keep,lower"},
    {ICEBERG_PROPERTIES_PREFIX, CONNECT_KEY_STRING, CONNECT_PREFIX | CONNECT_VERBATIM, NULL,
     "The properties of new tables, such as history.expire.max-snapshot-age-ms."},
    {ICEBERG_PROPERTIES_PREFIX "write.data.path", CONNECT_KEY_STRING, PATH_FLAGS, NULL,
     "The URL of the folder for new tables' data files, in place of one in each table's location."},
    {ICEBERG_PROPERTIES_PREFIX "write.metadata.path", CONNECT_KEY_STRING, PATH_FLAGS, NULL,
     "The same for their manifests."},
    {"iceberg.maintenance.interval-ms", CONNECT_KEY_LONG, 0, NULL,
     "How often small files are merged and old snapshots expire; 0 is never. The default is 600000, and 0 "
     "for a table in an outside catalog that lacks the property " ICEBERG_MAINTENANCE_PROPERTY ".",
     NULL, 0, INT32_MAX},
    {"iceberg.on-new-topic", CONNECT_KEY_STRING, 0, "fail",
     "If a topic has been replaced: restart appends the topic from its start, and continue keeps the "
     "offsets, as after a restore or a fail-over.", "fail,restart,continue"},
    OBJECT_MEMORY_KEYS,
    ICEBERG_REST_KEYS,

    CONNECT_UNUSED_PREFIX("iceberg.control.", "One task owns a whole topic, so there is no control topic."),
    CONNECT_UNUSED_PREFIX("iceberg.kafka.", "One task owns a whole topic, so there is no control topic."),
    CONNECT_LACKING("iceberg.tables", NULL, ONE_TABLE),
    CONNECT_LACKING("iceberg.tables.dynamic-enabled", "false", ONE_TABLE),
    CONNECT_LACKING("iceberg.tables.route-field", NULL, ONE_TABLE),
    CONNECT_LACKING_PREFIX("iceberg.table.", "Use a connector of its own for a table with other settings."),
    CONNECT_LACKING("iceberg.tables.default-commit-branch", "main", "Rows are committed to the branch main."),
    CONNECT_LACKING("iceberg.tables.default-id-columns", NULL, BY_KEY),
    CONNECT_LACKING("iceberg.tables.cdc-field", NULL, BY_KEY),
    CONNECT_LACKING("iceberg.tables.default-partition-by", NULL, "Use path.period."),
    CONNECT_LACKING("iceberg.tables.auto-create-enabled", "true", "A missing table is always created."),
    CONNECT_LACKING("iceberg.tables.evolve-schema-enabled", "true", "Columns always follow the records."),
    CONNECT_LACKING("iceberg.tables.schema-force-optional", "true", "Columns are always optional."),
    CONNECT_LACKING("iceberg.tables.schema-case-insensitive", "false", "Use iceberg.column-names=lower."),
    CONNECT_LACKING_PREFIX("iceberg.tables.write-props.", "Use " ICEBERG_PROPERTIES_PREFIX "*."),
    {0},
};
/* clang-format on */

void iceberg_settings_read(struct iceberg_settings *settings, const struct connect_config *config) {
    const char *uri = connect_config_text(config, "iceberg.catalog.uri");
    *settings = (struct iceberg_settings){
        .config = config,
        .namespace = connect_config_text(config, "iceberg.namespace"),
        .catalog_uri = uri && *uri ? uri : NULL,
        .period = (enum object_period)connect_config_choice(config, "path.period"),
        .upserts = connect_config_bool(config, "iceberg.tables.upsert-mode-enabled"),
        .has_time_columns = connect_config_choice(config, "iceberg.time-of-day") == 1,
        .lowers_names = connect_config_choice(config, "iceberg.column-names") == 1,
        .commit_ms = connect_config_number(config, "iceberg.control.commit.interval-ms"),
        .has_commit_interval = connect_config_has(config, "iceberg.control.commit.interval-ms"),
        .maintenance_ms = connect_config_number(config, "iceberg.maintenance.interval-ms"),
        .on_new_topic = (enum iceberg_new_topic)connect_config_choice(config, "iceberg.on-new-topic")};
    object_sink_read_store(&settings->objects, config);

    if (settings->upserts) settings->period = PERIOD_NONE;
    bool has_interval = connect_config_has(config, "iceberg.maintenance.interval-ms");
    if (!has_interval) settings->maintenance_ms = MAINTENANCE_MS;
    settings->maintains_only_own = settings->catalog_uri && !has_interval;
}

char *iceberg_table_name(const char *topic) {
    char *name = xstrdup(topic);
    for (char *c = name; *c; c++) *c = isalnum((unsigned char)*c) ? (char)tolower((unsigned char)*c) : '_';
    return name;
}

const char *iceberg_codec_name(const char *value) {
    static const char *const names[] = {"snappy", "zstd", "gzip", "uncompressed"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!strcasecmp(value, names[i])) return names[i];
    return NULL;
}

/* ---- validation ---- */

/* NULL: the sink can honour it, or only other engines read it. */
static const char *find_property_problem(const char *name, const char *value) {
    int64_t number;
    bool is_count =
        connect_name_after(name, "history.expire.") || !strcmp(name, "write.target-file-size-bytes");
    if (is_count && number_parse(kstr_of(value), 0, INT64_MAX, &number))
        return "Expected a whole number, 0 or more.";

    if (!*name) return "Add the name of a table property to this key.";
    if (!strcmp(name, ICEBERG_MAINTENANCE_PROPERTY))
        return strcmp(value, "true") != 0 && strcmp(value, "false") != 0 ? "Expected true or false." : NULL;
    if (connect_name_after(name, "ottla.")) return "The sink sets this property itself: leave it out.";
    if (!strcmp(name, "format-version") && strcmp(value, "2") != 0) return "Only format 2 is written.";
    if (!strcmp(name, "write.format.default") && strcasecmp(value, "parquet") != 0)
        return "Only Parquet is written.";
    if (!strcmp(name, "write.parquet.compression-codec") && !iceberg_codec_name(value))
        return "Expected snappy, zstd, gzip or uncompressed.";
    bool is_path = !strcmp(name, "write.data.path") || !strcmp(name, "write.metadata.path");
    if (is_path && ((*value != '/' && !strstr(value, ":/")) || strpbrk(value, "#?")))
        return "Give a folder's whole URL, without # and ?, such as s3://bucket/data.";
    return NULL;
}

static bool is_valid_namespace(const char *name) {
    for (const char *c = name; *c; c++)
        if (!isalnum((unsigned char)*c) && *c != '_') return false;
    return *name && strlen(name) <= NAMESPACE_MAX;
}

void iceberg_settings_review(const struct connect_config *config, struct connect_problems *problems) {
    struct iceberg_settings settings;
    iceberg_settings_read(&settings, config);

    if (!is_valid_namespace(settings.namespace))
        connect_problem_add(problems, "iceberg.namespace", "Give 1 to %d letters, digits and underscores.",
                            NAMESPACE_MAX);
    if (settings.upserts && connect_config_has(config, "path.period") &&
        connect_config_choice(config, "path.period") != PERIOD_NONE)
        connect_warning_add(problems, "path.period", "Ignored: a table with upserts is not partitioned.");

    struct kstr service = kstr_of(connect_config_text(config, "iceberg.catalog.rest.signing-name"));
    if ((kstr_is(service, "s3tables") || kstr_is(service, "glue")) &&
        !connect_config_has(config, "iceberg.column-names"))
        connect_warning_add(
            problems, "iceberg.column-names",
            "One capital letter in a column's name can hide its table from Athena. Choose lower, or keep.");

    const char *placeholder = connect_config_text(config, "unavailable.value.placeholder");
    if (!*placeholder || connect_name_after(placeholder, "hex:"))
        connect_problem_add(problems, "unavailable.value.placeholder",
                            "Give a text that does not begin with hex:.");

    for (int i = 0; i < config->settings_n; i++) {
        const struct connect_setting *setting = &config->settings[i];
        const char *property = connect_name_after(setting->name, ICEBERG_PROPERTIES_PREFIX);
        const char *problem = property ? find_property_problem(property, setting->value) : NULL;

        bool is_path = !strcmp(setting->name, "directory") || !strcmp(setting->name, "topics.dir");
        if (is_path && strpbrk(setting->value, "#?"))
            problem = "Choose a path without # and ?, because Iceberg's readers take it for a URL.";
        if (problem) connect_problem_add(problems, setting->name, "%s", problem);
    }
}

void iceberg_settings_validate(const struct connect_config *config, const struct connect_guards *guards,
                               struct connect_problems *problems) {
    struct iceberg_settings settings;
    struct connect_error error;
    iceberg_settings_read(&settings, config);

    object_sink_validate_store(&settings.objects, config, guards, problems);
    iceberg_rest_catalog_validate(config, guards, problems);
    if (parquet_process_check(&error)) connect_problem_add(problems, "connector.class", "%s", error.message);
}
