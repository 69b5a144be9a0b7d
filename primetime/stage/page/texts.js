// The page's texts in its language, from primetime/core/texts/.

const TEXTS = JSON.parse(document.getElementById("texts").textContent)

export const number = new Intl.NumberFormat(TEXTS["language.locale"])

// A text with its placeholders filled in. If it has two forms, `count` selects one.
export function t(key, values = {}) {
  const found = TEXTS[key]
  const text = Array.isArray(found) ? found[Number(values.count !== 1)] : found
  return text.replace(/\{(\w+)\}/g, (_, name) => (typeof values[name] === "number" ? number.format(values[name]) : values[name]))
}

// A cause from the server, which is always English. A page in another language shows the text `key` instead.
export const cause = (english, key) => (document.documentElement.lang === "en" ? english : t(key))
