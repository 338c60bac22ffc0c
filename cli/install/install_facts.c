/* A login script may print anything around the answers, and a host may lie. So unknown lines are
 * ignored, and each fact keeps only harmless characters. */
#include "install_facts.h"

#include <ctype.h>
#include <inttypes.h>

#include "address.h"
#include "alloc.h"
#include "install_join.h"
#include "v3.h"

enum { WORD_BYTES_MAX = 255, ADDRESSES_MAX = 32, CLIENT_PORT = 2379, PEER_PORT = 2380 };

static const char *keep_word(struct arena *a, struct bytes b)
{
    char word[WORD_BYTES_MAX + 1] = "";
    size_t n = 0;

    for (size_t i = 0; i < b.len && n < WORD_BYTES_MAX; i++) {
        const bool is_sign = b.data[i] != '\0' && strchr("+.:_-/[]", b.data[i]) != NULL;

        if (is_sign || (isascii(b.data[i]) && isalnum(b.data[i]))) {
            word[n++] = (char)b.data[i];
        }
    }
    return text_keep(a, word);
}

struct bytes install_answer(struct bytes text, const char *name)
{
    while (text.len > 0) {
        struct bytes line = bytes_cut(&text, '\n');

        if (bytes_is(bytes_cut(&line, '='), name)) {
            return line;
        }
    }
    return BYTES_LITERAL("");
}

static const char *word_of(struct arena *a, struct bytes text, const char *name)
{
    return keep_word(a, install_answer(text, name));
}

static bool says_yes(struct bytes text, const char *name)
{
    return bytes_is(install_answer(text, name), "yes");
}

/* "" unless the URL names a single address. */
static const char *place_of(struct arena *a, const char *url, bool with_port)
{
    _cleanup_address_ struct address place = {0};
    _cleanup_free_ char *text = NULL;

    if (address_parse(url, ADDRESS_CLIENT_URL, &place, NULL) < 0) {
        return "";
    }
    if (place.host == NULL || address_is_any(&place)) {
        return "";
    }
    text = with_port ? xasprintf("%s/%u", place.host, place.port) : xstrdup(place.host);
    return text_keep(a, text);
}

/* Two clusters founded at the same private address differ only in their CA. */
static const char *cluster_id_of(struct arena *a, struct bytes facts)
{
    json_auto_t *reply = json_of_text(install_answer(facts, "members"));
    const uint64_t id = v3_uint(json_object_get(reply, "header"), "cluster_id");
    _cleanup_free_ char *text = xasprintf("%" PRIu64 "/%s", id, word_of(a, facts, "ca"));

    return id != 0 ? text_keep(a, text) : "";
}

/* ---- a host ---- */

static unsigned port_or(const char *word, unsigned usual)
{
    const unsigned long port = strtoul(word, NULL, 10);

    return port > 0 && port <= UINT16_MAX ? (unsigned)port : usual;
}

static struct install_network network_of(struct arena *a, struct bytes text)
{
    struct install_network n = {.named = "",
        .outer = "",
        .routed = word_of(a, text, "routed"),
        .client_port = port_or(word_of(a, text, "client_port"), CLIENT_PORT),
        .peer_port = port_or(word_of(a, text, "peer_port"), PEER_PORT),
        .taken_port = word_of(a, text, "taken"),
        .configured = place_of(a, word_of(a, text, "peer_url"), false)};

    for (struct bytes rest = install_answer(text, "addresses");
        rest.len > 0 && n.own.n < ADDRESSES_MAX;) {
        const char *address = keep_word(a, bytes_cut(&rest, ' '));

        if (address[0] != '\0' && !texts_have(n.own, address)) {
            texts_add(a, &n.own, address);
        }
    }
    return n;
}

struct install_host install_host_parse(struct arena *a, const char *target, struct bytes text)
{
    static const char *const roles[] = {"new", "joining", "agent", "member"};
    const int role = names_find(roles, ARRAY_SIZE(roles), word_of(a, text, "role"));

    return (struct install_host){.target = target,
        .name = word_of(a, text, "name"),
        .machine = word_of(a, text, "machine"),
        .release = word_of(a, text, "release"),
        .build = word_of(a, text, "build"),
        .role = role >= 0 ? (enum install_role)role : INSTALL_MEMBER, /* it may have data */
        .cluster_id = cluster_id_of(a, text),
        .kept_ca = word_of(a, text, "kept_ca"),
        .stopped = word_of(a, text, "stopped"),
        .date = word_of(a, text, "date"),
        .has_systemd = says_yes(text, "systemd"),
        .is_packaged = says_yes(text, "packaged"),
        .is_unfinished = says_yes(text, "unfinished"),
        .is_pinned = says_yes(text, "pinned"),
        .is_uninstalled = says_yes(text, "uninstalled"),
        .is_expelled = says_yes(text, "expelled"),
        .network = network_of(a, text)};
}

void install_probes_parse(struct arena *a, struct bytes text, struct install_network *ret)
{
    ret->listens = ret->listens || says_yes(text, "listens");
    while (text.len > 0) {
        struct bytes line = bytes_cut(&text, '\n');
        const struct bytes result = bytes_cut(&line, '=');

        if (bytes_is(result, "open")) {
            texts_add(a, &ret->open, keep_word(a, line));
        } else if (bytes_is(result, "refused")) {
            texts_add(a, &ret->refused, keep_word(a, line));
        }
    }
}

/* ---- the cluster ---- */

const struct install_member *install_find_member(const struct install_cluster *c, const char *name)
{
    for (size_t i = 0; i < c->n_members; i++) {
        if (strcmp(c->members[i].name, name) == 0) {
            return &c->members[i];
        }
    }
    return NULL;
}

struct known_host *install_find_known(const struct install_cluster *c, const char *name)
{
    for (size_t i = 0; i < c->n_hosts; i++) {
        if (strcmp(c->hosts[i].name, name) == 0) {
            return &c->hosts[i];
        }
    }
    return NULL;
}

bool install_is_foreign(const struct install_host *h, const struct install_cluster *c)
{
    if (h->kept_ca[0] == '\0' || h->is_expelled) {
        return false;
    }
    return c->cas.n > 0 && !texts_have(c->cas, h->kept_ca);
}

void install_host_review(struct install_host *h, const struct install_cluster *c)
{
    const bool is_forgotten =
        h->role == INSTALL_AGENT && c->id[0] != '\0' && install_find_known(c, h->name) == NULL;

    if (h->is_uninstalled && (h->is_expelled || is_forgotten) && !install_is_foreign(h, c)) {
        h->role = INSTALL_NEW;
    }
}

static const char *first_url(struct arena *a, const json_t *member, const char *kind)
{
    const char *url = json_string_value(json_array_get(json_object_get(member, kind), 0));

    return url != NULL ? keep_word(a, bytes_str(url)) : "";
}

static bool has_status(const json_t *member, const json_t *rows)
{
    v3_for_each (row, rows) {
        const json_t *header = json_object_get(json_object_get(row, "status"), "header");

        if (header != NULL && v3_uint(header, "member_id") == v3_uint(member, "ID")) {
            return true;
        }
    }
    return false;
}

static void read_members(struct arena *a, struct bytes text, struct install_cluster *c)
{
    json_auto_t *reply = json_of_text(install_answer(text, "members"));
    json_auto_t *statuses = json_of_text(install_answer(text, "statuses"));
    const json_t *members = json_object_get(reply, "members");

    v3_for_each (row, statuses) {
        const char *hook = v3_text(json_object_get(row, "options"), INSTALL_HOOK_OPTION);

        if (hook[0] != '\0' && !texts_have(c->hooks, hook)) {
            texts_add(a, &c->hooks, hook);
        }
    }
    c->members = arena_calloc(a, json_array_size(members) + 1, sizeof(*c->members));
    v3_for_each (member, members) {
        const char *url = first_url(a, member, "clientURLs");

        c->members[c->n_members++] =
            (struct install_member){.name = keep_word(a, bytes_str(v3_text(member, "name"))),
                .client = place_of(a, url, true),
                .peer = place_of(a, first_url(a, member, "peerURLs"), true),
                .is_voter = !v3_bool(member, "isLearner"),
                .answers = has_status(member, statuses)};
    }
}

/* {the last part of a key: its value}, the caller's. */
static json_t *read_keys(struct arena *a, struct bytes text, const char *name)
{
    json_auto_t *reply = json_of_text(install_answer(text, name));
    json_t *all = json_object();

    v3_for_each (kv, json_object_get(reply, "kvs")) {
        _cleanup_free_ char *key = NULL, *value = NULL;

        (void)v3_bytes(kv, "key", &key);
        (void)v3_bytes(kv, "value", &value);
        json_object_set_new(all, keep_word(a, bytes_str(basename(key))), text_json(value));
    }
    return all;
}

static void read_hosts(struct arena *a, struct bytes text, struct install_cluster *c)
{
    json_auto_t *all = read_keys(a, text, "records"), *alive = read_keys(a, text, "alive");
    const json_t *unused;
    const char *name;

    json_object_update_new(all, read_keys(a, text, "groups"));
    c->hosts = arena_calloc(a, json_object_size(all) + 1, sizeof(*c->hosts));
    json_object_foreach(all, name, unused)
    {
        json_auto_t *entry = json_of_text(bytes_str(v3_text(all, name)));
        const bool has_expired = json_array_size(json_object_get(entry, "groups")) == 0;

        c->hosts[c->n_hosts++] = (struct known_host){text_keep(a, name),
            field_texts(a, entry, has_expired ? "former" : "groups"),
            json_object_get(alive, name) != NULL};
    }
}

struct install_cluster install_cluster_parse(struct arena *a, struct bytes text)
{
    json_auto_t *named = read_keys(a, text, "name"), *tokens = read_keys(a, text, "tokens");
    struct install_cluster c = {
        .id = cluster_id_of(a, text), .name = keep_word(a, bytes_str(v3_text(named, "name")))};
    const json_t *unused;
    const char *id;

    read_members(a, text, &c);
    read_hosts(a, text, &c);
    for (struct bytes rest = install_answer(text, "cas"); rest.len > 0;) {
        texts_add(a, &c.cas, keep_word(a, bytes_cut(&rest, ' ')));
    }
    json_object_foreach(tokens, id, unused)
    {
        texts_add(a, &c.tokens, id);
    }
    return c;
}
