// Derives a password's SCRAM-SHA-256 verifier (RFC 5802), so that the password itself is not sent.

const ITERATIONS = 15_000;
const encode = (text: string) => new TextEncoder().encode(text);

export const base64 = (bytes: Iterable<number>): string => btoa(String.fromCharCode(...bytes));

export async function verifierOf(password: string): Promise<string> {
  if (!isSecureContext) throw new Error("Setting a password needs TLS or a loopback address. Use `coterie user` instead.");
  const { subtle } = crypto;
  const salt = crypto.getRandomValues(new Uint8Array(16));
  const keysOf = async (spelling: string) => {
    const secret = await subtle.importKey("raw", encode(spelling), "PBKDF2", false, ["deriveBits"]);
    const salted = await subtle.deriveBits({ name: "PBKDF2", hash: "SHA-256", salt, iterations: ITERATIONS }, secret, 256);
    const key = await subtle.importKey("raw", salted, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
    const stored = await subtle.digest("SHA-256", await subtle.sign("HMAC", key, encode("Client Key")));
    const server = await subtle.sign("HMAC", key, encode("Server Key"));
    return `${base64(new Uint8Array(stored))}:${base64(new Uint8Array(server))}`;
  };
  // PostgreSQL's clients normalize a password first, and the others do not. The command handles that.
  if (password.normalize("NFKC") !== password || /[\p{Default_Ignorable_Code_Point}\u1680\u1806]/u.test(password))
    throw new Error("Clients encode this password in different ways. Choose another, or use `coterie user`.");
  return `SCRAM-SHA-256$${ITERATIONS}:${base64(salt)}$${await keysOf(password)}`;
}
