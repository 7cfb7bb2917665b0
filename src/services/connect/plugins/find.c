#include "services/connect/plugins/find.h"

#include "base/typo.h"
#include "services/connect/plugins/lists.h"

#define PLUGIN_ENTRY(type, name) &name.plugin,
const struct connect_plugin *const connect_plugins[] = {CONNECT_PLUGINS(PLUGIN_ENTRY) NULL};

static const struct {
    const char *name;
    const char *suffix; /* the ending of class names, which an alias may leave out (PluginUtils.prunedName) */
} kinds_table[] = {
    [CONNECT_SOURCE] = {"source", "Connector"},
    [CONNECT_SINK] = {"sink", "Connector"},
    [CONNECT_CONVERTER] = {"converter", "Converter"},
    [CONNECT_TRANSFORM] = {"transformation", "Transformation"},
    [CONNECT_PREDICATE] = {"predicate", "Predicate"},
};

/* Classes that have other names in other versions. */
static const struct {
    const char *name;
    const struct connect_plugin *plugin;
} other_names[] = {
    {"io.debezium.converters.ByteArrayConverter", &binary_data_converter.plugin},
    {"io.debezium.converters.ByteBufferConverter", &binary_data_converter.plugin},
    {"io.debezium.transforms.UnwrapFromEnvelope", &new_record_state_transform.plugin},
    {"io.debezium.transforms.ToLogicalTopicRouter", &table_router_transform.plugin},
};

const char *connect_kind_name(enum connect_kind kind) { return kinds_table[kind].name; }

static const char *without_package(const char *class_name) {
    const char *dot = strrchr(class_name, '.');
    return dot ? dot + 1 : class_name;
}

const char *connect_plugin_short_name(const struct connect_plugin *plugin) {
    return without_package(plugin->class_name);
}

bool connect_plugin_is_called(const struct connect_plugin *plugin, const char *name) {
    const char *own = connect_plugin_short_name(plugin);
    size_t len = strlen(name);

    for (size_t i = 0; i < sizeof other_names / sizeof *other_names; i++)
        if (other_names[i].plugin == plugin && !strcmp(other_names[i].name, name)) return true;
    if (!strcmp(name, plugin->class_name) || !strcmp(name, own)) return true;
    return len && !strncmp(own, name, len) && !strcmp(own + len, kinds_table[plugin->kind].suffix);
}

const struct connect_plugin *connect_plugin_find(const char *name, unsigned kinds) {
    for (const struct connect_plugin *const *plugin = connect_plugins; name && *plugin; plugin++)
        if (kinds & 1u << (*plugin)->kind && connect_plugin_is_called(*plugin, name)) return *plugin;
    return NULL;
}

/* A class may be named without its suffix. Such names are short, so each mistake counts double. */
static int count_mistakes(const char *name, const char *own, const char *suffix) {
    int whole = typo_distance(name, own), stem_len = (int)strlen(own) - (int)strlen(suffix);
    if (stem_len <= 0 || stem_len > TYPO_LONGEST || strcmp(own + stem_len, suffix) != 0) return whole;

    char stem[TYPO_LONGEST + 1] = "";
    memcpy(stem, own, (size_t)stem_len);
    int of_stem = 2 * typo_distance(name, stem);
    return of_stem < whole ? of_stem : whole;
}

const struct connect_plugin *connect_plugin_guess(const char *name, unsigned kinds) {
    enum { MISTAKES_MAX = 3 };
    const struct connect_plugin *best = NULL;
    int least = MISTAKES_MAX + 1;

    /* Apache's connector has other keys and columns, so its name is no alias. */
    if (kinds & 1u << CONNECT_SINK && strcasestr(name, "iceberg")) return &connect_iceberg_sink.plugin;

    for (const struct connect_plugin *const *plugin = connect_plugins; *plugin; plugin++) {
        if (!(kinds & 1u << (*plugin)->kind)) continue;

        const char *own = strchr(name, '.') ? (*plugin)->class_name : connect_plugin_short_name(*plugin);
        size_t len = strlen(name);
        bool lacks_part = !strncmp(own, name, len) && !strcmp(own + len, "$Value");
        int distance = lacks_part ? 0 : count_mistakes(name, own, kinds_table[(*plugin)->kind].suffix);
        if (distance >= least) continue;
        least = distance;
        best = *plugin;
    }
    return best;
}

const struct connect_plugin *connect_plugin_of(const struct connect_setting *settings, int n) {
    return connect_plugin_find(connect_settings_get(settings, n, "connector.class"), CONNECT_CONNECTORS);
}
