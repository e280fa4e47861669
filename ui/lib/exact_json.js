// SPDX-License-Identifier: Apache-2.0
// JSON whose large integers keep their digits. Headers and arguments have 64 bits, and a JavaScript number has 53.

// It counts as a number, and is written as it was read.
class LargeInteger extends Number {
  constructor(digits) {
    super(digits);
    this.digits = digits;
  }

  toString() {
    return this.digits;
  }

  toJSON() {
    return JSON.rawJSON(this.digits);
  }
}

// A browser without JSON.rawJSON rounds them.
export function exactNumber(text) {
  const value = Number(text);
  return JSON.rawJSON && /^-?[1-9]\d*$/.test(text) && !Number.isSafeInteger(value) ? new LargeInteger(text) : value;
}

const keepDigits = (_, value, { source } = {}) => (typeof value === "number" && source ? exactNumber(source) : value);

export const parseJson = (text) => JSON.parse(text, /[:,[]\s*-?\d{16}|^\s*-?\d{16}/.test(text) ? keepDigits : undefined);
