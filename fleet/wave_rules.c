/* A size is a total, so sizes must grow. A number and a share cannot be compared without the hosts,
 * so numbers are compared only with earlier numbers, and shares with earlier shares. */
#include "wave_rules.h"

#include <ctype.h>
#include <errno.h>

#include "alloc.h"
#include "duration.h"

static char *trimmed(struct bytes text)
{
    while (text.len > 0 && isblank(text.data[0])) {
        text = bytes_skip(text, 1);
    }
    while (text.len > 0 && isblank(text.data[text.len - 1])) {
        text.len--;
    }
    return xstrndup((const char *)text.data, text.len);
}

static int add_size(struct wave_sizes *sizes, const char *text, struct err *reterr)
{
    struct amount size;

    if (!amount_parse(text, &size) || size.n == 0) {
        return err_set(reterr, -EINVAL,
            "'%s' is not a size: write numbers of hosts or shares up to 100%%, with commas "
            "between, "
            "as in 10%%, 50%%",
            text);
    }
    if (sizes->n == WAVE_SIZES_MAX) {
        return err_set(reterr, -EINVAL, "there are at most %d sizes", WAVE_SIZES_MAX);
    }
    for (size_t i = 0; i < sizes->n; i++) {
        if (sizes->all[i].is_share == size.is_share && sizes->all[i].n >= size.n) {
            return err_set(reterr, -EINVAL,
                "'%s' must be larger than the sizes before it: each size counts all hosts that "
                "have the version by then, as in 25%%, 50%%, 75%%",
                text);
        }
    }
    sizes->all[sizes->n++] = size;
    return 0;
}

int wave_sizes_parse(const char *text, struct wave_sizes *ret, struct err *reterr)
{
    struct bytes rest = bytes_str(text);
    int r;

    *ret = (struct wave_sizes){0};
    do {
        _cleanup_free_ char *size = trimmed(bytes_cut(&rest, ','));

        r = add_size(ret, size, reterr);
    } while (r == 0 && rest.len > 0);
    return r;
}

int wave_bake_parse(const char *text, uint64_t *ret_ms, struct err *reterr)
{
    static const struct duration_rule rule = {.max_ms = BAKE_MS_MAX};

    return duration_parse(text, &rule, ret_ms, reterr) < 0 ? -EINVAL : 0;
}

int wave_spread_parse(const char *text, struct wave_rules *rules, struct err *reterr)
{
    const size_t len = strlen(text);

    if (len == 0 || len > WAVE_LABEL_BYTES_MAX || strpbrk(text, "=,#; \t") != NULL) {
        return err_set(reterr, -EINVAL,
            "write the name of a single host label, such as zone, of up to %d bytes",
            WAVE_LABEL_BYTES_MAX);
    }
    memcpy(rules->spread, text, len + 1);
    return 0;
}

bool wave_rules_are_set(const struct wave_rules *rules)
{
    return rules->sizes.n > 0 || rules->bake_ms > 0 || rules->spread[0] != '\0';
}

/* As for hostLabel in templates, commas and blanks separate the labels, and the last label wins. */
const char *wave_zone_of(struct arena *a, const struct wave_rules *rules, const char *labels)
{
    struct bytes zone = {0};

    for (struct bytes rest = bytes_str(labels); rules->spread[0] != '\0' && rest.len > 0;) {
        for (struct bytes part = bytes_cut(&rest, ','); part.len > 0;) {
            struct bytes value = bytes_cut(&part, ' ');

            if (bytes_is(bytes_cut(&value, '='), rules->spread)) {
                zone = value;
            }
        }
    }
    return zone.len > 0 ? (const char *)arena_copy(a, zone).data : "";
}
