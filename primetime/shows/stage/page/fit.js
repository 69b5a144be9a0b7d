// Shrinks text that would be cut off. Its length depends on the customer's names and on the language.

const LINES = "h1, .crowded .of > p:not(#counted), #since, #age, .host b, .host > .more, #felt figcaption, #felt p"
const BLOCKS = ".poll, #board, #told"
const SMALLEST = 0.35
const fitted = new WeakMap() // element → the text and the room that it was fitted to

export function fitTexts() {
  for (const box of document.querySelectorAll(`${LINES}, ${BLOCKS}`)) {
    if (fitted.get(box) === stateOf(box)) continue
    box.style.fontSize = ""
    const size = parseFloat(getComputedStyle(box).fontSize)
    for (let scale = 0.96; scale > SMALLEST && overflows(box); scale -= 0.04) box.style.fontSize = `${size * scale}px`
    fitted.set(box, stateOf(box))
  }
}

// The same text can need more lines later, for example when it turns bold.
function stateOf(box) {
  const text = box.textContent.replace(/\d/g, "0")
  return [text, innerWidth, innerHeight, box.clientWidth, box.clientHeight, box.scrollHeight].join()
}

function overflows(box) {
  if (box.matches(BLOCKS)) return box.scrollWidth > box.clientWidth || box.scrollHeight > box.clientHeight + 1
  const text = new Range() // scrollWidth is rounded, but a fraction of a pixel is enough for an ellipsis
  text.selectNodeContents(box)
  return text.getBoundingClientRect().width > box.getBoundingClientRect().width + 0.05
}
