/* Values of configurations as people write them: retention.ms=3d, segment.bytes=512m. Brokers take only plain
 * numbers, so the commands and the console convert them. The key's ending says what it measures. Pure. */
#ifndef OTTLA_CLIENT_TEXT_UNITS_H
#define OTTLA_CLIENT_TEXT_UNITS_H

#include "base/kstr.h"

struct arena;

/* For keys that end in .ms: a duration of base/time/duration.h. For .bytes: k, m, g, t and KiB, MiB … (powers
 * of 1024), or kB, MB … (of 1000). For retention also "forever" and "unlimited".
 *
 * Returns the plain number, in the arena. Any other value is returned as it is, for the broker to judge. */
struct kstr units_resolve(struct arena *arena, struct kstr key, struct kstr value);

/* A remark for a retention without a unit that is less than a minute or 10,000 bytes, such as retention.ms=7:
 * a larger unit was probably meant. In the arena; NULL for every other value. */
const char *units_doubt(struct arena *arena, struct kstr key, struct kstr value);

#endif
