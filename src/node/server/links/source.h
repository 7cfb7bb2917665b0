/* From a link's properties to the way in which this broker connects and logs in to the link's source.
 *
 * The properties come from a user, who may not be allowed to see this machine's files or variables. So the
 * operator limits what they can name, and every broker checks that at every use:
 *
 * 1. A file or URL must be listed in ottla.links.allowed.locations.
 * 2. A reference to a secret (kafka/security/references.h) must be one that ottla.links.config.providers
 *    allows. It may stand only where no error quotes the value, and the link then connects only to the
 *    provider's param.allowed.hosts, also for an OAuth token.
 *
 * Any thread; the first two functions may read files. */
#ifndef OTTLA_NODE_SERVER_LINKS_SOURCE_H
#define OTTLA_NODE_SERVER_LINKS_SOURCE_H

#include <stdbool.h>
#include <stdint.h>

struct client_security;
struct node;
struct strbuf;

/* A broker adds this property if the others have a reference. Without it none is resolved, because a password
 * that an earlier release has stored may look like one. */
#define LINK_HAS_REFERENCES "resolve.references"

/* The command that lets a link's user copy a topic. It takes these two names. */
#define LINK_GRANT "ottla acl add %s read,describe-configs topic %s"

/* properties: those of struct link_config. Returns 0 with *security (NULL: PLAINTEXT), which the caller gives
 * to client_security_free; or OE_INVALID with one line in *error, which names a key and holds no secret. */
int link_source_security(const struct node *n, const char *properties, struct client_security **security,
                         struct strbuf *error);
/* Changes with the properties, with the secrets that they refer to, and with their key and trust stores.
 * False: one of these cannot be read, and *digest stays. A file may be missing for a moment while it is
 * replaced, which is no reason to give up a login that works. */
bool link_source_digest(const struct node *n, const char *properties, uint64_t *digest);
/* The name of a property that has a password or a private key itself, in place of a reference; or NULL. The
 * name is static. Pure. */
const char *link_source_stored_secret(const char *properties);

#endif
