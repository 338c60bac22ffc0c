/* The public twin of a version's record gets only the fields on a fixed list, so a new field stays
 * private by default. */
#include "public_record.h"

#include <fnmatch.h>

#include "apply_report.h"
#include "version_keys.h"
#include "version_record.h"

enum twin { TWIN_NONE, TWIN_RECORD, TWIN_OUTCOME, TWIN_REPORT, TWIN_REVISION };

static enum twin twin_of(struct bytes key)
{
    static const struct {
        const char *pattern;
        enum twin twin;
    } table[] = {
        {VERSIONS_LOG "*", TWIN_RECORD},
        {VERSIONS_UNWRITTEN "*", TWIN_RECORD},
        {VERSIONS_RESTARTS "*", TWIN_RECORD},
        {VERSIONS_OUTCOMES "*", TWIN_OUTCOME},
        {VERSIONS_REPORTS "*" VERSIONS_REPORT_HOSTS, TWIN_REPORT},
        {SITE_GROUPS "*" SITE_CURRENT, TWIN_REVISION},
        {SITE_GROUPS "*" SITE_PROOF, TWIN_REVISION},
    };
    _cleanup_free_ char *name = NULL;

    if (!bytes_starts_with(key, BYTES_LITERAL(SITE_KEYS))) {
        return TWIN_NONE;
    }
    name = xstrndup((const char *)key.data, key.len);
    for (size_t i = 0; i < ARRAY_SIZE(table); i++) {
        if (fnmatch(table[i].pattern, name, FNM_PATHNAME) == 0) {
            return table[i].twin;
        }
    }
    return TWIN_NONE;
}

bool public_record_has_twin(struct bytes key)
{
    return twin_of(key) != TWIN_NONE;
}

char *public_record_key(struct bytes key)
{
    const struct bytes path = bytes_skip(key, strlen(SITE_KEYS));

    return xasprintf(SITE_HISTORY "%.*s", (int)path.len, (const char *)path.data);
}

static char *public_version(struct bytes value, int64_t revision)
{
    _cleanup_arena_ struct arena memory = {0};
    struct version_record record = version_record_parse(&memory, value);

    record.revision = revision;
    return version_record_format_public(&record);
}

char *public_record_value(struct bytes key, struct bytes value, int64_t revision)
{
    switch (twin_of(key)) {
    case TWIN_RECORD:
        return public_version(value, revision);
    case TWIN_OUTCOME:
        return xasprintf("%.*s", (int)value.len, (const char *)value.data);
    case TWIN_REPORT:
        return apply_report_make_public(value);
    default:
        return revision != 0 ? xasprintf("%" PRId64, revision) : xstrdup("");
    }
}
