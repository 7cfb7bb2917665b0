/* The lists of paths and hosts to which an operator limits what connectors and links use. What is parsed
 * lives in the arena, which has no limit. Any thread. */
#ifndef OTTLA_KAFKA_SECURITY_ALLOWED_H
#define OTTLA_KAFKA_SECURITY_ALLOWED_H

#include "base/arena.h"
#include "base/strbuf.h"
#include "kafka/config/def.h"

/* ---- paths ---- */

struct allowed_paths {
    struct config_list list; /* absolute, and with their links: those may change */
};

enum path_verdict {
    PATH_ALLOWED,
    PATH_NOT_LISTED,
    PATH_OF_LOGS,   /* in a log directory of any node */
    PATH_OF_KERNEL, /* in /proc or /sys, which show this process's memory and environment */
};

/* key: for the error. text NULL: nothing is allowed. 0, or OE_INVALID with one line in *error. */
int allowed_paths_parse(struct allowed_paths *paths, const char *key, const char *text, struct arena *arena,
                        struct strbuf *error);
/* real: a path without links, "." and "..". Looks at the file system. */
enum path_verdict allowed_paths_judge(const struct allowed_paths *paths, const char *real);

/* ---- hosts ---- */

struct allowed_hosts {
    const struct host_rule *rules;
    int n;
};

enum host_verdict {
    HOST_ALLOWED,
    HOST_NOT_LISTED,
    HOST_FORBIDDEN, /* no list can allow it: link-local, multicast, a cloud's metadata service */
};

/* Each item is an address, a network ("10.0.0.0/8"), a name, "*.name" or "*", with or without ":port". With a
 * port, IPv6 stands in brackets. key: for the error. 0, or OE_INVALID with one line in *error. */
int allowed_hosts_parse(struct allowed_hosts *hosts, const char *key, const char *text, struct arena *arena,
                        struct strbuf *error);
/* name: as the user gives it. address: one that it has resolved to, numeric. Pure. */
enum host_verdict allowed_hosts_judge(const struct allowed_hosts *hosts, const char *name,
                                      const char *address, int port);
/* Does the list allow the name itself, or is no name server asked for it? Pure. */
bool allowed_hosts_may_look_up(const struct allowed_hosts *hosts, const char *name, int port);
/* false: the list refuses the name, whichever addresses it has. Pure. */
bool allowed_hosts_may_allow(const struct allowed_hosts *hosts, const char *name, int port);
/* May a proxy resolve the name, where its addresses cannot be checked? The rule is the same, except that "*"
 * does not count, because users can point a name of their own at any address. Pure. */
bool allowed_hosts_may_delegate(const struct allowed_hosts *hosts, const char *name, int port);
/* Has it only the characters of a name or an address? Pure. */
bool allowed_hosts_is_host(const char *text);

#endif
