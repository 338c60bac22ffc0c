/* The parts of a service file that depend on its host and its group.
 *
 * Keys keep SERVICE_HOST_NAME until their section ends: only then is their prefix known, and a key
 * with the host's name is the host's own. */
#include <errno.h>

#include "crc32c.h"
#include "key_inference.h"
#include "replace.h"
#include "scope.h"
#include "service_ini.h"
#include "site_keys.h"

static const char *host_name(const struct parser *p)
{
    const struct host_facts *h = p->origin->host;

    return h != NULL && h->name != NULL && h->name[0] != '\0' ? h->name : "HOST";
}

void service_ini_set_group(struct parser *p, struct bytes text)
{
    const struct host_facts *h = p->origin->host;
    struct service *s = &p->s;
    bool is_member = false;

    if (p->origin->group == NULL) {
        return;
    }
    s->group = xstrdup(p->origin->group);
    s->digest += bytes_hash(bytes_str(s->group));
    s->templates_digest = crc32c(0, text.data, text.len);
    LIST_ADD(s->layers.scopes, s->layers.n) = xasprintf(SITE_HOST_VALUES "%s/", host_name(p));
    LIST_ADD(s->own.scopes, s->own.n) = xstrdup(s->layers.scopes[0]);
    for (size_t i = 0; h != NULL && i < h->n_groups; i++) {
        LIST_ADD(s->layers.scopes, s->layers.n) = xasprintf(SITE_GROUP_VALUES "%s/", h->groups[i]);
        is_member = is_member || strcmp(h->groups[i], s->group) == 0;
    }
    if (!is_member) {
        LIST_ADD(s->layers.scopes, s->layers.n) = xasprintf(SITE_GROUP_VALUES "%s/", s->group);
    }
}

int service_ini_mark_host(struct parser *p, const char *value, char **ret)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.";
    const char *name = host_name(p);

    *ret = text_replace(value, "{{ .host }}", SERVICE_HOST_NAME);
    if (strstr(*ret, SERVICE_HOST_NAME) != NULL &&
        (name[strspn(name, plain)] != '\0' || name[0] == '.' || name[0] == '-')) {
        return fail(p,
            SERVICE_HOST_NAME " needs a name of letters, digits and -_. that begins with neither "
                              "dot nor hyphen; this host is '%s'. Give the agent another --name",
            name);
    }
    return 0;
}

bool service_ini_fill_host(const struct parser *p, char **text)
{
    _cleanup_free_ char *marked =
        *text != NULL && strstr(*text, SERVICE_HOST_NAME) != NULL ? *text : NULL;

    if (marked != NULL) {
        *text = text_replace(marked, SERVICE_HOST_NAME, host_name(p));
    }
    return marked != NULL;
}

int service_ini_set_only_on(struct parser *p, const char *value)
{
    struct str_list *names = p->section == IN_SERVICE ? &p->only_on : &p->file->hosts.only_on;

    *names = str_list_split(value);
    if (names->n == 0 || strpbrk(value, "*?[{!/") != NULL) {
        return fail(p,
            "only_on lists the names of hosts, as in: only_on = web1, web2. For any other "
            "condition, use when; this is '%s'",
            value);
    }
    return 0;
}

void service_ini_complete_hosts(struct parser *p)
{
    const bool is_service_off = p->only_on.n > 0 && !str_list_has(&p->only_on, host_name(p));

    for (struct service_file *f = p->s.files; f < p->s.files + p->s.n_files; f++) {
        struct file_hosts *h = &f->hosts;

        if (h->only_on.n == 0) {
            str_list_put_all(&h->only_on, &p->only_on);
        }
        h->is_off =
            is_service_off || (h->only_on.n > 0 && !str_list_has(&h->only_on, host_name(p)));
    }
}

/* The hosts of a group get the right to read the named keys. */
static bool reaches_layers(const char *key)
{
    _cleanup_free_ char *below = scope_below(key);

    return key[0] == '\0' || bytes_starts_with(bytes_str(below), BYTES_LITERAL(SITE_HOST_VALUES)) ||
        bytes_starts_with(bytes_str(below), BYTES_LITERAL(SITE_GROUP_VALUES)) ||
        strcmp(key, SITE_NOTICE) == 0 || scope_covers(BYTES_LITERAL(SITE_DERIVED), bytes_str(key));
}

int service_ini_name_key(struct parser *p, const char *key, bool is_own)
{
    struct service *s = &p->s;

    LIST_ADD(s->named.scopes, s->named.n) = xstrdup(key);
    if (s->group != NULL && reaches_layers(key)) {
        return fail(p,
            "a service of a group may not name the key %s, since its hosts could read the "
            "values of other hosts. Name a key such as /web: it includes the values for the "
            "host and its groups. " OTHER_HOSTS_ADVICE,
            key[0] != '\0' ? key : "/");
    }
    if (s->group != NULL && strstr(key, "{{") != NULL) {
        return fail(p, "a key knows only " SERVICE_HOST_NAME "; this is '%s'", key);
    }
    if (is_own) {
        LIST_ADD(s->own.scopes, s->own.n) = xstrdup(key);
    }
    return 0;
}

int service_ini_name_keys(struct parser *p)
{
    bool is_prefix_own = service_ini_fill_host(p, &p->file->prefix);

    (void)service_ini_fill_host(p, &p->file->each);
    (void)service_ini_fill_host(p, &p->file->when);
    (void)service_ini_fill_host(p, &p->file->instances);
    for (size_t i = 0; i < p->n_keys; i++) {
        bool is_own = service_ini_fill_host(p, &p->keys[i]) || is_prefix_own;
        _cleanup_free_ char *key = xasprintf("%s%s", p->file->prefix, p->keys[i]);

        if (service_ini_name_key(p, key, is_own) < 0) {
            return -EINVAL;
        }
    }
    return 0;
}
