/* Which key of a connector's configuration belongs to which plug-in. The settings themselves decide that:
 * `transforms=a` and `transforms.a.type=RegexRouter` make `transforms.a.regex` a key. Pure. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_LAYOUT_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_LAYOUT_H

#include "services/connect/plugins/connector.h"

enum { CONNECT_ALIASES_MAX = 64 }; /* in each list; further ones get no section */

enum section_role {
    SECTION_COMMON,
    SECTION_CONNECTOR,
    SECTION_CONVERTER,
    SECTION_LEFTOVERS, /* what other converters would take */
    SECTION_STAGE,     /* a transformation's type and predicate */
    SECTION_TRANSFORM,
    SECTION_CONDITION, /* a predicate's type */
    SECTION_PREDICATE,
    SECTION_TOPIC_GROUP,
};

struct connect_section {
    enum section_role role;
    const char *prefix; /* "transforms.a.", or "" */
    const char *alias;  /* "a", "value.converter", or NULL */
    /* NULL: the role has none, or its class is not known. In that case the section takes any key. */
    const struct connect_plugin *plugin;
    const struct connect_key *keys;

    VEC(struct connect_setting) settings; /* for whoever splits the configuration */
};

struct connect_layout {
    const struct connect_plugin *plugin; /* NULL: the connector is foreign, and there is no section */
    VEC(struct connect_section) sections;
    struct arena arena;
};

extern const char *const connect_converter_names[CONNECT_CONVERTER_PARTS]; /* "key.converter" */

/* Borrows nothing. Values may be NULL. */
void connect_layout_init(struct connect_layout *layout, const struct connect_setting *settings, int n);
void connect_layout_free(struct connect_layout *layout);

/* alias NULL: the first of that role. NULL: there is none. */
struct connect_section *connect_layout_section(const struct connect_layout *layout, enum section_role role,
                                               const char *alias);
struct connect_config connect_section_config(const struct connect_section *section);

/* A name belongs to the sections that know it best: by the whole of it, or else by the longest prefix. */
struct connect_owner {
    struct connect_section *section;
    const struct connect_key *key;
};

/* Advances to the next one; begin with zeros. false: there is no further one. */
bool connect_layout_next_owner(const struct connect_layout *layout, const char *name,
                               struct connect_owner *owner);

#endif
