/* The page shows keys, values and reports of hosts, and an attacker may have written them. So its
 * policy allows only the page's own script and style, by their hashes, and forbids each function
 * which turns text into markup (Trusted Types). */
#include "page_html.h"

#include "base64.h"
#include "cert.h"

/* The build makes this file from the files in browser/. */
static const uint8_t html[] = {
#embed "status_page.html" suffix(, )
    0};

/* Appends the hash of the text between two tags, as a source in a policy. */
static void add_hash(struct strbuf *policy, const char *start_tag, const char *end_tag)
{
    const char *start = strstr((const char *)html, start_tag);
    const char *end = strstr((const char *)html, end_tag);
    struct digest hash;

    decree_assert(start != NULL && end != NULL && start < end);
    start += strlen(start_tag);
    hash = cert_digest(bytes_make(start, (size_t)(end - start)));
    strbuf_append_str(policy, "'sha256-");
    base64_encode(policy, digest_bytes(&hash));
    strbuf_append_char(policy, '\'');
}

const char *page_html_policy(void)
{
    static struct strbuf text;

    if (text.len == 0) {
        strbuf_append_str(&text, "default-src 'none'; script-src ");
        add_hash(&text, "<script>", "</script>");
        strbuf_append_str(&text, "; style-src ");
        add_hash(&text, "<style>", "</style>");
        strbuf_append_str(&text,
            "; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; "
            "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'");
    }
    return strbuf_cstr(&text);
}

struct bytes page_html(void)
{
    return bytes_make(html, sizeof(html) - 1);
}
