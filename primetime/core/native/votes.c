/* Reads the usual votes of a poll for shows/polls/count/usual_votes.py, and counts receipts. Python reads all other votes.
 *
 * A usual vote is valid and has no backslash. Its fields, and those of its `data`, are strings or whole numbers.
 * Each line ends with a newline, at which every loop over its bytes stops.
 */

#include "common.h"

void digests(u64 count, const u8 *texts, const u64 *lengths, u8 *out); /* of loops.c */

enum { PARTITIONS = 1024, KEY_MASK = (1 << 30) - 1 }; /* as in usual_votes.py */
enum { RECEIPT_BYTES = 43 };                          /* without its three texts */
enum { MAX_USER = 255, MAX_NAME = 64, MAX_POS_MS = 86400000, ID_LENGTH = 26 };
enum { ID, SHOW, POS_MS, USER, TYPE, DATA, POLL, CHOICE, PLACE, ROUND, FIELDS };
enum { ABSENT, STRING, NUMBER, OBJECT };
static const char KEYS[FIELDS][12] = {"id",   "show", "pos_ms", "user",  "type",
                                      "data", "poll", "choice", "place", "poll_round"};

typedef struct {
    const u8 *text;
    u64 kind, size, number;
} Value;

typedef struct {
    u64 salt, opened_ms, closed_ms, places, choices, first_round, previous_ms;
    char names[][MAX_NAME + 1]; /* of the poll, then of its choices, then of its show */
} Poll;

typedef struct {
    const u8 *id, *user, *choice;
    u64 user_size, choice_size, pos_ms, place, line;
} Vote;

static int equals(const Value *value, const char *text) {
    u64 at = 0;
    while (at < value->size && value->text[at] == (u8)text[at]) at++;
    return value->kind && at == value->size && !text[at];
}

static int is_ascii_string(const Value *value) {
    u8 bits = 0;
    for (u64 at = 0; at < value->size; at++) bits |= value->text[at];
    return value->kind == STRING && value->size && bits < 128;
}

static int is_ulid(const Value *value) {
    const u64 alphabet = 0x7df6dfe03ffULL; /* a bit for each letter of Crockford's base 32, from '0' on */
    if (value->kind != STRING || value->size != ID_LENGTH || value->text[0] > '7') return 0;
    u64 are_valid = 1;
    for (u64 at = 0; at < ID_LENGTH; at++) {
        u8 letter = value->text[at] - '0';
        are_valid &= (letter < 64) & (alphabet >> (letter & 63));
    }
    return are_valid;
}

/* Both readers return the position after what they have read, or 0. One space may come first. */
static const u8 *read_value(const u8 *p, Value *value) {
    p += *p == ' ';
    if (*p == '"') {
        const u8 *text = ++p;
        while (*p != '"' && *p != '\\' && *p >= ' ') p++;
        *value = (Value){text, STRING, p - text, 0};
        return *p == '"' ? p + 1 : 0;
    }
    *value = (Value){p, NUMBER, 0, 0};
    for (; *p >= '0' && *p <= '9'; p++, value->size++) value->number = value->number * 10 + *p - '0';
    return value->size == 1 || (value->size && value->size < 19 && *value->text != '0') ? p : 0;
}

/* Sets those of the `fields` from `first` to before `end` that the object has. */
static const u8 *read_object(const u8 *p, Value *fields, int first, int end) {
    p += *p == ' ';
    if (*p != '{') return 0;
    do {
        Value key, other;
        if (!(p = read_value(p + 1, &key)) || !is_ascii_string(&key) || *p++ != ':') return 0;
        int field = first;
        while (field < end && !equals(&key, KEYS[field])) field++;
        if (field < end && fields[field].kind) return 0;
        if (field == DATA) fields[DATA].kind = OBJECT, p = read_object(p, fields, POLL, FIELDS);
        else p = read_value(p, field < end ? fields + field : &other);
    } while (p && *p == ',');
    return p && *p == '}' ? p + 1 : 0;
}

/* Returns the end of the line if it is a usual vote. */
static const u8 *read_vote(const u8 *p, const Poll *poll, u64 at_ms, Vote *vote) {
    Value fields[FIELDS], *id = fields + ID, *user = fields + USER, *choice = fields + CHOICE;
    CLEAR(fields, sizeof fields);
    if (!(p = read_object(p, fields, ID, POLL)) || *p != '\n') return 0;
    if (!equals(fields + TYPE, "vote") || !equals(fields + POLL, poll->names[0])) return 0;
    if (fields[SHOW].kind != STRING || !equals(fields + SHOW, poll->names[poll->choices + 1])) return 0;
    if (!is_ulid(id) || !is_ascii_string(user) || user->size > MAX_USER) return 0;
    if (fields[POS_MS].kind != NUMBER || fields[POS_MS].number > MAX_POS_MS || fields[PLACE].kind == STRING) return 0;
    int is_of_earlier_round = fields[ROUND].number && fields[ROUND].number < poll->first_round;
    if (is_of_earlier_round && poll->previous_ms <= at_ms && at_ms < poll->closed_ms) return 0;
    u64 place = poll->places > 1 && fields[PLACE].kind ? fields[PLACE].number : 1, number = poll->choices;
    while (number && !equals(choice, poll->names[number])) number--;
    *vote = (Vote){id->text, user->text, choice->text, user->size, choice->size, fields[POS_MS].number, place, 0};
    return number && place && place <= poll->places ? p : 0;
}

static int starts_with(const u8 *p, const char *lower_case) {
    while (*lower_case && (*p++ | 32) == *lower_case) lower_case++;
    return !*lower_case;
}

static u8 *put(u8 *to, const u8 *from, u64 size) {
    for (; size >= 8; size -= 8, to += 8, from += 8) __builtin_memcpy(to, from, 8);
    while (size--) *to++ = *from++;
    return to;
}

/* MessagePack */

enum { ARRAY_OF_TEN = 0x9a, FALSE = 0xc2, BIN8 = 0xc4, UINT32 = 0xce, UINT64 = 0xcf, STR8 = 0xd9 };

static u8 *pack(u8 *to, u8 marker, u64 number) {
    *to++ = marker;
    for (int size = marker == UINT64 ? 8 : marker == UINT32 ? 4 : 1; size--;) *to++ = (u8)(number >> 8 * size);
    return to;
}

/* Writes a Receipt for each usual vote to `out`, ordered by partition, and returns their number.
 * Returns -1 if the `bytes` of `lines` have more than `count` newlines.
 *
 * `ends` has zeros, and gets the end of each partition. `counts` grow by their receipts. `are_left` gets a 1 for each
 * other line that matches PATTERN of lookalikes.py. `room` has 12 words for each line. `out` first holds the texts to
 * hash, so it has twice the size of the lines.
 *
 * `stored` has the digest of each line. With `are_masks` it has 0, or all bits for an unverified event, and each usual
 * vote gets its digest there.
 */
u64 read_votes(u64 count, const u8 *lines, const u64 *bytes, u64 *stored, const u64 *times, const u64 *are_masks,
               const Poll *poll, u64 *room, u8 *are_left, u64 *counts, u64 *ends, u8 *out) {
    u64 *lengths = room, *hashes = room + 2 * count, usual = 0;
    Vote *votes = (Vote *)(room + 4 * count);
    const u8 *after_lines = lines + *bytes;
    u8 *to = out;
    for (u64 n = 0; n < count; n++, lines++) {
        Vote *vote = votes + usual;
        const u8 *end = read_vote(lines, poll, times[n], vote);
        if (end) {
            to = put(put(put(to, lines, end - lines), (const u8 *)&poll->salt, 8), vote->user, vote->user_size);
            lengths[2 * usual] = end - lines, lengths[2 * usual + 1] = 8 + vote->user_size;
            vote->line = n, lines = end, usual++;
        }
        for (; *lines != '\n'; lines++)
            if (*lines == '\\' || starts_with(lines, "vot") || starts_with(lines, "poll")) are_left[n] = 1;
    }
    if (lines != after_lines) return -1;
    digests(2 * usual, out, lengths, (u8 *)hashes);
    for (u64 n = 0; n < usual; n++) {
        u64 partition = hashes[2 * n + 1] % PARTITIONS;
        counts[partition]++, ends[partition] += RECEIPT_BYTES + ID_LENGTH + votes[n].user_size + votes[n].choice_size;
    }
    for (u64 partition = 0, start = 0, size; partition < PARTITIONS; partition++, start += size)
        size = ends[partition], ends[partition] = start;
    for (u64 n = 0; n < usual; n++) {
        const Vote *vote = votes + n;
        u64 key = hashes[2 * n + 1] & KEY_MASK, at_ms = times[vote->line];
        if (*are_masks) stored[vote->line] ^= hashes[2 * n];
        to = out + ends[key % PARTITIONS];
        *to++ = ARRAY_OF_TEN;
        to = pack(to, UINT32, key);
        to = put(pack(to, STR8, vote->user_size), vote->user, vote->user_size);
        to = pack(pack(to, UINT32, vote->place), UINT32, vote->pos_ms);
        to = put(pack(to, STR8, ID_LENGTH), vote->id, ID_LENGTH);
        to = put(pack(to, STR8, vote->choice_size), vote->choice, vote->choice_size);
        to = put(pack(to, BIN8, 8), (const u8 *)(stored + vote->line), 8);
        *to++ = FALSE + (poll->opened_ms <= at_ms && at_ms < poll->closed_ms);
        to = pack(to, UINT64, at_ms);
        *to++ = FALSE + (stored[vote->line] == hashes[2 * n]); /* an unverified event has another digest */
        ends[key % PARTITIONS] = to - out;
    }
    return usual;
}

/* The rules of Judge in shows/polls/count/counting.py, for receipts that either language has written. */

enum { R_KEY, R_USER, R_PLACE, R_POS_MS, R_ID, R_CHOICE, R_DIGEST, R_IN_TIME, R_AT_MS, R_VERIFIED, R_FIELDS };
enum { VOTERS, INVALID, EARLY, LATE, UNVERIFIED, REPLACED, BY_CHOICE };
enum { COUNTED = 0 }; /* or else one of the reasons above */
static const char COUNTED_AND_REASON[BY_CHOICE][16] = {"1,,",     "0,invalid,",    "0,early,",
                                                       "0,late,", "0,unverified,", "0,replaced,"};

typedef struct {
    const u8 *text; /* 0 for a number */
    u64 number;     /* or the size of the text */
} Item;

/* Returns 0 for a type that only the receipt of a damaged event has. */
static const u8 *unpack(const u8 *p, Item *item) {
    u8 marker = *p++;
    int is_short_text = marker >> 5 == 5;
    int is_text = is_short_text || marker == BIN8 || marker == STR8 || marker == STR8 + 1;
    int size = marker >> 2 == UINT64 >> 2 ? 1 << (marker & 3) : marker == STR8 + 1 ? 2 : is_text && !is_short_text;
    if (marker > 127 && !is_text && !size && (marker & ~1) != FALSE) return 0;
    item->number = size ? 0 : marker & (marker < 128 ? 127 : is_short_text ? 31 : 1);
    while (size--) item->number = item->number << 8 | *p++;
    item->text = is_text ? p : 0;
    return is_text ? p + item->number : p;
}

static int compare(const Item *a, const Item *b, int first, int last) {
    for (a += first, b += first; first++ <= last; a++, b++) {
        for (u64 at = 0; a->text && at < a->number && at < b->number; at++)
            if (a->text[at] != b->text[at]) return a->text[at] - b->text[at];
        if (a->number != b->number) return a->number < b->number ? -1 : 1;
    }
    return 0;
}

static void sort_descending(u64 count, Item **receipts, Item **room) {
    u64 half = count / 2;
    if (!half) return;
    sort_descending(half, receipts, room), sort_descending(count - half, receipts + half, room);
    put((u8 *)room, (u8 *)receipts, half * sizeof *room);
    for (u64 left = 0, right = half, n = 0; left < half; n++) {
        int takes_right = right < count && compare(receipts[right], room[left], R_KEY, R_VERIFIED) > 0;
        receipts[n] = takes_right ? receipts[right++] : room[left++];
    }
}

enum { BUCKETS = 1024 }; /* about as many as a partition of a million votes has receipts */

static u64 bucket_of(const Item *receipt) {
    u64 key = receipt[R_KEY].number & KEY_MASK;
    return (KEY_MASK - key) / ((KEY_MASK + 1) / BUCKETS);
}

/* Keys are random, so their highest bits give nearly the whole order, and few receipts must be compared. */
static void order_receipts(u64 count, Item *items, Item **receipts, Item **room) {
    u64 ends[BUCKETS];
    for (u64 bucket = 0; bucket < BUCKETS; bucket++) ends[bucket] = 0;
    for (u64 n = 0; n < count; n++) ends[bucket_of(items + n * R_FIELDS)]++;
    for (u64 bucket = 0, start = 0; bucket < BUCKETS; bucket++) {
        u64 size = ends[bucket];
        ends[bucket] = start;
        start += size;
    }
    for (u64 n = 0; n < count; n++) {
        Item *receipt = items + n * R_FIELDS;
        receipts[ends[bucket_of(receipt)]++] = receipt;
    }
    for (u64 bucket = 0, start = 0; bucket < BUCKETS; start = ends[bucket++])
        sort_descending(ends[bucket] - start, receipts + start, room);
}

/* As `_date_back` of ballots.py. */
static void date_back(u64 count, Item **receipts, u64 opened_ms) {
    for (u64 start = 0, end = 0; start < count; start = end) {
        u64 first_ms = opened_ms;
        for (; end < count && (end == start || !compare(receipts[end], receipts[start], R_KEY, R_ID)); end++)
            if (receipts[end][R_AT_MS].number < first_ms) first_ms = receipts[end][R_AT_MS].number;
        for (u64 n = start; n < end && first_ms < opened_ms; n++) {
            receipts[n][R_IN_TIME].number = 0;
            receipts[n][R_AT_MS].number = first_ms;
        }
    }
}

static u8 *put_number(u8 *to, u64 number) {
    u8 digits[21], *at = digits + 20;
    *at = ',';
    do *--at = '0' + number % 10;
    while (number /= 10);
    return put(to, at, digits + 21 - at);
}

static u8 *put_field(u8 *to, const u8 *text, u64 size) {
    int is_quoted = 0;
    for (const u8 *p = text; p < text + size; p++) is_quoted |= *p == '"' || *p == ',' || *p == '\r' || *p == '\n';
    if (is_quoted) *to++ = '"';
    while (size--)
        if ((*to++ = *text++) == '"') *to++ = '"';
    if (is_quoted) *to++ = '"';
    *to++ = ',';
    return to;
}

static u8 *put_ballot(u8 *to, const Item *receipt, u64 voter, u64 recency, u64 places) {
    to = put_number(put_number(to, voter), recency);
    to = put_field(to, receipt[R_CHOICE].text, receipt[R_CHOICE].number);
    to = put_number(put_number(to, receipt[R_AT_MS].number), receipt[R_VERIFIED].number);
    if (places > 1) to = put_number(to, receipt[R_PLACE].number);
    to[-1] = '\n';
    return to;
}

/* The rows of shows/polls/exports/table.py */

enum { CELL_START = 0xff, CELL_END = 0xfe }; /* UTF-8 has neither */

/* A text that may need quotes, or may look like a formula, is marked for Python to escape it. */
static u8 *put_cell(u8 *to, const Item *cell) {
    u8 first = cell->number ? cell->text[0] : '0';
    int is_plain = (first >= '0' && first <= '9') || ((first | 32) >= 'a' && (first | 32) <= 'z');
    for (const u8 *p = cell->text; p < cell->text + cell->number; p++)
        is_plain &= *p >= ' ' && *p != '"' && *p != ',' && *p != ';';
    if (!is_plain) *to++ = CELL_START;
    to = put(to, cell->text, cell->number);
    if (!is_plain) *to++ = CELL_END;
    *to++ = ',';
    return to;
}

static u8 *put_digits(u8 *to, u64 number, int digits, u8 separator) {
    for (int at = digits; at--; number /= 10) to[at] = '0' + number % 10;
    to[digits] = separator;
    return to + digits + 1;
}

static u64 days_of(u64 year, u64 month) {
    static const u8 DAYS[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return DAYS[month - 1] + (month == 2 && is_leap);
}

typedef struct {
    u64 since_1970, year, month, day;
} Date;

/* `date` is that of the last call, since a poll's votes seldom have more than one. */
static u8 *put_time(u8 *to, u64 at_ms, Date *date) {
    u64 days = at_ms / 86400000;
    if (days != date->since_1970) {
        *date = (Date){days, 1970, 1, 1};
        while (days >= days_of(date->year, date->month)) {
            days -= days_of(date->year, date->month);
            date->year += date->month == 12;
            date->month = date->month % 12 + 1;
        }
        date->day += days;
    }
    to = put_digits(to, date->year, 4, '-');
    to = put_digits(to, date->month, 2, '-');
    to = put_digits(to, date->day, 2, ' ');
    to = put_digits(to, at_ms / 3600000 % 24, 2, ':');
    to = put_digits(to, at_ms / 60000 % 60, 2, ':');
    to = put_digits(to, at_ms / 1000 % 60, 2, '.');
    return put_digits(to, at_ms % 1000, 3, ',');
}

static u8 *put_table_row(u8 *to, const Item *receipt, int reason, Date *date) {
    to = put_time(to, receipt[R_AT_MS].number, date);
    to = put_cell(put_cell(to, receipt + R_USER), receipt + R_CHOICE);
    for (const char *p = COUNTED_AND_REASON[reason]; *p; p++) *to++ = *p;
    to = put_number(put_number(to, receipt[R_PLACE].number), receipt[R_POS_MS].number);
    to = put_cell(to, receipt + R_ID);
    to[-1] = '\n';
    return to;
}

/* Writes a partition's rows of ballots.csv or of the table, and returns their size, or -1 if Python must count it.
 *
 * From BY_CHOICE on, `tally` has the votes and the unverified voters of each choice. `room` has 22 words for each
 * receipt, and `out` 200 bytes. For the table, `out` also has the size of the receipts.
 */
u64 count_receipts(u64 count, const u8 *p, const Poll *poll, const u64 *as_table, u64 *tally, Item *room, u8 *out) {
    Item **receipts = (Item **)(room + count * R_FIELDS);
    for (u64 n = 0; n < count; n++) {
        p++; /* the array's marker */
        for (int field = 0; field < R_FIELDS; field++)
            if (!(p = unpack(p, room + n * R_FIELDS + field))) return -1;
    }
    order_receipts(count, room, receipts, receipts + count);
    if (poll->previous_ms) date_back(count, receipts, poll->opened_ms);
    u8 *to = out;
    Date date = {0, 1970, 1, 1};
    for (u64 n = 0, recency = 0, has_voted = 0, *unverified = 0; n < count; n++) {
        const Item *receipt = receipts[n];
        int is_new_voter = !n || compare(receipt, receipts[n - 1], R_USER, R_USER);
        if (is_new_voter || compare(receipt, receipts[n - 1], R_PLACE, R_PLACE)) recency = has_voted = 0, unverified = 0;
        else if (!compare(receipt, receipts[n - 1], R_DIGEST, R_DIGEST)) continue;
        Value choice = {receipt[R_CHOICE].text, STRING, receipt[R_CHOICE].number, 0};
        u64 *votes = tally + BY_CHOICE;
        for (u64 number = 1; number < poll->choices && !equals(&choice, poll->names[number]); number++) votes += 2;
        int reason = COUNTED;
        if (!choice.size) {
            reason = INVALID;
        } else if (!receipt[R_IN_TIME].number) {
            reason = receipt[R_AT_MS].number < poll->opened_ms ? EARLY : LATE;
        } else if (!receipt[R_VERIFIED].number) {
            reason = UNVERIFIED;
            if (!has_voted && !unverified) unverified = votes + 1, ++*unverified;
        } else if (has_voted++) {
            reason = REPLACED;
        } else {
            ++*votes;
            if (unverified) --*unverified;
        }
        if (reason != COUNTED) tally[reason]++;
        tally[VOTERS] += is_new_voter;
        recency++;
        if (*as_table) to = put_table_row(to, receipt, reason, &date);
        else to = put_ballot(to, receipt, tally[VOTERS], recency, poll->places);
    }
    return to - out;
}
