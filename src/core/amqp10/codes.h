/* SPDX-License-Identifier: Apache-2.0 */
/* Constructors: the byte that says how a value is encoded (AMQP 1.0, 1.6). */
#ifndef TOKKI_SRC_CORE_AMQP10_CODES_H
#define TOKKI_SRC_CORE_AMQP10_CODES_H

enum amqp10_code {
    CODE_DESCRIBED = 0x00,
    CODE_NULL = 0x40,
    CODE_TRUE = 0x41,
    CODE_FALSE = 0x42,
    CODE_UINT0 = 0x43,
    CODE_ULONG0 = 0x44,
    CODE_LIST0 = 0x45,
    CODE_UBYTE = 0x50,
    CODE_BYTE = 0x51,
    CODE_UINT8 = 0x52,
    CODE_ULONG8 = 0x53,
    CODE_INT8 = 0x54,
    CODE_LONG8 = 0x55,
    CODE_BOOLEAN = 0x56,
    CODE_USHORT = 0x60,
    CODE_SHORT = 0x61,
    CODE_UINT = 0x70,
    CODE_INT = 0x71,
    CODE_FLOAT = 0x72,
    CODE_CHAR = 0x73,
    CODE_DECIMAL32 = 0x74,
    CODE_ULONG = 0x80,
    CODE_LONG = 0x81,
    CODE_DOUBLE = 0x82,
    CODE_TIMESTAMP = 0x83,
    CODE_DECIMAL64 = 0x84,
    CODE_DECIMAL128 = 0x94,
    CODE_UUID = 0x98,
    CODE_BINARY8 = 0xA0,
    CODE_STRING8 = 0xA1,
    CODE_SYMBOL8 = 0xA3,
    CODE_BINARY32 = 0xB0,
    CODE_STRING32 = 0xB1,
    CODE_SYMBOL32 = 0xB3,
    CODE_LIST8 = 0xC0,
    CODE_MAP8 = 0xC1,
    CODE_LIST32 = 0xD0,
    CODE_MAP32 = 0xD1,
    CODE_ARRAY8 = 0xE0,
    CODE_ARRAY32 = 0xF0,
};

/* From CODE_BINARY8 on, this bit says that sizes and counts have 32 bits. */
#define CODE_IS_WIDE 0x10

/* Bytes of a value below CODE_BINARY8: 0, 1, 2, 4, 8 or 16. */
static inline unsigned code_width(unsigned code)
{
    return (1U << ((code >> 4) - 4)) >> 1;
}

#endif
