#include "members.h"

#include <inttypes.h>
#include <openssl/evp.h>

#include "address.h"
#include "raft.h"
#include "wire.h"

void members_deinit(struct members *m)
{
    decree_assert(m->n <= RAFT_MEMBERS_MAX);
    arena_deinit(&m->arena);
    *m = (struct members){0};
}

struct store_member *members_find(const struct members *m, uint64_t id)
{
    decree_assert(m->n <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < m->n; i++) {
        if (m->list[i].id == id) {
            return &m->list[i];
        }
    }
    return NULL;
}

struct store_member *members_find_name(const struct members *m, const char *name)
{
    decree_assert(m->n <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < m->n; i++) {
        if (strcmp(m->list[i].name, name) == 0) {
            return &m->list[i];
        }
    }
    return NULL;
}

bool members_is_removed(const struct members *m, uint64_t id)
{
    decree_assert(m->n_removed <= MEMBERS_REMOVED_MAX);
    for (size_t i = 0; i < m->n_removed; i++) {
        if (m->removed[i] == id) {
            return true;
        }
    }
    return false;
}

bool members_has_url(const struct store_member *member, const char *url)
{
    decree_assert(member->n_peer_urls <= MEMBERS_URLS_MAX);
    for (size_t i = 0; i < member->n_peer_urls; i++) {
        if (strcmp(member->peer_urls[i], url) == 0) {
            return true;
        }
    }
    return false;
}

const struct store_member *members_find_url(const struct members *m, const char *url)
{
    decree_assert(m->n <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < m->n; i++) {
        if (members_has_url(&m->list[i], url)) {
            return &m->list[i];
        }
    }
    return NULL;
}

bool members_same_urls(const struct store_member *member, const char *const *urls, size_t n)
{
    decree_assert(urls != NULL || n == 0);
    for (size_t i = 0; i < n; i++) {
        if (!members_has_url(member, urls[i])) {
            return false;
        }
    }
    return n == member->n_peer_urls;
}

/* ---- ids ---- */

static uint64_t sha1_head(const void *data, size_t len)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    uint64_t head = 0;

    decree_assert(data != NULL || len == 0);
    if (EVP_Digest(data, len, digest, NULL, EVP_sha1(), NULL) != 1) {
        decree_fatal("libcrypto has no SHA-1: member ids cannot be computed");
    }
    for (int i = 0; i < 8; i++) {
        head = head << 8 | digest[i];
    }
    return head;
}

/* As etcd computes a member's id, from its sorted peer URLs and the token. */
static uint64_t id_of(const char *const *peer_urls, size_t n, const char *token)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    for (size_t i = 0; i < n; i++) {
        decree_assert(i == 0 || strcmp(peer_urls[i - 1], peer_urls[i]) <= 0);
        strbuf_append_str(&s, peer_urls[i]);
    }
    strbuf_append_str(&s, token);
    return sha1_head(s.data, s.len);
}

uint64_t members_cluster_id(const struct members *m)
{
    _cleanup_strbuf_ struct strbuf s = {0};

    decree_assert(m->n != 0);
    for (size_t i = 0; i < m->n; i++) {
        for (int shift = 56; shift >= 0; shift -= 8) {
            enc_u8(&s, (uint8_t)(m->list[i].id >> shift));
        }
    }
    return sha1_head(s.data, s.len);
}

uint64_t members_fresh_id(
    const struct members *m, const char *const *peer_urls, size_t n, uint64_t nonce)
{
    uint64_t id;

    decree_assert(m->token != NULL && n > 0);
    do {
        _cleanup_free_ char *salted = xasprintf("%s%" PRIu64, m->token, nonce++);

        id = id_of(peer_urls, 1, salted); /* a client lists its URLs in any order */
    } while (id == 0 || members_find(m, id) != NULL || members_is_removed(m, id));
    return id;
}

bool members_has_vote(const struct store_member *member)
{
    decree_assert(!member->learner || !member->joining);
    return !member->learner && !member->joining;
}

struct raft_conf members_conf(const struct members *m)
{
    struct raft_conf conf = {0};

    decree_assert(m->n <= RAFT_MEMBERS_MAX);
    for (size_t i = 0; i < m->n; i++) {
        conf.members[conf.n++] =
            (struct raft_member){.id = m->list[i].id, .learner = !members_has_vote(&m->list[i])};
    }
    return conf;
}

/* ---- the initial cluster ---- */

static int by_id(const void *a, const void *b)
{
    const struct store_member *x = a;
    const struct store_member *y = b;

    decree_assert(x->name != NULL && y->name != NULL); /* no unused place of the list */
    return (x->id > y->id) - (x->id < y->id);
}

static const char *arena_str(struct arena *a, struct bytes b)
{
    decree_assert(a->limit == 0); /* so the copy cannot fail */
    return (const char *)arena_copy(a, b).data;
}

/* Adds a URL in order: the member's id is computed from sorted URLs. */
static void add_peer_url(struct members *m, struct store_member *member, struct bytes url)
{
    const char **urls = arena_calloc(&m->arena, member->n_peer_urls + 1, sizeof(*urls));
    const char *added = arena_str(&m->arena, url);
    size_t at = 0;

    decree_assert(member->n_peer_urls < MEMBERS_URLS_MAX);
    while (at < member->n_peer_urls && strcmp(member->peer_urls[at], added) < 0) {
        urls[at] = member->peer_urls[at];
        at++;
    }
    urls[at] = added;
    for (size_t i = at; i < member->n_peer_urls; i++) {
        urls[i + 1] = member->peer_urls[i];
    }
    member->peer_urls = urls;
    member->n_peer_urls++;
}

static int add_pair(struct members *m, struct bytes pair, struct err *reterr)
{
    const uint8_t *eq = memchr(pair.data, '=', pair.len);
    _cleanup_free_ char *name = NULL;
    _cleanup_free_ char *url = NULL;
    _cleanup_address_ struct address address = {0};
    struct store_member *member;
    int err;

    decree_assert(m->n <= RAFT_MEMBERS_MAX);
    if (eq == NULL || eq == pair.data) {
        return err_set(reterr, DECREE_EINVALID_CONFIG, "\"%.*s\" must be NAME=URL", (int)pair.len,
            (const char *)pair.data);
    }
    name = xstrndup((const char *)pair.data, (size_t)(eq - pair.data));
    url = xstrndup((const char *)eq + 1, pair.len - (size_t)(eq - pair.data) - 1);
    address_drop_slash(url);
    err = address_parse(url, ADDRESS_PEER_URL, &address, reterr);
    if (err < 0) {
        return err;
    }
    if (MAX(strlen(name), strlen(url)) > MEMBERS_URL_BYTES_MAX) {
        return err_set(reterr, DECREE_EINVALID_CONFIG, "a name or URL has more than %d bytes",
            MEMBERS_URL_BYTES_MAX);
    }
    member = members_find_name(m, name);
    if (member == NULL) {
        if (m->n == RAFT_MEMBERS_MAX) {
            return err_set(
                reterr, DECREE_EINVALID_CONFIG, "more than %d members", RAFT_MEMBERS_MAX);
        }
        member = &m->list[m->n++];
        member->name = arena_str(&m->arena, bytes_str(name));
    }
    if (member->n_peer_urls == MEMBERS_URLS_MAX) {
        return err_set(
            reterr, DECREE_EINVALID_CONFIG, "%s has more than %d URLs", name, MEMBERS_URLS_MAX);
    }
    add_peer_url(m, member, bytes_str(url));
    return 0;
}

int members_parse(
    const char *initial_cluster, const char *token, struct members *ret, struct err *reterr)
{
    const char *p = initial_cluster;
    int err;

    decree_assert(initial_cluster != NULL && token != NULL);
    *ret = (struct members){0};
    ret->list = arena_calloc(&ret->arena, RAFT_MEMBERS_MAX, sizeof(*ret->list));
    ret->token = arena_str(&ret->arena, bytes_str(token));
    for (;;) {
        size_t len = strcspn(p, ",");

        err = add_pair(ret, bytes_make(p, len), reterr);
        if (err < 0) {
            members_deinit(ret);
            err_prefix(reterr, "initial cluster");
            return err;
        }
        if (p[len] == 0) {
            break;
        }
        p += len + 1;
    }
    for (size_t i = 0; i < ret->n; i++) {
        ret->list[i].id = id_of(ret->list[i].peer_urls, ret->list[i].n_peer_urls, token);
    }
    qsort(ret->list, ret->n, sizeof(*ret->list), by_id);
    for (size_t i = 1; i < ret->n; i++) {
        if (ret->list[i - 1].id == ret->list[i].id) {
            err = err_set(reterr, DECREE_EINVALID_CONFIG,
                "initial cluster: %s and %s have the same peer URLs", ret->list[i - 1].name,
                ret->list[i].name);
            members_deinit(ret);
            return err;
        }
    }
    return 0;
}

/* ---- codec ---- */

enum { ANSWER_VERSION = 2 };

void members_describe_urls(struct wire *w, const char *const **urls, size_t *n)
{
    const char **list = wire_list(w, urls, n, MEMBERS_URLS_MAX, sizeof(*list));

    decree_assert(!w->reads || *n <= MEMBERS_URLS_MAX);
    for (size_t i = 0; i < *n; i++) {
        wire_text(w, &list[i], MEMBERS_URL_BYTES_MAX);
    }
}

static void describe_member(struct wire *w, struct store_member *member)
{
    wire_u64(w, &member->id);
    wire_u64(w, &member->incarnation);
    wire_flags(w, 3, (bool *[]){&member->learner, &member->joining, &member->relay});
    wire_require(w, member->learner || !member->relay);
    wire_require(w, !member->learner || !member->joining);
    wire_text(w, &member->name, MEMBERS_URL_BYTES_MAX);
    members_describe_urls(w, &member->peer_urls, &member->n_peer_urls);
    members_describe_urls(w, &member->client_urls, &member->n_client_urls);
    decree_assert(w->d.bad || !member->learner || !member->joining);
}

static void describe_members(struct wire *w, void *object)
{
    struct members *m = object;
    uint64_t *removed;

    wire_text(w, &m->token, MEMBERS_URL_BYTES_MAX);
    (void)wire_list(w, &m->list, &m->n, RAFT_MEMBERS_MAX, sizeof(*m->list));
    for (size_t i = 0; i < m->n; i++) {
        uint64_t before = i > 0 ? m->list[i - 1].id : 0;

        describe_member(w, &m->list[i]);
        wire_require(w, m->list[i].id > before);
        decree_assert(w->d.bad || m->list[i].id > before); /* also when writing */
    }
    removed = wire_list(w, &m->removed, &m->n_removed, MEMBERS_REMOVED_MAX, sizeof(*removed));
    for (size_t i = 0; i < m->n_removed; i++) {
        wire_u64(w, &removed[i]);
    }
}

void members_encode(const struct members *m, struct strbuf *out)
{
    decree_assert(m->token != NULL && m->n <= RAFT_MEMBERS_MAX);
    wire_append(describe_members, m, out);
}

int members_decode(struct bytes b, struct members *ret)
{
    int err = wire_decode(describe_members, b, &ret->arena, ret, sizeof(*ret));

    decree_assert(err < 0 || (ret->token != NULL && ret->n_removed <= MEMBERS_REMOVED_MAX));
    if (err < 0) {
        members_deinit(ret);
    }
    return err;
}

int members_decode_conf(struct bytes b, struct raft_conf *ret_conf, struct members *ret)
{
    struct bytes context;
    int err = raft_conf_decode(b, ret_conf, &context);

    decree_assert(err < 0 || context.len < b.len);
    return err < 0 ? err : members_decode(context, ret);
}

static void describe_answer(struct wire *w, void *object)
{
    struct members_answer *a = object;

    wire_tag(w, ANSWER_VERSION);
    wire_below(w, &a->standing, MEMBERS_STANDING_END);
    wire_u64(w, &a->cluster_id);
    wire_require(w, a->standing >= MEMBERS_APPLIED && a->cluster_id != 0);
    wire_varint(w, &a->term);
    wire_varint(w, &a->index);
    describe_members(w, &a->members);
    decree_assert(a->standing < MEMBERS_STANDING_END);
}

void members_answer_encode(const struct members_answer *a, struct strbuf *out)
{
    decree_assert(a->cluster_id != 0 && a->members.token != NULL);
    wire_append(describe_answer, a, out);
}

int members_answer_decode(struct bytes b, struct members_answer *ret)
{
    int err = wire_decode(describe_answer, b, &ret->members.arena, ret, sizeof(*ret));

    decree_assert(err < 0 || ret->cluster_id != 0);
    if (err < 0) {
        members_deinit(&ret->members);
    }
    return err;
}

bool members_answer_is_better(const struct members_answer *a, const struct members_answer *best)
{
    bool agreed = a->standing == MEMBERS_AGREED, best_agreed = best->standing == MEMBERS_AGREED;

    decree_assert(a != best && a->standing < MEMBERS_STANDING_END);
    if (best->members.n == 0 || agreed != best_agreed) {
        return best->members.n == 0 || agreed;
    }
    return a->term != best->term ? a->term > best->term : a->index > best->index;
}

/* ---- changes ---- */

/* Copies the list into a new arena, to free the memory of replaced data. */
static void repack(struct members *m)
{
    struct members packed;

    decree_assert(m->token != NULL);
    members_copy(m, &packed);
    members_deinit(m);
    *m = packed;
}

void members_copy(const struct members *m, struct members *ret)
{
    _cleanup_strbuf_ struct strbuf s = {0};
    int err;

    members_encode(m, &s);
    err = members_decode(strbuf_bytes(&s), ret);
    decree_assert(err == 0);
}

bool members_url_is_any(const char *url)
{
    _cleanup_address_ struct address a = {0};

    decree_assert(url != NULL);
    return address_parse(url, ADDRESS_PEER_URL, &a, NULL) == 0 && address_is_any(&a);
}

int members_check_urls(const char *const *urls, size_t n)
{
    size_t bytes = 0;

    decree_assert(urls != NULL || n == 0);
    if (n == 0 || n > MEMBERS_URLS_MAX) {
        return DECREE_EBAD_PEER_URLS;
    }
    for (size_t i = 0; i < n; i++) {
        _cleanup_address_ struct address address = {0};

        bytes += strlen(urls[i]);
        if (bytes > MEMBERS_URL_BYTES_MAX ||
            address_parse(urls[i], ADDRESS_PEER_URL, &address, NULL) < 0 ||
            address_is_any(&address)) {
            return DECREE_EBAD_PEER_URLS;
        }
    }
    return 0;
}

void members_set_urls(struct members *m, uint64_t id, const char *const *urls, size_t n)
{
    struct store_member *member = members_find(m, id);

    decree_assert(member != NULL && n <= MEMBERS_URLS_MAX);
    member->peer_urls = NULL;
    member->n_peer_urls = 0;
    for (size_t i = 0; i < n; i++) {
        if (!members_has_url(member, urls[i])) {
            add_peer_url(m, member, bytes_str(urls[i]));
        }
    }
}

void members_add(struct members *m, uint64_t id, const char *const *urls, size_t n, bool learner)
{
    struct store_member *list = arena_calloc(&m->arena, m->n + 2, sizeof(*list));

    decree_assert(m->n < RAFT_MEMBERS_MAX && members_find(m, id) == NULL);
    for (size_t i = 0; i < m->n; i++) {
        list[i] = m->list[i];
    }
    list[m->n++] = (struct store_member){.id = id, .name = "", .learner = learner};
    qsort(list, m->n, sizeof(*list), by_id);
    m->list = list;
    members_set_urls(m, id, urls, n);
}

void members_remove(struct members *m, uint64_t id)
{
    struct store_member *gone = members_find(m, id);
    size_t skip = m->n_removed == MEMBERS_REMOVED_MAX; /* the oldest id */
    uint64_t *removed = arena_calloc(&m->arena, m->n_removed + 1, sizeof(*removed));

    decree_assert(gone != NULL);
    m->n--;
    memmove(gone, gone + 1, (size_t)(m->list + m->n - gone) * sizeof(*gone));
    for (size_t i = skip; i < m->n_removed; i++) {
        removed[i - skip] = m->removed[i];
    }
    removed[m->n_removed - skip] = id;
    m->removed = removed;
    m->n_removed = m->n_removed - skip + 1;
}

void members_take(struct members *m, struct members *from_consume)
{
    decree_assert(m != from_consume);
    for (size_t i = 0; i < from_consume->n; i++) {
        struct store_member *new = &from_consume->list[i];
        const struct store_member *old = members_find(m, new->id);

        if (old != NULL) {
            new->name = old->name;
            new->incarnation = old->incarnation;
            new->client_urls = old->client_urls;
            new->n_client_urls = old->n_client_urls;
        }
    }
    repack(from_consume); /* copies the data borrowed from m, before m is freed */
    members_deinit(m);
    *m = *from_consume;
    *from_consume = (struct members){0};
}

/* ---- publication ---- */

static bool same_urls(const struct store_member *member, const struct bytes *urls, size_t n)
{
    decree_assert(member->n_client_urls <= MEMBERS_URLS_MAX);
    if (member->n_client_urls != n) {
        return false;
    }
    for (size_t i = 0; i < n; i++) {
        if (!bytes_eq(bytes_str(member->client_urls[i]), urls[i])) {
            return false;
        }
    }
    return true;
}

bool members_is_published(const struct members *m, const struct members_publication *p)
{
    const struct store_member *member = members_find(m, p->id);

    decree_assert(p->urls != NULL || p->n_urls == 0);
    return member != NULL && member->incarnation == p->incarnation &&
        bytes_eq(bytes_str(member->name), p->name) && same_urls(member, p->urls, p->n_urls);
}

static bool has_nul(struct bytes b)
{
    decree_assert(b.data != NULL || b.len == 0);
    return b.len != 0 && memchr(b.data, 0, b.len) != NULL;
}

/* Can name and URLs become C strings? */
static bool can_be_kept(const struct members_publication *p)
{
    decree_assert(p->n_urls <= MEMBERS_URLS_MAX); /* entry_decode refuses more */
    for (size_t i = 0; i < p->n_urls; i++) {
        if (has_nul(p->urls[i])) {
            return false;
        }
    }
    return !has_nul(p->name);
}

bool members_publish(struct members *m, const struct members_publication *p)
{
    struct store_member *member = members_find(m, p->id);
    const char **urls;

    decree_assert(p->urls != NULL || p->n_urls == 0);
    if (member == NULL || members_is_published(m, p) || !can_be_kept(p) ||
        (member->incarnation != 0 && member->incarnation != p->incarnation)) {
        return false;
    }
    urls = arena_calloc(&m->arena, p->n_urls + 1, sizeof(*urls));
    for (size_t i = 0; i < p->n_urls; i++) {
        urls[i] = arena_str(&m->arena, p->urls[i]);
    }
    member->incarnation = p->incarnation;
    member->name = arena_str(&m->arena, p->name);
    member->client_urls = urls;
    member->n_client_urls = p->n_urls;
    repack(m);
    return true;
}
