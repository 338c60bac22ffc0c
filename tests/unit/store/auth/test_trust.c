#include "unit.h"

#include "auth_whole.h"
#include "host_role.h"

#define MEMBER "member:00000000000000a1"

static const struct digest key1 = {{1}}, key2 = {{2}};

static int set_ca(struct auth *a, uint64_t generation, const char *removed)
{
    _cleanup_strbuf_ struct strbuf ca = {0};

    trust_ca_encode(&(struct trust_ca){generation, "KEY OF THE CA", "roots", "chain"}, &ca);
    return auth_apply(a,
        &(struct auth_change){.action = AUTH_CA_SET, .name = removed, .secret = strbuf_bytes(&ca)});
}

static struct digest secret_of(enum join_kind kind)
{
    return (struct digest){{(uint8_t)(100 + kind)}};
}

/* With a token of each kind: agents may read /web/, and the user is ann. */
static struct auth *make_cluster(void)
{
    struct auth *a = auth_new();

    assert_int_equal(set_ca(a, 1, ""), 0);
    assert_int_equal(auth_user_add(a, "ann", ""), 0);
    for (enum join_kind kind = 0; kind < JOIN_KIND_END; kind++) {
        _cleanup_strbuf_ struct strbuf token = {0};

        trust_token_encode(&(struct trust_token){.secret = secret_of(kind),
                               .kind = kind,
                               .user = kind == JOIN_USER ? "ann" : "",
                               .prefixes = {"/web/"},
                               .n_prefixes = kind == JOIN_AGENT},
            &token);
        assert_int_equal(
            auth_apply(
                a, &(struct auth_change){.action = AUTH_TOKEN_ADD, .secret = strbuf_bytes(&token)}),
            0);
    }
    return a;
}

static int join(struct auth *a, enum join_kind kind, const char *name, const struct digest *key)
{
    struct digest secret = secret_of(kind);

    return auth_apply(a,
        &(struct auth_change){.action = AUTH_REGISTER,
            .name = name,
            .hash = digest_id(&secret).text,
            .secret = digest_bytes(key)});
}

static bool may(struct auth *a, unsigned rights, const char *key)
{
    return check_keys(a, "host:web1", rights, bytes_str(key), (struct bytes){0}) == 0;
}

TEST(trust, the_first_ca_switches_authentication_on_for_good)
{
    struct auth *a = auth_new();

    assert_int_equal(join(a, JOIN_MEMBER, MEMBER, &key1), DECREE_ENO_CA);
    assert_int_equal(set_ca(a, 5, ""), 0); /* after a restore */
    assert_true(auth_is_enabled(a) && auth_is_root(a, AUTH_ROOT));
    assert_int_equal(auth_disable(a), DECREE_EALWAYS_SECURE);
    assert_int_equal(set_ca(a, 5, ""), DECREE_EAUTH_OLD_REVISION);
    assert_int_equal(set_ca(a, 7, ""), DECREE_EAUTH_OLD_REVISION);
    assert_int_equal(set_ca(a, 6, ""), 0);
    auth_free(a);
}

TEST(trust, a_token_registers_only_names_of_its_kind)
{
    static const char *const names[] = {
        MEMBER, "host:web1", "ann", "root", "host:", "host:a/b", "member:A1", ""};

    for (enum join_kind kind = 0; kind < JOIN_KIND_END; kind++) {
        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
            struct auth *a = make_cluster();
            bool fits = i == (kind == JOIN_RELAY ? JOIN_MEMBER : kind);

            assert_int_equal(join(a, kind, names[i], &key1), fits ? 0 : DECREE_EBAD_REQUEST);
            assert_int_equal(
                trust_standing(a, names[i], &key1), fits ? TRUST_REGISTERED : TRUST_UNKNOWN);
            auth_free(a);
        }
    }
}

TEST(trust, an_agent_gets_its_own_rights_and_disturbs_no_write)
{
    struct auth *a = make_cluster();
    uint64_t revision = auth_revision(a);

    assert_int_equal(join(a, JOIN_AGENT, "host:web1", &key1), 0);
    assert_int_equal(auth_revision(a), revision);
    assert_true(may(a, AUTH_READ, "/web/a") && may(a, AUTH_WRITE, "_decree/alive/web1"));
    assert_false(may(a, AUTH_WRITE, "/web/a") || may(a, AUTH_READ, "/web0") ||
        may(a, AUTH_WRITE, "_decree/hosts/web10"));
    assert_int_equal(join(a, JOIN_AGENT, "host:web1", &key1), 0);
    assert_int_equal(join(a, JOIN_AGENT, "host:web1", &key2), DECREE_EUSER_EXISTS);
    assert_int_equal(auth_user_delete(a, "host:web1"), 0);
    assert_int_equal(trust_standing(a, "host:web1", &key1), TRUST_UNKNOWN);
    assert_int_equal(join(a, JOIN_AGENT, "host:web1", &key2), DECREE_EUSER_EXISTS); /* its role */
    auth_free(a);
}

TEST(trust, the_key_of_a_member_ends_only_with_the_ca)
{
    struct auth *a = make_cluster();

    assert_int_equal(auth_set_secret(a, BYTES_LITERAL("of logins")), 0);
    assert_int_equal(join(a, JOIN_MEMBER, MEMBER, &key1), 0);
    assert_int_equal(auth_user_add(a, MEMBER, ""), 0);
    assert_int_equal(auth_user_delete(a, MEMBER), 0);
    assert_int_equal(join(a, JOIN_MEMBER, MEMBER, &key2), DECREE_EUSER_EXISTS);
    assert_int_equal(trust_standing(a, MEMBER, &key2), TRUST_OTHER_KEY);
    assert_int_equal(set_ca(a, 2, MEMBER), 0);
    assert_int_equal(trust_standing(a, MEMBER, &key1), TRUST_UNKNOWN);
    assert_int_equal(auth_secret(a).len, 0);
    assert_int_equal(join(a, JOIN_USER, "ann", &key2), DECREE_EJOIN_TOKEN);
    auth_free(a);
}

TEST(trust, the_token_of_a_user_works_once)
{
    struct auth *a = make_cluster();

    assert_int_equal(join(a, JOIN_USER, "ann", &key1), 0);
    assert_int_equal(join(a, JOIN_USER, "ann", &key2), DECREE_EJOIN_TOKEN);
    auth_free(a);
}

TEST(trust, a_snapshot_has_everything_and_a_backup_only_public_keys)
{
    struct auth *a = make_cluster();
    struct digest secret = secret_of(JOIN_AGENT), similar = secret;
    struct trust_token t;

    similar.data[DIGEST_BYTES - 1]++; /* the same id */
    assert_false(trust_token_find(a, &similar, &t));
    assert_int_equal(join(a, JOIN_AGENT, "host:web1", &key1), 0);
    for (int is_backup = 0; is_backup < 2; is_backup++) {
        _cleanup_strbuf_ struct strbuf saved = {0};
        struct auth *b;

        if (is_backup) {
            auth_save_backup(a, &saved);
        } else {
            auth_save(a, &saved);
        }
        b = auth_load(strbuf_bytes(&saved));
        assert_non_null(b);
        assert_int_equal(memmem(saved.data, saved.len, "KEY OF", 6) == NULL, is_backup);
        assert_int_equal(trust_ca(b).generation, !is_backup);
        assert_int_equal(trust_token_find(b, &secret, &t), !is_backup);
        assert_int_equal(trust_standing(b, "host:web1", &key1), TRUST_REGISTERED);
        auth_free(b);
    }
    auth_free(a);
}

TEST(trust, a_mistyped_token_is_noticed)
{
    _cleanup_join_token_ struct join_token t = {.kind = JOIN_AGENT,
                                               .ca = key1,
                                               .secret = {7},
                                               .endpoints = xstrdup("https://h:1,https://[::1]:2")},
                                           read = {0};
    _cleanup_free_ char *text = join_token_format(&t);

    for (char *p = text; *p != '@'; p++) {
        *p ^= 2;
        assert_int_equal(join_token_parse(text, &read, NULL), DECREE_EINVALID_CONFIG);
        *p ^= 2;
    }
    assert_int_equal(join_token_parse(text, &read, NULL), 0);
    assert_string_equal(read.endpoints, t.endpoints);
    assert_true(read.kind == t.kind && digest_eq(&read.ca, &t.ca) && read.secret[0] == 7);
}

TEST(trust, thousands_of_hosts_join_and_a_host_keeps_its_merged_rights)
{
    struct auth *a = make_cluster();
    _cleanup_strbuf_ struct strbuf saved = {0};

    assert_int_equal(join(a, JOIN_AGENT, "host:web1", &key1), 0);
    assert_true(may(a, AUTH_READ, "/web/a"));
    for (int i = 0; i < 3000; i++) {
        _cleanup_free_ char *name = xasprintf("host:web%04d.frankfurt.example.com", i);

        assert_int_equal(join(a, JOIN_AGENT, name, &key2), 0);
    }
    assert_non_null(auth_find_user(a, "host:web1")->rights_);
    auth_save(a, &saved);
    assert_in_range(saved.len, 1, AUTH_BYTES_MAX / 2);
    assert_int_equal(auth_role_revoke(a, "host:web1", bytes_str("/web/"), bytes_str("/web0")), 0);
    assert_false(may(a, AUTH_READ, "/web/a"));
    auth_free(a);
}

static struct auth *reloaded(struct auth *a_consume, auth_saver *save)
{
    _cleanup_strbuf_ struct strbuf saved = {0};
    struct auth *a;

    save(a_consume, &saved);
    auth_free(a_consume);
    a = auth_load(strbuf_bytes(&saved));
    assert_non_null(a);
    return a;
}

TEST(trust, fifty_thousand_hosts_fit_and_leave_room_for_users)
{
    const struct auth_change host = {.action = AUTH_REGISTER, .name = "host:x"};
    struct auth *a = make_cluster();
    uint64_t hash;

    for (int i = 0; i < 50000; i++) {
        _cleanup_free_ char *name = xasprintf("host:web%05d.rack-17.frankfurt.prod.example.com", i);

        if (auth_needs_enlarging(a, &host)) {
            assert_in_range(i, 3500, 10000);
            auth_enlarge(a);
        }
        assert_int_equal(join(a, JOIN_AGENT, name, &key2), 0);
    }
    assert_int_equal(auth_admit(a, &(struct auth_change){.action = AUTH_USER_ADD, .name = "b"}), 0);
    assert_int_equal(join(a, JOIN_AGENT, "host:web1", &key1), 0);
    hash = auth_hash(a);
    a = reloaded(a, auth_save);
    assert_true(may(a, AUTH_READ, "/web/a"));
    assert_int_equal(auth_hash(a), hash);
    auth_free(a);
}

TEST(trust, a_role_with_a_profile_acts_as_an_ordinary_role)
{
    uint64_t hashes[2];

    for (int has_profile = 0; has_profile < 2; has_profile++) {
        struct auth *a = make_cluster();
        size_t n;

        if (has_profile) {
            auth_enlarge(a);
        }
        assert_int_equal(join(a, JOIN_AGENT, "host:web1", &key1), 0);
        assert_int_equal(join(a, JOIN_AGENT, "host:web2", &key2), 0);
        assert_int_equal(auth_role_delete(a, "host:web2"), 0);
        a = reloaded(a, auth_save_backup);
        (void)auth_records(a, AUTH_PROFILES, &n);
        assert_int_equal(n, has_profile);
        assert_true(bytes_is(host_role_marker_from(a, auth_roles(a, &n), bytes_str("/")), "/web/"));
        assert_true(may(a, AUTH_READ, "/web/a") && !may(a, AUTH_WRITE, "_decree/hosts/web2"));
        assert_int_equal(
            auth_role_revoke(a, "host:web1", bytes_str("/web/"), bytes_str("/web0")), 0);
        assert_false(may(a, AUTH_READ, "/web/a"));
        auth_enlarge(a);
        hashes[has_profile] = auth_hash(a);
        auth_free(a);
    }
    assert_int_equal(hashes[0], hashes[1]);
}

TEST_MAIN(UNIT(trust, fifty_thousand_hosts_fit_and_leave_room_for_users),
    UNIT(trust, a_role_with_a_profile_acts_as_an_ordinary_role),
    UNIT(trust, the_first_ca_switches_authentication_on_for_good),
    UNIT(trust, a_token_registers_only_names_of_its_kind),
    UNIT(trust, an_agent_gets_its_own_rights_and_disturbs_no_write),
    UNIT(trust, the_key_of_a_member_ends_only_with_the_ca),
    UNIT(trust, the_token_of_a_user_works_once),
    UNIT(trust, a_snapshot_has_everything_and_a_backup_only_public_keys),
    UNIT(trust, thousands_of_hosts_join_and_a_host_keeps_its_merged_rights),
    UNIT(trust, a_mistyped_token_is_noticed))
