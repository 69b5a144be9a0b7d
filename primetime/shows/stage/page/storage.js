// Texts in "localStorage" or "sessionStorage". If the browser blocks these, a text lasts until the page closes.

const inMemory = new Map()

export function readStored(area, key) {
  try {
    return inMemory.get(key) ?? window[area].getItem(key)
  } catch {
    return null
  }
}

export function writeStored(area, key, value) {
  inMemory.set(key, value)
  try {
    window[area].setItem(key, value)
    inMemory.delete(key) // another tab may change it
  } catch {} // blocked or full
}
