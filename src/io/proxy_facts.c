/* SPDX-License-Identifier: Apache-2.0 */
/* OpenSSL finds a suite by its name only within a context, so the name itself is taken apart. */
#include "io/proxy_facts.h"

struct word {
    const char *part;
    const char *word;
};

/* Returns the word of the first part that `text` contains. The list ends with NULL and the word for the rest. */
static const char *find_word(struct str text, const struct word *words)
{
    while (words->part &&
           (text.len == 0 || !memmem(text.data, text.len, words->part, strlen(words->part))))
        words++;
    return words->word;
}

struct tls_words proxy_tls_words(struct str version, struct str suite)
{
    static const struct word protocols[] = {{"TLSv1.3", "tlsv1.3"},
                                            {"TLSv1.2", "tlsv1.2"},
                                            {"TLSv1.1", "tlsv1.1"},
                                            {"TLSv1", "tlsv1"},
                                            {NULL, "unknown"}};
    static const struct word exchanges[] = {
        {"TLS_", "any"},        {"ECDHE-ECDSA", "ecdhe_ecdsa"}, {"ECDHE-RSA", "ecdhe_rsa"},
        {"DHE-RSA", "dhe_rsa"}, {"DHE-DSS", "dhe_dss"},         {"AES", "rsa"},
        {NULL, "unknown"}};
    static const struct word ciphers[] = {
        {"128-GCM", "aes_128_gcm"},        {"128_GCM", "aes_128_gcm"},
        {"256-GCM", "aes_256_gcm"},        {"256_GCM", "aes_256_gcm"},
        {"CHACHA20", "chacha20_poly1305"}, {"AES128-SHA", "aes_128_cbc"},
        {"AES256-SHA", "aes_256_cbc"},     {NULL, "unknown"}};
    static const struct word hashes[] = {
        {"GCM", "aead"},      {"CCM", "aead"}, {"POLY1305", "aead"}, {"SHA384", "sha384"},
        {"SHA256", "sha256"}, {"SHA", "sha"},  {NULL, "unknown"}};

    return (struct tls_words){find_word(version, protocols), find_word(suite, exchanges),
                              find_word(suite, ciphers), find_word(suite, hashes)};
}
