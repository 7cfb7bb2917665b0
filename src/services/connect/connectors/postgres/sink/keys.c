/* The keys of Debezium's and of Confluent's JDBC sink, each with its own defaults and older versions' keys.
 * People often mix the two up, so each table also says what the other's keys are called in it. */
#include "services/connect/connectors/postgres/sink/settings.h"

#define TUNING(name, type)                                                                                   \
    { name, type, CONNECT_IGNORED, NULL, "It only tunes the Java implementation." }
#define CONFLUENT_KEY(name, ours)                                                                            \
    CONNECT_UNUSED(name, "It belongs to Confluent's JDBC sink. This class has " ours ".")
#define DEBEZIUM_KEY(name, ours)                                                                             \
    CONNECT_UNUSED(name, "It belongs to Debezium's JDBC sink. This class has " ours ".")
#define DRIVER_KEY(name, type)                                                                               \
    { "connection." name, type, CONNECT_TARGET, NULL, "The same as the URL's parameter " name "." }
#define ROUNDING_KEY                                                                                         \
    {                                                                                                        \
        "rounding.enabled", CONNECT_KEY_BOOLEAN, 0, "false",                                                 \
            "Whether a number or a time may be rounded to fit its column. Otherwise its record is refused."  \
    }
#define CHILDREN_KEY                                                                                         \
    {                                                                                                        \
        "child.tables", CONNECT_KEY_STRING, 0, "auto",                                                       \
            "Whether updates, deletes and truncates also reach the tables that inherit from a table. With "  \
            "auto they do not, and the task stops if a trigger or a rule may have moved the row there.",     \
            "auto,include,exclude"                                                                           \
    }

/* Named after the source's keys, these say how to read plain JSON, which neither original takes. */
/* clang-format off */
#define ENCODING_KEYS \
    {"decimal.handling.mode", CONNECT_KEY_STRING, 0, NULL, \
     "Whether a string for a numeric column is base64 (precise) or digits. Only needed for one that can be " \
     "both.", \
     "precise,string,double"}, \
    {"binary.handling.mode", CONNECT_KEY_STRING, 0, "bytes", \
     "Whether a string for a bytea column is base64 or hex.", "bytes,base64,base64-url-safe,hex"}, \
    {"time.precision.mode", CONNECT_KEY_STRING, 0, "adaptive", \
     "A plain number for a time or timestamp column counts microseconds, or milliseconds if the column has " \
     "up to three decimals. With connect it always counts milliseconds.", \
     "adaptive,connect"}, \
    {"unavailable.value.placeholder", CONNECT_KEY_STRING, 0, "__debezium_unavailable_value", \
     "What the source sends for a large value that has not changed. The column then keeps its value."}
/* clang-format on */

/* ---- Debezium ---- */

const struct connect_key pgsink_debezium_keys[] = {
    {"connection.url", CONNECT_KEY_STRING, CONNECT_REQUIRED | CONNECT_TARGET | CONNECT_HOST, NULL,
     "The database: " PGSINK_URL_FORM "."},
    {"connection.username", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL,
     "The user who writes, unless the URL names one."},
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

    ROUNDING_KEY,
    CHILDREN_KEY,
    ENCODING_KEYS,

    {"use.time.zone", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "UTC", "Times without a zone are in UTC."},
    {"database.time_zone", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "UTC",
     "The former name of use.time.zone."},
    {"collection.naming.strategy", CONNECT_KEY_CLASS, CONNECT_UNSUPPORTED,
     "io.debezium.sink.naming.DefaultCollectionNamingStrategy",
     "Rename tables with collection.name.format or the transformation RegexRouter."},
    CONNECT_LACKING("table.naming.strategy", "io.debezium.connector.jdbc.naming.DefaultTableNamingStrategy",
                    "Rename tables with collection.name.format or the transformation RegexRouter."),
    {"column.naming.strategy", CONNECT_KEY_CLASS, CONNECT_IGNORED, NULL,
     "Columns are named after their fields. Rename those with the transformation ReplaceField.",
     "io.debezium.sink.naming.DefaultColumnNamingStrategy,"
     "io.debezium.connector.jdbc.naming.DefaultColumnNamingStrategy"},
    {"collection.table.format", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "${table}",
     "Use collection.name.format."},
    {"cloud.events.schema.name.pattern", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, ".*CloudEvents\\.Envelope$",
     "CloudEvents are not unwrapped."},
    {"dialect.postgres.postgis.schema", CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, "public",
     "PostGIS is not supported."},
    {"dialect.sqlserver.identity.insert", CONNECT_KEY_BOOLEAN, CONNECT_UNSUPPORTED, "false",
     "The database is always PostgreSQL."},
    CONNECT_LACKING_PREFIX("hibernate.connection.", "Use the parameters of connection.url."),
    CONNECT_LACKING("hibernate.jdbc.time_zone", "UTC", "Times without a zone are in UTC."),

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
    CONNECT_TUNING("enable.sces"),
    CONNECT_TUNING("keyed.message.batch.mode"),
    CONNECT_TUNING_PREFIX("hibernate."),
    CONNECT_UNUSED_PREFIX("openlineage.", "ottla does not report to OpenLineage."),

    CONFLUENT_KEY("auto.create", "schema.evolution"),
    CONFLUENT_KEY("auto.evolve", "schema.evolution"),
    CONFLUENT_KEY("connection.user", "connection.username"),
    CONFLUENT_KEY("fields.whitelist", "field.include.list"),
    CONFLUENT_KEY("pk.fields", "primary.key.fields"),
    CONFLUENT_KEY("pk.mode", "primary.key.mode"),
    CONFLUENT_KEY("quote.sql.identifiers", "quote.identifiers"),
    {0},
};

const struct pgsink_vendor pgsink_debezium = {
    .user = "connection.username",
    .key_mode = "primary.key.mode",
    .key_fields = "primary.key.fields",
    .to_create = "schema.evolution=basic",
    .to_add_column = " Add it, list it in field.exclude.list, or set schema.evolution=basic.",
};

/* ---- Confluent ---- */

const struct connect_key pgsink_confluent_keys[] = {
    {"connection.url", CONNECT_KEY_STRING, CONNECT_REQUIRED | CONNECT_TARGET | CONNECT_HOST, NULL,
     "The database: " PGSINK_URL_FORM "."},
    {"connection.user", CONNECT_KEY_STRING, CONNECT_IMPORTANT, NULL,
     "The user who writes, unless the URL names one."},
    {"connection.password", CONNECT_KEY_PASSWORD, CONNECT_IMPORTANT, NULL, "That user's password."},
    {"insert.mode", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "insert",
     "Whether records are written as inserts, upserts or updates.", "insert,upsert,update"},
    {"pk.mode", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "none",
     "Where a row's key comes from. With kafka it is the record's topic, partition and offset.",
     "none,kafka,record_key,record_value"},
    {"pk.fields", CONNECT_KEY_LIST, CONNECT_IMPORTANT, NULL,
     "The key's fields; by default all. For a key without fields, or with pk.mode=kafka, its columns."},
    {"delete.enabled", CONNECT_KEY_BOOLEAN, CONNECT_IMPORTANT, "false",
     "Whether tombstones delete rows. It needs pk.mode=record_key."},
    {"truncate.enabled", CONNECT_KEY_BOOLEAN, 0, "false",
     "Whether Debezium's truncate events empty the table."},
    {"auto.create", CONNECT_KEY_BOOLEAN, CONNECT_IMPORTANT, "false", "Whether missing tables are created."},
    {"auto.evolve", CONNECT_KEY_BOOLEAN, CONNECT_IMPORTANT, "false", "Whether missing columns are added."},
    {"table.name.format", CONNECT_KEY_STRING, CONNECT_IMPORTANT, "${topic}",
     "TABLE or SCHEMA.TABLE. A dot in ${topic} also separates a schema from a table."},
    {"fields.whitelist", CONNECT_KEY_LIST, 0, NULL,
     "Only these fields of the value are written, besides the key."},
    {"quote.sql.identifiers", CONNECT_KEY_STRING, 0, "always",
     "With never, the names of tables and columns are folded to lower case.", "always,never"},
    {"db.timezone", CONNECT_KEY_STRING, 0, "UTC",
     "A column of the type timestamp gets Connect's Timestamp as the local time of this zone."},
    ROUNDING_KEY,
    CHILDREN_KEY,
    ENCODING_KEYS,

    {"connection.currentSchema", CONNECT_KEY_STRING, 0, NULL,
     "The same as the URL's parameter currentSchema."},
    DRIVER_KEY("ssl", CONNECT_KEY_BOOLEAN),
    DRIVER_KEY("sslmode", CONNECT_KEY_STRING),
    DRIVER_KEY("sslfactory", CONNECT_KEY_STRING),
    DRIVER_KEY("sslrootcert", CONNECT_KEY_STRING),
    DRIVER_KEY("sslcert", CONNECT_KEY_STRING),
    DRIVER_KEY("sslkey", CONNECT_KEY_PASSWORD),
    DRIVER_KEY("sslpassword", CONNECT_KEY_PASSWORD),

    CONNECT_LACKING("connection.channelBinding", "prefer", "Use connection.sslmode=verify-full."),
    CONNECT_LACKING("connection.requireAuth", NULL, "Use connection.sslmode=verify-full."),
    CONNECT_LACKING("connection.readOnly", "false", "A sink must write."),
    CONNECT_LACKING("connection.options", NULL, "Use ALTER ROLE ... SET, or currentSchema in the URL."),
    CONNECT_LACKING("date.calendar.system", "PROLEPTIC_GREGORIAN",
                    "Dates before 1582 are Gregorian, as in PostgreSQL."),
    CONNECT_LACKING_PREFIX("jdbc.credentials.provider.", "Use a config provider for the password."),
    CONNECT_LACKING("replace.null.with.default", "false", "The converter's key of this name decides."),
    CONNECT_LACKING("string.output.value.column.name", NULL, "Use the transformation HoistField."),
    CONNECT_LACKING("timestamp.fields.list", NULL, "Use the transformation TimestampConverter."),

    {"dialect.name", CONNECT_KEY_STRING, 0, "", "The database is always PostgreSQL.",
     "PostgreSqlDatabaseDialect,PostgreSql,io.confluent.connect.jdbc.dialect.PostgreSqlDatabaseDialect"},
    CONNECT_UNUSED("date.timezone", "A date is never shifted by a time zone."),
    CONNECT_UNUSED("mssql.use.merge.holdlock", "The database is always PostgreSQL."),
    CONNECT_UNUSED("table.types", "Tables, partitioned tables and views can always be written."),
    CONNECT_UNUSED("timestamp.precision.mode", "It belongs to timestamp.fields.list."),
    CONNECT_UNUSED("trim.sensitive.log", "Messages never include PostgreSQL's DETAIL, which shows the row."),
    CONNECT_UNUSED("max.retries", "Tasks retry indefinitely while the database is unreachable."),
    CONNECT_UNUSED("connection.attempts", "Tasks retry indefinitely while the database is unreachable."),
    TUNING("batch.size", CONNECT_KEY_INT),
    TUNING("connection.backoff.ms", CONNECT_KEY_LONG),
    TUNING("retry.backoff.ms", CONNECT_KEY_INT),

    DEBEZIUM_KEY("collection.name.format", "table.name.format"),
    DEBEZIUM_KEY("connection.username", "connection.user"),
    DEBEZIUM_KEY("field.exclude.list", "fields.whitelist"),
    DEBEZIUM_KEY("field.include.list", "fields.whitelist"),
    DEBEZIUM_KEY("primary.key.fields", "pk.fields"),
    DEBEZIUM_KEY("primary.key.mode", "pk.mode"),
    DEBEZIUM_KEY("quote.identifiers", "quote.sql.identifiers"),
    DEBEZIUM_KEY("schema.evolution", "auto.create and auto.evolve"),
    {0},
};

const struct pgsink_vendor pgsink_confluent = {
    .user = "connection.user",
    .key_mode = "pk.mode",
    .key_fields = "pk.fields",
    .to_create = "auto.create=true",
    .to_add_column = " Add it, list the other fields in fields.whitelist, or set auto.evolve=true.",
};
