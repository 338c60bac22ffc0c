/* age reads and writes through pipes, so the key of the CA reaches no disk in plain text. */
#include "backup_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <sys/prctl.h>
#include <time.h>

#include "cert.h"
#include "child.h"
#include "clock.h"
#include "cmd_snapshot.h"
#include "file.h"
#include "new_file.h"
#include "replace.h"
#include "table.h"

#define MAGIC "decree backup "
#define VERSION "1 "
#define STDIN_NAME "standard input"
#define AGE_MAGIC "age-encryption.org/"
#define AGE_ARMOR "-----BEGIN AGE"

enum { HEAD_BYTES_MAX = 2 << 20, CHUNK_BYTES = 64 << 10 };

struct hex {
    char text[2 * DIGEST_BYTES + 1];
};

static struct hex hex_of(const uint8_t *digest)
{
    struct hex h;

    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        (void)snprintf(h.text + 2 * i, 3, "%02x", digest[i]);
    }
    return h;
}

/* The caller's. */
static char *first_line_for(const char *head)
{
    struct digest digest = cert_digest(bytes_str(head));

    return xasprintf(MAGIC VERSION "%s\n", hex_of(digest_bytes(&digest).data).text);
}

/* Copies the rest of a stream to fd, unless it is -1. Returns 0 or -errno. */
static int copy(FILE *in, int fd, struct hex *ret_digest)
{
    _cleanup_free_ uint8_t *chunk = xmalloc(CHUNK_BYTES);
    EVP_MD_CTX *sha = EVP_MD_CTX_new();
    uint8_t digest[EVP_MAX_MD_SIZE] = {0};
    int r = sha != NULL && EVP_DigestInit_ex(sha, EVP_sha256(), NULL) == 1 ? 0 : -ENOMEM;

    for (size_t n; r == 0 && (n = fread(chunk, 1, CHUNK_BYTES, in)) > 0;) {
        r = EVP_DigestUpdate(sha, chunk, n) == 1 ? 0 : -EIO;
        if (r == 0 && fd >= 0) {
            r = file_write_all(fd, bytes_make(chunk, n));
        }
    }
    if (r == 0 && (ferror(in) != 0 || EVP_DigestFinal_ex(sha, digest, NULL) != 1)) {
        r = -EIO;
    }
    EVP_MD_CTX_free(sha);
    *ret_digest = hex_of(digest);
    return r;
}

/* ---- the temporary file ---- */

const char *backup_scratch_dir(void)
{
    const char *dir = getenv("TMPDIR");

    return dir != NULL && dir[0] == '/' ? dir : "/var/tmp";
}

static int open_scratch(struct err *reterr)
{
    const int fd = new_file_scratch(backup_scratch_dir());

    if (fd < 0) {
        return err_set(reterr, -EIO, "cannot create a file in %s: %s; TMPDIR names another place",
            backup_scratch_dir(), strerror(-fd));
    }
    (void)prctl(PR_SET_DUMPABLE, 0); /* a core dump would have the key of the CA */
    return fd;
}

int backup_begin(struct backup *b, struct err *reterr)
{
    b->fd = open_scratch(reterr);
    return MIN(b->fd, 0);
}

void backup_deinit(struct backup *b)
{
    cleanup_close_(&b->fd);
    json_decref(b->head);
    *b = BACKUP_INIT;
}

int backup_examine(struct backup *b, struct err *reterr)
{
    int code;
    char input[] = "/dev/stdin";
    json_auto_t *facts = snapshot_examine(input, b->fd, true, &code);

    if (code != EXIT_DONE || !json_is_object(facts)) {
        return err_set(reterr, code == EXIT_SAID_NO ? CMD_SAID_NO : -EIO,
            "the snapshot has not passed the check of decreed");
    }
    (void)json_object_update_new(b->head,
        json_pack("{s:s, s:I, s:I}", "cluster", v3_text(facts, "cluster"), "revision",
            (json_int_t)v3_int(facts, "revision"), "keys", (json_int_t)v3_int(facts, "totalKey")));
    return 0;
}

/* ---- writing ---- */

static int copy_snapshot(const struct backup *b, int fd, struct hex *ret_digest)
{
    FILE *in =
        lseek(b->fd, 0, SEEK_SET) == 0 ? fdopen(fcntl(b->fd, F_DUPFD_CLOEXEC, 0), "r") : NULL;
    int r = in != NULL ? copy(in, fd, ret_digest) : -errno;

    if (in != NULL) {
        (void)fclose(in);
    }
    return r;
}

static int write_plain(struct backup *b, int fd, struct err *reterr)
{
    _cleanup_free_ char *head = NULL, *first = NULL, *lines = NULL;
    struct hex digest = {""};
    int r = copy_snapshot(b, -1, &digest);

    (void)json_object_set_new(b->head, "snapshot_sha256", json_string(digest.text));
    head = json_dumps(b->head, JSON_COMPACT);
    first = first_line_for(head);
    lines = xasprintf("%s%s\n", first, head);
    if (r < 0) {
        return err_set(reterr, -EIO, "cannot write the backup: %s", strerror(-r));
    }
    r = file_write_all(fd, bytes_str(lines));
    if (r < 0) {
        return err_set(reterr, -EIO, "cannot write the backup: %s", strerror(-r));
    }
    r = copy_snapshot(b, fd, &digest);
    return r < 0 ? err_set(reterr, -EIO, "cannot write the backup: %s", strerror(-r)) : 0;
}

/* In base64, each SSH key begins with the high bytes of the length of its type. */
static bool is_ssh_key_data(const char *word)
{
    return bytes_starts_with(bytes_str(word), BYTES_LITERAL("AAAA"));
}

/* age must see a broken key too, or the backup would silently lack a recipient. */
static bool begins_like_key(const char *word)
{
    return bytes_starts_with(bytes_str(word), BYTES_LITERAL("age1")) || is_ssh_key_data(word) ||
        strcmp(word, "ssh-ed25519") == 0 || strcmp(word, "ssh-rsa") == 0;
}

/* Blanks and commas separate keys. The comment of an SSH key ends where another key begins. */
static struct str_list split_recipients(const char *recipients)
{
    _cleanup_free_ char *without_tabs = text_replace(recipients, "\t", " ");
    _cleanup_free_ char *with_blanks = text_replace(without_tabs, ",", " ");
    _cleanup_str_list_ struct str_list words = str_list_split(with_blanks);
    struct str_list keys = {0};
    bool is_comment = false;

    for (size_t i = 0; i < words.n; i++) {
        const char *word = words.items[i];

        if (i + 1 < words.n && is_ssh_key_data(words.items[i + 1])) {
            LIST_ADD(keys.items, keys.n) = xasprintf("%s %s", word, words.items[++i]);
            is_comment = true;
        } else if (!is_comment || begins_like_key(word)) {
            LIST_ADD(keys.items, keys.n) = xstrdup(word);
            is_comment = false;
        }
    }
    return keys;
}

int backup_write(struct backup *b, const char *recipients, int fd, struct err *reterr)
{
    _cleanup_str_list_ struct str_list keys =
        split_recipients(recipients != NULL ? recipients : "");
    _cleanup_free_ const char **argv = xcalloc(2 * keys.n + 3, sizeof(*argv));
    int ends[2], r;
    pid_t age;

    b->is_encrypted = recipients != NULL;
    if (!b->is_encrypted) {
        return write_plain(b, fd, reterr);
    }
    if (strcasestr(recipients, "AGE-SECRET-KEY-") != NULL) { /* age would print it */
        return err_set(reterr, -EINVAL,
            "backup-recipient has a private key. Keep it elsewhere, and set the public key, which "
            "age-keygen -y prints");
    }
    argv[0] = "age";
    argv[1] = "--encrypt";
    for (size_t i = 0; i < keys.n; i++) {
        argv[2 + 2 * i] = "--recipient";
        argv[3 + 2 * i] = keys.items[i];
    }
    if (pipe2(ends, O_CLOEXEC) < 0) {
        return err_because(reterr, -errno, "cannot run age");
    }
    age = child_start(argv, ends[0], fd, reterr);
    (void)close(ends[0]);
    r = age < 0 ? age : write_plain(b, ends[1], reterr);
    (void)close(ends[1]);
    r = age > 0 && child_wait(age, "age", reterr) < 0 ? -ECHILD : r;
    if (r == -ECHILD) {
        err_prefix(reterr, "cannot encrypt for backup-recipient");
    }
    return r;
}

/* ---- reading ---- */

static int fail_copy(const char *name, int error, struct err *reterr)
{
    return err_set(reterr, -EIO, "cannot copy %s to %s: %s; TMPDIR names another place", name,
        backup_scratch_dir(), strerror(-error));
}

int backup_parse(FILE *in, const char *name, struct backup *ret, struct err *reterr)
{
    char first[sizeof(MAGIC VERSION) + sizeof(struct hex)] = "";
    _cleanup_free_ char *head = xcalloc(1, HEAD_BYTES_MAX), *expected = NULL;
    struct hex digest;
    int r;

    if (fgets(first, sizeof(first), in) == NULL || strncmp(first, MAGIC, strlen(MAGIC)) != 0) {
        return err_set(reterr, -EINVAL,
            "%s is not a file of decree backup save. For a snapshot, see: decree help snapshot",
            name);
    }
    if (strncmp(first, MAGIC VERSION, strlen(MAGIC VERSION)) != 0) {
        return err_set(
            reterr, -EINVAL, "%s is from a newer version of Decree: upgrade first", name);
    }
    head[fgets(head, HEAD_BYTES_MAX, in) != NULL ? strcspn(head, "\n") : 0] = '\0';
    expected = first_line_for(head);
    ret->head = strcmp(first, expected) == 0 ? json_loads(head, 0, NULL) : NULL;
    if (!json_is_object(ret->head)) {
        return err_set(reterr, CMD_SAID_NO,
            "%s is damaged in its first lines, as by a copy in text mode: take another copy", name);
    }
    r = backup_begin(ret, reterr);
    if (r == 0 && (r = copy(in, ret->fd, &digest)) < 0) {
        return fail_copy(name, r, reterr);
    }
    if (r == 0 && strcmp(digest.text, v3_text(ret->head, "snapshot_sha256")) != 0) {
        return err_set(reterr, CMD_SAID_NO, "%s is damaged or cut short: take another copy", name);
    }
    return r;
}

static int parse_fd(int fd_consume, const char *name, struct backup *ret, struct err *reterr)
{
    FILE *in = fdopen(fd_consume, "r");
    int r;

    if (in == NULL) {
        decree_fatal("fdopen: %s", strerror(errno));
    }
    r = backup_parse(in, name, ret, reterr);
    (void)fclose(in);
    return r;
}

static int decrypt(
    int fd, const char *path, const char *identity, struct backup *ret, struct err *reterr)
{
    _cleanup_close_ int inherited = -1;
    int ends[2], r;
    pid_t age;

    if (identity == NULL) {
        return err_set(reterr, -EINVAL,
            "%s is encrypted: add --identity FILE, with the private key of backup-recipient", path);
    }
    if (pipe2(ends, O_CLOEXEC) < 0) {
        return err_because(reterr, -errno, "cannot run age");
    }
    if (strcmp(identity, "-") == 0 || strcmp(identity, "/dev/stdin") == 0) {
        inherited = dup(fd);
        age = child_start((const char *const[]){"age", "--decrypt", "--identity", identity,
                              fd_path(inherited).text, NULL},
            STDIN_FILENO, ends[1], reterr);
    } else {
        (void)lseek(fd, 0, SEEK_SET);
        age = child_start((const char *const[]){"age", "--decrypt", "--identity", identity, NULL},
            fd, ends[1], reterr);
    }
    (void)close(ends[1]);
    if (age < 0) {
        (void)close(ends[0]);
        return age;
    }
    r = parse_fd(ends[0], path, ret, reterr);
    if (child_wait(age, "age", NULL) < 0 && r != -EIO) {
        return err_set(reterr, CMD_SAID_NO,
            "age cannot decrypt %s: it is damaged, or %s is not its key or needs a terminal for "
            "its passphrase",
            path, identity);
    }
    return r;
}

/* A pipe cannot be read twice, and only its first bytes tell whether age must read it. Returns a
 * descriptor at the start of the copy, the caller's. */
static int spool(FILE *in, const char *name, struct err *reterr)
{
    _cleanup_close_ int fd = open_scratch(reterr);
    struct hex unused;
    int r;

    if (fd < 0) {
        return fd;
    }
    r = copy(in, fd, &unused);
    if (r < 0) {
        return fail_copy(name, r, reterr);
    }
    (void)lseek(fd, 0, SEEK_SET);
    return TAKE_FD(fd);
}

static int spool_stdin(const char *identity, struct err *reterr)
{
    if (identity != NULL && strcmp(identity, "-") == 0) {
        return err_set(reterr, -EINVAL,
            "standard input cannot have both the backup and --identity: name a file for one");
    }
    if (isatty(STDIN_FILENO) == 1) {
        return err_set(
            reterr, -EINVAL, "standard input is a terminal: name the file of the backup");
    }
    return spool(stdin, STDIN_NAME, reterr);
}

/* Returns the descriptor of a file that can be read at any position, the caller's. */
static int open_seekable(const char *path, struct err *reterr)
{
    FILE *in = fopen(path, "re");
    int fd;

    if (in == NULL) {
        return err_set(reterr, -EINVAL, "cannot read %s: %s", path, strerror(errno));
    }
    if (lseek(fileno(in), 0, SEEK_CUR) < 0) {
        fd = spool(in, path, reterr);
    } else if ((fd = fcntl(fileno(in), F_DUPFD_CLOEXEC, 0)) < 0) {
        fd = err_because(reterr, -errno, "cannot read %s", path);
    }
    (void)fclose(in);
    return fd;
}

int backup_read(const char *path, const char *identity, struct backup *ret, struct err *reterr)
{
    const bool is_stdin = strcmp(path, "-") == 0;
    const char *name = is_stdin ? STDIN_NAME : path;
    _cleanup_close_ int fd = is_stdin ? spool_stdin(identity, reterr) : open_seekable(path, reterr);
    char start[sizeof(AGE_MAGIC)] = "";
    int r;

    if (fd < 0) {
        return fd;
    }
    if (pread(fd, start, sizeof(start) - 1, 0) < 0) {
        return err_set(reterr, -EINVAL, "cannot read %s: %s", name, strerror(errno));
    }
    ret->is_encrypted =
        strcmp(start, AGE_MAGIC) == 0 || strncmp(start, AGE_ARMOR, strlen(AGE_ARMOR)) == 0;
    r = ret->is_encrypted ? decrypt(fd, name, identity, ret, reterr)
                          : parse_fd(fcntl(fd, F_DUPFD_CLOEXEC, 0), name, ret, reterr);
    if (r != 0) {
        return r;
    }
    return backup_examine(ret, reterr);
}

/* ---- for people ---- */

void backup_describe(const struct backup *b)
{
    _cleanup_free_ char *endpoints = cmd_join(json_object_get(b->head, "endpoints"), ", ");
    int64_t saved_ms = MAX(v3_int(b->head, "saved_ms"), INT64_C(0));
    time_t saved = (time_t)(saved_ms / 1000);
    struct tm utc = {0};
    char date[64] = "";

    (void)gmtime_r(&saved, &utc);
    (void)strftime(date, sizeof(date), "%F %T UTC", &utc);
    text_printf(stdout, "The backup is of %s, %s ago, from the member %s.\n", date,
        text_age((int64_t)clock_wall_ms() - saved_ms).text, v3_text(b->head, "member"));
    (void)printf("It has %" PRId64 " keys at revision %" PRId64 ", and %s.\n",
        v3_int(b->head, "keys"), v3_int(b->head, "revision"),
        v3_text(b->head, "authority")[0] != '\0' ? "the key of the CA" : "no CA");
    text_printf(stdout, "Hosts look for the cluster at: %s\n", endpoints);
}

json_t *backup_facts(const struct backup *b)
{
    json_t *facts = json_copy(b->head);

    (void)json_object_set_new(
        facts, "has_ca", json_boolean(json_object_del(facts, "authority") == 0));
    (void)json_object_set_new(facts, "encrypted", json_boolean(b->is_encrypted));
    return facts;
}
