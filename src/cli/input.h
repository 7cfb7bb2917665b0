/* Reads what a user provides: files, pipes, a node's configuration, passwords. */
#ifndef OTTLA_CLI_INPUT_H
#define OTTLA_CLI_INPUT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct config;
struct properties;
struct strbuf;

/* Reads a whole file or pipe ("-": standard input). free() *bytes, which end with a NUL that *n does not
 * count. 0, or OE_NOTFOUND, OE_IO, OE_LIMIT with the reason in errno. */
int input_read(const char *path, size_t limit, uint8_t **bytes, size_t *n);

/* The same for text: UTF-16 and UTF-32 become UTF-8, a byte order mark is left out, and in a file without LF
 * each CR becomes one. */
int input_read_text(const char *path, size_t limit, uint8_t **bytes, size_t *n);

/* Reads a .properties file. Call properties_free in any case. 0, or an error with one line in *error. After
 * OE_IO the file cannot be read, and errno says why. */
int input_properties(const char *path, struct properties *p, struct strbuf *error);
/* Prints a warning for each property that its writer may have meant otherwise, or that Apache Kafka reads
 * differently. */
void input_warn_of_traps(const struct properties *p);
/* Both. 0, or CLI_FAILED after one line on stderr. */
int input_settings(const char *path, struct properties *p);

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
/* Reads a password from the first line of a file, in any encoding of base/charset.h. */
int input_secret_file(const char *path, char secret[INPUT_SECRET_MAX]);

#endif
