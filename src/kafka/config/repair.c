#include "kafka/config/repair.h"

#include <stddef.h>

#include "kafka/config/config.h"
#include "kafka/config/own.h"

const struct config_def *config_broker_def(const char *name) {
    int id = config_find(name);
    if (id >= 0) return config_def((enum cfg_id)id);

    id = own_find(name);
    const struct config_def *own = id < 0 ? NULL : own_def((enum own_id)id);
    return own && own->mode != CONFIG_MODE_READ_ONLY ? own : NULL;
}
