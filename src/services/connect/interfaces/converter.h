/* Turns a key, a value or a header into the bytes of a topic, and back. */
#ifndef OTTLA_SERVICES_CONNECT_INTERFACES_CONVERTER_H
#define OTTLA_SERVICES_CONNECT_INTERFACES_CONVERTER_H

#include "services/connect/interfaces/task.h"

struct converter_use {
    enum converter_part { CONVERTS_KEYS, CONVERTS_VALUES, CONVERTS_HEADERS } part;
    bool may_give_json; /* CONNECT_JSON: the sink takes it, and there is no transformation */
};

/* What write and read give is in the arena, or borrowed from their input. Bytes with len -1 are null. After
 * OE_AGAIN the runtime waits, and calls again. */
struct connect_converter {
    struct connect_plugin plugin;
    bool converts_headers; /* it may be header.converter */

    int (*start)(struct connect_task *task, const struct connect_config *config, struct converter_use use,
                 void **instance, struct connect_error *error);
    int (*write)(void *instance, const char *topic, const struct connect_data *data, struct arena *arena,
                 struct kbytes *out, struct connect_error *error);
    int (*read)(void *instance, const char *topic, struct kbytes bytes, struct arena *arena,
                struct connect_data *out, struct connect_error *error);
    void (*stop)(void *instance);
};

#endif
