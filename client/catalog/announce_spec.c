/* The rules of the catalog judge each text at once, in a record with stand-ins for the rest. */
#include "announce_spec.h"

#include <ctype.h>
#include <errno.h>

#include "duration.h"
#include "health_probe.h"

#define STAND_IN "x"

char *announce_check_url(const char *check, const char *address, uint16_t port)
{
    bool is_path = check[0] == '/', is_six = strchr(address, ':') != NULL;

    if (!is_path && strcmp(check, "tcp") != 0) {
        return xstrdup(check);
    }
    return xasprintf("%s://%s%s%s:%u%s", is_path ? "http" : "tcp", is_six ? "[" : "", address,
        is_six ? "]" : "", port, is_path ? check : "");
}

/* A tag may have blanks inside, as Traefik's rules have. */
static struct str_list split_tags(const char *text)
{
    struct str_list tags = {0};

    for (struct bytes rest = bytes_str(text != NULL ? text : ""); rest.len > 0;) {
        struct bytes tag;

        rest = bytes_skip(rest, strspn((const char *)rest.data, " \t"));
        tag = bytes_cut(&rest, ',');
        while (tag.len > 0 && isblank(tag.data[tag.len - 1])) {
            tag.len--;
        }
        if (tag.len > 0) {
            LIST_ADD(tags.items, tags.n) = xstrndup((const char *)tag.data, tag.len);
        }
    }
    return tags;
}

int announce_spec_encode(const struct announce_spec *s, const char *node, const char *address,
    const struct catalog_check *check, char **ret_key, struct strbuf *out, struct err *reterr)
{
    const char *service =
        s->texts[ANNOUNCE_SERVICE] != NULL ? s->texts[ANNOUNCE_SERVICE] : STAND_IN;
    const char *given = s->texts[ANNOUNCE_ADDRESS];
    _cleanup_str_list_ struct str_list tags = split_tags(s->texts[ANNOUNCE_TAGS]);
    _cleanup_free_ char *id = given != NULL && catalog_address_is_valid(given)
        ? xasprintf("%s-%s-%u", service, given, s->port)
        : xasprintf("%s-%u", service, s->port);
    const struct catalog_instance x = {.service = service,
        .node = node,
        .id = id,
        .address = given != NULL ? given : address,
        .port = s->port,
        .is_leased = true,
        .says_farewell = true,
        .tags = tags.items,
        .n_tags = tags.n,
        .checks = check,
        .n_checks = check != NULL};

    *ret_key = catalog_instance_key(&x);
    return catalog_instance_encode(&x, out, reterr);
}

static int set_port(struct announce_spec *s, const char *text, struct err *reterr)
{
    char *end;
    long port = strtol(text, &end, 10);

    if (*end != '\0' || port < 1 || port > UINT16_MAX) {
        return err_set(reterr, -EINVAL, "\"%s\" is not a port: use a number from 1 to 65535", text);
    }
    s->port = (uint16_t)port;
    return 0;
}

static int judge_check(const char *text, struct err *reterr)
{
    _cleanup_free_ char *url = announce_check_url(text, STAND_IN, 1);
    _cleanup_free_ char *host = health_probe_host(url);

    return host != NULL ? 0
                        : err_set(reterr, -EINVAL,
                              "\"%s\" is not a check: use tcp, a path as /health, or a URL as "
                              "http://127.0.0.1:8080/health or tcp://127.0.0.1:5432",
                              text);
}

int announce_spec_set(
    struct announce_spec *s, enum announce_field field, const char *text, struct err *reterr)
{
    static const struct duration_rule interval_rule = {.min_ms = 100, .max_ms = 3600000};
    _cleanup_strbuf_ struct strbuf record = {0};
    _cleanup_free_ char *key = NULL;

    free(s->texts[field]);
    s->texts[field] = xstrdup(text);
    switch (field) {
    case ANNOUNCE_PORT:
        return set_port(s, text, reterr);
    case ANNOUNCE_CHECK:
        return judge_check(text, reterr);
    case ANNOUNCE_INTERVAL:
        return duration_parse(text, &interval_rule, &s->interval_ms, reterr);
    default:
        return announce_spec_encode(s, STAND_IN, STAND_IN, NULL, &key, &record, reterr);
    }
}

bool announce_spec_complete(struct announce_spec *s)
{
    if (s->texts[ANNOUNCE_SERVICE] == NULL || s->port == 0) {
        return announce_spec_equal(s, &(struct announce_spec){0});
    }
    if (s->texts[ANNOUNCE_CHECK] == NULL) {
        s->texts[ANNOUNCE_CHECK] = xstrdup("tcp");
    }
    return true;
}

bool announce_spec_equal(const struct announce_spec *a, const struct announce_spec *b)
{
    for (size_t i = 0; i < ANNOUNCE_FIELD_END; i++) {
        const char *x = a->texts[i], *y = b->texts[i];

        if (x != y && (x == NULL || y == NULL || strcmp(x, y) != 0)) {
            return false;
        }
    }
    return true;
}

struct announce_spec announce_spec_copy(const struct announce_spec *s)
{
    struct announce_spec copy = *s;

    for (size_t i = 0; i < ANNOUNCE_FIELD_END; i++) {
        copy.texts[i] = s->texts[i] != NULL ? xstrdup(s->texts[i]) : NULL;
    }
    return copy;
}

void announce_spec_deinit(struct announce_spec *s)
{
    for (size_t i = 0; i < ANNOUNCE_FIELD_END; i++) {
        free(TAKE_PTR(s->texts[i]));
    }
}
