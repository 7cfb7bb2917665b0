/* The shared files of AWS's tools: ~/.aws/credentials and ~/.aws/config, or those that
 * AWS_SHARED_CREDENTIALS_FILE and AWS_CONFIG_FILE name.
 *
 *   [profile backup]          In the credentials file, and for "default" in both, without "profile".
 *   region = eu-north-1
 *   services = local
 *
 *   [services local]          Only in the config file.
 *   s3 =                      A key without a value is the parent of the indented keys that follow it.
 *     endpoint_url = http://127.0.0.1:9000
 *
 * Of two values for one key the first counts, and the credentials file comes first. Nothing is malformed: a
 * line that means nothing is skipped. */
#ifndef OTTLA_BASE_IO_OBJECTS_PROFILES_H
#define OTTLA_BASE_IO_OBJECTS_PROFILES_H

#include "base/strbuf.h"
#include "base/vec.h"

enum aws_file_kind { AWS_CREDENTIALS_FILE, AWS_CONFIG_FILE, AWS_FILES };
enum aws_section_kind { AWS_PROFILE_SECTION, AWS_SERVICES_SECTION, AWS_OTHER_SECTION };

struct aws_file {
    char *path, *text; /* owned, or NULL */
    size_t len;
    bool is_named; /* by its variable, not found in the home directory */
};

/* Its texts point into the file's, and have no control characters of ASCII. */
struct aws_entry {
    enum aws_file_kind file;
    enum aws_section_kind kind;
    const char *section;
    const char *parent;      /* "": the key is not nested */
    const char *key, *value; /* both are "" in the entry that begins a section */
};

struct aws_profiles {
    struct aws_file files[AWS_FILES];
    VEC(struct aws_entry) entries;
};

/* The profile that AWS_PROFILE or AWS_DEFAULT_PROFILE selects, or NULL if neither is set. */
const char *aws_selected_profile(void);

/* A file that does not exist is empty. 0, or OE_INVALID. Free *profiles in either case. */
int aws_profiles_load(struct aws_profiles *profiles, struct strbuf *error);
/* Pure. Adds a file to profiles that began as all zeros. It takes over the text, which ends with a NUL. */
void aws_profiles_parse(struct aws_profiles *profiles, enum aws_file_kind file, char *text, size_t len);
/* Wipes the texts. */
void aws_profiles_free(struct aws_profiles *profiles);

bool aws_profiles_has_section(const struct aws_profiles *profiles, enum aws_section_kind kind,
                              const char *section);
/* NULL: the key is missing or empty. */
const struct aws_entry *aws_profiles_find(const struct aws_profiles *profiles, enum aws_section_kind kind,
                                          const char *section, const char *parent, const char *key);
/* The value of a key of a profile that is not nested, or NULL. */
const char *aws_profile_value(const struct aws_profiles *profiles, const char *profile, const char *key);

#endif
