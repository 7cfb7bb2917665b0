/* A refusal names only what the user has given. It does not say where a link leads, what a name resolves to,
 * or whether a file outside the list exists. */
#include "services/connect/config/guards.h"

#include <stdio.h>
#include <string.h>

#include "base/io/fs/real_path.h"
#include "base/io/net/resolve.h"

enum { RESOLVE_MS = 3000 };

static int refuse_path(const struct connect_guards *guards, enum path_verdict verdict, const char *shown,
                       struct connect_error *error) {
    if (verdict == PATH_OF_LOGS)
        return connect_fail(error, OE_INVALID, "%.500s is in a log directory, which no connector may use",
                            shown);
    if (verdict == PATH_OF_KERNEL)
        return connect_fail(error, OE_INVALID, "%.500s is in /proc or /sys, which no connector may use",
                            shown);
    if (!guards->paths.list.n)
        return connect_fail(
            error, OE_INVALID,
            "%.500s is not allowed: connectors may use no files until ottla.connect.allowed.paths, in the "
            "server's configuration, lists their directories",
            shown);
    return connect_fail(
        error, OE_INVALID,
        "%.500s is not beneath ottla.connect.allowed.paths after its symbolic links are resolved", shown);
}

int connect_guard_path(const struct connect_guards *guards, const char *path, struct connect_error *error) {
    char real[REAL_PATH_MAX];

    if (*path != '/')
        return connect_fail(error, OE_INVALID,
                            "'%.500s' is not an absolute path beneath ottla.connect.allowed.paths", path);

    enum path_verdict verdict = PATH_NOT_LISTED;
    if (!real_path_of(path, real)) verdict = allowed_paths_judge(&guards->paths, real);
    return verdict == PATH_ALLOWED ? 0 : refuse_path(guards, verdict, path, error);
}

int connect_guard_file(const struct connect_guards *guards, int fd, struct connect_error *error) {
    char real[REAL_PATH_MAX];

    enum path_verdict verdict = PATH_NOT_LISTED;
    if (!real_path_of_fd(fd, real)) verdict = allowed_paths_judge(&guards->paths, real);
    return verdict == PATH_ALLOWED ? 0 : refuse_path(guards, verdict, "The file that was opened", error);
}

int connect_guard_host(const struct connect_guards *guards, const char *host, int port,
                       struct connect_addresses *out, struct connect_error *error) {
    char name[RESOLVE_NAME];
    struct resolved found;

    /* A URL has its IPv6 address in brackets. */
    size_t len = strlen(host);
    bool has_brackets = len > 2 && host[0] == '[' && host[len - 1] == ']';
    snprintf(name, sizeof name, "%.*s", (int)len - 2 * has_brackets, host + has_brackets);

    /* A look-up reveals the name to name servers, whatever is decided afterwards. */
    out->n = 0;
    if (guards->is_host_secret && !allowed_hosts_may_look_up(&guards->hosts, name, port))
        return connect_fail(error, OE_INVALID,
                            "A host name from a config provider is resolved only if "
                            "ottla.connect.allowed.hosts, in the server's configuration, lists that name");
    if (!allowed_hosts_is_host(name))
        return connect_fail(error, OE_INVALID, "'%.300s' is not the name or the address of one host", host);
    if (resolve_addresses(name, RESOLVE_MS, &found))
        return connect_fail(error, OE_AGAIN, "The host name %s cannot be resolved", name);

    bool could_be_listed = false;
    for (int i = 0; i < found.n && out->n < CONNECT_ADDRESSES_MAX; i++) {
        enum host_verdict verdict = allowed_hosts_judge(&guards->hosts, name, found.at[i], port);
        if (verdict == HOST_ALLOWED) memcpy(out->at[out->n++], found.at[i], CONNECT_ADDRESS_TEXT);
        could_be_listed |= verdict == HOST_NOT_LISTED;
    }
    if (out->n) return 0;

    if (!could_be_listed)
        return connect_fail(error, OE_INVALID,
                            "%s is a link-local or special address, which ottla.connect.allowed.hosts cannot "
                            "allow",
                            name);
    return connect_fail(error, OE_INVALID,
                        "%s, port %d, is not allowed: add it to ottla.connect.allowed.hosts in the server's "
                        "configuration",
                        name, port);
}
