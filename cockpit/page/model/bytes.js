// Keys and values are byte strings: one character from 0 to 255 for each byte, as atob() returns them. They compare
// in the order of the store. This module converts them to and from what a person reads and types, without loss.

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const SEQUENCE = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]|\\/g;

const hexByte = byte => byte.charCodeAt(0).toString(16).padStart(2, "0");
const parseByte = digits => String.fromCharCode(parseInt(digits, 16));

export function toArray(bytes) {
    return new Uint8Array(bytes.length).map((_, i) => bytes.charCodeAt(i));
}

export function fromText(text) {
    return Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join("");
}

// Decodes UTF-8, or returns null for binary data. A text area turns carriage returns into line feeds, so they count
// as text only if all lines end with CRLF.
export function toText(bytes) {
    try {
        const text = decoder.decode(toArray(bytes));
        const lines = /(^|[^\r])\n/.test(text) ? text : text.replaceAll("\r\n", "\n");

        return /[^\P{Cc}\n\t]/u.test(lines) ? null : text;
    } catch {
        return null;
    }
}

// Returns `bytes` as one line of text, with \xNN for invalid UTF-8 and for characters that are invisible or reorder
// the text.
export function toEscaped(bytes) {
    return bytes.replace(SEQUENCE, sequence => {
        const text = toText(sequence);

        if (text === null || /[\p{C}\p{Z}]/u.test(text))
            return Array.from(sequence, byte => `\\x${hexByte(byte)}`).join("");
        return text === "\\" ? "\\\\" : text;
    });
}

export function fromEscaped(text = "") {
    return fromText(text).replace(/\\(?:\\|x([0-9a-fA-F]{2}))/g, (_, digits) => digits ? parseByte(digits) : "\\");
}

// Returns one word for a POSIX shell.
export function toShellWord(bytes) {
    const octal = byte => `\\${byte.charCodeAt(0).toString(8).padStart(3, "0")}`;
    const [, start, newlines] = bytes.match(/^(.*?)(\n*)$/s); // a substitution drops final newlines

    if (/^[ -~]*$/.test(bytes))
        return `'${bytes.replaceAll("'", "'\\''")}'`;
    return `"$(printf '${start.replace(/[^\w/.]/g, octal)}')${newlines}"`;
}

export function toHex(bytes) {
    return Array.from(bytes, (byte, i) => hexByte(byte) + (i % 16 === 15 ? "\n" : " ")).join("").trimEnd();
}

export function fromHex(text) {
    const digits = text.replace(/\s/g, "");

    if (digits.length % 2 || /[^0-9a-f]/i.test(digits))
        throw new Error("Invalid hexadecimal value. Enter two digits (0-9, a-f) for each byte.");
    return digits.replace(/../g, parseByte);
}

// Returns the first `size` bytes or slightly fewer, without splitting a UTF-8 sequence or a CRLF.
export function head(bytes, size) {
    let end = size;

    while (end > size - 3 && (bytes.charCodeAt(end) & 0xc0) === 0x80)
        end--;
    return bytes.slice(0, bytes.startsWith("\r\n", end - 1) ? end - 1 : end);
}
