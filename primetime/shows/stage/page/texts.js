// The page's texts in its language, from primetime/core/texts/.

const TEXTS = JSON.parse(document.getElementById("texts").textContent)

export const number = new Intl.NumberFormat(TEXTS["language.locale"])

// A text with its placeholders filled in. If it has two forms, `count` selects one.
export function t(key, values = {}) {
  const found = TEXTS[key]
  const form = Array.isArray(found) ? found[Number(values.count !== 1)] : found
  return form.replace(/\{(\w+)\}/g, (_, name) => (typeof values[name] === "number" ? number.format(values[name]) : values[name]))
}

// A cause from the server, which is always English. A page in another language shows the text `key` instead.
export const cause = (english, key) => (document.documentElement.lang === "en" ? english : t(key))

export const byId = (id) => document.getElementById(id)

// Writes only a changed text, since a screen reader announces each change.
export function text(id, words) {
  const place = byId(id)
  if (place.textContent !== words) place.textContent = words
}

export function ago(ms) {
  const seconds = Math.max(0, Math.round(ms / 1000))
  const [each, unit] = seconds < 90 ? [1, "s"] : seconds < 5400 ? [60, "min"] : [3600, "h"]
  return t("live.ago", { count: Math.round(seconds / each), unit })
}
