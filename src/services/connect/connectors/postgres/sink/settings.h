/* The keys of the two classes that write to PostgreSQL (keys.c), and what they say (settings.c). Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_SETTINGS_H

#include "services/connect/config/key.h"
#include "services/connect/connectors/postgres/connection.h"
#include "services/connect/connectors/postgres/placeholder.h"

#define PGSINK_URL_FORM "jdbc:postgresql://HOST[:PORT]/DATABASE[?NAME=VALUE&...]"

struct sql_zone;

/* These follow the order of their keys' choices. */
enum pgsink_mode { PGSINK_INSERT, PGSINK_UPSERT, PGSINK_UPDATE };
enum pgsink_key_mode {
    PGSINK_KEY_NONE,
    PGSINK_KEY_KAFKA,
    PGSINK_KEY_RECORD_KEY,
    PGSINK_KEY_RECORD_VALUE,
    PGSINK_KEY_RECORD_HEADER,
};

/* Whether the rows of the tables that inherit from a table are that table's own. */
enum pgsink_children { PGSINK_CHILDREN_AUTO, PGSINK_CHILDREN_INCLUDE, PGSINK_CHILDREN_EXCLUDE };

/* How the source has encoded values, where no schema says so. */
struct pgsink_encoding {
    enum pgsink_decimals { PGSINK_DECIMALS_UNKNOWN, PGSINK_DECIMALS_BASE64, PGSINK_DECIMALS_TEXT } decimals;
    bool has_hex_bytes;
    bool has_times_in_ms;
    const struct sql_zone *zone; /* time zone of the columns of the type timestamp; NULL: UTC */
    struct postgres_placeholder placeholder;
};

struct pgsink_names {
    const char **at;
    int n;
};

/* The words in which the two classes differ. */
struct pgsink_vendor {
    const char *user, *key_mode, *key_fields; /* names of keys */
    const char *to_create, *to_add_column;    /* advice for a missing table, and for a missing column */
};

struct pgsink_settings {
    struct arena arena; /* owns what is not borrowed from the configuration */
    const struct pgsink_vendor *vendor;
    struct postgres_target target;
    const char *search_path; /* NULL: the role's own */

    enum pgsink_mode mode;
    enum pgsink_key_mode key_mode;
    struct pgsink_names key_fields;
    const char *const *origin_columns; /* three names, for PGSINK_KEY_KAFKA */
    bool applies_deletes, applies_truncates, creates_tables, evolves_tables;
    bool allows_rounding;
    enum pgsink_children children;
    bool follows_hints, follows_key_hints; /* see hints.h; set by the task */

    bool keeps_case;
    bool keeps_dots;   /* in ${topic}; otherwise they become underscores */
    bool splits_topic; /* and those dots separate the database, the schema and the table */
    struct kstr schema_format, table_format; /* the first may be empty */
    struct pgsink_names listed_fields;       /* FIELD or TOPIC:FIELD */
    bool excludes_listed_fields, filters_key_fields;

    struct pgsink_encoding encoding;
};

extern const struct connect_key pgsink_debezium_keys[], pgsink_confluent_keys[];
extern const struct pgsink_vendor pgsink_debezium, pgsink_confluent;

/* 0, or OE_INVALID, and *key is the one that is wrong. Free the settings in either case. */
int pgsink_settings_read(struct pgsink_settings *settings, const struct connect_config *config,
                         const char **key, struct connect_error *error);
/* The plug-ins' `review`. */
void pgsink_settings_review(const struct connect_config *config, struct connect_problems *problems);
void pgsink_settings_free(struct pgsink_settings *settings);

#endif
