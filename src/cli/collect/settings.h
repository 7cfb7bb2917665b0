/* The options of `ottla collect`, from the command line or else from --config-file, where --topic is
 * collect.topic and the patterns are collect.files. */
#ifndef OTTLA_CLI_COLLECT_SETTINGS_H
#define OTTLA_CLI_COLLECT_SETTINGS_H

#include "base/vec.h"
#include "cli/command.h"

struct collect_list {
    VEC_OF(char *);
};

/* Reads the file, and names a key in it that is no option or has a wrong value. It comes before the others.
 * 0, or an exit status after one line. */
int collect_settings_read(struct cli *c);

/* An option with a value; NULL: it is not set. */
const char *collect_setting(const struct cli *c, const char *option);
/* An option without one, which is true or false in the file. */
bool collect_flag(const struct cli *c, const char *option);
/* The values of an option that may be repeated; in the file they are separated by commas. "files" gives the
 * arguments. */
struct collect_list collect_list_of(const struct cli *c, const char *option);
void collect_list_free(struct collect_list *list);

#endif
