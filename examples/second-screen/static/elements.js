export const element = (id) => document.getElementById(id)

// Writes only a changed text, since a screen reader announces each change.
export function write(id, text) {
  if (element(id).textContent !== text) element(id).textContent = text
}

// A button with a label on the left, and a note as its last child.
export function button(label, note, onTap) {
  const made = document.createElement("button")
  made.append(label, Object.assign(document.createElement("b"), { textContent: note }))
  made.onclick = () => onTap(made)
  return made
}
