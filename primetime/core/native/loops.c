/* The loops that every event passes through. Their callers in Python check all sizes before.
 *
 * They only hash, sort and copy: none parses an event, allocates memory or needs a C library.
 * A column of texts is their bytes one after the other, and their lengths.
 */

#include "common.h"

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "BLAKE2b's words are read as they lie in memory");

enum { ID_LENGTH = 26, DIGEST_LENGTH = 8, SALTS = 64 }; /* as in event.py */

static u8 *put(u8 *to, const u8 *from, u64 size) {
    for (; size >= 32; size -= 32, to += 32, from += 32) __builtin_memcpy(to, from, 32);
    for (; size >= 8; size -= 8, to += 8, from += 8) __builtin_memcpy(to, from, 8);
    while (size--) *to++ = *from++;
    return to;
}

static u8 *put_big_endian(u8 *to, u32 number) {
    for (int shift = 24; shift >= 0; shift -= 8) *to++ = (u8)(number >> shift);
    return to;
}

/* BLAKE2b without a key, of four texts at once. The constants are those of RFC 7693. */

enum { BLOCK = 128, ROUNDS = 12, LANES = 4 };

typedef u64 Lanes __attribute__((vector_size(LANES * sizeof(u64)))); /* a word for each text */

#define ROTATED(words, bits) ((words) >> (bits) | (words) << (64 - (bits)))

static const u64 INITIAL[8] = {
    0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b, 0xa54ff53a5f1d36f1,
    0x510e527fade682d1, 0x9b05688c2b3e6c1f, 0x1f83d9abfb41bd6b, 0x5be0cd19137e2179,
};
/* The order of a block's words in each round, a hexadecimal digit for each word. */
static const u64 SCHEDULE[10] = {
    0x0123456789abcdef, 0xea489fd61c02b753, 0xb8c052fdae367194, 0x7931dcbe265a40f8, 0x905724afe1bc683d,
    0x2c6a0b834d75fe19, 0xc51fed4a0763928b, 0xdb7ec13950f4862a, 0x6fe9b308c2d714a5, 0xa2847615fb9e3cd0,
};

INLINED void compress(Lanes *state, const Lanes *words, const Lanes *hashed, const Lanes *is_last) {
    Lanes work[16];
    for (int i = 0; i < 8; i++) work[i] = state[i], work[8 + i] = (Lanes){} + INITIAL[i];
    work[12] ^= *hashed;
    work[14] ^= -*is_last;
    /* Unrolled, all indexes are constants. Two steps mix a column, or from the eighth step on a diagonal. */
    UNROLLED
    for (int round = 0; round < ROUNDS; round++) {
        UNROLLED
        for (int step = 0; step < 16; step++) {
            int slant = step / 8, a = step / 2 % 4;
            int b = 4 + (a + slant) % 4, c = 8 + (a + 2 * slant) % 4, d = 12 + (a + 3 * slant) % 4;
            work[a] += work[b] + words[SCHEDULE[round % 10] >> (60 - 4 * step) & 15];
            work[d] = ROTATED(work[d] ^ work[a], step % 2 ? 16 : 32);
            work[c] += work[d];
            work[b] = ROTATED(work[b] ^ work[c], step % 2 ? 63 : 24);
        }
    }
    for (int i = 0; i < 8; i++) state[i] ^= work[i] ^ work[8 + i];
}

INLINED u64 smaller(u64 one, u64 other) { return one < other ? one : other; }

/* Hashes up to LANES texts. The lane of a text that has ended runs on, and its result is not used again. */
INLINED void hash_together(u64 count, const u8 **texts, const u64 *lengths, u8 *out) {
    Lanes state[8];
    for (int i = 0; i < 8; i++) state[i] = (Lanes){} + INITIAL[i];
    state[0] ^= 0x01010000 | DIGEST_LENGTH; /* depth 1, fanout 1 */
    for (u64 at = 0, ended = 0; ended < count; at += BLOCK) {
        u64 blocks[LANES][BLOCK / 8];
        Lanes words[BLOCK / 8], hashed = {}, is_last = {};
        CLEAR(blocks, sizeof blocks);
        for (u64 n = 0; n < count; n++) {
            if (at > 0 && at >= lengths[n]) continue;
            u64 end = smaller(at + BLOCK, lengths[n]);
            put((u8 *)blocks[n], texts[n] + at, end - at);
            hashed[n] = end, is_last[n] = end == lengths[n];
        }
        for (int i = 0; i < BLOCK / 8; i++) words[i] = (Lanes){blocks[0][i], blocks[1][i], blocks[2][i], blocks[3][i]};
        compress(state, words, &hashed, &is_last);
        for (u64 n = 0; n < count; n++) {
            u64 digest = state[0][n];
            if (is_last[n]) put(out + n * DIGEST_LENGTH, (const u8 *)&digest, DIGEST_LENGTH), ended++;
        }
    }
}

INLINED void hash_column(u64 count, const u8 *texts, const u64 *lengths, u8 *out) {
    for (u64 first = 0; first < count; first += LANES) {
        const u8 *starts[LANES];
        u64 together = smaller(count - first, LANES);
        for (u64 n = 0; n < together; n++) starts[n] = texts, texts += lengths[first + n];
        hash_together(together, starts, lengths + first, out + first * DIGEST_LENGTH);
    }
}

#ifdef __x86_64__
int has_avx2; /* exported, so that tests can run the code for other processors */

/* The processor must have AVX2, and the kernel must save its registers. */
__attribute__((constructor)) static void detect_avx2(void) {
    enum { OSXSAVE = 1 << 27, SSE_AND_AVX_STATE = 6, AVX2 = 1 << 5 };
    u32 leaves, a, b, c, d;
    __asm__("cpuid" : "=a"(leaves), "=b"(b), "=c"(c), "=d"(d) : "a"(0));
    __asm__("cpuid" : "=a"(a), "=b"(b), "=c"(c), "=d"(d) : "a"(1));
    if (leaves < 7 || !(c & OSXSAVE)) return;
    __asm__ volatile("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
    if ((a & SSE_AND_AVX_STATE) != SSE_AND_AVX_STATE) return;
    __asm__("cpuid" : "=a"(a), "=b"(b), "=c"(c), "=d"(d) : "a"(7), "c"(0));
    has_avx2 = (b & AVX2) != 0;
}

__attribute__((target("avx2"))) static void hash_with_avx2(u64 count, const u8 *texts, const u64 *lengths, u8 *out) {
    hash_column(count, texts, lengths, out);
}
#endif

/* Writes DIGEST_LENGTH bytes for each text of a column. */
void digests(u64 count, const u8 *texts, const u64 *lengths, u8 *out) {
#ifdef __x86_64__
    if (has_avx2) {
        hash_with_avx2(count, texts, lengths, out);
        return;
    }
#endif
    hash_column(count, texts, lengths, out);
}

/* zlib's CRC-32. */

static u32 crc_of_byte[256];

__attribute__((constructor)) static void fill_crc_table(void) {
    for (u32 byte = 0; byte < 256; byte++) {
        u32 crc = byte;
        for (int bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (crc & 1) * 0xedb88320;
        crc_of_byte[byte] = crc;
    }
}

/* Writes a byte for each id. */
void salts(u64 count, const u8 *ids, u8 *out) {
    for (u64 n = 0; n < count; n++) {
        u32 crc = ~0u;
        for (int i = 0; i < ID_LENGTH; i++) crc = crc >> 8 ^ crc_of_byte[(crc ^ *ids++) & 255];
        out[n] = ~crc % SALTS;
    }
}

/* Sorts digests by their first byte. `ends` has 256 zeros, and gets the end of each part in `out`. */
void partition(u64 count, const u8 *hashes, u64 *ends, u8 *out) {
    for (u64 n = 0; n < count; n++) ends[hashes[n * DIGEST_LENGTH]] += DIGEST_LENGTH;
    for (u64 part = 0, start = 0; part < 256; part++) {
        u64 size = ends[part];
        ends[part] = start;
        start += size;
    }
    for (; count--; hashes += DIGEST_LENGTH) ends[*hashes] = put(out + ends[*hashes], hashes, DIGEST_LENGTH) - out;
}

/* Writes the distinct `hashes` from index `*excluded` on that are not among those before it, and returns their number.
 *
 * `table` has 2 * count zeros. A random odd `factor` keeps senders from choosing events that collide in it.
 */
u64 difference(u64 count, const u64 *hashes, const u64 *excluded, const u64 *factor, u64 *table, u64 *out) {
    u64 kept = 0, slots = 2 * count;
    for (u64 n = 0; n < count; n++) {
        u64 slot = (hashes[n] * *factor >> 32) * slots >> 32;
        while (table[slot] && hashes[table[slot] - 1] != hashes[n]) slot = slot + 1 < slots ? slot + 1 : 0;
        if (!table[slot] && n >= *excluded) out[kept++] = hashes[n];
        table[slot] = n + 1;
    }
    return kept;
}

/* Identities in Redis. */

enum { BUCKET_BITS = 10, BUCKETS = 1 << BUCKET_BITS }; /* as in event.py */

static u64 identity(const u8 *hashes, u64 n) {
    u64 bytes;
    __builtin_memcpy(&bytes, hashes + n * DIGEST_LENGTH, DIGEST_LENGTH);
    return __builtin_bswap64(bytes);
}

/* Sorts distinct digests by bucket. Writes the size of each bucket, then up to `count` members and their labels. */
void buckets(u64 count, const u8 *hashes, const u64 *labels, u64 *sizes, u64 *members, u64 *member_labels) {
    u64 first[BUCKETS], room = 0, kept = 0;
    for (int bucket = 0; bucket < BUCKETS; bucket++) sizes[bucket] = 0;
    for (u64 n = 0; n < count; n++) sizes[identity(hashes, n) % BUCKETS]++;
    for (int bucket = 0; bucket < BUCKETS; bucket++) first[bucket] = room, room += sizes[bucket], sizes[bucket] = 0;
    for (u64 n = 0; n < count; n++) {
        u64 bucket = identity(hashes, n) % BUCKETS, member = identity(hashes, n) >> BUCKET_BITS;
        u64 at = first[bucket], end = at + sizes[bucket];
        while (at < end && members[at] != member) at++;
        members[at] = member, member_labels[at] = labels[n];
        sizes[bucket] += at == end;
    }
    /* Repeated digests have left gaps. */
    for (int bucket = 0; bucket < BUCKETS; bucket++)
        for (u64 at = first[bucket]; at < first[bucket] + sizes[bucket]; at++, kept++)
            members[kept] = members[at], member_labels[kept] = member_labels[at];
}

/* HBase's KeyValues, as `encoded` of data/storage/hbase/multi_request.py writes them. */

enum { LENGTHS = 12, STAMP_LENGTH = 9, AFTER_START = ID_LENGTH + DIGEST_LENGTH + STAMP_LENGTH };

/* Writes the cell of each event at `places[row]` in `out`, and moves that place behind it. The keys of a row begin
 * with the bytes of `starts` from its offset to the next row's. Without `out`, it only moves the places.
 */
void cells(u64 count, const u64 *rows, const u8 *starts, const u64 *start_offsets, const u8 *ids, const u8 *hashes,
           const u8 *stamps, const u8 *values, const u64 *lengths, u64 *places, u8 *out) {
    for (u64 n = 0; n < count; n++) {
        u64 row = rows[n], at = places[row];
        u64 start = start_offsets[row + 1] - start_offsets[row], value = lengths[n];
        u64 key = start + AFTER_START;
        places[row] += LENGTHS + key + value;
        if (!out) continue;
        u8 *to = put_big_endian(out + at, (u32)(4 + 4 + key + value));
        to = put_big_endian(to, (u32)key);
        to = put_big_endian(to, (u32)value);
        to = put(to, starts + start_offsets[row], start);
        to = put(to, ids + n * ID_LENGTH, ID_LENGTH);
        to = put(to, hashes + n * DIGEST_LENGTH, DIGEST_LENGTH);
        to = put(to, stamps + n * STAMP_LENGTH, STAMP_LENGTH);
        put(to, values, value);
        values += value;
    }
}

/* KeyValues that were read. The functions after `find_cells` take only starts that it has returned. */

enum { SIZE_LENGTH = 4, ROW_LENGTH = 2, FAMILY_LENGTH = 2 }; /* the family is one letter, after its length */

static u64 big_endian(const u8 *from, int size) {
    u64 number = 0;
    while (size--) number = number << 8 | *from++;
    return number;
}

static u64 value_length(const u8 *cell) { return big_endian(cell + 8, 4); }
static u64 value_offset(const u8 *cell) { return LENGTHS + big_endian(cell + 4, 4); }

static u64 qualifier_offset(const u8 *cell) {
    return LENGTHS + ROW_LENGTH + big_endian(cell + LENGTHS, ROW_LENGTH) + FAMILY_LENGTH;
}

/* Returns the number of cells, or -1 if a length points outside its cell or the data. Writes `starts`, if given. */
u64 find_cells(u64 size, const u8 *data, u64 *starts) {
    u64 count = 0;
    for (u64 at = 0, length; at < size; at += length, count++) {
        const u8 *cell = data + at;
        if (size - at < LENGTHS + ROW_LENGTH) return -1;
        length = SIZE_LENGTH + big_endian(cell, SIZE_LENGTH);
        if (length > size - at || value_offset(cell) + value_length(cell) > length) return -1;
        if (qualifier_offset(cell) + STAMP_LENGTH > value_offset(cell)) return -1;
        if (starts) starts[count] = at;
    }
    return count;
}

/* Returns the size of the cells' values with a newline after each. Writes them to `out`, if given. */
u64 value_lines(u64 count, const u8 *data, const u64 *starts, u8 *out) {
    u64 size = 0;
    for (u64 n = 0; n < count; n++) {
        const u8 *cell = data + starts[n];
        if (out) *put(out + size, cell + value_offset(cell), value_length(cell)) = '\n';
        size += value_length(cell) + 1;
    }
    return size;
}

/* Writes the digest with which each cell's qualifier ends, and its time. Returns 0 if a qualifier is too short. */
u64 digests_and_times(u64 count, const u8 *data, const u64 *starts, u8 *hashes, u64 *times) {
    for (u64 n = 0; n < count; n++) {
        const u8 *cell = data + starts[n];
        u64 stamp = value_offset(cell) - STAMP_LENGTH;
        if (stamp < qualifier_offset(cell) + DIGEST_LENGTH) return 0;
        hashes = put(hashes, cell + stamp - DIGEST_LENGTH, DIGEST_LENGTH);
        times[n] = big_endian(cell + stamp, 8);
    }
    return 1;
}

static int is_same_row(const u8 *cell, const u8 *other) {
    u64 at = LENGTHS, end = qualifier_offset(cell); /* rows of different lengths differ in the first two bytes */
    while (at < end && cell[at] == other[at]) at++;
    return at == end;
}

/* Returns the number of rows, and writes the index of each one's first cell. */
u64 find_rows(u64 count, const u8 *data, const u64 *starts, u64 *firsts) {
    u64 rows = 0;
    for (u64 n = 0; n < count; n++)
        if (!n || !is_same_row(data + starts[n], data + starts[n - 1])) firsts[rows++] = n;
    return rows;
}

typedef struct {
    u64 rank, start;
} Ranked;

static int is_before(const u8 *data, Ranked one, Ranked other) {
    if (one.rank != other.rank) return one.rank < other.rank;
    const u8 *a = data + one.start, *a_end = a + value_offset(a) - STAMP_LENGTH;
    const u8 *b = data + other.start, *b_end = b + value_offset(b) - STAMP_LENGTH;
    for (a += qualifier_offset(a), b += qualifier_offset(b); a < a_end && b < b_end; a++, b++)
        if (*a != *b) return *a < *b;
    return b < b_end;
}

/* Sorts `ranks` and `starts` by rank, then qualifier: a merge sort. `room` is for twice `count` items. */
void sort_cells(u64 count, const u8 *data, u64 *ranks, u64 *starts, Ranked *room) {
    Ranked *from = room, *to = room + count;
    for (u64 n = 0; n < count; n++) from[n] = (Ranked){ranks[n], starts[n]};
    for (u64 run = 1; run < count; run *= 2) {
        for (u64 n = 0; n < count;) {
            u64 middle = smaller(n + run, count);
            u64 end = smaller(middle + run, count);
            for (u64 left = n, right = middle; n < end; n++) {
                int takes_right = left == middle || (right < end && is_before(data, from[right], from[left]));
                to[n] = from[takes_right ? right++ : left++];
            }
        }
        Ranked *merged = to;
        to = from, from = merged;
    }
    for (u64 n = 0; n < count; n++) ranks[n] = from[n].rank, starts[n] = from[n].start;
}

/* Cells of a backup, as `packed` of data/backup/cells.py writes them: three lengths, the time, row, qualifier and value. */

enum { TIME_AT = 8, TIME_LENGTH = 8, HEAD = 16, MAX_QUALIFIER = 65535, FAMILY = 'e', PUT = 4 };

/* Packs KeyValues into `out`, which is as large as their data. Writes the offset behind each cell to `ends`.
 * Returns -1 if a qualifier is too long.
 */
u64 pack_cells(u64 count, const u8 *data, const u64 *starts, u8 *out, u64 *ends) {
    u8 *to = out;
    for (u64 n = 0; n < count; n++) {
        const u8 *cell = data + starts[n], *value = cell + value_offset(cell);
        u64 row = big_endian(cell + LENGTHS, ROW_LENGTH);
        u64 qualifier = value_offset(cell) - STAMP_LENGTH - qualifier_offset(cell);
        if (qualifier > MAX_QUALIFIER) return -1;
        to = put_big_endian(to, (u32)(row << 16 | qualifier));
        to = put_big_endian(to, (u32)value_length(cell));
        to = put(to, value - STAMP_LENGTH, TIME_LENGTH);
        to = put(to, cell + LENGTHS + ROW_LENGTH, row);
        to = put(to, cell + qualifier_offset(cell), qualifier);
        to = put(to, value, value_length(cell));
        ends[n] = to - out;
    }
    return 0;
}

/* Returns the size of packed cells as KeyValues, or -1 if the last one is cut off. Writes them to `out`, if given. */
u64 unpack_cells(u64 size, const u8 *data, u8 *out) {
    u64 written = 0;
    for (u64 at = 0, length; at < size; at += length) {
        const u8 *cell = data + at;
        if (size - at < HEAD) return -1;
        u64 row = big_endian(cell, 2), qualifier = big_endian(cell + 2, 2), value = big_endian(cell + 4, 4);
        u64 key = ROW_LENGTH + row + FAMILY_LENGTH + qualifier + STAMP_LENGTH;
        length = HEAD + row + qualifier + value;
        if (length > size - at) return -1;
        written += LENGTHS + key + value;
        if (!out) continue;
        out = put_big_endian(out, (u32)(4 + 4 + key + value));
        out = put_big_endian(out, (u32)key);
        out = put_big_endian(out, (u32)value);
        out = put(out, cell, ROW_LENGTH);
        out = put(out, cell + HEAD, row);
        *out++ = 1, *out++ = FAMILY;
        out = put(out, cell + HEAD + row, qualifier);
        out = put(out, cell + TIME_AT, TIME_LENGTH);
        *out++ = PUT;
        out = put(out, cell + HEAD + row + qualifier, value);
    }
    return written;
}
