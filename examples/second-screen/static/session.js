// Ties the page to its viewer's login. All tabs share one cookie, so another tab can end that login or replace it.

import { element } from "./elements.js"

const EVERY_MS = 500

// Returns a `fetch` for the backend's paths that need the login. `hasUnsentVote()` decides what the viewer is told.
export function followLogin(user, hasUnsentVote) {
  const login = readLogin()
  let isLeaving = false

  function leave() {
    if (!isLeaving) location.replace(`/login?ended=${hasUnsentVote() ? "unsent" : ""}`)
    isLeaving = true
  }

  function check(tap) {
    if (readLogin() === login) return
    tap?.stopPropagation()
    tap?.preventDefault()
    leave()
  }

  setInterval(check, EVERY_MS)
  addEventListener("click", check, { capture: true }) // the timers of a tab in the background may stand still
  addEventListener("submit", (submit) => (isLeaving ||= !submit.defaultPrevented))
  addEventListener("pageshow", ({ persisted }) => persisted && location.reload()) // after Back
  element("stay").onclick = () => (element("unsent").hidden = true)
  element("leaving").onsubmit = (submit) => {
    if (!hasUnsentVote()) return
    submit.preventDefault()
    element("unsent").hidden = false
  }

  return async function fetchAsViewer(path) {
    const response = await fetch(`${path}?${new URLSearchParams({ viewer: user })}`)
    if (response.status === 401) {
      leave() // A page that admits guests lets `token` return false instead.
      throw new Error("the login has ended") // events wait in the storage until the viewer is back
    }
    if (!response.ok) throw new Error(`the backend answered ${response.status}`)
    return response
  }
}

// The backend's second cookie only tells pages that the viewer has changed.
const readLogin = () => document.cookie.split("; ").find((cookie) => cookie.startsWith("viewer="))
