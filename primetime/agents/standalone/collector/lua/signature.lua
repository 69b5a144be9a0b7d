-- Managed by primetime (roles/collector); edits are lost
-- Checks the signatures of viewer tokens: the first 16 bytes of an HMAC-SHA256 (RFC 2104), in base64url. There are two
-- keys, so that one can be rotated while the other is in use. OpenSSL's own HMAC looks up its algorithm and allocates
-- for each call, which takes far longer than the hash. So each key's two padded blocks are hashed once, when it is loaded.

local ffi = require "ffi"
local bit = require "bit"
local config = require "collector.config"
require "resty.core.base" -- declares ngx_str_t

local C = ffi.C

ffi.cdef [[
typedef struct { unsigned int h[8], Nl, Nh, data[16], num, md_len; } SHA256_CTX;
int SHA256_Init(SHA256_CTX *state);
int SHA256_Update(SHA256_CTX *state, const void *data, size_t length);
int SHA256_Final(unsigned char *digest, SHA256_CTX *state);
int CRYPTO_memcmp(const void *a, const void *b, size_t length);
intptr_t ngx_decode_base64url(ngx_str_t *decoded, ngx_str_t *text);
]]

local BLOCK, DIGEST, SIGNED, STATE = 64, 32, 16, ffi.sizeof("SHA256_CTX")
local state, digest = ffi.new("SHA256_CTX"), ffi.new("unsigned char[?]", DIGEST)
local wanted, decoded, encoded = ffi.new("unsigned char[?]", DIGEST), ffi.new("ngx_str_t"), ffi.new("ngx_str_t")

local M = { LENGTH = 22 } -- characters

local function begin_hash(data, length)
    local begun = ffi.new("SHA256_CTX")
    C.SHA256_Init(begun)
    C.SHA256_Update(begun, data, length)
    return begun
end

local function finish_hash(begun, data, length)
    ffi.copy(state, begun, STATE)
    C.SHA256_Update(state, data, length)
    C.SHA256_Final(digest, state)
end

local function hash_padded(key, pad)
    local block = ffi.new("unsigned char[?]", BLOCK)
    if #key > BLOCK then C.SHA256_Final(block, begin_hash(key, #key)) else ffi.copy(block, key, #key) end
    for i = 0, BLOCK - 1 do block[i] = bit.bxor(block[i], pad) end
    return begin_hash(block, BLOCK)
end

local keys

function M.load()
    local read = {}
    for key in io.lines(config.token_keys) do
        read[#read + 1] = { inner = hash_padded(key, 0x36), outer = hash_padded(key, 0x5C), is_unused = #read > 0 }
    end
    keys = read
end

-- On air, a converge may replace a second key that nobody has set, unless it finds this file. It is in memory.
local function note_use(key)
    key.is_unused = false
    local file = config.second_key_file and io.open(config.second_key_file, "w")
    if file then file:close() end
end

local function is_signed_by(key, text, length)
    finish_hash(key.inner, text, length)
    finish_hash(key.outer, digest, DIGEST)
    return C.CRYPTO_memcmp(digest, wanted, SIGNED) == 0
end

-- Whether the `length` bytes at the pointer `token` are followed by a separator and their signature.
-- The key of the last good token is tried first.
function M.is_good(token, length)
    decoded.data, encoded.data, encoded.len = wanted, token + length + 1, M.LENGTH
    if C.ngx_decode_base64url(decoded, encoded) ~= 0 or decoded.len ~= SIGNED or not keys[1] then return false end
    if is_signed_by(keys[1], token, length) then return true end
    for number = 2, #keys do
        if is_signed_by(keys[number], token, length) then
            keys[1], keys[number] = keys[number], keys[1]
            if keys[1].is_unused then note_use(keys[1]) end
            return true
        end
    end
    return false
end

return M
