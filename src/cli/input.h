/* Reads what a user provides: files, pipes, a node's configuration, passwords. */
#ifndef OTTLA_CLI_INPUT_H
#define OTTLA_CLI_INPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct config;

/* Reads a whole file or pipe ("-": standard input). free() *bytes, which end with a NUL that *n does not
 * count. 0, or OE_NOTFOUND, OE_IO, OE_LIMIT with the reason in errno. */
int input_read(const char *path, size_t limit, uint8_t **bytes, size_t *n);

/* The length of the byte order mark that an editor has put before UTF-8: 0 or 3. */
size_t input_mark(const char *text, size_t n);
/* Whether it begins with that of UTF-16, as the files of Windows PowerShell do. */
bool input_is_utf16(const char *text, size_t n);

/* A node's configuration from its server.properties (NULL: none) and overrides "key=value". NULL after one
 * line on stderr. */
struct config *input_config(const char *path, const char *const *overrides, int32_t n);

/* Reads a password. On a terminal, asks for it twice without showing it; otherwise takes the first line of
 * standard input. `of`: whose password it is. Wipe it after use. 0, or an exit status after one line on
 * stderr. */
enum { INPUT_SECRET_MAX = 1024 };
int input_secret(const char *of, char secret[INPUT_SECRET_MAX]);
/* Asks for a password to log in with: once, on the terminal of this process, because standard input may be
 * records. */
int input_secret_of_login(const char *user, char secret[INPUT_SECRET_MAX]);
/* Reads a password from the first line of a file. */
int input_secret_file(const char *path, char secret[INPUT_SECRET_MAX]);

#endif
