// Signs tokens of viewers, for collectors that ask for them. It belongs on the app's own backend (Node.js), with the key.

import { createHmac } from "node:crypto"

// A token with which `viewer`, the `user` of its events, may send to `show` for so long. The viewer "*" may send for
// everyone: for a backend that passes events on.
export function viewerToken(key, show, viewer, seconds = 900) {
  // Browsers would encode an apostrophe in an address.
  const name = encodeURIComponent(viewer).replace(/[.!'()]/g, (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`)
  const text = `v1.${Math.floor(Date.now() / 1000) + seconds}.${show}.${name}`
  return `${text}.${createHmac("sha256", key).update(text).digest().subarray(0, 16).toString("base64url")}`
}
