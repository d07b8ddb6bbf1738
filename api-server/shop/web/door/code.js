// Reads a ticket's code and checks its signature offline. docs/build/scanners.md describes the format.

const ALPHABET = "0123456789abcdefghjkmnpqrstvwxyz";
const PAYLOAD_BYTES = 45;
const FLAG_TEST = 1;

function bytesOf(base64url) {
  const binary = atob(base64url.replaceAll("-", "+").replaceAll("_", "/"));
  return Uint8Array.from(binary, (letter) => letter.charCodeAt(0));
}

/** Returns an id as the API writes it. */
function id(prefix, bytes) {
  let bits = bytes.reduce((bits, byte) => (bits << 8n) | BigInt(byte), 0n);
  let digits = "";
  for (let place = 0; place < 26; place++) {
    digits = ALPHABET[Number(bits & 31n)] + digits;
    bits >>= 5n;
  }
  return `${prefix}-${digits}`;
}

/** Parses a ticket's code; null if it is none. Its signature is checked separately. */
export function parse(text) {
  const code = text.trim();
  const parts = /^(RWL[12])\.([\w-]+)\.([\w-]{86})$/.exec(code);
  if (!parts) return null;
  let payload, signature;
  try {
    [payload, signature] = [bytesOf(parts[2]), bytesOf(parts[3])];
  } catch {
    return null;
  }
  const isTransferred = parts[1] === "RWL2";
  if (payload.length !== PAYLOAD_BYTES + (isTransferred ? 4 : 0)) return null;
  return {
    code,
    ticketId: id("tkt", payload.subarray(0, 16)),
    eventId: id("evt", payload.subarray(16, 32)),
    isTest: (payload[36] & FLAG_TEST) !== 0,
    key: Array.from(payload.subarray(37, 45), (byte) => byte.toString(16).padStart(2, "0")).join(""),
    version: isTransferred ? new DataView(payload.buffer).getUint32(PAYLOAD_BYTES) : 0,
    signed: new TextEncoder().encode(code.slice(0, code.lastIndexOf("."))),
    signature,
  };
}

/** True if `text` ends like the code of a season card. A card has no signature, so that proves nothing. */
export const looksLikeCard = (text) => /[BCDEFGHJKLNPRSTU]{28}$/i.test(text.trim());

/** Returns true if one of `keys`, a JSON Web Key Set, has signed the ticket. */
export async function isSigned(ticket, keys) {
  const key = keys?.keys?.find((key) => key.kid === ticket.key && key.crv === "Ed25519");
  if (!key) return false;
  const raw = bytesOf(key.x);
  try {
    const imported = await crypto.subtle.importKey("raw", raw, "Ed25519", false, ["verify"]);
    return await crypto.subtle.verify("Ed25519", imported, ticket.signature, ticket.signed);
  } catch {
    // Chrome before 137 and Safari before 17 don't know Ed25519.
    const { verifyAsync } = await import("./vendor/noble/ed25519.js");
    return verifyAsync(ticket.signature, ticket.signed, raw, { zip215: false }).catch(() => false);
  }
}
