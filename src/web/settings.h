/* The keys that begin with ottla.rest., read once when the door opens. Pure. */
#ifndef OTTLA_WEB_SETTINGS_H
#define OTTLA_WEB_SETTINGS_H

#include "base/strbuf.h"
#include "config/config.h"

struct web_settings {
    int64_t idle_ms; /* how long a client may keep the door waiting */
};

/* 0, or OE_INVALID with one line in *error. */
int web_settings_read(struct web_settings *s, const struct config_layer *all, struct strbuf *error);

#endif
