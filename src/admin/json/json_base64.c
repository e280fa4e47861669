/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL does the encoding. */
#include "admin/json/json_base64.h"

#include "base/mem.h"

#include <openssl/evp.h>

json_t *base64_json(struct str bytes)
{
    char *text = mem_alloc((bytes.len + 2) / 3 * 4 + 1);
    int len = EVP_EncodeBlock((uint8_t *)text, (const uint8_t *)bytes.data, (int)bytes.len);
    json_t *json = json_stringn_nocheck(text, (size_t)len);

    mem_free(text);
    return json;
}

bool base64_read(struct str text, struct str *out)
{
    uint8_t *bytes = mem_alloc(text.len / 4 * 3 + 1);
    int len = text.len % 4 == 0 && text.len <= INT32_MAX
                  ? EVP_DecodeBlock(bytes, (const uint8_t *)text.data, (int)text.len)
                  : -1;

    if (text.len > 0 && len >= 0) /* it counts what fills the last group */
        len -= (text.data[text.len - 1] == '=') + (text.data[text.len - 2] == '=');
    *out = str_of(bytes, len < 0 ? 0 : (size_t)len);
    if (len < 0)
        mem_free(bytes);
    return len >= 0;
}
