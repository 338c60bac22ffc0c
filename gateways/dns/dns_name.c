/* Names are made in lower case, so that they compare as bytes. */
#include "dns_name.h"

#include <arpa/inet.h>
#include <ctype.h>

bool dns_name_join(struct bytes text, struct bytes parent, struct dns_name *ret)
{
    size_t head = 0; /* the place for the length of the present label */

    if (text.len + 1 + parent.len > DNS_NAME_BYTES_MAX) {
        return false;
    }
    memmove(ret->data + text.len + 1, parent.data, parent.len);
    ret->len = text.len + 1 + parent.len;
    for (size_t i = 0; i <= text.len; i++) {
        if (i < text.len && text.data[i] != '.') {
            ret->data[i + 1] = (uint8_t)tolower(text.data[i]);
        } else if (i == head || i - head > DNS_LABEL_BYTES_MAX) {
            return false;
        } else {
            ret->data[head] = (uint8_t)(i - head);
            head = i + 1;
        }
    }
    return true;
}

bool dns_name_parse(struct bytes text, struct dns_name *ret)
{
    if (text.len > 0 && text.data[text.len - 1] == '.') {
        text.len--;
    }
    for (size_t i = 0; i < text.len; i++) {
        if (!isalnum(text.data[i]) && (text.data[i] == 0 || strchr(".-_*", text.data[i]) == NULL)) {
            return false;
        }
    }
    return dns_name_join(text, DNS_ROOT, ret);
}

static struct bytes parent_of(struct bytes name)
{
    return bytes_skip(name, name.data[0] + 1U);
}

size_t dns_name_labels(struct bytes name, struct bytes *ret)
{
    size_t n = 0;

    for (; name.len > 1; name = parent_of(name)) {
        ret[n++] = bytes_make(name.data + 1, name.data[0]);
    }
    return n;
}

struct bytes dns_name_strip(struct bytes name, size_t n)
{
    struct bytes rest = name;

    for (; n > 0 && rest.len > 1; n--) {
        rest = parent_of(rest);
    }
    return rest.len > 1 ? rest : name;
}

bool dns_name_is_within(struct bytes name, struct bytes top)
{
    while (name.len > top.len) {
        name = parent_of(name);
    }
    return bytes_eq(name, top);
}

struct dns_address dns_address_parse(const char *text)
{
    struct dns_address a = {0};
    struct in6_addr six;

    if (inet_pton(AF_INET, text, a.data) == 1) {
        a.len = sizeof(struct in_addr);
    } else if (inet_pton(AF_INET6, text, &six) == 1) {
        a.len = IN6_IS_ADDR_V4MAPPED(&six) ? sizeof(struct in_addr) : sizeof(six);
        memcpy(a.data, six.s6_addr + sizeof(six) - a.len, a.len);
    }
    return a;
}
