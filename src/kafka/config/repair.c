#include "kafka/config/repair.h"

#include <string.h>

#include "kafka/config/config.h"
#include "kafka/config/own.h"

const struct config_def *config_broker_def(const char *name) {
    int id = config_find(name);
    if (id >= 0) return config_def((enum cfg_id)id);
    return strcmp(name, CONFIG_REPAIR_ENABLE) ? NULL : own_def(OWN_REPAIR_ENABLE);
}
