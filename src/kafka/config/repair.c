#include "kafka/config/repair.h"

#include <string.h>

#include "kafka/config/config.h"

static const struct config_def repair_enable = {
    .name = CONFIG_REPAIR_ENABLE,
    .fallback = "true",
    .doc = "Whether damaged logs are repaired. If false, damage is only reported, and never served.",
    .type = CONFIG_TYPE_BOOLEAN,
    .mode = CONFIG_MODE_CLUSTER};

const struct config_def *config_broker_def(const char *name) {
    int id = config_find(name);
    if (id >= 0) return config_def((enum cfg_id)id);
    return strcmp(name, repair_enable.name) ? NULL : &repair_enable;
}
