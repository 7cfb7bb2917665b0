/* See topic_settings.h. Called when a log is opened and when a configuration changes. */
#include "node/server/control/topic_settings.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "kafka/config/config.h"
#include "kafka/config/topic_config.h"
#include "kafka/config/topic_name.h"
#include "kafka/remote/record.h"
#include "node/cluster/image/image.h"

bool topic_may_be_tiered(const char *topic) {
    return !topic_name_is_internal(topic, strlen(topic)) && strcmp(topic, REMOTE_METADATA_TOPIC) != 0;
}

struct log_config *topic_settings(const struct config *c, const struct image *image, const char *topic) {
    const struct config_set *set = image ? image_configs(image, CONFIG_TOPIC, topic, strlen(topic)) : NULL;
    int32_t n = set ? set->n : 0;
    struct config_pair *pairs = xcalloc((size_t)n, sizeof *pairs);
    for (int32_t i = 0; i < n; i++)
        pairs[i] = (struct config_pair){set->entries[i].name, set->entries[i].value};
    struct log_config *l = xmalloc(sizeof *l);
    topic_config_resolve(c, pairs, n, l);
    l->remote_storage &= topic_may_be_tiered(topic);
    free(pairs);
    return l;
}
