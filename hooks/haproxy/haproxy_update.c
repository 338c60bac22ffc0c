/* HAProxy itself says which files are configurations, maps and lists. So the defaults of files that
 * Decree does not manage count too. No command changes anything before all files are understood.
 *
 * A map or a list is replaced as a whole, since the order of its entries matters. HAProxy would
 * publish an incomplete list, so each entry must be confirmed before the commit. */
#include "haproxy_update.h"

#include <stdio.h>

#include "file.h"
#include "haproxy_answers.h"
#include "haproxy_entries.h"
#include "haproxy_servers.h"
#include "str_list.h"

enum {
    INPUT_BYTES_MAX = 256 * 1024 * 1024,
    ENTRIES_MAX = 100 * 1000, /* each takes a command, so a reload would be much quicker */
};

struct changed_file {
    const char *path, *before, *after;
};

/* A map or an ACL list. */
struct patterns {
    bool is_map;
    const char *name; /* as a word of a command, with its blank */
    const char *text;
};

/* All lives until the helper exits. */
struct update {
    int fd;
    struct str_list configs, maps, lists; /* paths, as HAProxy spells them */
    struct haproxy_diff diff;
    struct patterns *changed;
    size_t n_changed;
};

/* ---- the files of HAProxy ---- */

static struct str_list ask_for_configs(int fd)
{
    _cleanup_free_ char *answer = haproxy_ask(fd, "show env HAPROXY_CFGFILES");

    return haproxy_config_paths(answer);
}

static struct str_list ask_for_patterns(int fd, const char *kind)
{
    _cleanup_free_ char *answer = haproxy_ask(fd, "show %s", kind);

    return haproxy_pattern_paths(answer);
}

static bool is_same_file(const char *a, const char *b)
{
    struct stat of_a, of_b;

    if (stat(a, &of_a) < 0 || stat(b, &of_b) < 0) {
        return false;
    }
    return of_a.st_dev == of_b.st_dev && of_a.st_ino == of_b.st_ino;
}

static void add_defaults_of(struct update *u, const char *path)
{
    _cleanup_strbuf_ struct strbuf text = {0};
    _cleanup_(haproxy_config_deinit) struct haproxy_config config = {0};

    if (path[0] != '/' || file_read(path, INPUT_BYTES_MAX, &text, NULL) < 0) {
        haproxy_give_up(HAPROXY_FAILED, "cannot read HAProxy's configuration %s", path);
    }
    config = haproxy_config_parse(strbuf_bytes(&text));
    haproxy_traits_add(&u->diff.defaults, config.defaults);
}

/* ---- the plan ---- */

static void plan_servers(struct update *u, struct changed_file f)
{
    const struct haproxy_config before = haproxy_config_parse(bytes_str(f.before));
    const struct haproxy_config after = haproxy_config_parse(bytes_str(f.after));

    for (size_t i = 0; i < u->configs.n; i++) {
        if (!is_same_file(u->configs.items[i], f.path)) {
            add_defaults_of(u, u->configs.items[i]);
        }
    }
    if (haproxy_diff_add(&u->diff, &before, &after)) {
        return;
    }
    if (u->diff.obstacle != NULL) {
        haproxy_give_up(HAPROXY_OBSTACLE, "with %s, the socket would give another result than %s",
            u->diff.obstacle, f.path);
    }
    haproxy_give_up(HAPROXY_OTHER_DIFFERENCE,
        "%s differs in more than the names and IP addresses of servers", f.path);
}

static bool append_entry(struct strbuf *words, bool is_map, struct bytes key, struct bytes value)
{
    return haproxy_append_word(words, key) && (!is_map || haproxy_append_word(words, value));
}

static void plan_patterns(struct update *u, struct changed_file f, const char *path, bool is_map)
{
    struct bytes rest = bytes_str(f.after), key, value;
    struct strbuf name = {0};
    bool fits = haproxy_append_word(&name, bytes_str(path));

    for (size_t n = 0; fits && haproxy_next_entry(&rest, is_map, &key, &value); n++) {
        _cleanup_strbuf_ struct strbuf words = {0};

        fits = n < ENTRIES_MAX && append_entry(&words, is_map, key, value);
    }
    if (!fits) {
        haproxy_give_up(HAPROXY_OTHER_DIFFERENCE,
            "%s has too many entries, or an entry that is empty, too long or not printable",
            f.path);
    }
    LIST_ADD(u->changed, u->n_changed) =
        (struct patterns){is_map, strbuf_take_cstr(&name), f.after};
}

static void plan_file(struct update *u, struct changed_file f)
{
    const size_t n_before = u->n_changed;

    for (size_t i = 0; i < u->configs.n; i++) {
        if (is_same_file(u->configs.items[i], f.path)) {
            plan_servers(u, f);
            return;
        }
    }
    for (size_t i = 0; i < u->maps.n; i++) {
        if (is_same_file(u->maps.items[i], f.path)) {
            plan_patterns(u, f, u->maps.items[i], true);
        }
    }
    for (size_t i = 0; i < u->lists.n; i++) {
        const char *path = u->lists.items[i];

        if (is_same_file(path, f.path) && names_find(u->maps.items, u->maps.n, path) < 0) {
            plan_patterns(u, f, path, false);
        }
    }
    if (u->n_changed == n_before) {
        haproxy_give_up(HAPROXY_OTHER_DIFFERENCE,
            "HAProxy has not loaded %s as a configuration, a map or an ACL list", f.path);
    }
}

/* ---- maps and lists ---- */

static const char *kind_of(const struct patterns *p)
{
    return p->is_map ? "map" : "acl";
}

static bool has_entries(int fd, const struct patterns *p)
{
    _cleanup_free_ char *answer = haproxy_ask(fd, "show %s%s", kind_of(p), p->name);

    return haproxy_shows_entries(answer, bytes_str(p->text), p->is_map);
}

static void replace_patterns(int fd, const struct patterns *p)
{
    _cleanup_free_ char *prepared = haproxy_ask(fd, "prepare %s%s", kind_of(p), p->name);
    const unsigned long version = haproxy_number_after(prepared, ":");
    struct bytes rest = bytes_str(p->text), key, value;
    bool ok = version != 0;

    while (ok && haproxy_next_entry(&rest, p->is_map, &key, &value)) {
        _cleanup_strbuf_ struct strbuf words = {0};
        _cleanup_free_ char *answer = NULL;

        (void)append_entry(&words, p->is_map, key, value);
        answer =
            haproxy_ask(fd, "add %s @%lu%s%s", kind_of(p), version, p->name, strbuf_cstr(&words));
        ok = answer[0] == '\0';
    }
    if (ok) {
        free(haproxy_ask(fd, "commit %s @%lu%s", kind_of(p), version, p->name));
    }
    if (!ok || !has_entries(fd, p)) {
        haproxy_give_up(HAPROXY_FAILED, "HAProxy has not taken the entries of%s", p->name);
    }
}

/* ---- the helper ---- */

static const char *next_text(struct bytes *input)
{
    if (input->len == 0 || input->data[input->len - 1] != '\0') {
        haproxy_give_up(HAPROXY_FAILED, "the list of changed files is incomplete");
    }
    return (const char *)bytes_cut(input, '\0').data;
}

void haproxy_update_main(const char *socket_path)
{
    struct update u = {.fd = haproxy_connect(socket_path)};
    struct strbuf input = {0};
    struct bytes rest;
    const char *memo;

    if (file_read_fd(STDIN_FILENO, INPUT_BYTES_MAX, &input) < 0) {
        haproxy_give_up(HAPROXY_OTHER_DIFFERENCE, "the changed files are too large");
    }
    rest = strbuf_bytes(&input);
    memo = next_text(&rest);
    u.configs = ask_for_configs(u.fd);
    u.maps = ask_for_patterns(u.fd, "map");
    u.lists = ask_for_patterns(u.fd, "acl");
    while (rest.len > 0) {
        struct changed_file f = {.path = next_text(&rest)};

        f.before = next_text(&rest);
        f.after = next_text(&rest);
        plan_file(&u, f);
    }
    memo = haproxy_servers_update(u.fd, &u.diff, memo);
    for (size_t i = 0; i < u.n_changed; i++) {
        replace_patterns(u.fd, &u.changed[i]);
    }
    (void)fputs(memo, stderr);
    _exit(HAPROXY_UPDATED);
}
