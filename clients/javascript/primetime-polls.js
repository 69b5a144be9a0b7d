// Follows a poll on primetime's collectors: its question, state and counts. One file without dependencies.
//
//   const stop = followPoll(["https://collector.example"], "quiz-20261121", "final", (poll) => draw(poll))

const STATES = ["unopened", "open", "closing", "closed", "final"]
const TIMEOUT_MS = 5000
const OLD_MS = 5000 // an older answer means that this collector has lost its stores
const LAST_PAUSE_MS = 30000

export function followPoll(collectors, show, poll, onPoll, { token, everyMs = 2000, allRounds = false, onTrouble = () => {} } = {}) {
  // The token is in the address, since a header would cost a preflight.
  const path = `/polls/${show}/${encodeURIComponent(poll)}${token ? `?t=${encodeURIComponent(token)}` : ""}`
  const urls = [collectors].flat().map((collector) => collector.replace(/\/$/, "") + path)
  if (!urls.length) throw new Error("followPoll needs the address of a collector")
  let timer, isStopped = false, failures = 0, reached = 0

  async function read() {
    let answer, trouble, status
    const patience = new AbortController() // AbortSignal.timeout needs iOS 16
    const deadline = setTimeout(() => patience.abort(), TIMEOUT_MS)
    try {
      const response = await fetch(urls[0], { signal: patience.signal })
      status = response.status
      if (!response.ok) throw new Error(`${response.status} ${(await response.text()).trim()}`)
      answer = await response.json()
      if (!STATES.includes(answer?.state)) throw new Error("the answer is not a poll")
    } catch (error) {
      answer = null
      trouble = patience.signal.aborted ? `no answer within ${TIMEOUT_MS / 1000} s` : error.message
    }
    clearTimeout(deadline)
    if (isStopped) return
    failures = answer || status === 404 ? 0 : failures + 1 // a list of choices is 404 until it opens
    if (!answer || answer.age_ms > OLD_MS) urls.push(urls.shift())
    const pauseMs = Math.max(everyMs, Math.min(everyMs * 2 ** (failures - urls.length), LAST_PAUSE_MS))
    const progress = answer && (answer.revision ?? 0) * STATES.length + STATES.indexOf(answer.state)
    if (allRounds || !answer?.final || progress < reached) timer = setTimeout(read, pauseMs * (0.75 + Math.random() / 2))
    if (!answer) return onTrouble(trouble)
    if (progress < reached) return // from a collector or a cache that is behind
    reached = progress
    onPoll(answer)
  }

  read()
  return () => {
    isStopped = true
    clearTimeout(timer)
  }
}
