// Builds elements. A part is only replaced if its data has changed, so that no button moves away under a finger.

const drawn = new WeakMap()

// Children that are false or empty are left out.
export function element(tag, className, ...children) {
  const made = Object.assign(document.createElement(tag), { className })
  made.append(...children.filter(Boolean))
  return made
}

export function fill(place, data, build) {
  const key = JSON.stringify(data)
  if (drawn.get(place) !== key) place.replaceChildren(...build(data).filter(Boolean))
  drawn.set(place, key)
}

// Gives an element a user's text, whose type shrinks until its longest word fits. Not every browser can hyphenate.
export function fit(place, words) {
  place.classList.add("fit")
  place.textContent = words
  place.style.setProperty("--word", Math.max(...words.split(/[\s-]/).map((word) => word.length)))
  place.style.setProperty("--letters", words.length)
  return place
}

export function button(data, label, isEnabled, className = "") {
  const made = element("button", className, label)
  Object.assign(made.dataset, data)
  made.disabled = !isEnabled
  return made
}
