/* The keys of the sink for PostgreSQL, and what they say. */
#ifndef OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_SETTINGS_H
#define OTTLA_SERVICES_CONNECT_CONNECTORS_POSTGRES_SINK_SETTINGS_H

#include "services/connect/config/key.h"
#include "services/connect/connectors/postgres/connection.h"

/* These follow the order of their keys' choices. */
enum pgsink_mode { PGSINK_INSERT, PGSINK_UPSERT, PGSINK_UPDATE };
enum pgsink_key_mode {
    PGSINK_KEY_NONE,
    PGSINK_KEY_KAFKA,
    PGSINK_KEY_RECORD_KEY,
    PGSINK_KEY_RECORD_VALUE,
    PGSINK_KEY_RECORD_HEADER,
};

/* How the source has encoded values, where no schema says so. */
struct pgsink_encoding {
    enum pgsink_decimals { PGSINK_DECIMALS_UNKNOWN, PGSINK_DECIMALS_BASE64, PGSINK_DECIMALS_TEXT } decimals;
    bool has_hex_bytes;
    bool has_times_in_ms;
    /* What stands for a large value that has not changed. */
    struct kstr placeholder, placeholder_base64, placeholder_hex, placeholder_hstore, placeholder_uuid;
};

struct pgsink_names {
    const char **at;
    int n;
};

struct pgsink_settings {
    struct arena arena; /* owns what is not borrowed from the configuration */
    struct postgres_target target;

    enum pgsink_mode mode;
    enum pgsink_key_mode key_mode;
    struct pgsink_names key_fields;
    bool applies_deletes, applies_truncates, evolves_tables;

    bool keeps_case;
    struct kstr schema_format, table_format; /* the first may be empty */
    struct pgsink_names listed_fields;       /* FIELD or TOPIC:FIELD */
    bool excludes_listed_fields;

    struct pgsink_encoding encoding;
};

extern const struct connect_key pgsink_keys[];

/* 0, or OE_INVALID, and *key is the one that is wrong. Free the settings in either case. */
int pgsink_settings_read(struct pgsink_settings *settings, const struct connect_config *config,
                         const char **key, struct connect_error *error);
void pgsink_settings_free(struct pgsink_settings *settings);

#endif
