/* A `server` line with anything unusual counts as an ordinary line, so its change needs a reload:
 * quotes, variables, a host name, or a place within `.if`. */
#include "haproxy_diff.h"

#include <arpa/inet.h>

#include "alloc.h"

#define BLANKS " \t\r"
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:"
#define LINE_CHARACTERS NAME_CHARACTERS BLANKS "/,[]()+="

enum {
    LINE_BYTES_MAX = 2000, /* a command must fit into HAProxy's buffer of 16 KB */
    WORDS_MAX = 60,        /* HAProxy's limit is 64 */
};

/* ---- reading ---- */

struct reader {
    struct haproxy_config *config;
    char *backend; /* owned; the name of the section, if it is a backend */
    bool is_in_defaults;
    int if_depth;
};

struct line {
    const char *words[WORDS_MAX]; /* "" after the last */
    size_t n;
    bool is_plain;
};

static bool has_only(const char *text, const char *characters)
{
    return text[0] != '\0' && text[strspn(text, characters)] == '\0';
}

static struct line split_line(char *text)
{
    struct line l = {0};
    char *rest = NULL;

    text[strcspn(text, "#")] = '\0';
    l.is_plain = has_only(text, LINE_CHARACTERS) && strlen(text) <= LINE_BYTES_MAX;
    for (size_t i = 0; i < WORDS_MAX; i++) {
        const char *word = l.n == i ? strtok_r(i == 0 ? text : NULL, BLANKS, &rest) : NULL;

        l.words[i] = word != NULL ? word : "";
        l.n += word != NULL;
    }
    l.is_plain = l.is_plain && l.n < WORDS_MAX;
    return l;
}

static bool read_address(const char *text, struct haproxy_server *s)
{
    const char *colon = strrchr(text, ':');
    _cleanup_free_ char *host = NULL;
    struct in6_addr binary;
    int family;

    if (colon == NULL || !has_only(colon + 1, "0123456789") || strlen(colon) > strlen(":65535")) {
        return false;
    }
    host = text[0] == '[' && colon[-1] == ']' ? xstrndup(text + 1, (size_t)(colon - text) - 2)
                                              : xstrndup(text, (size_t)(colon - text));
    family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET;
    s->port = (unsigned)strtoul(colon + 1, NULL, 10);
    return inet_pton(family, host, &binary) == 1 &&
        inet_ntop(family, &binary, s->address, sizeof(s->address)) != NULL;
}

static bool read_server(struct reader *r, const struct line *l)
{
    struct haproxy_config *c = r->config;
    struct haproxy_server s = {.backend = c->n_backends - 1, .offset = c->rest.len};
    struct strbuf options = {0};

    if (strcmp(l->words[0], "server") != 0 || !l->is_plain || r->if_depth != 0) {
        return false;
    }
    if (!has_only(r->backend, NAME_CHARACTERS) || !has_only(l->words[1], NAME_CHARACTERS)) {
        return false;
    }
    if (!read_address(l->words[2], &s)) {
        return false;
    }
    for (size_t i = 3; i <= l->n; i++) {
        strbuf_printf(&options, " %s", l->words[i]);
    }
    s.name = xasprintf("%s/%s", r->backend, l->words[1]);
    s.options = strbuf_take_cstr(&options);
    LIST_ADD(c->servers, c->n_servers) = s;
    return true;
}

static struct haproxy_traits traits_of(const struct line *l)
{
    static const char *const inherited[] = {"default-server", "dynamic-cookie-key"};
    const int found = names_find(inherited, ARRAY_SIZE(inherited), l->words[0]);
    struct haproxy_traits t = {.inherited = found >= 0 ? inherited[found] : NULL};

    if (strcmp(l->words[0], "hash-type") == 0) {
        t.ordered = "hash-type without ids";
    } else if (strcmp(l->words[0], "balance") == 0 && strcmp(l->words[1], "first") == 0) {
        t.ordered = "balance first without ids";
    }
    return t;
}

/* The sections `peers` and `ring` have `server` lines too. */
static void follow_sections(struct reader *r, const struct line *l)
{
    static const char *const sections[] = {"backend", "listen", "defaults", "global", "frontend",
        "peers", "ring", "resolvers", "mailers", "userlist", "cache", "program", "http-errors",
        "log-forward", "log-profile", "fcgi-app", "crt-store", "traces", "acme"};
    const char *word = l->words[0];

    r->if_depth += (strcmp(word, ".if") == 0) - (strcmp(word, ".endif") == 0);
    if (names_find(sections, ARRAY_SIZE(sections), word) < 0) {
        return;
    }
    free(TAKE_PTR(r->backend));
    r->is_in_defaults = strcmp(word, "defaults") == 0;
    if (strcmp(word, "backend") == 0 || strcmp(word, "listen") == 0) {
        r->backend = xstrdup(r->if_depth == 0 ? l->words[1] : "");
        LIST_ADD(r->config->backends, r->config->n_backends) = (struct haproxy_backend){0};
    }
}

static bool has_word(const struct line *l, const char *word)
{
    return names_find(l->words, l->n, word) >= 0;
}

static void read_line(struct reader *r, struct bytes raw)
{
    struct haproxy_config *c = r->config;
    _cleanup_free_ char *text = xstrndup((const char *)raw.data, raw.len);
    const bool has_braces = strstr(text, "{{") != NULL;
    const struct line l = split_line(text);

    if (l.n == 0) {
        return;
    }
    follow_sections(r, &l);
    if (r->is_in_defaults) {
        haproxy_traits_add(&c->defaults, traits_of(&l));
    }
    if (r->backend != NULL) {
        struct haproxy_backend *b = &c->backends[c->n_backends - 1];
        const bool is_server = has_word(&l, "server") && strcmp(l.words[0], "timeout") != 0;

        haproxy_traits_add(&b->traits, traits_of(&l));
        b->has_braces = b->has_braces || has_braces;
        b->lacks_ids = b->lacks_ids || (is_server && !has_word(&l, "id"));
        if (read_server(r, &l)) {
            return;
        }
    }
    strbuf_append_bytes(&c->rest, raw);
    strbuf_append_char(&c->rest, '\n');
}

static int compare_names(const void *a, const void *b)
{
    return strcmp((*(const struct haproxy_server *const *)a)->name,
        (*(const struct haproxy_server *const *)b)->name);
}

struct haproxy_config haproxy_config_parse(struct bytes text)
{
    struct haproxy_config c = {0};
    struct reader r = {.config = &c};

    while (text.len > 0) {
        read_line(&r, bytes_cut(&text, '\n'));
    }
    free(r.backend);
    c.by_name = xcalloc(c.n_servers + 1, sizeof(void *));
    for (size_t i = 0; i < c.n_servers; i++) {
        c.by_name[i] = &c.servers[i];
    }
    qsort(c.by_name, c.n_servers, sizeof(void *), compare_names);
    return c;
}

void haproxy_config_deinit(struct haproxy_config *c)
{
    for (size_t i = 0; i < c->n_servers; i++) {
        free(c->servers[i].name);
        free(c->servers[i].options);
    }
    free(c->servers);
    free(c->by_name);
    free(c->backends);
    strbuf_deinit(&c->rest);
}

/* ---- the difference ---- */

bool haproxy_server_has(const struct haproxy_server *s, const char *word)
{
    _cleanup_free_ char *padded = xasprintf(" %s ", word);

    return strstr(s->options, padded) != NULL;
}

void haproxy_traits_add(struct haproxy_traits *to, struct haproxy_traits more)
{
    to->inherited = to->inherited != NULL ? to->inherited : more.inherited;
    to->ordered = to->ordered != NULL ? to->ordered : more.ordered;
}

/* Also a removal gives the later servers other ids. */
static const char *obstacle_of_order(
    const struct haproxy_backend *b, struct haproxy_traits defaults)
{
    haproxy_traits_add(&defaults, b->traits);
    return b->lacks_ids ? defaults.ordered : NULL;
}

const char *haproxy_backend_obstacle(
    const struct haproxy_backend *b, struct haproxy_traits defaults)
{
    haproxy_traits_add(&defaults, b->traits);
    return defaults.inherited != NULL ? defaults.inherited : obstacle_of_order(b, defaults);
}

/* The first backup in the file serves, and the other options give a server a state at its start. */
static const char *obstacle_of_server(const struct haproxy_server *s)
{
    static const char *const words[] = {"backup", "disabled", "track", "agent-check"};

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (haproxy_server_has(s, words[i])) {
            return words[i];
        }
    }
    return NULL;
}

static const struct haproxy_server *find(
    const struct haproxy_config *c, const struct haproxy_server *s)
{
    const struct haproxy_server *const *found =
        bsearch(&s, c->by_name, c->n_servers, sizeof(void *), compare_names);

    return found != NULL ? *found : NULL;
}

static bool has_equal_names(const struct haproxy_config *c)
{
    for (size_t i = 1; i < c->n_servers; i++) {
        if (compare_names(&c->by_name[i - 1], &c->by_name[i]) == 0) {
            return true;
        }
    }
    return false;
}

static bool add_new(
    struct haproxy_diff *d, const struct haproxy_config *c, const struct haproxy_server *s)
{
    d->obstacle = haproxy_backend_obstacle(&c->backends[s->backend], d->defaults);
    if (d->obstacle == NULL) {
        d->obstacle = obstacle_of_server(s);
    }
    LIST_ADD(d->steps, d->n) = (struct haproxy_step){HAPROXY_ADD, s};
    return d->obstacle == NULL;
}

static bool add_wanted(
    struct haproxy_diff *d, const struct haproxy_config *before, const struct haproxy_config *after)
{
    const struct haproxy_server *last = before->servers;

    for (size_t i = 0; i < after->n_servers; i++) {
        const struct haproxy_server *s = &after->servers[i], *old = find(before, s);
        bool stays;

        if (old == NULL) {
            if (!add_new(d, after, s)) {
                return false;
            }
            continue;
        }
        if (old < last || old->offset != s->offset || strcmp(old->options, s->options) != 0) {
            return false;
        }
        last = old;
        stays = old->port == s->port && strcmp(old->address, s->address) == 0;
        LIST_ADD(d->steps, d->n) = (struct haproxy_step){stays ? HAPROXY_KEEP : HAPROXY_MOVE, s};
    }
    return true;
}

bool haproxy_diff_add(
    struct haproxy_diff *d, const struct haproxy_config *before, const struct haproxy_config *after)
{
    if (!bytes_eq(strbuf_bytes(&before->rest), strbuf_bytes(&after->rest))) {
        return false;
    }
    if (has_equal_names(before) || has_equal_names(after)) {
        return false;
    }
    haproxy_traits_add(&d->defaults, after->defaults);
    if (!add_wanted(d, before, after)) {
        return false;
    }
    for (size_t i = 0; i < before->n_servers && d->obstacle == NULL; i++) {
        const struct haproxy_server *s = &before->servers[i];

        if (find(after, s) == NULL) {
            d->obstacle = obstacle_of_order(&before->backends[s->backend], d->defaults);
            LIST_ADD(d->steps, d->n) = (struct haproxy_step){HAPROXY_REMOVE, s};
        }
    }
    return d->obstacle == NULL;
}
