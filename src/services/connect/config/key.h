/* The keys of a plug-in's configuration, as Kafka Connect's API describes them, and their values. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_CONFIG_KEY_H
#define OTTLA_SERVICES_CONNECT_CONFIG_KEY_H

#include "base/arena.h"
#include "base/kstr.h"

enum connect_key_type {
    CONNECT_KEY_STRING,
    CONNECT_KEY_PASSWORD, /* never shown */
    CONNECT_KEY_BOOLEAN,
    CONNECT_KEY_INT,
    CONNECT_KEY_LONG,
    CONNECT_KEY_LIST, /* with commas */
    CONNECT_KEY_CLASS,
};

enum connect_key_flag {
    CONNECT_REQUIRED = 1,
    CONNECT_IMPORTANT = 2, /* a form shows it at once, as it does the required ones */
    CONNECT_IGNORED = 4,   /* it cannot change the data: accepted with a warning, and not used */
    /* The original has it, and ottla lacks what it does. Any value but the default is an error. */
    CONNECT_UNSUPPORTED = 8,
    CONNECT_PREFIX = 16, /* it stands for all keys that begin with its name */
    CONNECT_TARGET = 32, /* it says where secrets are sent: if it changes, they must be given again */
    CONNECT_HOST = 64,   /* a host's name is derived from it: it is a part of one, or a URL */
    /* The value ends up in records. It is not trimmed, and cannot have a provider's variable. */
    CONNECT_VERBATIM = 128,
};

struct connect_key {
    const char *name;
    enum connect_key_type type;
    unsigned flags;
    const char *default_value; /* NULL: none */
    const char *documentation; /* a sentence or two */
    const char *choices;       /* "a,b,c": the value, or each item of a list, is one of them, in any case */
    int64_t least, most;       /* the range that a number may have; both 0: any */
    const char *new_name;      /* this row is an older spelling, and its value goes to the key of that name */
};

/* Rows for the keys of an original that ottla does not read. */
/* clang-format off */
#define CONNECT_OLD_NAME(name, now) \
    {name, CONNECT_KEY_STRING, 0, NULL, "The former name of " now ".", .new_name = (now)}
#define CONNECT_UNUSED(name, why) {name, CONNECT_KEY_STRING, CONNECT_IGNORED, NULL, why}
#define CONNECT_UNUSED_PREFIX(prefix, why) \
    {prefix, CONNECT_KEY_STRING, CONNECT_IGNORED | CONNECT_PREFIX, NULL, why}
#define CONNECT_TUNING(name) CONNECT_UNUSED(name, "It only tunes the Java implementation.")
#define CONNECT_TUNING_PREFIX(prefix) CONNECT_UNUSED_PREFIX(prefix, "It only tunes the Java implementation.")
#define CONNECT_LACKING(name, default_value, advice) \
    {name, CONNECT_KEY_STRING, CONNECT_UNSUPPORTED, default_value, advice}
#define CONNECT_LACKING_PREFIX(prefix, advice) \
    {prefix, CONNECT_KEY_STRING, CONNECT_UNSUPPORTED | CONNECT_PREFIX, NULL, advice}
/* clang-format on */

struct connect_setting {
    const char *name, *value;
};

/* The value of the last setting with this name, or NULL. */
const char *connect_settings_get(const struct connect_setting *settings, int n, const char *name);
/* What follows the prefix; NULL: the name does not begin with it. */
const char *connect_name_after(const char *name, const char *prefix);
/* The key of this name, or else the one with the longest prefix of it; NULL: neither. */
const struct connect_key *connect_key_find(const struct connect_key *keys, const char *name);
/* The index of a value among its choices, or -1. */
int connect_key_choice(const struct connect_key *key, const char *value);

/* What one plug-in sees of a connector's configuration: its own keys, without a prefix such as
 * "transforms.a.", and with the providers' variables replaced. Each value has passed its key's checks. It
 * outlives the plug-in's instance. */
struct connect_config {
    const struct connect_key *keys; /* end with a NULL name */
    const struct connect_setting *settings;
    int settings_n;
};

/* Is the key set? A default does not count. */
bool connect_config_has(const struct connect_config *config, const char *name);
/* These give the key's default if it is not set. The key must be among config->keys. */
const char *connect_config_text(const struct connect_config *config, const char *name); /* NULL: neither */
int64_t connect_config_number(const struct connect_config *config, const char *name);   /* 0: neither */
bool connect_config_bool(const struct connect_config *config, const char *name);
/* Its index among the key's choices; -1: neither. */
int connect_config_choice(const struct connect_config *config, const char *name);
/* The items without the blanks around them, in the arena; their number, or -1 if that is full. */
int connect_config_list(const struct connect_config *config, const char *name, struct arena *arena,
                        const char ***items);

/* What is wrong with a configuration, by key. */
struct connect_problems;

/* name: as the plug-in knows the key. The text says what would be right. */
void connect_problem_add(struct connect_problems *problems, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The same for what the user should know about a configuration that is accepted. */
void connect_warning_add(struct connect_problems *problems, const char *name, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
