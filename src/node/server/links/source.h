/* From a link's properties to the way in which this broker connects and logs in to the link's source.
 *
 * The properties come from a user, who may not be allowed to see this machine's files. So they hold their
 * keys and certificates themselves, no variable in them is replaced, and a file or URL that they name must be
 * one that the operator has listed in ottla.links.allowed.locations. Every broker checks that at every
 * use. */
#ifndef OTTLA_NODE_SERVER_LINKS_SOURCE_H
#define OTTLA_NODE_SERVER_LINKS_SOURCE_H

struct client_security;
struct node;
struct strbuf;

/* properties: those of struct link_config. Returns 0 with *security (NULL: PLAINTEXT), which the caller gives
 * to client_security_free; or OE_INVALID with one line in *error, which names a key and holds no secret. Any
 * thread; it may read files. */
int link_source_security(const struct node *n, const char *properties, struct client_security **security,
                         struct strbuf *error);

#endif
