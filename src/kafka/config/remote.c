/* See remote.h. */
#include "kafka/config/remote.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/err.h"
#include "base/io/objects/store.h"
#include "base/number.h"
#include "base/strbuf.h"

enum { PARTITIONS, REPLICAS, MIN_ISR, RETENTION_MS, KEYS };
enum { KEY_MAX = 300 }; /* bytes */

static const struct {
    const char *name;
    int64_t fallback, least, most;
} keys[KEYS] = {
    [PARTITIONS] = {"remote.log.metadata.topic.num.partitions", 50, 1, 10000},
    [REPLICAS] = {"remote.log.metadata.topic.replication.factor", 0, 1, INT16_MAX},
    [MIN_ISR] = {"remote.log.metadata.topic.min.isr", 0, 1, INT16_MAX},
    [RETENTION_MS] = {"remote.log.metadata.topic.retention.ms", -1, -1, INT64_MAX},
};

/* Writes the key's whole name. false: its value is not valid, and *value is the default. */
static bool read_key(const struct config *c, int key, char name[KEY_MAX], int64_t *value) {
    snprintf(name, KEY_MAX, "%s%s", config_string(c, CFG_REMOTE_LOG_METADATA_MANAGER_IMPL_PREFIX),
             keys[key].name);
    const char *text = config_raw(c, name);
    if (text && !number_parse(kstr_of(text), keys[key].least, keys[key].most, value)) return true;

    *value = keys[key].fallback;
    return !text;
}

struct remote_metadata_config config_remote_metadata(const struct config *c) {
    char name[KEY_MAX];
    int64_t values[KEYS];
    for (int key = 0; key < KEYS; key++) read_key(c, key, name, &values[key]);
    return (struct remote_metadata_config){(int32_t)values[PARTITIONS], (int16_t)values[REPLICAS],
                                           (int16_t)values[MIN_ISR], values[RETENTION_MS]};
}

/* By their text. A relative log directory is not found. */
static bool lies_in(const char *url, const char *directory) {
    if (strncasecmp(url, "file:", 5) != 0 || !directory || *directory != '/') return false;

    const char *path = url + 5 + strspn(url + 5, "/");
    directory += strspn(directory, "/");
    size_t len = strlen(directory);
    while (len && directory[len - 1] == '/') len--;
    return !strncmp(path, directory, len) && (path[len] == '/' || (unsigned char)path[len] <= ' ');
}

/* There, a folder whose name looks like a partition's is put aside, and a new disk replaces all of it. */
static bool lies_in_log_directory(const struct config *c, const char *url) {
    const struct config_node *node = config_node(c);
    bool found = lies_in(url, node->metadata_log_dir);
    for (int32_t i = 0; i < node->log_dirs.n; i++) found |= lies_in(url, node->log_dirs.items[i]);
    return found;
}

int config_check_remote(const struct config *c, struct strbuf *error) {
    const char *url = config_raw(c, CONFIG_REMOTE_URL);
    const char *manager = config_string(c, CFG_REMOTE_LOG_METADATA_MANAGER_CLASS_NAME);

    /* A controller needs the switch alone, to accept tiered topics. */
    if (!config_bool(c, CFG_REMOTE_LOG_STORAGE_SYSTEM_ENABLE) || !config_node(c)->broker) return 0;

    if (!url || !*url) {
        strbuf_adds(error, "remote.log.storage.system.enable=true needs " CONFIG_REMOTE_URL
                           "=" OBJECT_STORE_URLS ": ottla loads no storage plug-in");
        return OE_UNSUPPORTED;
    }
    if (lies_in_log_directory(c, url)) {
        strbuf_adds(error, CONFIG_REMOTE_URL " is inside a log directory: use a directory outside log.dirs");
        return OE_INVALID;
    }
    if (strcmp(manager, config_def(CFG_REMOTE_LOG_METADATA_MANAGER_CLASS_NAME)->fallback) != 0) {
        strbuf_addf(
            error,
            "remote.log.metadata.manager.class.name=%s is a Java class that ottla does not have, so it "
            "would not find the remote segments: it knows only those in __remote_log_metadata",
            manager);
        return OE_UNSUPPORTED;
    }

    for (int key = 0; key < KEYS; key++) {
        char name[KEY_MAX];
        int64_t value;
        if (read_key(c, key, name, &value)) continue;
        strbuf_addf(error, "%s=%s: expected a number from %lld to %lld", name, config_raw(c, name),
                    (long long)keys[key].least, (long long)keys[key].most);
        return OE_INVALID;
    }
    return 0;
}

bool config_is_true(const char *value) {
    while (value && *value && (unsigned char)*value <= ' ') value++;
    return value && !strncasecmp(value, "true", 4);
}
