/* Finds the events that may belong to a forgotten viewer, for data/storage/tables/forgotten.py. Python decides about those.
 *
 * It parses no JSON. An event can only have a viewer if it contains `"user"`, or escapes a letter of that key. So an
 * event is cleared if it has neither, or has `"user"` once, before a plain name whose hash is not in the list's filter.
 */

#include "common.h"

enum { BLOCK = 64, ROUNDS = 64, LANES = 8 };
enum { MAX_BLOCKS = 6, MAX_HASHED = MAX_BLOCKS * BLOCK - 9 }; /* padding takes at least nine bytes */
enum { STRIDE = 32 };                                         /* bytes that are searched or copied at once */
enum { MAX_DIGITS = 18 };

typedef struct {
    u64 filter_bits, salt_size;
    u8 bytes[]; /* the salt, then a Bloom filter */
} List;

typedef struct {
    const u8 *text; /* 0 without a name */
    u64 size;
} Name;

/* SHA-256 of eight names at once. The constants are those of FIPS 180-4. */

typedef u32 Lanes __attribute__((vector_size(LANES * sizeof(u32)))); /* a word for each name */

#define ROTATED(words, bits) ((words) >> (bits) | (words) << (32 - (bits)))

static const u32 INITIAL[8] = {
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
};
static const u32 ROUND_CONSTANTS[ROUNDS] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

/* Overwrites the 16 `words` of the block. Unrolled, all indexes are constants. */
INLINED void compress(Lanes *state, Lanes *words) {
    Lanes a = state[0], b = state[1], c = state[2], d = state[3];
    Lanes e = state[4], f = state[5], g = state[6], h = state[7];
    UNROLLED
    for (int round = 0; round < ROUNDS; round++) {
        Lanes *word = words + round % 16;
        if (round >= 16) {
            Lanes early = words[(round - 15) % 16], late = words[(round - 2) % 16];
            *word += ROTATED(early, 7) ^ ROTATED(early, 18) ^ early >> 3;
            *word += ROTATED(late, 17) ^ ROTATED(late, 19) ^ late >> 10;
            *word += words[(round - 7) % 16];
        }
        Lanes choice = (e & f) ^ (~e & g);
        Lanes majority = (a & b) ^ (a & c) ^ (b & c);
        Lanes first = h + (ROTATED(e, 6) ^ ROTATED(e, 11) ^ ROTATED(e, 25)) + choice + ROUND_CONSTANTS[round] + *word;
        Lanes second = (ROTATED(a, 2) ^ ROTATED(a, 13) ^ ROTATED(a, 22)) + majority;
        h = g, g = f, f = e, e = d + first;
        d = c, c = b, b = a, a = first + second;
    }
    state[0] += a, state[1] += b, state[2] += c, state[3] += d;
    state[4] += e, state[5] += f, state[6] += g, state[7] += h;
}

/* Names that wait to be hashed together. Each message begins with the salt. */
typedef struct {
    u64 count, lines[LANES], blocks[LANES];
    u8 messages[LANES][MAX_BLOCKS * BLOCK + BLOCK + STRIDE]; /* with room for whole strides and blocks */
} Waiting;

INLINED void add_name(Waiting *waiting, u64 salt_size, Name name, u64 line) {
    u8 *message = waiting->messages[waiting->count];
    u64 size = salt_size + name.size;
    u64 blocks = (size + 8) / BLOCK + 1;
    u64 bits = __builtin_bswap64(8 * size);
    for (u64 at = 0; at < name.size; at += STRIDE) __builtin_memcpy(message + salt_size + at, name.text + at, STRIDE);
    CLEAR(message + size, BLOCK + 8);
    message[size] = 0x80;
    __builtin_memcpy(message + blocks * BLOCK - 8, &bits, 8);
    waiting->lines[waiting->count] = line;
    waiting->blocks[waiting->count] = blocks;
    waiting->count++;
}

INLINED int has_bit(const List *list, u32 word) {
    const u8 *filter = list->bytes + list->salt_size;
    u64 bit = word & (list->filter_bits - 1);
    return filter[bit / 8] >> bit % 8 & 1;
}

/* Marks the lines whose hashes are in the filter. The lane of a name that has ended runs on, and is not read again. */
INLINED void look_up(Waiting *waiting, const List *list, u8 *are_suspect) {
    Lanes state[8];
    for (int i = 0; i < 8; i++) state[i] = (Lanes){} + INITIAL[i];
    for (u64 block = 0, ended = 0; ended < waiting->count; block++) {
        Lanes words[16];
        for (int i = 0; i < 16; i++) {
            for (int lane = 0; lane < LANES; lane++) {
                u32 word;
                __builtin_memcpy(&word, waiting->messages[lane] + block * BLOCK + 4 * i, 4);
                words[i][lane] = word;
            }
            words[i] = ROTATED(words[i] & 0x00ff00ff, 8) | ROTATED(words[i] & 0xff00ff00, 24); /* big-endian */
        }
        compress(state, words);
        for (u64 lane = 0; lane < waiting->count; lane++) {
            if (waiting->blocks[lane] != block + 1) continue;
            are_suspect[waiting->lines[lane]] = has_bit(list, state[0][lane]) && has_bit(list, state[1][lane]);
            ended++;
        }
    }
    waiting->count = 0;
}

/* Searching. The lines end with a newline and two strides of zeros, so a stride may begin anywhere in them. */

typedef u8 Bytes __attribute__((vector_size(STRIDE), aligned(1), may_alias));

#define BYTES_AT(p) (*(const Bytes *)(p))

/* BITS has a bit for each byte of a comparison. Only Clang has vectors of bits, which make that one instruction. */
#ifdef __clang__
typedef bool Matches __attribute__((ext_vector_type(STRIDE)));
#define BITS(comparison) __builtin_bit_cast(u32, __builtin_convertvector(comparison, Matches))
#else
#define BITS(comparison) lowest_bits((const u8 *)(Bytes[]){(Bytes)(comparison)})
INLINED u32 lowest_bits(const u8 *bytes) {
    u32 bits = 0;
    for (int at = 0; at < STRIDE; at++) bits |= (u32)(bytes[at] & 1) << at;
    return bits;
}
#endif

/* Returns a bit for each byte of a stride that ends a line, or may begin the key or an escape. */
INLINED u32 landmarks(const u8 *p) {
    Bytes here = BYTES_AT(p), next = BYTES_AT(p + 1);
    return BITS((here == '\n') | (((here == '"') | (here == '\\')) & (next == 'u')));
}

INLINED const u8 *end_of_plain_text(const u8 *p) {
    for (;; p += STRIDE) {
        Bytes here = BYTES_AT(p);
        u32 ends = BITS((here == '"') | (here == '\\') | (here == '\n'));
        if (ends) return p + __builtin_ctz(ends);
    }
}

/* Reads what follows the key: a string without escapes, or a whole number. Anything else gives no name. */
INLINED Name read_name(const u8 *p) {
    const Name none = {0, 0};
    if (*p++ != ':') return none;
    p += *p == ' ';
    if (*p == '"') {
        const u8 *end = end_of_plain_text(p + 1);
        return *end == '"' ? (Name){p + 1, end - p - 1} : none;
    }
    u64 digits = 0;
    while (p[digits] >= '0' && p[digits] <= '9') digits++;
    int is_whole = p[digits] == ',' || p[digits] == '}';
    return is_whole && digits && digits <= MAX_DIGITS ? (Name){p, digits} : none;
}

INLINED int is_key(const u8 *p) { return p[0] == '"' && p[2] == 's' && p[3] == 'e' && p[4] == 'r' && p[5] == '"'; }

/* The letters of the key are 0x65 to 0x75. */
INLINED int may_escape_key(const u8 *p) {
    return p[0] == '\\' && p[2] == '0' && p[3] == '0' && (p[4] == '6' || p[4] == '7');
}

INLINED u64 search(u64 count, const u8 *lines, u64 size, const List *list, u8 *are_suspect) {
    if (list->salt_size > MAX_HASHED) return -1;
    Waiting waiting;
    CLEAR(&waiting, sizeof waiting);
    for (u64 at = 0; at < list->salt_size; at++)
        for (int lane = 0; lane < LANES; lane++) waiting.messages[lane][at] = list->bytes[at];
    Name name = {0, 0};
    u64 line = 0, keys = 0;
    for (const u8 *stride = lines; stride < lines + size; stride += STRIDE) {
        for (u32 bits = landmarks(stride); bits; bits &= bits - 1) {
            const u8 *p = stride + __builtin_ctz(bits);
            if (is_key(p)) {
                name = read_name(p + 6);
                keys++;
            } else if (may_escape_key(p)) {
                name.text = 0;
                keys++;
            } else if (*p == '\n') {
                if (line == count) return -1;
                are_suspect[line] = keys > 0;
                if (keys == 1 && name.text && list->salt_size + name.size <= MAX_HASHED)
                    add_name(&waiting, list->salt_size, name, line);
                if (waiting.count == LANES) look_up(&waiting, list, are_suspect);
                line++;
                keys = 0;
            }
        }
    }
    look_up(&waiting, list, are_suspect);
    return 0;
}

#ifdef __x86_64__
extern int has_avx2; /* of loops.c */

__attribute__((target("avx2"))) static u64 search_with_avx2(u64 count, const u8 *lines, u64 size, const List *list,
                                                            u8 *are_suspect) {
    return search(count, lines, size, list, are_suspect);
}
#endif

/* Writes a 1 for each of `count` lines that is not cleared. Returns -1 if the `size` bytes have more newlines, or if
 * the salt is too long.
 */
u64 find_suspects(u64 count, const u8 *lines, const u64 *size, const List *list, u8 *are_suspect) {
#ifdef __x86_64__
    if (has_avx2) return search_with_avx2(count, lines, *size, list, are_suspect);
#endif
    return search(count, lines, *size, list, are_suspect);
}
