/* External sources of configuration values (config.providers):
 * files, directories, environment variables. config/ does no I/O itself; the owner of a node gives it this.
 */
#ifndef OTTLA_KAFKA_CONFIG_OUTSIDE_H
#define OTTLA_KAFKA_CONFIG_OUTSIDE_H

#include <stdbool.h>
#include <stddef.h>

enum outside_kind { OUTSIDE_NOTHING, OUTSIDE_FILE, OUTSIDE_DIRECTORY };
enum { OUTSIDE_MAX_BYTES = 1 << 20 }; /* per file */

struct config_outside {
    enum outside_kind (*kind)(const char *path);
    /* A file's text, without a byte order mark and with a NUL after it (free it); 0 or a negative error. */
    int (*read)(const char *path, char **text, size_t *n);
    const char *(*environment)(const char *name); /* NULL: not set */
};

#endif
