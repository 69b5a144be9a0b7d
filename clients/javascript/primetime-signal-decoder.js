// Finds a show and its position in sound. docs/formats/signal.md describes the signal and each step of this decoder.
//
//   const decoder = new Decoder(48000, [{ show: "quiz-20261121", fromMs: 0, toMs: 3 * 3600_000 }])
//   for (const fix of decoder.push(monoSamples)) console.log(fix.show, fix.posMs, fix.sample, fix.score)

const BANDS = 64
const BAND_HZ = 93.75
const LOW_HZ = 750
const SLOT_MS = 384
const HOP_MS = 32
const PHASES = SLOT_MS / HOP_MS
const KEEP = Math.exp(-SLOT_MS / 10_000) // old evidence fades with a time constant of 10 s
const FLOOR_RISE = 10 ** (HOP_MS / 10_000) // 1 dB a second
const FRAME_END_MS = 11 // how far the last frame of a slot reaches beyond it
const ROOM_MS = 40 // air and reverberation delay the signal by about this much in a living room

function mix(x) {
  for (const factor of [0x85ebca6b, 0xc2b2ae35]) x = Math.imul(x ^ (x >>> 15), factor)
  return x ^ (x >>> 15)
}

/** Two 32-bit words for each slot. Bit b of the pair belongs to band b. */
export function codes(show, firstSlot, count) {
  const seed = new TextEncoder().encode(show).reduce((sum, byte) => mix((sum + byte + 1) | 0), 0)
  return new Int32Array(2 * count).map((_, i) => mix(mix(2 * firstSlot + i) ^ seed))
}

/** In place. The input is in bit-reversed order. The tables are for a transform of twice the size. */
function fft(re, im, cos, sin) {
  const size = re.length
  for (let half = 1; half < size; half *= 2) {
    const stride = (size / half) | 0
    for (let start = 0; start < size; start += 2 * half) {
      for (let a = start, b = start + half, k = 0; a < start + half; a++, b++, k += stride) {
        const x = re[b] * cos[k] + im[b] * sin[k]
        const y = im[b] * cos[k] - re[b] * sin[k]
        re[b] = re[a] - x
        im[b] = im[a] - y
        re[a] += x
        im[a] += y
      }
    }
  }
}

/** Turns one frame of sound into one number for each band: which way its spectrum leans. */
class Ripple {
  constructor(rate, length) {
    const size = 2 ** Math.ceil(Math.log2(length))
    const table = (count, value) => new Float64Array(count).map((_, i) => value(i))
    this.window = table(length, (i) => Math.sin((Math.PI * (i + 0.5)) / length))
    this.cos = table(size / 2, (i) => Math.cos((2 * Math.PI * i) / size))
    this.sin = table(size / 2, (i) => Math.sin((2 * Math.PI * i) / size))
    this.shape = table(size / 2, (i) => Math.sin((2 * Math.PI * ((i * rate) / size - LOW_HZ)) / BAND_HZ))
    this.edges = new Int32Array(BANDS + 1).map((_, band) => Math.ceil(((LOW_HZ + band * BAND_HZ) * size) / rate))
    this.reversed = new Int32Array(size / 2)
    for (let i = 1; i < size / 2; i++) this.reversed[i] = (this.reversed[i >> 1] >> 1) | (i & 1 ? size / 4 : 0)
    this.re = new Float64Array(size / 2)
    this.im = new Float64Array(size / 2)
    this.level = new Float64Array(BANDS)
    this.floor = new Float64Array(BANDS)
  }

  measure(frame, out) {
    const { re, im, level, floor, edges, shape, window, reversed, cos, sin } = this
    re.fill(0)
    im.fill(0)
    // Even samples are the real part and odd ones the imaginary part, so a transform of half the size is enough.
    for (let i = 0; i < frame.length; i += 2) re[reversed[i >> 1]] = frame[i] * window[i]
    for (let i = 1; i < frame.length; i += 2) im[reversed[i >> 1]] = frame[i] * window[i]
    fft(re, im, cos, sin)
    for (let band = 0; band < BANDS; band++) {
      out[band] = level[band] = 0
      for (let bin = edges[band]; bin < edges[band + 1]; bin++) {
        const mirror = re.length - bin
        const oddRe = im[bin] + im[mirror]
        const oddIm = re[mirror] - re[bin]
        const x = re[bin] + re[mirror] + oddRe * cos[bin] + oddIm * sin[bin]
        const y = im[bin] - im[mirror] + oddIm * cos[bin] - oddRe * sin[bin]
        const magnitude = Math.sqrt(x * x + y * y) / 2
        level[band] += magnitude
        out[band] += magnitude * shape[bin]
      }
    }
    for (let band = 0; band < BANDS; band++) {
      const power = this.around(band, 2) ** 2
      floor[band] = floor[band] > 0 ? Math.min(power, floor[band] * FLOOR_RISE) : power
      const lean = (out[band] / this.around(band, 1)) * (power / (power + 5 * floor[band]))
      out[band] = Number.isFinite(lean) ? lean : 0
    }
  }

  around(band, reach) {
    let sum = 0
    for (let i = band - reach; i <= band + reach; i++) sum += this.level[Math.max(0, Math.min(BANDS - 1, i))]
    return sum / (2 * reach + 1)
  }
}

/** Adds the newest evidence to the score of every slot, and returns the best slot. */
function advance(scores, words, sums) {
  let best = 0
  let top = -Infinity
  let kept = 0
  for (let i = 0, count = scores.length | 0; i < count; i++) {
    const a = words[2 * i]
    const b = words[2 * i + 1]
    const first = sums[a & 255] + sums[256 | ((a >> 8) & 255)]
    const second = sums[512 | ((a >> 16) & 255)] + sums[768 | (a >>> 24)]
    const third = sums[1024 | (b & 255)] + sums[1280 | ((b >> 8) & 255)]
    const fourth = sums[1536 | ((b >> 16) & 255)] + sums[1792 | (b >>> 24)]
    const score = kept + (first + second + (third + fourth)) // in pairs, which a processor adds at the same time
    kept = KEEP * scores[i]
    scores[i] = score
    if (score >= top) {
      top = score
      best = i
    }
  }
  return best
}

export class Decoder {
  /** `shows`: the candidates, each with the range of positions in which it may be while the decoder listens. */
  constructor(rate, shows) {
    this.rate = rate
    this.frame = new Float32Array(Math.round((2 * HOP_MS * rate) / 1000))
    this.ripple = new Ripple(rate, this.frame.length)
    this.leans = Array.from({ length: PHASES }, () => new Float64Array(BANDS))
    this.evidence = new Float64Array(BANDS)
    this.sums = new Float64Array(BANDS * 32)
    this.variance = new Float64Array(PHASES)
    this.frames = this.filled = 0
    this.lookFor(shows)
  }

  /** Replaces the candidates. The evidence so far is lost. */
  lookFor(shows) {
    this.searches = shows.map(({ show, fromMs, toMs }) => {
      const first = Math.max(0, Math.floor(fromMs / SLOT_MS))
      const count = Math.ceil(toMs / SLOT_MS) - first
      const scores = Array.from({ length: PHASES }, () => new Float32Array(count))
      return { show, first, count, words: codes(show, first, count), scores }
    })
    this.threshold = Math.sqrt(2 * Math.log(this.searches.reduce((sum, { count }) => sum + count, 0)) + 31.4)
    this.variance.fill(0)
    this.peak = null
  }

  /** Returns the fixes: `show` was at `posMs` when sample number `sample` arrived. Each uses new evidence. */
  push(samples) {
    const fixes = []
    for (let done = 0; done < samples.length; ) {
      const part = samples.subarray(done, done + this.frame.length - this.filled)
      this.frame.set(part, this.filled)
      this.filled += part.length
      done += part.length
      if (this.filled < this.frame.length) break
      this.ripple.measure(this.frame, this.leans[this.frames % PHASES])
      if (this.frames >= PHASES - 1) this.search()
      if (this.peak && this.frames === this.peak.frame + 3) fixes.push(this.fix())
      this.frames++
      const hop = this.startOf(this.frames) - this.startOf(this.frames - 1)
      this.frame.copyWithin(0, hop)
      this.filled -= hop
    }
    return fixes
  }

  startOf(frame) {
    return Math.round((frame * HOP_MS * this.rate) / 1000)
  }

  /** Supposes that a slot ends with this frame. Tabulates its match with every byte of a code; returns its energy. */
  tabulate() {
    const { evidence, sums } = this
    evidence.fill(0)
    for (let i = 0; i < PHASES; i++) {
      const leans = this.leans[(this.frames + 1 + i) % PHASES]
      for (let band = 0; band < BANDS; band++) evidence[band] += i < PHASES / 2 ? leans[band] : -leans[band]
    }
    const limit = 1.5 * Math.sqrt(evidence.reduce((sum, x) => sum + x * x, 0) / BANDS)
    let energy = 0
    for (let byte = 0; byte < BANDS / 8; byte++) {
      const base = 256 * byte
      sums[base] = 0
      for (let bit = 0; bit < 8; bit++) {
        const x = Math.max(-limit, Math.min(limit, evidence[8 * byte + bit]))
        energy += x * x
        for (let i = base; i < base + (1 << bit); i++) {
          sums[i + (1 << bit)] = sums[i] + x
          sums[i] -= x
        }
      }
    }
    return energy
  }

  search() {
    const phase = this.frames % PHASES
    this.variance[phase] = KEEP * KEEP * this.variance[phase] + this.tabulate()
    for (const search of this.searches) {
      const slot = advance(search.scores[phase], search.words, this.sums)
      const score = this.scoreOf(search, slot, this.frames)
      if (score > (this.peak?.score ?? this.threshold)) this.peak = { search, slot, frame: this.frames, score }
    }
  }

  scoreOf(search, slot, frame) {
    return search.scores[frame % PHASES][slot] / Math.sqrt(this.variance[frame % PHASES] + 1e-9)
  }

  fix() {
    const { search, slot, frame, score } = this.peak
    const before = this.scoreOf(search, slot, frame - 1)
    const after = this.scoreOf(search, slot, frame + 1)
    const late = Math.max(-0.5, Math.min(0.5, (after - before) / (2 * (2 * score - before - after)) || 0))
    const posMs = Math.round((search.first + slot + 1) * SLOT_MS + FRAME_END_MS + ROOM_MS - late * HOP_MS)
    for (const { scores } of this.searches) for (const row of scores) row.fill(0)
    this.variance.fill(0)
    this.peak = null
    return { show: search.show, posMs, sample: this.startOf(frame) + this.frame.length, score }
  }
}
