/* A new data directory gets the identity of this member. An old one must already have it. */
#include "identity.h"

#include "join.h"

/* Ids are computed from the URLs. With other URLs, this member would have another id than the
 * founders expect. */
static int check_own_urls(const struct replica_options *o, struct err *reterr)
{
    const struct store_member *self = members_find_name(o->founders, o->name);

    decree_assert(self != NULL);
    if (o->n_peer_urls == 0 || members_same_urls(self, o->peer_urls, o->n_peer_urls)) {
        return 0;
    }
    return err_set(reterr, DECREE_EINVALID_CONFIG,
        "%s advertises %zu URL%s to members (%s), but the initial cluster lists %zu for it (%s): "
        "give the same URLs in both options",
        o->name, o->n_peer_urls, o->n_peer_urls > 1 ? "s" : "", o->peer_urls[0], self->n_peer_urls,
        self->peer_urls[0]);
}

int identity_check_force(const struct replica_options *o, struct err *reterr)
{
    decree_assert(o->data_dir != NULL);
    return o->force_new_cluster
        ? err_set(reterr, DECREE_EINVALID_CONFIG,
              "--force-new-cluster: %s holds no cluster: start this member without the option",
              o->data_dir)
        : 0;
}

int identity_check_founding(const struct replica_options *o, struct err *reterr)
{
    decree_assert(o->name != NULL);
    if (o->founders == NULL || members_find_name(o->founders, o->name) == NULL) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "the initial cluster has no member named %s: it must list all members, including this "
            "one",
            o->name);
    }
    for (size_t i = 0; i < o->founders->n; i++) {
        const struct store_member *m = &o->founders->list[i];

        for (size_t k = 0; k < m->n_peer_urls; k++) {
            if (members_url_is_any(m->peer_urls[k])) {
                return err_set(reterr, DECREE_EINVALID_CONFIG,
                    "the initial cluster lists %s at %s, where no other host can reach it: write "
                    "an address or a name of its host",
                    m->name, m->peer_urls[k]);
            }
        }
    }
    return check_own_urls(o, reterr);
}

/* Refuses a lone member whose options list several founders. By mistake, each of three hosts may
 * have been started alone once, and then each is a healthy cluster of its own. A member whose
 * others were removed may be alone. Any other difference is only logged, since members change after
 * the founding. */
static int check_other_founders(
    const struct store *s, const struct replica_options *o, struct err *reterr)
{
    size_t known = 0;

    if (o->founders == NULL || o->founders->n <= 1) {
        return 0; /* no list, or only this member */
    }
    for (size_t i = 0; i < o->founders->n; i++) {
        decree_assert(o->founders->list[i].n_peer_urls > 0);
        known += members_find_url(&s->links, o->founders->list[i].peer_urls[0]) != NULL;
    }
    if (s->links.n == 1 && s->links.n_removed == 0) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "%s holds a cluster of this member alone, but the initial cluster lists %zu members: "
            "remove the directory if its data is not needed, or start without --initial-cluster",
            o->data_dir, o->founders->n);
    }
    if (known == o->founders->n && known == s->links.n) {
        return 0;
    }
    if (s->status.last_index == 1 && s->snap_index == 0 && !o->existing) {
        /* Only the founding entry is there. The first start may have had a typing error, and this
         * member would wait for ever for members that do not exist. */
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "%s was founded with another --initial-cluster, and no leader was ever elected: remove "
            "the directory if the first list was wrong, or start with the first list",
            o->data_dir);
    }
    log_warn(
        "--initial-cluster differs from the members known here. It adds none after the first "
        "start, but members are also dialled at its URLs listed=%zu known=%zu members=%zu dir=%s",
        o->founders->n, known, s->links.n, o->data_dir);
    return 0;
}

/* Version 0.1.0 stored a value of its file of options with the quotes and the comment around it. */
static bool is_same_option(const char *stored, const char *given)
{
    bool is_quoted = stored[0] == '"' || stored[0] == '\'';
    size_t end = is_quoted + strlen(given), blanks;

    if (strcmp(stored, given) == 0) {
        return true;
    }
    if (strncmp(stored + is_quoted, given, strlen(given)) != 0 ||
        (is_quoted && stored[end++] != stored[0])) {
        return false;
    }
    blanks = strspn(stored + end, " \t");
    return stored[end] == '\0' || (blanks > 0 && stored[end + blanks] == '#');
}

/* Options for the founding are ignored later, as in etcd. But the directory must not belong to
 * another member. */
int identity_check_owner(const struct store *s, const struct replica_options *o, struct err *reterr)
{
    const struct store_member *self = members_find(&s->members, s->id);

    decree_assert(s->id != 0 && s->raft != NULL); /* the links are complete */
    if (o->token != NULL && !is_same_option(s->members.token, o->token)) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "%s belongs to cluster %016" PRIx64
            " with token \"%s\", but this process was started with token \"%s\": give it its own "
            "data directory, or no --initial-cluster-token",
            o->data_dir, s->cluster_id, s->members.token, o->token);
    }
    if (self == NULL) {
        /* This member's own addition is not applied here yet, or its removal is. */
        return members_is_removed(&s->members, s->id)
            ? err_set(reterr, DECREE_EINVALID_CONFIG,
                  "%s belongs to member %016" PRIx64
                  ", which has been removed from the cluster: remove the directory and add the "
                  "member again (decree member add)",
                  o->data_dir, s->id)
            : 0;
    }
    if (self->name[0] != 0 && !is_same_option(self->name, o->name)) {
        return err_set(reterr, DECREE_EINVALID_CONFIG,
            "%s belongs to member %016" PRIx64 " \"%s\" of cluster %016" PRIx64
            ", but this process was started as \"%s\": give it its own name or its own data "
            "directory",
            o->data_dir, s->id, self->name, s->cluster_id, o->name);
    }
    return check_other_founders(s, o, reterr);
}

int identity_stamp(
    struct store *s, const struct replica_options *o, struct wal_recovery *rec, struct err *reterr)
{
    int err = identity_check_force(o, reterr);

    decree_assert(rec->is_new && s->id == 0);
    if (err < 0) {
        return err;
    }
    err = identity_check_founding(o, reterr);
    if (err == 0 && o->existing) {
        err = join_find_identity(s, o, &rec->identity, reterr);
    } else if (err == 0) {
        rec->identity.cluster_id = members_cluster_id(o->founders);
        rec->identity.member_id = members_find_name(o->founders, o->name)->id;
    }
    return err < 0 ? err : wal_create(s->wal, rec->identity, reterr);
}

/* Ids of added members never equal the computed ids of founders. */
bool identity_is_joining(const struct store *s, const struct replica_options *o)
{
    const struct store_member *self =
        o->founders != NULL ? members_find_name(o->founders, o->name) : NULL;

    decree_assert(s->raft == NULL && s->applied == 0);
    return s->joined.n != 0 || self == NULL || self->id != s->id;
}
