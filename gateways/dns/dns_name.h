/* Domain names as on the wire, without compression: each label behind its length, then a zero. */
#ifndef DECREE_DNS_NAME_H
#define DECREE_DNS_NAME_H

#include "buf.h"

enum { DNS_NAME_BYTES_MAX = 255, DNS_LABEL_BYTES_MAX = 63, DNS_LABELS_MAX = 127 };

#define DNS_ROOT bytes_make("", 1)

struct dns_name {
    size_t len;
    uint8_t data[DNS_NAME_BYTES_MAX];
};

static inline struct bytes dns_name_bytes(const struct dns_name *name)
{
    return bytes_make(name->data, name->len);
}

/* Puts the labels of a text with dots, in lower case, before the name `parent`. parent may point
 * into *ret. Returns false if a label is empty or too long, or if the name is too long. */
bool dns_name_join(struct bytes text, struct bytes parent, struct dns_name *ret);
/* Reads a name as people write it: letters, digits and - _ *, perhaps with a dot at the end. */
bool dns_name_parse(struct bytes text, struct dns_name *ret);
/* Fills ret with up to DNS_LABELS_MAX labels, from the left. Returns their number. */
size_t dns_name_labels(struct bytes name, struct bytes *ret);
/* Removes n labels from the left; or none, if no label would remain. */
struct bytes dns_name_strip(struct bytes name, size_t n);
/* Is name at or below top? */
bool dns_name_is_within(struct bytes name, struct bytes top);

/* An address of 4 or 16 bytes. */
struct dns_address {
    uint8_t len, data[16];
};

/* The length is 0 if the text is no address. ::ffff:1.2.3.4 counts as IPv4. */
struct dns_address dns_address_parse(const char *text);

#endif
