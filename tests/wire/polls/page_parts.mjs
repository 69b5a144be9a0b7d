// Stand-ins for the parts of a page that Node.js lacks.

import { setTimeout as sleep } from "node:timers/promises"

export class Storage extends Map {
  get length() {
    return this.size
  }
  key = (index) => [...this.keys()][index] ?? null
  getItem = (key) => this.get(key) ?? null
  setItem = (key, value) => void this.set(key, `${value}`)
  removeItem = (key) => void this.delete(key)
}

export async function until(condition) {
  while (!condition()) await sleep(5)
}
