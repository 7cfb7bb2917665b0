/* Secrets go in, and never come back: in their place stands a mask. Pure.
 *
 * A value is secret if its key is a password. Of a key that no plug-in knows, such as a foreign connector's,
 * the name decides. So does a password within a URL. A value that is one variable, "${env:PASSWORD}", only
 * says where the secret is, and is shown. */
#ifndef OTTLA_SERVICES_CONNECT_PLUGINS_MASKS_H
#define OTTLA_SERVICES_CONNECT_PLUGINS_MASKS_H

#include "client/service_copy/secrets.h"
#include "services/connect/plugins/layout.h"

#define CONNECT_MASK SECRET_MASK

/* The setting's value, or the mask. */
const char *connect_shown_value(const struct connect_layout *layout, const struct connect_setting *setting);

/* Replaces the secrets of a whole configuration. */
void connect_mask(struct connect_setting *settings, int n);
/* The way back: a mask stands for the stored value. But if a key that says where secrets are sent has
 * changed, the masks stay, and the configuration's check refuses them. Borrows from `stored`. */
void connect_unmask(struct connect_setting *settings, int n, const struct connect_setting *stored,
                    int stored_n);

#endif
